/* A rollback brings the old program back, but not the data that the failed version has changed. */
#include "tools/agentctl/lib/failed_data.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/app_revisions.h"

struct versions { /* of a failed commit and of the good one before; NULL: unknown */
    struct desired *failed, *good;
};

static struct desired *fetch_commit(const struct context *context, const char *commit,
                                    json_t **document)
{
    char path[32 + COMMIT_TEXT];
    struct err err;

    snprintf(path, sizeof path, "/v1/files?rev=%s", commit);
    return fetch_desired(context, path, document, &err);
}

static struct versions fetch_versions(const struct context *context, const json_t *deployments,
                                      const char *commit)
{
    json_t *failed = NULL, *good = NULL;
    struct versions versions = {0};
    const json_t *entry;
    size_t i = 0;

    while (i < json_array_size(deployments) &&
           !member_is(json_array_get(deployments, i), "commit", commit))
        i++;
    do
        entry = json_array_get(deployments, ++i);
    while (member_is(entry, "result", "failed") || member_is(entry, "result", "undone"));
    if (!member_is(entry, "result", "ready"))
        return versions;
    versions.failed = fetch_commit(context, commit, &failed);
    versions.good = fetch_commit(context, member_string(entry, "commit"), &good);
    /* An empty commit tries the versions that the good one contains but has held back. */
    if (json_equal(json_object_get(failed, "files"), json_object_get(good, "files"))) {
        desired_free(versions.good);
        versions.good = NULL;
    }
    json_decref(failed);
    json_decref(good);
    return versions;
}

static bool may_differ(const struct versions *versions, const char *workload)
{
    const struct desired_workload *failed, *good;

    if (versions->failed == NULL || versions->good == NULL)
        return true;
    failed = desired_workload(versions->failed, workload);
    good = desired_workload(versions->good, workload);
    return failed != NULL && (good == NULL || good->digest != failed->digest);
}

static bool has_failed(const json_t *record)
{
    return member_is(json_object_get(record, "candidate"), "state", "failed");
}

/* Whether a restart of @workload was for a change of its own app, beside the one that failed. */
static bool is_of_other_change(const json_t *status, const char *workload)
{
    const json_t *item = member_find(json_object_get(status, "apps"), "name", workload);
    const json_t *record = app_revisions_find(status, member_string(item, "app"));

    return record != NULL && !has_failed(record) &&
           !has_failed(app_revisions_find(status, "cluster.yaml"));
}

/* Whether the node @name has run one other commit all the time, as one that waits for a canary. */
static bool has_stayed(const json_t *status, const char *name, const json_t *failure)
{
    const json_t *node = member_find(json_object_get(status, "nodes"), "name", name);
    const json_t *state = json_object_get(node, "commit");
    int64_t applied = member_time(state, "applied");

    return !member_is(state, "commit", member_string(failure, "commit")) && applied != 0 &&
           applied < member_time(failure, "since");
}

/* Whether the instance of @folder has been started or stopped since @time. */
static bool has_restarted(const json_t *status, const struct listing_item *folder, int64_t time)
{
    const json_t *app, *instance;
    size_t i, k;

    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            if (member_is(instance, "name", folder->name) && member_time(instance, "since") >= time)
                return true;
        }
    }
    return false;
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
        fprintf(out, "The newest copy from before is on %s: agentctl data restore %s %s\n",
                copy->node, name, copy->id);
    else if (folder->before_update || folder->copies != NULL)
        fprintf(out, "No copy from before is known: see agentctl data list %s\n", name);
    else
        fprintf(out, "No copy from before is known. \"backup: {beforeUpdate: true}\" makes one "
                     "before each update; a pushed app gets that from agentctl protect\n");
    if (first != NULL && first != copy)
        fprintf(out,
                "%searlier versions have failed on that folder too. The copy from before the first "
                "of them is on %s: agentctl data restore %s %s\n",
                prefix, first->node, name, first->id);
}

/* Writes the name of the folder on which the process or release step @log has run. */
static void name_folder(const struct versions *versions, const char *log, char name[INSTANCE_MAX])
{
    size_t length = strcspn(log, ".");
    const struct desired_workload *w;

    snprintf(name, INSTANCE_MAX, "%.*s", (int)length, log);
    w = desired_workload(versions->failed, name);
    if (log[length] == '.')
        length += 1 + strspn(log + length + 1, "0123456789");
    if (w != NULL && w->data_from != NULL)
        snprintf(name, INSTANCE_MAX, "%s.0", w->data_from);
    else
        snprintf(name, INSTANCE_MAX, "%.*s", (int)length, log);
}

void failed_data_print(const struct context *context, const json_t *failure, const char *prefix)
{
    const char *log = member_string(failure, "log"), *commit = member_string(failure, "commit");
    struct listing list = {0};
    struct versions versions;
    json_t *status, *history, *deployments;
    char failed[INSTANCE_MAX];
    int64_t applied;

    if (log[0] == '\0') /* the version has not run */
        return;
    history = client_get(context, "/v1/history", NULL);
    status = client_get(context, "/v1/status", NULL);
    (void)client_get_data(context, "/v1/data", &list, NULL);
    deployments = json_object_get(history, "deployments");
    applied = member_time(member_find(deployments, "commit", commit), "time");
    versions = fetch_versions(context, deployments, commit);
    name_folder(&versions, log, failed);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];

        if (folder->data != LISTING_KEEP || !folder->claim.exists)
            continue;
        if (strcmp(folder->name, failed) == 0 ||
            (applied != 0 && has_restarted(status, folder, applied) &&
             !is_of_other_change(status, folder->workload) &&
             may_differ(&versions, folder->workload) && !has_stayed(status, folder->node, failure)))
            print_folder(stderr, folder, prefix);
    }
    desired_free(versions.failed);
    desired_free(versions.good);
    json_decref(history);
    json_decref(status);
    listing_free(&list);
}

static bool is_down_after_failure(const json_t *status, const json_t *workload)
{
    const json_t *app = app_revisions_find(status, member_string(workload, "app"));

    return member_integer(workload, "ready") < member_integer(workload, "desired") &&
           has_failed(app);
}

void failed_data_print_down(const struct context *context, const json_t *status)
{
    const json_t *workloads = json_object_get(status, "apps");
    struct listing list = {0};
    bool is_any_down = false;

    for (size_t i = 0; i < json_array_size(workloads); i++)
        is_any_down = is_any_down || is_down_after_failure(status, json_array_get(workloads, i));
    if (is_any_down)
        (void)client_get_data(context, "/v1/data", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *folder = &list.items[i];
        bool was_tried = folder->state == LISTING_IN_USE && folder->copy_before != 0;

        if (was_tried &&
            is_down_after_failure(status, member_find(workloads, "name", folder->workload))) {
            printf("\nIf %s stays down after its rollback:\n", folder->workload);
            print_folder(stdout, folder, "  ");
        }
    }
    listing_free(&list);
}
