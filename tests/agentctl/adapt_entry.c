/* For test_store.py: adapts the "entry" of the request on standard input, with its "publish",
 * "ownFolders", "variables" and "deployed". */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/store/adapt.h"
#include "tools/agentctl/apps/store/entry.h"
#include "tools/agentctl/lib/agentctl.h"

static void count_up(void *bytes, size_t size)
{
    static unsigned char next;

    memset(bytes, next++, size);
}

int main(void)
{
    json_t *request = json_loadf(stdin, 0, NULL), *entry = NULL, *answer;
    json_t *store = json_pack("{s:s, s:s}", "name", "lab", "url", "https://git.test/lab");
    const char *text = member_string(request, "entry");
    struct adapt_input input = {.store = store,
                                .zone = "Europe/Berlin",
                                .publish = member_string(request, "publish"),
                                .has_own_folders = member_true(request, "ownFolders"),
                                .variables = json_object_get(request, "variables"),
                                .deployed = member_string(request, "deployed"),
                                .random = count_up};
    struct adaptation a = {0};
    struct err err;
    int rc = entry_read("Apps/My_App/docker-compose.yml", text, strlen(text), &entry, &err);

    input.entry = entry;
    if (rc == ERR_NONE)
        rc = adapt_entry(&input, &a, &err);
    if (rc == ERR_NONE)
        answer = json_pack("{s:O, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:O}", "entry", entry,
                           "compose", a.compose.data, "web", a.web, "without", a.without, "closed",
                           a.closed, "empty", a.empty, "needed", a.needed, "kept", a.kept, "logins",
                           a.logins, "secrets", a.secrets);
    else
        answer = json_pack("{s:s}", "error", err.text);
    rc = json_dumpf(answer, stdout, 0);
    adaptation_free(&a);
    json_decref(answer);
    json_decref(entry);
    json_decref(store);
    json_decref(request);
    return rc != 0;
}
