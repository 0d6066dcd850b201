/* How the instances that a commit changed are doing while it is on probation. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "agent/core/commit/gates.h"
#include "agent/core/work/builds.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/fit.h"
#include "agent/core/work/trial/requests.h"
#include "agent/core/work/trial/serving.h"
#include "agent/core/work/trial/trial.h"
#include "agent/core/work/turns.h"
#include "proto/base/earlier.h"

/* ---- exits ---- */

struct survey {
    bool served;   /* a replica is ready on a peer that has applied the surveyed commit */
    bool placed;   /* a process runs or has run, and is not just leaving its node */
    bool tried;    /* the same, on a node that has applied this commit */
    bool passed;   /* the same, and that peer has found the commit ready */
    bool starting; /* a process runs that is not ready yet */
    bool outdated; /* a process serves while its next version is not ready */
};

static struct survey survey_commit(const struct work *work, const char *workload,
                                   const char *commit)
{
    struct survey survey = {0};
    char prefix[RECORD_KEY_MAX];
    struct value_instance value;
    struct records_walk walk;
    const struct peer *peer;

    snprintf(prefix, sizeof prefix, "instance/%.100s.", workload);
    walk = records_walk(work->flock->records, NODE_NONE, prefix);
    while ((peer = instance_next_record(work, &walk, &value)) != NULL) {
        const char *name = walk.record.key + strlen("instance/");
        const struct instance *own = instance_find(work, name);
        uint32_t replica = (uint32_t)strtoul(strrchr(name, '.') + 1, NULL, 10);
        bool has_commit = !peer->self && strcmp(peer->commit.commit, commit) == 0;
        bool placed = value.state != VALUE_WAITING &&
                      (peer->self ? own != NULL && placement_is_here(own->placement)
                                  : !placement_is_elsewhere(work, workload, replica, peer));

        survey.placed |= placed;
        survey.tried |=
            placed && (peer->self || strcmp(peer->commit.commit, work->commits->own.commit) == 0);
        survey.passed |= placed && has_commit &&
                         (peer->commit.health == VALUE_HEALTH_READY || commits_peer_proven(peer));
        survey.served |= has_commit && value.state == VALUE_READY;
        survey.starting |= value.state == VALUE_STARTING || value.state == VALUE_RUNNING;
        survey.outdated |= outdated_read(work, peer, name, &value);
    }
    return survey;
}

static struct survey survey_workload(const struct work *work, const char *name)
{
    return survey_commit(work, name, work->commits->own.commit);
}

bool trial_runs_on_peer(const struct work *work, const char *name, const char *commit)
{
    return survey_commit(work, name, commit).served;
}

bool trial_is_outdated(const struct work *work, const struct desired_workload *w)
{
    const struct commit_row *ahead = work->commits->ahead, *next = work->commits->choice.prepare;

    return ahead != NULL && next != NULL && w->pair == NULL && standing_differs(next->desired, w) &&
           trial_runs_on_peer(work, w->name, ahead->id);
}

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
    const struct desired *desired = work->core->desired;
    bool installing = false;

    for (size_t i = 0; i < work->flock->peer_count; i++)
        installing = installing || prerequisites_peer_installs(work, &work->flock->peers[i]);
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];
        if (other != w && !other->cron && other->replicas > 0 && strcmp(other->app, w->app) == 0 &&
            !work_ready(work, other->name) &&
            ((installing && (other->packages != NULL || other->result_count > 0)) ||
             survey_workload(work, other->name).starting))
            return true;
    }
    return false;
}

static int64_t wall_at(const struct work *work, mono_t time)
{
    return work->core->wall - mono_diff(work->core->now, time) / 1000;
}

/* The exits of @instance that count against the applied commit; NULL: none. */
static const struct exit_tally *find_exits(const struct work *work, const struct instance *instance)
{
    const struct exit_tally *exits = &instance->exits;

    return exits->count > 0 && exits->desired_number == work->core->desired_number ? exits : NULL;
}

void trial_exited(const struct work *work, const struct process *process,
                  const struct supervise_exit *exit)
{
    struct instance *instance = process->instance;
    const struct desired_workload *w = instance->workload;
    const struct supervise *m = &process->machine;

    if (w == NULL || !w->fail_early || work->commits->rollout.state != ROLLOUT_WAITING ||
        process->judge_generation != w->generation || exit->kind == SUPERVISE_EXIT_LEASE ||
        (m->state == SUPERVISE_STOPPING && !m->unhealthy))
        return;
    if (lacks_dependency(work, process)) {
        instance->exits.count = 0;
        return;
    }
    if (is_app_starting(work, w))
        return;
    if (find_exits(work, instance) == NULL)
        instance->exits = (struct exit_tally){.desired_number = work->core->desired_number,
                                              .first = work->core->now,
                                              .since = m->pid != 0 ? wall_at(work, m->started_at)
                                                                   : work->core->wall};
    instance->exits.count++;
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

    if (exits == NULL || supervise_alive(&process->machine) || lacks_dependency(work, process) ||
        (exits->count < TRIAL_EXITS && !has_failed_for_good(process)))
        return (mono_t){0};
    return mono_add(exits->first, TRIAL_EXITS_MS);
}

/* ---- readiness ---- */

/* A standby does not count, however long its copy takes. If the document keeps it from running, the
 * primary stays outdated. */
static bool is_ready(const struct work *work, const struct instance *instance)
{
    const struct supervise *m = &instance->process->machine;
    const struct pair_copy *copy = pairs_find(work, instance->workload);

    if (copy != NULL)
        return copy->machine.mark.role == PAIR_ROLE_STANDBY ||
               copy->machine.mark.role == PAIR_ROLE_DAMAGED ||
               (copy->machine.wants.serves && !instance->unprovided &&
                m->run_generation == instance->process->rendering.generation);
    if (m->policy.needs_lease && !m->leased) /* another node runs it, or will */
        return true;
    if (instance->workload->fail_early && has_failed_for_good(instance->process))
        return false;
    return m->run_generation == instance->process->wished && !instance->unprovided &&
           instance->placement == PLACEMENT_HERE &&
           (m->state == SUPERVISE_READY || (m->state == SUPERVISE_COMPLETED && !supervise_left(m)));
}

/* Without a probe, or after an exit, only time shows that a ready process keeps running. */
static mono_t find_stable_time(const struct work *work, const struct instance *instance)
{
    const struct supervise *m = &instance->process->machine;
    int64_t timeout_ms = work->commits->rollout.timeout_ms;

    if (!instance->workload->fail_early || m->state != SUPERVISE_READY ||
        (m->policy.probed && find_exits(work, instance) == NULL))
        return (mono_t){0};
    return mono_add(m->started_at, timeout_ms < TRIAL_WATCH_MS ? timeout_ms : TRIAL_WATCH_MS);
}

/* Whether the commit is good only after a node has tried @w. */
static bool is_strict(const struct work *work, const struct desired_workload *w)
{
    return w->fail_early && w->replicas > 0 && commits_changed(work->commits, w);
}

static bool has_strict_workload(const struct work *work)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++)
        if (is_strict(work, &desired->workloads[i]))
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
static mono_t find_failover_time(const struct work *work)
{
    const struct desired *desired = work->core->desired;
    int64_t wait_ms = (int64_t)desired->hold_down_s * 1000 + TRIAL_WATCH_MS;
    mono_t until = find_time_after_peers(work, false, wait_ms);

    for (size_t i = 0; !mono_reached(work->core->now, until) && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        if (is_strict(work, w) && work_pending(work, w->name) == NULL &&
            !survey_workload(work, w->name).placed)
            return until;
    }
    return (mono_t){0};
}

/* When all nodes know of the newest member, to which a changed replica may have moved. A node that
 * does not know it yet would not wait for its verdict. 0 ms: no such workload has changed. */
static mono_t find_known_time(const struct work *work)
{
    mono_t until = find_time_after_peers(work, true, GATES_KNOWN_MS);

    return mono_before(work->core->now, until) && has_strict_workload(work) ? until : (mono_t){0};
}

/* A canary that only waits for other nodes counts as ready (probation.c). But its turn may merely
 * be late, until the replicas of an absent node run elsewhere. Returns when that is over. */
static mono_t find_turn_time(const struct work *work)
{
    return mono_add(work->desired_at, (int64_t)work->core->desired->hold_down_s * 1000 +
                                          work->commits->rollout.timeout_ms);
}

/* Whether a peer may still find that the commit fails. It has a deadline of its own, which can be
 * later than this node's: it may have restarted, or got the commit late. A peer that tries another
 * commit counts too, because it has not finished with this one. */
static bool is_peer_trying(const struct work *work)
{
    bool trying = false;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        trying = trying ||
                 (!peer->self && flock_present(peer) && peer->commit.health == VALUE_HEALTH_TRYING);
    }
    return trying && has_strict_workload(work);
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
static void view_peer_timeouts(const struct work *work, struct rollout_view *seen)
{
    const char *commit = work->commits->own.commit;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        if (peer->self || peer->head.role == VALUE_ROLE_WITNESS || !flock_present(peer) ||
            strcmp(peer->commit.commit, commit) != 0)
            continue;
        if (turn_awaited(work, peer) || prerequisites_peer_installs(work, peer))
            seen->peers_wait = true;
        else if (peer->commit.health == VALUE_HEALTH_TRYING)
            seen->peers_timed |= UINT64_C(1) << (i % 64);
    }
}

/* ---- descriptions ---- */

static const char *describe_start(const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    if (process->machine.state == SUPERVISE_STARTING && w->pre_start.command != NULL)
        return "runs its preStart hook";
    if (process->machine.state == SUPERVISE_STARTING)
        return "is being started";
    if (process->machine.state != SUPERVISE_RUNNING)
        return "";
    if (w->startup.kind != DESIRED_PROBE_NONE && !process->health.started)
        return "waits for its startup probe to pass";
    return w->readiness.kind != DESIRED_PROBE_NONE ? "waits for its readiness probe to pass"
                                                   : "is starting";
}

const char *trial_describe_next(const struct instance *instance)
{
    const struct process *newest = instance_newest(instance);

    if (instance->workload == NULL || instance->workload->cron)
        return NULL;
    if (newest != instance->process)
        return describe_start(newest)[0] != '\0' ? describe_start(newest) : "is starting";
    if (instance->placement == PLACEMENT_WAITING)
        return "waits for its turn";
    return instance->placement == PLACEMENT_RENEWING &&
                   newest->machine.run_generation != newest->rendering.generation
               ? "waits for an earlier process to stop"
               : NULL;
}

void trial_describe(const struct instance *instance, char text[VALUE_REASON_MAX])
{
    const char *next = trial_describe_next(instance);

    if (next != NULL)
        snprintf(text, VALUE_REASON_MAX, EARLIER_NEXT_VERSION "%s", next);
    else if (instance->workload != NULL && !instance->workload->cron)
        snprintf(text, VALUE_REASON_MAX, "%s", describe_start(instance->process));
}

/* Why the standby of a pair's primary does not run, which the primary waits for; "": not known. */
static const char *describe_standby(const struct work *work, const struct instance *instance,
                                    char text[VALUE_REASON_MAX])
{
    const struct pair_copy *copy = pairs_find(work, instance->workload);
    const struct peer *peer =
        copy != NULL ? flock_find(work->flock, copy->machine.peer.node) : NULL;
    struct value_pair standby;

    if (peer == NULL || !pairs_read(work, peer, copy->workload, &standby) ||
        standby.role != PAIR_ROLE_STANDBY || standby.detail[0] == '\0')
        return "";
    snprintf(text, VALUE_REASON_MAX, "its standby %.140s", standby.detail);
    return text;
}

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
    char standby[VALUE_REASON_MAX];
    size_t used;

    if (reason[0] == '\0' && process == instance->process && instance->next_reason[0] != '\0')
        reason = instance->published.reason;
    if (reason[0] == '\0')
        reason = describe_standby(work, instance, standby);
    if (reason[0] == '\0' && has_run &&
        process->before_generation == process->machine.run_generation)
        reason = process->before;
    if (reason[0] == '\0')
        reason = instance->placement == PLACEMENT_WAITING ? "waits for its turn"
                                                          : describe_start(process);
    if (keeps_exiting && exits->count > 1)
        snprintf(item->text, sizeof item->text, "%.60s on %.30s failed %u times", instance->name,
                 node, exits->count);
    else if (keeps_exiting)
        snprintf(item->text, sizeof item->text, "%.60s on %.30s failed", instance->name, node);
    else
        snprintf(item->text, sizeof item->text, "%.60s on %.30s is not ready after %lld s",
                 instance->name, node, (long long)work->commits->rollout.timeout_ms / 1000);
    used = strlen(item->text);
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
    installing = prerequisites_delay(work, instance) || is_preparing(instance);
    item.at = find_failure_time(work, instance);
    if (item.at.ms != 0)
        item.why = WHY_EXITED;
    else if (is_blocked(work, instance))
        item.why = installing ? WHY_DEPENDENCY_INSTALLS : WHY_DEPENDENCY;
    else
        item.why = installing ? WHY_INSTALLING : WHY_STARTING;
    item.since = instance->placed_at;
    if (instance->workload->packages != NULL)
        item.since = mono_max(item.since, work->installed_at);
    describe_unready(work, instance, &item);
    if (item.why == WHY_STARTING)
        serving_examine_listener(work, instance, &item);
    return item;
}

/* Only the commit that changes a workload waits for its node. If later commits waited too, one
 * rollback could undo all pushes of the days for which a node is off. */
static bool is_awaited(const struct work *work, const struct desired_workload *w)
{
    return is_strict(work, w) && commits_just_changed(work->commits, w) &&
           !apps_is_untried(work->commits, w);
}

static struct evidence examine_workload(const struct work *work, const struct desired_workload *w)
{
    struct survey survey = survey_workload(work, w->name);
    struct evidence item = {.why = survey.passed ? WHY_ELSEWHERE : WHY_UNREADY, .workload = w};

    if (!survey.tried)
        item.why = is_awaited(work, w) ? WHY_NODE_AWAITED : WHY_NODE_AWAY;
    return item;
}

static void view_workloads(const struct work *work, struct commit_view *view)
{
    const struct desired *desired = work->core->desired;
    struct rollout_view *seen = &view->rollout;
    struct evidence item;
    bool ready = true;

    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];

        if (!placement_is_here(instance->placement) || instance->workload == NULL ||
            !commits_changed(work->commits, instance->workload))
            continue;
        item = examine_instance(work, instance);
        if (item.why == WHY_READY || item.why == WHY_SIGNALLED)
            requests_examine(work, instance,
                             lacks_dependency(work, instance->process) ||
                                 is_app_starting(work, instance->workload),
                             &item);
        ready = ready && evidence_result(&item) <= EVIDENCE_NOT_TRIED;
        if (instance->placement == PLACEMENT_WAITING)
            seen->stable_at = find_turn_time(work);
        commits_add_evidence(work->commits, view, &item);
    }
    /* What runs on other nodes matters only once this node has done its part. */
    for (size_t i = 0; ready && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->replicas == 0 || !commits_changed(work->commits, w))
            continue;
        item = examine_workload(work, w);
        commits_add_evidence(work->commits, view, &item);
    }
    if (ready)
        seen->stable_at = mono_max(find_failover_time(work), find_known_time(work));
    seen->waits = turns_restart_timeout(work);
    seen->peers_trying = is_peer_trying(work);
    seen->peers_wait = seen->peers_trying;
    view_peer_timeouts(work, seen);
}

/* Whether an untried workload runs here at last. */
static bool can_try_now(const struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        enum evidence_why why;

        if (!placement_is_here(instance->placement) || instance->workload == NULL ||
            !apps_is_untried(work->commits, instance->workload))
            continue;
        why = examine_instance(work, instance).why;
        if (why != WHY_ELSEWHERE && why != WHY_SIGNALLED && why != WHY_NODE_AWAY)
            return true;
    }
    return false;
}

void work_judge(struct work *work)
{
    struct commits *commits = work->commits;
    bool on_trial = commits_on_trial(commits);
    struct commit_view view = {0};

    /* Workloads that a shutdown stops say nothing about the commit. */
    if (work->core->desired != NULL && work->shutdown.phase == SHUTDOWN_NONE) {
        if (!on_trial && strcmp(commits->own.commit, commits->marks.good[0]) == 0) {
            fit_note_good(work);
            on_trial = can_try_now(work);
            if (on_trial)
                commits_reopen(commits);
        }
        if (on_trial) {
            serving_ask_listeners(work);
            view_workloads(work, &view);
            fit_view(work, &view);
            builds_view(work, &view);
            commits_evaluate(commits, &view);
        }
        serving_report_trouble(work);
    }
}
