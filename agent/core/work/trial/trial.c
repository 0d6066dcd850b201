/* How the instances that a group has changed are doing during its trial. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/gates/gates.h"
#include "agent/core/work/builds.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/fit.h"
#include "agent/core/work/trial/page_search.h"
#include "agent/core/work/trial/probes.h"
#include "agent/core/work/trial/requests.h"
#include "agent/core/work/trial/serving.h"
#include "agent/core/work/trial/slow_start.h"
#include "agent/core/work/trial/state.h"
#include "agent/core/work/trial/survey.h"
#include "agent/core/work/trial/trial.h"
#include "agent/core/work/trial/writes.h"
#include "agent/core/work/turns.h"

/* ---- exits ---- */

/* Whether something that @process declares is not ready, or not in the applied version. A suspect
 * node's replicas still count as ready, but they may be gone. */
static bool lacks_dependency(const struct work *work, const struct process *process)
{
    const char *const *name = process->instance->workload->depends_on;

    if (!process->machine.permitted)
        return true;
    for (size_t i = 0; i < work->flock->peer_count; i++)
        if (work->flock->peers[i].state == MEMBER_SUSPECT)
            return true;
    for (; name != NULL && *name != NULL; name++)
        if (survey_workload(work, *name).outdated)
            return true;
    return false;
}

/* Whether another workload of the app of @w is on its way up. People leave out dependsOn between
 * a program and its database, and rely on restarts. */
static bool is_app_starting(const struct work *work, const struct desired_workload *w)
{
    const struct desired_workload *other = w->next_in_app;

    if (other == NULL || other == w)
        return false;
    for (; other != w; other = other->next_in_app) {
        /* A proxy is not ready while the service behind it fails. */
        bool is_in_front = other->container != NULL && text_list_has(other->depends_on, w->name);
        struct survey survey;

        if (other->cron || other->replicas == 0 || is_in_front || work_ready(work, other->name))
            continue;
        survey = survey_workload(work, other->name);
        /* If it has run, the installation is for another app. */
        if (survey.starting || (!survey.placed && prerequisites_any_installs_for(work, other)))
            return true;
    }
    return false;
}

static int64_t wall_at(const struct work *work, mono_t time)
{
    return work->core->wall - mono_diff(work->core->now, time) / 1000;
}

/* The exits of @instance that count in its trial; NULL: none. */
static const struct exit_tally *find_exits(const struct work *work, const struct instance *instance)
{
    const struct exit_tally *exits = &instance->trial->exits;
    const struct group *group = commits_find_trial(work->commits, instance->workload);

    return exits->count > 0 && group != NULL && exits->trial == group->number ? exits : NULL;
}

void trial_exited(const struct work *work, const struct process *process,
                  const struct supervise_exit *exit)
{
    struct instance *instance = process->instance;
    const struct desired_workload *w = instance->workload;
    const struct supervise *m = &process->machine;
    const struct group *group = w != NULL ? commits_find_trial(work->commits, w) : NULL;
    bool is_judged = group != NULL && w->fail_early && group->rollout.state == ROLLOUT_WAITING;
    bool was_stopped =
        exit->kind == SUPERVISE_EXIT_LEASE || (m->state == SUPERVISE_STOPPING && !m->unhealthy);

    if (!is_judged || process->judge_generation != w->generation || was_stopped)
        return;
    if (lacks_dependency(work, process)) {
        instance->trial->exits.count = 0;
        return;
    }
    if (is_app_starting(work, w))
        return;
    if (find_exits(work, instance) == NULL)
        instance->trial->exits = (struct exit_tally){
            .trial = group->number,
            .first = work->core->now,
            .since = m->pid != 0 ? wall_at(work, m->started_at) : work->core->wall};
    instance->trial->exits.count++;
}

/* Whether @process has ended with an error, and its restart policy leaves it so. */
static bool has_failed_for_good(const struct process *process)
{
    const struct supervise *m = &process->machine;

    return m->state == SUPERVISE_COMPLETED && process_exit_code(&m->last_exit) != 0;
}

/* When @instance has failed, unless its next start comes first; 0 ms: it has not. */
static mono_t find_failure_time(const struct work *work, const struct instance *instance)
{
    const struct process *process = instance_newest(instance);
    const struct exit_tally *exits = find_exits(work, instance);

    if (exits == NULL || supervise_alive(&process->machine) || lacks_dependency(work, process))
        return (mono_t){0};
    if (exits->count < TRIAL_EXITS && !has_failed_for_good(process))
        return (mono_t){0};
    return mono_add(exits->first, TRIAL_EXITS_MS);
}

/* ---- readiness ---- */

/* Whether an earlier version keeps running because the new one cannot be rendered, as when a
 * service that it names has no address yet. */
static bool is_unrendered(const struct work *work, const struct instance *instance)
{
    const struct process *process = instance->process;

    return process->rendered != work->core->desired &&
           process->judge_generation != instance->workload->generation;
}

/* A standby does not count, however long its copy takes. If the document keeps it from running, the
 * primary stays outdated. */
static bool is_ready(const struct work *work, const struct instance *instance)
{
    const struct supervise *m = &instance->process->machine;
    const struct pair_copy *copy = pairs_find(work, instance->workload);
    bool can_start = !instance->unprovided && !is_unrendered(work, instance);
    bool is_up =
        m->state == SUPERVISE_READY || (m->state == SUPERVISE_COMPLETED && !supervise_left(m));

    if (copy != NULL) {
        uint8_t role = copy->machine.mark.role;

        if (role == PAIR_ROLE_STANDBY || role == PAIR_ROLE_DAMAGED)
            return true;
        return copy->machine.wants.serves && can_start &&
               m->run_generation == instance->process->rendering.generation;
    }
    if (m->policy.needs_lease && !m->leased) /* another node runs it, or will */
        return true;
    if (instance->workload->fail_early && has_failed_for_good(instance->process))
        return false;
    if (!can_start || instance->placement != PLACEMENT_HERE)
        return false;
    return is_up && m->run_generation == instance->process->wished;
}

/* Without a probe, or after an exit, only time shows that a ready process keeps running. */
static mono_t find_stable_time(const struct work *work, const struct instance *instance)
{
    const struct supervise *m = &instance->process->machine;
    int64_t timeout_ms = (int64_t)work->core->desired->sync.health_timeout_s * 1000;

    if (!instance->workload->fail_early || m->state != SUPERVISE_READY ||
        (m->policy.probed && find_exits(work, instance) == NULL))
        return (mono_t){0};
    return mono_add(m->started_at, timeout_ms < TRIAL_WATCH_MS ? timeout_ms : TRIAL_WATCH_MS);
}

/* Whether the commit is good only after a node has tried @w. */
static bool is_strict(const struct work *work, const struct group *group,
                      const struct desired_workload *w)
{
    return w->fail_early && w->replicas > 0 && commits_find_trial(work->commits, w) == group;
}

static bool has_strict_workload(const struct work *work, const struct group *group)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++)
        if (is_strict(work, group, &desired->workloads[i]))
            return true;
    return false;
}

/* The time @wait_ms after a peer last came or went; 0 ms: there is no peer. */
static mono_t find_time_after_peers(const struct work *work, bool only_present, int64_t wait_ms)
{
    mono_t until = {0};

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        if (!peer->self && (!only_present || flock_present(peer)))
            until = mono_max(until, mono_add(peer->since, wait_ms));
    }
    return until;
}

/* Until when to wait for a changed workload that no present node tries, because its node has just
 * failed or joined. It starts after the hold-down at the latest. 0 ms: there is none. */
static mono_t find_failover_time(const struct work *work, const struct group *group)
{
    const struct desired *desired = work->core->desired;
    int64_t wait_ms = (int64_t)desired->hold_down_s * 1000 + TRIAL_WATCH_MS;
    mono_t until = find_time_after_peers(work, false, wait_ms);

    for (size_t i = 0; !mono_reached(work->core->now, until) && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        if (is_strict(work, group, w) && work_pending(work, w->name) == NULL &&
            !survey_workload(work, w->name).placed)
            return until;
    }
    return (mono_t){0};
}

/* When all nodes know of the newest member, to which a changed replica may have moved. A node that
 * does not know it yet would not wait for its verdict. 0 ms: no such workload has changed. */
static mono_t find_known_time(const struct work *work, const struct group *group)
{
    mono_t until = find_time_after_peers(work, true, GATES_KNOWN_MS);

    return mono_before(work->core->now, until) && has_strict_workload(work, group) ? until
                                                                                   : (mono_t){0};
}

/* A canary that only waits for other nodes counts as ready (probation.c). But its turn may merely
 * be late, until the replicas of an absent node run elsewhere. Returns when that is over. */
static mono_t find_turn_time(const struct work *work, const struct group *group)
{
    return mono_add(group->since,
                    (int64_t)work->core->desired->hold_down_s * 1000 + group->rollout.timeout_ms);
}

/* Whether a peer may still find that the commit fails. It has a deadline of its own, which can be
 * later than this node's: it may have restarted, or got the commit late. A peer that tries another
 * revision counts too, because it has not finished with this one. */
static bool is_peer_trying(const struct work *work, const struct group *group)
{
    bool trying = false;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct peer_progress progress;

        if (!peer_applies_commits(peer) || !peer_can_follow(work->flock, peer))
            continue;
        progress = exchange_progress(work->commits, peer, group);
        trying = trying || progress.state == CANDIDATE_TRYING || progress.tries_other;
    }
    return trying && has_strict_workload(work, group);
}

/* Whether the first attempt of its preStart hook runs, which has a timeout of its own. */
static bool is_preparing(const struct instance *instance)
{
    const struct supervise *m = &instance_newest(instance)->machine;

    return m->state == SUPERVISE_STARTING && m->failures == 0 &&
           instance->workload->pre_start.command != NULL;
}

/* Whether @instance only waits for something else: a dependency, its turn or its standby. */
static bool is_blocked(const struct work *work, const struct instance *instance)
{
    if (instance->unprovided) /* that does not depend on another node */
        return false;
    if (instance->workload->pair != NULL)
        return pair_awaits_standby(work, instance);
    return !instance_newest(instance)->machine.permitted ||
           instance->placement == PLACEMENT_WAITING;
}

/* Finds the peers with the same commit that wait for a turn or for packages, and those whose health
 * timeout is running. */
static void view_peer_timeouts(const struct work *work, const struct group *group,
                               struct rollout_view *seen)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        uint8_t state = CANDIDATE_NONE;

        if (peer_applies_commits(peer) && peer_can_follow(work->flock, peer))
            state = exchange_progress(work->commits, peer, group).state;
        if (!candidate_runs(state))
            continue;
        if (turns_peer_waits(work, peer, group))
            seen->peers_wait = true;
        else if (state == CANDIDATE_TRYING)
            seen->peers_timed |= UINT64_C(1) << (i % 64);
    }
}

/* ---- descriptions ---- */

/* Writes the text and the log of @item, which is about the unready @instance. */
static void describe_unready(const struct work *work, const struct instance *instance,
                             struct evidence *item)
{
    bool keeps_exiting = item->why == WHY_EXITED;
    const struct process *process = instance_newest(instance);
    const struct exit_tally *exits = find_exits(work, instance);
    const char *node = work->core->config.head.name;
    const char *reason = process->reason;
    bool has_run = process->judge_generation == instance->workload->generation;
    long long waited_s = work->core->desired->sync.health_timeout_s;
    char standby[VALUE_REASON_MAX];
    size_t used;

    if (reason[0] == '\0' && process == instance->process && instance->next_reason[0] != '\0')
        reason = instance->published.reason;
    if (reason[0] == '\0')
        reason = trial_describe_standby(work, instance, standby);
    if (reason[0] == '\0' && !instance->unprovided && is_unrendered(work, instance))
        reason = TRIAL_UNRENDERED_TEXT;
    if (reason[0] == '\0' && has_run &&
        process->before_generation == process->machine.run_generation)
        reason = process->before;
    if (reason[0] == '\0')
        reason = instance->placement == PLACEMENT_WAITING ? "waits for its turn"
                                                          : trial_describe_start(process);
    if (slow_start_has_delayed(work, instance) && process->machine.state == SUPERVISE_RUNNING)
        waited_s = mono_diff(work->core->now, process->machine.started_at) / 1000;
    if (keeps_exiting && exits->count > 1)
        snprintf(item->text, sizeof item->text, "%.60s on %.30s failed %u times", instance->name,
                 node, exits->count);
    else if (keeps_exiting)
        snprintf(item->text, sizeof item->text, "%.60s on %.30s failed", instance->name, node);
    else
        snprintf(item->text, sizeof item->text, "%.60s on %.30s is not ready after %lld s",
                 instance->name, node, waited_s);
    used = strlen(item->text);
    item->detail_at = (uint8_t)used;
    snprintf(item->text + used, sizeof item->text - used, " (%s)",
             reason[0] != '\0' ? reason : "no reason known");
    snprintf(item->log, sizeof item->log, "%s", has_run ? process->name : "");
    if (!supervise_alive(&process->machine) || process->machine.state == SUPERVISE_STARTING)
        item->stage = process->machine.last_exit.kind == SUPERVISE_EXIT_FAILED
                          ? VALUE_CULPRIT_START
                          : VALUE_CULPRIT_HEALTH;
    item->log_since = exits != NULL ? exits->since : wall_at(work, process->machine.started_at) - 1;
}

/* ---- evidence ---- */

/* Whether the ready @instance only stands by for a process on another node. */
static bool is_standby(const struct work *work, const struct instance *instance)
{
    const struct supervise *m = &instance->process->machine;
    const struct pair_copy *copy = pairs_find(work, instance->workload);

    return copy != NULL ? !copy->machine.wants.serves : m->policy.needs_lease && !m->leased;
}

static struct evidence examine_instance(const struct work *work, const struct instance *instance)
{
    struct evidence item = {.why = WHY_READY, .workload = instance->workload};
    bool installing;

    if (reload_examine_check(work, instance->process, &item))
        return item;
    if (is_ready(work, instance)) {
        item.at = find_stable_time(work, instance);
        if (is_standby(work, instance))
            item.why = WHY_ELSEWHERE;
        else if (reload_is_unproven(work, instance->process))
            item.why = WHY_SIGNALLED;
        else
            serving_examine_listener(work, instance, &item);
        return item;
    }
    if (releases_is_stalled(work, instance->workload))
        return (struct evidence){.why = WHY_NODE_AWAY, .workload = instance->workload};
    installing = prerequisites_delay(work, instance) || is_preparing(instance) ||
                 slow_start_delays(work, instance);
    item.at = find_failure_time(work, instance);
    if (item.at.ms != 0)
        item.why = WHY_EXITED;
    else if (is_blocked(work, instance))
        item.why = installing ? WHY_DEPENDENCY_INSTALLS : WHY_DEPENDENCY;
    else
        item.why = installing ? WHY_INSTALLING : WHY_STARTING;
    item.since = mono_max(instance->placed_at, prerequisites_delayed_at(work, instance->workload));
    /* What it has waited for may have returned with a node just before the deadline. */
    if (item.why == WHY_STARTING)
        item.since = mono_max(item.since, find_time_after_peers(work, true, 0));
    /* What has waited for a slow start has its own time from when it could start. */
    if (slow_start_has_delayed(work, instance))
        item.since = mono_max(item.since, instance_newest(instance)->machine.since);
    describe_unready(work, instance, &item);
    if (item.why == WHY_STARTING)
        serving_examine_listener(work, instance, &item);
    return item;
}

/* Whether this node has stopped a replica of @w to copy its folder. It starts again afterwards. */
static bool has_held_replica(const struct work *work, const struct desired_workload *w)
{
    char name[INSTANCE_MAX];

    for (uint32_t replica = 0; !w->cron && replica < w->replicas; replica++) {
        snprintf(name, sizeof name, "%.100s.%u", w->name, replica);
        if (kept_is_held(work, w, name))
            return true;
    }
    return false;
}

static struct evidence examine_workload(const struct work *work, const struct group *group,
                                        const struct desired_workload *w)
{
    struct survey survey = survey_group(work, w->name, w->app, group);
    bool is_awaited = is_strict(work, group, w) && !commits_is_untried(work->commits, w);
    struct evidence item = {.why = survey.passed ? WHY_ELSEWHERE : WHY_UNREADY, .workload = w};

    if (is_awaited && has_held_replica(work, w)) {
        item.why = WHY_INSTALLING; /* the health timeout stands still */
        snprintf(item.text, sizeof item.text, "%.60s is stopped while its data is copied", w->name);
    } else if (!survey.tried) {
        item.why = is_awaited ? WHY_NODE_AWAITED : WHY_NODE_AWAY;
    }
    return item;
}

/* A version that has passed before needs no trial. But if a later one has stopped its process, as
 * before a rollback, the app is not ready until that process is back. Returns how long to wait for
 * such first starts in the apps of @group; 0 ms: there is none. */
static mono_t find_return_time(const struct work *work, const struct group *group)
{
    mono_t until = {0};

    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        const struct desired_workload *w = instance->workload;
        const struct supervise *m = &instance_newest(instance)->machine;
        mono_t changed_at = mono_max(m->since, instance->placed_at);
        bool is_first_start = m->failures == 0 && !mono_before(changed_at, group->since);

        if (w == NULL || w->cron || !placement_is_here(instance->placement) || !is_first_start)
            continue;
        if (!is_ready(work, instance) && group_has(work->commits, group, w->app))
            until = mono_max(until, mono_add(changed_at, group->rollout.timeout_ms));
    }
    return until;
}

static void view_workloads(struct work *work, struct commit_view *view)
{
    const struct desired *desired = work->core->desired;
    const struct group *group = view->group;
    struct rollout_view *seen = &view->rollout;
    struct evidence item;
    bool ready = true;

    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        bool disturbed;

        if (!placement_is_here(instance->placement) || instance->workload == NULL ||
            commits_find_trial(work->commits, instance->workload) != group)
            continue;
        work->examined++;
        item = examine_instance(work, instance);
        disturbed =
            lacks_dependency(work, instance->process) || is_app_starting(work, instance->workload);
        probes_examine(work, instance, disturbed, &item);
        if (item.why == WHY_READY || item.why == WHY_SIGNALLED)
            requests_examine(work, instance, disturbed, &item);
        ready = ready && evidence_result(&item) <= EVIDENCE_NOT_TRIED;
        if (instance->placement == PLACEMENT_WAITING)
            seen->stable_at = find_turn_time(work, group);
        commits_add_evidence(work->commits, view, &item);
    }
    /* What runs on other nodes matters only once this node has done its part. */
    for (size_t i = 0; ready && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->replicas == 0 || commits_find_trial(work->commits, w) != group)
            continue;
        item = examine_workload(work, group, w);
        commits_add_evidence(work->commits, view, &item);
    }
    if (ready) {
        seen->stable_at = mono_max(find_failover_time(work, group), find_known_time(work, group));
        seen->stable_at = mono_max(seen->stable_at, find_return_time(work, group));
    }
    seen->waits = turns_restart_timeout(work, group);
    seen->peers_trying = is_peer_trying(work, group);
    seen->peers_wait = seen->peers_trying;
    view_peer_timeouts(work, group, seen);
}

/* Whether an untried workload of @group runs here at last. */
static bool can_try_now(const struct work *work, const struct group *group)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        enum evidence_why why;

        if (!placement_is_here(instance->placement) || instance->workload == NULL ||
            instance->workload->cron ||
            commits_find_group(work->commits, instance->workload) != group)
            continue;
        why = examine_instance(work, instance).why;
        if (why != WHY_ELSEWHERE && why != WHY_SIGNALLED && why != WHY_NODE_AWAY)
            return true;
    }
    return false;
}

static void judge_group(struct work *work, struct group *group)
{
    struct commit_view view = {.group = group};

    if (group->phase == GROUP_UNTRIED && !group_is_checked(group) && can_try_now(work, group))
        commits_begin_trial(work->commits, group);
    if (!group_is_checked(group))
        return;
    serving_ask_listeners(work);
    view_workloads(work, &view);
    fit_view(work, &view);
    builds_view(work, &view);
    commits_evaluate(work->commits, &view);
}

static bool is_concerned(const struct work *work, const struct group *group)
{
    for (size_t i = 0; !work->unjudged.has_all && i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];

        if (instance->workload == NULL || !concern_has_instance(&work->unjudged, instance))
            continue;
        if (commits_find_group(work->commits, instance->workload) == group ||
            group_has(work->commits, group, instance->workload->app))
            return true;
    }
    return work->unjudged.has_all;
}

void work_judge(struct work *work)
{
    struct commits *commits = work->commits;

    /* Workloads that a shutdown stops say nothing about their revisions. */
    if (work->core->desired == NULL || work->shutdown.phase != SHUTDOWN_NONE)
        return;
    slow_start_publish(work);
    page_search_publish(work);
    for (struct group *g = commits->groups; g != NULL && commits_can_judge(commits); g = g->next)
        if (is_concerned(work, g))
            judge_group(work, g);
    serving_report_trouble(work);
    port_advice_report(work);
    writes_end_reports(work);
}
