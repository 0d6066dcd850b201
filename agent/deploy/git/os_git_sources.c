#include "agent/deploy/git/os_git_sources.h"

#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "proto/base/text.h"

#define NAMES_MAX ((size_t)DESIRED_FILES_MAX * (DESIRED_PATH_MAX + COMMIT_TEXT))
#define APP_DEPTH 2 /* of the files in apps/APP/ */
#define WHAT "find the commit's source folders"

/* Lists "COMMIT:PATH\0" for each YAML file that has the word covey, and build or container. The
 * patterns also match UTF-16, but for the last word, which only generated manifests need. */
static int list_candidates(const struct git_repo *repo, const char *commit,
                           struct child_result *names, struct err *err)
{
    const struct git_call call = {.args = {"grep", "--threads=1", "-lzaP", "--all-match", "-e",
                                           "c\\x00?o\\x00?v\\x00?e\\x00?y", "-e",
                                           "b\\x00?u\\x00?i\\x00?l\\x00?d|container", commit, "--",
                                           "apps/*.yaml", "apps/*.yml"},
                                  .commits = {commit},
                                  .bytes = true,
                                  .may_deny = true,
                                  .output_max = NAMES_MAX};

    return git_read(repo, &call, names, err, WHAT);
}

static int run_cat_file(const struct git_repo *repo, const char *option, const struct text *input,
                        struct child_result *result, struct err *err)
{
    const struct git_call call = {.args = {"cat-file", option, "--buffer"},
                                  .input = input->data,
                                  .input_size = input->size,
                                  .output_max = DESIRED_TREE_MAX + NAMES_MAX};
    int rc;

    if (input->failed)
        return err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM));
    rc = git_read(repo, &call, result, err, WHAT);
    if (rc == ERR_LIMIT)
        return err_set(err, rc, "the manifests of the commit exceed %d bytes", DESIRED_TREE_MAX);
    return rc;
}

/* Scans the files that @list names, one "COMMIT:PATH" a line. */
static int scan_files(const struct git_repo *repo, struct text *list, struct sources *sources,
                      struct err *err)
{
    struct child_result blobs = {0};
    char *rest = list->data, *at;
    int rc = run_cat_file(repo, "--batch=%(objectsize)", list, &blobs, err);

    if (rc != ERR_NONE)
        return rc;
    at = blobs.output;
    while (rc == ERR_NONE && *rest != '\0') {
        struct desired_file file = {.path = strsep(&rest, "\n") + COMMIT_TEXT};
        char *end;

        file.size = strtoul(at, &end, 10);
        if (*end != '\n' || file.size > DESIRED_TREE_MAX + NAMES_MAX ||
            file.size + 2 > blobs.output_size - (size_t)(end - blobs.output)) {
            rc = err_set(err, ERR_IO, "%s: its content cannot be read; the repository is damaged",
                         file.path);
            break;
        }
        file.data = end + 1;
        at = end + file.size + 2;
        rc = sources_scan(sources, &file, err);
    }
    child_result_free(&blobs);
    return rc;
}

static int find_push(const struct git_repo *repo, const char *commit, const char *folder,
                     bool *was_pushed, struct err *err)
{
    const struct git_call call = {.args = {SOURCES_FIND_PUSH, commit, "--", folder},
                                  .commits = {commit}};
    struct child_result push;
    int rc = git_read(repo, &call, &push, err, WHAT);

    if (rc != ERR_NONE)
        return rc;
    *was_pushed = push.output_size > 0;
    child_result_free(&push);
    return ERR_NONE;
}

static bool is_unclaimed(const void *sources, const char *folder)
{
    return sources_is_unclaimed(sources, folder);
}

/* Adds the pushed folders that no manifest has named. */
static int add_pushed(const struct git_repo *repo, const char *commit, struct sources *sources,
                      struct err *err)
{
    const struct git_call call = {
        .args = {"ls-tree", "-rdz", "--name-only", "--full-tree", commit, "--", "apps"},
        .commits = {commit},
        .keep = is_unclaimed,
        .context = sources,
        .output_max = NAMES_MAX};
    struct child_result folders;
    int rc = git_read(repo, &call, &folders, err, WHAT);

    if (rc != ERR_NONE)
        return rc;
    for (size_t at = 0; rc == ERR_NONE && at < folders.output_size;) {
        const char *folder = folders.output + at;
        bool was_pushed = false;

        rc = find_push(repo, commit, folder, &was_pushed, err);
        if (was_pushed)
            rc = sources_add_pushed(sources, folder, err);
        at += strlen(folder) + 1;
    }
    child_result_free(&folders);
    return rc;
}

/* Goes down level by level, so that no file in a source folder is read. */
static int scan_candidates(const struct git_repo *repo, const char *commit,
                           const struct child_result *names, struct sources *sources,
                           struct err *err)
{
    bool deeper = true;
    int rc = ERR_NONE;

    for (size_t depth = 0; rc == ERR_NONE && deeper; depth++) {
        struct text list = {0};

        deeper = depth < APP_DEPTH;
        for (size_t at = 0; at < names->output_size; at += strlen(names->output + at) + 1) {
            const char *name = names->output + at;

            if (strlen(name) <= COMMIT_TEXT || strpbrk(name, "\r\n") != NULL ||
                !sources_may_name(sources, name + COMMIT_TEXT))
                continue;
            deeper = deeper || sources_depth(name) > depth;
            if (sources_depth(name) == depth)
                text_put(&list, "%s\n", name);
        }
        if (list.failed)
            rc = err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM));
        else if (list.size > 0)
            rc = scan_files(repo, &list, sources, err);
        text_free(&list);
        if (rc == ERR_NONE && depth == APP_DEPTH)
            rc = add_pushed(repo, commit, sources, err);
    }
    return rc;
}

int git_identify_sources(const struct git_repo *repo, const char *commit, struct sources *sources,
                         struct err *err)
{
    struct child_result answers = {0};
    struct text list = {0};
    char *rest;
    int rc;

    if (sources->count == 0)
        return ERR_NONE;
    for (size_t i = 0; i < sources->count; i++)
        text_put(&list, "%s:%s\n", commit, sources->items[i].folder);
    rc = run_cat_file(repo, "--batch-check=%(objecttype) %(objectname)", &list, &answers, err);
    text_free(&list);
    if (rc != ERR_NONE)
        return rc;
    rest = answers.output;
    for (size_t i = 0; i < sources->count && rest != NULL; i++) {
        const char *line = strsep(&rest, "\n");

        if (strncmp(line, "tree ", 5) == 0 && strlen(line + 5) == COMMIT_TEXT - 1)
            memcpy(sources->items[i].tree, line + 5, COMMIT_TEXT);
    }
    child_result_free(&answers);
    return ERR_NONE;
}

int git_find_sources(const struct git_repo *repo, const char *commit, struct sources *sources,
                     struct err *err)
{
    struct child_result names;
    int rc = list_candidates(repo, commit, &names, err);

    if (rc != ERR_NONE)
        return rc;
    rc = scan_candidates(repo, commit, &names, sources, err);
    child_result_free(&names);
    return rc;
}
