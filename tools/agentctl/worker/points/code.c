/* Gives restored data the code that ran with it, before the app starts again. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/points.h"
#include "agent/desired/results.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/points/job.h"

#define QUERY_MAX 128
#define APPLY_MS 3600000 /* an old release may have to be built again */
#define APPLY_POLL_MS 250
#define STEPS_MAX 32 /* of later releases; the nodes remember no more */

static struct desired *fetch_commit(const struct job *job, const char *commit, struct err *err)
{
    char path[QUERY_MAX];

    snprintf(path, sizeof path, "/v1/files?rev=%.64s", commit);
    return fetch_desired(job->context, path, NULL, err);
}

/* Tells all nodes whether the data has been through the release steps of @commit. */
static int set_steps(const struct job *job, const char *commit, bool is_done, struct err *err)
{
    struct desired *desired = fetch_commit(job, commit, err);
    char version[NODE_ID_TEXT];
    int rc = ERR_NONE;

    if (desired == NULL)
        return err->code == ERR_INVALID ? ERR_NONE : err->code; /* it has never run */
    for (size_t i = 0; i < desired->workload_count && rc == ERR_NONE; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (strcmp(w->app, job->app) != 0 || result_release_version(w) == 0)
            continue;
        node_id_format((node_id){result_release_version(w)}, version);
        rc = points_ask(
            job->context, "step", job->app,
            json_pack("{s:s, s:s, s:b}", "workload", w->name, "version", version, "done", is_done),
            NULL, err);
    }
    desired_free(desired);
    return rc;
}

/* The index of the oldest release with the code of @release. */
static size_t find_age(const json_t *releases, const json_t *release)
{
    size_t age = 0;

    for (size_t i = 0; i < json_array_size(releases); i++)
        if (member_is(json_array_get(releases, i), "code", member_string(release, "code")))
            age = i;
    return age;
}

/* The restore has undone their migrations, so those must run again if their code comes back. */
int code_forget_steps(const struct job *job, const char *commit, struct err *err)
{
    const json_t *releases = job->survey.timeline.releases;
    const json_t *restored = member_find(releases, "commit", commit);
    int rc = ERR_NONE;

    for (size_t i = 0; restored != NULL && i < STEPS_MAX && rc == ERR_NONE; i++) {
        const json_t *later = json_array_get(releases, i);

        if (later == restored)
            break;
        if (find_age(releases, later) < find_age(releases, restored))
            rc = set_steps(job, member_string(later, "commit"), false, err);
    }
    return rc;
}

struct rollback {
    const struct job *job;
    const json_t *nodes;
    const char *commit;
    char digest[NODE_ID_TEXT]; /* that a node has with that commit; "": it is not known */
};

/* A rollback that restarts nothing, as one of a nodeSelector, leaves a node's digest as it is. */
static bool is_applied_everywhere(const struct rollback *rollback)
{
    const struct job *job = rollback->job;
    json_t *states, *state;
    const char *node;
    struct err err;
    bool is_applied =
        points_ask(job->context, "state", job->app, json_object(), &states, &err) == ERR_NONE;

    json_object_foreach(states, node, state)
    {
        const char *digest = member_string(state, "digest");

        if (member_is(json_object_get(rollback->nodes, node), "digest", digest) &&
            strcmp(digest, rollback->digest) != 0)
            is_applied = false;
    }
    json_decref(states);
    return is_applied;
}

static enum wait_state check_rollback(struct wait *wait, struct err *err)
{
    const struct rollback *rollback = wait->subject;
    const char *app = rollback->job->app;
    enum wait_state state = WAIT_DONE;
    const json_t *release;
    char path[QUERY_MAX];
    json_t *list;

    snprintf(path, sizeof path, "/v1/releases?app=%s", app);
    list = client_get(wait->context, path, NULL);
    release = member_find(json_object_get(list, "items"), "commit", rollback->commit);
    if (member_is(release, "result", "failed")) {
        err_set(err, ERR_DEGRADED, "the rollback has failed: %s", member_string(release, "reason"));
        state = WAIT_FAILED;
    } else if (!member_is(release, "result", "ready") && !is_applied_everywhere(rollback)) {
        state = wait_pending(err, "the rollback is not applied. See: agentctl releases %s", app);
    }
    json_decref(list);
    return state;
}

/* The newer code must not start, because it might migrate the data again. */
static int await_commit(const struct job *job, const json_t *journal, const char *commit,
                        struct err *err)
{
    struct rollback rollback = {job, json_object_get(journal, "nodes"), commit, ""};
    struct desired *desired = fetch_commit(job, commit, NULL);
    struct wait wait = {job->context, &rollback, wait_deadline(APPLY_MS),
                        .interval_ms = APPLY_POLL_MS};

    if (desired != NULL)
        node_id_format((node_id){points_digest(desired, job->app)}, rollback.digest);
    desired_free(desired);
    return wait_until(&wait, check_rollback, err);
}

void code_withdraw_failed(const struct job *job, const json_t *journal)
{
    const struct timeline *timeline = &job->survey.timeline;
    const json_t *head = timeline_flagged_release(timeline, "inBranch");
    const char *running = member_string(timeline_flagged_release(timeline, "running"), "commit");
    json_t *done = NULL;
    struct err err;

    if (!json_equal(json_object_get(head, "commit"), json_object_get(journal, "withdrawn")))
        return;
    if (apps_roll_back_to(job->context, job->app, running, &done, &err) != ERR_NONE)
        job_say("The failed push is not withdrawn: %s. Push a fix, or run: agentctl rollback %s",
                err.text, job->app);
    json_decref(done);
}

int code_roll_back(struct job *job, const json_t *journal, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    const char *commit = member_string(journal, "release");
    const json_t *release = member_find(timeline->releases, "commit", commit);
    const json_t *head = timeline_flagged_release(timeline, "inBranch");
    bool is_retried =
        json_equal(json_object_get(head, "commit"), json_object_get(journal, "retried"));
    json_t *done = NULL;
    int rc;

    if (release == NULL)
        return err_set(err, ERR_NOTFOUND, "the release %.10s is no longer listed", commit);
    job_say("Going back to the code of %.10s", commit);
    rc = set_steps(job, commit, true, err);
    if (rc == ERR_NONE && (is_retried || !member_is(head, "code", member_string(release, "code"))))
        rc = apps_roll_back_to(job->context, job->app, commit, &done, err);
    json_object_set(job->result, "commit", json_object_get(done != NULL ? done : head, "commit"));
    json_decref(done);
    return rc == ERR_NONE ? await_commit(job, journal, member_string(job->result, "commit"), err)
                          : rc;
}
