/* Reads a store's repository. Its pictures take hundreds of megabytes, so this fetches the newest
 * commit without its files, and then only the Compose files. Nothing is checked out. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/apps/push/os_scratch_repository.h"
#include "tools/agentctl/apps/store/entry.h"
#include "tools/agentctl/apps/store/os_store.h"

#define FOLDER "Apps/"
#define FETCH                                                                                      \
    "-c", "protocol.allow=never", "-c", "protocol.https.allow=always", "-c",                       \
        "protocol.http.allow=always", "-c", "fetch.negotiationAlgorithm=noop", "-c", "gc.auto=0",  \
        "fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--filter=blob:none"
#define FETCHED "refs/heads/main"

static int fetch_commit(const struct git_repo *repo, const char *url, char commit[COMMIT_TEXT],
                        struct err *err)
{
    const struct git_call add = {.args = {"remote", "add", "--", "origin", url}};
    const struct git_call fetch = {.args = {FETCH, "--depth=1", "origin", ("HEAD:" FETCHED)},
                                   .timeout_ms = STORE_FETCH_S * 1000};
    int rc = git_do(repo, &add, ERR_INVALID, err, "name the store's repository");

    if (rc == ERR_NONE)
        rc = git_do(repo, &fetch, ERR_IO, err, "fetch the store");
    return rc == ERR_NONE ? git_head(repo, commit, err) : rc;
}

/* @record is "MODE blob ID". A symbolic link has another mode. */
static bool is_entry(const char *path, const char *record)
{
    const char *file = text_starts_with(path, FOLDER) ? strchr(path + strlen(FOLDER), '/') : NULL;

    return text_starts_with(record, "100") && strchr(path, '\n') == NULL &&
           (text_equals(file, "/docker-compose.yml") || text_equals(file, "/docker-compose.yaml"));
}

/* Fetches the entries' files, and makes their paths the keys of @files. */
static int fetch_files(const struct git_repo *repo, const char *commit, json_t *files,
                       struct err *err)
{
    struct git_call fetch = {.args = {FETCH, "--no-write-fetch-head", "--stdin", "origin"},
                             .timeout_ms = STORE_FETCH_S * 1000};
    json_t *listing = json_object(), *record;
    struct text ids = {0};
    const char *path;
    int rc = import_list_files(repo, commit, listing, err);

    json_object_foreach(listing, path, record)
    {
        if (is_entry(path, json_string_value(record)) &&
            json_object_set_new(files, path, json_null()) == 0)
            text_put(&ids, "%s\n", strrchr(json_string_value(record), ' ') + 1);
    }
    fetch.input = ids.data;
    fetch.input_size = ids.size;
    if (rc == ERR_NONE && json_object_size(files) > STORE_APPS_MAX)
        rc = err_set(err, ERR_LIMIT, "it has more than %d apps", STORE_APPS_MAX);
    if (rc == ERR_NONE && ids.size > 0)
        rc = git_do(repo, &fetch, ERR_IO, err, "fetch the store's apps");
    text_free(&ids);
    json_decref(listing);
    return rc;
}

static json_t *read_entries(json_t *files, struct text *left_out)
{
    json_t *apps = json_array(), *bytes;
    const char *path;

    json_object_foreach(files, path, bytes)
    {
        json_t *entry = NULL;
        struct err why;
        int rc = entry_read(path, json_is_string(bytes) ? json_string_value(bytes) : "",
                            json_string_length(bytes), &entry, &why);

        if (rc == ERR_NONE && member_find(apps, "name", member_string(entry, "name")) != NULL)
            rc = err_set(&why, ERR_EXISTS, "%.200s: another app has its name", path);
        if (rc == ERR_NONE)
            (void)json_array_append(apps, entry);
        else
            text_put(left_out, "left out: %s\n", harmless(why.text));
        json_decref(entry);
    }
    return apps;
}

int store_fetch(json_t *store, struct text *left_out, struct err *err)
{
    struct scratch_repository scratch;
    json_t *files = json_object();
    char commit[COMMIT_TEXT];
    int rc = scratch_repository_open(&scratch, SCRATCH_ON_DISK, NULL, err);

    if (rc == ERR_NONE)
        rc = fetch_commit(&scratch.repo, member_string(store, "url"), commit, err);
    if (rc == ERR_NONE)
        rc = fetch_files(&scratch.repo, commit, files, err);
    if (rc == ERR_NONE && json_object_size(files) > 0)
        rc = import_read_files(&scratch.repo, commit, IMPORT_TOP, files, err);
    scratch_repository_close(&scratch);
    if (rc == ERR_NONE && (json_object_set_new(store, "commit", json_string(commit)) != 0 ||
                           json_object_set_new(store, "apps", read_entries(files, left_out)) != 0))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && json_array_size(json_object_get(store, "apps")) == 0)
        rc = err_set(err, ERR_NOTFOUND,
                     "it is no store in the format of CasaOS: it has no usable file " FOLDER
                     "NAME/docker-compose.yml");
    json_decref(files);
    return rc;
}
