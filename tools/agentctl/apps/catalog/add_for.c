/* A link is one commit, in which the app is a group of its own. The agent keeps that at a gate
 * until the server has passed, and an app that fails does not take its new database back with it.
 */
#include "tools/agentctl/apps/catalog/add_for.h"

#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_changes.h"
#include "agent/desired/yaml/formats.h"
#include "agent/desired/yaml/report.h"
#include "tools/agentctl/apps/catalog/deliver.h"
#include "tools/agentctl/apps/catalog/link.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define LINKS_MAX 8 /* of one command */

struct linking {
    struct addition *addition;
    const char *app;
    struct app_link links[LINKS_MAX];
    size_t count;
    char entries[128]; /* their names, as a list */
};

int add_for_load_server(struct catalog *catalog, const char *name, struct err *err)
{
    if (!name_valid(name) || catalog_find(catalog, name) != NULL)
        return ERR_NONE;
    for (const struct tree_node *entry = catalog->entries.node.first; entry; entry = entry->next)
        if (app_link_find_owner(entry, name) != NULL)
            return catalog_load_copy(catalog, entry->key, name, err);
    return ERR_NONE;
}

static const char *name_variable(const struct linking *l, const struct app_link *link)
{
    const char *chosen = option_value(l->addition->context, "--as");

    return chosen != NULL ? chosen : tree_text(link->spec, "variable");
}

/* ---- checks ---- */

/* As in RFC 3986, with the underscore that some of SQLAlchemy's drivers have. */
static bool is_scheme(const char *text)
{
    return text[0] >= 'a' && text[0] <= 'z' &&
           text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789+-._")] == '\0';
}

static int check_options(const struct addition *a, struct err *err)
{
    const char *variable = option_value(a->context, "--as");
    const char *scheme = option_value(a->context, "--scheme");

    if (option_given(a->context, "--update") || option_given(a->context, "--seal") ||
        json_object_size(a->variables) > 0)
        return err_set(err, ERR_INVALID,
                       "--update, --seal and KEY=VALUE change the server for all "
                       "apps: give them without --for");
    if (json_object_size(a->named) > (variable != NULL || scheme != NULL ? 1 : LINKS_MAX))
        return err_set(err, ERR_INVALID,
                       "name at most %d entries, and with --as or --scheme only one", LINKS_MAX);
    if (variable != NULL && !format_env_name.check(variable))
        return err_set(err, ERR_INVALID, "--as needs the name of a variable; expected %s",
                       format_env_name.expected);
    if (scheme != NULL && !is_scheme(scheme))
        return err_set(err, ERR_INVALID,
                       "--scheme needs the part of a URL before \"://\", such as postgres");
    if (scheme != NULL && option_given(a->context, "--new-password"))
        return err_set(err, ERR_INVALID, "give --scheme and --new-password in separate commands");
    return ERR_NONE;
}

/* A name that no app has must be one that a push could take. */
static int check_app(const struct addition *a, const char *app, struct err *err)
{
    const struct desired_workload *namesake = desired_workload(a->desired, app);

    if (json_object_get(a->named, app) != NULL)
        return err_set(err, ERR_INVALID, "%s cannot be linked to itself: name your app", app);
    if (apps_has_workloads(a->desired, app))
        return ERR_NONE;
    if (namesake != NULL)
        return err_set(err, ERR_INVALID, "%s is a part of the app %s. Use: --for %s", app,
                       namesake->app, namesake->app);
    if (json_object_get(a->pis, app) != NULL)
        return err_set(err, ERR_INVALID, "%s is a Pi. --for names an app, and --node a Pi", app);
    return ERR_NONE;
}

/* ---- the server's side ---- */

static int add_server(struct addition *a, const struct app_link *link, struct err *err)
{
    int rc = add_for_load_server(&a->catalog, link->server, err);

    if (rc != ERR_NONE)
        return rc;
    if (option_given(a->context, "--new-password")) /* the app's, and none of the server's own */
        return addition_add_login(a, link, err);
    /* addition_add accepts a server that the owner maintains only if it is not named. */
    json_object_del(a->named, link->entry);
    if (link->has_own_server ||
        addition_state_of(a, catalog_find(&a->catalog, link->server)) != ADDITION_OWN)
        json_object_set_new(a->named, link->server, json_true());
    rc = addition_add(a, link->server, err);
    return rc == ERR_NONE && !link->has_own_server ? addition_add_login(a, link, err) : rc;
}

static int plan_servers(struct linking *l, struct err *err)
{
    struct addition *a = l->addition;
    const char *name;
    json_t *unused;
    int rc = check_options(a, err);

    json_object_foreach(a->named, name, unused)
    {
        if (rc == ERR_NONE)
            rc = app_link_describe(catalog_find(&a->catalog, name), l->app, &l->links[l->count++],
                                   err);
        text_join(l->entries, sizeof l->entries, ", ", "%s", name);
    }
    if (rc == ERR_NONE)
        rc = check_app(a, l->app, err);
    for (size_t i = 0; i < l->count && rc == ERR_NONE; i++) {
        l->links[i].scheme = option_value(a->context, "--scheme");
        rc = add_server(a, &l->links[i], err);
    }
    snprintf(a->subject, sizeof a->subject, "%s %.100s for %.40s",
             option_given(a->context, "--new-password") ? "Change the password of" : "Add",
             l->entries, l->app);
    return rc;
}

/* An upgrade of Covey leaves a server's scripts as they are, and so their faults too. */
static void advise_updates(const struct linking *l)
{
    for (size_t i = 0; i < l->count; i++) {
        const char *server = l->links[i].server;
        const struct tree_node *entry = catalog_find(&l->addition->catalog, server);

        if (addition_state_of(l->addition, entry) == ADDITION_OUTDATED)
            fprintf(stderr,
                    VERDICT_PREFIX "%s is from an older catalogue, which may be the cause. "
                                   "First run: add %s --update\n",
                    server, server);
    }
}

/* ---- the app's side ---- */

/* Whether the last change of the app has failed, and what runs lacks one of the links. */
static bool has_failed_link(const struct linking *l)
{
    const struct context *context = l->addition->context;
    json_t *status = client_get(context, "/v1/status", NULL);
    bool has_failed = deliver_has_failed_change(status, l->app), lacks_link = false;
    struct desired *applied = has_failed ? fetch_desired(context, "/v1/files", NULL, NULL) : NULL;

    for (size_t i = 0; i < l->count; i++)
        lacks_link = lacks_link || app_link_find_user(&l->links[i], applied) == NULL;
    desired_free(applied);
    json_decref(status);
    return has_failed && lacks_link;
}

static int plan_app(const struct linking *l, bool is_in_clone, struct err *err)
{
    struct addition *a = l->addition;
    const struct link_repository repository = {a->before, a->desired, a->files};
    size_t server_files = json_object_size(a->files);
    bool can_ask = !option_given(a->context, "--keys");
    int rc = ERR_NONE;

    for (size_t i = 0; i < l->count && rc == ERR_NONE; i++)
        rc = app_link_set_variable(&l->links[i], &repository, name_variable(l, &l->links[i]), err);
    if (rc != ERR_NONE || !apps_has_workloads(a->desired, l->app))
        return rc;
    if (json_object_size(a->files) == server_files) {
        if (!can_ask || !has_failed_link(l))
            return ERR_NONE;
        text_put(&a->trailers, "Retry: %s\n", l->app);
    }
    a->linked = l->app;
    if (!is_in_clone || can_ask)
        text_put(&a->trailers, CHANGES_LATER_TRAILER ": %s\n", l->app);
    return ERR_NONE;
}

static const char *find_similar_app(const struct desired *desired, const char *app)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const char *const names[] = {desired->workloads[i].app, NULL};

        if (report_suggest(app, names) != NULL)
            return names[0];
    }
    return NULL;
}

static void print_links(const struct linking *l, const struct desired *desired)
{
    bool is_pushed = apps_has_workloads(desired, l->app);
    const char *similar = is_pushed ? NULL : find_similar_app(desired, l->app);

    for (size_t i = 0; i < l->count; i++) {
        const struct app_link *link = &l->links[i];

        if (is_pushed)
            fprintf(stderr, VERDICT_PREFIX "%s has its own login to %s in %s\n", l->app,
                    link->server, name_variable(l, link));
        else
            fprintf(stderr, VERDICT_PREFIX "there is no app %s yet. Its first push gets %s\n",
                    l->app, name_variable(l, link));
        if (similar != NULL)
            fprintf(stderr,
                    VERDICT_PREFIX "if you meant %s, take this back: db unlink %s --in %s\n",
                    similar, l->app, link->entry);
    }
}

static void explain_failure(const struct linking *l)
{
    json_t *status = client_get(l->addition->context, "/v1/status", NULL);
    bool has_failed_server = false;

    for (const struct app_link *link = l->links; link < l->links + l->count; link++) {
        if (!deliver_has_failed_change(status, link->server))
            continue;
        has_failed_server = true;
        fprintf(stderr,
                VERDICT_PREFIX "%s is unchanged, because %s has failed. Remove the cause, and run "
                               "again: add %s --for %s\n" VERDICT_PREFIX
                               "a push of %s needs that first, or else: db unlink %s --in %s\n",
                l->app, link->server, link->entry, l->app, l->app, l->app, link->entry);
    }
    if (has_failed_server)
        advise_updates(l);
    else
        fprintf(stderr,
                VERDICT_PREFIX "the link stays, so the next push or setting of %s has it too\n",
                l->app);
    json_decref(status);
}

int add_for_app(struct addition *a, const char *app, bool is_in_clone)
{
    struct linking l = {.addition = a, .app = app};
    bool renews = option_given(a->context, "--new-password"), has_failed;
    struct err err;
    int status, rc = plan_servers(&l, &err);

    if (rc == ERR_NONE && !renews)
        rc = plan_app(&l, is_in_clone, &err);
    if (rc != ERR_NONE)
        return fail_with(rc, "nothing was changed: %s", err.text);
    status = deliver_addition(a, is_in_clone);
    has_failed = status == err_exit_status(ERR_DEGRADED);
    if (has_failed && renews)
        advise_updates(&l);
    else if (has_failed)
        explain_failure(&l);
    if (status != 0 || option_given(a->context, "--dry-run"))
        return status;
    if (renews)
        fprintf(stderr, VERDICT_PREFIX "that commit gives %s a new password for %s, in its URL\n",
                app, l.entries);
    else
        print_links(&l, a->desired);
    return 0;
}

json_t *add_list_outdated(const struct context *context, json_t *before, struct desired *desired)
{
    struct addition a = {.context = context, .before = before, .desired = desired};
    json_t *names = json_array();
    struct err err;

    if (catalog_load(&a.catalog, &err) == ERR_NONE)
        for (size_t i = 0; i < desired->workload_count; i++)
            (void)add_for_load_server(&a.catalog, desired->workloads[i].app, &err);
    for (const struct tree_node *entry = a.catalog.entries.node.first; entry; entry = entry->next)
        if (catalog_is_app(entry) && addition_state_of(&a, entry) == ADDITION_OUTDATED)
            json_array_append_new(names, json_string(entry->key));
    catalog_free(&a.catalog);
    return names;
}
