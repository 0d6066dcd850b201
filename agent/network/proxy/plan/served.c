#include "agent/network/proxy/plan/served.h"

#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/wanted.h"

#define FILTER_NAMES_MAX 8000 /* bytes of further names; HAProxy limits the words of a line */

enum { EXACT = 1, CURRENT = 2, VALID = 4 }; /* what counts for a certificate, least first */

struct chooser {
    struct proxy_policy *policies;
    struct text *names; /* of the sealed certificate of each policy */
    size_t count;
    const struct entries *entries;
    const struct desired *desired;
    int64_t now;
    bool failed;
};

struct offer {
    struct proxy_policy *policy; /* NULL: there is none */
    const char *pem;
    int rank;
    int64_t expires;
};

static bool is_valid(const struct leaf *leaf, int64_t now)
{
    return leaf->from <= now && now < leaf->expires;
}

static void compare(struct offer *best, struct offer offer)
{
    if (best->policy == NULL || offer.rank > best->rank ||
        (offer.rank == best->rank && offer.expires > best->expires))
        *best = offer;
}

static void take_offers(const struct chooser *c, size_t i, const char *host, struct offer *best)
{
    struct proxy_policy *policy = &c->policies[i];
    const struct desired_route *route = policy->route;
    const struct entry *entry = wanted_served(c->entries, c->desired, route, host, c->now);
    int rank = text_list_has(route->hosts, host) ? EXACT : 0;

    if (policy->certificate != NULL) {
        bool valid = is_valid(&policy->leaf, c->now) && c->names[i].data != NULL &&
                     leaf_covers(c->names[i].data, host);

        compare(best, (struct offer){policy, policy->certificate,
                                     rank + CURRENT + (valid ? VALID : 0), policy->leaf.expires});
    }
    if (entry == NULL || policy->blocked)
        return;
    if (route->issuer != DESIRED_ISSUER_NONE && entry->source == wanted_source(c->desired, route))
        rank += CURRENT;
    compare(best,
            (struct offer){policy, entry->body, rank + (wanted_is_valid(entry, c->now) ? VALID : 0),
                           entry->expires});
}

static struct offer find_best(const struct chooser *c, const char *host)
{
    struct offer best = {0};

    for (size_t i = 0; i < c->count; i++)
        if (desired_route_has_tls(c->policies[i].route) &&
            desired_route_has_host(c->policies[i].route, host))
            take_offers(c, i, host, &best);
    return best;
}

/* The names for which @policy serves @pem; NULL without memory. */
static struct text *obtain_names(struct chooser *c, struct proxy_policy *policy, const char *pem)
{
    struct proxy_served *served;

    for (size_t i = 0; i < policy->served_count; i++)
        if (strcmp(policy->served[i].pem, pem) == 0)
            return &policy->served[i].names;
    served = realloc(policy->served, (policy->served_count + 1) * sizeof *served);
    if (served != NULL) {
        policy->served = served;
        served += policy->served_count;
        *served = (struct proxy_served){.pem = strdup(pem), .issued = pem != policy->certificate};
    }
    if (served == NULL || served->pem == NULL) {
        c->failed = true;
        return NULL;
    }
    policy->served_count++;
    return &served->names;
}

static void add_name(struct chooser *c, const struct offer *offer, const char *mark,
                     const char *host)
{
    struct text *names = obtain_names(c, offer->policy, offer->pem);

    if (names != NULL)
        text_put(names, " %s%s", mark, host);
    c->failed = c->failed || names == NULL || names->failed;
}

static bool is_listed_before(const struct chooser *c, size_t end, const char *host)
{
    for (size_t i = 0; i < end; i++)
        if (desired_route_has_tls(c->policies[i].route) &&
            text_list_has(c->policies[i].route->hosts, host))
            return true;
    return false;
}

/* HAProxy prefers a wildcard with an ECDSA key to the exact name with an RSA key, unless the name
 * is excluded from the wildcard. */
static void exclude_from_wildcard(struct chooser *c, const char *host, const char *pem)
{
    struct text wildcard = {0};
    struct offer other = {0};

    text_put(&wildcard, "*%s", host + strcspn(host, "."));
    if (!wildcard.failed)
        other = find_best(c, wildcard.data);
    if (other.policy != NULL && other.pem != pem)
        add_name(c, &other, "!", host);
    c->failed = c->failed || wildcard.failed;
    text_free(&wildcard);
}

static void serve_hosts(struct chooser *c, size_t i)
{
    const char *const *hosts = c->policies[i].route->hosts;

    for (size_t k = 0; hosts[k] != NULL; k++) {
        struct offer best = find_best(c, hosts[k]);

        if (best.policy == NULL) {
            c->policies[i].waiting |= UINT32_C(1) << k;
        } else if (!is_listed_before(c, i, hosts[k])) {
            add_name(c, &best, "", hosts[k]);
            exclude_from_wildcard(c, hosts[k], best.pem);
        }
    }
}

/* A sealed certificate also serves its names that no Route with tls has. A line without a name
 * would mean all of its names, so one that serves none gets a name that does not exist. */
static void serve_other_names(struct chooser *c, size_t i)
{
    struct proxy_policy *policy = &c->policies[i];
    const struct offer own = {.policy = policy, .pem = policy->certificate};
    const struct text *names = &policy->served[0].names;
    char *rest = c->names[i].data;

    for (const char *name; (name = strsep(&rest, " ")) != NULL && rest != NULL;)
        if (names->size < FILTER_NAMES_MAX && !desired_host_has_tls(c->desired, name))
            add_name(c, &own, "", name);
    if (names->size == 0)
        add_name(c, &own, "", "unused.invalid");
}

int proxy_served_choose(struct proxy_policy *policies, size_t count, const struct entries *entries,
                        const struct desired *desired, int64_t now)
{
    struct chooser c = {policies,  calloc(count + 1, sizeof *c.names), count, entries, desired,
                        .now = now};

    if (c.names == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < count; i++) {
        if (policies[i].certificate == NULL)
            continue;
        if (!leaf_read(policies[i].certificate, &policies[i].leaf, &c.names[i]))
            policies[i].leaf = (struct leaf){0};
        (void)obtain_names(&c, &policies[i], policies[i].certificate);
    }
    for (size_t i = 0; !c.failed && i < count; i++)
        if (desired_route_has_tls(policies[i].route))
            serve_hosts(&c, i);
    for (size_t i = 0; i < count; i++) {
        if (!c.failed && policies[i].certificate != NULL)
            serve_other_names(&c, i);
        text_free(&c.names[i]);
    }
    free(c.names);
    return c.failed ? ERR_NOMEM : ERR_NONE;
}

uint64_t proxy_served_digest(const struct proxy_policy *policies, size_t count,
                             const struct entries *entries, int64_t now)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < count; i++)
        digest = hash64_mix(digest, is_valid(&policies[i].leaf, now));
    for (size_t i = 0; i < entries->count; i++)
        digest = hash64_mix(digest, wanted_is_valid(&entries->items[i], now));
    return digest;
}
