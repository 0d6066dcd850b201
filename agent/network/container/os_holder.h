/* The process that holds the network of a container for one shim, and serves its names.
 *
 * A server, its jobs and its one-off commands share a network, and any of them may be the first or
 * the last. The first holder builds it. A later one gets the descriptors from any earlier one, at a
 * socket that they all serve. So the network ends with its last holder, and nobody counts them. */
#ifndef COVEY_CONTAINER_OS_HOLDER_H
#define COVEY_CONTAINER_OS_HOLDER_H

#include "agent/network/container/os_namespace.h"

/* A container that manages its network expects a new one at each start, as under Docker. */
enum holder_entry {
    HOLDER_JOINS,  /* or builds it, if there is none */
    HOLDER_RENEWS, /* it ends the holders of the present one, and so their containers */
    HOLDER_AWAITS, /* the one that renews it */
};

struct holder_order {
    enum holder_entry entry;
    bool is_confined;    /* its container may send only through a tunnel */
    const char *folder;  /* CONTAINER_NETWORKS */
    const char *hosts;   /* the names of the app, in the format of /etc/hosts */
    const char *servers; /* see struct name_server */
    struct namespace_order namespace;
};

/* The standard input is the shim's socket (agent/supervisor/shim/shim.h). This sends the result
 * there, goes on as the app's user, and returns when the shim has ended. It needs root. Returns an
 * enum err_code. */
int os_holder_run(const struct holder_order *order);

#endif
