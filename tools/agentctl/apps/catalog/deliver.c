#include "tools/agentctl/apps/catalog/deliver.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/push/summary.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/repository/files/diff_lines.h"
#include "tools/agentctl/repository/progress/verdict.h"

bool deliver_has_failed_change(const json_t *status, const char *app)
{
    const json_t *record = app_revisions_find(status, app);

    return member_is(json_object_get(record, "candidate"), "state", "failed");
}

bool deliver_has_failed(const json_t *status, const char *app)
{
    return deliver_has_failed_change(status, app) &&
           member_string(app_revisions_find(status, app), "revision")[0] == '\0';
}

/* Has the commit try the apps again whose earlier addition or update has failed. */
static void add_retries(struct addition *a)
{
    json_t *status = client_get(a->context, "/v1/status", NULL), *unused;
    bool links = option_given(a->context, "--for");
    const char *app;

    json_object_foreach(a->apps, app, unused)
    {
        bool updates = option_given(a->context, "--update") && json_object_get(a->named, app);

        if (updates || links ? deliver_has_failed_change(status, app)
                             : deliver_has_failed(status, app))
            text_put(&a->trailers, "Retry: %s\n", app);
    }
    json_decref(status);
}

static void write_subject(const struct addition *a, struct text *message)
{
    const char *name, *separator = "Add ";
    json_t *unused;

    if (a->subject[0] != '\0') {
        text_put(message, "%s", a->subject);
        return;
    }
    if (option_given(a->context, "--update"))
        separator = "Update ";
    else if (option_given(a->context, "--new-password"))
        separator = "Change the password of ";
    json_object_foreach(a->named, name, unused)
    {
        text_put(message, "%s%s", separator, name);
        separator = ", ";
    }
}

/* Whether two Pis can read each other's data. --keys names no architectures, so those pass. */
static bool has_equal_pis(json_t *pis)
{
    const char *name, *other_name;
    json_t *pi, *other;

    json_object_foreach(pis, name, pi)
    {
        json_object_foreach(pis, other_name, other)
        {
            if (other != pi && member_is(other, "architecture", member_string(pi, "architecture")))
                return true;
        }
    }
    return false;
}

/* Refuses a new pair that could never become ready. */
static int check_pairs(const struct addition *a, const struct desired *next, struct err *err)
{
    uint32_t pool_size =
        addr_ipv4_number(&next->pool_last) - addr_ipv4_number(&next->pool_first) + 1;

    for (size_t i = 0; i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const struct desired_workload *old = desired_workload(a->desired, w->name);

        if (w->pair == NULL || (old != NULL && old->pair != NULL))
            continue;
        if (next->vip_count > pool_size)
            return err_set(
                err, ERR_LIMIT,
                "%s needs an address to fail over, and the pool is full. Enlarge "
                "spec.pool in cluster.yaml, or first run it on one Pi: add %s --node NODE",
                w->name, w->app);
        if (!has_equal_pis(a->pis))
            return err_set(err, ERR_CONFLICT,
                           "%s needs two Pis of the same architecture to fail over. First run it "
                           "on one Pi: add %s --node NODE",
                           w->name, w->app);
    }
    return ERR_NONE;
}

/* Refuses a variable that must name the host of a Route, and does not. */
static int check_host(const struct addition *a, const struct desired *next, struct err *err)
{
    const struct tree_node *entry =
        a->configured != NULL ? catalog_find(&a->catalog, a->configured) : NULL;
    const char *variable = tree_text(entry, "hostVariable");
    const char *host = member_string(a->variables, variable);
    char known[256] = "";

    if (host[0] == '\0')
        return ERR_NONE;
    for (size_t i = 0; i < next->route_count; i++) {
        if (desired_route_has_host(&next->routes[i], host))
            return ERR_NONE;
        text_join(known, sizeof known, ", ", "%s", next->routes[i].hosts[0]);
    }
    return err_set(err, ERR_NOTFOUND, "%s must be the host of an app, and none has \"%.80s\". %s%s",
                   variable, host, known[0] != '\0' ? "There are: " : "Add the app first", known);
}

static int print_changes(const struct addition *a)
{
    struct text lines = {0};
    const char *path;
    struct err err;
    json_t *text;
    int rc = ERR_NONE;

    json_object_foreach(a->files, path, text)
    {
        const json_t *old = json_object_get(json_object_get(a->before, "files"), path);
        const struct desired_file from = {
            .path = path, .data = json_string_value(old), .size = json_string_length(old)};
        const struct desired_file to = {
            .path = path, .data = json_string_value(text), .size = json_string_length(text)};

        if (old == NULL)
            text_put(&lines, "new file %s\n", path);
        else if (rc == ERR_NONE)
            rc = diff_file(&from, &to, &lines, &err);
    }
    if (lines.size > 0)
        fputs(lines.data, stdout);
    text_free(&lines);
    fflush(stdout);
    print_prefixed(VERDICT_PREFIX, a->notes.data);
    fprintf(stderr, VERDICT_PREFIX "this was a dry run, so nothing was changed\n");
    return rc == ERR_NONE ? 0 : fail(&err);
}

static void print_data(const struct addition *a, const struct desired *next)
{
    struct listing list = {0};
    struct text lines = {0};
    const char *app;
    json_t *unused;

    (void)client_get_data(a->context, "/v1/data", &list, NULL);
    json_object_foreach(a->apps, app, unused) summary_describe_app(next, app, &list, &lines);
    print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    listing_free(&list);
}

static void print_urls(const struct addition *a, const struct desired *next)
{
    const char *app, *first = NULL;
    json_t *unused;

    print_prefixed(VERDICT_PREFIX, a->notes.data);
    json_object_foreach(a->apps, app, unused)
    {
        for (size_t i = 0; first == NULL && i < next->route_count; i++)
            if (strcmp(next->routes[i].app, app) == 0)
                first = app;
        apps_print_urls(a->context, next, app, app == first);
    }
}

static void print_logins(const struct addition *a)
{
    print_prefixed(VERDICT_PREFIX, a->logins.data);
    if (a->logins.size > 0)
        fprintf(stderr, VERDICT_PREFIX "a password is shown only now. If you lose one: add NAME "
                                       "--new-password\n");
}

static int commit_to_clone(const struct addition *a, const struct desired *next,
                           struct text *message)
{
    struct err err;

    if (a->trailers.size > 0)
        text_put(message, "\n\n%s", a->trailers.data);
    if (message->failed)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (addition_commit_clone(a, message->data, &err) != ERR_NONE)
        return fail(&err);
    fflush(stdout);
    fprintf(stderr, VERDICT_PREFIX "once the Pis have applied that commit:\n");
    print_urls(a, next);
    print_logins(a);
    return 0;
}

static int commit_to_cluster(const struct addition *a, const struct desired *next,
                             const char *subject)
{
    struct file_change change = {.before = a->before,
                                 .files = a->files,
                                 .subject = subject,
                                 .trailers = a->trailers.data,
                                 .app = a->linked != NULL ? a->linked : "",
                                 .is_setting = a->linked != NULL};
    struct text notice = {0};
    bool has_failed, is_pending;
    int status;

    /* The wait can take many minutes, and whoever ends it sees nothing that is printed after it. */
    if (a->logins.size > 0)
        text_put(&notice, "note this now, for when the commit is ready:\n%s", a->logins.data);
    change.notice = notice.data;
    status = change_deploy(a->context, &change);
    text_free(&notice);
    has_failed = status == err_exit_status(ERR_DEGRADED);
    is_pending = status == err_exit_status(ERR_TIMEOUT) ||
                 (status == 0 && option_given(a->context, "--no-wait"));
    if (!change.is_committed)
        return status;
    if (has_failed && option_given(a->context, "--for")) /* other apps may use that server */
        fprintf(stderr, VERDICT_PREFIX "the files and passwords stay in flock.git\n");
    else if (has_failed)
        fprintf(stderr,
                VERDICT_PREFIX "the files and passwords stay in flock.git. Remove the cause and "
                               "repeat this command, or take it back: %s\n",
                option_given(a->context, "--update") ? "rollback APP" : "destroy APP");
    else if (is_pending)
        fprintf(stderr, VERDICT_PREFIX "status shows the progress. Once that commit is ready:\n");
    else
        print_data(a, next);
    if (!has_failed)
        print_urls(a, next);
    print_logins(a);
    return status;
}

/* The command may have been typed before, and its commit may still be without a verdict. */
static int report_unchanged(const struct addition *a, bool follows)
{
    const char *app, *linked = option_value(a->context, "--for");
    bool was_open = false;
    json_t *unused;
    int status = 0;

    if (linked == NULL || !follows)
        fprintf(stderr, VERDICT_PREFIX
                "nothing was changed: the repository has that already\n" VERDICT_PREFIX
                "status shows whether it runs. If you have missed a "
                "password: add NAME --new-password\n");
    json_object_foreach(a->apps, app, unused)
    {
        if (follows && status == 0)
            status = change_await_open(a->context, app, &was_open);
    }
    if (follows && status == 0 && linked != NULL)
        status = change_await_open(a->context, linked, &was_open);
    if (status == 0)
        print_urls(a, a->desired);
    return status;
}

int deliver_addition(struct addition *a, bool is_in_clone)
{
    bool is_dry_run = option_given(a->context, "--dry-run");
    bool warns = is_dry_run || is_in_clone; /* otherwise change_deploy does */
    struct desired *next = NULL;
    struct text message = {0};
    struct err err;
    int status = 0;

    write_subject(a, &message);
    if (!option_given(a->context, "--keys"))
        add_retries(a);
    if (message.failed || a->trailers.failed || a->notes.failed || a->logins.failed) {
        status = fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else if (json_object_size(a->files) == 0 && a->trailers.size == 0) {
        status = report_unchanged(a, !is_dry_run && !is_in_clone);
    } else if (apps_check_files(a->before, a->files, warns, &next, &err) != ERR_NONE ||
               check_pairs(a, next, &err) != ERR_NONE || check_host(a, next, &err) != ERR_NONE) {
        status = fail_with(err.code, "nothing was changed: %s", err.text);
    } else if (is_dry_run) {
        status = print_changes(a);
    } else if (is_in_clone) {
        status = commit_to_clone(a, next, &message);
    } else {
        status = commit_to_cluster(a, next, message.data);
    }
    desired_free(next);
    text_free(&message);
    return status;
}
