/* The workload "shop" as a pair: a model of a replicated database and its hooks, and the invariant:
 * whoever acknowledges a commit has every commit that was acknowledged before it.
 *
 * Clients commit all the time, to any process that accepts writes, with or without the address. The
 * check trusts no mark, claim or lease. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/pairs.h"
#include "tests/sim/cluster_internal.h"

#define COMMIT_MS 250
#define RETRY_MS 100

enum { STEP_COMMIT, STEP_TEST, STEP_MARK, STEP_FOLDER, STEP_HOOK };

bool shop_is_named(const char *instance)
{
    return strcmp(instance, SHOP_INSTANCE) == 0;
}

static struct program *find_server(struct machine *m)
{
    struct program *p = m->powered ? machine_process(m, SHOP_INSTANCE) : NULL;

    return p != NULL && p->state == PROCESS_RUNNING ? p : NULL;
}

static struct task *plan_step(struct machine *m, int step, int64_t delay_ms, uint64_t life)
{
    struct task *task = world_task(m, TASK_SHOP, delay_ms, life);

    task->peer = (size_t)step;
    task->writes = step != STEP_COMMIT && step != STEP_HOOK;
    return task;
}

static void post_pair(struct machine *m, enum node_pair_type type, int code)
{
    struct node_event event = {.type = NODE_PAIR,
                               .pair = {type, SHOP_INSTANCE, m->card.shop.mark, code, ""}};

    agent_post(m, &event);
}

static struct data_folder read_folder(const struct machine *m)
{
    const struct shop_copy *copy = &m->card.shop;

    return (struct data_folder){SHOP_INSTANCE,
                                copy->id,
                                .exists = copy->id != 0,
                                .is_sole = copy->is_sole,
                                .has_files = copy->commits != 0,
                                .is_empty = copy->id != 0 && copy->commits == 0};
}

static void post_folder(struct machine *m)
{
    agent_post(m, &(struct node_event){.type = NODE_FOLDER, .folder = read_folder(m)});
}

void shop_scan(struct machine *m)
{
    m->shop_hook = 0;
    if (m->card.shop.id == 0)
        return;
    post_pair(m, NODE_PAIR_LOADED, 0);
    post_folder(m);
}

/* ---- replication and commits ---- */

static bool has_all(const struct machine *m)
{
    return m->card.shop.commits == m->cluster->shop.commits &&
           m->card.shop.history == m->cluster->shop.history;
}

/* Whether the standby @p was given the address at which @primary listens. */
static bool finds_primary(const struct program *p, struct machine *primary)
{
    const struct program *server = find_server(primary);

    return server != NULL && house_reaches(primary, server) &&
           memcmp(p->shop.primary.ip, server->host.ip, sizeof server->host.ip) == 0;
}

/* The standby with the copy id @name, if it receives the commits of @primary now. */
static struct machine *find_stream(struct machine *primary, uint64_t name)
{
    struct cluster *c = primary->cluster;

    for (struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct program *p = find_server(m);

        if (p != NULL && !p->sick && p->shop.follows && p->shop.name == name &&
            finds_primary(p, primary) && world_linked(c, m->index, primary->index) &&
            m->card.shop.history == primary->card.shop.history &&
            m->card.shop.commits <= primary->card.shop.commits && !m->card.shop.has_tail)
            return m;
    }
    return NULL;
}

static void try_commit(struct machine *m)
{
    struct cluster *c = m->cluster;
    const struct program *p = find_server(m);
    struct machine *standby;

    if (p == NULL || p->sick || p->fails || p->shop.follows || !disk_stores(m))
        return;
    standby = p->shop.waits_for != 0 ? find_stream(m, p->shop.waits_for) : NULL;
    m->card.shop.has_tail = p->shop.waits_for != 0 && (standby == NULL || !disk_stores(standby));
    if (m->card.shop.has_tail)
        return;
    if (!has_all(m))
        cluster_break(c, "pi%zu acknowledges a commit, and has %llu of %llu", m->index + 1,
                      (unsigned long long)m->card.shop.commits,
                      (unsigned long long)c->shop.commits);
    m->card.shop.commits = ++c->shop.commits;
    if (standby != NULL)
        standby->card.shop.commits = c->shop.commits;
}

/* ---- starts ---- */

int64_t shop_prepare(struct machine *m, struct program *p, const struct effect_start *start)
{
    p->shop.follows = start->pair.standby;
    p->shop.is_standby = start->pair.standby;
    p->shop.is_clean = start->pair.clean;
    p->shop.name = start->pair.copy;
    p->shop.source = house_find_machine(m->cluster, &start->pair.primary);
    p->shop.primary = start->pair.primary;
    return start->pair.standby && !start->pair.clean ? world_range(m->cluster, 100, 4000) : 0;
}

bool shop_begin(struct machine *m, struct program *p)
{
    struct cluster *c = m->cluster;
    struct shop_copy *copy = &m->card.shop;
    struct machine *source = p->shop.is_standby ? &c->machines[p->shop.source] : NULL;

    if (source == NULL) {
        if (c->shop.commits == 0) { /* the very first start makes the database */
            copy->commits = c->shop.commits = 1;
            plan_step(m, STEP_COMMIT, COMMIT_MS, 0);
        }
    } else if (p->stop_wanted || !disk_stores(m) || !finds_primary(p, source) ||
               !world_linked(c, m->index, source->index)) {
        return false;
    } else if (!p->shop.is_clean) {
        if (has_all(m) && !has_all(source))
            cluster_break(c, "pi%zu replaces its copy by a stale one", m->index + 1);
        copy->commits = source->card.shop.commits;
        copy->history = source->card.shop.history;
        copy->has_tail = false;
    }
    post_folder(m);
    return true;
}

/* ---- the card ---- */

static void write_mark(struct machine *m, const struct task *task)
{
    if (task->mark.set_aside)
        m->card.shop = (struct shop_copy){.id = task->mark.mark.folder};
    m->card.shop.mark = task->mark.mark;
}

static void change_folder(struct shop_copy *copy, const struct effect_folder *effect)
{
    if (effect->change == FOLDER_IDENTIFY)
        copy->id = effect->id;
    else if (effect->change != FOLDER_ALLOW_EMPTY)
        copy->is_sole = effect->change == FOLDER_MARK_SOLE;
}

static void plan_write(struct machine *m, const struct effect *effect)
{
    struct cluster *c = m->cluster;
    bool is_mark = effect->type == EFFECT_PAIR_MARK;
    int64_t delay_ms = world_range(c, 5, world_chance(c, c->chances.store_fails) ? 8000 : 80);
    struct task *task = plan_step(m, is_mark ? STEP_MARK : STEP_FOLDER, delay_ms, m->life);

    if (!is_mark) {
        task->folder = effect->folder;
        return;
    }
    task->mark = effect->pair_mark;
    task->fails = world_chance(c, c->chances.store_fails);
    world_trace(c, "pi%zu     marks role %u, term %u", m->index + 1, task->mark.mark.role,
                (unsigned)task->mark.mark.term);
    if (world_chance(c, 0.5)) /* it counts although the agent may never hear of it */
        write_mark(m, task);
}

void shop_write(struct machine *m, const struct effect *effect)
{
    if (effect->type != EFFECT_PAIR_MARK || !effect->pair_mark.is_test) {
        plan_write(m, effect);
    } else if (disk_stores(m)) {
        if (m->disk.state_at_mark != CLUSTER_DISK_SOUND)
            cluster_set_disk(m->cluster, m->index, m->disk.state_at_mark);
        post_pair(m, NODE_PAIR_TESTED, 0);
    } else {
        plan_step(m, STEP_TEST, 1, m->life);
    }
}

/* ---- hooks ---- */

void shop_run_hook(struct machine *m, const struct effect_hook *effect)
{
    struct cluster *c = m->cluster;
    const struct program *p = find_server(m);
    struct task *task;

    if (effect->hook == NULL) {
        m->shop_hook_ends = 0;
        return;
    }
    if (m->shop_hook != 0)
        cluster_break(c, "pi%zu starts a hook while another one runs", m->index + 1);
    m->shop_hook = effect->hook->command[0][0];
    m->shop_hook_ends = world_now(c) + (int64_t)effect->hook->timeout_s * 1000;
    task = plan_step(m, STEP_HOOK, world_range(c, 10, 200), m->life);
    task->serial = p != NULL ? p->serial : 0;
    task->mark.mark.copy = effect->standby;
}

/* Returns its exit code, or EAGAIN while it blocks. A killed hook may still have its effect. */
static int continue_hook(struct machine *m, struct program *p, uint64_t name)
{
    struct machine *standby = find_stream(m, name);

    if (p->sick)
        return EAGAIN;
    if (m->shop_hook == 'k')
        return standby == NULL;
    p->shop.waits_for = name;
    if (m->shop_hook == 'a') {
        p->shop.follows = false;
    } else if (standby != NULL && disk_stores(standby)) {
        standby->card.shop.commits = m->card.shop.commits;
    } else {
        return EAGAIN;
    }
    return world_chance(m->cluster, m->cluster->chances.start_fails) ? 2 : 0;
}

static void step_hook(struct machine *m, const struct task *task)
{
    struct program *p = find_server(m);
    int code =
        p != NULL && p->serial == task->serial ? continue_hook(m, p, task->mark.mark.copy) : -1;

    if (code == EAGAIN && world_now(m->cluster) < m->shop_hook_ends) {
        struct task *again = plan_step(m, STEP_HOOK, RETRY_MS, m->life);

        again->serial = task->serial;
        again->mark = task->mark;
        return;
    }
    if (m->shop_hook != 'k')
        world_trace(m->cluster, "pi%zu     hook %c ends with %d", m->index + 1, m->shop_hook, code);
    m->shop_hook = 0;
    post_pair(m, NODE_PAIR_HOOK, code == EAGAIN ? -1 : code);
}

void shop_task(struct machine *m, const struct task *task)
{
    struct cluster *c = m->cluster;

    switch (task->peer) {
    case STEP_COMMIT:
        for (size_t i = 0; i < c->options.nodes; i++)
            try_commit(&c->machines[i]);
        plan_step(m, STEP_COMMIT, world_range(c, 1, COMMIT_MS), 0);
        break;
    case STEP_TEST:
        post_pair(m, NODE_PAIR_TESTED, task->fails);
        break;
    case STEP_MARK:
        if (!task->fails)
            write_mark(m, task);
        post_folder(m);
        post_pair(m, NODE_PAIR_STORED, task->fails);
        break;
    case STEP_FOLDER:
        if (m->card.shop.id == task->folder.previous)
            change_folder(&m->card.shop, &task->folder);
        post_folder(m);
        break;
    default:
        step_hook(m, task);
        break;
    }
}

/* ---- what scenarios see and do ---- */

uint64_t cluster_shop_commits(const struct cluster *c)
{
    return c->shop.commits;
}

struct value_pair cluster_shop_copy(const struct cluster *c, size_t node)
{
    const struct node *own = c->machines[node].node;

    return own != NULL ? node_pair_copy(own, "shop") : (struct value_pair){0};
}

bool cluster_shop_has_all(const struct cluster *c, size_t node)
{
    return has_all(&c->machines[node]);
}

void cluster_shop_switch(struct cluster *c, size_t node)
{
    world_trace(c, "pi%zu is asked to switch over", node + 1);
    post_pair(&c->machines[node], NODE_PAIR_SWITCH, 0);
}

void cluster_shop_promote(struct cluster *c, size_t node)
{
    struct machine *m = &c->machines[node];

    world_trace(c, "pi%zu is promoted by force", node + 1);
    c->shop.commits = m->card.shop.commits;
    c->shop.history = m->card.shop.history = ++c->serials;
    post_pair(m, NODE_PAIR_PROMOTE, 0);
}

void cluster_fail_gateway_test(struct cluster *c)
{
    c->gateway_forgets = true;
}
