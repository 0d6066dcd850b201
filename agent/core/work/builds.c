#include "agent/core/work/builds.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/gates/gates.h"
#include "agent/core/flock/waits.h"
#include "agent/core/work/one_off.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/unicode.h"

#define SUBJECT "builds"

struct builds {
    uint64_t number; /* changes with the running state and with the plans */
    uint64_t sent;   /* hash of the last EFFECT_BUILDS; 0: it had no results, or there was none */
    bool troubled;
};

const struct desired *builds_find_plan(const struct group *group)
{
    return group->state > CANDIDATE_WAITING ? gates_plan(group) : NULL;
}

bool builds_concern(const struct work *work, const struct group *group,
                    const struct desired_workload *w)
{
    if (group->phase == GROUP_AT_GATE)
        return gates_changes(work->commits, group, w);
    return group_has(work->commits, group, w->app) || commits_find_group(work->commits, w) == group;
}

/* The image of a stopped workload holds up only the commit that brings it. So an app can be stopped
 * although a node lacks its image. */
static bool is_awaited(const struct work *work, const struct desired_workload *w,
                       const struct desired_result *result)
{
    const struct desired_workload *applied;

    if (!prerequisites_has_result(work, result))
        return false;
    if (w->cron || w->replicas > 0)
        return true;
    applied = desired_workload(work->core->desired, w->name);
    for (size_t i = 0; applied != NULL && i < applied->result_count; i++)
        if (applied->results[i].key == result->key)
            return false;
    return true;
}

/* Reports the worst state; of equals the first, which is the one that is being made. Without a
 * @group, all workloads count. */
static struct unbuilt_progress find_progress(const struct work *work, const struct desired *desired,
                                             const struct group *group)
{
    static const int weight[] = {[PREREQUISITE_MET] = 0,
                                 [PREREQUISITE_UNKNOWN] = 1,
                                 [PREREQUISITE_INSTALLING] = 2,
                                 [PREREQUISITE_BLOCKED] = 3,
                                 [PREREQUISITE_FAILED] = 4};
    struct unbuilt_progress worst = {.state = PREREQUISITE_MET};

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->result_count == 0 || (group != NULL && !builds_concern(work, group, w)))
            continue;
        for (size_t k = 0; k < w->result_count; k++) {
            struct unbuilt_progress one = {.item = {.workload = w, .stage = VALUE_CULPRIT_BUILD},
                                           .key = w->results[k].key};

            if (!is_awaited(work, w, &w->results[k]))
                continue;
            one.state = prerequisites_check_result(work, &w->results[k], one.item.text,
                                                   sizeof one.item.text);
            if (one.state == PREREQUISITE_INSTALLING &&
                prerequisites_check_tools(work, &w->results[k], one.item.text,
                                          sizeof one.item.text) == PREREQUISITE_UNKNOWN)
                snprintf(one.item.text, sizeof one.item.text, "checking the packages for %s",
                         w->name);
            if (weight[one.state] > weight[worst.state])
                worst = one;
        }
    }
    return worst;
}

/* ---- what to make ---- */

/* Whether the process of @instance may use a result that the applied commit does not name. */
static bool is_outdated(const struct instance *instance)
{
    const struct process *process = instance->process;
    const struct desired_workload *w = instance->workload;

    if (instance->next != NULL)
        return true;
    if (!supervise_alive(&process->machine))
        return false;
    if (w == NULL || !placement_is_here(instance->placement))
        return true;
    if (process->judge_generation != 0)
        return process->judge_generation != w->generation;
    return w->cron || process->machine.run_generation != process->rendering.generation;
}

static bool may_prune(const struct work *work)
{
    assert(work->core->desired != NULL);
    if (releases_use_folder(work, NULL) || one_offs_use_folder(work, NULL))
        return false;
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        if (group->state == CANDIDATE_WAITING) /* it may have been built before a restart */
            return false;
    for (size_t i = 0; i < work->instance_count; i++)
        if (is_outdated(work->instances[i]))
            return false;
    return work->commits->fallback == NULL || !commits_on_trial(work->commits);
}

/* A result that is not checked yet waits for that, which also ends the delay after a failure. */
static bool may_start(const struct work *work, const struct desired_result *result)
{
    char discarded[VALUE_REASON_MAX];

    return prerequisites_check_result(work, result, discarded, sizeof discarded) !=
               PREREQUISITE_UNKNOWN &&
           prerequisites_check_tools(work, result, discarded, sizeof discarded) == PREREQUISITE_MET;
}

static void list_results(const struct work *work, const struct desired *desired,
                         struct effect_result *list, size_t *count)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        for (size_t k = 0; k < w->result_count; k++) {
            const struct desired_result *result = &w->results[k];
            size_t at = 0;

            while (at < *count && list[at].result->key != result->key)
                at++;
            if (at < *count || !prerequisites_has_result(work, result))
                continue;
            list[(*count)++] =
                (struct effect_result){result, w->name, may_start(work, result), desired};
        }
    }
}

static void send_results(struct builds *builds, struct work *work)
{
    struct effect_result *list =
        outbox_alloc(work->outbox, (work->prerequisite_count + 1) * sizeof *list);
    struct effect_builds effect = {.items = list};
    uint64_t hash = 0;

    if (list == NULL)
        return;
    list_results(work, work->core->desired, list, &effect.count);
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        list_results(work, builds_find_plan(group), list, &effect.count);
    effect.may_prune = may_prune(work);
    for (size_t i = 0; i < effect.count; i++)
        hash = hash64_mix(hash64_mix(hash, list[i].result->key), list[i].may_start);
    if (effect.count > 0 || (builds->sent != 0 && !effect.may_prune))
        hash = hash64_mix(hash64_mix(hash, builds->number), effect.may_prune) | 1;
    if (hash == builds->sent)
        return;
    builds->sent = hash;
    outbox_add(work->outbox, EFFECT_BUILDS)->builds = effect;
}

/* ---- what to report ---- */

/* The first result of the applied commit that is missing here, or else the first release step. */
static struct unbuilt_progress find_lack(const struct work *work)
{
    struct unbuilt_progress lack = find_progress(work, work->core->desired, NULL);

    for (size_t i = 0; lack.state == PREREQUISITE_MET && i < work->instance_count; i++) {
        if (!placement_is_here(work->instances[i]->placement))
            continue;
        lack.item.workload = work->instances[i]->workload;
        lack.state =
            releases_check(work, lack.item.workload, lack.item.text, sizeof lack.item.text);
    }
    return lack;
}

/* A node that lacks a result of a commit that is past its probation cannot take over from another
 * one. That happens on a new card and after a Debian upgrade. */
static void report_trouble(struct builds *builds, struct work *work)
{
    struct unbuilt_progress progress = find_lack(work);
    bool troubled =
        progress.state != PREREQUISITE_MET && progress.state != PREREQUISITE_UNKNOWN &&
        (!commits_awaits_verdict(work->commits) || progress.state == PREREQUISITE_BLOCKED);
    char what[VALUE_REASON_MAX];

    if (!troubled && !builds->troubled)
        return;
    builds->troubled = troubled;
    if (troubled)
        snprintf(what, sizeof what, "cannot run %.30s yet: %.*s", progress.item.workload->name,
                 (int)utf8_prefix(progress.item.text, strlen(progress.item.text), 110),
                 progress.item.text);
    flock_trouble(work->flock,
                  &(struct node_event_trouble){.subject = SUBJECT, .what = troubled ? what : NULL});
}

/* The cause may have been an index that was down, so every new commit gets a try of its own. */
static void forget_failures(struct work *work, const struct desired *desired)
{
    char discarded[VALUE_REASON_MAX];

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        for (size_t k = 0; k < desired->workloads[i].result_count; k++) {
            const struct desired_result *result = &desired->workloads[i].results[k];

            if (prerequisites_check_result(work, result, discarded, sizeof discarded) ==
                PREREQUISITE_FAILED)
                work_prerequisite(work, &(struct prerequisite){.key = result->key});
        }
}

static void follow_commits(struct builds *builds, struct work *work)
{
    uint64_t number = work->core->desired_number;

    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        if (builds_find_plan(group) != NULL)
            number = hash64_mix(number + group->number, group->gate.plan->recipe->key);
    if (builds->number == number)
        return;
    builds->number = number;
    prerequisites_update(work);
    releases_forget_failures(work);
    forget_failures(work, work->core->desired);
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        forget_failures(work, builds_find_plan(group));
}

/* A blocked job counts when a try has ended, so that no retry is cut short. */
static bool is_overdue(struct work *work, struct group *group,
                       const struct unbuilt_progress *progress)
{
    bool blocked = progress->state == PREREQUISITE_BLOCKED;

    if (!blocked && progress->state != PREREQUISITE_FAILED)
        return false;
    if (group->gate.failing != progress->key) {
        group->gate.failing = progress->key;
        group->gate.failing_since = work->core->now;
        if (blocked)
            outbox_event(work->outbox, EFFECT_WARNING, SUBJECT,
                         "commit %.10s waits for this node, and fails if %d minutes of retries do "
                         "not help. To apply it without this node, run: agentctl drain %s",
                         group->commit, UNBUILT_RETRY_MINUTES, work->core->config.head.name);
    }
    return mono_diff(blocked ? work->installed_at : work->core->now, group->gate.failing_since) >=
           UNBUILT_RETRY_MINUTES * INT64_C(60000);
}

static void update_gate(struct work *work, struct group *group)
{
    struct unbuilt_progress progress = find_progress(work, gates_plan(group), group);
    bool awaits_packages =
        progress.item.workload != NULL && prerequisites_awaits_tools(work, progress.item.workload);

    progress.runs_elsewhere =
        progress.item.workload != NULL && trial_runs_on_peer(work, progress.item.workload, group);
    if (progress.state == PREREQUISITE_MET) {
        releases_find_progress(work, group, &progress);
        awaits_packages = progress.item.workload != NULL &&
                          prerequisites_awaits_packages(work, progress.item.workload);
    }
    waits_set(work->flock, group->commit, awaits_packages ? VALUE_WAIT_PACKAGES : VALUE_WAIT_NONE);
    unbuilt_update(work->commits, group, &progress, is_overdue(work, group, &progress));
}

void builds_update(struct work *work)
{
    struct commits *commits = work->commits;
    struct builds *builds = work->builds;

    if (work->core->desired == NULL || commits_are_stale(commits))
        return;
    if (builds == NULL)
        builds = work->builds = calloc(1, sizeof *builds);
    if (builds == NULL) {
        work->outbox->no_memory = true;
        return;
    }
    follow_commits(builds, work);
    for (struct group *g = commits->groups; g != NULL; g = g->next)
        g->gate.has_builds = unbuilt_is_waiting(g) &&
                             find_progress(work, gates_plan(g), g).state == PREREQUISITE_MET;
    releases_update(work, releases_exist(work) && may_prune(work));
    for (struct group *g = commits->groups; g != NULL && !commits_are_stale(commits); g = g->next)
        if (unbuilt_is_waiting(g))
            update_gate(work, g);
    if (commits_are_stale(commits)) /* this is called again, once the groups have followed */
        return;
    if (work->prerequisite_count > 0 || builds->sent != 0)
        send_results(builds, work);
    report_trouble(builds, work);
}

void builds_view(const struct work *work, struct commit_view *view)
{
    struct unbuilt_progress progress = find_progress(work, work->core->desired, view->group);

    if (unbuilt_peer_builds(work->commits, view->group))
        view->rollout.peers_trying = view->rollout.peers_wait = true; /* it may have the replicas */
    if (progress.state == PREREQUISITE_MET)
        releases_find_progress(work, view->group, &progress);
    if (progress.state == PREREQUISITE_MET)
        return;
    progress.item.why = WHY_BUILDING;
    if (progress.state == PREREQUISITE_FAILED) {
        progress.item.why = WHY_BUILD_FAILED;
        progress.item.at = work->core->now;
    }
    commits_add_evidence(work->commits, view, &progress.item);
}
