#include "agent/core/system/update.h"

#include <stdarg.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "agent/core/status.h"
#include "agent/core/system/members.h"
#include "proto/base/shorten.h"

const char *system_phase_name(uint8_t phase)
{
    static const char *const names[] = {"idle",      "preparing",  "waiting",
                                        "draining",  "installing", "restarting",
                                        "rebooting", "returning",  "done"};

    return names[phase];
}

const char *system_outcome_name(uint8_t outcome)
{
    static const char *const names[] = {"open", "stopped", "finished", "cancelled"};

    return names[outcome];
}

bool system_is_in_turn(const struct value_system *value)
{
    return value->phase >= SYSTEM_DRAINING && value->phase <= SYSTEM_RETURNING;
}

static bool is_open(const struct value_system *value)
{
    return value->number != 0 && value->outcome == SYSTEM_OPEN;
}

bool system_is_active(const struct value_system *value)
{
    return is_open(value) || system_is_in_turn(value);
}

static void enter(struct system_update *update, enum system_phase phase, mono_t now)
{
    update->value.phase = (uint8_t)phase;
    update->since = update->ready_at = update->unwell_at = update->retry_at = now;
    update->silences = 0;
    update->has_acted = update->must_restart_agent = false;
}

void system_init(struct system_update *update, const struct value_system *stored, mono_t now)
{
    *update = (struct system_update){.value = *stored, .complete_at = now, .heir_at = now};
    enter(update, (enum system_phase)stored->phase, now);
}

void system_stop(struct system_update *update, mono_t now, const char *format, ...)
{
    struct value_system *value = &update->value;
    va_list args;

    if (value->phase != SYSTEM_DONE)
        enter(update, SYSTEM_IDLE, now);
    if (!is_open(value))
        return;
    value->outcome = SYSTEM_STOPPED;
    value->is_reporter = true;
    va_start(args, format);
    shorten_vformat(value->reason, sizeof value->reason, format, args);
    va_end(args);
}

bool system_cancel(struct system_update *update)
{
    struct value_system *value = &update->value;

    if (!is_open(value) && value->outcome != SYSTEM_STOPPED)
        return false;
    value->outcome = SYSTEM_CANCELLED;
    return true;
}

bool system_wants_drain(const struct system_update *update, const struct system_view *view)
{
    bool is_down = system_is_in_turn(&update->value) && update->value.phase != SYSTEM_RETURNING;

    return is_down && members_needs_drain(view) &&
           mono_diff(view->now, update->heir_at) < SYSTEM_ALONE_MS;
}

/* ---- beginning and joining ---- */

static const struct value_system *find_newest(const struct value_system *own,
                                              const struct system_view *view)
{
    const struct value_system *newest = own;

    for (size_t i = 0; i < view->count; i++)
        if (!view->members[i].self && view->members[i].record.number > newest->number)
            newest = &view->members[i].record;
    return newest;
}

/* What this node has broken in its last turn does not become the measure for its next one. */
static void join(struct system_update *update, const struct system_view *view,
                 const struct value_system *run, enum system_phase phase)
{
    const struct value_system old = update->value;

    update->value = (struct value_system){.number = run->number,
                                          .members = run->members,
                                          .last = run->last,
                                          .window = run->window,
                                          .until = run->until,
                                          .limit_s = run->limit_s,
                                          .is_unwell = old.is_unwell,
                                          .before = old.is_unwell ? old.before : view->health};
    update->complete_at = view->now;
    enter(update, phase, view->now);
}

/* A new card must not take a turn in an update that the others have long finished. */
static void join_newest(struct system_update *update, const struct system_view *view)
{
    const struct value_system *newest = find_newest(&update->value, view);
    bool is_in_progress = false;

    if (newest == &update->value || system_is_in_turn(&update->value))
        return;
    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (!member->self && members_has_joined(member, newest) &&
            !members_is_through(&member->record))
            is_in_progress = true;
    }
    join(update, view, newest, is_in_progress ? SYSTEM_PREPARING : SYSTEM_IDLE);
}

int system_check_begin(const struct system_update *update, const struct system_view *view,
                       struct err *err)
{
    const struct system_member *absent = members_find_absent(view);
    bool is_busy = system_is_active(find_newest(&update->value, view));

    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (!member->self && member->is_present && system_is_in_turn(&member->record))
            is_busy = true;
    }
    if (is_busy || system_is_in_turn(&update->value))
        return err_set(err, ERR_BUSY, "a system update is in progress: see agentctl system");
    if (absent != NULL)
        return err_set(err, ERR_UNREACHABLE,
                       "%s is not responding, so nothing was started: switch it on, or remove it "
                       "(agentctl node revoke %s)",
                       absent->name, absent->name);
    return ERR_NONE;
}

/* With the time in it, the number is new also on a node that has not heard of the last update. */
static uint64_t choose_number(const struct system_update *update, const struct system_view *view,
                              int64_t time)
{
    uint64_t next = find_newest(&update->value, view)->number + 1;

    return time > 0 && (uint64_t)time > next ? (uint64_t)time : next;
}

int system_begin(struct system_update *update, const struct system_view *view, uint32_t limit_s,
                 struct err *err)
{
    const struct value_system run = {.number = choose_number(update, view, view->wall),
                                     .members = members_digest(view),
                                     .last = members_find_self(view)->id.v,
                                     .window = find_newest(&update->value, view)->window,
                                     .limit_s = limit_s};
    int rc = system_check_begin(update, view, err);

    if (rc == ERR_NONE)
        join(update, view, &run, SYSTEM_PREPARING);
    return rc;
}

/* Nodes that begin at the same time describe the same update. Nobody is watching, so the cluster
 * must be healthy. */
static void begin_in_window(struct system_update *update, const struct system_view *view)
{
    const struct value_system run = {.number = choose_number(update, view, view->window),
                                     .members = members_digest(view),
                                     .window = view->window,
                                     .until = view->window_end,
                                     .limit_s = SYSTEM_LIMIT_S};
    bool is_due = view->window != 0 && view->window != update->value.window;

    if (is_due && view->health.level == STATUS_OK &&
        system_check_begin(update, view, NULL) == ERR_NONE)
        join(update, view, &run, SYSTEM_PREPARING);
}

static void copy_outcome(struct value_system *own, const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (member->self || !members_has_joined(member, own) ||
            member->record.outcome <= own->outcome)
            continue;
        own->outcome = member->record.outcome;
        memcpy(own->reason, member->record.reason, sizeof own->reason);
    }
}

/* ---- the phases ---- */

static bool has_lasted(const struct system_update *update, const struct system_view *view,
                       mono_t since, int64_t extra_ms)
{
    return mono_diff(view->now, since) >= (int64_t)update->value.limit_s * 1000 + extra_ms;
}

/* A cluster that was unhealthy before may have an instance that starts again and again. */
static bool is_well(const struct system_health *before, const struct system_view *view)
{
    const struct system_health *now = &view->health;

    return now->level <= before->level && now->unready <= before->unready &&
           now->failing <= before->failing && now->unpaired <= before->unpaired &&
           (!view->is_changing || before->level != STATUS_OK);
}

static bool are_needs_known(const struct system_update *update, const struct system_view *view)
{
    return mono_before(update->since, view->needs.checked_at);
}

static enum system_action run_helper(struct system_update *update, const struct system_view *view,
                                     enum system_action action)
{
    if (update->has_acted || view->is_helper_busy || mono_before(view->now, update->retry_at))
        return SYSTEM_DO_NOTHING;
    update->has_acted = true;
    return action;
}

/* dpkg is never killed. If it goes on, it also holds up this node's next preparation. */
static enum system_action run_apt(struct system_update *update, const struct system_view *view,
                                  enum system_action action)
{
    if (mono_diff(view->now, update->since) < SYSTEM_APT_MS)
        return run_helper(update, view, action);
    system_stop(update, view->now, "apt has not finished on %s within %d minutes",
                members_find_self(view)->name, SYSTEM_APT_MS / 60000);
    return SYSTEM_DO_NOTHING;
}

void system_take_result(struct system_update *update, mono_t now, const char *name,
                        bool has_packages, const char *failure)
{
    struct value_system *value = &update->value;
    bool is_helpers_phase = value->phase == SYSTEM_PREPARING || value->phase == SYSTEM_INSTALLING ||
                            value->phase == SYSTEM_REBOOTING;

    if (!update->has_acted || !is_helpers_phase)
        return;
    if (failure != NULL) {
        system_stop(update, now, "%s %s", name, failure);
    } else if (value->phase == SYSTEM_PREPARING) {
        value->has_packages = has_packages;
        enter(update, SYSTEM_WAITING, now);
    } else if (value->phase == SYSTEM_INSTALLING) {
        enter(update, SYSTEM_RESTARTING, now);
    }
}

/* A reboot may well end the program that has asked for it. */
void system_take_silence(struct system_update *update, mono_t now, const char *name)
{
    uint8_t phase = update->value.phase;

    if (!update->has_acted || (phase != SYSTEM_PREPARING && phase != SYSTEM_INSTALLING))
        return;
    update->has_acted = false;
    update->retry_at = mono_add(now, SYSTEM_RETRY_MS);
    if (++update->silences == SYSTEM_TRIES)
        system_stop(update, now, "agent-system ended without a result on %s: see its journal",
                    name);
}

static void begin_turn(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    const struct system_member *self = members_find_self(view);

    if (members_digest(view) != value->members)
        system_stop(update, view->now, "the members of the cluster have changed");
    else if (value->until != 0 && view->wall >= value->until)
        system_stop(update, view->now, "the window closed before the turn of %s", self->name);
    else if (members_needs_drain(view) && !self->is_draining && !members_has_heir(view))
        system_stop(update, view->now, "no other Pi takes the work of %s, because %s is drained",
                    self->name, members_find_other_worker(view)->name);
    else if (is_well(&value->before, view))
        enter(update, SYSTEM_DRAINING, view->now);
    else if (has_lasted(update, view, update->ready_at, 0))
        system_stop(update, view->now, "the cluster was not healthy before the turn of %s",
                    self->name);
}

static void wait_for_turn(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    const struct system_needs *needs = &view->needs;
    bool has_work =
        value->has_packages || needs->reboot || needs->agent || needs->programs || value->is_unwell;
    bool can_go_on = are_needs_known(update, view) && members_find_missing(value, view) == NULL;

    if (is_well(&value->before, view)) {
        uint32_t failing = value->before.failing;

        value->before = view->health;
        if (view->health.level != STATUS_OK) /* a crash loop is ready for moments */
            value->before.failing = failing;
        value->is_unwell = false;
    }
    if (can_go_on && !has_work)
        enter(update, SYSTEM_DONE, view->now);
    else if (can_go_on && members_is_next(value, view))
        begin_turn(update, view);
    else
        update->ready_at = view->now;
}

/* A workload may meet an updated node for the first time here. If it fails there, this node is not
 * updated. But a workload also fails when one that it needs has no node. */
static void drain(struct system_update *update, const struct system_view *view)
{
    const struct system_member *self = members_find_self(view);
    bool is_empty = !members_needs_drain(view) || (self->is_draining && view->is_drained);
    bool runs_elsewhere =
        view->has_stranded || view->health.failing <= update->value.before.failing;

    if (!is_empty || !runs_elsewhere || members_find_absent(view) != NULL)
        update->unwell_at = view->now;
    if (mono_diff(view->now, update->unwell_at) >= SYSTEM_MOVED_MS)
        enter(update, update->value.has_packages ? SYSTEM_INSTALLING : SYSTEM_RESTARTING,
              view->now);
    else if (has_lasted(update, view, update->since, SYSTEM_MOVED_MS))
        system_stop(update, view->now, "the work of %s did not move to the other Pis", self->name);
}

/* agentd comes first, because it would forget which workloads it is restarting. */
static enum system_action restart(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    const struct system_needs *needs = &view->needs;
    bool has_failed = view->agent == SYSTEM_AGENT_FAILED;
    bool is_outdated = needs->agent || needs->programs;
    bool is_late = mono_diff(view->now, update->since) >= SYSTEM_RESTART_MS;

    if (view->agent == SYSTEM_AGENT_RESTARTS || !are_needs_known(update, view))
        return SYSTEM_DO_NOTHING;
    if (update->must_restart_agent) {
        update->must_restart_agent = false;
        return SYSTEM_DO_RESTART_AGENT;
    }
    if (!value->has_restarted_agent && (needs->agent || has_failed)) {
        value->has_restarted_agent = update->must_restart_agent = true;
    } else if (has_failed) { /* after a reboot, it would have no agent */
        system_stop(update, view->now, "the installed agentd does not start on %s",
                    members_find_self(view)->name);
    } else if (!needs->reboot && !is_outdated) {
        enter(update, SYSTEM_RETURNING, view->now);
    } else if (members_find_absent(view) != NULL) {
        update->since = view->now;
    } else if (needs->reboot || (is_late && update->has_acted)) {
        value->boot = view->boot;
        enter(update, SYSTEM_REBOOTING, view->now);
    } else if (!update->has_acted) {
        update->has_acted = true;
        return SYSTEM_DO_RESTART_PROGRAMS;
    }
    return SYSTEM_DO_NOTHING;
}

static enum system_action reboot(struct system_update *update, const struct system_view *view)
{
    if (view->boot != update->value.boot) {
        update->value.has_rebooted = true;
        enter(update, SYSTEM_RETURNING, view->now);
    } else if (has_lasted(update, view, update->since, 0)) {
        system_stop(update, view->now, "%s did not reboot when it was told to",
                    members_find_self(view)->name);
    } else if (members_find_absent(view) == NULL) {
        return run_helper(update, view, SYSTEM_DO_REBOOT);
    }
    return SYSTEM_DO_NOTHING;
}

/* After a reboot, the cluster looks healthy before this node has got its replicas back. */
static void come_back(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    int64_t hold_ms = SYSTEM_WELL_MS + (value->has_rebooted ? FLOCK_SETTLED_MS : 0);

    if (!is_well(&value->before, view))
        update->unwell_at = view->now;
    if (mono_diff(view->now, update->unwell_at) >= SYSTEM_WELL_MS &&
        mono_diff(view->now, update->since) >= hold_ms) {
        value->is_unwell = false;
        enter(update, SYSTEM_DONE, view->now);
    } else if (has_lasted(update, view, update->since, hold_ms)) {
        value->is_unwell = true;
        system_stop(update, view->now, "the cluster was not healthy after the turn of %s",
                    members_find_self(view)->name);
    }
}

static enum system_action advance(struct system_update *update, const struct system_view *view)
{
    switch ((enum system_phase)update->value.phase) {
    case SYSTEM_PREPARING:
        return run_apt(update, view, SYSTEM_DO_PREPARE);
    case SYSTEM_WAITING:
        wait_for_turn(update, view);
        break;
    case SYSTEM_DRAINING:
        drain(update, view);
        break;
    case SYSTEM_INSTALLING:
        return run_apt(update, view, SYSTEM_DO_INSTALL);
    case SYSTEM_RESTARTING:
        return restart(update, view);
    case SYSTEM_REBOOTING:
        return reboot(update, view);
    case SYSTEM_RETURNING:
        come_back(update, view);
        break;
    case SYSTEM_IDLE:
    case SYSTEM_DONE:
        break;
    }
    return SYSTEM_DO_NOTHING;
}

static void watch_members(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    const struct system_member *missing = members_find_missing(value, view);

    if (missing == NULL)
        update->complete_at = view->now;
    if (members_has_heir(view))
        update->heir_at = view->now;
    if (!is_open(value) || value->phase == SYSTEM_INSTALLING)
        return;
    if (members_are_all_through(value, view))
        value->outcome = SYSTEM_FINISHED;
    else if (missing != NULL && has_lasted(update, view, update->complete_at, 0))
        system_stop(update, view->now,
                    missing->record.phase == SYSTEM_REBOOTING
                        ? "%s did not come back from its reboot"
                        : "%s did not respond",
                    missing->name);
}

enum system_action system_step(struct system_update *update, const struct system_view *view)
{
    struct value_system *value = &update->value;
    uint64_t number = value->number;
    bool cannot_be_interrupted = value->phase == SYSTEM_INSTALLING ||
                                 (value->phase == SYSTEM_REBOOTING && update->has_acted);

    join_newest(update, view);
    begin_in_window(update, view);
    if (value->number == 0)
        return SYSTEM_DO_NOTHING;
    copy_outcome(value, view);
    watch_members(update, view);
    if (value->outcome == SYSTEM_CANCELLED)
        value->is_unwell = false;
    if (!is_open(value) && !members_is_through(value) && !cannot_be_interrupted)
        enter(update, SYSTEM_IDLE, view->now);
    /* The node acts only in a phase that it has stored. */
    return value->number == number ? advance(update, view) : SYSTEM_DO_NOTHING;
}
