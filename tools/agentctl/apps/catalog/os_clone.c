/* agentctl add in a clone: for clusters that pull from a remote, or need signed commits. */
#include <limits.h>
#include <stdlib.h>

#include "agent/deploy/git/os_git.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/apps/catalog/addition.h"
#include "tools/agentctl/apps/change/apps.h"

static bool put_file(json_t *before, const struct desired_file *file)
{
    json_t *text = json_stringn(file->data, file->size);
    char *encoded;

    if (text != NULL)
        return json_object_set_new(json_object_get(before, "files"), file->path, text) == 0;
    encoded = malloc(BASE64_TEXT(file->size));
    if (encoded == NULL)
        return false;
    base64_encode(BASE64_STANDARD, file->data, file->size, encoded);
    text = json_string(encoded);
    free(encoded);
    return json_object_set_new(json_object_get(before, "binaryFiles"), file->path, text) == 0;
}

int addition_read_clone(json_t **before, struct err *err)
{
    char path[PATH_MAX], head[COMMIT_TEXT];
    const struct git_repo repo = {.path = path};
    struct git_tree *files = NULL;
    const struct desired_file *list;
    size_t count;
    int rc = apps_open_clone(path, head, err);

    if (rc == ERR_NONE)
        rc = git_read_tree(&repo, head, &files, err);
    if (rc != ERR_NONE)
        return rc;
    list = git_tree_files(files, &count);
    *before = json_pack("{s:s, s:{}, s:{}}", "commit", head, "files", "binaryFiles");
    for (size_t i = 0; i < count && rc == ERR_NONE; i++)
        if (desired_wants(list[i].path) && !put_file(*before, &list[i]))
            rc = err_set(err, ERR_NOMEM, "read %s: %s", list[i].path, err_text(ERR_NOMEM));
    git_tree_free(files);
    return rc;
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
