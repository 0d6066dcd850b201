#include "tools/agentctl/apps/os_import.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/git/os_git_sources.h"
#include "tools/agentctl/deploy/verdict.h"

#define TOP "" /* in place of a path: the folder itself */

int import_run_git(const struct git_repo *repo, const struct git_call *call, const char *what,
                   struct child_result *result, struct err *err)
{
    int rc;

    memset(result, 0, sizeof *result);
    rc = git_run(repo, call, result, err);
    return rc == ERR_NONE && result->status != 0 ? git_failed(result, ERR_IO, err, what) : rc;
}

int import_read_id(const struct git_repo *repo, const struct git_call *call, const char *what,
                   char id[COMMIT_TEXT], struct err *err)
{
    struct child_result result;
    int rc = import_run_git(repo, call, what, &result, err);

    if (rc == ERR_NONE && result.output_size != COMMIT_TEXT)
        rc = err_set(err, ERR_INVALID, "cannot %s: Git printed no SHA-1 id", what);
    if (rc == ERR_NONE)
        snprintf(id, COMMIT_TEXT, "%.*s", COMMIT_TEXT - 1, result.output);
    child_result_free(&result);
    return rc;
}

static bool is_submodule(const void *context, const char *record)
{
    (void)context;
    return strncmp(record, "160000 ", strlen("160000 ")) == 0;
}

int import_list_submodules(const struct git_repo *repo, const char *tree,
                           struct child_result *result, struct err *err)
{
    const struct git_call call = {.args = {"ls-tree", "-r", "-z", "--full-tree", tree},
                                  .keep = is_submodule,
                                  .output_max = IMPORT_LISTING_MAX};

    return import_run_git(repo, &call, "list the app's files", result, err);
}

static json_t *copy_without_returns(char *text, size_t size)
{
    size_t used = 0;

    for (size_t i = 0; i < size; i++)
        if (text[i] != '\r')
            text[used++] = text[i];
    return json_stringn_nocheck(text, used);
}

/* Sets each key of @files to the content of that file in the @folder of @tree, or to null. TOP gets
 * the folder's id. */
static int read_files(const struct git_repo *repo, const char *tree, const char *folder,
                      json_t *files, struct err *err)
{
    struct git_call call = {.args = {"cat-file", "--batch", "--buffer"},
                            .output_max = GIT_PUSH_MAX};
    struct child_result result = {0};
    struct text names = {0};
    const char *path;
    json_t *unused;
    size_t at = 0;
    int rc;

    json_object_foreach(files, path, unused)
        text_put(&names, "%s:%s%s%s\n", tree, folder, folder[0] && path[0] ? "/" : "", path);
    call.input = names.data;
    call.input_size = names.size;
    rc = names.failed || files == NULL
             ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
             : import_run_git(repo, &call, "read the app's files", &result, err);
    json_object_foreach(files, path, unused)
    {
        char *header, *body;
        size_t size;

        if (rc != ERR_NONE || at >= result.output_size)
            break;
        header = result.output + at; /* "ID TYPE SIZE", or "NAME missing" */
        body = header + strcspn(header, "\n") + 1;
        at = (size_t)(body - result.output);
        if (body - header <= COMMIT_TEXT || header[COMMIT_TEXT - 1] != ' ')
            continue;
        size = strtoul(header + COMMIT_TEXT + strcspn(header + COMMIT_TEXT, " "), NULL, 10);
        at += size + 1;
        if (at <= result.output_size && header[COMMIT_TEXT] == 'b')
            json_object_set_new(files, path, copy_without_returns(body, size));
        else if (path[0] == '\0')
            json_object_set_new(files, path, json_stringn(header, COMMIT_TEXT - 1));
    }
    child_result_free(&result);
    text_free(&names);
    return rc;
}

/* What a recipe makes of one version of the app. */
struct version {
    json_t *files;
    struct recipe_plan plan;
    struct text manifest; /* empty: see .why */
    struct err why;
};

static int read_version(const struct git_repo *repo, const char *tree, const char *folder,
                        const struct import *import, struct version *version, struct err *err)
{
    int rc;

    version->files = recipe_list_files();
    json_object_set_new(version->files, TOP, json_null());
    json_object_set_new(version->files, "cluster.yaml", json_null());
    rc = read_files(repo, tree, folder, version->files, err);
    if (rc == ERR_NONE &&
        recipe_plan(version->files, &import->platform, &version->plan, &version->why) == ERR_NONE)
        manifest_write(import->name, &version->plan, &version->manifest);
    return version->manifest.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : rc;
}

static void free_version(struct version *version)
{
    json_decref(version->files);
    recipe_plan_free(&version->plan);
    text_free(&version->manifest);
}

static void take_manifest(struct version *next, struct import_changes *changes, const char *verb)
{
    print_prefixed(VERDICT_PREFIX, next->plan.notes.data);
    fprintf(stderr, VERDICT_PREFIX "%s %s (%s)\n", verb, changes->manifest_path,
            next->plan.language);
    changes->manifest = next->manifest;
    next->manifest = (struct text){0};
    changes->list[changes->count++] =
        (struct git_change){.path = changes->manifest_path, .content = changes->manifest.data};
}

static int write_first(const struct git_repo *repo, const char *head, const struct import *import,
                       struct version *next, struct import_changes *changes, struct err *err)
{
    struct desired *desired = git_load_desired(repo, head);
    bool is_node = desired != NULL && desired_node(desired, import->name) != NULL;
    bool is_taken = false;

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        is_taken = is_taken || strcmp(desired->workloads[i].app, import->name) == 0;
    desired_free(desired);
    if (is_node)
        return err_set(err, ERR_EXISTS, "%s.local is the name of a Pi. Choose another name",
                       import->name);
    if (is_taken)
        return err_set(err, ERR_EXISTS,
                       "the cluster has an app %s that is not built from %s. Choose another name, "
                       "or give its manifest build: {source: src, …}",
                       import->name, changes->source);
    if (next->manifest.size == 0) {
        print_prefixed(VERDICT_PREFIX, next->plan.notes.data);
        return err_set(err, next->why.code,
                       "%.300s. Or write %s yourself in the cluster's repository, with build: "
                       "{source: src, …}",
                       next->why.text, changes->manifest_path);
    }
    changes->is_first = true;
    take_manifest(next, changes, "wrote");
    return ERR_NONE;
}

/* Lists the lines of @next that @old lacks, and the other way round, unless the manifest @current
 * has that change already. */
static void list_difference(struct text *out, const char *old, const char *next,
                            const char *current)
{
    for (int side = 0; side < 2; side++) {
        const char *line = side == 0 ? old : next, *other = side == 0 ? next : old;

        for (size_t length; *line != '\0'; line += length + 1) {
            length = strcspn(line, "\n");
            if (memmem(other, strlen(other), line, length + 1) == NULL &&
                (memmem(current, strlen(current), line, length + 1) != NULL) == (side == 0))
                text_put(out, "  %c %.*s\n", "-+"[side], (int)length, line);
        }
    }
}

/* A manifest follows the app only while it is what Covey wrote, apart from its variables. It never
 * gives up a data folder by itself. */
static int update_manifest(const char *current, struct version *old, struct version *next,
                           struct import_changes *changes, struct err *err)
{
    struct text expected = {0};
    bool follows;
    int rc = ERR_NONE;

    if (old->manifest.size > 0 && next->manifest.size == 0)
        fprintf(stderr, VERDICT_PREFIX "warning: %s stays as it is: %s\n", changes->manifest_path,
                next->why.text);
    if (old->manifest.size == 0 || next->manifest.size == 0 ||
        strcmp(old->manifest.data, next->manifest.data) == 0)
        return ERR_NONE;
    text_put(&expected, "%s", old->manifest.data);
    follows = (old->plan.scratch || !next->plan.scratch) && !expected.failed &&
              manifest_copy_variables(&expected, old->manifest.data, current, NULL) == ERR_NONE &&
              strcmp(expected.data, current) == 0;
    text_free(&expected);
    if (!follows) {
        struct text lines = {0};

        list_difference(&lines, old->manifest.data, next->manifest.data, current);
        if (lines.size > 0 || lines.failed)
            fprintf(stderr,
                    VERDICT_PREFIX "warning: the app's Procfile or toolchain has changed, but %s "
                                   "is yours and stays as it is. These lines would change:\n",
                    changes->manifest_path);
        print_prefixed(VERDICT_PREFIX, lines.data);
        text_free(&lines);
        return ERR_NONE;
    }
    rc = manifest_copy_variables(&next->manifest, old->manifest.data, current, err);
    if (rc == ERR_NONE)
        take_manifest(next, changes, "updated");
    return rc;
}

int import_plan(const struct git_repo *repo, const char *head, const struct import *import,
                struct import_changes *changes, struct err *err)
{
    struct version old = {0}, next = {0};
    struct sources sources = {0};
    json_t *cluster = json_object();
    int rc;

    *changes = (struct import_changes){.count = 1};
    snprintf(changes->source, IMPORT_PATH_SIZE, "apps/%s/src", import->name);
    snprintf(changes->manifest_path, IMPORT_PATH_SIZE, "apps/%s/%s.yaml", import->name,
             import->name);
    snprintf(changes->message, sizeof changes->message, "Deploy %s: %s\n\n" IMPORT_TRAILER ": %s",
             import->name, import->info.subject, import->commit);
    changes->list[0] = (struct git_change){.path = changes->source, .tree = import->tree};
    json_object_set_new(cluster, changes->manifest_path, json_null());
    rc = read_files(repo, head, TOP, cluster, err);
    if (rc == ERR_NONE)
        rc = read_version(repo, import->tree, TOP, import, &next, err);
    if (rc == ERR_NONE && strstr(member_string(next.files, "cluster.yaml"), "covey.dev/") != NULL)
        rc = err_set(err, ERR_INVALID,
                     "this is a cluster's repository, not an app: push it to flock.git");
    if (rc == ERR_NONE)
        rc = read_version(repo, head, changes->source, import, &old, err);
    if (rc == ERR_NONE)
        rc = git_find_sources(repo, head, &sources, err);
    if (rc == ERR_NONE && sources_contain(&sources, changes->source)) {
        changes->is_unchanged = member_is(old.files, TOP, import->tree);
        rc = update_manifest(member_string(cluster, changes->manifest_path), &old, &next, changes,
                             err);
    } else if (rc == ERR_NONE && json_is_string(json_object_get(cluster, changes->manifest_path))) {
        rc = err_set(err, ERR_EXISTS,
                     "%s builds nothing from %s. Choose another name for the app, or give that "
                     "manifest build: {source: src, …}",
                     changes->manifest_path, changes->source);
    } else if (rc == ERR_NONE) {
        rc = write_first(repo, head, import, &next, changes, err);
    }
    sources_free(&sources);
    free_version(&old);
    free_version(&next);
    json_decref(cluster);
    return rc;
}
