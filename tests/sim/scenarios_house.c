/* New addresses, routers and subnets amid all other faults. The old router may stay on, with a Pi
 * still behind it. Checked meanwhile: no two processes of a singleton run at once
 * (cluster_machine.c), a pair loses no commit (cluster_pair.c), and no node says "All good" about
 * an address or a process that cannot be reached (cluster_headline.c). In the end the owner does
 * only what the status asks for. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/scenario.h"

#define POLL_MS 1000
#define RECOVER_MS 900000  /* a start limit is shorter */
#define LAST_FAULT_MS 2000 /* a drain has stopped its processes */
#define TESTED_MS 8000     /* the router's test is over */
#define FOLLOW_MS 3000     /* from a new address to a new process, whose own start is not counted */
#define APART_MS 20000     /* for so long the nodes run different commits */
#define POOL_WRITES_MAX 8  /* of each node for one commit; records arrive one by one */
#define QUIET_MS 60000
#define AGENT_DOWN_MS 20000 /* at most; longer than the hold-down */

struct house {
    struct cluster *cluster;
    struct cluster_spec spec;
    size_t router; /* the newest */
};

static bool says(const struct house *h, size_t node, const char *text)
{
    char headline[CLUSTER_TEXT_MAX];

    cluster_headline(h->cluster, node, headline, sizeof headline);
    return strstr(headline, text) != NULL;
}

static void connect_all(struct house *h)
{
    for (size_t i = 0; i < cluster_count(h->cluster); i++)
        cluster_connect(h->cluster, i, h->router, rng_below(cluster_rng(h->cluster), 2) == 0);
}

/* The owner types the command that @node shows. */
static void follow_advice(struct house *h, size_t node)
{
    unsigned subnet = cluster_subnet(h->cluster, h->router);
    char command[64];

    snprintf(command, sizeof command, "agentctl pool 10.77.%u.210-10.77.%u.230", subnet, subnet);
    if (h->spec.subnet == subnet || !says(h, node, command))
        return;
    h->spec.subnet = subnet;
    cluster_push(h->cluster, node, &h->spec);
}

static void change_network(struct house *h)
{
    struct cluster *c = h->cluster;
    struct rng *rng = cluster_rng(c);
    size_t node = rng_index(rng, cluster_count(c));

    cluster_disturb(c);
    switch (rng_below(rng, 8)) {
    case 0:
        cluster_swap_addresses(c);
        break;
    case 1:
        cluster_move(c, node);
        break;
    case 2: /* the router has lost its leases */
        for (size_t i = 0; i < cluster_count(c); i++)
            cluster_move(c, i);
        break;
    case 3:
    case 4:
        h->router = cluster_add_router(c, (unsigned)rng_below(rng, 2), rng_below(rng, 4) == 0);
        if (rng_below(rng, 2) == 0)
            connect_all(h);
        else
            cluster_connect(c, node, h->router, rng_below(rng, 2) == 0);
        break;
    case 5: /* perhaps back to an earlier one */
        cluster_connect(c, node, rng_index(rng, h->router + 1), rng_below(rng, 2) == 0);
        break;
    case 6:
        connect_all(h);
        break;
    default:
        follow_advice(h, node);
        break;
    }
}

/* A router that fails its test leaves a note in the first line. */
static bool is_well(const struct house *h, char why[CLUSTER_TEXT_MAX])
{
    for (size_t i = 0; i < cluster_count(h->cluster); i++) {
        cluster_headline(h->cluster, i, why, CLUSTER_TEXT_MAX);
        if ((strncmp(why, "All good", strlen("All good")) != 0 &&
             strncmp(why, "Running", strlen("Running")) != 0) ||
            strstr(why, "its router") != NULL)
            return false;
    }
    return h->spec.shop != CLUSTER_NO_SHOP || cluster_converged(h->cluster, why, CLUSTER_TEXT_MAX);
}

static bool recover(struct house *h)
{
    struct cluster *c = h->cluster;
    int64_t end = cluster_now(c) + RECOVER_MS;
    char why[CLUSTER_TEXT_MAX] = "";

    faults_end(c);
    connect_all(h);
    while (cluster_run(c, POLL_MS) && !is_well(h, why)) {
        follow_advice(h, 0);
        if (cluster_now(c) > end)
            cluster_break(c, "no recovery: %s", why);
    }
    if (h->spec.subnet != cluster_subnet(c, h->router))
        cluster_break(c, "all is well with a pool outside the network");
    return cluster_broken(c)[0] == '\0';
}

static bool begin(struct house *h, struct cluster *c)
{
    struct rng *rng = cluster_rng(c);

    *h = (struct house){.cluster = c, .spec = spec_default(c)};
    h->spec.web_depends = rng_below(rng, 2) == 0;
    h->spec.probed = rng_below(rng, 2) == 0;
    h->spec.hand_over = rng_below(rng, 4) == 0;
    h->spec.order = rng_below(rng, 2) == 0 ? "StartFirst" : "StopFirst";
    h->spec.shop = rng_below(rng, 4) == 0 ? CLUSTER_SHOP_PAIR : CLUSTER_NO_SHOP;
    h->spec.singleton_failover = rng_below(rng, 2) == 0;
    cluster_use_routers(c);
    cluster_watch_headlines(c);
    cluster_run(c, 3000);
    cluster_push(c, 0, &h->spec);
    return recover(h) && cluster_run(c, TESTED_MS);
}

void play_house(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct house h;
    int64_t end;

    if (!begin(&h, c))
        return;
    end = cluster_now(c) + (int64_t)(run->hours * HOUR_MS);
    while (cluster_now(c) < end && cluster_broken(c)[0] == '\0') {
        change_network(&h);
        faults_play(c, 1, (FAULT_ALL & ~FAULT_PUSHES) | FAULT_NO_POWER_SAVE);
    }
    if (cluster_run(c, LAST_FAULT_MS))
        recover(&h);
}

/* Without other faults: what has the address follows at once, and nothing else restarts. */
void play_new_address(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    size_t node = rng_index(cluster_rng(c), cluster_count(c));
    uint64_t ledger, metrics;
    struct house h;

    if (!begin(&h, c))
        return;
    ledger = cluster_process_serial(c, "ledger.0");
    metrics = cluster_process_serial(c, "metrics-app.0");
    if (ledger == 0 || metrics == 0)
        cluster_break(c, "ledger or metrics-app does not run before the address changes");
    cluster_move(c, node);
    if (cluster_run(c, FOLLOW_MS) && cluster_has_stranded_process(c, node, "rest-api"))
        cluster_break(c, "rest-api still has the old address of pi%zu", node + 1);
    if (recover(&h) && (cluster_process_serial(c, "ledger.0") != ledger ||
                        cluster_process_serial(c, "metrics-app.0") != metrics))
        cluster_break(c, "a process that was not given the address was restarted");
}

/* A program that has saved nothing must not start on another node because addresses have changed,
 * even if its own node's agent is down just then. */
void play_swapped_addresses(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct rng *rng = cluster_rng(c);
    struct cluster_spec spec = {.data = {.replicas = 1, .by_default = true, .saves = true}};
    int home;

    cluster_use_routers(c);
    cluster_run(c, TESTED_MS);
    cluster_push(c, 0, &spec);
    cluster_run(c, QUIET_MS);
    home = cluster_runs_on(c, "db.0");
    if (home < 0) {
        cluster_break(c, "db does not run");
        return;
    }
    if (rng_below(rng, 2) == 0) {
        cluster_kill(c, (size_t)home, rng_range(rng, POLL_MS, AGENT_DOWN_MS));
        cluster_run(c, rng_range(rng, 0, POLL_MS));
    }
    if (rng_below(rng, 2) == 0) {
        cluster_swap_addresses(c);
    } else {
        cluster_move(c, 0);
        cluster_move(c, 1);
    }
    for (int64_t end = cluster_now(c) + QUIET_MS; cluster_now(c) < end && cluster_run(c, 20);)
        if (cluster_works_on(c, "db.0", 1 - (size_t)home))
            cluster_break(c, "db was started on the other node");
    if (cluster_runs_on(c, "db.0") != home)
        cluster_break(c, "db does not run after the addresses have changed");
}

/* Only one node has the commit with another pool. Both kinds of virtual IP and a singleton's
 * tie-breaker get other addresses by it. */
void play_two_pools(struct scenario_run *run)
{
    struct cluster *c = run->cluster;
    struct cluster_spec spec = spec_default(c);
    uint64_t writes;

    spec.vips = 2;
    spec.ledger = spec.singleton_failover = true;
    cluster_run(c, 3000);
    cluster_push(c, 0, &spec);
    if (!cluster_settle(c, RECOVER_MS))
        return;
    writes = cluster_stats(c)->pool_writes;
    cluster_set_chances(c, &(struct cluster_chances){.fetch_fails = 1});
    spec.subnet = 1;
    cluster_push(c, rng_index(cluster_rng(c), cluster_count(c)), &spec);
    cluster_run(c, APART_MS);
    writes = cluster_stats(c)->pool_writes - writes;
    if (writes > POOL_WRITES_MAX * cluster_count(c))
        cluster_break(c, "the pool was stored %llu times", (unsigned long long)writes);
    cluster_heal(c);
    cluster_settle(c, RECOVER_MS);
}
