/* What becomes of a commit whose history has diverged from the branch, and the report of the
 * versions that merges have set aside. */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/uv_sync_inside.h"
#include "proto/base/text.h"

/* No hook has judged what a remote has. OUTCOME_LOADED: @commit is valid, and may follow @head
 * unless that is NULL. */
static enum outcome judge_remote(struct uv_sync *sync, const char *head, const char *commit)
{
    struct desired *desired = NULL;
    enum outcome outcome = OUTCOME_LOADED;
    int rc;

    if (sync->phase != PHASE_REMOTE)
        return OUTCOME_LOADED;
    rc = git_parse_commit(sync->config.repo, commit, &desired, &sync->err);
    if (rc != ERR_NONE)
        return rc == ERR_INVALID || rc == ERR_LIMIT ? OUTCOME_FAILED : OUTCOME_BLOCKED;
    if (head != NULL)
        outcome = uv_sync_judge_push(sync, head, commit, desired);
    desired_free(desired);
    return outcome;
}

enum outcome uv_sync_merge(struct uv_sync *sync, const char *head)
{
    const struct git_repo *repo = sync->config.repo;
    /* A read-only remote would lack the merge, and no allowed signer has signed it. */
    bool may_commit = !sync->pulls && !git_is_strict(repo);
    const struct git_failed_versions failed = {sync->load.failed, LOAD_FAILED_MAX};
    char merged[COMMIT_TEXT];
    enum outcome outcome;
    int rc;

    if (!may_commit || sync->load.merge == LOAD_MERGE_NEVER) {
        err_set(&sync->err, ERR_CONFLICT,
                "it is not a descendant of %.10s, which this node has accepted. Merge both and "
                "push the merge",
                head);
        return OUTCOME_DIVERGED;
    }
    outcome = judge_remote(sync, NULL, sync->commit);
    if (outcome != OUTCOME_LOADED)
        return outcome;
    /* A node that waits for another one tries too, so that each reports what cannot be merged. */
    rc = git_merge(repo, head, sync->commit, failed, merged, &sync->err);
    if (rc == ERR_CONFLICT) {
        err_wrap(&sync->err, "merge it with %.10s by hand", head);
        return OUTCOME_DIVERGED;
    }
    if (rc != ERR_NONE)
        return OUTCOME_BLOCKED;
    outcome = judge_remote(sync, head, merged);
    if (outcome != OUTCOME_LOADED)
        return outcome;
    if (sync->load.merge == LOAD_MERGE_LATER)
        return OUTCOME_UNREACHABLE;
    rc = git_advance(repo, head, merged, &sync->err);
    if (rc == ERR_CONFLICT) /* a push has just moved the branch */
        return OUTCOME_UNREACHABLE;
    return rc == ERR_NONE ? OUTCOME_MERGED : OUTCOME_BLOCKED;
}

/* Posts the trouble of @app, or its end. */
static void report_app(const struct uv_sync *sync, const char *app)
{
    char subject[RECORD_KEY_MAX], set_aside[COMMIT_TEXT] = "";
    struct node_event event = {.type = NODE_TROUBLE};
    struct problem problem = {0};

    snprintf(subject, sizeof subject, GIT_CONFLICT_TROUBLE "%.63s", app);
    for (size_t i = 0; i < sync->conflicts.count; i++) {
        const struct git_conflict *conflict = &sync->conflicts.items[i];

        if (strcmp(conflict->app, app) != 0)
            continue;
        text_join(set_aside, sizeof set_aside, " and ", "%.10s", conflict->set_aside);
        problem_describe(&problem,
                         "%.63s was changed in two places: %.10s was taken, and %s set aside", app,
                         conflict->taken, set_aside);
        advice_set(&problem.next,
                   "Its releases name that change. Make it again if you miss it, then run: {}");
        advice_add_command(&problem.next, "agentctl dismiss %s", app);
    }
    event.trouble = trouble_of(subject, &problem);
    sync->config.post.event(sync->config.post.context, &event);
}

void uv_sync_report_conflicts(struct uv_sync *sync)
{
    for (size_t i = 0; i < sync->reported.count; i++)
        report_app(sync, sync->reported.items[i].app);
    for (size_t i = 0; i < sync->conflicts.count; i++)
        report_app(sync, sync->conflicts.items[i].app);
    sync->reported = sync->conflicts;
}
