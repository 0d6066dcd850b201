/* What the status knows about a node's disk. */
#ifndef COVEY_CORE_STATUS_DISK_H
#define COVEY_CORE_STATUS_DISK_H

#include "agent/core/status.h"

/* An enum problem_code. PROBLEM_GENERAL: the disk is sound, or @node is unknown. */
static inline uint8_t status_disk_problem(const struct status *status, node_id node)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, node))
            return status->nodes[i].disk_problem;
    return PROBLEM_GENERAL;
}

#endif
