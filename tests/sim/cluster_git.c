/* Repositories, the way of a commit into the node (as agent/git/uv_sync.c goes it), and what the
 * commits of a simulation say. */
#include "tests/sim/cluster_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DOCUMENT_MAX 8192

/* ---- what commits say ---- */

static void write_cluster(const struct cluster *c, const struct cluster_spec *spec, char *text,
                          size_t size)
{
    char defaults[128] = "";
    char hold_down[40] = "";
    size_t n;

    if (spec->hold_down_s > 0)
        snprintf(hold_down, sizeof hold_down, "  holdDownSeconds: %u\n", spec->hold_down_s);
    if (spec->order != NULL || spec->data.by_default || spec->singleton_failover)
        snprintf(defaults, sizeof defaults, "  defaults:\n%s%s%s%s\n",
                 spec->data.by_default ? "    data: keep\n" : "",
                 spec->singleton_failover ? "    singletonFailover: true\n" : "",
                 spec->order != NULL ? "    updateOrder: " : "",
                 spec->order != NULL ? spec->order : "");
    n = (size_t)snprintf(text, size,
                         "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: sim}\n"
                         "spec:\n  pool: 10.77.0.210-10.77.0.230\n%s"
                         "  sync: {healthTimeoutSeconds: %u%s}\n%s  nodes:\n",
                         hold_down, spec->health_s, spec->canary ? ", canary: pi1" : "", defaults);
    for (size_t i = 0; i < c->options.nodes && i < DESIRED_NODES_MAX && n < size; i++)
        n += (size_t)snprintf(text + n, size - n, "    - {name: pi%zu, labels: {zone: %s}}\n",
                              i + 1, i % 2 == 0 ? "a" : "b");
}

static size_t write_rest_api(const struct cluster_spec *spec, char *text, size_t size)
{
    static const char probes[] =
        "  readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 2}\n"
        "  livenessProbe: {httpGet: {path: /health, port: http}, initialDelaySeconds: 5, "
        "periodSeconds: 5, timeoutSeconds: 2}\n";
    char crash[64] = "";
    char files[96] = "";
    const char *build =
        spec->bad_sources ? "  build: {command: [\"false\"]}\n" : "  build: {command: [make]}\n";
    const char *step = spec->bad_step ? "  lifecycle: {preUpdate: {exec: {command: [fails]}}}\n"
                                      : "  lifecycle: {preUpdate: {exec: {command: [migrate]}}}\n";

    if (spec->conf > 0)
        snprintf(files, sizeof files, "  files: [{path: conf, content: %s%u, onChange: Signal}]\n",
                 spec->bad_conf ? PROCESS_SICK : "conf-", spec->conf);
    if (spec->crash_ms > 0)
        snprintf(crash, sizeof crash, ", {name: CRASH_MS, value: \"%u\"}", spec->crash_ms);
    return (size_t)snprintf(text, size,
                            "apiVersion: covey.dev/v1\nkind: Workload\n"
                            "metadata: {name: rest-api}\nspec:\n  replicas: %u\n"
                            "  command: [rest-api]\n  data: scratch\n"
                            "  ports: [{name: http, port: 5000}]\n"
                            "  env: [{name: REVISION, value: \"%s%u\"}%s]\n"
                            "  terminationGracePeriodSeconds: 10\n"
                            "  updateStrategy: {maxUnavailable: %u, handOver: %s}\n%s%s%s%s",
                            spec->replicas, spec->fails ? PROCESS_SICK : "", spec->revision, crash,
                            spec->away > 0 ? spec->away : 1, spec->hand_over ? "true" : "false",
                            spec->probed ? probes : "", files, spec->sources > 0 ? build : "",
                            spec->migrates ? step : "");
}

static size_t write_others(const struct cluster_spec *spec, char *text, size_t size)
{
    size_t n = 0;

    if (spec->web > 0)
        n += (size_t)snprintf(
            text + n, size - n,
            "---\napiVersion: covey.dev/v1\nkind: Workload\n"
            "metadata: {name: web}\nspec:\n  replicas: %u\n  command: [web]\n"
            "  ports: [{name: http, port: 8000}]\n%s"
            /* Each could lead to another replica: they are told apart by what is kept, not tried.
             */
            "  env: [{name: API_URL, value: \"http://${service:rest-api/http}\"},\n"
            "        {name: ALL, value: \"${service:rest-api/http} ${service:rest-api/http} "
            "${service:rest-api/http} ${service:rest-api/http} ${service:rest-api/http} "
            "${service:rest-api/http} ${service:rest-api/http}\"}]\n"
            "  readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}\n",
            spec->web, spec->web_depends ? "  dependsOn: [rest-api]\n" : "");
    if (spec->metrics)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: Workload\n"
                              "metadata: {name: metrics-app}\nspec:\n  command: [metrics-app]\n"
                              "  nodeSelector: {zone: a}\n");
    if (spec->ledger)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: Workload\n"
                              "metadata: {name: ledger}\nspec:\n  singleton: true\n"
                              "  command: [ledger]\n");
    if (spec->servers > 0)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: K3s\nmetadata: {name: home}\n"
                              "spec: {servers: [%.*s]}\n",
                              (int)(4 * spec->servers - 1), "pi1,pi2,pi3");
    if (spec->cron != NULL)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: CronWorkload\n"
                              "metadata: {name: job}\nspec:\n  schedule: \"%s\"\n"
                              "  concurrencyPolicy: %s\n  command: [job]\n",
                              spec->cron, spec->overlap != NULL ? spec->overlap : "Forbid");
    return n;
}

static void write_data(const struct cluster_data *data, char *text, size_t size)
{
    static const char *const selectors[] = {"{}", "{zone: a}", "{zone: b}"};
    char backup[96] = "";

    if (data->replicas == 0)
        return;
    if (data->backup != NULL)
        snprintf(backup, sizeof backup, "  backup: %s\n", data->backup);
    snprintf(text, size,
             "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n"
             "  command: [db%s]\n  replicas: %u\n  singleton: %s\n  nodeSelector: %s\n%s%s"
             "  env: [{name: REVISION, value: \"%u\"}]\n  ports: [{name: sql, port: 5432}]\n"
             "  updateStrategy: {handOver: %s}\n  terminationGracePeriodSeconds: 5\n"
             "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: notes}\nspec:\n"
             "  command: [notes]\n  env: [{name: REVISION, value: \"%u\"}]\n",
             data->renamed ? "renamed" : "db", data->saves ? ", saves" : "", data->replicas,
             data->singleton ? "true" : "false", selectors[data->zone],
             data->keep ? "  data: keep\n" : "", backup, data->revision,
             data->hand_over ? "true" : "false", data->revision);
}

static size_t write_shop(const struct cluster_spec *spec, char *text, size_t size)
{
    static const char pair[] =
        "  replicas: 2\n  pair:\n    address: 10.77.0.229\n"
        "    follow: {exec: {command: [follow]}}\n    pair: {exec: {command: [pair]}}\n"
        "    alone: {exec: {command: [alone]}}\n    keepsUp: {exec: {command: [keeps-up]}}\n";
    static const char dumps[] = "  backup: {schedule: \"* * * * *\", exec: {command: [dump]}}\n";

    if (spec->shop == CLUSTER_NO_SHOP)
        return 0;
    return (size_t)snprintf(
        text, size,
        "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: shop}\nspec:\n"
        "  command: [shop]\n  data: keep\n  ports: [{name: sql, port: 5432}]\n"
        "  env: [{name: REVISION, value: \"%s%u\"}]\n  terminationGracePeriodSeconds: 5\n"
        "  readinessProbe: {tcpSocket: {}, periodSeconds: 1}\n%s%s",
        spec->fails ? PROCESS_SICK : "", spec->shop_revision,
        spec->shop == CLUSTER_SHOP_PAIR ? pair : "", spec->dumps ? dumps : "");
}

static void write_vips(const struct cluster_spec *spec, char *text, size_t size)
{
    size_t n =
        (size_t)snprintf(text, size,
                         "apiVersion: covey.dev/v1\nkind: VirtualIP\nmetadata: {name: front}\n"
                         "spec: {mode: solo, address: 10.77.0.210}\n%s",
                         spec->strict_vip ? "---\napiVersion: covey.dev/v1\nkind: VirtualIP\n"
                                            "metadata: {name: back}\n"
                                            "spec: {mode: strict, address: 10.77.0.230}\n"
                                          : "");

    for (unsigned i = 0; i < spec->vips && n < size; i++)
        n += (size_t)snprintf(text + n, size - n,
                              "---\napiVersion: covey.dev/v1\nkind: VirtualIP\n"
                              "metadata: {name: pooled-%02u}\nspec: {mode: solo}\n",
                              i);
}

static void move_pool(char *text, unsigned subnet)
{
    while ((text = strstr(text, "10.77.0.")) != NULL) {
        text += strlen("10.77.");
        *text = (char)('0' + subnet);
    }
}

struct desired *git_desired(struct cluster *c, int commit)
{
    return git_parse(c, commit, &c->commits[commit].spec);
}

struct desired *git_parse(struct cluster *c, int commit, const struct cluster_spec *spec)
{
    char apps[CLUSTER_APPS * APP_DOCUMENT_MAX];
    char *text = world_must(malloc(3 * DOCUMENT_MAX));
    char tree[COMMIT_TEXT];
    size_t count = spec->sources > 0 ? 4 : 3;
    struct desired_file files[4 + 2 * CLUSTER_APPS] = {
        {.path = "cluster.yaml", .data = text},
        {.path = "apps/web/all.yaml", .data = text + DOCUMENT_MAX},
        {.path = "apps/web/vip.yaml", .data = text + 2 * DOCUMENT_MAX},
        {.path = "apps/web//apps/web/src/", .data = tree},
    };
    struct desired *desired;
    struct err err;
    size_t n;

    write_cluster(c, spec, text, DOCUMENT_MAX);
    n = write_rest_api(spec, text + DOCUMENT_MAX, DOCUMENT_MAX);
    n += write_others(spec, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    n += write_shop(spec, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    write_data(&spec->data, text + DOCUMENT_MAX + n, DOCUMENT_MAX - n);
    text[2 * DOCUMENT_MAX] = '\0';
    if (!spec->no_vips)
        write_vips(spec, text + 2 * DOCUMENT_MAX, DOCUMENT_MAX);
    for (size_t i = 0; i < 3; i++)
        move_pool(text + i * DOCUMENT_MAX, spec->subnet);
    snprintf(tree, sizeof tree, "%040u", spec->sources);
    count += apps_write(spec, apps, files + count);
    for (size_t i = 0; i < count; i++)
        files[i].size = strlen(files[i].data);
    if (desired_parse(c->commits[commit].id, files, count, &desired, NULL, &err) != ERR_NONE) {
        fprintf(stderr, "cluster: %s\n", err.text);
        abort();
    }
    free(text);
    return desired;
}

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
            n->commits.held.desired != NULL)
            return -1;
        common = commit;
        trying = trying || n->commits.rollout.state == ROLLOUT_WAITING;
        unhealthy = unhealthy || n->commits.rollout.state == ROLLOUT_UNHEALTHY;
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
    m->sync.holds = m->sync.next_holds;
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

void git_load(struct machine *m, const struct effect_load *load)
{
    struct sync *s = &m->sync;

    if (s->waiting_count == SYNC_WAITING_MAX)
        memmove(&s->waiting[0], &s->waiting[1], --s->waiting_count * sizeof s->waiting[0]);
    s->waiting[s->waiting_count++] = *load;
    if (!s->busy)
        next(m);
}

void git_store(struct machine *m, const char *commit)
{
    m->sync.to_store = git_find(m->cluster, commit);
    if (!m->sync.busy)
        next(m);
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

/* The objects are here: is it of interest? */
static void judge(struct machine *m)
{
    const struct cluster *c = m->cluster;
    const struct sync *s = &m->sync;
    bool older = m->head >= 0 && git_descends(c, m->head, s->commit);

    if (older && !s->load.even_older && s->load.from.v != 0) {
        finish(m, NODE_COMMIT_OLDER);
    } else if (!older && !git_descends(c, s->commit, m->head)) {
        finish(m, NODE_COMMIT_DIVERGED);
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

    for (int i = 0; i <= commit; i++)
        event.desired.place += git_descends(c, commit, i);
    apps_load(m, commit, &event.desired);
    event.desired.subject = "a commit";
    event.desired.canary = c->commits[commit].canary;
    event.desired.is_older = commit != m->head;
    event.desired.must_store = commit != m->sync.applied;
    if (commit == m->head)
        m->sync.loaded_head = commit;
    world_trace(m->cluster, "pi%zu loads commit %d", m->index + 1, commit);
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
    desired_free(event->desired.pushed);
}

void git_marked(struct machine *m)
{
    for (size_t i = 0; i < ROLLOUT_BAD_MAX; i++) {
        int commit = m->marks.bad[i][0] != '\0' ? git_find(m->cluster, m->marks.bad[i]) : -1;
        if (commit >= 0)
            m->given_up[commit] = true;
    }
}
