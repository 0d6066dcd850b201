/* Lists every destination at which a workload can be reached. Pure. */
#ifndef COVEY_POLICY_ENDPOINTS_H
#define COVEY_POLICY_ENDPOINTS_H

#include "agent/network/policy/view.h"
#include "agent/network/proxy/plan/plan.h"
#include "proto/base/mono.h"

#define POLICY_LINGER_MS 600000

/* An assigned port on another node. An update replaces it in the instance's record while clients
 * still use the old process, so it is remembered for POLICY_LINGER_MS. */
struct policy_sighting {
    struct policy_endpoint endpoint; /* without its workload */
    char workload[NODE_NAME_MAX + 1];
    mono_t until; /* MONO_NEVER: a record still has it */
};

struct policy_memory { /* starts as {0}; free .items */
    struct policy_sighting *items;
    size_t count, capacity;
};

struct policy_lister { /* starts as {0}, with a view whose lists are empty */
    struct policy_view *view;
    size_t caller_capacity, endpoint_capacity, machine_capacity;
    bool failed; /* memory ran out */
};

void policy_list_caller(struct policy_lister *lister, struct policy_caller caller);
void policy_list_machine(struct policy_lister *lister, const struct addr *address);

/* Adds the ports of a process. Its workload may be NULL. */
void policy_list_process(struct policy_lister *lister, const struct replica *process);

/* After all processes: updates @memory, and adds what only that has. Returns when the next entry
 * expires. */
mono_t policy_list_remembered(struct policy_lister *lister, struct policy_memory *memory,
                              mono_t now);

/* Then adds what the manifests declare, and what the reverse proxy serves. */
void policy_list_declared(struct policy_lister *lister, const struct proxy_plan *plan);

/* The endpoint that a refused packet was meant for, or NULL. @is_local: @to is this node's. */
const struct policy_endpoint *policy_find_endpoint(const struct policy_view *view,
                                                   const struct addr *to, bool udp, bool is_local);

void policy_view_free(struct policy_view *view);

#endif
