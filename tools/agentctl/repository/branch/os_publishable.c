#include "tools/agentctl/repository/branch/os_publishable.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/os_git_secrets.h"
#include "agent/desired/settings/remote_name.h"
#include "proto/base/text.h"
#include "tools/agentctl/repository/branch/branch.h"

#define LISTING_MAX ((size_t)64 << 20) /* bytes that list the objects of a push */
#define POINTER_START "version https://git-lfs.github.com/spec/v1\n"
#define POINTER_MIN 120 /* bytes of a pointer of Git LFS */
#define POINTER_MAX 1024
#define NAME_SHOWN 100
#define WHAT "list the new files"

/* The cluster keeps only the newest files of an app's push, but all commits of any other. */
static bool is_app_push(void)
{
    return getenv(APP_VARIABLE) != NULL;
}

static void name_file(const char *path, char name[NAME_SHOWN])
{
    const char *source = is_app_push() ? strstr(path, "/src/") : NULL;

    (void)git_take_line(source != NULL ? source + strlen("/src/") : path, name, NAME_SHOWN);
}

static const char *describe_commit(void)
{
    return is_app_push() ? "commit" : "amend the commit that adds it";
}

/* Runs git cat-file with @format for the lines "ID PATH" of @objects. */
static int read_objects(const struct git_repo *repo, const char *format, const char *objects,
                        struct child_result *result, struct err *err)
{
    const struct git_call call = {.args = {"cat-file", format, "--buffer"},
                                  .input = objects,
                                  .input_size = strlen(objects),
                                  .output_max = LISTING_MAX};

    return git_read(repo, &call, result, err, WHAT);
}

/* Refuses a large file of @objects, and appends those that may be pointers to @small. */
static int check_sizes(const struct git_repo *repo, const char *objects, struct text *small,
                       struct err *err)
{
    static const char format[] = "--batch-check=%(objecttype) %(objectsize) %(objectname) %(rest)";
    struct child_result list = {0};
    char name[NAME_SHOWN];
    int rc = read_objects(repo, format, objects, &list, err);

    for (char *rest = list.output; rc == ERR_NONE && rest != NULL;) {
        char *line = strsep(&rest, "\n"), *object;
        unsigned long long size;

        if (!text_starts_with(line, "blob "))
            continue;
        size = strtoull(line + strlen("blob "), &object, 10);
        if (size >= POINTER_MIN && size < POINTER_MAX)
            text_put(small, "%s\n", object + 1);
        if (size <= HOST_FILE_MAX)
            continue;
        name_file(object + 1 + COMMIT_TEXT, name);
        rc = err_set(err, ERR_DENIED,
                     "%s has more than 100 MiB, which GitHub refuses, and it would stay in the "
                     "cluster's history. Remove it with git rm --cached, and %s. Give it to the "
                     "app with: files APP put PATH",
                     name, describe_commit());
    }
    child_result_free(&list);
    return small->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : rc;
}

static int check_pointers(const struct git_repo *repo, const char *objects, struct err *err)
{
    struct child_result list = {0};
    char name[NAME_SHOWN];
    int rc = read_objects(repo, "--batch=%(objectsize) %(rest)", objects, &list, err);

    for (size_t at = 0; rc == ERR_NONE && at < list.output_size;) { /* "SIZE PATH\nCONTENT\n" */
        char *path;
        size_t size = strtoul(list.output + at, &path, 10);
        const char *content = path + strcspn(path, "\n") + 1;

        at = (size_t)(content - list.output) + size + 1;
        if (at > list.output_size || !text_starts_with(content, POINTER_START))
            continue;
        name_file(path + 1, name);
        rc = err_set(err, ERR_DENIED,
                     "%s is only a pointer of Git LFS, and the Pis cannot get its content. Remove "
                     "its filter=lfs from .gitattributes, run git add --renormalize . and %s",
                     name, describe_commit());
    }
    child_result_free(&list);
    return rc;
}

/* What comes from the remote is no news to it. */
static int check_files(const struct git_repo *repo, const char *old, const char *commit,
                       struct err *err)
{
    const struct git_call call = {.args = {"rev-list", "--objects", "--ignore-missing", commit,
                                           "--not", GIT_FETCHED_REF, old[0] != '\0' ? old : NULL},
                                  .commits = {commit},
                                  .output_max = LISTING_MAX};
    struct child_result objects;
    struct text small = {0};
    int rc = git_read(repo, &call, &objects, err, WHAT);

    if (rc != ERR_NONE)
        return rc;
    rc = check_sizes(repo, objects.output, &small, err);
    if (rc == ERR_NONE && small.size > 0)
        rc = check_pointers(repo, small.data, err);
    text_free(&small);
    child_result_free(&objects);
    return rc;
}

static int check_secrets(const struct context *context, const struct git_repo *repo,
                         const char *old, const char *commit, struct err *err)
{
    const char *const known[] = {old, GIT_FETCHED_REF};
    json_t *remote = client_get(context, "/v1/remote", NULL);
    bool has_consent = member_true(remote, "withSecrets");
    struct secret_files files = {0};
    char name[NAME_SHOWN];
    int rc = has_consent ? ERR_NONE : git_find_secret_files(repo, commit, known, NULL, &files, err);

    json_decref(remote);
    if (rc != ERR_NONE || files.count == 0)
        return rc;
    name_file(files.names, name);
    return err_set(err, ERR_DENIED,
                   "%s may hold secrets, and the Git remote would get it. Remove it with git rm "
                   "--cached, and %s; config APP import seals its variables. To publish such "
                   "files: remote connect --yes --with-secrets",
                   name, describe_commit());
}

int publishable_check(const struct context *context, const struct git_repo *repo, const char *old,
                      const char *commit, const struct desired *desired, struct err *err)
{
    int rc = check_files(repo, old, commit, err);

    if (rc == ERR_NONE && desired_secret(desired, REMOTE_NAME) != NULL)
        rc = check_secrets(context, repo, old, commit, err);
    return rc;
}
