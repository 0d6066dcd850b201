/* Executes the effects of the node's state machine, in order. Loop thread only. */
#ifndef COVEY_DAEMON_EXECUTOR_H
#define COVEY_DAEMON_EXECUTOR_H

#include "agent/cluster/trust/trust.h"
#include "agent/daemon/hooks.h"
#include "agent/daemon/repository.h"
#include "agent/data/copy/uv_copier.h"
#include "agent/data/folders/uv_folders.h"
#include "agent/data/machine/machine.h"
#include "agent/data/points/uv_point_runner.h"
#include "agent/deploy/builds/uv_builder.h"
#include "agent/deploy/prerequisites/uv_provider.h"
#include "agent/k3s/k3s.h"
#include "agent/network/mdns/uv_names.h"
#include "agent/network/policy/uv_enforcer.h"
#include "agent/network/proxy/uv_proxy.h"
#include "agent/network/vip/uv_vip.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/supervisor/logs/ship/uv_ship.h"
#include "agent/supervisor/one_off/uv_one_offs.h"

struct executor {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct persist *persist;
    struct wire *wire;
    struct trust *trust;
    struct repository *repository;
    struct hooks *hooks;
    struct proxy *proxy;
    struct names *names;
    struct ship *ship;
    struct k3s *k3s;
    struct copier *copier;
    struct data_machine *data;
    struct folders *folders;
    struct provider provider;
    struct builder builder;
    struct one_offs one_offs;
    struct point_runner points;
    struct enforcer enforcer;
    const char *shim, *seccomp, *image_program; /* programs */
    struct os_fence_begun *fence;               /* owned here until executor_open */

    struct uv_vip *vip; /* NULL until this node is in a cluster, as is instances */
    struct uv_instances *instances;
    const struct desired *followed; /* the state that ran after the last step; only compared */
};

/* @saved: the leases of the previous run, or NULL. Call executor_close after a failure too. */
int executor_open(struct executor *executor, const struct node_saved *saved, struct err *err);

/* Executes the effects of one step, at once and in order. */
void executor_step(struct executor *executor, const struct node_out *out);

/* Completes EFFECT_FENCE_CLOSE after the reverse proxy has released the address. */
void executor_close_fence(void *executor, const struct effect_fence *effect);

/* @keep: leave addresses and fences in place for the next run. The executor can be reopened. */
void executor_close(struct executor *executor, bool keep);

#endif
