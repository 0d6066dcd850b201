/* The daemon's side of the reverse proxy: keeps HAProxy in sync with the desired state and the
 * ready replicas. */
#ifndef COVEY_PROXY_UV_PROXY_H
#define COVEY_PROXY_UV_PROXY_H

#include "agent/network/proxy/uv_changes.h"
#include "agent/network/proxy/uv_haproxy.h"
#include "agent/network/proxy/uv_locker.h"
#include "agent/network/proxy/uv_proxy_secrets.h"
#include "agent/runtime/pace.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct uv_instances;

struct proxy {
    struct self *self;
    struct queue *queue;
    const char *shim;              /* path of agent-shim */
    const struct entries *entries; /* the certificates that the cluster has issued */

    /* Called when an address has been drained and its fence may be closed. */
    void (*shut)(void *context, const struct effect_fence *effect);
    void *context;

    struct uv_instances *const *instances;

    struct uv_haproxy *haproxy;    /* NULL until there is something to serve */
    uv_timer_t timer;              /* coalesces changes that arrive together */
    struct deferred planning;      /* follows the timer */
    uv_timer_t watch;              /* checks that the nftables rules are still there */
    struct uv_changes changes;     /* starts that check */
    uv_timer_t hold;               /* ends the holding of requests */
    bool open;                     /* the timers are initialized */
    unsigned rule_count;           /* of PROXY_TABLE, in the last target */
    unsigned udp_rule_count;       /* likewise of PROXY_UDP_TABLE */
    unsigned published_rule_count; /* and of PROXY_PUBLISHED_TABLE */
    bool returns_answers;          /* with that target; see node_event_proxy */
    bool router;                   /* the node forwarded all IPv4 when that target was made */
    struct locker locker;
    struct pace pace;         /* of the plans */
    uint64_t number;          /* node_proxy_number at the last proxy_sync */
    mono_t grace_until;       /* end of the grace period for learning which replicas are ready */
    struct proxy_slots slots; /* as last requested */
    struct proxied proxied;   /* as last reported */
    struct policies policies;
    uint64_t entries_digest;                        /* as last announced */
    bool applying;                                  /* the last target has no result yet */
    uint64_t target_hash;                           /* hash of the last target; 0: none yet */
    uint64_t restarts;                              /* counts the calls of proxy_restart */
    uint64_t structure;                             /* of its configuration */
    struct proxy_certificates certificates;         /* the sealed ones that HAProxy serves */
    struct proxy_stats stats;                       /* the latest statistics */
    mono_t stats_at;                                /* when they were read */
    struct effect_fence draining[DESIRED_VIPS_MAX]; /* fences to close after the drain */
    size_t draining_count;
    bool awaits_requests;                /* the node is drained, but keeps its virtual IPs */
    bool is_looking;                     /* uv_haproxy_look has not answered yet */
    mono_t drained_at;                   /* when that drain began */
    bool serves;                         /* there is something to serve */
    char certificate[VALUE_REASON_MAX];  /* the problem last reported, or "" */
    bool reported;                       /* a state has been reported to the node */
    struct node_event_proxy last_report; /* the state last reported */
    struct err err;                      /* result of the last target; ERR_NONE: applied */
};

void proxy_sync(struct proxy *proxy);    /* call after each step of the node */
void proxy_refresh(struct proxy *proxy); /* call when self_home has changed */
/* Replaces HAProxy by a new process, as a changed configuration does. */
void proxy_restart(struct proxy *proxy);

/* Whether HAProxy has yet to follow a change, or a handover waits for open requests. */
bool proxy_is_changing(const struct proxy *proxy);
/* Announces that proxy->entries have @digest. Returns whether they and the present Routes have been
 * applied, or have failed. */
bool proxy_serve_certificates(void *proxy, uint64_t digest);
/* The guard of uv_instances_config: see locker_guard. */
int proxy_guard_ports(void *proxy, const struct desired_workload *workload,
                      const struct value_port *ports, struct err *err);
/* Handles EFFECT_FENCE_CLOSE for an address that is being handed over: drains its connections, then
 * calls @proxy->shut. False: there is no drain, and the fence may be closed at once. */
bool proxy_drain_address(struct proxy *proxy, const struct effect_fence *effect);
/* Handles EFFECT_FENCE_OPEN: cancels the pending close of the address's fence. */
void proxy_cancel_drain(struct proxy *proxy, const struct effect_fence *effect);

/* Submits NODE_DRAIN. The virtual IPs move when their open requests have ended. */
void proxy_drain_node(struct proxy *proxy, bool on);
void proxy_requests_listed(void *proxy, const char *sessions,
                           bool unlisted); /* for uv_haproxy_config */

/* Computes the current plan. The caller frees *replicas (free) and *plan (proxy_plan_free); both
 * are valid until the node's next step. Errors: ERR_NOMEM. */
int proxy_current_plan(const struct proxy *proxy, struct replica **replicas,
                       struct proxy_plan *plan);

void proxy_close(struct proxy *proxy); /* HAProxy keeps running */

#endif
