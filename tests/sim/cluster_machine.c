/* Workloads under their shims, which survive an agent. Safety is checked here, where a process
 * starts or is stopped: it counts which processes live, not what a node believes. */
#include "tests/sim/cluster_internal.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_parts.h"

#define REFERENCE "API_URL"
#define RELOAD_MS 200     /* a process exits within this time when it reads a bad file */
#define VANISHED_MS 15000 /* for so long, others may believe a node that has lost power */

/* ---- processes ---- */

struct program *machine_process(struct machine *m, const char *name)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++)
        if (m->processes[i].state != PROCESS_NONE && strcmp(m->processes[i].name, name) == 0)
            return &m->processes[i];
    return NULL;
}

static struct program *by_serial(struct machine *m, uint64_t serial)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++)
        if (m->processes[i].state != PROCESS_NONE && m->processes[i].serial == serial)
            return &m->processes[i];
    return NULL;
}

bool process_healthy(const struct machine *m, const struct program *p)
{
    return p->state == PROCESS_RUNNING && !p->is_step && !p->sick && !p->fails &&
           house_reaches(m, p) && world_now(m->cluster) >= p->healthy_at;
}

static void post_process(struct machine *m, const struct program *p, enum node_event_type type)
{
    struct node_event event = {.type = type};

    event.instance.instance = p->name;
    event.instance.generation = p->generation;
    event.instance.pid = p->pid;
    event.instance.started_at = p->started_at;
    event.instance.stopping = p->stopping;
    event.instance.verdict = p->verdict;
    event.instance.probe_port = p->probe_port;
    event.instance.endpoints = p->endpoints;
    event.instance.port_count = p->port_count;
    memcpy(event.instance.ports, p->ports, sizeof p->ports);
    if (type == NODE_EXITED)
        event.instance.exit = p->exit;
    agent_post(m, &event);
}

static void post_failed(struct machine *m, const char *name, int errnum, const char *reason)
{
    struct node_event event = {.type = NODE_EXITED};

    event.instance.instance = name;
    event.instance.exit = (struct supervise_exit){SUPERVISE_EXIT_FAILED, errnum};
    event.instance.reason = reason;
    agent_post(m, &event);
}

static struct started *find_started(struct cluster *c, uint64_t generation)
{
    for (size_t i = c->started_count < STARTED_MAX ? c->started_count : STARTED_MAX; i-- > 0;)
        if (c->started[i].generation == generation)
            return &c->started[i];
    return NULL;
}

/* One tick is one run, on one node; only its own agent, without a break, may try a failed one
 * again. */
static bool check_tick(struct machine *m, const struct effect_start *start)
{
    struct cluster *c = m->cluster;
    struct started *known = find_started(c, start->generation);

    if (known != NULL && (known->well || known->node != m->index || known->life != m->life)) {
        cluster_break(c, "pi%zu runs a tick of %s that pi%zu ran", m->index + 1, start->instance,
                      known->node + 1);
        return false;
    }
    if (known == NULL)
        c->started[c->started_count++ % STARTED_MAX] =
            (struct started){.generation = start->generation, .node = m->index, .life = m->life};
    return true;
}

void machine_end_process(struct machine *m, struct program *p, struct supervise_exit exit)
{
    struct cluster *c = m->cluster;

    world_trace(c, "pi%zu     %s ends (%d, %d)", m->index + 1, p->name, (int)exit.kind, exit.value);
    if (p->cron && exit.kind == SUPERVISE_EXIT_CODE && exit.value == 0) {
        struct started *started = find_started(c, p->generation);
        if (started != NULL)
            started->well = true;
        c->jobs++;
    }
    if (p->saves && exit.kind == SUPERVISE_EXIT_SIGNAL && exit.value == SIGTERM)
        card_save(m, p);
    p->state = PROCESS_ENDED;
    p->exit = exit;
    builds_note_exit(m, p);
    post_process(m, p, NODE_EXITED);
}

bool machine_port_taken(const struct machine *m, uint16_t port)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++)
        for (uint8_t k = 0; k < m->processes[i].port_count; k++)
            if ((m->processes[i].state == PROCESS_STARTING ||
                 m->processes[i].state == PROCESS_RUNNING) &&
                m->processes[i].ports[k].port == port)
                return true;
    return false;
}

void machine_port(struct machine *m, const struct effect_port *effect)
{
    const struct program *p = machine_process(m, effect->instance);
    struct node_event event = {.type = NODE_PORT, .port = {effect->instance, effect->port}};

    event.port.free = p != NULL && p->ports[0].port == effect->port
                          ? !process_healthy(m, p)
                          : !machine_port_taken(m, effect->port);
    agent_post(m, &event);
}

/* The other process of the instance holds the sockets that this one gets too. */
static const struct program *find_sharer(const struct machine *m, const struct program *p)
{
    char name[INSTANCE_MAX], other[INSTANCE_MAX];

    effect_base(p->name, name);
    for (size_t i = 0; i < PROCESSES_MAX; i++) {
        const struct program *q = &m->processes[i];
        effect_base(q->name, other);
        if (q != p && q->state != PROCESS_NONE && q->probe_port != 0 && strcmp(name, other) == 0)
            return q;
    }
    return NULL;
}

/* Its sockets are where the document says, or as near as can be. */
static bool shares(struct machine *m, const struct program *sharer,
                   const struct desired_workload *w)
{
    for (size_t i = 0; sharer != NULL && i < w->port_count; i++)
        if (w->ports[i].port != 0 && !machine_port_taken(m, w->ports[i].port))
            return false;
    return sharer != NULL;
}

static void pick_ports(struct machine *m, struct program *p, const struct desired_workload *w)
{
    const struct program *sharer = w->hand_over ? find_sharer(m, p) : NULL;

    if (w->hand_over)
        p->probe_port = (uint16_t)world_range(m->cluster, 40000, 49999);
    if (shares(m, sharer, w)) {
        memcpy(p->ports, sharer->ports, sizeof p->ports);
        p->port_count = sharer->port_count;
        return;
    }
    for (size_t i = 0; i < w->port_count; i++) {
        uint16_t port = w->ports[i].port;
        while (port == 0 || machine_port_taken(m, port))
            port = (uint16_t)world_range(m->cluster, 20000, 29999);
        snprintf(p->ports[i].name, sizeof p->ports[i].name, "%s", w->ports[i].name);
        p->ports[i].port = port;
        p->port_count++;
    }
}

static struct program *free_process(struct machine *m)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++)
        if (m->processes[i].state == PROCESS_NONE)
            return &m->processes[i];
    return NULL;
}

static bool has_bad_file(const struct desired_content *files, size_t count)
{
    return count > 0 && strncmp(files[0].text, PROCESS_SICK, strlen(PROCESS_SICK)) == 0;
}

void machine_start(struct machine *m, const struct effect_start *start)
{
    struct cluster *c = m->cluster;
    struct program *p = machine_process(m, start->instance);
    const char *reference = desired_map_get(&start->env, REFERENCE);
    const char *revision = desired_map_get(&start->env, "REVISION");
    const char *crash = desired_map_get(&start->env, "CRASH_MS");
    int64_t delay_ms;

    if (p != NULL && p->orphan && p->state == PROCESS_STARTING) {
        post_failed(m, start->instance, EEXIST, "its shim lives");
        return;
    }
    if (p != NULL) {
        cluster_break(c, "pi%zu starts %s while a process of it lives", m->index + 1,
                      start->instance);
        return;
    }
    if (start->workload->cron && !check_tick(m, start))
        return;
    p = free_process(m);
    if (p == NULL) {
        cluster_break(c, "pi%zu has %d processes", m->index + 1, PROCESSES_MAX);
        return;
    }
    *p = (struct program){.state = PROCESS_STARTING,
                          .serial = ++c->serials,
                          .generation = start->generation,
                          .singleton = start->workload->singleton,
                          .cron = start->workload->cron,
                          .deadline = start->lease_until.ms,
                          .endpoints = start->endpoints,
                          .crash_ms = crash != NULL ? (unsigned)strtoul(crash, NULL, 10) : 0,
                          .fails = revision != NULL &&
                                   strncmp(revision, PROCESS_SICK, strlen(PROCESS_SICK)) == 0};
    p->revision = revision != NULL ? (unsigned)strtoul(revision, NULL, 10) : 0;
    m->sick_starts += p->fails || p->crash_ms > 0;
    p->was_ready = start->workload->readiness.kind == DESIRED_PROBE_NONE;
    p->saves = start->args[1] != NULL && strcmp(start->args[1], "saves") == 0;
    p->stands_in = p->saves && card_is_open_elsewhere(m, start->instance);
    p->starts_first = start->workload->order == DESIRED_ORDER_START_FIRST;
    p->verdict = p->was_ready ? HEALTH_UNKNOWN : HEALTH_STARTING;
    if (has_bad_file(start->files, start->file_count))
        p->crash_ms = RELOAD_MS;
    snprintf(p->name, sizeof p->name, "%s", start->instance);
    snprintf(p->endpoint, sizeof p->endpoint, "%s", reference != NULL ? reference : "");
    pick_ports(m, p, start->workload);
    if (p->port_count > 0)
        p->host = flock_self(&m->node->flock)->head.addr;
    builds_start(m, p, start);
    world_trace(c, "pi%zu     %s starts %s", m->index + 1, p->name, p->endpoint);
    c->starts += !p->cron;
    delay_ms = world_range(c, 5, 80) + (shop_is_named(p->name) ? shop_prepare(m, p, start) : 0);
    world_task(m, TASK_FORK, delay_ms + c->chances.slow_start_ms, 0)->serial = p->serial;
}

static void end_later(struct machine *m, const struct program *p, int64_t delay_ms,
                      struct supervise_exit exit)
{
    struct task *task = world_task(m, TASK_EXIT, delay_ms, 0);

    task->serial = p->serial;
    task->exit = exit;
}

static void check_singleton(struct machine *m, const struct program *p)
{
    struct cluster *c = m->cluster;

    for (size_t i = 0; i < c->options.nodes && p->singleton; i++) {
        struct program *other = machine_process(&c->machines[i], p->name);
        if (other != NULL && other != p && other->state == PROCESS_RUNNING)
            cluster_break(c, "pi%zu and pi%zu both run the singleton %s", m->index + 1, i + 1,
                          p->name);
    }
}

static void forked(struct machine *m, struct program *p)
{
    struct cluster *c = m->cluster;
    bool late = p->deadline != FOREVER && world_local(m).ms >= p->deadline;
    bool orphan = p->orphan;

    if (late || (!p->is_step && world_chance(c, c->chances.start_fails)) ||
        (shop_is_named(p->name) && !shop_begin(m, p))) {
        p->state = PROCESS_NONE;
        post_failed(m, p->name, ENOEXEC, late ? "its lease has ended" : "no such program");
        return;
    }
    p->state = PROCESS_RUNNING;
    p->pid = (int32_t)(p->serial & 0x3fffff) + 1;
    p->started_at = world_local(m);
    p->healthy_at = world_now(c) + world_range(c, 50, 1500);
    check_singleton(m, p);
    if (p->deadline != FOREVER)
        world_task(m, TASK_DEADLINE, p->deadline - world_local(m).ms, 0)->serial = p->serial;
    if (p->cron)
        end_later(
            m, p, world_range(c, 300, 12000),
            (struct supervise_exit){SUPERVISE_EXIT_CODE, world_chance(c, c->chances.job_fails)});
    if (p->is_step)
        end_later(m, p, world_range(c, 100, 20000),
                  (struct supervise_exit){SUPERVISE_EXIT_CODE, p->fails});
    if (p->crash_ms > 0)
        end_later(m, p, p->crash_ms, (struct supervise_exit){SUPERVISE_EXIT_CODE, 7});
    if (p->stop_wanted)
        end_later(m, p, 3, (struct supervise_exit){SUPERVISE_EXIT_SIGNAL, SIGTERM});
    p->orphan = false;
    post_process(m, p, orphan ? NODE_FOUND : NODE_STARTED);
}

void cluster_require(struct cluster *c, unsigned least)
{
    c->least_ready = least;
}

static void check_least(struct machine *m, const struct program *stopped)
{
    struct cluster *c = m->cluster;
    unsigned others = 0;

    if (c->least_ready == 0 || stopped->stopping || !process_healthy(m, stopped) ||
        strncmp(stopped->name, "rest-api.", strlen("rest-api.")) != 0)
        return;
    for (size_t i = 0; i < c->options.nodes; i++)
        for (size_t k = 0; k < PROCESSES_MAX; k++) {
            const struct program *p = &c->machines[i].processes[k];
            others += p != stopped && !p->stopping && process_healthy(&c->machines[i], p) &&
                      strncmp(p->name, "rest-api.", strlen("rest-api.")) == 0;
        }
    if (others < c->least_ready)
        cluster_break(c, "pi%zu ends %s, and %u others are ready instead of %u", m->index + 1,
                      stopped->name, others, c->least_ready);
}

static bool is_staying_replica(const struct program *p)
{
    return !p->stopping && strncmp(p->name, "rest-api.", strlen("rest-api.")) == 0;
}

static bool keeps_serving(const struct machine *m, const struct program *p)
{
    return process_healthy(m, p) && p->crash_ms == 0 && is_staying_replica(p);
}

/* An agent that is paused, and its peers, learn late that a drain has ended. */
static bool seems_drained(const struct machine *m)
{
    return m->drained ||
           (m->undrained_at > 0 && world_now(m->cluster) - m->undrained_at < VANISHED_MS);
}

/* Its readiness probe needs several failures in a row before anybody knows that it is sick. */
static bool seems_to_serve(const struct machine *m, const struct program *p)
{
    return keeps_serving(m, p) ||
           (p->state == PROCESS_RUNNING && p->sick && is_staying_replica(p) &&
            world_now(m->cluster) - p->sick_at < VANISHED_MS);
}

/* When the agent took @p out of service. It may have run on since, for its dependents. */
static int64_t find_withdrawal(const struct machine *m, const struct program *p)
{
    const struct process *process = process_find(&m->node->work, p->name);
    int64_t now = world_now(m->cluster);

    if (process == NULL || process->machine.state != SUPERVISE_STOPPING)
        return now;
    return now - mono_diff(world_local(m), process->machine.since);
}

/* A stateless workload that was ready keeps a ready instance unless its node fails. Only an agent
 * ends a process that works, so this is checked whenever one does. A version that is ready but will
 * crash does not count as a successor. */
static void check_successor(struct machine *m, const struct program *ended)
{
    struct cluster *c = m->cluster;
    int64_t withdrawn = find_withdrawal(m, ended);

    if (!keeps_serving(m, ended) || !ended->was_ready)
        return;
    for (size_t i = 0; i < c->options.nodes; i++) {
        const struct machine *other = &c->machines[i];
        if (other != m && other->off_at > 0 && withdrawn - other->off_at < VANISHED_MS)
            return;
        if (other != m && other->moved_at > 0 && withdrawn - other->moved_at < VANISHED_MS)
            return;
        if (other != m && seems_drained(m) &&
            (seems_drained(other) || c->disturbed || other->node == NULL))
            return; /* the owner wants it to end, and there may be no other place */
        for (size_t k = 0; k < PROCESSES_MAX; k++)
            if (&other->processes[k] != ended && seems_to_serve(other, &other->processes[k]))
                return;
    }
    cluster_break(c, "pi%zu ends %s, the last ready instance", m->index + 1, ended->name);
}

void machine_files(struct machine *m, const struct effect_files *effect)
{
    struct program *p = machine_process(m, effect->instance);

    if (p == NULL || p->state != PROCESS_RUNNING || p->crash_ms > 0 ||
        !has_bad_file(effect->files, effect->count))
        return;
    world_trace(m->cluster, "pi%zu     %s reads a bad file", m->index + 1, p->name);
    check_successor(m, p);
    p->crash_ms = RELOAD_MS;
    end_later(m, p, world_range(m->cluster, 1, RELOAD_MS),
              (struct supervise_exit){SUPERVISE_EXIT_CODE, 1});
}

void machine_stop(struct machine *m, const struct effect_stop *stop)
{
    struct cluster *c = m->cluster;
    struct program *p = machine_process(m, stop->instance);
    struct supervise_exit killed = {SUPERVISE_EXIT_SIGNAL, SIGKILL};

    if (p == NULL || p->state == PROCESS_ENDED)
        return;
    world_trace(c, "pi%zu     %s is told to end (%d)", m->index + 1, p->name, stop->signal);
    check_least(m, p);
    builds_check_move(m, p);
    if (p->saves && !p->stopping && stop->signal == 0)
        cluster_break(c, "pi%zu kills %s, which cannot save its data", m->index + 1, p->name);
    if (p->starts_first)
        check_successor(m, p);
    p->stopping = true;
    if (p->state == PROCESS_STARTING)
        p->stop_wanted = true;
    else if (stop->signal == 0)
        end_later(m, p, world_range(c, 1, 8), killed);
    else if (world_chance(c, 0.1)) /* it does not listen */
        end_later(m, p, stop->timeout_ms + 3, killed);
    else
        end_later(m, p, world_range(c, 5, 400),
                  shop_is_named(p->name)
                      ? (struct supervise_exit){SUPERVISE_EXIT_CODE, 0}
                      : (struct supervise_exit){SUPERVISE_EXIT_SIGNAL, stop->signal});
}

/* A deadline only moves away, and not after it has passed. */
void machine_extend(struct machine *m, const struct effect_stop *extend)
{
    struct program *p = machine_process(m, extend->instance);
    int64_t until = extend->until.ms;

    if (p == NULL || p->state == PROCESS_ENDED || p->deadline == FOREVER || until <= p->deadline ||
        world_local(m).ms >= p->deadline)
        return;
    p->deadline = until;
    if (p->state == PROCESS_RUNNING)
        world_task(m, TASK_DEADLINE, until - world_local(m).ms, 0)->serial = p->serial;
}

void machine_probe(struct machine *m, const struct effect_probe *probe)
{
    struct cluster *c = m->cluster;
    const struct program *p = machine_process(m, probe->instance);
    bool good = p != NULL && process_healthy(m, p);
    struct task *task;

    if (probe->target.port != 0 && p != NULL && p->state == PROCESS_RUNNING &&
        probe->target.port != (p->probe_port != 0 ? p->probe_port : p->ports[0].port))
        cluster_break(c, "pi%zu probes %s at port %u, where it does not listen", m->index + 1,
                      probe->instance, (unsigned)probe->target.port);
    task = world_task(m, TASK_PROBE, good ? world_range(c, 1, 60) : probe->timeout_ms, m->life);
    snprintf(task->name, sizeof task->name, "%s", probe->instance);
    task->event.type = NODE_PROBE;
    task->event.probe.which = probe->which;
    task->event.probe.ticket = probe->ticket;
    task->event.probe.success = good;
    task->event.probe.reason = good ? NULL : "no answer in time";
}

void machine_scan(struct machine *m)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++) {
        struct program *p = &m->processes[i];
        if (p->state == PROCESS_RUNNING || p->state == PROCESS_ENDED)
            post_process(m, p, NODE_FOUND);
        if (p->state == PROCESS_ENDED)
            post_process(m, p, NODE_EXITED);
    }
}

void machine_task(struct machine *m, struct task *task)
{
    struct program *p = by_serial(m, task->serial);

    if (task->kind == TASK_PROBE) {
        p = machine_process(m, task->name);
        if (p != NULL && task->event.probe.which == HEALTH_READINESS)
            p->was_ready = task->event.probe.success;
        task->event.probe.instance = task->name;
        agent_post(m, &task->event);
        return;
    }
    if (p == NULL || p->state == PROCESS_ENDED || !m->powered)
        return;
    switch (task->kind) {
    case TASK_FORK:
        forked(m, p);
        break;
    case TASK_EXIT:
        machine_end_process(m, p, task->exit);
        break;
    default: /* TASK_DEADLINE */
        if (world_local(m).ms >= p->deadline)
            machine_end_process(m, p, (struct supervise_exit){SUPERVISE_EXIT_LEASE, 0});
        break;
    }
}

/* ---- what may happen to them ---- */

static struct program *any_process(struct cluster *c, struct machine *m)
{
    struct program *found = NULL;
    uint64_t seen = 0;

    for (size_t i = 0; i < PROCESSES_MAX; i++)
        if (m->processes[i].state == PROCESS_RUNNING && rng_below(c->rng, ++seen) == 0)
            found = &m->processes[i];
    return found;
}

void cluster_crash_process(struct cluster *c, size_t node)
{
    static const struct supervise_exit ways[] = {{SUPERVISE_EXIT_CODE, 1},
                                                 {SUPERVISE_EXIT_CODE, 0},
                                                 {SUPERVISE_EXIT_SIGNAL, SIGSEGV},
                                                 {SUPERVISE_EXIT_LOST, 0}};
    struct machine *m = &c->machines[node];
    struct program *p = any_process(c, m);

    if (p != NULL && !p->cron && !p->is_step)
        machine_end_process(m, p, ways[rng_below(c->rng, 4)]);
}

void cluster_sicken_process(struct cluster *c, size_t node)
{
    struct program *p = any_process(c, &c->machines[node]);

    if (p == NULL)
        return;
    world_trace(c, "pi%zu     %s answers no more", node + 1, p->name);
    p->sick = true;
    p->sick_at = world_now(c);
}
