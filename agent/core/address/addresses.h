/* Virtual IPs (VIPs) and leases: which VIPs this node campaigns for, who holds each, who votes, and
 * which pool address each name has. Also runs the leases of singletons for work/. */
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
    uint64_t singleton; /* not 0: no virtual IP, but the tie-breaker's address for this lease */
    bool desired;       /* false: no longer desired; its lease is being released */
    bool strict;
    mono_t conflict;     /* after an address conflict, not claimed until then; or MONO_NEVER */
    mono_t checked;      /* the running conflict check ends then; or MONO_NEVER */
    node_id own;         /* the member with this host address, which blocks claims; or NODE_NONE */
    node_id owner;       /* the holder, as far as this node knows; or NODE_NONE */
    node_id before;      /* the previous holder */
    int64_t owner_since; /* Unix seconds */
    node_id preferred;   /* while held here: the node that rendezvous hashing prefers */
    mono_t steady;       /* when preferred last changed */
    bool handed;         /* it was handed over to this node after that change */
    bool unfenced;       /* opening its fence failed, and that was reported */
    bool missing;        /* it was removed from the interface and not restored */
    uint8_t drift;       /* the enum drift_kind last reported */
    struct value_vip value;
    struct {
        bool is_pair;    /* it is the address of a pair */
        bool is_decided; /* the next two are set */
        uint8_t role;    /* in which this node wants it: enum pair_role */
        bool is_solo;
    } pair;
};

/* Whether the last writer wins in the gateway's ARP cache (KEPT) or not (LOST). */
enum gateway_register { REGISTER_UNTESTED, REGISTER_KEPT, REGISTER_LOST };

struct singleton_news { /* for work/: a singleton's lease was gained or lost */
    uint64_t lease;
    bool held;
    mono_t until;
};

struct tie_breaker { /* a singleton that may rely on the router */
    char name[POOL_NAME_MAX];
    uint64_t lease;
    struct addr address; /* family 0: none */
};

struct applier {          /* this node's right to apply commits to k3s */
    mono_t until;         /* as last sent in EFFECT_APPLIER */
    mono_t ended;         /* the latest lease end that a local agent-kube may have received */
    const char *reported; /* the problem last reported; NULL: none */
    mono_t report_at;     /* when to report the current problem; MONO_NEVER: none is pending */
};

/* Pairs and singletons pay for a break in a lease with more than a moment without an address. */
#define LEASE_FLOOR_MS 2000
enum lease_floor { FLOOR_PAIR = 1, FLOOR_SINGLETON = 2 };

struct addresses {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct commits *commits;

    struct leases *leases;
    struct leases_out leases_out;
    struct singleton_news *singletons; /* queued until work/ reads them */
    size_t singleton_next, singleton_count, singleton_capacity;
    mono_t restored_until; /* the last end of the leases that an earlier agent has held */

    struct voters voters; /* state for choosing the next voter set, if this node does */
    struct voter_set adopted;
    bool follows_stage;  /* this run has applied rule 20 to the adopted set */
    bool voters_storing; /* EFFECT_VOTERS is under way, or failed and waits for voters_retry */
    mono_t voters_retry;

    struct held_vip *vips;
    size_t vip_count;
    struct tie_breaker *tie_breakers;
    size_t tie_breaker_count;
    unsigned floors;   /* enum lease_floor: who needs long leases */
    mono_t balance_at; /* the next rebalancing check; MONO_NEVER: no VIP is held */

    struct value_services services_published; /* by this node; .since 0: its list is incomplete */
    struct services services;                 /* the list in use */
    struct services services_next;            /* scratch space for building the next list */
    struct ingress_hosts ingress_hosts;       /* from the author of that list */
    bool services_changed;                    /* the list changed in this step */

    struct applier applier;

    struct pool pool;
    struct addr vip_addresses[DESIRED_VIPS_MAX]; /* of the desired VirtualIPs; family 0: none yet */
    uint64_t pool_number; /* the desired state that vip_addresses is for; 0: none yet */
    size_t pool_pending;  /* names last reported as waiting because the pool is full */
    mono_t pool_alone;    /* from then on, assign addresses without hearing from a peer */
    bool pool_dirty;      /* a peer's record changed the pool, or a peer's commit is awaited */
    bool pool_waits;      /* assignment waits for a peer's records or for pool_alone */
    bool pool_unsaved;    /* the executor has yet to store the pool */

    enum gateway_register register_tested; /* this node's result since the agent started */
    enum gateway_register register_used;   /* the result that the leases use */
    unsigned register_failures;            /* of tests in a row, which do not count yet */
    mono_t register_at;                    /* the next test; MONO_NEVER: no VIP is held */
    mono_t gateway_missing;    /* no gateway has answered since then; MONO_NEVER: one has */
    bool gateway_reported;     /* the missing gateway was reported */
    uint8_t router[VALUE_MAC]; /* the gateway that the results are about; zeros: none was seen */
    bool router_is_new;        /* it has replaced another, and has no result yet */

    struct node_subnets subnets; /* this node's */
    bool lacks_address;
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
/* Call at the end of a step. True: the address of a desired VIP or a Service changed. */
bool addresses_update(struct addresses *addresses);
void addresses_show_drift(struct addresses *addresses);

/* ---- the desired addresses: vips.c ---- */
/* The address of a VirtualIP of the applied desired state; family 0: none yet. */
const struct addr *addresses_of(const struct addresses *addresses, const struct desired_vip *vip);
/* Ranks this node for each VIP and campaigns. Call when members or the desired state change. */
void addresses_rank(struct addresses *addresses);
void addresses_rebuild_vips(struct addresses *addresses); /* from the current assignments */
enum desired_drift vip_drift(const struct addresses *addresses, const struct held_vip *vip);
struct held_vip *vip_of_lease(struct addresses *addresses, uint64_t lease); /* NULL: none */
struct held_vip *vip_append(struct addresses *addresses, const struct addr *address); /* or NULL */
void vip_key(const struct held_vip *vip, char key[RECORD_KEY_MAX]); /* the key of its record */

/* ---- who holds each address: holder.c ---- */
void holder_changed(struct addresses *addresses, struct held_vip *vip); /* publishes vip->value */
void holder_seen(struct addresses *addresses, const struct peer *peer,
                 const struct record_view *record);
void holder_conflict(struct addresses *addresses, const struct node_event_conflict *event);
/* Starts an address conflict check. The VIP is claimed only if no other host answers for it. */
void holder_check_conflict(struct addresses *addresses, struct held_vip *vip);
void holder_publish_clients(struct addresses *addresses, const struct value_clients *clients);
void holder_move(struct addresses *addresses, const struct node_event_move *event);
void holder_tick(struct addresses *addresses);
size_t addresses_clients(const struct addresses *addresses, struct value_client *clients,
                         size_t max);
int addresses_may_move(const struct addresses *addresses, mono_t now, const struct addr *address,
                       node_id to, node_id *owner, struct err *err);

/* ---- the members' own host addresses: host_addresses.c ---- */
#define HOST_ADDRESS_TEXT "%s uses it as its own IP address"
void host_addresses_publish(struct addresses *addresses, const struct node_event_own *own);
void host_addresses_seen(struct addresses *addresses); /* an "own" record changed */
/* The member whose machine has @address as a host address; NULL: none. */
const struct peer *host_address_holder(const struct addresses *addresses,
                                       const struct addr *address);
bool host_address_blocks(struct addresses *addresses,
                         struct held_vip *vip); /* reports a conflict once */
size_t addresses_peer_hosts(const struct addresses *addresses, struct value_client *list,
                            size_t max);
size_t addresses_machines(const struct addresses *addresses, struct addr *list, size_t max);

/* ---- the lease machine: leases.c ---- */
void lease_run(struct addresses *addresses, const struct leases_event *event);
void lease_message(struct addresses *addresses, const struct node_event_message *event);
void lease_heard(struct addresses *addresses, const struct node_event_message *event);
/* News of other nodes, after which a node that is no voter asks again for the leases they held. */
void lease_record_changed(struct addresses *addresses, node_id author, const char *key);
void lease_members_changed(struct addresses *addresses);
void lease_gateway(struct addresses *addresses, mono_t sent);
void lease_reading(struct addresses *addresses, const struct node_event *event);
void lease_fence(struct addresses *addresses, const struct node_event_fence *event);
void lease_unwant(struct addresses *addresses, uint64_t lease);
void lease_set_floor(struct addresses *addresses, enum lease_floor who, bool on);
void lease_want_singleton(struct addresses *addresses, uint64_t lease, uint32_t rank, bool pinned);
/* Pops the next change of a singleton's lease; false: there are no more. */
bool lease_next_singleton(struct addresses *addresses, struct singleton_news *news);
/* Reports that all processes of a singleton in LEASE_CLOSING have exited. */
void lease_closed(struct addresses *addresses, const struct lease_view *view);
void lease_announce(struct addresses *addresses); /* sends ARP for every VIP held here */
void addresses_export(const struct addresses *addresses, mono_t now, struct node_saved *saved);

/* ---- the addresses of pairs: pair_lease.c ---- */
/* Campaigns for the address of the pair @workload in @role; PAIR_ROLE_NONE: releases it. */
void pair_lease_want(struct addresses *addresses, const char *workload, uint8_t role);
void pair_lease_campaign(struct addresses *addresses, struct held_vip *vip); /* as last wanted */
/* The epoch of its lease if this node is certain to be the only holder until *@end; else 0. */
uint64_t pair_lease_held(const struct addresses *addresses, const char *workload, mono_t *end);
struct addr pair_lease_address(const struct addresses *addresses,
                               const char *workload); /* or {0} */
/* Whether one node can get such a lease while the other is dead. */
bool pair_lease_fails_over(const struct addresses *addresses);

/* ---- the router as tie-breaker for singletons: tie_breaker.c ---- */
uint64_t singleton_lease(const char *workload);
void tie_breakers_desired(struct addresses *addresses); /* lists them, without addresses */
/* Whether they may get other addresses now: the other of two voters would learn of it. */
bool tie_breakers_may_move(const struct addresses *addresses);
/* The address by which the router decides about the singleton's @lease. NULL: none is usable. */
const struct held_vip *tie_breaker_of(const struct addresses *addresses, uint64_t lease);
enum lease_mode tie_breaker_mode(const struct addresses *addresses, uint64_t lease);
/* Whether the other of two voters is absent and this node asks the router for a singleton's @lease.
 * *@defended: the absent node still runs, and holds it. */
bool tie_breaker_is_asked(const struct addresses *addresses, uint64_t lease, bool *defended);
bool tie_breaker_is_unconfirmed(const struct addresses *addresses, uint64_t lease);
/* Why the router cannot decide about @lease, as a clause for people. NULL: nothing is known. */
const char *tie_breaker_find_problem(const struct addresses *addresses, uint64_t lease);

/* ---- rebalancing: balance.c ---- */
void balance_acquired(struct addresses *addresses, struct held_vip *vip, bool handed);
void balance_tick(struct addresses *addresses);

/* ---- whose reverse proxy is open: proxy.c ---- */
void proxy_publish(struct addresses *addresses, const struct node_event_proxy *event);
/* Sets *@open for the reverse proxy of @peer. False: the peer publishes no state, because it serves
 * nothing or its version has no reverse proxy. */
bool proxy_state(const struct flock *flock, const struct peer *peer, bool *open);
/* If any usable node has an open reverse proxy, marks the nodes without one as unusable. */
void proxy_prefer_open(const struct addresses *addresses, struct place_node *nodes, size_t count);
/* Likewise for the nodes that run a workload with a published UDP port, which sees its clients'
 * addresses only on the VIP's node. Of two such workloads, the first one decides. */
void proxy_prefer_udp_servers(const struct addresses *addresses, struct place_node *nodes,
                              size_t count);

/* ---- the gateway's ARP cache: register.c ---- */
void register_create(struct addresses *addresses);
void register_acquired(struct addresses *addresses); /* this node has acquired a VIP */
void register_tested(struct addresses *addresses, bool kept);
void register_seen(struct addresses *addresses);   /* a "register" record changed */
void register_forget(struct addresses *addresses); /* the gateway is another one */
void register_tick(struct addresses *addresses);
void register_gateway(struct addresses *addresses, bool answers);
/* The test result for the status: "kept", "lost", "untested", or "none" (no gateway answers, so
 * there is no failover). "": there are not exactly two voters, so the result does not matter. */
const char *register_text(const struct addresses *addresses);

/* ---- which router is the tie-breaker: router.c ---- */
enum router_match { ROUTER_UNKNOWN, ROUTER_SAME, ROUTER_OTHER };
bool router_note(struct addresses *addresses, const uint8_t mac[VALUE_MAC]); /* true: it is news */
/* Compares the router of @node with this node's. */
enum router_match router_compare(const struct addresses *addresses, node_id node);
/* A voter that has another router; NULL: none is known to. */
const struct peer *router_find_dissent(const struct addresses *addresses);

/* ---- this node's network: network.c ---- */
void network_set(struct addresses *addresses, const struct node_subnets *subnets);
/* Whether @address is known to be outside every subnet of this node. */
bool network_excludes(const struct addresses *addresses, const struct addr *address);
void network_report(struct addresses *addresses); /* publishes or clears the trouble "network" */

/* ---- the voter set: voters.c ---- */
void voting_create(struct addresses *addresses);
/* Call when a member joins or leaves, or publishes a change of the voter set or the cluster key. */
void voting_seen(struct addresses *addresses);
void voting_members_changed(struct addresses *addresses); /* a member's state may have changed */
/* True if no majority can vote: voters do not respond, were revoked, or have lost the voter set.
 * @text then says why a VIP has no holder, and what to do. */
bool voting_waits(const struct addresses *addresses, struct problem *why);
/* The absent voter without which @node cannot hold @vip (rule 20), or NULL. */
const struct peer *voting_find_missing(const struct addresses *addresses,
                                       const struct held_vip *vip, node_id node);
void voting_stored(struct addresses *addresses, const struct voters_state *stored);
void voting_tick(struct addresses *addresses);
mono_t voting_deadline(const struct addresses *addresses);

/* ---- Services of k3s: services.c ---- */
void services_publish(struct addresses *addresses, const struct node_event_service *event);
void services_publish_complete(struct addresses *addresses, const struct value_services *event);
void services_refresh(struct addresses *addresses); /* call when "lb…" records or members change */
void services_resume(struct addresses *addresses, const struct services *services);
/* NULL: no Service has this name; it may be a VirtualIP's. */
const struct service *services_find(const struct addresses *addresses, const char *name);
/* Whether @node may hold @vip. Any node may hold a VirtualIP. A Service's address needs a node that
 * runs k3s and, with the traffic policy "local", has a ready pod. */
bool services_may_hold(const struct addresses *addresses, const struct held_vip *vip, node_id node);
/* Implements node_service_ports. */
int addresses_service_ports(const struct addresses *addresses, struct service_port **list,
                            size_t *count);

/* ---- the .local hosts of Ingresses: ingress_hosts.c ---- */
void ingress_hosts_publish(struct addresses *addresses, const struct node_event_hosts *event);
bool ingress_hosts_read(struct addresses *addresses, node_id author); /* true: they have changed */

/* ---- which server applies to k3s: applier.c ---- */
uint64_t applier_lease(void); /* a singleton lease that work/ does not manage */
void applier_create(struct addresses *addresses);
void applier_update(struct addresses *addresses); /* every step, given a desired state */

/* ---- the addresses of the pool: assign.c ---- */
void assign_create(struct addresses *addresses);
size_t addresses_list(const struct addresses *addresses, struct addr *list, size_t max);
void assign_seen(struct addresses *addresses, const struct record_view *record);

#endif
