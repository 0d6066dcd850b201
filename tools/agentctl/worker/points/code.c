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
            job->context, "step", job->app, NULL,
            json_pack("{s:s, s:s, s:b}", "workload", w->name, "version", version, "done", is_done),
            NULL, err);
    }
    desired_free(desired);
    return rc;
}

/* The index of the oldest release with the code of @release. */
static size_t find_age(const struct answer_releases *releases, const struct answer_release *release)
{
    size_t age = 0;

    for (size_t i = 0; i < releases->count; i++)
        if (strcmp(releases->items[i].code, release->code) == 0)
            age = i;
    return age;
}

/* The restore has undone their migrations, so those must run again if their code comes back. */
int code_forget_steps(const struct job *job, const char *commit, struct err *err)
{
    const struct answer_releases *releases = &job->survey.timeline.releases;
    const struct answer_release *restored = answer_find_release(releases, commit);
    int rc = ERR_NONE;

    for (size_t i = 0; restored != NULL && i < STEPS_MAX && rc == ERR_NONE; i++) {
        const struct answer_release *later = &releases->items[i];

        if (later == restored)
            break;
        if (find_age(releases, later) < find_age(releases, restored))
            rc = set_steps(job, later->commit, false, err);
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
    struct err err;
    json_t *states = points_ask_states(job->context, job->app, &err);
    bool is_applied = err.code == ERR_NONE;

    for (struct answer_state now = {0}; answer_next_state(states, &now);)
        if (strcmp(now.digest, answer_find_state(rollback->nodes, now.node).digest) == 0 &&
            strcmp(now.digest, rollback->digest) != 0)
            is_applied = false;
    json_decref(states);
    return is_applied;
}

static enum wait_state check_rollback(struct wait *wait, struct err *err)
{
    const struct rollback *rollback = wait->subject;
    const char *app = rollback->job->app;
    const struct answer_release *release;
    struct answer_releases releases;
    enum wait_state state = WAIT_DONE;
    enum answer_outcome outcome;

    (void)survey_read_releases(wait->context, app, NULL, &releases, err); /* else it is pending */
    release = answer_find_release(&releases, rollback->commit);
    outcome = release != NULL ? release->outcome : ANSWER_RELEASE_UNKNOWN;
    if (outcome == ANSWER_RELEASE_FAILED) {
        err_set(err, ERR_DEGRADED, "the rollback has failed: %s", release->reason);
        state = WAIT_FAILED;
    } else if (outcome != ANSWER_RELEASE_READY && !is_applied_everywhere(rollback)) {
        state = wait_pending(err, "the rollback is not applied. See: agentctl releases %s", app);
    }
    answer_free_releases(&releases);
    return state;
}

/* The newer code must not start, because it might migrate the data again. */
static int await_commit(const struct job *job, const json_t *nodes, const char *commit,
                        struct err *err)
{
    struct rollback rollback = {job, nodes, commit, ""};
    struct desired *desired = fetch_commit(job, commit, NULL);
    struct wait wait = {job->context, &rollback, wait_deadline(APPLY_MS),
                        .interval_ms = APPLY_POLL_MS};

    if (desired != NULL)
        node_id_format((node_id){points_digest(desired, job->app)}, rollback.digest);
    desired_free(desired);
    return wait_until(&wait, check_rollback, err);
}

void code_withdraw_failed(const struct job *job, const struct job_journal *journal)
{
    const struct answer_release *head = answer_find_head(&job->survey.timeline.releases);
    const struct answer_release *running = answer_find_running(&job->survey.timeline.releases);
    json_t *done = NULL;
    struct err err;

    if (head == NULL || running == NULL || strcmp(head->commit, journal->withdrawn) != 0)
        return;
    if (apps_roll_back_to(job->context, job->app, running->commit, &done, &err) != ERR_NONE)
        job_say("The failed push is not withdrawn: %s. Push a fix, or run: agentctl rollback %s",
                err.text, job->app);
    json_decref(done);
}

int code_roll_back(struct job *job, const struct job_journal *journal, struct err *err)
{
    const struct answer_releases *releases = &job->survey.timeline.releases;
    const struct answer_release *release = answer_find_release(releases, journal->release);
    const struct answer_release *head = answer_find_head(releases);
    const char *commit;
    json_t *done = NULL;
    bool is_committed;
    int rc;

    if (release == NULL)
        return err_set(err, ERR_NOTFOUND, "the release %.10s is no longer listed",
                       journal->release);
    is_committed = head != NULL && strcmp(head->code, release->code) == 0 &&
                   strcmp(head->commit, journal->retried) != 0;
    job_say("Going back to the code of %.10s", release->commit);
    rc = set_steps(job, release->commit, true, err);
    if (rc == ERR_NONE && !is_committed)
        rc = apps_roll_back_to(job->context, job->app, release->commit, &done, err);
    commit = is_committed ? head->commit : answer_read_result(done).commit;
    json_object_set_new(job->result, "commit", json_string(commit));
    if (rc == ERR_NONE)
        rc = await_commit(job, journal->nodes, commit, err);
    json_decref(done);
    return rc;
}
