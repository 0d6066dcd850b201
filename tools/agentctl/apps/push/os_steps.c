/* import_add_steps: keeps a release step from running again for code that the app has had. */
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/releases/os_git_steps.h"
#include "tools/agentctl/apps/push/os_import.h"

/* Replaces the file @path among @files, or appends it. Returns their new number. */
static size_t put_file(struct desired_file *files, size_t count, const char *path, const char *text)
{
    size_t at = 0;

    while (at < count && strcmp(files[at].path, path) != 0)
        at++;
    files[at] = (struct desired_file){.path = path, .data = text, .size = strlen(text)};
    return at < count ? count : count + 1;
}

/* Returns the files of @tree after @changes, which the caller frees. They stay in memory, because
 * the repository may belong to another user. @marker holds a path of theirs. */
static struct desired_file *apply_changes(const struct git_tree *tree,
                                          const struct import_changes *changes,
                                          char marker[DESIRED_PATH_MAX], size_t *changed_count)
{
    char folder[DESIRED_PATH_MAX];
    size_t count;
    const struct desired_file *before = git_tree_files(tree, &count);
    struct desired_file *files = calloc(count + changes->count, sizeof *files);

    if (files == NULL)
        return NULL;
    memcpy(files, before, count * sizeof *files);
    (void)sources_resolve(changes->manifest_path, SOURCES_DEFAULT, folder, marker);
    for (size_t i = 0; i < changes->count; i++) {
        const struct git_change *change = &changes->list[i];

        count = change->content != NULL ? put_file(files, count, change->path, change->content)
                                        : put_file(files, count, marker, change->tree);
    }
    *changed_count = count;
    return files;
}

/* Parses all apps of @head, after @changes. */
static int parse_changed(const struct git_repo *repo, const char *head,
                         const struct import_changes *changes, struct desired **next,
                         struct err *err)
{
    char marker[DESIRED_PATH_MAX];
    struct desired_file *files;
    struct git_tree *tree;
    size_t count;
    int rc = git_read_tree(repo, head, &tree, err);

    if (rc != ERR_NONE)
        return rc;
    files = apply_changes(tree, changes, marker, &count);
    rc = files != NULL ? desired_parse(head, files, count, next, NULL, err)
                       : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(files);
    git_tree_free(tree);
    return rc;
}

int import_add_steps(const struct git_repo *repo, const char *head, const struct git_tree *tree,
                     const struct import *import, struct import_changes *changes, struct err *err)
{
    char marker[DESIRED_PATH_MAX];
    struct desired *next = NULL;
    struct git_steps steps = {0};
    size_t count;
    struct desired_file *files = apply_changes(tree, changes, marker, &count);
    int rc = ERR_NONE;

    if (files == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (git_may_have_steps(files, count, import->name))
        rc = git_find_steps(repo, head, import->name, changes->tree, import->precedes[0] != '\0',
                            &steps, err);
    free(files);
    if (rc == ERR_NONE && steps.count > 0)
        rc = parse_changed(repo, head, changes, &next, err);
    if (rc == ERR_NONE)
        rc = git_describe_steps(repo, &steps, import->name, next, &changes->steps, err);
    desired_free(next);
    if (rc != ERR_NONE || changes->steps.size == 0)
        return rc;
    earlier_steps_path(import->name, changes->steps_path);
    changes->list[changes->count++] =
        (struct git_change){.path = changes->steps_path, .content = changes->steps.data};
    return ERR_NONE;
}
