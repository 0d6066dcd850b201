#include "tools/agentctl/apps/route_edit.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/settings/route_split.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/generate/settings_file.h"

#define INSTEAD "Change the app's Route in a clone of the cluster's repository, and push that."
#define SUBJECT_SIZE 160

const struct desired_route *route_edit_next(const struct route_edit *edit,
                                            const struct desired_route *route)
{
    const struct desired *desired = edit->desired;

    for (size_t i = route != NULL ? (size_t)(route - desired->routes) + 1 : 0;
         i < desired->route_count; i++)
        if (strcmp(desired->routes[i].app, edit->app) == 0 &&
            desired->routes[i].spec->access_from == NULL)
            return &desired->routes[i];
    return NULL;
}

const struct desired_route *route_edit_origin(const struct route_edit *edit,
                                              const struct desired_route *route)
{
    for (const struct desired_route *r = edit->first; r != NULL; r = route_edit_next(edit, r)) {
        bool is_same_document = strcmp(r->file, route->file) == 0 && r->line == route->line;

        if (is_same_document && text_starts_with(route->name, r->name) &&
            strcmp(route->name + strlen(r->name), ROUTE_SPLIT_SUFFIX) == 0)
            return r;
    }
    return route;
}

static int refuse_name(const struct desired *desired, const char *name, struct err *err)
{
    const struct desired_workload *w = desired_workload(desired, name);

    if (w == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "there is no app %s with a URL. The command apps lists them", name);
    if (strcmp(w->app, name) != 0)
        return err_set(err, ERR_NOTFOUND, "%s is a part of the app %s. Name that app", name,
                       w->app);
    return err_set(err, ERR_NOTFOUND,
                   "%s has no URL, and so no names or password. To close its ports to the home "
                   "network, run: settings %s set %s",
                   name, name, w->image != NULL ? "publishedPorts=null" : "listen=cluster");
}

int route_edit_open(const struct context *context, const char *app, struct route_edit *edit,
                    struct err *err)
{
    *edit = (struct route_edit){.app = app, .files = json_object()};
    edit->desired = branch_read_for_change(context, &edit->before, err);
    if (edit->desired == NULL)
        return err->code;
    edit->first = route_edit_next(edit, NULL);
    return edit->first != NULL ? ERR_NONE : refuse_name(edit->desired, app, err);
}

void route_edit_close(struct route_edit *edit)
{
    desired_free(edit->desired);
    json_decref(edit->before);
    json_decref(edit->files);
}

int route_edit_set(struct route_edit *edit, const char *field, const char *inner, const char *value,
                   struct err *err)
{
    const json_t *texts = json_object_get(edit->before, "files");
    char path[DESIRED_PATH_MAX];
    struct text text = {0};
    int rc = ERR_NONE;

    settings_path(edit->app, path);
    if (json_object_get(edit->files, path) != NULL)
        texts = edit->files;
    text_put(&text, "%s", member_string(texts, path));
    for (const struct desired_route *route = edit->first; route != NULL && rc == ERR_NONE;
         route = route_edit_next(edit, route)) {
        const char *const keys[] = {"spec", "routes", route->name, field, inner, NULL};
        const char *generated =
            apps_find_generated_object(edit->before, edit->app, "routes", route->name);

        if (route_edit_origin(edit, route) != route)
            continue;
        rc = generated != NULL
                 ? apps_prepare_settings(edit->before, edit->app, generated, &text, err)
                 : err_set(err, ERR_CONFLICT,
                           "the Route %s is in %s, which Covey does not edit. " INSTEAD,
                           route->name, route->file);
        if (rc == ERR_NONE)
            rc = settings_file_set(&text, path, keys, value, err);
    }
    if (rc == ERR_NONE && json_object_set_new(edit->files, path, json_string(text.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&text);
    return rc;
}

int route_edit_commit(const struct context *context, struct route_edit *edit, const char *what)
{
    char subject[SUBJECT_SIZE];
    struct file_change change = {.before = edit->before,
                                 .files = edit->files,
                                 .subject = subject,
                                 .app = edit->app,
                                 .is_setting = true,
                                 .is_for_routes = true};
    json_t *repository = NULL;
    struct err err;
    int status, rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD,
                                         &repository, &err);

    json_decref(repository);
    snprintf(subject, sizeof subject, "Configure %.63s: %.80s", edit->app, what);
    status = rc == ERR_NONE ? change_deploy(context, &change) : fail(&err);
    edit->is_committed = change.is_committed;
    return status;
}
