/* The daemon's side of agent-kube, which applies manifests and reports their state. It runs on the
 * k3s server that core/address/applier.c chooses. Runs on the event loop. */
#ifndef COVEY_K3S_UV_KUBE_RUNNER_H
#define COVEY_K3S_UV_KUBE_RUNNER_H

#include "agent/desired/rank.h"
#include "agent/k3s/uv_kube_services.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/runtime/uv_helper.h"

#define KUBE_PODS_MAX 192 /* pods that agent-kube reports */

struct kube_runner {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program;      /* agent-kube */
    struct uv_helper *helper; /* NULL until this node is in a cluster */
    bool runs;                /* agent-kube should run on this node */
    mono_t until;             /* end of the lease, from EFFECT_APPLIER */
    char *sent;               /* the lines that agent-kube has been sent; malloc or NULL */
    uint64_t number;          /* node_number when they were sent */
    uint64_t keys_sent;       /* see kube_send_age_keys */
    struct kube_services services;
    /* Pods as agent-kube reports them ("NAMESPACE\tNAME\t…", see os_report.h), stored only on this
     * node. NULL is a free slot. */
    char *pods[KUBE_PODS_MAX];
    /* Objects published to the cluster; "": a free slot. */
    char names[DESIRED_REPORTED_MAX][RECORD_KEY_MAX];
};

int kube_runner_open(struct kube_runner *kube, struct err *err);
/* Starts, updates or stops agent-kube. Call it periodically and when the desired state changes. */
void kube_runner_sync(struct kube_runner *kube);
void kube_runner_set_lease(struct kube_runner *kube, mono_t until); /* handles EFFECT_APPLIER */
void kube_runner_address_moved(
    struct kube_runner *kube); /* makes the next kube_runner_poll send the addresses */
void kube_runner_poll(struct kube_runner *kube);  /* call it after each step of the node */
void kube_runner_close(struct kube_runner *kube); /* kube_runner_open may be called again */

/* Finds the k3s program in the workloads' search path. The fallback is "k3s". */
void kube_find_k3s(const struct config *config, char path[4096]);

#endif
