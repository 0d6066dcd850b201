/* Repositories, and the way of a commit into the node (as agent/deploy/git/uv_sync.c goes it). */
#include "tests/sim/cluster_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- commits ---- */

int git_find(const struct cluster *c, const char *id)
{
    for (int i = 0; i < c->commit_count; i++)
        if (strcmp(c->commits[i].id, id) == 0)
            return i;
    return -1;
}

bool git_descends(const struct cluster *c, int commit, int from)
{
    if (from < 0 || commit == from)
        return true;
    for (int i = 0; i < 2; i++)
        if (c->commits[commit].parents[i] >= from &&
            git_descends(c, c->commits[commit].parents[i], from))
            return true;
    return false;
}

static void take_objects(struct machine *m, int commit)
{
    const struct cluster *c = m->cluster;

    if (commit < 0 || m->repo[commit])
        return;
    m->repo[commit] = true;
    take_objects(m, c->commits[commit].parents[0]);
    take_objects(m, c->commits[commit].parents[1]);
}

static int make_commit(struct cluster *c, int parent, int second, const struct cluster_spec *spec)
{
    struct commit *commit = &c->commits[c->commit_count];
    int number = c->commit_count;

    if (number == COMMITS_MAX) {
        fprintf(stderr, "cluster: more than %d commits\n", COMMITS_MAX);
        abort();
    }
    c->commit_count++;
    *commit = (struct commit){.parents = {parent, second}, .spec = *spec};
    canary_name(c, commit);
    snprintf(commit->id, sizeof commit->id, "%08x%016" PRIx64 "%016" PRIx64, (unsigned)number,
             hash64_mix(c->options.seed, (uint64_t)number), hash64_mix((uint64_t)number, 7));
    return number;
}

/* The hook wakes the agent. */
static void land(struct machine *m, int commit)
{
    world_trace(m->cluster, "pi%zu takes the push of commit %d", m->index + 1, commit);
    take_objects(m, commit);
    m->head = commit;
    if (m->node != NULL)
        git_branch(m);
}

static void set_tip(struct cluster *c, int commit)
{
    c->tip = c->newest = commit;
    desired_free(c->desired);
    c->desired = git_desired(c, commit);
}

void cluster_expect(struct cluster *c, int commit)
{
    int newest = c->newest;

    set_tip(c, commit);
    c->newest = newest;
}

void cluster_expect_back(struct cluster *c)
{
    cluster_expect(c, c->former);
}

const struct cluster_spec *cluster_commit_spec(const struct cluster *c, int commit)
{
    return &c->commits[commit].spec;
}

int cluster_common_commit(const struct cluster *c)
{
    bool trying = false, unhealthy = false;
    int common = -1;

    for (size_t i = 0; i < c->options.nodes; i++) {
        const struct node *n = c->machines[i].node;
        int commit = n != NULL ? git_find(c, n->commits.own.commit) : -1;
        if (n == NULL)
            continue;
        if (commit < 0 || (common >= 0 && commit != common) || c->machines[i].sync.busy ||
            commits_next(&n->commits) != NULL)
            return -1;
        common = commit;
        trying = trying || commits_awaits_verdict(&n->commits);
        unhealthy = unhealthy || n->commits.own.health == VALUE_HEALTH_UNHEALTHY;
    }
    /* Beside an unhealthy node, a replica waits for its turn for ever. */
    return trying && !(unhealthy && c->commits[common].spec.order == NULL) ? -1 : common;
}

bool cluster_same_cause(const struct cluster *c)
{
    const struct value_failure *first = NULL;

    for (size_t i = 0; i < c->options.nodes; i++) {
        const struct node *n = c->machines[i].node;
        const struct value_failure *failure = n != NULL ? &n->commits.marks.failure : first;
        if (first != NULL && (strcmp(first->commit, failure->commit) != 0 ||
                              strcmp(first->cause, failure->cause) != 0))
            return false;
        first = failure;
    }
    return true;
}

void cluster_push(struct cluster *c, size_t node, const struct cluster_spec *spec)
{
    int commit = make_commit(c, c->newest, -1, spec);

    c->former = c->tip;
    set_tip(c, commit);
    land(&c->machines[node], commit);
}

void cluster_push_own(struct cluster *c, size_t node, const struct cluster_spec *spec)
{
    struct machine *m = &c->machines[node];
    int commit = make_commit(c, m->head, -1, spec);

    set_tip(c, commit);
    land(m, commit);
}

void cluster_push_merge(struct cluster *c, size_t node, const struct cluster_spec *spec)
{
    struct machine *m = &c->machines[node];
    int other = -1;
    int commit;

    for (size_t i = 0; i < c->options.nodes; i++)
        if (!git_descends(c, m->head, c->machines[i].head))
            other = c->machines[i].head;
    commit = make_commit(c, m->head, other, spec);
    set_tip(c, commit);
    land(m, commit);
}

/* ---- the way into the node ---- */

static void start(struct machine *m, enum sync_phase phase)
{
    struct cluster *c = m->cluster;
    int64_t delay = phase == SYNC_STORE ? world_range(c, 5, 60) : world_range(c, 15, 200);

    if (phase == SYNC_LOAD) /* the look into the store, after Git has been read */
        delay = world_range(c, 1, 5);
    if (phase == SYNC_ASK)
        delay = world_range(c, 30, 400);
    m->sync.busy = true;
    m->sync.phase = phase;
    world_task(m, TASK_SYNC, delay, m->life);
}

static void next(struct machine *m)
{
    struct sync *s = &m->sync;

    s->busy = false;
    if (s->to_store >= 0) {
        s->commit = s->to_store;
        s->to_store = -1;
        start(m, SYNC_STORE);
    } else if (s->recipe != NULL) {
        start(m, SYNC_MIX);
    } else if (s->branch_waits) {
        s->branch_waits = false;
        start(m, SYNC_BRANCH);
    } else if (s->waiting_count > 0) {
        s->load = s->waiting[0];
        s->commit = git_find(m->cluster, s->load.commit);
        memmove(&s->waiting[0], &s->waiting[1], --s->waiting_count * sizeof s->waiting[0]);
        start(m, SYNC_CHECK);
    }
}

void git_branch(struct machine *m)
{
    if (m->sync.busy)
        m->sync.branch_waits = true;
    else
        start(m, SYNC_BRANCH);
}

static void load_commit(struct machine *m, const struct effect_load *load)
{
    struct sync *s = &m->sync;

    if (s->waiting_count == SYNC_WAITING_MAX)
        memmove(&s->waiting[0], &s->waiting[1], --s->waiting_count * sizeof s->waiting[0]);
    s->waiting[s->waiting_count++] = *load;
    if (!s->busy)
        next(m);
}

static void follow_branch(struct machine *m, const struct effect_follow *follow)
{
    m->sync.since = git_find(m->cluster, follow->since);
    m->sync.loaded_head = -1;
}

static void mix(struct machine *m, const struct recipe *recipe)
{
    size_t size = recipe_size(recipe->count);

    m->sync.recipe = memcpy(world_must(malloc(size)), recipe, size);
    if (!m->sync.busy)
        next(m);
}

static void git_store(struct machine *m, const char *commit)
{
    m->sync.to_store = git_find(m->cluster, commit);
    if (!m->sync.busy)
        next(m);
}

void git_take_effect(struct machine *m, const struct effect *effect)
{
    if (effect->type == EFFECT_REVISIONS)
        revisions_store(m, effect->revisions);
    else if (effect->type == EFFECT_APP_RELEASE)
        revisions_store_release(m, &effect->app_release->value);
    else if (effect->type == EFFECT_STORE)
        git_store(m, effect->store.desired->commit);
    else if (effect->type == EFFECT_FOLLOW)
        follow_branch(m, &effect->follow);
    else if (effect->type == EFFECT_MIX)
        mix(m, effect->recipe);
    else if (effect->type == EFFECT_LOAD)
        load_commit(m, &effect->load);
}

static void finish(struct machine *m, enum node_commit_result result)
{
    struct node_event event = {.type = NODE_COMMIT};

    snprintf(event.commit.commit, sizeof event.commit.commit, "%s",
             m->cluster->commits[m->sync.commit].id);
    event.commit.result = result;
    event.commit.reason = "it does not continue what this node has accepted";
    agent_post(m, &event);
    next(m);
}

/* As uv_sync_merge. The same parents give the same commit on every node. */
static enum node_commit_result merge(struct machine *m)
{
    struct cluster *c = m->cluster;
    struct commit plan;
    int commit = 0;

    if (!merge_plan(c, m->head, m->sync.commit, &plan))
        return NODE_COMMIT_DIVERGED;
    if (m->sync.load.merge != LOAD_MERGE_NOW)
        return NODE_COMMIT_UNREACHABLE;
    while (commit < c->commit_count &&
           memcmp(c->commits[commit].parents, plan.parents, sizeof plan.parents) != 0)
        commit++;
    if (commit == c->commit_count) {
        set_tip(c, make_commit(c, plan.parents[0], plan.parents[1], &plan.spec));
        memcpy(c->commits[commit].set_aside, plan.set_aside, sizeof plan.set_aside);
    }
    world_trace(c, "pi%zu merges the commits %d and %d", m->index + 1, m->head, m->sync.commit);
    land(m, commit);
    return NODE_COMMIT_OLDER;
}

/* The objects are here: is it of interest? */
static void judge(struct machine *m)
{
    const struct cluster *c = m->cluster;
    const struct sync *s = &m->sync;
    bool older = m->head >= 0 && git_descends(c, m->head, s->commit);

    if (older && s->load.from.v != 0) {
        finish(m, NODE_COMMIT_OLDER);
    } else if (!older && !git_descends(c, s->commit, m->head)) {
        finish(m, merge(m));
    } else {
        m->head = older ? m->head : s->commit;
        start(m, SYNC_LOAD);
    }
}

static void receive_bundle(struct machine *m)
{
    struct cluster *c = m->cluster;
    const struct machine *from = &c->machines[world_index(c, m->sync.load.from)];

    if (from->node == NULL || world_now(c) < from->paused_until ||
        !world_linked(c, m->index, from->index) || !from->repo[m->sync.commit] ||
        world_chance(c, c->chances.fetch_fails)) {
        finish(m, NODE_COMMIT_UNREACHABLE);
        return;
    }
    take_objects(m, m->sync.commit);
    judge(m);
}

static void post_loaded(struct machine *m)
{
    const struct cluster *c = m->cluster;
    struct node_event event = {.type = NODE_DESIRED};
    int commit = m->sync.commit;

    event.desired.place = revisions_place(c, commit);
    event.desired.desired = git_desired(m->cluster, commit);
    event.desired.subject = "a commit";
    event.desired.canary = c->commits[commit].canary;
    event.desired.is_older = commit != m->head;
    event.desired.must_store = commit != m->sync.applied;
    if (commit == m->head) {
        event.desired.changes =
            revisions_list_changes(m->cluster, m->sync.since, event.desired.desired);
        m->sync.loaded_head = m->sync.since = commit;
    }
    world_trace(m->cluster, "pi%zu loads commit %d", m->index + 1, commit);
    agent_post(m, &event);
    next(m);
}

static void post_mixture(struct machine *m)
{
    struct cluster *c = m->cluster;
    struct recipe *recipe = m->sync.recipe;
    struct node_event event = {.type = NODE_DESIRED,
                               .desired = {.desired = revisions_mix(c, recipe),
                                           .recipe = recipe->key,
                                           .subject = "a commit",
                                           .canary = c->commits[git_find(c, recipe->commit)].canary,
                                           .is_older = true}};

    if (event.desired.desired == NULL)
        event = (struct node_event){.type = NODE_COMMIT,
                                    .commit = {.result = NODE_COMMIT_FAILED,
                                               .recipe = recipe->key,
                                               .reason = "it is invalid"}};
    free(recipe);
    m->sync.recipe = NULL;
    agent_post(m, &event);
    next(m);
}

void git_task(struct machine *m)
{
    struct sync *s = &m->sync;

    switch (s->phase) {
    case SYNC_BRANCH:
        s->commit = m->head;
        if (m->head == s->loaded_head)
            next(m);
        else
            start(m, SYNC_LOAD);
        break;
    case SYNC_CHECK:
        if (m->repo[s->commit])
            judge(m);
        else if (s->load.from.v == 0)
            finish(m, NODE_COMMIT_UNREACHABLE);
        else
            start(m, SYNC_ASK);
        break;
    case SYNC_ASK:
        receive_bundle(m);
        break;
    case SYNC_LOAD:
        post_loaded(m);
        break;
    case SYNC_MIX:
        post_mixture(m);
        break;
    case SYNC_STORE:
        s->applied = s->commit;
        m->applied_at[s->commit] = world_now(m->cluster) + 1;
        finish(m, NODE_COMMIT_STORED);
        break;
    }
}

void git_discard(const struct node_event *event)
{
    if (event->type != NODE_DESIRED)
        return;
    desired_free(event->desired.desired);
    changes_free(event->desired.changes);
}

void git_marked(struct machine *m)
{
    for (size_t i = 0; i < ROLLOUT_BAD_MAX; i++) {
        int commit = m->marks.bad[i][0] != '\0' ? git_find(m->cluster, m->marks.bad[i]) : -1;
        if (commit >= 0)
            m->given_up[commit] = true;
    }
}
