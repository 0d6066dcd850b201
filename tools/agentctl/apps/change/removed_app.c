#include "tools/agentctl/apps/change/removed_app.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/deploy/git/releases/os_git_removed.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/repository/files/secret_file.h"

int removed_app_fetch(const struct context *context, const char *app, json_t **earlier,
                      struct err *err)
{
    char path[NODE_NAME_MAX + COMMIT_TEXT];
    json_t *removed = NULL;
    int rc;

    *earlier = NULL;
    snprintf(path, sizeof path, "/v1/releases/removed?app=%s", app);
    rc = client_request(context, "GET", path, NULL, &removed, NULL, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    snprintf(path, sizeof path, "/v1/files?rev=%.40s", member_string(removed, "commit"));
    json_decref(removed);
    return client_request(context, "GET", path, NULL, earlier, NULL, err);
}

int removed_app_read(const struct git_repo *repo, const char *head, const char *app,
                     json_t **earlier, struct err *err)
{
    char last[COMMIT_TEXT];
    int rc = git_find_removed(repo, head, app, last, err);

    *earlier = NULL;
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    return import_read_commit(repo, last, earlier, err);
}

static struct comeback describe(const struct removed_app *app)
{
    return (struct comeback){app->name, json_object_get(app->earlier, "files"), app->since};
}

int removed_app_restore(const struct removed_app *app, struct text *settings, struct err *err)
{
    const struct comeback comeback = describe(app);

    return app->earlier != NULL ? comeback_restore(&comeback, settings, err) : ERR_NONE;
}

/* It gets a file of its own, as from agentctl password, whatever else its file has had. */
static int add_secret(const char *app, const struct desired_secret *secret, json_t *files,
                      struct err *err)
{
    json_t *described = secret_json(secret);
    char *document = described != NULL ? secret_document(described) : NULL;
    char path[DESIRED_PATH_MAX];
    int rc = ERR_NONE;

    snprintf(path, sizeof path, "apps/%.63s/secret-%.63s.yaml", app, secret->name);
    if (json_object_set_new(files, path, json_string(document)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(document);
    json_decref(described);
    return rc;
}

int removed_app_finish(const struct removed_app *app, const char *manifest, struct text *settings,
                       json_t *files, struct text *lines, struct err *err)
{
    const struct comeback comeback = describe(app);
    struct desired *earlier = NULL;
    json_t *names, *unused;
    const char *name;
    int rc;

    if (app->earlier == NULL)
        return ERR_NONE;
    names = json_object();
    rc = comeback_finish(&comeback, manifest, settings, names, lines, err);
    if (rc == ERR_NONE && json_object_size(names) > 0)
        rc = parse_commit_files(app->earlier, &earlier, err);
    json_object_foreach(names, name, unused)
    {
        bool is_missing = app->desired == NULL || desired_secret(app->desired, name) == NULL;

        if (rc == ERR_NONE && is_missing && desired_secret(earlier, name) != NULL)
            rc = add_secret(app->name, desired_secret(earlier, name), files, err);
    }
    desired_free(earlier);
    json_decref(names);
    return rc;
}
