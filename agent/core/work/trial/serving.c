#include "agent/core/work/trial/serving.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/shorten.h"

#define TROUBLE "failing/replica"

/* ---- a workload that fits no node ---- */

static uint64_t bit_of(const char *workload)
{
    return UINT64_C(1) << hash64_string(workload) % 64;
}

static struct place_node make_empty_node(const struct peer *peer)
{
    return (struct place_node){.name = peer->head.name,
                               .labels = peer->labels,
                               .memory = (uint64_t)peer->facts.memory_mib << 20,
                               .cpu_milli = peer->facts.cpus * 1000};
}

/* Whether a node could run @w, if it ran nothing else: a @usable one, or one away or drained. */
static bool fits_empty_node(const struct work *work, const struct desired_workload *w, bool usable)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct peer *peer = &work->flock->peers[i];
        const struct place_node node = make_empty_node(peer);

        if (peer->head.role != VALUE_ROLE_WITNESS && flock_usable(work->flock, peer) == usable &&
            place_eligible(w, &node) && place_fits(w, &node))
            return true;
    }
    return false;
}

/* Whether cluster.yaml lists a node that has not joined yet, and whose labels suit @w. */
static bool fits_future_node(const struct work *work, const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->node_count; i++) {
        const struct desired_node *node = &desired->nodes[i];
        bool has_joined = false;

        for (size_t k = 0; k < work->flock->peer_count; k++)
            has_joined = has_joined || strcmp(work->flock->peers[k].head.name, node->name) == 0;
        if (!has_joined && desired_selects(w, node->name, &node->labels))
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
    return fits_empty_node(work, w, false) ? NULL : w;
}

void serving_note_unfit(struct work *work)
{
    const struct placement *p = &work->placement;

    work->commits->unfit = 0;
    for (size_t i = 0; i < p->pending_count; i++)
        if (find_unfit(work, &p->pending[i]) != NULL)
            work->commits->unfit |= bit_of(p->pending[i].workload);
}

/* Whether @w requests more memory or CPU than it did in @before. */
static bool has_grown(const struct desired *before, const struct desired_workload *w)
{
    const struct desired_workload *old = desired_workload(before, w->name);

    if (old == NULL || w->replicas > old->replicas)
        return w->replicas > 0 && (w->memory_request > 0 || w->cpu_request_milli > 0);
    return w->replicas > 0 && (w->memory_request > old->memory_request ||
                               w->cpu_request_milli > old->cpu_request_milli);
}

/* The workload that is at fault if @w has no place: the largest of those that have grown, if @w
 * only lacks room and has not grown itself. Otherwise @w. */
static const struct desired_workload *find_at_fault(const struct work *work,
                                                    const struct desired *before,
                                                    const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;
    const struct desired_workload *largest = NULL;

    if (has_grown(before, w) || !fits_empty_node(work, w, true))
        return w;
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        if (has_grown(before, other) &&
            (largest == NULL || other->memory_request > largest->memory_request))
            largest = other;
    }
    return largest != NULL ? largest : w;
}

/* A replica is placed with its data whatever it requests, so it is never pending for that. */
static void view_outgrown(const struct work *work, const struct desired_workload *w,
                          struct commit_view *view)
{
    const struct desired *before = commits_find_before(work->commits, w);

    if (before == NULL || w->cron || !has_grown(before, w))
        return;
    for (uint32_t r = 0; r < w->replicas; r++) {
        const struct data_claim *claim = kept_binding(work, w, r);
        const struct peer *peer = claim != NULL ? flock_find(work->flock, claim->node) : NULL;
        struct evidence item = {.why = WHY_NO_FIT, .workload = w, .at = work->core->now};
        struct place_node node;
        char text[2 * VALUE_REASON_MAX];

        if (peer == NULL)
            continue;
        node = make_empty_node(peer);
        if (place_fits(w, &node))
            continue;
        snprintf(text, sizeof text,
                 "%.63s does not fit %.63s, which has its data: it requests more than that node's "
                 "%u MiB or %u cores",
                 w->name, node.name, (unsigned)peer->facts.memory_mib, (unsigned)peer->facts.cpus);
        utf8_shorten(item.text, sizeof item.text, text);
        commits_add_evidence(work->commits, view, &item);
        return;
    }
}

void serving_view_unfit(const struct work *work, struct commit_view *view)
{
    const struct commits *commits = work->commits;
    const struct placement *p = &work->placement;

    for (size_t i = 0; i < work->core->desired->workload_count; i++)
        view_outgrown(work, &work->core->desired->workloads[i], view);
    for (size_t i = 0; i < p->pending_count; i++) {
        const struct desired_workload *w = find_unfit(work, &p->pending[i]);
        const struct desired *before = w != NULL ? commits_find_before(commits, w) : NULL;
        struct evidence item = {.why = WHY_NO_FIT, .workload = w, .at = work->core->now};
        char text[2 * VALUE_REASON_MAX];

        /* A new workload takes nothing away, so it may wait for a node that is about to join. */
        if (before == NULL || (commits->unfit & bit_of(w->name)) != 0 ||
            (desired_workload(before, w->name) == NULL && fits_future_node(work, w)))
            continue;
        if (desired_workload(before, w->name) ==
            NULL) /* gossip may still bring the news of such a node */
            item.at = mono_add(work->desired_at, TRIAL_KNOWN_MS);
        item.workload = find_at_fault(work, before, w);
        if (item.workload == w)
            snprintf(text, sizeof text, "%.63s fits no node: %s", w->name, p->pending[i].reason);
        else
            snprintf(text, sizeof text, "the requests of %.63s leave no room for %.63s",
                     item.workload->name, w->name);
        utf8_shorten(item.text, sizeof item.text, text);
        commits_add_evidence(commits, view, &item);
    }
}

/* ---- a listener that the reverse proxy cannot reach ---- */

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

static bool has_answer(const struct process *process)
{
    return process->port_count > 0 && !mono_before(process->asked_at, process->machine.started_at);
}

static void ask_listeners(struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    const struct supervise *m = &process->machine;
    mono_t last = mono_max(process->asked_at, m->started_at);
    bool is_new = m->state == SUPERVISE_READY && mono_before(process->asked_at, m->since);

    if ((m->state != SUPERVISE_READY && m->state != SUPERVISE_RUNNING) ||
        process->judge_generation != w->generation ||
        (!is_new && mono_diff(work->core->now, last) < SERVING_ASK_MS))
        return;
    if (!has_answer(process))
        process->loopback = 0; /* that was about an earlier run */
    process->asked_at = work->core->now;
    for (uint8_t k = 0; k < process->port_count; k++)
        outbox_add(work->outbox, EFFECT_PORT)->port =
            (struct effect_port){process->name, w, process->ports[k].port};
}

void serving_ask_listeners(struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct desired_workload *w = instance->workload;

        if (w == NULL || !must_be_reachable(work, w) || !commits_changed(work->commits, w))
            continue;
        if (!handover_under_way(instance))
            ask_listeners(work, instance->process);
        else if (instance->next->machine.state == SUPERVISE_RUNNING) /* else ports.c asks */
            ask_listeners(work, instance->next);
    }
}

/* A program with several ports may keep some of them to itself. */
static bool is_on_loopback(const struct process *process)
{
    uint32_t all = (uint32_t)((UINT64_C(1) << process->port_count) - 1);

    return (process->loopback & all) == all;
}

/* A database may listen at loopback while it sets itself up, and so may whatever has a startup
 * probe. Only their health timeout fails those. */
static bool has_settled(const struct work *work, const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    return process->machine.state == SUPERVISE_READY ||
           (w->readiness.kind == DESIRED_PROBE_HTTP && w->startup.kind == DESIRED_PROBE_NONE &&
            mono_diff(work->core->now, process->machine.started_at) >= TRIAL_WATCH_MS);
}

void serving_examine_listener(const struct work *work, const struct instance *instance,
                              struct evidence *item)
{
    const struct process *process = instance_newest(instance);
    const struct desired_workload *w = instance->workload;
    enum supervise_state state = process->machine.state;

    if (!must_be_reachable(work, w) || !has_answer(process) ||
        process->judge_generation != w->generation ||
        (state != SUPERVISE_READY && state != SUPERVISE_RUNNING))
        return;
    if (is_on_loopback(process)) {
        if (has_settled(work, process)) {
            item->why = WHY_LOOPBACK;
            item->at = work->core->now;
        }
        snprintf(item->text, sizeof item->text,
                 "%.45s listens on port %u only at loopback, which other machines cannot reach. "
                 "Bind to $HOST, or set listen: local",
                 instance->name, (unsigned)process->ports[0].port);
    } else if (item->why == WHY_READY && process->listens == 0 && w->fail_early) {
        item->why = WHY_STARTING;
        item->since = instance->placed_at;
        snprintf(item->text, sizeof item->text,
                 "%.45s does not listen on port %u, so no client can reach it. Bind to $HOST and "
                 "$PORT",
                 instance->name, (unsigned)process->ports[0].port);
        snprintf(item->log, sizeof item->log, "%s", process->name);
        item->log_since =
            work->core->wall - mono_diff(work->core->now, process->machine.started_at) / 1000 - 1;
    }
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

/* Whether @instance is ready, and yet does not run as its manifest says; @what then says why. */
static bool describe_trouble(const struct work *work, const struct instance *instance,
                             char what[VALUE_REASON_MAX])
{
    struct evidence item;

    if (reload_examine_check(work, instance->process, &item) && item.why == WHY_REFUSED) {
        memcpy(what, item.text, VALUE_REASON_MAX);
        return true;
    }
    if (!keeps_crashing(work, instance))
        return false;
    snprintf(what, VALUE_REASON_MAX, "%.45s keeps crashing; see agentctl logs -p %.45s",
             instance->name, instance->name);
    return true;
}

void serving_report_trouble(struct work *work)
{
    char what[VALUE_REASON_MAX];
    bool found = false;

    for (size_t i = 0; !found && i < work->instance_count; i++)
        found = describe_trouble(work, work->instances[i], what);
    if (!found && !work->reports_trouble)
        return;
    work->reports_trouble = found;
    flock_trouble(work->flock,
                  &(struct node_event_trouble){.subject = TROUBLE, .what = found ? what : NULL});
}
