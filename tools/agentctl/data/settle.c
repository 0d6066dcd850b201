/* Waits until the agent knows enough to say whose data a folder is, and where it may go. */
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"

/* Whether another member runs a commit, and this one none yet. */
static bool lacks_first_commit(const struct context *context)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool has_own = false, has_any = false;
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        bool has_commit = member_string(json_object_get(node, "commit"), "commit")[0] != '\0';

        if (member_true(node, "self"))
            has_own = has_commit || member_is(node, "role", "witness");
        has_any = has_any || has_commit;
    }
    json_decref(status);
    return has_any && !has_own;
}

int data_await_first_commit(const struct context *context, struct err *err)
{
    int64_t end_ms = os_clock_now().ms + DATA_SETTLE_MS;

    while (lacks_first_commit(context)) {
        if (os_clock_now().ms >= end_ms)
            return err_set(err, ERR_BUSY,
                           "this node has not loaded the cluster's workloads yet, so nothing was "
                           "changed. Run this again when agentctl status lists them");
        sleep(1);
    }
    return ERR_NONE;
}

int data_fetch_settled(const struct context *context, const char *name, struct listing *list,
                       struct err *err)
{
    int64_t end_ms = os_clock_now().ms + DATA_SETTLE_MS;

    for (;;) {
        int rc = client_get_data(context, "/v1/data?all=1", list, err);
        bool waits = name != NULL && item_is_unsettled(list, choose_item(list, name, NULL));

        for (size_t i = 0; name == NULL && i < list->count; i++)
            waits = waits || item_is_unsettled(list, &list->items[i]);
        if (!waits || os_clock_now().ms >= end_ms)
            return rc;
        sleep(1);
    }
}
