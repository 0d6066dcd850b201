/* Leases and what they are for: which virtual address this node campaigns for, who holds each, who
 * votes, which address of the pool a name has; and the leases of singletons, for work/. */
#ifndef COVEY_CORE_ADDRESS_ADDRESSES_H
#define COVEY_CORE_ADDRESS_ADDRESSES_H

#include "agent/core/commit/commits.h"
#include "agent/core/flock/flock.h"
#include "agent/core/machine/place.h"
#include "agent/core/machine/pool.h"
#include "agent/core/machine/service.h"
#include "proto/lease/lease.h"
#include "proto/lease/voters.h"

struct held_vip {
    char name[POOL_NAME_MAX]; /* of a VirtualIP, or "NAMESPACE/NAME" of a Service of k3s */
    struct addr address;
    uint64_t lease;
    bool desired; /* false: left the desired state, being released */
    bool strict;
    mono_t conflict; /* a foreign host answered for it: not claimed before this; or MONO_NEVER */
    mono_t checked;  /* it was asked whether one does: likewise */
    node_id own;     /* a member whose machine has it of its own: nobody claims it; or NODE_NONE */
    node_id owner;   /* as this node knows, whichever node that is; NODE_NONE: nobody */
    node_id before;  /* the owner before */
    int64_t owner_since; /* Unix seconds */
    node_id preferred;   /* while it is held here: who shall have it by rendezvous hashing */
    mono_t steady;       /* since when that has not changed */
    bool handed;         /* it was handed to this node since */
    bool unfenced;       /* its fence could not be opened: people were told */
    bool missing;        /* somebody has removed it from the interface, and it is left so */
    uint8_t drift;       /* enum drift_kind that people are shown */
    struct value_vip value;
};

/* Does the gateway keep its ARP cache by the last writer? */
enum gateway_register { REGISTER_UNTESTED, REGISTER_KEPT, REGISTER_LOST };

struct singleton_news { /* for work/: the lease of a singleton was gained, or is lost */
    uint64_t lease;
    bool held;
    mono_t until;
};

struct applier {     /* of what commits ask of k3s */
    mono_t until;     /* as EFFECT_APPLIER has said */
    mono_t ended;     /* the latest end of a lease that an agent-kube of this machine may know */
    const char *told; /* to people; NULL: nothing is wrong */
    mono_t tell_at;   /* what is wrong now is told then; MONO_NEVER: nothing waits for that */
};

struct addresses {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct commits *commits;

    struct leases *leases;
    struct leases_out leases_out;
    struct singleton_news *singletons; /* until work/ has taken them */
    size_t singleton_next, singleton_count, singleton_room;

    struct voters voters; /* to decide on the next set, where this node does */
    struct voter_set adopted;
    bool voters_storing; /* EFFECT_VOTERS is under way, or failed and waits for voters_retry */
    mono_t voters_retry;

    struct held_vip *vips;
    size_t vip_count;
    mono_t balance_at; /* the spread of the addresses is looked at; MONO_NEVER: none is held */

    struct value_services services_told; /* by this node; .since 0: it has not said all */
    struct services services;            /* in force */
    struct services services_next;       /* room to put together what follows */
    bool services_moved;                 /* others have to know */

    struct applier applier;

    struct pool pool;
    struct addr vip_addresses[DESIRED_VIPS_MAX]; /* of the desired state's; family 0: it waits */
    uint64_t pool_number; /* of the desired state that they are for; 0: none yet */
    size_t pool_pending;  /* how many wait since the pool is exhausted, as people were told */
    mono_t pool_alone;    /* then addresses are given without having heard of anybody */
    bool pool_dirty;      /* a peer knew more */
    bool pool_waits;      /* addresses are not given before pool_alone, or somebody is heard */
    bool pool_unsaved;    /* the executor is to be told */

    enum gateway_register register_tested; /* by this node, in this life */
    enum gateway_register register_used;   /* what the leases go by */
    bool register_doubted;                 /* a test has failed, and is repeated before it counts */
    mono_t register_at;                    /* the next test; MONO_NEVER: no address is held */
    mono_t gateway_missing; /* since then none has answered here; MONO_NEVER: one has */
    bool gateway_told;      /* people know what follows from that */
};

int addresses_create(struct addresses *addresses, const struct core *core, struct outbox *outbox,
                     struct flock *flock, struct commits *commits, struct err *err);
void addresses_free(struct addresses *addresses);

/* ---- events ---- */
void addresses_desired(struct addresses *addresses); /* there is a new desired state */
void addresses_drain(struct addresses *addresses, bool on);
void addresses_drift(struct addresses *addresses, const struct node_event_drift *event);
void addresses_tick(struct addresses *addresses);
mono_t addresses_deadline(const struct addresses *addresses);
/* At the end of a step. True: some of the desired state's have another address now. */
bool addresses_update(struct addresses *addresses);
void addresses_show_drift(struct addresses *addresses);

/* ---- the desired addresses: vips.c ---- */
/* Of a VirtualIP of the applied desired state; family 0: none yet. */
const struct addr *addresses_of(const struct addresses *addresses, const struct desired_vip *vip);
/* Campaigns by rank, after members or the desired state changed. */
void addresses_rank(struct addresses *addresses);
void addresses_wish(struct addresses *addresses); /* the list, of what is desired and assigned */
enum desired_drift vip_drift(const struct addresses *addresses, const struct held_vip *vip);
struct held_vip *vip_of_lease(struct addresses *addresses, uint64_t lease); /* NULL: none */
struct held_vip *vip_append(struct addresses *addresses, const struct addr *address); /* or NULL */
void vip_key(const struct held_vip *vip, char key[RECORD_KEY_MAX]); /* of its record */

/* ---- who holds them: owner.c ---- */
void owner_changed(struct addresses *addresses, struct held_vip *vip); /* vip->value has */
void owner_seen(struct addresses *addresses, const struct peer *peer,
                const struct record_view *record);
void owner_conflict(struct addresses *addresses, const struct node_event_conflict *event);
/* Asks whether a foreign host answers for it, and claims it only when none has. */
void owner_check(struct addresses *addresses, struct held_vip *vip);
void owner_clients(struct addresses *addresses, const struct value_clients *clients);
void owner_move(struct addresses *addresses, const struct node_event_move *event);
void owner_tick(struct addresses *addresses);
size_t addresses_clients(const struct addresses *addresses, struct value_client *clients,
                         size_t max);
int addresses_may_move(const struct addresses *addresses, mono_t now, const struct addr *address,
                       node_id to, node_id *owner, struct err *err);

/* ---- what a member's machine has of its own: own.c ---- */
#define OWN_TEXT "%s has it as an address of its own"
void own_told(struct addresses *addresses, const struct node_event_own *own);
void own_seen(struct addresses *addresses); /* an "own" record changed */
/* NULL: no member's machine has it. */
const struct peer *own_holder(const struct addresses *addresses, const struct addr *address);
bool own_blocks(struct addresses *addresses, struct held_vip *vip); /* people are told once */
size_t addresses_own(const struct addresses *addresses, struct value_client *list, size_t max);
size_t addresses_machines(const struct addresses *addresses, struct addr *list, size_t max);

/* ---- the lease machine: leases.c ---- */
void lease_run(struct addresses *addresses, const struct leases_event *event);
void lease_message(struct addresses *addresses, const struct node_event_message *event);
void lease_heard(struct addresses *addresses, const struct node_event_message *event);
void lease_gateway(struct addresses *addresses, mono_t sent);
void lease_reading(struct addresses *addresses, const struct node_event *event);
void lease_fence(struct addresses *addresses, const struct node_event_fence *event);
void lease_unwant(struct addresses *addresses, uint64_t lease);
void lease_want_singleton(struct addresses *addresses, uint64_t lease, uint32_t rank);
/* The next change of a singleton's lease; false: that was all. */
bool lease_next_singleton(struct addresses *addresses, struct singleton_news *news);
/* None of the processes is left of a singleton whose lease is LEASE_CLOSING. */
void lease_closed(struct addresses *addresses, const struct lease_view *view);
void lease_announce(struct addresses *addresses); /* all that is held here */
void addresses_export(const struct addresses *addresses, mono_t now, struct node_saved *saved);

/* ---- the spread: balance.c ---- */
void balance_acquired(struct addresses *addresses, struct held_vip *vip, bool handed);
void balance_tick(struct addresses *addresses);

/* ---- whose front door is open: doors.c ---- */
void doors_told(struct addresses *addresses, const struct node_event_door *event);
/* Whether that of @peer is; false: it says nothing, for it serves nothing or knows no front doors.
 */
bool doors_say(const struct flock *flock, const struct peer *peer, bool *open);
/* Those whose door is not open are not usable where another's is. */
void doors_prefer(const struct addresses *addresses, struct place_node *nodes, size_t count);

/* ---- the gateway's ARP cache: register.c ---- */
void register_create(struct addresses *addresses);
void register_acquired(struct addresses *addresses); /* an address is held here from now on */
void register_tested(struct addresses *addresses, bool kept);
void register_seen(struct addresses *addresses); /* a "register" record changed */
void register_tick(struct addresses *addresses);
void register_gateway(struct addresses *addresses, bool answers);
/* "kept", "lost", "untested", "none" (no gateway answers: nobody takes over); "": the set of voters
 * is no pair, so nothing depends on it. */
const char *register_text(const struct addresses *addresses);

/* ---- the voter set: voters.c ---- */
void voting_create(struct addresses *addresses);
/* A member came or went, or said something of the set or of the cluster key. */
void voting_seen(struct addresses *addresses);
/* This node came out of a backup, and hears none of those who may hold addresses: says what to do.
 */
bool voting_waits(const struct addresses *addresses, char text[VALUE_REASON_MAX]);
void voting_stored(struct addresses *addresses, const struct voters_state *stored);
void voting_tick(struct addresses *addresses);
mono_t voting_deadline(const struct addresses *addresses);

/* ---- Services of k3s: services.c ---- */
void services_take(struct addresses *addresses, const struct node_event_service *event);
void services_whole(struct addresses *addresses, const struct value_services *event);
void services_follow(struct addresses *addresses); /* a record "lb…" changed, or who is here */
void services_resume(struct addresses *addresses, const struct services *services);
/* NULL: there is none, or it is a VirtualIP. */
const struct service *services_find(const struct addresses *addresses, const char *name);
/* A VirtualIP: always; a Service: where k3s runs, and for POLICY local has a ready pod. */
bool services_may_hold(const struct addresses *addresses, const struct held_vip *vip, node_id node);
/* node_gates */
int addresses_gates(const struct addresses *addresses, struct service_gate **list, size_t *count);

/* ---- who applies to k3s: applier.c ---- */
uint64_t applier_lease(void); /* of the kind of singletons', and none of work/ */
void applier_create(struct addresses *addresses);
void applier_update(struct addresses *addresses); /* each step, once there is a desired state */

/* ---- the addresses of the pool: assign.c ---- */
/* Who is to have an address: the desired state's VirtualIPs in their order, then the Services as
 * far as there is room. Borrows both. */
struct pool_wishes addresses_wishes(const struct addresses *addresses,
                                    struct pool_wish list[DESIRED_VIPS_MAX]);
void assign_create(struct addresses *addresses);
size_t addresses_list(const struct addresses *addresses, struct addr *list, size_t max);
void assign_seen(struct addresses *addresses, const struct record_view *record);

#endif
