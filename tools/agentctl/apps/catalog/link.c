#include "tools/agentctl/apps/catalog/link.h"

#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_changes.h"
#include "agent/desired/points.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/setting.h"

static bool has_own_servers(const struct tree_node *entry)
{
    return strcmp(tree_text(tree_get(entry, "link"), "ownServer"), "true") == 0;
}

int app_link_describe(const struct tree_node *entry, const char *app, struct app_link *link,
                      struct err *err)
{
    *link = (struct app_link){.spec = tree_get(entry, "link"),
                              .entry = entry->key,
                              .app = app,
                              .has_own_server = has_own_servers(entry)};
    if (link->spec == NULL)
        return err_set(err, ERR_INVALID,
                       "%s has no databases or logins for apps: docs/guides/databases.md lists the "
                       "entries that do",
                       entry->key);
    if (link->has_own_server) {
        snprintf(link->server, sizeof link->server, "%.16s-%.40s", entry->key, app);
        memcpy(link->secret, link->server, sizeof link->secret);
    } else {
        snprintf(link->server, sizeof link->server, "%s", entry->key);
        snprintf(link->secret, sizeof link->secret, "%.16s-for-%.40s", entry->key, app);
        snprintf(link->file, sizeof link->file, APP_LOGIN_PATH, entry->key, app);
    }
    snprintf(link->password, sizeof link->password, "${secret:%s/password}", link->secret);
    return manifest_check_name(app, err);
}

void app_link_find_shared(struct app_link *link, const struct desired *desired)
{
    const struct desired_workload *server = desired_workload(desired, link->server);
    const char *database = server != NULL ? points_find_shared(desired, link->app, server) : NULL;

    snprintf(link->shared, sizeof link->shared, "%s", database != NULL ? database : "");
}

const char *app_link_find_owner(const struct tree_node *entry, const char *name)
{
    size_t len = strlen(entry->key);
    bool has_prefix = text_starts_with(name, entry->key) && name[len] == '-';

    return has_prefix && has_own_servers(entry) ? name + len + 1 : NULL;
}

void app_link_expand(const struct app_link *link, const char *text, struct text *out)
{
    char user[NODE_NAME_MAX + 1];
    const char *const words[] = {"@SERVER@",   link->server,   "@USER@", user,
                                 "@PASSWORD@", link->password, NULL};

    /* The prefix keeps an app from having the name of one of the server's own users. */
    snprintf(user, sizeof user, "app_%.40s", link->app);
    for (char *at = user; (at = strchr(at, '-')) != NULL;)
        *at = '_';
    if (link->shared[0] != '\0')
        memcpy(user, link->shared, sizeof user);
    catalog_substitute(text, words, out);
}

/* ---- the app's side ---- */

const struct desired_workload *app_link_find_user(const struct app_link *link,
                                                  const struct desired *applied)
{
    for (size_t i = 0; applied != NULL && i < applied->workload_count; i++) {
        const struct desired_workload *w = &applied->workloads[i];

        if (!text_equals(w->app, link->server) && text_list_has(w->secrets, link->secret))
            return w;
    }
    return NULL;
}

bool app_link_find_variable(const struct app_link *link, const struct link_repository *repository,
                            char *name, size_t size)
{
    json_t *variables = apps_list_variables(repository->before, repository->desired, link->app),
           *value;
    const char *key;

    name[0] = '\0';
    json_object_foreach(variables, key, value)
    {
        if (name[0] == '\0' && strstr(json_string_value(value), link->password) != NULL)
            snprintf(name, size, "%s", key);
    }
    json_decref(variables);
    return name[0] != '\0';
}

/* An @old URL stays but for its scheme, because the owner may have adapted it. */
static void put_url(const struct app_link *link, const char *old, struct text *url)
{
    const char *text = old[0] != '\0' ? old : tree_text(link->spec, "url");
    const char *rest = strstr(text, "://");

    if (link->scheme != NULL && rest != NULL) {
        text_put(url, "%s", link->scheme);
        text = rest;
    }
    app_link_expand(link, text, url);
}

int app_link_set_variable(const struct app_link *link, const struct link_repository *repository,
                          const char *variable, struct err *err)
{
    json_t *variables = apps_list_variables(repository->before, repository->desired, link->app);
    const char *old = member_string(variables, variable);
    struct text url = {0};
    int rc = ERR_NONE;

    put_url(link, old, &url);
    if (url.failed || variables == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (old[0] != '\0' && strstr(old, link->password) == NULL)
        rc = err_set(err, ERR_EXISTS,
                     "%s has %s already, which may lead to its data. Choose another variable "
                     "with --as NAME, or first run: config %s unset %s",
                     link->app, variable, link->app, variable);
    else if (!text_equals(old, url.data))
        rc = apps_edit_variable(repository->before, repository->desired, repository->files,
                                link->app, variable, url.data, err);
    text_free(&url);
    json_decref(variables);
    return rc;
}

static bool has_other_settings(const struct link_repository *repository, const char *app,
                               const char *path)
{
    const char *file = member_string(json_object_get(repository->before, "files"), path);
    struct text lines = {0};
    bool found = setting_list(file, app, &lines, NULL) != ERR_NONE || lines.size > 0;

    text_free(&lines);
    return found;
}

int app_link_remove_variables(const struct app_link *link, const struct link_repository *repository,
                              struct err *err)
{
    json_t *variables = apps_list_variables(repository->before, repository->desired, link->app),
           *value;
    char path[DESIRED_PATH_MAX];
    size_t removed = 0;
    const char *name;
    int rc = ERR_NONE;

    json_object_foreach(variables, name, value)
    {
        if (rc != ERR_NONE || strstr(json_string_value(value), link->password) == NULL)
            continue;
        rc = apps_edit_variable(repository->before, repository->desired, repository->files,
                                link->app, name, NULL, err);
        removed++;
    }
    /* Nothing else is left of an app that was never pushed. */
    settings_path(link->app, path);
    if (removed > 0 && removed == json_object_size(variables) &&
        !has_other_settings(repository, link->app, path) &&
        !apps_has_workloads(repository->desired, link->app))
        json_object_set_new(repository->files, path, json_null());
    json_decref(variables);
    return rc;
}

/* ---- the server's side ---- */

void app_link_remove_login(const struct app_link *link, const struct link_repository *repository,
                           struct text *notes, struct text *trailers)
{
    const json_t *files = json_object_get(repository->before, "files");
    char secret[DESIRED_PATH_MAX];

    if (link->has_own_server && desired_secret(repository->desired, link->secret) != NULL)
        text_put(notes, "%s keeps running, with the data of %s. To remove it: destroy %s\n",
                 link->server, link->app, link->server);
    if (json_object_get(files, link->file) == NULL)
        return;
    json_object_set_new(repository->files, link->file, json_null());
    snprintf(secret, sizeof secret, "apps/%s/secret-%s.yaml", link->server, link->secret);
    if (json_object_get(files, secret) != NULL)
        json_object_set_new(repository->files, secret, json_null());
    text_put(trailers, CHANGES_LATER_TRAILER ": %s\n", link->server);
    text_put(notes,
             "%s loses its login to %s, which keeps its data. To use that again: add %s --for %s. "
             "To delete it: db remove %s --in %s\n",
             link->app, link->server, link->entry, link->app, link->app, link->entry);
}

int app_link_remove_logins(const char *app, const struct link_repository *repository,
                           struct text *notes, struct text *trailers, struct err *err)
{
    struct catalog catalog = {0};
    struct app_link link;
    int rc = catalog_load(&catalog, err);

    for (const struct tree_node *entry = catalog.entries.node.first; entry; entry = entry->next)
        if (app_link_describe(entry, app, &link, NULL) == ERR_NONE)
            app_link_remove_login(&link, repository, notes, trailers);
    catalog_free(&catalog);
    return rc;
}
