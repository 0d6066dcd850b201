/* The texts of doctor's report, which quote registries and other programs. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/status/doctor/anonymize.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    struct text out = {0};

    if (text != NULL)
        anonymize(text, &out);
    if (out.data != NULL && !out.failed && strstr(out.data, "::") != NULL)
        abort();
    text_free(&out);
    free(text);
    return 0;
}
