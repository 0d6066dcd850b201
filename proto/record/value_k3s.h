/* The records "k3s", "k3s/KIND/NAMESPACE/NAME", "lb" and "lb/NAMESPACE/NAME" of value.h. */
#ifndef COVEY_RECORD_VALUE_K3S_H
#define COVEY_RECORD_VALUE_K3S_H

#include "proto/record/value.h"

enum value_k3s_state {
    VALUE_K3S_AWAY = 1, /* it is not reached: why */
    VALUE_K3S_STARTING = 2,
    VALUE_K3S_READY = 3, /* all that the commit changed is */
    VALUE_K3S_FAILED = 4,
};

struct value_k3s {
    char commit[COMMIT_TEXT];
    uint8_t state;           /* enum value_k3s_state */
    uint32_t ready, objects; /* so many of all */
    char why[VALUE_REASON_MAX];
};

static const struct field value_k3s_fields[] = {
    {FIELD(value_k3s, commit)},
    {FIELD(value_k3s, state), .min = VALUE_K3S_AWAY, .max = VALUE_K3S_FAILED},
    {FIELD(value_k3s, ready)},
    {FIELD(value_k3s, objects)},
    {FIELD(value_k3s, why)},
};

struct value_object {
    uint8_t state;          /* enum value_instance_state */
    uint32_t ready, wanted; /* pods; of what has none: itself */
    int64_t since;          /* Unix seconds: since when in this state */
    char app[NODE_NAME_MAX + 1];
    char why[VALUE_REASON_MAX];
};

static const struct field value_object_fields[] = {
    {FIELD(value_object, state), .min = VALUE_WAITING, .max = VALUE_COMPLETED},
    {FIELD(value_object, ready)},
    {FIELD(value_object, wanted)},
    {FIELD(value_object, since)},
    {FIELD(value_object, app)},
    {FIELD(value_object, why)},
};

#define VALUE_SERVICE_PORTS_MAX 16
#define VALUE_PODS_MAX 48 /* of all ports together: a record is short */
#define VALUE_POD_NODES_MAX 16
#define VALUE_POD_STRANGE 255 /* on no member of the flock */

struct value_service_port { /* a port of a Service */
    bool udp;
    uint16_t port;
};

struct value_pod { /* one that is ready, behind one port */
    uint8_t ip[4];
    uint16_t port;
    uint8_t port_index; /* into ports */
    uint8_t node;       /* index into nodes, or VALUE_POD_STRANGE */
};

/* A Service of type LoadBalancer. */
struct value_service {
    uint8_t wanted[4]; /* the address that it asks for; 0.0.0.0: any */
    bool outside;      /* that is not in the network of the flock: it gets none */
    bool local;        /* externalTrafficPolicy: Local */
    uint8_t port_count;
    struct value_service_port ports[VALUE_SERVICE_PORTS_MAX];
    uint8_t node_count;
    node_id nodes[VALUE_POD_NODES_MAX]; /* that have pods of it */
    uint8_t pod_count;
    struct value_pod pods[VALUE_PODS_MAX];
};

static const struct field value_service_fields[] = {
    {FIELD(value_service, wanted)},
    {FIELD(value_service, outside)},
    {FIELD(value_service, local)},
    {FIELD_ARRAY(value_service, ports, port_count), .kind = FIELD_LIST},
    {FIELD(value_service, ports[0].udp)},
    {FIELD(value_service, ports[0].port)},
    {FIELD_ARRAY(value_service, nodes, node_count), .kind = FIELD_LIST},
    {FIELD(value_service, nodes[0].v), .min = 1},
    {FIELD_ARRAY(value_service, pods, pod_count), .kind = FIELD_PACKED},
    {FIELD(value_service, pods[0].ip)},
    {FIELD(value_service, pods[0].port)},
    {FIELD(value_service, pods[0].port_index)},
    {FIELD(value_service, pods[0].node)},
};

#define VALUE_K3S_NODES_MAX 64

struct value_services {
    int64_t since;    /* Unix seconds: of two that are gone the later one knows better */
    uint8_t services; /* so many records: as long as there are others, not all have come */
    uint8_t count;    /* 0: it does not know */
    node_id nodes[VALUE_K3S_NODES_MAX];
};

static const struct field value_services_fields[] = {
    {FIELD(value_services, since)},
    {FIELD(value_services, services)},
    {FIELD_ARRAY(value_services, nodes, count), .kind = FIELD_LIST},
    {FIELD(value_services, nodes[0].v), .min = 1},
};

#endif
