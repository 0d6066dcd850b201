/* Keeps the kernel's network rules in step with the node. It acts on the loop, so that the rules
 * for a process are there before it starts. Loop thread only. */
#ifndef COVEY_POLICY_UV_ENFORCER_H
#define COVEY_POLICY_UV_ENFORCER_H

#include "agent/network/policy/endpoints.h"
#include "agent/network/policy/os_table.h"
#include "agent/network/proxy/uv_proxy.h"
#include "agent/supervisor/instance/uv_instances.h"

/* It starts as {0}, with the first four members set. */
struct enforcer {
    struct self *self;
    struct queue *queue;
    const struct proxy *proxy;
    struct uv_instances *const *instances;

    struct policy_table table;
    struct policy_memory memory;
    struct uv_changes changes;
    uv_timer_t timer;
    struct deferred updating; /* follows the timer */
    bool is_open;             /* the timer is initialized */
    bool is_outdated;         /* the node has changed since the last update */
    uint64_t number;          /* node_policy_number at the last enforcer_sync */
    mono_t learning_until;    /* see policy_view.is_learning */
    mono_t memory_deadline;   /* when .memory next forgets something */
    struct err problem;       /* why the rules are not enforced; ERR_NONE: they are */
    uv_timer_t test_timer;
    struct firewall firewall;
    const char *blocked; /* what firewall_judge has said last */
};

void enforcer_sync(struct enforcer *enforcer);    /* call after each step of the node */
void enforcer_refresh(struct enforcer *enforcer); /* call when self_home has changed */

/* Brings the rules up to date for a process of @workload, once it has its user and its ports.
 * @desired has that workload, and may be NULL. After an error the process must not start. */
int enforcer_admit_process(void *enforcer, const struct desired *desired,
                           const struct desired_workload *workload, struct err *err);
int enforcer_admit_build(void *enforcer, const char *app, bool builds_image,
                         struct err *err); /* likewise */

/* uv_enforcer_view.c: fills @view, which is valid until the node's next step. Call policy_view_free
 * after an error too. @starting may be NULL; its uid is ignored. */
int enforcer_make_view(struct enforcer *enforcer, const struct policy_caller *starting,
                       struct policy_view *view, struct err *err);

/* uv_enforcer_firewall.c: starts or ends the tests. */
void enforcer_watch_firewall(struct enforcer *enforcer, bool has_containers);

void enforcer_close(struct enforcer *enforcer); /* the rules stay */

#endif
