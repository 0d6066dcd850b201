#include "agent/core/machine/pool.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"

static uint32_t number_of(const uint8_t ip[4])
{
    return (uint32_t)ip[0] << 24 | (uint32_t)ip[1] << 16 | (uint32_t)ip[2] << 8 | ip[3];
}

/* ---- the register ---- */

/* "front", or "NAMESPACE/NAME". */
bool pool_name_valid(const char *name)
{
    const char *slash = strchr(name, '/');
    char space[NODE_NAME_MAX + 1];

    if (slash == NULL)
        return name_valid(name);
    if ((size_t)(slash - name) >= sizeof space)
        return false;
    snprintf(space, sizeof space, "%.*s", (int)(slash - name), name);
    return name_valid(space) && name_valid(slash + 1);
}

/* The first whose name is not less; pool->count: none. */
static size_t place_of(const struct pool *pool, const char *name)
{
    size_t at = 0;

    while (at < pool->count && strcmp(pool->entries[at].name, name) < 0)
        at++;
    return at;
}

const struct pool_entry *pool_find(const struct pool *pool, const char *name)
{
    size_t at = place_of(pool, name);

    return at < pool->count && strcmp(pool->entries[at].name, name) == 0 ? &pool->entries[at]
                                                                         : NULL;
}

/* A total order of what may be said of one name, so that all come to the same. */
static bool before(const struct value_pool *a, const struct value_pool *b)
{
    if (a->number != b->number)
        return a->number > b->number;
    if (a->stamp != b->stamp)
        return a->stamp < b->stamp;
    return memcmp(a->ip, b->ip, sizeof a->ip) < 0;
}

static int set(struct pool *pool, const char *name, const struct value_pool *value)
{
    size_t at = place_of(pool, name);
    struct pool_entry *entry = &pool->entries[at];

    if (pool_find(pool, name) == NULL) {
        if (pool->count >= POOL_MAX)
            return ERR_FULL;
        memmove(entry + 1, entry, (pool->count - at) * sizeof *entry);
        memset(entry, 0, sizeof *entry);
        assert(at == 0 || strcmp(entry[-1].name, name) < 0);
        snprintf(entry->name, sizeof entry->name, "%s", name);
        pool->count++;
    }
    entry->value = *value;
    entry->changed = true;
    return ERR_NONE;
}

int pool_merge(struct pool *pool, const char *name, const struct value_pool *value)
{
    const struct pool_entry *entry = pool_find(pool, name);

    if (entry != NULL && !before(value, &entry->value))
        return ERR_EXISTS;
    return set(pool, name, value);
}

static bool is_wished(const struct pool_requests *requests, const char *name)
{
    for (size_t i = 0; i < requests->count; i++)
        if (strcmp(requests->list[i].name, name) == 0)
            return true;
    return false;
}

bool pool_trim(struct pool *pool, const struct pool_requests *requests, char name[POOL_NAME_MAX])
{
    struct pool_entry *oldest = NULL;

    for (size_t i = 0; pool->count > POOL_KEPT && i < pool->count; i++) {
        struct pool_entry *entry = &pool->entries[i];
        if (!is_wished(requests, entry->name) &&
            (oldest == NULL || entry->value.stamp < oldest->value.stamp))
            oldest = entry;
    }
    if (oldest == NULL)
        return false;
    snprintf(name, POOL_NAME_MAX, "%s", oldest->name);
    pool->count--;
    memmove(oldest, oldest + 1, (size_t)(&pool->entries[pool->count] - oldest) * sizeof *oldest);
    return true;
}

/* ---- giving ---- */

struct giving {
    struct pool *pool;
    const struct pool_requests *requests;
    int64_t stamp;
    uint32_t first, last; /* of the pool */
    struct pool_others others;
    struct addr *addresses;
};

static bool given(const struct giving *g, uint32_t number)
{
    for (size_t i = 0; i < g->requests->count; i++)
        if (g->addresses[i].family == 4 && number_of(g->addresses[i].ip) == number)
            return true;
    return false;
}

static bool taken(const struct giving *g, uint32_t number)
{
    struct addr address = addr_from_ipv4_number(number);

    return g->others.has != NULL && g->others.has(g->others.context, &address);
}

static bool remembered(const struct giving *g, uint32_t number)
{
    for (size_t i = 0; i < g->pool->count; i++)
        if (number_of(g->pool->entries[i].value.ip) == number)
            return true;
    return false;
}

/* Of two desired names with one address, who keeps it: the one that got it later on purpose
 * (number), then the one that has had it longer. */
static bool precedes(const struct pool_entry *a, const struct pool_entry *b)
{
    if (a->value.number != b->value.number)
        return a->value.number > b->value.number;
    if (a->value.stamp != b->value.stamp)
        return a->value.stamp < b->value.stamp;
    return strcmp(a->name, b->name) < 0;
}

/* Whether what is remembered of @wish is what it may go on with. */
static bool claims(const struct giving *g, const struct pool_request *wish,
                   const struct pool_entry *entry)
{
    uint32_t number = entry != NULL ? number_of(entry->value.ip) : 0;

    if (entry == NULL)
        return false;
    return wish->if_free ? number == number_of(wish->address.ip)
                         : number >= g->first && number <= g->last;
}

static bool is_pinned(const struct pool_request *wish)
{
    return wish->address.family == 4 && !wish->if_free;
}

static bool keeps(const struct giving *g, const struct pool_request *wish,
                  const struct pool_entry *entry)
{
    if (!claims(g, wish, entry))
        return false;
    for (size_t i = 0; i < g->requests->count; i++) {
        const struct pool_request *other = &g->requests->list[i];
        const struct pool_entry *theirs = pool_find(g->pool, other->name);
        if (is_pinned(other)) {
            if (memcmp(other->address.ip, entry->value.ip, sizeof entry->value.ip) == 0)
                return false;
        } else if (theirs != entry && claims(g, other, theirs) &&
                   memcmp(theirs->value.ip, entry->value.ip, sizeof entry->value.ip) == 0 &&
                   precedes(theirs, entry)) {
            return false;
        }
    }
    return true;
}

/* So that it counts before what was known of the name, and before whom the address was given to. */
static void enter(struct giving *g, size_t index, uint32_t number)
{
    const char *name = g->requests->list[index].name;
    struct value_pool value = {.stamp = g->stamp};

    g->addresses[index] = addr_from_ipv4_number(number);
    memcpy(value.ip, g->addresses[index].ip, sizeof value.ip);
    for (size_t i = 0; i < g->pool->count; i++) {
        const struct pool_entry *entry = &g->pool->entries[i];
        if ((strcmp(entry->name, name) == 0 || number_of(entry->value.ip) == number) &&
            entry->value.number > value.number)
            value.number = entry->value.number;
    }
    value.number++;
    (void)set(g->pool, name, &value); /* a full one: given all the same, and remembered by nobody */
}

/* The lowest that nobody has or has had; then the lowest that nobody has. There are at most
 * DESIRED_VIPS_MAX + POOL_MAX of them, so that a wide pool costs nothing. */
static bool find_free(const struct giving *g, uint32_t *number)
{
    for (int pass = 0; pass < 2 && g->requests->first.family == 4; pass++)
        for (uint64_t n = g->first; n <= g->last; n++)
            if (!given(g, (uint32_t)n) && (pass == 1 || !remembered(g, (uint32_t)n)) &&
                !taken(g, (uint32_t)n)) {
                *number = (uint32_t)n;
                return true;
            }
    return false;
}

/* Searches downwards from a place in the upper half, away from the names that count upwards. */
static bool find_by_name(const struct giving *g, const char *name, uint32_t *number)
{
    uint64_t size = (uint64_t)g->last - g->first + 1;
    uint64_t start = hash64_string(name) % ((size + 1) / 2);

    for (uint64_t i = 0; g->requests->first.family == 4 && i < size; i++) {
        *number = g->last - (uint32_t)((start + i) % size);
        if (!given(g, *number) && !remembered(g, *number) && !taken(g, *number))
            return true;
    }
    return false;
}

/* Whether @request, whose entry is of no use, can go on with the address that it had. */
static bool may_go_on(const struct giving *g, const struct pool_request *request)
{
    uint32_t number = number_of(request->had.ip);

    if (is_pinned(request))
        return addr_equal(&request->had, &request->address);
    return request->had.family == 4 && !request->if_free && !request->stays && number >= g->first &&
           number <= g->last && !given(g, number) && !taken(g, number);
}

static bool is_settled(const struct giving *g, size_t index)
{
    const struct pool_entry *entry = pool_find(g->pool, g->requests->list[index].name);

    return entry != NULL && g->addresses[index].family == 4 &&
           number_of(entry->value.ip) == number_of(g->addresses[index].ip);
}

bool pool_assign(struct pool *pool, const struct pool_requests *requests, int64_t stamp, bool fresh,
                 struct pool_others others, struct addr addresses[DESIRED_VIPS_MAX])
{
    struct giving g = {.pool = pool,
                       .requests = requests,
                       .stamp = stamp,
                       .first = number_of(requests->first.ip),
                       .last = number_of(requests->last.ip),
                       .others = others,
                       .addresses = addresses};
    bool goes_on[DESIRED_VIPS_MAX] = {false}, is_postponed = false;

    for (size_t i = 0; i < requests->count; i++) {
        const struct pool_request *wish = &requests->list[i];
        const struct pool_entry *entry = pool_find(pool, wish->name);
        addresses[i] = is_pinned(wish) ? wish->address : (struct addr){0};
        if (!is_pinned(wish) && keeps(&g, wish, entry))
            addresses[i] = addr_from_ipv4_number(number_of(entry->value.ip));
    }
    for (size_t i = 0; i < requests->count; i++) {
        goes_on[i] = !is_settled(&g, i) && may_go_on(&g, &requests->list[i]);
        if (goes_on[i])
            addresses[i] = requests->list[i].had;
    }
    for (size_t i = 0; i < requests->count; i++) {
        uint32_t number = number_of(requests->list[i].address.ip);
        if (requests->list[i].if_free && addresses[i].family == 0 && fresh && !given(&g, number) &&
            !taken(&g, number))
            enter(&g, i, number);
    }
    for (size_t i = 0; i < requests->count; i++) {
        const struct pool_request *wish = &requests->list[i];
        const struct pool_entry *entry = pool_find(pool, wish->name);
        uint32_t number = number_of(addresses[i].ip);
        if (goes_on[i] && requests->contested)
            is_postponed = true;
        else if (goes_on[i] || (is_pinned(wish) && !is_settled(&g, i)) ||
                 (!wish->if_free && addresses[i].family == 0 && fresh &&
                  (entry == NULL || !wish->stays) &&
                  ((wish->by_name && find_by_name(&g, wish->name, &number)) ||
                   find_free(&g, &number))))
            enter(&g, i, number);
    }
    return is_postponed;
}
