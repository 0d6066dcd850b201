#include "agent/core/work/trial/serving.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/shorten.h"

#define CRASHES "failing/crashes"

/* ---- a workload that fits no node ---- */

static uint64_t bit_of(const char *workload)
{
    return UINT64_C(1) << hash64_string(workload) % 64;
}

/* Whether a node that is away or drained could run @w, if it ran nothing else. */
static bool fits_absent_node(const struct work *work, const struct desired_workload *w)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct peer *peer = &work->flock->peers[i];
        const struct place_node node = {.name = peer->head.name,
                                        .labels = peer->labels,
                                        .memory = (uint64_t)peer->facts.memory_mib << 20,
                                        .cpu_milli = peer->facts.cpus * 1000};

        if (peer->head.role != VALUE_ROLE_WITNESS && !flock_usable(work->flock, peer) &&
            place_eligible(w, &node) && place_fits(w, &node))
            return true;
    }
    return false;
}

/* The workload of @pending if no replica of it can run, whichever node returns; else NULL. One
 * that waits for its data is not placed by its manifest. */
static const struct desired_workload *find_unfit(const struct work *work,
                                                 const struct pending *pending)
{
    const struct desired_workload *w = desired_workload(work->core->desired, pending->workload);

    if (w == NULL || w->cron || pending->replicas < w->replicas || w->data_from != NULL)
        return NULL;
    for (uint32_t r = 0; r < w->replicas; r++)
        if (kept_binding(work, w, r) != NULL)
            return NULL;
    return fits_absent_node(work, w) ? NULL : w;
}

void serving_note_unfit(struct work *work)
{
    const struct placement *p = &work->placement;

    work->commits->unfit = 0;
    for (size_t i = 0; i < p->pending_count; i++)
        if (find_unfit(work, &p->pending[i]) != NULL)
            work->commits->unfit |= bit_of(p->pending[i].workload);
}

void serving_view_unfit(const struct work *work, struct commit_view *view)
{
    const struct commits *commits = work->commits;
    const struct placement *p = &work->placement;

    if (strcmp(commits->own.commit, commits->rollout.marks.good[0]) == 0 ||
        commits_is_proven_by_peer(commits, commits->own.commit))
        return;
    for (size_t i = 0; i < p->pending_count; i++) {
        const struct desired_workload *w = find_unfit(work, &p->pending[i]);
        struct evidence item = {.why = WHY_NO_FIT, .workload = w, .at = work->core->now};
        char text[2 * VALUE_REASON_MAX];

        /* A new workload takes nothing away, and its node may be about to join. */
        if (w == NULL || !commits_had(commits, w) || (commits->unfit & bit_of(w->name)) != 0)
            continue;
        snprintf(text, sizeof text, "%.63s fits no node: %s", w->name, p->pending[i].reason);
        utf8_shorten(item.text, sizeof item.text, text);
        commits_add_evidence(commits, view, &item);
    }
}

/* ---- a listener that only its own machine can reach ---- */

/* Whether the reverse proxy leads to a socket that the program of @w opens itself. */
static bool must_be_reachable(const struct work *work, const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;
    bool routed = w->listen == DESIRED_LISTEN_ALL;

    for (size_t i = 0; i < desired->route_count; i++)
        routed = routed || (desired->routes[i].workload != NULL &&
                            strcmp(desired->routes[i].workload, w->name) == 0);
    return routed && w->listen != DESIRED_LISTEN_LOCAL && !w->hand_over && w->pair == NULL;
}

void serving_ask_listeners(struct work *work)
{
    if (work->commits->rollout.state != ROLLOUT_WAITING)
        return;
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct desired_workload *w = work->instances[i]->workload;
        struct process *process = work->instances[i]->process;

        if (w == NULL || !must_be_reachable(work, w) || process->machine.state != SUPERVISE_READY ||
            process->judge_generation != w->generation || !commits_changed(work->commits, w))
            continue;
        if (mono_before(process->asked_at, process->machine.started_at))
            process->loopback = 0; /* that was about an earlier run */
        else if (mono_diff(work->core->now, process->asked_at) < SERVING_ASK_MS)
            continue;
        process->asked_at = work->core->now;
        for (uint8_t k = 0; k < process->port_count; k++)
            outbox_add(work->outbox, EFFECT_PORT)->port =
                (struct effect_port){process->name, w, process->ports[k].port};
    }
}

/* A program with several ports may keep some of them to itself. */
void serving_examine_listener(const struct work *work, const struct instance *instance,
                              struct evidence *item)
{
    const struct process *process = instance->process;
    uint32_t all = (uint32_t)((UINT64_C(1) << process->port_count) - 1);

    if (!must_be_reachable(work, instance->workload) || process->port_count == 0 ||
        (process->loopback & all) != all ||
        mono_before(process->asked_at, process->machine.started_at))
        return;
    item->why = WHY_LOOPBACK;
    item->at = work->core->now;
    snprintf(item->text, sizeof item->text,
             "%.45s listens on port %u only at loopback, which other machines cannot reach. Bind "
             "to $HOST, or set listen: local",
             instance->name, (unsigned)process->ports[0].port);
}

/* ---- crashes ---- */

/* A signal that somebody has sent is drift. */
static bool is_crash(const struct supervise *m, const struct node_event_instance *event)
{
    const struct supervise_exit *exit = &event->exit;

    if (m->state == SUPERVISE_STOPPING)
        return m->unhealthy;
    if (m->state != SUPERVISE_READY && m->state != SUPERVISE_RUNNING)
        return false;
    if (exit->kind == SUPERVISE_EXIT_SIGNAL)
        return exit->value != SIGHUP && exit->value != SIGINT && exit->value != SIGQUIT &&
               exit->value != SIGTERM && (exit->value != SIGKILL || event->starved);
    return exit->kind == SUPERVISE_EXIT_CODE && exit->value != 0;
}

/* A shorter run counts as a start that has failed, which the missing replica shows. */
void serving_exited(const struct work *work, const struct process *process,
                    const struct node_event_instance *event)
{
    const struct supervise *m = &process->machine;
    struct crash_tally *crashes = &process->instance->crashes;
    int64_t run_ms = mono_diff(work->core->now, m->started_at);

    if (process != process->instance->process || !is_crash(m, event) || run_ms < TRIAL_WATCH_MS)
        return;
    if (crashes->generation != process->judge_generation || run_ms >= SERVING_RUN_MAX_MS)
        *crashes = (struct crash_tally){.generation = process->judge_generation};
    crashes->count++;
}

static bool keeps_crashing(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;

    return instance->crashes.count >= SERVING_CRASHES && w != NULL && !w->cron &&
           instance->crashes.generation == w->generation &&
           mono_diff(work->core->now, instance->process->machine.started_at) < SERVING_RUN_MAX_MS;
}

void serving_report_crashes(struct work *work)
{
    const struct instance *found = NULL;
    char what[VALUE_REASON_MAX];

    for (size_t i = 0; found == NULL && i < work->instance_count; i++)
        if (keeps_crashing(work, work->instances[i]))
            found = work->instances[i];
    if (found == NULL && !work->reports_crashes)
        return;
    work->reports_crashes = found != NULL;
    if (found != NULL)
        snprintf(what, sizeof what, "%.45s keeps crashing; see agentctl logs -p %.45s", found->name,
                 found->name);
    flock_trouble(work->flock, &(struct node_event_trouble){.subject = CRASHES,
                                                            .what = found != NULL ? what : NULL});
}
