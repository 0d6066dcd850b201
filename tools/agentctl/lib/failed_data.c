/* A rollback brings the old program back, but seldom the data that the failed version has changed.
 */
#include "tools/agentctl/lib/failed_data.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/versions.h"
#include "agent/sys/os_clock.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/stored_points.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"

#define ROLLBACK_WAIT_MS 3600000
#define ROLLBACK_POLL_MS 250
#define SUSPECT_S 86400 /* after a failed change that was taken back */

static bool has_failed(const json_t *record)
{
    return member_is(json_object_get(record, "candidate"), "state", "failed");
}

/* The newest usable copy of @folder up to @time, in Unix seconds; or NULL. */
static const struct listing_entry *find_copy(const struct listing_item *folder, int64_t time)
{
    for (const struct listing_entry *copy = folder->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, folder->folder) == 0 && !copy->damaged &&
            copy->time_us / RFC3339_SECOND <= time)
            return copy;
    }
    return NULL;
}

static void print_folder(FILE *out, const struct listing_item *folder, const char *prefix)
{
    const char *name = folder->name;
    const struct listing_entry *copy = find_copy(folder, folder->copy_before);
    const struct listing_entry *first = find_copy(folder, folder->first_copy_before);

    fprintf(out, "%sthe failed version may have changed the data folder of %s on %s. ", prefix,
            name, folder->node);
    if (copy != NULL)
        fprintf(out, "The newest copy from before is on %s: %s restore %s %s\n", copy->node,
                suggest_program(), name, copy->id);
    else if (folder->before_update || folder->copies != NULL)
        fprintf(out, "No copy from before is known: see %s data list %s\n", suggest_program(),
                name);
    else
        fprintf(out,
                "No copy from before is known. \"backup: {beforeUpdate: true}\" makes one "
                "before each update; a pushed app gets that from %s protect\n",
                suggest_program());
    if (copy != NULL)
        fprintf(out,
                "%sthat also takes back what clients have written since the copy, so Covey leaves "
                "it to you\n",
                prefix);
    if (first != NULL && first != copy)
        fprintf(out,
                "%searlier versions have failed on that folder too. The copy from before the first "
                "of them is on %s: %s restore %s %s\n",
                prefix, first->node, suggest_program(), name, first->id);
}

/* The labels of the stored restore points of @app (data/label.h), the newest first. */
static json_t *fetch_labels(const struct context *context, const char *app)
{
    struct listing_item stored;
    json_t *labels = json_array();
    struct listing list = {0};

    (void)stored_points_fetch(context, app, &list, &stored, NULL);
    for (const struct listing_entry *c = stored.copies; c != NULL; c = c->next)
        json_array_append_new(labels, json_loads(c->label, 0, NULL));
    listing_free(&list);
    return labels;
}

/* @labels are those of the last failed push and of the first. Their reader may have only ssh. */
static void print_labels(FILE *out, const struct context *context, const char *app,
                         const json_t *const labels[2], const char *prefix)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *node =
        status != NULL ? member_string(json_object_get(status, "self"), "name") : "pi1";

    fprintf(out,
            "%sthe release step may have changed the data of %s. To go back to just before that "
            "step: ssh covey@%s.local restore %s %s\n",
            prefix, app, node, app, member_string(labels[0], "id"));
    if (labels[1] != labels[0])
        fprintf(out,
                "%searlier pushes have failed on that data too. To go back to before the first of "
                "them: ssh covey@%s.local restore %s %s\n",
                prefix, node, app, member_string(labels[1], "id"));
    json_decref(status);
}

/* Names the point from before the release step of @commit. False: there is none. */
static bool print_point(FILE *out, const struct context *context, const char *app,
                        const char *commit, const char *prefix)
{
    json_t *labels = fetch_labels(context, app), *label;
    const json_t *own = NULL, *first = NULL;
    size_t i;

    /* A step that a power cut has interrupted runs again, after another point. */
    json_array_foreach(labels, i, label)
    {
        if (json_object_get(label, "of") != NULL) /* a restore has undone the earlier ones */
            break;
        if (!member_is(label, "reason", "push"))
            continue;
        if (text_starts_with(member_string(label, "before"), commit))
            own = label;
        if (own != NULL && member_is(label, "release", member_string(own, "release")))
            first = label;
    }
    if (own != NULL)
        print_labels(out, context, app, (const json_t *[]){own, first}, prefix);
    json_decref(labels);
    return own != NULL;
}

/* Returns the apps of @record for which it has named a point. */
static json_t *print_points(const struct context *context, const json_t *record, const char *prefix)
{
    json_t *apps = json_object_get(record, "apps"), *named = json_array(), *app;
    size_t i;

    apps = apps != NULL ? json_incref(apps) : json_pack("[O]", json_object_get(record, "app"));
    json_array_foreach(apps, i, app)
    {
        if (json_is_string(app) && print_point(stderr, context, json_string_value(app),
                                               member_string(record, "commit"), prefix))
            json_array_append(named, app);
    }
    json_decref(apps);
    return named;
}

/* ---- files that go back by themselves (agent/core/work/update/file_rollback.h) ---- */

struct file_rollback_wait {
    const char *app;
    const char *prefix; /* NULL: nothing is printed */
    json_t *state;      /* the last "fileRollback" of a node, or NULL */
};

static enum wait_state check_file_rollback(struct wait *wait, struct err *err)
{
    struct file_rollback_wait *own = wait->subject;
    json_t *answers = NULL, *item;
    size_t i;

    if (client_post(wait->context, "/v1/points",
                    json_pack("{s:s, s:s}", "verb", "state", "app", own->app), &answers,
                    err) != ERR_NONE)
        return WAIT_FAILED;
    json_decref(own->state);
    own->state = NULL;
    json_array_foreach(json_object_get(answers, "items"), i, item)
    {
        json_t *state = json_object_get(json_object_get(item, "answer"), "fileRollback");

        if (state != NULL && (own->state == NULL || !member_true(state, "done"))) {
            json_decref(own->state);
            own->state = json_incref(state);
        }
    }
    json_decref(answers);
    if (own->state == NULL || member_true(own->state, "done"))
        return WAIT_DONE;
    if (wait->checks == 0 && own->prefix != NULL)
        fprintf(stderr, "%sthe failed version has served nobody, so the files of %s go back too\n",
                own->prefix, own->app);
    return wait_pending(err, "the files of %s are still being restored", own->app);
}

/* Waits for that restore, if there is one. Returns whether the owner has nothing left to decide. */
static bool await_file_rollback(const struct context *context, const json_t *record,
                                const char *prefix)
{
    struct file_rollback_wait own = {member_string(record, "app"), .prefix = prefix};
    struct wait wait = {context, &own, wait_deadline(ROLLBACK_WAIT_MS),
                        .interval_ms = ROLLBACK_POLL_MS};
    struct err err;
    int rc = name_valid(own.app) ? wait_until(&wait, check_file_rollback, &err) : ERR_NOTFOUND;
    bool has_ended =
        rc == ERR_NONE && member_is(own.state, "commit", member_string(record, "commit"));
    bool is_back = has_ended && member_is(own.state, "error", "");

    if (rc == ERR_TIMEOUT)
        fprintf(stderr, "%s%s: see %s status\n", prefix, err.text, suggest_program());
    else if (is_back)
        fprintf(stderr,
                "%s%s has its files from before the update. What the failed version wrote is set "
                "aside: %s restore %s --list\n",
                prefix, own.app, suggest_program(), own.app);
    else if (has_ended)
        fprintf(stderr, "%sits files could not go back: %s\n", prefix,
                member_string(own.state, "error"));
    json_decref(own.state);
    return is_back;
}

static bool is_rolling_files_back(const struct context *context, const char *app)
{
    struct file_rollback_wait own = {.app = app};
    struct err err;
    enum wait_state state = check_file_rollback(&(struct wait){context, .subject = &own}, &err);

    json_decref(own.state);
    return state == WAIT_PENDING;
}

/* ---- what the commands print ---- */

void failed_data_print(const struct context *context, const json_t *record, const char *prefix)
{
    const json_t *folders = json_object_get(record, "ranOnData");
    json_t *named = print_points(context, record, prefix);
    struct listing list = {0};

    if (json_array_size(folders) > 0 && !await_file_rollback(context, record, prefix))
        (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];

        if (folder->data == LISTING_KEEP && folder->claim.exists &&
            listing_has_name(folders, folder->name) && !listing_has_name(named, folder->workload))
            print_folder(stderr, folder, prefix);
    }
    if (member_true(record, "ranOnMoreData"))
        fprintf(stderr, "%sit has run on more folders than its record holds: see %s data\n", prefix,
                suggest_program());
    listing_free(&list);
    json_decref(named);
}

/* Whether no replica is ready, and one is in @state. */
static bool is_only(const json_t *workload, const char *state)
{
    return member_integer(workload, "ready") == 0 &&
           member_find(json_object_get(workload, "instances"), "state", state) != NULL;
}

static bool has_crashed(const json_t *workload)
{
    return is_only(workload, "backoff") || is_only(workload, "failed");
}

static bool is_failed_app(const json_t *status, const json_t *workload)
{
    return has_failed(app_revisions_find(status, member_string(workload, "app")));
}

/* Without a failed change, a workload that merely starts or moves is no reason for advice. */
static bool may_be_down_after_failure(const json_t *status, const json_t *workload)
{
    return member_integer(workload, "ready") < member_integer(workload, "desired") &&
           (is_failed_app(status, workload) || has_crashed(workload));
}

/* A folder keeps its mark when the failed change is taken back. A crash much later has another
 * cause, and that copy would lose all since then. */
static bool is_down_after_failure(const json_t *status, const json_t *workload,
                                  const struct listing_item *folder)
{
    bool is_recent = os_clock_wall_ms() / 1000 - folder->copy_before < SUSPECT_S;

    if (folder->state != LISTING_IN_USE || folder->copy_before == 0 ||
        !may_be_down_after_failure(status, workload))
        return false;
    return is_recent || is_failed_app(status, workload);
}

bool failed_data_print_point(const struct context *context, const char *app, const char *commit)
{
    return print_point(stdout, context, app, commit, "\nAfter the failed push: ");
}

void failed_data_print_status(const struct context *context, const json_t *status)
{
    const json_t *revisions = json_object_get(status, "revisions");
    const json_t *workloads = json_object_get(status, "apps");
    struct listing list = {0};
    bool is_any_down = false;
    json_t *named = json_array();

    /* An old version is often ready although a migration has dropped what some pages need. */
    for (size_t i = 0; i < json_array_size(revisions); i++) {
        const json_t *app = json_array_get(revisions, i);
        const char *commit = member_string(json_object_get(app, "candidate"), "commit");

        if (has_failed(app) && failed_data_print_point(context, member_string(app, "app"), commit))
            json_array_append(named, json_object_get(app, "app"));
    }
    for (size_t i = 0; i < json_array_size(workloads) && !is_any_down; i++)
        is_any_down = may_be_down_after_failure(status, json_array_get(workloads, i));
    if (is_any_down)
        (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];
        const json_t *workload = member_find(workloads, "name", folder->workload);

        if (!listing_has_name(named, folder->workload) &&
            is_down_after_failure(status, workload, folder) &&
            !is_rolling_files_back(context, member_string(workload, "app"))) {
            printf("\nIf %s stays down after its rollback:\n", folder->workload);
            print_folder(stdout, folder, "  ");
        }
    }
    listing_free(&list);
    json_decref(named);
}

struct comeback {
    const char *app;
    json_t *status; /* with only its own workloads */
};

static enum wait_state check_comeback(struct wait *wait, struct err *err)
{
    struct comeback *own = wait->subject;
    json_t *workloads;
    enum wait_state state = WAIT_DONE;

    json_decref(own->status);
    own->status = client_get(wait->context, "/v1/status", err);
    workloads = json_object_get(own->status, "apps");
    for (size_t i = json_array_size(workloads); i-- > 0;)
        if (!member_is(json_array_get(workloads, i), "app", own->app))
            json_array_remove(workloads, i);
    for (size_t i = 0; i < json_array_size(workloads); i++) {
        const json_t *workload = json_array_get(workloads, i);

        if (has_crashed(workload)) {
            err_set(err, ERR_DEGRADED, "%s keeps crashing", member_string(workload, "name"));
            return WAIT_FAILED;
        }
        if (is_only(workload, "starting") || is_only(workload, "running"))
            state = wait_pending(err, "%s is still starting", member_string(workload, "name"));
    }
    return own->status != NULL ? state : WAIT_SILENT;
}

int failed_data_await_app(const struct context *context, const char *app, int64_t wait_ms,
                          struct err *err)
{
    struct comeback own = {.app = app};
    struct wait wait = {context, &own, wait_deadline(wait_ms), .interval_ms = ROLLBACK_POLL_MS,
                        .silence_ms = wait_ms};
    int rc = wait_until(&wait, check_comeback, err);

    json_object_del(own.status, "revisions");
    if (rc == ERR_DEGRADED && !context->json)
        failed_data_print_status(context, own.status);
    json_decref(own.status);
    return rc;
}
