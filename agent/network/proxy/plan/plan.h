/* The reverse proxy's plan: which replicas serve each port of each virtual address, and each host
 * name. All nodes compute the same plan from a commit, except for which replicas are local.
 *
 * Pure. A plan borrows the desired state and the replicas that it was made from. */
#ifndef COVEY_PROXY_PLAN_PLAN_H
#define COVEY_PROXY_PLAN_PLAN_H

#include "agent/core/machine/replica.h"
#include "agent/desired/desired.h"
#include "agent/desired/policy/home.h"
#include "agent/desired/tunnels.h"
#include "agent/network/container/network.h"
#include "agent/network/proxy/plan/access.h"

#define PROXY_NAME_MAX (2 * NODE_NAME_MAX + 8) /* "rest-api.http", "NAMESPACE.SERVICE.65535" */
#define PROXY_INGRESS "k3s-ingress"
#define PROXY_K3S "k3s-api"     /* no dot; workloads' services have one, k3s Services two */
#define PROXY_RAW ":tcp"        /* follows the name of a service in that of its raw twin */
#define PROXY_ENDPOINTS_MAX 128 /* per service; further replicas get no requests */

struct proxy_endpoint {
    struct addr address;
    bool here;
    bool returns_answers; /* see node_event_proxy */
    const char *node;     /* a pod's node; NULL for others, whose address identifies it */
};

/* A HAProxy backend: the k3s API, or a port of a workload, an outside host or a k3s Service. */
struct proxy_service {
    char name[PROXY_NAME_MAX];               /* "rest-api.http", "outside-192.168.1.5-9100" */
    const struct desired_workload *workload; /* NULL unless it is a workload's port */
    const struct desired_port *port;         /* likewise */
    const char *k3s;                         /* "NAMESPACE/NAME" of a k3s Service, or NULL */
    bool http;
    bool udp;      /* nftables serves it, not HAProxy */
    bool raw;      /* the twin of an HTTP service, for connections that pass unchanged */
    bool signs_in; /* a Route asks it whether requests may pass */
    bool is_down;  /* no other replica is about to start; the caller sets it */
    uint32_t pid;  /* of one of its ready replicas */
    uint8_t endpoint_count;
    struct proxy_endpoint endpoints[PROXY_ENDPOINTS_MAX]; /* local first, then by address */
};

struct proxy_listener { /* a port of a virtual address */
    struct addr at;
    size_t service;
    bool written;      /* listed in the VirtualIP; overrides host names and workloads' ports */
    bool is_published; /* by an image's publishedPorts, which opens it to other apps too */
    bool detect;       /* connections that begin with TLS or HTTP/2 go to the service's raw twin */
    bool stable;       /* it is a stable address instead, which HAProxy binds itself */
};

struct proxy_name { /* a host name and a path below it */
    const char *host;
    const char *path;
    struct addr vip; /* family 0: all virtual addresses */
    size_t service;
    const struct desired_route *route;
    bool exempt; /* one of the Route's paths without a password */
};

struct proxy_vip {
    struct addr address;
    const struct desired_vip *document;
};

struct proxy_plan {
    struct proxy_vip *vips; /* the VirtualIPs that have an address */
    size_t vip_count;
    struct proxy_service *services; /* sorted by workload, then as its ports are written */
    size_t service_count;
    struct proxy_listener *listeners; /* sorted by address and port */
    size_t listener_count;
    struct proxy_name *names; /* sorted by route, then as its hosts are written */
    size_t name_count;
    bool ingress;          /* the k3s ingress gets all other host names */
    bool has_images;       /* some workload has one */
    const char *page_host; /* the name of Covey's own page, or NULL */
    /* The caller sets these after proxy_plan_make. They are borrowed. */
    const struct proxy_policy *policies; /* of all Routes that have one */
    size_t policy_count;
    const struct desired_allowed *proxies; /* trusted to name the client */
    size_t proxy_count;
    const struct replica *unready; /* the replicas that are known not to be ready */
    size_t unready_count;
    const struct container_network *containers; /* of this node */
    size_t container_count;
    const struct addr *machines; /* the addresses of the members */
    size_t machine_count;
    const char *run_dir; /* agentd's, which has the socket of the page */
    struct home home;
    struct tunnels tunnels; /* the plan owns these */
};

struct proxy_view {
    const struct desired *desired;
    const struct addr *vips; /* of desired->vips[i]; family 0: none yet */
    const struct replica *replicas;
    size_t replica_count;
    struct addr k3s;                      /* the k3s API server; family 0: none */
    struct addr ingress;                  /* the k3s ingress; family 0: none */
    const struct service_port *k3s_ports; /* the ports of k3s Services that have an address */
    size_t k3s_port_count;
};

/* Errors: ERR_NOMEM, which leaves *plan empty. */
int proxy_plan_make(const struct proxy_view *view, struct proxy_plan *plan);
void proxy_plan_free(struct proxy_plan *plan);

/* The address at which @replica serves @service; port 0: none that this node can reach. */
struct addr proxy_endpoint_of(const struct proxy_service *service, const struct replica *replica);

/* Whether requests to @service wait while its only replica restarts. */
static inline bool proxy_service_holds(const struct proxy_service *service)
{
    return service->workload != NULL && !service->udp && service->workload->replicas == 1 &&
           service->workload->pair == NULL;
}

static inline bool proxy_plan_has_names(const struct proxy_plan *plan)
{
    return plan->name_count > 0 || plan->page_host != NULL;
}

/* Whether there is anything to serve. */
static inline bool proxy_plan_serves(const struct proxy_plan *plan)
{
    return plan->listener_count > 0 || (plan->vip_count > 0 && proxy_plan_has_names(plan));
}

#endif
