/* Reports a current copy that is further behind than the manual promises, with the cause. It goes
 * by this node's own looks and rounds, so a wrong clock of the other node changes nothing. */
#include <stdio.h>

#include "agent/core/data/current.h"
#include "agent/data/machine/current_task.h"
#include "proto/base/shorten.h"

#define PROMISE_MS (CURRENT_PROMISE_S * INT64_C(1000))
/* A copy whose rounds take long would otherwise be reported anew with each round. */
#define RECOVERED_MS (PROMISE_MS / 2)
/* For the first round after a start, after a pause or after the holder's return. */
#define GRACE_MS DATA_CHECK_MS

/* @state and @cause NULL: the copy is in time, or is no longer wanted. */
static void report(struct current_task *task, const char *state, const char *cause)
{
    char subject[DATA_INSTANCE_MAX + sizeof "backup/current/"], what[ERR_TEXT_MAX];
    struct node_event event = {.type = NODE_TROUBLE, .trouble.subject = subject};

    snprintf(subject, sizeof subject, "backup/current/%s", task->instance);
    task->lag.is_reported = cause != NULL;
    if (cause != NULL) {
        shorten_format(what, sizeof what, "%s %s: %s", task->instance, state, cause);
        event.trouble.what = what;
    }
    task->machine->io->submit(task->machine->context, &event);
}

void current_report_failure(struct current_task *task, const char *cause)
{
    report(task, "has no current copy", cause);
}

void current_end_report(struct current_task *task)
{
    task->lag.is_late = false;
    if (task->lag.is_reported)
        report(task, NULL, NULL);
}

void current_note_complete(struct current_task *task, mono_t at)
{
    task->lag.complete_at = at;
    task->lag.is_known = true;
}

/* Before this agent has seen the copy complete, only its record tells its age. */
static void estimate_age(struct current_task *task, node_id holder)
{
    const struct value_current copy = node_current_on(task->machine->node, holder, task->instance);
    bool has_copy = copy.folder != 0 && copy.epoch == task->epoch && !copy.is_used;
    int64_t age_s = has_copy ? data_wall(task->machine) - copy.time : 0;

    current_note_complete(task, mono_add(data_now(task->machine), age_s > 0 ? -age_s * 1000 : 0));
}

static bool has_rare_looks(const struct current_task *task)
{
    return (int64_t)task->watch.interval_s * 1000 > PROMISE_MS;
}

static const char *find_cause(const struct current_task *task)
{
    if (task->pace.failures > 0)
        return "copying has failed, and is tried again";
    if (has_rare_looks(task))
        return "it takes long to look through its files for changes";
    if (task->work == CURRENT_COPYING)
        return "its changes take long to copy";
    if (task->work == CURRENT_SCANNING)
        return "its folder is slow to read";
    if (node_is_folder_busy(task->machine->node, task->instance))
        return "its release step is using the folder";
    return "it waits for other work on data folders";
}

/* Without a holder, the status names why there is none. */
void current_review_lag(struct current_task *task)
{
    struct current_lag *lag = &task->lag;
    node_id holder = node_choose_holder(task->machine->node, task->instance);
    mono_t now = data_now(task->machine);
    int64_t allowed_ms = lag->is_reported ? RECOVERED_MS : PROMISE_MS - GRACE_MS;
    bool is_late;

    if (pace_is_failing(&task->pace))
        return;
    if (!lag->is_known && !node_id_none(holder))
        estimate_age(task, holder);
    is_late = has_rare_looks(task) || mono_diff(now, lag->complete_at) > allowed_ms;
    if (!is_late || node_id_none(holder)) {
        current_end_report(task);
        return;
    }
    if (!lag->is_late)
        lag->late_since = now;
    lag->is_late = true;
    if (lag->is_reported)
        return;
    if (mono_diff(now, lag->late_since) >= GRACE_MS)
        report(task, "is not copied within a minute", find_cause(task));
    else
        data_wake(task->machine, GRACE_MS - mono_diff(now, lag->late_since));
}
