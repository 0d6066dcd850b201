/* Two years of certificates on one to three nodes: with wrong clocks, nodes that are off, a CA that
 * is down, names that fail, pushes and changes of the issuer. A client with the right time checks:
 *
 *   - each host has a valid certificate, or the status says why not;
 *   - a host whose own challenge works has one, soon after the clocks and the CA are right again;
 *   - a host that had a valid one does not lose it before it expires, while the clocks are right;
 *   - the CA never sees more failures of a name in an hour than Let's Encrypt allows.
 *
 * Running nodes share their entries at once, and a job takes no time. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/network/certificates/renewal.h"
#include "proto/base/rng.h"
#include "tests/lib/fake_certificate.h"

#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define START INT64_C(2114380800) /* 2037-01-01, so that 32 bits of seconds run out */
#define DAYS 730
#define NODES_MAX 3
#define ROUTES 3
#define HOSTS 5
#define RECOVERY (RENEWAL_RETRY_MAX_S + 3 * HOUR)
#define FAILURES_MAX 5 /* of one name in an hour */
#define JOBS_MAX 20    /* of one node in one step; more is a loop */

static const char *const names[HOSTS] = {"a.lan", "b.lan", "c.lan", "d.lan", "e.lan"};

struct pi {
    struct entries entries;
    enum renewal_time_service service;
    int64_t offset; /* of its clock */
    int64_t wrong_until, off_until;
};

struct host {
    int64_t fails_until;
    int64_t failures[FAILURES_MAX]; /* as the CA has counted them, newest first */
    int64_t valid_until;            /* of the certificate that it had at the last check */
};

struct world {
    uint64_t seed;
    struct rng rng;
    int64_t now;
    struct pi pis[NODES_MAX];
    struct certificate_member members[NODES_MAX];
    size_t count;
    struct host hosts[HOSTS];
    const char *lists[ROUTES][4];
    struct desired_route routes[ROUTES];
    struct desired_acme acme;
    struct desired_certificates settings;
    struct desired desired;
    int64_t ca_down_until;
    int64_t clocks_wrong_at; /* the last time that any was */
    unsigned issued;
};

static void require(const struct world *w, bool holds, const char *rule, const char *host)
{
    if (holds)
        return;
    fprintf(stderr, "seed %" PRIu64 ", day %.2f, %s: it is not true that %s\n", w->seed,
            (double)(w->now - START) / (double)DAY, host, rule);
    exit(1);
}

static struct host *find_host(struct world *w, const char *name)
{
    return &w->hosts[name[0] - 'a'];
}

static struct renewal_view view_of(struct world *w, size_t node)
{
    for (size_t i = 0; i < w->count; i++)
        w->members[i].self = i == node;
    return (struct renewal_view){&w->desired,
                                 &w->pis[node].entries,
                                 w->members,
                                 w->count,
                                 .now = w->now + w->pis[node].offset,
                                 .waited_ms = HOUR * 1000};
}

/* ---- faults ---- */

static bool happens_every(struct world *w, int64_t days, int64_t step)
{
    return rng_range(&w->rng, 0, days * DAY) < step;
}

/* A few minutes, some hours, or up to @days. */
static int64_t draw_end(struct world *w, int64_t days)
{
    const int64_t limits[] = {600, DAY, days * DAY};

    return w->now + rng_range(&w->rng, 1, limits[rng_index(&w->rng, 3)]);
}

static void spoil_clock(struct world *w, struct pi *pi)
{
    static const int64_t days[] = {1, 20, 70, 365, 3650};
    int64_t offset = days[rng_index(&w->rng, 5)] * DAY;

    pi->offset = rng_below(&w->rng, 2) == 0 ? offset : -offset;
    pi->wrong_until = draw_end(w, 30);
    if (pi->service != RENEWAL_NO_TIME_SERVICE && rng_below(&w->rng, 4) > 0)
        pi->service = RENEWAL_TIME_NOT_SET; /* otherwise its time server is wrong */
}

static void inject_faults(struct world *w, int64_t step)
{
    size_t node = rng_index(&w->rng, w->count);

    if (happens_every(w, 60, step))
        spoil_clock(w, &w->pis[node]);
    if (w->count > 1 && node != w->seed % w->count && happens_every(w, 30, step))
        w->pis[node].off_until = draw_end(w, 200);
    if (happens_every(w, 80, step))
        w->ca_down_until = draw_end(w, 50);
    if (happens_every(w, 40, step))
        w->hosts[rng_index(&w->rng, HOSTS)].fails_until = draw_end(w, 200);
    if (happens_every(w, 100, step))
        w->routes[rng_index(&w->rng, ROUTES)].issuer =
            rng_below(&w->rng, 3) == 0 ? DESIRED_ISSUER_CLUSTER : DESIRED_ISSUER_ACME;
    if (happens_every(w, 60, step))
        w->lists[0][2] = w->lists[0][2] == NULL ? names[2] : NULL;
    if (step < HOUR ? rng_below(&w->rng, 2) == 0 : happens_every(w, 5, step)) {
        if (rng_below(&w->rng, 2) == 0)
            w->desired.commit[0] = (char)('a' + rng_below(&w->rng, 26));
        else if (w->members[node].present)
            (void)renewal_retry_orders(&w->pis[node].entries, w->now + w->pis[node].offset);
    }
}

/* ---- the nodes ---- */

static void publish(struct world *w)
{
    for (size_t i = 0; i < w->count; i++) {
        struct pi *pi = &w->pis[i];

        if (w->now >= pi->wrong_until) {
            pi->offset = 0;
            pi->service = pi->service == RENEWAL_TIME_NOT_SET ? RENEWAL_TIME_SET : pi->service;
        }
        w->members[i].present = w->now >= pi->off_until;
        w->members[i].record = (struct value_certificates){
            .wanted = 1,
            .hour = (uint32_t)((w->now + pi->offset) / HOUR),
            .clock = (uint8_t)renewal_judge_clock(pi->service, w->now + pi->offset),
            .opens = true};
        if (pi->offset != 0 && w->members[i].present)
            w->clocks_wrong_at = w->now;
    }
}

/* entries_merge would hash both to find that out. */
static bool is_same(const struct entry *a, const struct entry *b)
{
    return a->version == b->version && a->source == b->source && a->issued == b->issued &&
           a->expires == b->expires && a->failures == b->failures && a->retry == b->retry &&
           memcmp(a->started, b->started, sizeof a->started) == 0 &&
           strcmp(a->names, b->names) == 0 && strcmp(a->body, b->body) == 0;
}

static void share_entries(struct world *w)
{
    for (size_t from = 0; from < w->count; from++)
        for (size_t to = 0; to < w->count; to++) {
            const struct entries *all = &w->pis[from].entries;

            for (size_t i = 0;
                 from != to && w->members[from].present && w->members[to].present && i < all->count;
                 i++) {
                const struct entry *entry = &all->items[i];
                const struct entry *own =
                    entries_find(&w->pis[to].entries, entry->kind, entry->key);

                if (own == NULL || (own->version <= entry->version && !is_same(own, entry)))
                    (void)entries_merge(&w->pis[to].entries, entry);
            }
        }
}

static void store(struct world *w, const struct renewal_view *view,
                  const struct renewal_subject *subject, struct leaf period, struct entries *to)
{
    struct entry entry = {.kind = ENTRY_CERTIFICATE,
                          .key = wanted_key(&w->desired, subject->route, subject->host),
                          .source = wanted_source(&w->desired, subject->route),
                          .issued = view->now,
                          .expires = period.expires};
    struct text hosts = {0};
    struct text pem = {0};

    renewal_put_names(subject, &hosts);
    fake_certificate(period.from, period.expires, "x", &pem);
    entry.names = hosts.data;
    entry.body = pem.data;
    require(w, entries_replace(to, entry, view->now) == ERR_NONE, "it can be stored", hosts.data);
    text_free(&hosts);
    text_free(&pem);
    w->issued++;
}

/* Returns the error. A node whose clock is wrong by months refuses the CA's own certificate. */
static const char *ask_ca(struct world *w, const struct renewal_view *view,
                          const struct renewal_subject *subject)
{
    const char *error = "";

    if (w->now < w->ca_down_until || llabs(view->now - w->now) > 80 * DAY)
        return "no connection";
    for (const char *const *name = subject->route->hosts; *name != NULL; name++) {
        struct host *host = find_host(w, *name);

        if ((subject->host != NULL && subject->host != *name) || w->now >= host->fails_until)
            continue;
        require(w,
                host->failures[FAILURES_MAX - 1] + HOUR <= w->now ||
                    w->clocks_wrong_at + HOUR > w->now,
                "the CA's limit is kept", *name);
        memmove(host->failures + 1, host->failures, sizeof host->failures - sizeof(int64_t));
        host->failures[0] = w->now;
        error = "unauthorized";
    }
    return error;
}

static void order(struct world *w, const struct renewal_view *view,
                  const struct renewal_subject *subject, struct entries *entries)
{
    const char *error = ask_ca(w, view, subject);
    struct entry entry;

    require(w, renewal_begin_order(view, subject, entries) == ERR_NONE, "an order is stored", "");
    if (error[0] == '\0')
        store(w, view, subject, (struct leaf){w->now - HOUR, w->now + 90 * DAY}, entries);
    entry =
        *entries_find(entries, ENTRY_ORDER, wanted_key(&w->desired, subject->route, subject->host));
    renewal_end_order(&entry, view->now, error, 0);
    (void)entries_replace(entries, entry, view->now);
}

static void run_node(struct world *w, size_t node)
{
    struct renewal_view view = view_of(w, node);
    struct entries *entries = &w->pis[node].entries;
    struct renewal_subject subject;
    enum renewal_action action;

    if (renewal_trusts_clock(&view, &w->members[node]))
        wanted_prune(entries, &w->desired, view.now);
    for (int jobs = 0; (action = renewal_decide(&view, &subject)) != RENEWAL_NOTHING; jobs++) {
        require(w, jobs < JOBS_MAX && action >= RENEWAL_ISSUE, "a node comes to rest", "");
        if (action == RENEWAL_ISSUE)
            store(w, &view, &subject, renewal_choose_period(&view, subject.route), entries);
        else
            order(w, &view, &subject, entries);
    }
}

/* ---- the client ---- */

/* Whether a node reports a problem. Nodes whose clocks are all wrong may not be able to know. */
static bool is_explained(struct world *w)
{
    bool anyone_right = false;

    for (size_t i = 0; i < w->count; i++) {
        struct renewal_view view = view_of(w, i);
        struct renewal_problems problems;

        if (!w->members[i].present)
            continue;
        renewal_find_problems(&view, "", &problems);
        if (problems.missing[0] != '\0')
            return true;
        anyone_right = anyone_right ||
                       (w->pis[i].offset == 0 &&
                        (w->pis[i].service == RENEWAL_TIME_SET || w->clocks_wrong_at < w->now));
    }
    return !anyone_right;
}

/* The client reaches a node with the right time, if there is one. */
static void check_host(struct world *w, const struct desired_route *route, const char *name)
{
    const struct entries *entries = &w->pis[w->seed % w->count].entries;
    const struct entry *served = wanted_served(entries, &w->desired, route, name, w->now);
    struct host *host = find_host(w, name);
    int64_t calm = w->clocks_wrong_at;

    if (served != NULL && wanted_is_valid(served, w->now)) {
        host->valid_until = served->expires;
        return;
    }
    require(w, is_explained(w), "the status says why it has no valid certificate", name);
    require(w, w->now >= host->valid_until || w->clocks_wrong_at == w->now,
            "a valid certificate stays", name);
    host->valid_until = 0;
    if (route->issuer == DESIRED_ISSUER_ACME) {
        calm = calm > w->ca_down_until ? calm : w->ca_down_until;
        calm = RECOVERY + (calm > host->fails_until ? calm : host->fails_until);
    }
    require(w, w->now <= calm, "it has a valid certificate when nothing prevents that", name);
}

static void begin(struct world *w, uint64_t seed)
{
    *w = (struct world){
        .seed = seed,
        .now = START,
        .count = (size_t)(1 + seed / 2 % NODES_MAX),
        .lists = {{names[0], names[1]}, {names[3]}, {names[4], names[1]}},
        .acme = {.email = "ann@example.com"},
        .settings = {.generation = 1, .lifetime_s = DESIRED_LIFETIME_S, .acme = &w->acme},
        .desired = {.routes = w->routes, .route_count = ROUTES, .certificates = &w->settings}};
    rng_seed(&w->rng, seed);
    for (size_t i = 0; i < ROUTES; i++)
        w->routes[i] =
            (struct desired_route){.name = "web",
                                   .hosts = w->lists[i],
                                   .issuer = i == 1 ? DESIRED_ISSUER_CLUSTER : DESIRED_ISSUER_ACME};
    for (size_t i = 0; i < w->count; i++) {
        w->pis[i].service = rng_below(&w->rng, 2) == 0 ? RENEWAL_TIME_SET : RENEWAL_NO_TIME_SERVICE;
        (void)entries_merge(&w->pis[i].entries,
                            &(struct entry){ENTRY_AUTHORITY, .key = 1, .names = "", .body = ""});
    }
}

static void run_seed(uint64_t seed)
{
    static struct world w;
    int hurry = 0; /* steps of minutes, in which the owner pushes and asks again and again */

    begin(&w, seed);
    while (w.now < START + DAYS * DAY) {
        int64_t step = hurry > 0 ? 180 : 2 * HOUR;

        hurry = happens_every(&w, 20, step) ? 30 : hurry - 1;
        w.now += step;
        inject_faults(&w, step);
        publish(&w);
        share_entries(&w);
        for (size_t i = 0; i < w.count; i++)
            if (w.members[i].present)
                run_node(&w, i);
        share_entries(&w);
        for (size_t i = 0; i < ROUTES; i++)
            for (const char *const *name = w.routes[i].hosts; *name != NULL; name++)
                check_host(&w, &w.routes[i], *name);
    }
    require(&w, w.issued < 250, "certificates are not issued without need", "all");
    for (size_t i = 0; i < w.count; i++)
        entries_free(&w.pis[i].entries);
}

int main(int argc, char **argv)
{
    char *end = NULL;
    uint64_t first = argc == 3 && strcmp(argv[1], "--seeds") == 0 ? strtoull(argv[2], &end, 10) : 0;
    uint64_t last = end != NULL && *end == '-' ? strtoull(end + 1, NULL, 10) : 0;

    if (last == 0 || last < first) {
        fputs("usage: sim_certificates --seeds FIRST-LAST\n", stderr);
        return 2;
    }
    for (uint64_t seed = first; seed <= last; seed++)
        run_seed(seed);
    return 0;
}
