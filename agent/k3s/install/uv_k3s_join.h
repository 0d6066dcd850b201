/* Finds the server that this node's k3s joins, and gets its token over the peer link. Runs on the
 * event loop. */
#ifndef COVEY_K3S_INSTALL_UV_K3S_JOIN_H
#define COVEY_K3S_INSTALL_UV_K3S_JOIN_H

#include "agent/cluster/link/wire.h"
#include "agent/k3s/install/plan.h"

struct k3s_join {
    struct wire *wire;
    void (*changed)(void *context); /* a server has answered something new */
    void *context;

    char token[K3S_TOKEN_MAX];      /* "": unknown */
    char server[NODE_NAME_MAX + 1]; /* the server that was asked last */
    int64_t restored;               /* its K3S_RESTORED, or 0 */
    bool pending;                   /* a request is in flight */
    bool has_none;                  /* that server has answered that it has no token */
    unsigned fresh_servers;         /* bit N: spec.servers[N] has no cluster */
    size_t asked;                   /* index in spec.servers, for k3s_join_find_cluster */
};

/* Returns whether the token of @server is known, and requests it if not. With @again it is
 * requested anyway, because a server with a new card may have another one. */
bool k3s_join_has_token(struct k3s_join *join, const struct status_node *server, bool again);

enum k3s_cluster { K3S_CLUSTER_UNKNOWN, K3S_CLUSTER_NONE, K3S_CLUSTER_FOUND };

/* For a first server without a datastore: asks the other @servers in turn whether the cluster
 * exists. Call it periodically. After K3S_CLUSTER_FOUND, join->server has it and join->token is
 * set. */
enum k3s_cluster k3s_join_find_cluster(struct k3s_join *join, const char *const *servers,
                                       const struct status *status);

/* Returns the member @name, or NULL. */
const struct status_node *k3s_find_node(const struct status *status, const char *name);

#endif
