/* Assigns pool addresses to VirtualIPs and k3s Services. Pure.
 *
 * There is one entry per name, which every node stores and passes on. A name keeps its address as
 * other names come and go, and gets it back when it returns if the address is still free. There is
 * no coordinator: entries merge in a fixed order, and new assignments depend only on the desired
 * state and the entries, so nodes with the same input reach the same result. Nodes with different
 * desired states would overwrite each other's entries without end, so each keeps its own address.
 */
#ifndef COVEY_CORE_POOL_H
#define COVEY_CORE_POOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/desired/desired.h"
#include "proto/base/id.h"
#include "proto/record/value.h"

#define POOL_MAX (2 * DESIRED_VIPS_MAX)
#define POOL_KEPT (DESIRED_VIPS_MAX + 32) /* entries left by pool_trim, unused included */

#define POOL_NAME_MAX (2 * NODE_NAME_MAX + 2) /* "front" or "NAMESPACE/NAME", and a zero */

struct pool_entry {
    char name[POOL_NAME_MAX];
    struct value_pool value;
    bool changed; /* set on every change; the caller clears it */
};

struct pool { /* {0} is empty */
    size_t count;
    struct pool_entry entries[POOL_MAX]; /* sorted by name */
};

/* A name that needs an address. */
struct pool_request {
    const char *name;
    struct addr address; /* family 0: any address of the pool */
    struct addr had;     /* what this node gave it last; family 0: nothing */
    bool if_free;        /* true: gets address only if it is free; false: always gets it */
    bool by_name; /* a new address depends on the name, so that nodes apart choose the same one */
    bool stays;   /* if it has ever had an address, it gets no other */
};

struct pool_requests {
    const struct pool_request *list;
    size_t count;            /* at most DESIRED_VIPS_MAX; each name once */
    struct addr first, last; /* the pool's range */
    bool contested;          /* another node may have other requests */
};

bool pool_name_valid(const char *name);

const struct pool_entry *pool_find(const struct pool *pool, const char *name); /* or NULL */

/* Stores @value if it takes precedence over the entry for @name. ERR_EXISTS: it does not;
 * ERR_FULL. */
int pool_merge(struct pool *pool, const char *name, const struct value_pool *value);

struct pool_others { /* addresses in use outside the pool; .has NULL: none */
    bool (*has)(const void *context, const struct addr *address);
    const void *context;
};

/* Writes the address for each of @requests to @addresses (family 0: it must wait), and dates new
 * entries @stamp (Unix seconds). New addresses are assigned only if @fresh is set, and never one
 * that @others has. True: a name keeps an address that is not its entry's, so call it again when
 * the requests are no longer contested. */
bool pool_assign(struct pool *pool, const struct pool_requests *requests, int64_t stamp, bool fresh,
                 struct pool_others others, struct addr addresses[DESIRED_VIPS_MAX]);

/* If there are more than POOL_KEPT entries, removes the oldest one that is not in @requests and
 * writes its name to @name. False: nothing was removed. */
bool pool_trim(struct pool *pool, const struct pool_requests *requests, char name[POOL_NAME_MAX]);

#endif
