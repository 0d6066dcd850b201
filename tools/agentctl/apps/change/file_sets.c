#include "tools/agentctl/apps/change/file_sets.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "proto/base/path.h"
#include "tools/agentctl/apps/change/apps.h"

typedef bool file_filter(const char *path, const json_t *content, const char *top);

static bool is_at_or_below(const char *path, const json_t *content, const char *top)
{
    (void)content;
    return path_is_at_or_below(path, top);
}

static bool is_setting(const char *path, const json_t *content, const char *top)
{
    bool is_manifest = text_ends_with(path, ".yaml") || text_ends_with(path, ".yml");

    return is_manifest && path_is_below(path, top) &&
           !generated_has_checksum(json_string_value(content), json_string_length(content));
}

/* Whether @whole has each file of @part that @counts. */
static bool contains(const json_t *whole, const json_t *part, file_filter *counts, const char *top)
{
    static const char *const lists[] = {"files", "binaryFiles"};
    const char *path;
    json_t *content;

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        const json_t *theirs = json_object_get(whole, lists[i]);

        json_object_foreach(json_object_get(part, lists[i]), path, content)
        {
            if (counts(path, content, top) && !json_equal(content, json_object_get(theirs, path)))
                return false;
        }
    }
    return true;
}

static bool agree(const json_t *a, const json_t *b, file_filter *counts, const char *top)
{
    return contains(a, b, counts, top) && contains(b, a, counts, top);
}

bool file_sets_agree_in(const json_t *commit, const json_t *other, json_t *files)
{
    const char *path;
    json_t *unused;

    json_object_foreach(files, path, unused)
    {
        if (!agree(commit, other, is_at_or_below, path))
            return false;
    }
    return true;
}

bool file_sets_agree_in_settings(const json_t *commit, const json_t *other, const char *app)
{
    char folder[DESIRED_PATH_MAX];

    snprintf(folder, sizeof folder, "apps/%s", app);
    return agree(commit, other, is_setting, folder);
}

bool file_sets_has_already(const json_t *commit, json_t *files)
{
    const char *path;
    json_t *content;

    json_object_foreach(files, path, content)
    {
        const json_t *old = json_object_get(json_object_get(commit, "files"), path);
        bool is_gone = json_is_null(content) && agree(commit, NULL, is_at_or_below, path);

        if (!is_gone && !json_equal(content, old))
            return false;
    }
    return true;
}

/* Whether @files change the folder of @app. Its removal does not count. */
static bool changes_app(json_t *files, const char *app)
{
    char owner[NODE_NAME_MAX + 1];
    const char *path;
    json_t *unused;

    json_object_foreach(files, path, unused)
    {
        if (desired_app_of_path(path, owner) && strcmp(owner, app) == 0)
            return true;
    }
    return false;
}

static bool has_file(const json_t *commit, const char *path)
{
    return json_object_get(json_object_get(commit, "files"), path) != NULL;
}

static bool uses_secret(const struct desired *applied, const char *app, const char *secret)
{
    for (size_t i = 0; i < applied->workload_count; i++)
        if (strcmp(applied->workloads[i].app, app) == 0 &&
            text_list_has(applied->workloads[i].secrets, secret))
            return true;
    return false;
}

void file_sets_keep_logins(const json_t *running, const struct desired *applied, const char *app,
                           const json_t *commit, json_t *files)
{
    const json_t *texts = json_object_get(running, "files");

    for (size_t i = 0; applied != NULL && i < applied->secret_count; i++) {
        const struct desired_secret *secret = &applied->secrets[i];
        char login[DESIRED_PATH_MAX];
        bool is_missing =
            !has_file(commit, secret->file) && json_object_get(files, secret->file) == NULL;

        snprintf(login, sizeof login, APP_LOGIN_PATH, secret->app, app);
        if (!is_missing || !has_file(running, login))
            continue;
        if (changes_app(files, secret->app) && uses_secret(applied, app, secret->name)) {
            json_object_set(files, secret->file, json_object_get(texts, secret->file));
            json_object_set(files, login, json_object_get(texts, login));
        }
    }
}
