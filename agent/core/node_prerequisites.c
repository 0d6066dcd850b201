#include "agent/core/node_prerequisites.h"

#include "agent/core/node_parts.h"

enum prerequisite_state node_check_prerequisites(const struct node *node,
                                                 const struct desired_workload *workload,
                                                 char *reason, size_t size)
{
    return prerequisites_check_node(&node->work, workload, reason, size);
}
