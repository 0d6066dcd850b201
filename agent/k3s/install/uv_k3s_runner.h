/* The daemon's side of agent-k3s, which runs k3s on this node as the K3s document specifies and
 * reports its state. The join token is fetched from the first server over the peer link. Runs on
 * the event loop. */
#ifndef COVEY_K3S_INSTALL_UV_K3S_RUNNER_H
#define COVEY_K3S_INSTALL_UV_K3S_RUNNER_H

#include "agent/k3s/install/plan.h"
#include "agent/k3s/install/uv_k3s_join.h"
#include "agent/k3s/storage/uv_k3s_jobs.h"
#include "agent/runtime/uv_helper.h"

struct k3s_runner {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire *wire;
    const char *program;      /* agent-k3s */
    struct k3s_jobs jobs;     /* copy and restore its data */
    bool ready;               /* k3s is running and ready */
    struct uv_helper *helper; /* NULL until this node is in a cluster */
    struct k3s_join join;
    bool runs;                /* agent-k3s has been started */
    int waited;               /* polls so far without the server or its token */
    int64_t token_ms;         /* when an agent asks its server again, to learn of a restore */
    uint64_t written;         /* hash of the configuration in run_dir */
    uint64_t allowed_version; /* hash of the version that this node may install */
    /* Consecutive polls in which no earlier node was busy with k3s. */
    int idle_polls;
    bool as_it_is; /* it has been logged that k3s predates Covey */
};

int k3s_runner_open(struct k3s_runner *k3s, struct err *err);
/* Starts, reconfigures or stops agent-k3s. Call it periodically and when the desired state or an
 * address changes. */
void k3s_runner_sync(struct k3s_runner *k3s);
void k3s_runner_close(struct k3s_runner *k3s); /* k3s_runner_open may be called again */

/* Returns the first server of the K3s document, or with @alive the first one that is alive. Returns
 * NULL if @status has no such node. */
const struct status_node *k3s_server(const struct desired *desired, const struct status *status,
                                     bool alive);

/* Returns what the applier reports about the Kubernetes Node of the node @name, or NULL. */
const char *k3s_node_problem(const struct status *status, const char *name);

#endif
