#include "agent/core/commit/gates/gates.h"

#include <assert.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/inside.h"
#include "agent/desired/results.h"
#include "proto/base/shorten.h"

void gates_show(struct group *group, enum value_holdup_why why, const char *progress)
{
    struct value_holdup *holdup = &group->gate.holdup;

    holdup->why = (uint8_t)why;
    memcpy(holdup->commit, group->commit, COMMIT_TEXT);
    utf8_shorten(holdup->progress, UNBUILT_PROGRESS_MAX + 1, progress);
}

bool gates_has_waited(const struct commits *commits, const struct group *group, int64_t ms)
{
    return mono_diff(commits->core->now, group->since) >= ms;
}

const struct desired *gates_plan(const struct group *group)
{
    return state_desired(group->gate.plan);
}

bool gates_changes(const struct commits *commits, const struct group *group,
                   const struct desired_workload *w)
{
    return group_has(commits, group, w->app) ||
           commits_differs(state_desired(group->gate.before), w);
}

/* ---- the first gate: it is valid, and fits ---- */

bool gates_is_invalid(const struct group *group)
{
    return group->phase == GROUP_AT_GATE && group->gate.wanted->is_invalid;
}

void gates_join(struct commits *commits, const struct group *a, const struct group *b)
{
    struct revisions *all = &commits->revisions;

    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (group_candidate(a, app) != NULL || group_candidate(b, app) != NULL)
            app_at_gate(app)->group = a->id < b->id ? a->id : b->id;
    all->number++;
}

/* A node without a good revision has nothing to keep running while it builds. */
static void pass_first_gate(struct commits *commits, struct group *group)
{
    const struct desired *plan = gates_plan(group), *before = state_desired(group->gate.before);
    bool builds = before != NULL && results_any_new(before, plan) &&
                  results_any_new(commits->core->desired, plan);

    if (builds)
        gates_show(group, VALUE_HOLDUP_WAITING, "checking its builds and downloads");
    group_set_state(commits, group, builds ? CANDIDATE_BUILDING : CANDIDATE_AWAITING_CANARY);
}

static bool is_at_first_gate(const struct commits *commits, const struct group *group)
{
    bool has_plan = group->gate.plan != NULL && group->gate.plan == group->gate.wanted;
    bool is_starting = commits->chosen != NULL && commits->core->desired == NULL;

    return group->state == CANDIDATE_WAITING && has_plan && !is_starting &&
           !commits->may_lack_verdicts;
}

bool gates_needs_placing(const struct commits *commits, const struct group *group)
{
    return is_at_first_gate(commits, group) && state_desired(group->gate.before) != NULL &&
           !group->proven && commits_may_go_back(gates_plan(group));
}

static bool is_stuck(const struct group *group)
{
    return gates_is_invalid(group) || (group->state == CANDIDATE_WAITING && group->gate.is_misfit);
}

/* Another open group that may give @w a place in the plan of @group, or NULL. */
static const struct group *find_remedy(const struct commits *commits, const struct group *group,
                                       const struct desired_workload *w)
{
    bool needs_room = w->memory_request > 0 || w->cpu_request_milli > 0;

    for (const struct group *other = commits->groups; other != NULL; other = other->next) {
        bool may_change_labels = group_has(commits, other, PART_CLUSTER);
        bool may_adapt_it = group_has(commits, other, w->app) && !group_has(commits, group, w->app);
        bool may_free_room = needs_room && group_is_later(group, other) && !is_stuck(other);

        if (other == group || other->state >= CANDIDATE_UNHEALTHY)
            continue;
        if (may_change_labels || may_adapt_it || may_free_room)
            return other;
    }
    return NULL;
}

void gates_place(struct commits *commits, struct group *group, const struct evidence *misfit,
                 bool may_wait)
{
    const struct group *remedy =
        misfit != NULL ? find_remedy(commits, group, misfit->workload) : NULL;

    assert(gates_needs_placing(commits, group));
    group->gate.is_misfit = misfit != NULL;
    if (misfit == NULL)
        pass_first_gate(commits, group);
    else if (remedy != NULL && is_stuck(remedy)) /* each may need the other */
        gates_join(commits, group, remedy);
    else if (remedy != NULL || (may_wait && !gates_has_waited(commits, group, GATES_KNOWN_MS)))
        gates_show(group, VALUE_HOLDUP_WAITING, misfit->text);
    else
        failure_reject(commits, group, misfit);
}

/* ---- all gates ---- */

/* When another group passes, the plan is mixed again. The builds go on with the old one meanwhile.
 */
static void renew_plan(struct commits *commits, struct group *group)
{
    struct gate *gate = &group->gate;

    if (gate->wanted->desired == NULL || state_is_loading(commits->fallback))
        return;
    commits->group_number += gate->plan != gate->wanted;
    gate->plan = gate->wanted;
    gate->before = commits->fallback;
}

/* A newer commit may have taken an app out of @group, and the rest may be invalid without it. Only
 * at a gate can the two be joined again, so the group stays there until its mixture is loaded. */
static bool may_begin_trial(const struct commits *commits, const struct group *group)
{
    bool is_stored = strcmp(commits->store.has, group->commit) == 0;

    return is_stored && !state_is_loading(group->gate.wanted);
}

void gates_open(struct commits *commits, struct group *group)
{
    assert(group->phase == GROUP_AT_GATE);
    if (gates_is_invalid(group)) {
        group_set_state(commits, group, CANDIDATE_WAITING);
        if (!commits->may_lack_verdicts)
            gates_handle_invalid(commits, group);
        return;
    }
    if (group->state == CANDIDATE_WAITING && gates_awaits_client(commits, group))
        return;
    renew_plan(commits, group);
    if (is_at_first_gate(commits, group) && !gates_needs_placing(commits, group))
        pass_first_gate(commits, group);
    if (group->state == CANDIDATE_AWAITING_CANARY && !gates_awaits_canary(commits, group))
        group_set_state(commits, group, CANDIDATE_STORING);
    if (group->state == CANDIDATE_STORING && may_begin_trial(commits, group))
        group_set_state(commits, group, CANDIDATE_TRYING);
}

mono_t gates_deadline(const struct commits *commits, const struct group *group)
{
    mono_t at = MONO_NEVER;

    if (group->state == CANDIDATE_WAITING)
        at = mono_add(group->since, GATES_KNOWN_MS);
    else if (unbuilt_is_waiting(group))
        at = mono_add(group->since, UNBUILT_FETCH_MS);
    else if (group->state == CANDIDATE_AWAITING_CANARY)
        at = group->gate.missed_at;
    return mono_reached(commits->core->now, at) ? MONO_NEVER : at;
}
