/* A program's answer to an HTTP probe. */
#include <stdlib.h>
#include <string.h>

#include "agent/instance/probe_http.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    struct probe_answer answer;

    if (text == NULL)
        return 0;
    answer = probe_http_read_answer("https://a.lan", "/", text);
    if (answer.is_refusal &&
        (answer.status < 300 || !probe_http_is_complete("https://a.lan", text)))
        abort();
    free(text);
    return 0;
}
