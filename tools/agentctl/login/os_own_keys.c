#include "tools/agentctl/login/os_own_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/limited_key.h"

#define FORCED "command=\""
#define FORCED_MAX 256
#define AUTH_MAX 16384

static bool gives_rights(const char *line, const struct access_key *key)
{
    const char *command = strstr(line, FORCED);
    char forced[FORCED_MAX];
    struct access_key own;

    command = command != NULL ? command + strlen(FORCED) : "";
    snprintf(forced, sizeof forced, "%.*s", (int)strcspn(command, "\""), command);
    (void)access_parse_forced(forced, &own, NULL);
    return own.granted == key->granted && strcmp(own.app, key->app) == 0;
}

/* With ExposeAuthInfo, sshd writes "publickey TYPE KEY" to a file. "": it has not. */
static const char *read_accepted_key(char text[AUTH_MAX])
{
    const char *path = getenv("SSH_USER_AUTH");
    char *key;

    if (path == NULL || os_file_read_into(AT_FDCWD, path, 0, text, AUTH_MAX) < 0)
        return "";
    key = strstr(text, " AAAA");
    if (key == NULL)
        return "";
    key[strcspn(key, "\n")] = '\0';
    return key + 1;
}

/* A login begins in its home. */
json_t *os_own_keys_find(const struct access_key *key, struct err *err)
{
    char auth[AUTH_MAX];
    const char *accepted = read_accepted_key(auth);
    struct text file = {0};
    int rc = os_file_read(AT_FDCWD, "." KEYS_FILE, 0, (size_t)KEYS_FILE_MAX, &file, err);
    json_t *lines = rc == ERR_NONE || rc == ERR_NOTFOUND ? json_array() : NULL;

    for (char *rest = rc == ERR_NONE ? file.data : NULL; lines != NULL && rest != NULL;) {
        const char *line = strsep(&rest, "\r\n");
        bool is_key = line[0] != '#' && strstr(line, " AAAA") != NULL;

        if (!is_key || strstr(line, accepted) == NULL || !gives_rights(line, key))
            continue;
        if (json_array_append_new(lines, json_string(line)) != 0) {
            err_set(err, ERR_INVALID,
                    "the comment of a key in authorized_keys is not in UTF-8. Remove that key, and "
                    "add it again with agentctl ssh-key");
            json_decref(lines);
            lines = NULL;
        }
    }
    if (rc == ERR_NONE)
        text_free(&file);
    return lines;
}
