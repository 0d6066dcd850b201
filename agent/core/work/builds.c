#include "agent/core/work/builds.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/gates.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/unicode.h"

#define SUBJECT "builds"

/* Reports the worst state; of equals the first, which is the one that is being made. */
static struct unbuilt_progress find_progress(const struct work *work, const struct desired *desired)
{
    static const int weight[] = {[PREREQUISITE_MET] = 0,
                                 [PREREQUISITE_UNKNOWN] = 1,
                                 [PREREQUISITE_INSTALLING] = 2,
                                 [PREREQUISITE_BLOCKED] = 3,
                                 [PREREQUISITE_FAILED] = 4};
    struct unbuilt_progress worst = {.state = PREREQUISITE_MET};

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        for (size_t k = 0; k < w->result_count; k++) {
            struct unbuilt_progress one = {.item = {.workload = w, .stage = VALUE_CULPRIT_BUILD},
                                           .key = w->results[k].key};

            if (!prerequisites_has_result(work, &w->results[k]))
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
    const char *good = work->commits->marks.good[0];

    assert(work->core->desired != NULL);
    if (releases_use_folder(work, NULL))
        return false;
    for (size_t i = 0; i < work->instance_count; i++)
        if (is_outdated(work->instances[i]))
            return false;
    return good[0] == '\0' || (strcmp(good, work->core->desired->commit) == 0 &&
                               work->commits->rollout.state != ROLLOUT_WAITING);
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
    list_results(work, work->commits->held.desired, list, &effect.count);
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
    struct unbuilt_progress lack = find_progress(work, work->core->desired);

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
        (work->commits->rollout.state != ROLLOUT_WAITING || progress.state == PREREQUISITE_BLOCKED);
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

/* A replica that moves to a node which is still building runs on here, however long that takes. */
static void extend_moves(struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct peer *peer;

        if (instance->placement != PLACEMENT_AWAY || instance->workload->result_count == 0)
            continue;
        peer = flock_find(work->flock, instance->moved_to);
        if (peer != NULL && (prerequisites_peer_installs(work, peer) ||
                             (flock_present(peer) && peer->commit.next[0] != '\0' &&
                              strcmp(peer->commit.commit, work->commits->own.commit) != 0)))
            instance->away_since = work->core->now;
    }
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
    uint64_t number = work->commits->held.number + work->core->desired_number;

    if (builds->number == number)
        return;
    builds->number = number;
    builds->failing = 0;
    prerequisites_update(work);
    releases_forget_failures(work);
    forget_failures(work, work->core->desired);
    forget_failures(work, work->commits->held.desired);
}

/* A blocked job counts when a try has ended, so that no retry is cut short. */
static bool is_overdue(struct builds *builds, struct work *work,
                       const struct unbuilt_progress *progress)
{
    bool blocked = progress->state == PREREQUISITE_BLOCKED;

    if (!blocked && progress->state != PREREQUISITE_FAILED)
        return false;
    if (builds->failing != progress->key) {
        builds->failing = progress->key;
        builds->failing_since = work->core->now;
        if (blocked)
            outbox_event(work->outbox, EFFECT_WARNING, SUBJECT,
                         "commit %.10s waits for this node, and fails if %d minutes of retries do "
                         "not help. To apply it without this node, run: agentctl drain %s",
                         unbuilt_commit(work->commits)->commit, UNBUILT_RETRY_MINUTES,
                         work->core->config.head.name);
    }
    return mono_diff(blocked ? work->installed_at : work->core->now, builds->failing_since) >=
           UNBUILT_RETRY_MINUTES * INT64_C(60000);
}

void builds_update(struct builds *builds, struct work *work)
{
    const struct desired *unbuilt = unbuilt_commit(work->commits);
    struct unbuilt_progress progress = {.state = PREREQUISITE_UNKNOWN};

    if (work->core->desired == NULL)
        return;
    follow_commits(builds, work);
    if (unbuilt != NULL)
        progress = find_progress(work, unbuilt);
    releases_update(work, progress.state == PREREQUISITE_MET ? unbuilt : NULL,
                    work->release_count > 0 && may_prune(work));
    if (unbuilt != NULL) {
        progress.runs_elsewhere =
            progress.item.workload != NULL &&
            trial_runs_on_peer(work, progress.item.workload->name, unbuilt->commit);
        if (progress.state == PREREQUISITE_MET)
            releases_find_progress(work, unbuilt, &progress);
        unbuilt_update(work->commits, &progress, is_overdue(builds, work, &progress));
        follow_commits(builds, work);
    }
    if (work->prerequisite_count > 0 || builds->sent != 0)
        send_results(builds, work);
    extend_moves(work);
    report_trouble(builds, work);
}

void builds_view(const struct work *work, struct commit_view *view)
{
    struct unbuilt_progress progress = find_progress(work, work->core->desired);

    if (unbuilt_peer_builds(work->commits, work->core->desired->commit))
        view->rollout.peers_trying = view->rollout.peers_wait = true; /* it may have the replicas */
    if (progress.state == PREREQUISITE_MET)
        releases_find_progress(work, work->core->desired, &progress);
    if (progress.state == PREREQUISITE_MET)
        return;
    progress.item.why = WHY_BUILDING;
    if (progress.state == PREREQUISITE_FAILED) {
        progress.item.why = WHY_BUILD_FAILED;
        progress.item.at = work->core->now;
    }
    commits_add_evidence(work->commits, view, &progress.item);
}
