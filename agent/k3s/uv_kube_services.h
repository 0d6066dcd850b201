/* Passes LoadBalancer Services from agent-kube to the node's state machine, and their addresses
 * back. Runs on the event loop. */
#ifndef COVEY_K3S_UV_KUBE_SERVICES_H
#define COVEY_K3S_UV_KUBE_SERVICES_H

#include "agent/core/machine/service.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "proto/base/text.h"

struct kube_service {
    struct service service; /* has no address; an empty name marks a free slot */
    bool declared;          /* its spec has been reported, not only its pods */
    bool fresh;             /* it has been reported since agent-kube started */
};

struct kube_services {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct kube_service list[SERVICES_MAX];
    bool full; /* the warning about too many Services has been logged */
};

/* Handles a line of agent-kube, split into fields, if it is about Services. */
void kube_services_handle_line(struct kube_services *services, char *const parts[], size_t count);

/* Call it when agent-kube has started and is about to report all Services again. */
void kube_services_begin(struct kube_services *services);

/* Call it when agent-kube stops on this node. With @successor, another node reports the Services
 * from now on; otherwise k3s is gone. */
void kube_services_end(struct kube_services *services, bool successor);

/* Writes the input lines for agent-kube: which members are alive, and the addresses of Services. */
void kube_services_write_lines(const struct kube_services *services, struct text *lines);

#endif
