/* Publishes the cluster's mDNS names. Every node publishes all names, whichever node holds the
 * addresses, so a failover changes nothing. Call these functions on the loop's thread. */
#ifndef COVEY_MDNS_UV_NAMES_H
#define COVEY_MDNS_UV_NAMES_H

#include "agent/network/mdns/names.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/runtime/uv_helper.h"

enum names_state { NAMES_PENDING, NAMES_PUBLISHED, NAMES_REFUSED };

struct names {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program;      /* agent-names, which runs while there are names */
    struct uv_helper *helper; /* NULL until this node is in a cluster */
    struct published *list;   /* the names that have an address */
    size_t count;
    char missing[NAMES_REASON]; /* why no name can be published, or "" */
    bool refused;               /* a refused name has been reported */
};

int names_open(struct names *names, struct err *err);

/* Call when the desired state or a virtual address has changed. */
void names_sync(struct names *names);

/* Calls names_list with the node's desired state. */
struct names_entry *names_list_current(const struct names *names, size_t *count, size_t *left_out);

/* Sets *@why to "" or to why the name is not published; valid until the next loop iteration. */
enum names_state names_state(const struct names *names, const char *name, const char **why);

void names_close(struct names *names); /* may be opened again */

#endif
