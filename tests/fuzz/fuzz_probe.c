/* A program's answer to an HTTP probe. */
#include <stdlib.h>
#include <string.h>

#include "agent/supervisor/instance/probe_http.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    char path[PROBE_PATH_MAX + 1];
    struct probe_answer answer;

    if (text == NULL)
        return 0;
    answer = probe_http_read_answer("https://a.lan", "/", text);
    if (answer.is_refusal &&
        (answer.status < 300 || !probe_http_is_complete("https://a.lan", text)))
        abort();
    /* The path goes into the next request, to the same program. */
    if (probe_http_find_redirect("https://a.lan", text, path) &&
        (path[0] != '/' || path[strcspn(path, " \r\n")] != '\0'))
        abort();
    free(text);
    return 0;
}
