/* import_read_app: reads the files of an app that the recipes ask for. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/push/os_import.h"

#define SEARCHED_FILE_MAX (256 * 1024)       /* bytes of a file that is found by a glob and read */
#define SEARCHED_TOTAL_MAX (8 * 1024 * 1024) /* bytes of all of them */
#define PLAIN_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./-"

enum need { NEED_NOTHING, NEED_NAME, NEED_CONTENT };

static enum need find_need(json_t *globs, const char *path)
{
    enum need need = NEED_NOTHING;
    const json_t *is_read;
    const char *glob;

    json_object_foreach(globs, glob, is_read)
    {
        if (need != NEED_CONTENT && recipe_matches_glob(glob, path))
            need = json_is_true(is_read) ? NEED_CONTENT : NEED_NAME;
    }
    return need;
}

/* A folder at the top may hold a part of the app, and so needs the files that an app does. */
static enum need find_need_in_folder(const json_t *named, json_t *globs, const char *path)
{
    const char *slash = strchr(path, '/');

    if (slash == NULL || path[0] == '.' || text_starts_with(path, "node_modules/"))
        return NEED_NOTHING;
    return json_object_get(named, slash + 1) != NULL ? NEED_CONTENT : find_need(globs, slash + 1);
}

/* A path gets into messages and shell commands. False: @path had to be changed for that. */
static bool make_plain(char *path)
{
    char *at = path + strspn(path, PLAIN_BYTES);
    bool was_plain = *at == '\0';

    for (; *at != '\0'; at += strspn(at, PLAIN_BYTES))
        *at = '_';
    return was_plain;
}

/* Adds each file of @listing that a glob matches to @read or to @unread. With @named, it adds those
 * that are needed in a folder instead. False: out of memory. */
static bool sort_files(struct child_result *listing, const json_t *named, json_t *globs,
                       json_t *read, json_t *unread)
{
    unsigned long total = 0;
    bool is_complete = globs != NULL;

    for (size_t at = 0; at < listing->output_size; at += strlen(listing->output + at) + 1) {
        char *record = listing->output + at; /* "MODE blob ID SIZE\tPATH" */
        char *path = strchr(record, '\t') + 1;
        unsigned long size = strtoul(record + strlen("100644 blob ") + COMMIT_TEXT, NULL, 10);
        enum need need =
            named != NULL ? find_need_in_folder(named, globs, path) : find_need(globs, path);
        bool fits = size <= SEARCHED_FILE_MAX && total + size <= SEARCHED_TOTAL_MAX;
        char plain[PATH_MAX];

        if (need == NEED_NOTHING || json_object_get(read, path) != NULL)
            continue;
        snprintf(plain, sizeof plain, "%s", path);
        if (make_plain(plain) && need == NEED_CONTENT && fits) {
            total += size;
            is_complete &= json_object_set_new(read, plain, json_null()) == 0;
        } else if (named == NULL || strcmp(plain, path) == 0) {
            is_complete &= json_object_set_new(unread, plain, json_string("")) == 0;
        }
    }
    return is_complete;
}

int import_read_app(const struct git_repo *repo, const char *tree, const char *folder,
                    json_t *files, struct err *err)
{
    char name[COMMIT_TEXT + IMPORT_PATH_SIZE + RECIPE_FOLDER_MAX];
    const struct git_call call = {.args = {"ls-tree", "-r", "-z", "--long", "--full-tree", name},
                                  .output_max = IMPORT_LISTING_MAX};
    json_t *globs = recipe_list_globs(), *unread = json_object();
    json_t *named = recipe_list_files();
    struct child_result listing;
    int rc;

    snprintf(name, sizeof name, "%.40s:%.*s", tree, IMPORT_PATH_SIZE + RECIPE_FOLDER_MAX - 1,
             folder);
    rc = import_run_git(repo, &call, "list the app's files", &listing, err);
    if (rc == ERR_IO && folder[0] != '\0') /* the owner has written a manifest, but no src yet */
        rc = ERR_NONE;
    if (rc == ERR_NONE && !sort_files(&listing, NULL, globs, files, unread))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && !sort_files(&listing, named, globs, files, unread))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = import_read_texts(repo, tree, folder, true, files, err);
    if (rc == ERR_NONE && json_object_update_missing(files, unread) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    child_result_free(&listing);
    json_decref(unread);
    json_decref(globs);
    json_decref(named);
    return rc;
}

static int read_part(const struct git_repo *repo, const char *tree, const char *folder,
                     const char *part, json_t *files, struct err *err)
{
    json_t *inner = recipe_list_files(), *content;
    char path[PATH_MAX];
    const char *name;
    int rc;

    snprintf(path, sizeof path, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", part);
    json_object_set_new(inner, IMPORT_TOP, json_null());
    rc = import_read_app(repo, tree, path, inner, err);
    if (rc == ERR_NONE && folder[0] == '\0' && !json_is_string(json_object_get(inner, IMPORT_TOP)))
        rc = err_set(
            err, ERR_NOTFOUND,
            "the app has no folder %s. Correct its setting source.folder or source.frontEnd", part);
    json_object_del(inner, IMPORT_TOP);
    json_object_foreach(inner, name, content)
    {
        snprintf(path, sizeof path, "%s/%s", part, name);
        if (json_object_set(files, path, content) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    json_decref(inner);
    return rc;
}

int import_read_parts(const struct git_repo *repo, const char *tree, const char *folder,
                      const struct recipe_platform *platform, json_t *files, struct err *err)
{
    static const char *const settings[] = {"folder", "frontEnd", NULL};
    int rc = import_read_app(repo, tree, folder, files, err);

    for (size_t i = 0; settings[i] != NULL && rc == ERR_NONE; i++) {
        const char *part = recipe_read_setting(platform, settings[i]);

        if (part != NULL && strcmp(part, ".") != 0)
            rc = read_part(repo, tree, folder, part, files, err);
    }
    return rc;
}

int import_drop_submodules(const struct git_repo *repo, const struct import *import, bool may_skip,
                           char tree[COMMIT_TEXT], struct err *err)
{
    struct child_result modules;
    int rc = import_list_submodules(repo, import->tree, &modules, err);

    memcpy(tree, import->tree, COMMIT_TEXT);
    if (rc == ERR_NONE && modules.output_size > 0 && !may_skip)
        rc = err_set(err, ERR_INVALID,
                     "%.100s is a submodule, whose files a push does not bring. If the app runs "
                     "without them, run this and push again:\n"
                     "    ssh covey@%s settings %s set source.submodules=skip\n"
                     "  If it needs them, run agentctl import DIR --name %s in a clone of "
                     "covey@%s:flock.git, and push that",
                     strchr(modules.output, '\t') + 1, import->platform.host, import->name,
                     import->name, import->platform.host);
    for (size_t at = 0; rc == ERR_NONE && at < modules.output_size;) {
        const struct git_change removal = {.path = strchr(modules.output + at, '\t') + 1};
        char before[COMMIT_TEXT];

        memcpy(before, tree, COMMIT_TEXT);
        rc = git_change_tree(repo, before, &removal, 1, tree, err);
        at += strlen(modules.output + at) + 1;
    }
    child_result_free(&modules);
    return rc;
}
