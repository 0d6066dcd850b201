/* A k3s Service that needs its own address, built from the lines that agent-kube reports
 * (agent/k3s/reconcile/os_report.h). Pure. */
#ifndef COVEY_CORE_SERVICE_H
#define COVEY_CORE_SERVICE_H

#include "agent/core/machine/pool.h"
#include "agent/core/machine/replica.h"
#include "proto/record/value.h"
#include "proto/record/value_k3s.h"

#define SERVICES_MAX DESIRED_SERVICES_MAX

struct service {              /* {0} is an empty one */
    char name[POOL_NAME_MAX]; /* "NAMESPACE/NAME" */
    struct value_service value;
    struct addr address; /* the assigned address; family 0: none */
};

/* The current Services, and the nodes that run k3s. */
struct services {
    uint64_t hash; /* of all their records */
    int64_t since; /* as in struct value_services */
    uint8_t node_count;
    node_id nodes[VALUE_K3S_NODES_MAX];
    size_t count;
    struct service list[SERVICES_MAX]; /* sorted by name */
};

#define INGRESS_HOSTS_PARTS 8

/* The .local hosts of k3s' Ingresses, separated by spaces: "a.local b.local=192.168.1.230". They
 * come from a peer's records and are not validated yet. */
struct ingress_hosts {
    char parts[INGRESS_HOSTS_PARTS][RECORD_VALUE_MAX + 1];
};

/* Maps a node's name to its id; NODE_NONE: not a member. */
struct service_nodes {
    node_id (*find)(const void *context, const char *name);
    const void *context;
};

/* Writes "NAMESPACE/NAME" to @text; false: that is not a valid name. */
bool service_name(const char *namespace_name, const char *name, char text[POOL_NAME_MAX]);

/* Applies a line "service … WANTED POLICY PORTS". Ports that remain keep their pods. Ports beyond
 * VALUE_SERVICE_PORTS_MAX are dropped. A @wanted that is neither "-" nor an IPv4 address sets
 * value->outside. ERR_INVALID: the line is malformed, and nothing has changed. */
int service_declare(struct value_service *value, const char *wanted, const char *policy,
                    const char *ports);

/* Applies a line "pods … PORT LIST". ERR_INVALID: as above; ERR_FULL: some pods did not fit. */
int service_pods(struct value_service *value, const char *port, const char *list,
                 const struct service_nodes *nodes);

#endif
