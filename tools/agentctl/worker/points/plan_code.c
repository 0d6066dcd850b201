/* Decides which release runs on the data that a restore brings back. */
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/releases.h"
#include "tools/agentctl/worker/points/plan_inside.h"

static void suggest_migrations(const struct plan *plan)
{
    const struct job *job = plan->job;

    if (job->survey.timeline.has_step && plan->file == NULL)
        job_say(ROW "If it needs its migrations, run them again: ssh covey@%s.local run %s COMMAND",
                "", job->node, job->app);
}

static int keep_newer_code(const struct plan *plan, const char *commit, struct err *err)
{
    const struct job *job = plan->job;
    bool may_not_fit = job->survey.timeline.has_step && plan->file == NULL;

    if (may_not_fit && !job->restore.keeps_code)
        return err_set(
            err, ERR_CONFLICT,
            "%s ran other code then, and a release step may have changed its data since. "
            "To go back to that code too, write --only %s,code. Or add --keep-code",
            job->app, plan->only);
    job_say(ROW "left as it is now, although the release %.10s ran then", "code", commit);
    suggest_migrations(plan);
    return ERR_NONE;
}

/* The status reports a failed push for as long as the branch has its code. Where commands cannot
 * commit, the owner has to revert it. */
static void plan_withdrawal(const struct plan *plan, const json_t *running)
{
    const json_t *head = timeline_flagged_release(&plan->from->timeline, "inBranch");
    const struct job *job = plan->job;
    struct err err;

    if (!member_is(head, "result", "failed") ||
        member_is(head, "code", member_string(running, "code")))
        return;
    if (apps_roll_back_to(job->context, job->app, member_string(running, "commit"), NULL, &err) !=
        ERR_NONE)
        return;
    job_say(ROW "The failed push %.10s is withdrawn", "", member_string(head, "commit"));
    json_object_set(plan->journal, "withdrawn", json_object_get(head, "commit"));
}

/* The last backup before a time may be from before a release step, and then needs the older code.
 */
static const json_t *find_release(const struct plan *plan)
{
    const struct timeline *timeline = &plan->from->timeline;
    const struct restore_source *first = &plan->chosen.choices[0].source;
    const struct point saved = {.time = plan->chosen.moment,
                                .copy = first->kind == RESTORE_FROM_BACKUP ? first->origin : NULL};
    bool follows_data = plan->point.id == NULL && timeline->has_step && plan->chosen.is_one_moment;

    return timeline_release(timeline, follows_data ? &saved : &plan->point);
}

/* A plain rollback to that code may have failed on the newer data. Its verdict says nothing about
 * the restored data, so the restore makes a commit of its own. */
static void plan_retry(const struct plan *plan)
{
    const json_t *head = timeline_flagged_release(&plan->from->timeline, "inBranch");

    if (member_is(head, "result", "failed"))
        json_object_set(plan->journal, "retried", json_object_get(head, "commit"));
}

int plan_choose_code(const struct plan *plan, struct err *err)
{
    const struct timeline *timeline = &plan->from->timeline;
    const json_t *then = find_release(plan);
    const json_t *now = timeline_flagged_release(timeline, "running");
    const json_t *push = then != NULL ? releases_find_push(timeline->releases, then) : NULL;
    const char *commit = member_string(then, "commit");
    const char *subject = member_string(push != NULL ? push : then, "subject");
    const struct job *job = plan->job;
    bool is_left_out =
        plan->file != NULL || (plan->only != NULL && !plan_list_has(plan->only, "code"));

    if (then == NULL && plan->point.snapshot != NULL) {
        job_say(ROW "not known until the restore has fetched the snapshot", "code");
    } else if (then == NULL || member_is(then, "code", "") || (now == NULL && !fills_other(plan))) {
        job_say(ROW "left as it is now: no release is known to have run then", "code");
        suggest_migrations(plan);
    } else if (fills_other(plan)) {
        job_say(ROW "left as it is now. %s ran %.10s (%s)", "code", plan->from->app, commit,
                subject);
    } else if (member_is(now, "code", member_string(then, "code"))) {
        job_say(ROW "the same as now, %.10s (%s)", "code", commit, subject);
        if (plan->file == NULL) /* a push may have failed after its release step */
            json_object_set_new(plan->journal, "ran", json_string(commit));
        if (!is_left_out && !job->restore.keeps_code)
            plan_withdrawal(plan, now);
    } else if (is_left_out || job->restore.keeps_code) {
        return keep_newer_code(plan, commit, err);
    } else {
        job_say(ROW "the release %.10s (%s), with the present settings", "code", commit, subject);
        json_object_set_new(plan->journal, "release", json_string(commit));
        json_object_set_new(plan->journal, "ran", json_string(commit));
        plan_retry(plan);
        if (apps_roll_back_to(job->context, job->app, commit, NULL, err) != ERR_NONE)
            return err_wrap(err, "the code cannot go back, so this needs --keep-code. The cause");
    }
    return ERR_NONE;
}
