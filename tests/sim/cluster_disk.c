/* Disks that hang or refuse writes, the agent's watch over them, and the invariant: a node does not
 * go on draining itself while no other one works. Git and the other facts ignore these faults. */
#include <signal.h>

#include "tests/sim/cluster_internal.h"

#define HUNG_RETRY_MS 200
#define NEEDLESS_LOOKS_MAX 60 /* a peer that is paused and restarted finds its own fault late */

bool disk_stores(const struct machine *m)
{
    return m->disk.state == CLUSTER_DISK_SOUND || m->disk.state == CLUSTER_DISK_BUSY;
}

bool cluster_works_on(struct cluster *c, const char *instance, size_t node)
{
    const struct program *p = machine_process(&c->machines[node], instance);

    return p != NULL && !p->stopping && process_healthy(&c->machines[node], p);
}

bool cluster_yields(const struct cluster *c, size_t node)
{
    return c->machines[node].node != NULL && node_yields(c->machines[node].node);
}

bool disk_delays(struct machine *m, struct task *task)
{
    bool writes = task->writes || task->kind == TASK_CARD || task->kind == TASK_CRON ||
                  task->kind == TASK_VOTERS;
    bool waits = writes || task->kind == TASK_FORK || task->kind == TASK_EXIT;

    if (m->disk.state == CLUSTER_DISK_HUNG && waits) {
        *world_task(m, task->kind, HUNG_RETRY_MS, task->life) = *task;
        return true;
    }
    task->fails = task->fails || (writes && !disk_stores(m));
    return false;
}

/* As agent/daemon/disk_watch.c does it. Opening a file needs no device. */
static void probe(struct machine *m)
{
    static const enum problem_code results[CLUSTER_DISK_STATES] = {
        [CLUSTER_DISK_READ_ONLY] = PROBLEM_DISK_READ_ONLY,
        [CLUSTER_DISK_ERRORS] = PROBLEM_DISK_ERRORS};
    struct sim_disk *disk = &m->disk;
    bool blocks = disk->state == CLUSTER_DISK_HUNG || disk->state == CLUSTER_DISK_BUSY;

    disk->activity.is_known = true;
    disk->activity.writes += disk_stores(m);
    (void)disk_look(&disk->health, world_local(m), &disk->activity);
    if (disk->health.running == DISK_TEST_OPEN ||
        (disk->health.running != DISK_TEST_NONE && !blocks))
        disk_take_result(&disk->health, world_local(m), results[disk->state]);
    if (disk->health.problem == disk->reported.code)
        return;
    disk_describe(&disk->health, "/state", &disk->reported);
    agent_post(m, &(struct node_event){.type = NODE_TROUBLE,
                                       .trouble = trouble_of(FLOCK_DISK, &disk->reported)});
}

static void abandon_stopping(struct machine *m)
{
    for (struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if (p->stopping && p->state == PROCESS_RUNNING)
            machine_end_process(m, p, (struct supervise_exit){SUPERVISE_EXIT_SIGNAL, SIGKILL});
}

static void check_last_node(struct machine *m)
{
    struct cluster *c = m->cluster;
    bool is_needless = cluster_yields(c, m->index) && !c->disturbed;

    for (const struct machine *o = c->machines; o < c->machines + c->options.nodes; o++)
        if (o != m && o->node != NULL && disk_stores(o) && !o->drained)
            is_needless = false;
    m->disk.needless_looks = is_needless ? m->disk.needless_looks + 1 : 0;
    if (m->disk.needless_looks > NEEDLESS_LOOKS_MAX)
        cluster_break(c, "pi%zu drains itself, and no other node works", m->index + 1);
}

void disk_task(struct machine *m)
{
    struct sim_disk *disk = &m->disk;

    (void)world_task(m, TASK_DISK, DISK_LOOK_MS, 0);
    if (!data_is_idle(m))
        return;
    if (disk->life != m->life)
        *disk = (struct sim_disk){disk->state, disk->state_at_mark, .life = m->life};
    probe(m);
    if (disk->health.problem == PROBLEM_DISK_HANGS && node_yields(m->node))
        abandon_stopping(m);
    check_last_node(m);
}

void cluster_watch_disks(struct cluster *c)
{
    for (size_t i = 0; i < c->options.nodes; i++)
        (void)world_task(&c->machines[i], TASK_DISK, world_range(c, 1, DISK_LOOK_MS), 0);
}

/* A database may crash at its first failed write, or may stay ready. */
void cluster_set_disk(struct cluster *c, size_t node, enum cluster_disk state)
{
    struct machine *m = &c->machines[node];
    const struct program *shop = machine_process(m, SHOP_INSTANCE);

    world_trace(c, "pi%zu disk gets into state %d", node + 1, (int)state);
    m->disk.state = state;
    m->disk.state_at_mark = CLUSTER_DISK_SOUND;
    if (state >= CLUSTER_DISK_READ_ONLY && shop != NULL && shop->state == PROCESS_RUNNING &&
        world_chance(c, 0.5)) {
        struct task *task = world_task(m, TASK_EXIT, world_range(c, 1, 500), 0);

        task->serial = shop->serial;
        task->exit = (struct supervise_exit){SUPERVISE_EXIT_CODE, 1};
    }
}

void cluster_set_disk_at_mark(struct cluster *c, size_t node, enum cluster_disk state)
{
    c->machines[node].disk.state_at_mark = state;
}
