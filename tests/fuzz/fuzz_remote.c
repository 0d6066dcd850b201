/* The URL of a Git remote, and what its server says. */
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/remote/remote.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size), web_url[REMOTE_WEB_URL_MAX], message[64];
    struct problem problem;

    if (text == NULL)
        return 0;
    if (remote_check_url(text, web_url, NULL) == ERR_NONE &&
        (text[0] == '-' || strpbrk(text, " \t\r\n'\"\\;$`{") != NULL))
        abort();
    remote_clean_message(text, message, sizeof message);
    for (const char *at = message; *at != '\0'; at++)
        if (*at != '\n' && (*at < ' ' || *at > '~'))
            abort();
    if (remote_describe(remote_judge_fetch(text), message, &problem) == NULL ||
        remote_describe(remote_judge_push(text), message, &problem) == NULL)
        abort();
    free(text);
    return 0;
}
