#include "tools/agentctl/apps/store/os_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/parse/store_path.h"
#include "agent/desired/yaml/report.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/os_import.h"

/* Anybody who may push can have written the file, so its name comes from its path. */
static int add_store(json_t *stores, const char *path, const json_t *text, struct err *err)
{
    char name[NODE_NAME_MAX + 1];
    json_t *store;

    if (!store_path_read(path, name))
        return ERR_NONE;
    store = json_loadb(json_string_value(text), json_string_length(text), 0, NULL);
    if (!json_is_array(json_object_get(store, "apps"))) {
        fprintf(stderr, "warning: %s is damaged. To remove it: store remove %s\n", path, name);
        json_decref(store);
        store = json_pack("{s:[]}", "apps");
    }
    if (json_object_set_new(store, "name", json_string(name)) == 0 &&
        json_array_append(stores, store) == 0) {
        json_decref(store);
        return ERR_NONE;
    }
    json_decref(store);
    return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int read_files(const struct git_repo *repo, json_t *files, struct err *err)
{
    char head[COMMIT_TEXT], path[DESIRED_PATH_MAX];
    const struct git_call list = {.args = {"ls-tree", "--name-only", head, STORE_PATH_FOLDER},
                                  .output_max = IMPORT_LISTING_MAX};
    struct child_result result = {0};
    int rc = git_head(repo, head, err);

    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    rc = import_run_git(repo, &list, "list the stores", &result, err);
    for (const char *rest = result.output;
         rc == ERR_NONE && result.output_size > 0 && text_next_line(&rest, path, sizeof path);)
        (void)json_object_set_new(files, path, json_null());
    child_result_free(&result);
    if (rc == ERR_NONE && json_object_size(files) > 0)
        rc = import_read_files(repo, head, IMPORT_TOP, files, err);
    return rc;
}

int store_read_all(const struct context *context, json_t **stores, struct err *err)
{
    json_t *repository = NULL, *files = json_object(), *text;
    int rc = apps_find_readable_repository(context, &repository, err);
    const struct git_repo repo = {.path = member_string(repository, "path"),
                                  .branch = member_string(repository, "branch")};
    const char *path;

    *stores = json_array();
    if (rc == ERR_NONE)
        rc = read_files(&repo, files, err);
    json_object_foreach(files, path, text)
    {
        if (rc == ERR_NONE && json_is_string(text))
            rc = add_store(*stores, path, text, err);
    }
    json_decref(files);
    json_decref(repository);
    return rc;
}

static int refuse_name(const json_t *stores, const char *name, struct err *err)
{
    for (size_t i = 0; i < json_array_size(stores); i++) {
        const json_t *apps = json_object_get(json_array_get(stores, i), "apps");

        for (size_t k = 0; k < json_array_size(apps); k++) {
            const char *const names[] = {member_string(json_array_get(apps, k), "name"), NULL};

            if (report_suggest(name, names) != NULL)
                return err_set(err, ERR_NOTFOUND, "no store has an app %.63s; did you mean %.63s?",
                               name, names[0]);
        }
    }
    return err_set(err, ERR_NOTFOUND, "no store has an app %.63s. To find one: store search WORD",
                   name);
}

int store_find_app(const json_t *stores, const char *name, const json_t **store,
                   const json_t **entry, struct err *err)
{
    const char *slash = strchr(name, '/'), *app = slash != NULL ? slash + 1 : name;
    char wanted[NODE_NAME_MAX + 2];

    snprintf(wanted, sizeof wanted, "%.*s", slash != NULL ? (int)(slash - name) : 0, name);
    *store = *entry = NULL;
    for (size_t i = 0; i < json_array_size(stores); i++) {
        const json_t *one = json_array_get(stores, i);
        const json_t *found = member_find(json_object_get(one, "apps"), "name", app);

        if (found == NULL || (slash != NULL && !member_is(one, "name", wanted)))
            continue;
        if (*store != NULL)
            return err_set(err, ERR_CONFLICT,
                           "several stores have %.40s. Write %s/%.40s or %s/%.40s", app,
                           member_string(*store, "name"), app, member_string(one, "name"), app);
        *store = one;
        *entry = found;
    }
    return *entry != NULL ? ERR_NONE : refuse_name(stores, app, err);
}

static void put_json(struct text *file, const char *before, const json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

    text_put(file, "%s%s", before, text != NULL ? text : "");
    file->failed |= text == NULL;
    free(text);
}

void store_write(const json_t *store, struct text *file)
{
    const json_t *apps = json_object_get(store, "apps");

    put_json(file, "{\"url\":", json_object_get(store, "url"));
    put_json(file, ",\"commit\":", json_object_get(store, "commit"));
    text_put(file, ",\"apps\":[");
    for (size_t i = 0; i < json_array_size(apps); i++)
        put_json(file, i > 0 ? ",\n" : "\n", json_array_get(apps, i));
    text_put(file, "\n]}\n");
}
