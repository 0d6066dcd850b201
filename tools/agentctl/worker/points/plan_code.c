/* Says which release runs on the data that a restore brings back, and checks that it can. */
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/data/points/decide_code.h"
#include "tools/agentctl/worker/points/plan_inside.h"

/* The last backup before a time may be from before a release step, and then needs the older code.
 */
static const struct answer_release *find_release(const struct plan *plan)
{
    const struct timeline *timeline = plan->decision.from;
    const struct restore_source *first = &plan->decision.chosen.choices[0].source;
    const struct point saved = {.time = plan->decision.chosen.moment,
                                .copy = first->kind == RESTORE_FROM_BACKUP ? first->origin : NULL};
    bool follows_data = plan->decision.point.id == NULL && timeline->has_step &&
                        plan->decision.chosen.is_one_moment;

    return timeline_release(timeline, follows_data ? &saved : &plan->decision.point);
}

static struct code_facts gather_facts(const struct plan *plan)
{
    const struct answer_releases *releases = &plan->decision.from->releases;
    bool lacks_code = plan->job->task.restore.only != NULL &&
                      !plan_list_has(plan->job->task.restore.only, "code");

    return (struct code_facts){.then = find_release(plan),
                               .now = answer_find_running(releases),
                               .head = answer_find_head(releases),
                               .is_snapshot = plan->decision.point.snapshot != NULL,
                               .fills_other = plan_fills_other(&plan->decision),
                               .has_step = plan->job->survey.timeline.has_step,
                               .is_one_file = plan->decision.file != NULL,
                               .is_left_out = plan->decision.file != NULL || lacks_code,
                               .keeps_code = plan->job->task.restore.keeps_code};
}

static void say_code(const struct plan *plan, const struct code_facts *facts, enum code_kind kind)
{
    const struct answer_release *then = facts->then;
    const struct job *job = plan->job;

    if (kind == CODE_NOT_FETCHED)
        job_say(ROW "not known until the restore has fetched the snapshot", "code");
    else if (kind == CODE_UNKNOWN)
        job_say(ROW "left as it is now: no release is known to have run then", "code");
    else if (kind == CODE_OF_OTHER_APP)
        job_say(ROW "left as it is now. %s ran %.10s (%s)", "code", plan->decision.from_app,
                then->commit, then->subject);
    else if (kind == CODE_SAME)
        job_say(ROW "the same as now, %.10s (%s)", "code", then->commit, then->subject);
    else if (kind == CODE_STAYS)
        job_say(ROW "left as it is now, although the release %.10s ran then", "code", then->commit);
    else
        job_say(ROW "the release %.10s (%s), with the present settings", "code", then->commit,
                then->subject);
    if ((kind == CODE_UNKNOWN || kind == CODE_STAYS) && facts->has_step && !facts->is_one_file)
        job_say(ROW "If it needs its migrations, run them again: ssh covey@%s.local run %s COMMAND",
                "", job->node, job->app);
}

int plan_choose_code(const struct plan *plan, struct err *err)
{
    const struct code_facts facts = gather_facts(plan);
    const struct code_choice choice = code_decide(&facts);
    struct job_journal *journal = plan->journal;
    const struct job *job = plan->job;

    if (choice.kind == CODE_REFUSED)
        return err_set(
            err, ERR_CONFLICT,
            "%s ran other code then, and a release step may have changed its data since. "
            "To go back to that code too, write --only %s,code. Or add --keep-code",
            job->app, plan->job->task.restore.only);
    say_code(plan, &facts, choice.kind);
    if (choice.forgets_steps)
        (void)LABEL_COPY(journal->ran, facts.then->commit);
    if (choice.retries)
        (void)LABEL_COPY(journal->retried, facts.head->commit);
    /* Where commands cannot commit, the owner has to revert that push. */
    if (choice.withdraws &&
        apps_roll_back_to(job->context, job->app, facts.now->commit, NULL, err) == ERR_NONE) {
        job_say(ROW "The failed push %.10s is withdrawn", "", facts.head->commit);
        (void)LABEL_COPY(journal->withdrawn, facts.head->commit);
    }
    if (choice.kind != CODE_GOES_BACK)
        return ERR_NONE;
    (void)LABEL_COPY(journal->release, facts.then->commit);
    if (apps_roll_back_to(job->context, job->app, journal->release, NULL, err) != ERR_NONE)
        return err_wrap(err, "the code cannot go back, so this needs --keep-code. The cause");
    return ERR_NONE;
}
