/* Tracks Services of type LoadBalancer, reports them to agentd, and builds the patches that publish
 * the addresses that agentd assigns. Pure. */
#ifndef COVEY_K3S_RULES_SERVICES_H
#define COVEY_K3S_RULES_SERVICES_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"

#define SERVICES_MAX 128 /* further Services get no address */
/* Covey serves this loadBalancerClass, and Services without one. */
#define SERVICES_CLASS "covey.dev/flock"
#define SERVICES_PODS_MAX 16   /* endpoints reported per port */
#define SERVICES_LINE_MAX 2000 /* bytes; agentd rejects longer lines */

struct service {
    char ns[64], name[64];   /* DNS labels */
    json_t *live;            /* the object in the cluster, or NULL if it is gone */
    char address[ADDR_TEXT]; /* assigned by agentd; "-": none; "": not known yet */
    char *release;           /* the patch that removes servicelb's finalizer, or NULL */
    int64_t due_ms;          /* the earliest time of the next write */
    int64_t pause_ms;        /* backoff, in case another controller keeps overwriting the status */
    /* The Service under whose name its address is requested: itself, unless it shares one. Valid
     * from services_group until the list changes. */
    const struct service *leader;
};

struct services { /* starts as {0} */
    struct service list[SERVICES_MAX];
    size_t count;
    json_t *slices;   /* ports and ready endpoints of EndpointSlices, by "NAMESPACE/NAME" */
    json_t *nodes;    /* whether a k3s node exists, by name */
    json_t *reported; /* the values of the last reported lines, by their leading fields */
};

void services_free(struct services *services);

enum services_kind { SERVICES, SERVICES_SLICES, SERVICES_NODES, SERVICES_KINDS };

/* Replaces all known objects of @kind with the list @items. */
void services_replace_kind(struct services *services, enum services_kind kind, const json_t *items);
/* Records one watch event. */
void services_observe(struct services *services, enum services_kind kind, const json_t *live,
                      bool gone);

/* Whether any Service needs an address. */
bool services_any(const struct services *services);

/* Records the address that agentd has assigned to a Service; "-" means none. */
void services_set_address(struct services *services, const char *ns, const char *name,
                          const char *address);

/* Emits the lines (reconcile/os_report.h) that have changed since the last call. All Services must
 * have been listed and, if there are any, all EndpointSlices and nodes too. */
void services_report(struct services *services, void (*emit)(const char *line));

/* Returns a Service that is due for a patch, or NULL: its status differs from agentd's address, or
 * a finalizer blocks its deletion. Lowers *@next_ms to the time at which the next one is due. */
struct service *services_due(struct services *services, int64_t now_ms, int64_t *next_ms);

/* Writes the merge patch: for the Service itself if service->release is set, else for its status.
 */
void service_patch(const struct service *service, char *text, size_t size);
void service_record_write(struct service *service, int64_t now_ms); /* also after a failure */

/* ---- shared by the files of this module ---- */
#define SERVICE_PORT_TEXT 32

/* Sets each Service's leader, and gives it the leader's address. */
void services_group(struct services *services);
const char *service_sharing_key(const json_t *live); /* "": it shares no address */
bool service_is_local(const json_t *live);           /* externalTrafficPolicy: Local */
void service_format_port(const json_t *port, char text[SERVICE_PORT_TEXT]);       /* "tcp/80" */
void service_find_requested_address(const json_t *live, char address[ADDR_TEXT]); /* "-": any */
void service_free(struct service *service);
/* Returns the first ingress entry of the Service's status, or NULL. */
const json_t *service_ingress(const json_t *live);

#endif
