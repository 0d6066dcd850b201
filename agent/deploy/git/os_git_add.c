/* Builds a tree that changes some files, without a working tree. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"

#define TREE_MAX (1024 * 1024) /* bytes of one tree's listing */
#define ENTRY_MAX (DESIRED_PATH_MAX + 64)

/* Lists the folder @path ("" for the root) of @head as zero-terminated entries. The list is empty
 * if the folder does not exist. */
static int list_folder(const struct git_repo *repo, const char *head, const char *path,
                       struct child_result *result, struct err *err)
{
    char tree[COMMIT_TEXT + DESIRED_PATH_MAX + 2];
    struct git_call call = {.args = {"ls-tree", "-z", tree}, .output_max = TREE_MAX};
    int rc;

    memset(result, 0, sizeof *result);
    if (head[0] == '\0')
        return ERR_NONE;
    snprintf(tree, sizeof tree, "%s:%s", head, path);
    rc = git_run(repo, &call, result, err);
    if (rc == ERR_NONE && result->status != 0)
        result->output_size = 0; /* a new folder */
    return rc;
}

/* Writes the tree of the folder @path with @entry, "MODE TYPE ID\tNAME", which replaces any entry
 * of that name, or else only @removes that. */
static int put_entry(const struct git_repo *repo, const char *head, const char *path,
                     const char *entry, bool removes, char tree[COMMIT_TEXT], struct err *err)
{
    struct git_call call = {.args = {"mktree", "-z"}};
    struct child_result list;
    char *input;
    size_t used = 0;
    int rc = list_folder(repo, head, path, &list, err);

    if (rc != ERR_NONE)
        return rc;
    input = malloc(list.output_size + strlen(entry) + 1);
    for (size_t at = 0; input != NULL && at < list.output_size;) {
        size_t len = strnlen(list.output + at, list.output_size - at) + 1;
        const char *name = memchr(list.output + at, '\t', len);
        if (name != NULL && strcmp(name, strchr(entry, '\t')) != 0 &&
            at + len <= list.output_size) {
            memcpy(input + used, list.output + at, len);
            used += len;
        }
        at += len;
    }
    child_result_free(&list);
    if (input == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    memcpy(input + used, entry, strlen(entry) + 1);
    call.input = input;
    call.input_size = used + (removes ? 0 : strlen(entry) + 1);
    rc = git_do_for_id(repo, &call, tree, ERR_IO, err, "write a folder");
    free(input);
    return rc;
}

static int apply_change(const struct git_repo *repo, const char *base,
                        const struct git_change *change, char id[COMMIT_TEXT], struct err *err)
{
    struct git_call call = {.args = {"hash-object", "-w", "--stdin"}, .input = change->content};
    char path[DESIRED_PATH_MAX], entry[ENTRY_MAX];
    const char *mode = change->content != NULL ? "100644 blob" : "040000 tree";
    char *slash = path;
    int n = snprintf(path, sizeof path, "%s", change->path);
    int rc = n > 0 && (size_t)n < sizeof path ? ERR_NONE
                                              : err_set(err, ERR_LIMIT, "the path is too long");

    if (change->kind != NULL)
        mode = change->kind;
    snprintf(id, COMMIT_TEXT, "%s", change->tree != NULL ? change->tree : "");
    if (rc == ERR_NONE && change->content != NULL) {
        call.input_size = strlen(change->content);
        rc = git_do_for_id(repo, &call, id, ERR_IO, err, "write the file");
    }
    while (rc == ERR_NONE && slash != NULL) { /* from the file's folder up to the top */
        bool removes = id[0] == '\0';

        slash = strrchr(path, '/');
        snprintf(entry, sizeof entry, "%s %s\t%s", mode, id, slash != NULL ? slash + 1 : path);
        *(slash != NULL ? slash : path) = '\0';
        rc = put_entry(repo, base, path, entry, removes, id, err);
        mode = "040000 tree";
    }
    return rc;
}

int git_change_tree(const struct git_repo *repo, const char *base, const struct git_change *changes,
                    size_t count, char tree[COMMIT_TEXT], struct err *err)
{
    char before[COMMIT_TEXT], name[COMMIT_TEXT + sizeof "^{tree}"];
    const struct git_call find = {.args = {"rev-parse", "--verify", name}};
    int rc = ERR_NONE;

    snprintf(name, sizeof name, "%s^{tree}", base);
    if (count == 0)
        return git_do_for_id(repo, &find, tree, ERR_IO, err, "look up a tree");
    snprintf(tree, COMMIT_TEXT, "%s", base);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        memcpy(before, tree, COMMIT_TEXT);
        rc = apply_change(repo, before, &changes[i], tree, err);
    }
    return rc;
}
