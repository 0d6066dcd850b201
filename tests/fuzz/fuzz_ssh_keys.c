/* The keys of agentctl ssh-key add and agentctl trust on. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/login/ssh_keys.h"

static void read_form(const uint8_t *data, size_t size, enum ssh_keys_form form)
{
    char *text = strndup((const char *)data, size);
    struct text out = {0};

    if (text == NULL)
        return;
    (void)ssh_keys_check_private(text, NULL);
    if (ssh_keys_read(text, strlen(text), form, &out, NULL) == ERR_NONE) {
        for (char *rest = out.data; rest != NULL;) {
            const char *line = strsep(&rest, "\n");

            if (line[0] != '\0' && line[0] != '#' && !ssh_keys_is_whole(line))
                abort();
        }
    }
    text_free(&out);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_form(data, size, SSH_KEYS_PLAIN);
    read_form(data, size, SSH_KEYS_SIGNERS);
    return 0;
}
