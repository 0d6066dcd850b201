/* Assigns endpoints to the server slots of HAProxy's backends.
 *
 * The number of slots depends only on the desired state. Their endpoints change through the runtime
 * API, without a reload. An endpoint keeps its slot while it is ready. Servers h1, h2, … are local
 * replicas; t1, t2, … are remote ones, which get requests only if there is no local one.
 *
 * A workload with one replica also has the server "hold", which refuses every connection. It is
 * enabled while the replica restarts. HAProxy then tries each new request again twice a second,
 * without having sent a byte of it, until a replica has a slot or the retries are used up.
 *
 * Its last endpoint is kept if nobody reports that the process has ended, because only its agentd
 * may have. Those retries would make each request to a dead node take 30 s. So once no other
 * replica is expected, that endpoint moves to the server "last", which HAProxy uses only while it
 * accepts connections. */
#ifndef COVEY_PROXY_PLAN_SLOTS_H
#define COVEY_PROXY_PLAN_SLOTS_H

#include "agent/network/proxy/plan/plan.h"
#include "proto/base/mono.h"
#include "proto/base/text.h"
#include "proto/record/proxied.h"

#define PROXY_SLOTS_MAX PROXY_ENDPOINTS_MAX /* local slots per service, and as many remote ones */
#define PROXY_TIME_MAX 16                   /* bytes of a time of day, as shown to users */

#define PROXY_HOLD_MS 30000 /* how long a request waits, and how long new ones are made to wait */
#define PROXY_HELD_MAX 600  /* requests and connections that wait for one port */
#define PROXY_EMPTY "has"   /* begins a value of PROXY_STATE_FILE while no replica is ready */
#define PROXY_STOPPED "is"  /* and this while it is to have none */

#define PROXY_STATE_FILE "state.map" /* why each service may be unavailable, for the 503 page */

struct proxy_row {              /* the slots of one service */
    struct addr *here, *remote; /* .slots each, in the memory of the rows; family 0: free */
    char name[PROXY_NAME_MAX];
    bool udp;                   /* HAProxy does not know it */
    uint8_t slots;              /* local slots, and as many remote ones */
    char empty[PROXY_TIME_MAX]; /* time since which no replica is ready, or "" */
    uint32_t pid;               /* proxy_service.pid when a replica was last ready */
    bool can_hold;              /* it has the server "hold" */
    bool holds;                 /* that server is enabled */
    mono_t hold_until;          /* zero: it has not lost its replica */
    mono_t check_at;            /* when its kept endpoint moves to "last"; zero: unset */
    bool is_stopped;            /* its workload is to have no replica */
    bool is_down;               /* as in proxy_service */
    struct addr last;           /* of the server "last"; family 0: it is disabled */
    struct addr stable;         /* the port's stable address; family 0: none */
};

/* The local slots of @row, then the remote ones; @index is less than 2 * row->slots. */
static inline const struct addr *proxy_row_slot(const struct proxy_row *row, unsigned index)
{
    return index < row->slots ? &row->here[index] : &row->remote[index - row->slots];
}

/* What the server of that slot gets: nothing while the server "last" takes its place. */
static inline struct addr proxy_row_server(const struct proxy_row *row, unsigned index)
{
    return row->last.family != 0 ? (struct addr){0} : *proxy_row_slot(row, index);
}

struct proxy_slots {
    struct proxy_row *rows; /* in the order of the plan's services */
    size_t count;
};

/* A hash of all members of the rows, and of their slots. */
uint64_t proxy_slots_hash(const struct proxy_slots *slots);

/* Assigns the endpoints of @plan to slots, keeping the assignments of @before (may be NULL) where
 * possible. A service with no endpoints keeps its previous ones: a restarting agent briefly reports
 * no replicas, and trying them costs nothing. k3s pods are not kept, nor a pair's primary, nor an
 * address at which another workload now listens, nor a process that its node reports as stopping or
 * gone. @time is the current time of day, for the 503 page. Errors: ERR_NOMEM. */
int proxy_slots_make(const struct proxy_plan *plan, const struct proxy_slots *before,
                     const char *time, struct proxy_slots *slots);
/* Decides which services hold their requests at @now. Call it after proxy_slots_make, with the same
 * @before. Returns when to make the slots again, or MONO_NEVER. */
mono_t proxy_slots_hold(struct proxy_slots *slots, const struct proxy_slots *before, mono_t now);
/* Adds the TCP endpoints that have a slot to @proxied, and then the stable addresses that lead to
 * one. */
void proxy_slots_list(const struct proxy_slots *slots, struct proxied *proxied);
void proxy_slots_free(struct proxy_slots *slots);
int proxy_slots_copy(const struct proxy_slots *from, struct proxy_slots *to); /* ERR_NOMEM */

/* Whether new requests wait in @to for the service that had @endpoint in @from. */
bool proxy_slots_is_awaited(const struct proxy_slots *from, const struct proxy_slots *to,
                            const struct addr *endpoint);
/* Lists at most @max TCP endpoints that a service has in @from but no longer in @to. */
size_t proxy_slots_removed(const struct proxy_slots *from, const struct proxy_slots *to,
                           struct addr *removed, size_t max);

/* Appends the service's value in PROXY_STATE_FILE, with @space between the words. */
void proxy_slots_put_state(const struct proxy_row *row, const char *space, struct text *out);

/* Appends the runtime API commands, one per line, that change @from (NULL: unknown) into @to. */
void proxy_slots_put_commands(const struct proxy_slots *from, const struct proxy_slots *to,
                              struct text *commands);

#endif
