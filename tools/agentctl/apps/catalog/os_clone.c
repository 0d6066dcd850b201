/* agentctl add in a clone: for clusters that pull from a remote, or need signed commits. */
#include <limits.h>
#include <stdlib.h>

#include "agent/deploy/git/os_git.h"
#include "tools/agentctl/apps/catalog/addition.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/removed_app.h"
#include "tools/agentctl/apps/push/os_import.h"

int addition_read_clone(json_t **before, struct err *err)
{
    char path[PATH_MAX], head[COMMIT_TEXT];
    const struct git_repo repo = {.path = path};
    int rc = apps_open_clone(path, head, err);

    return rc == ERR_NONE ? import_read_commit(&repo, head, before, err) : rc;
}

int addition_read_removed(const char *app, json_t **earlier, struct err *err)
{
    char path[PATH_MAX], head[COMMIT_TEXT];
    const struct git_repo repo = {.path = path};
    int rc = apps_open_clone(path, head, err);

    return rc == ERR_NONE ? removed_app_read(&repo, head, app, earlier, err) : rc;
}

int addition_commit_clone(const struct addition *a, const char *message, struct err *err)
{
    char path[PATH_MAX], head[COMMIT_TEXT], tree[COMMIT_TEXT];
    const struct git_repo repo = {.path = path};
    const char *parent = member_string(a->before, "commit"), *name;
    struct git_change *changes = calloc(json_object_size(a->files) + 1, sizeof *changes);
    size_t count = 0;
    json_t *text;
    int rc;

    if (changes == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_object_foreach(a->files, name, text)
    {
        changes[count++] = (struct git_change){.path = name, .content = json_string_value(text)};
    }
    rc = apps_open_clone(path, head, err);
    if (rc == ERR_NONE)
        rc = git_change_tree(&repo, parent, changes, count, tree, err);
    if (rc == ERR_NONE)
        rc = apps_commit_in_clone(parent, tree, message, err);
    free(changes);
    return rc;
}
