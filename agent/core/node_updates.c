#include "agent/core/node_updates.h"

#include "agent/core/node_parts.h"
#include "agent/core/work/trial/requests.h"

int node_unready_replicas(const struct node *node, struct replica **list, size_t *count)
{
    return work_replicas(&node->work, false, list, count);
}

bool node_compares_requests(const struct node *node)
{
    return requests_are_urgent(&node->work);
}

int64_t node_wanted_copy(const struct node *node, const char *instance)
{
    const struct data_claim *claim = data_find(&node->data, instance);
    int64_t older = claim != NULL ? update_copy_wanted(&node->work, instance) : 0;
    int64_t newest = 0;

    if (older != 0)
        (void)data_find_copy(&node->data, claim->folder, &newest);
    return newest > older ? 0 : older;
}
