/* Waits until the agent knows enough to say whose data a folder is, and where it may go. */
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/stored_points.h"
#include "tools/agentctl/lib/wait.h"

#define POLL_MS 1000

static enum wait_state check_first_commit(struct wait *wait, struct err *err)
{
    json_t *status = client_get(wait->context, "/v1/status?brief=1", NULL);
    bool is_lacking = answer_lacks_first_commit(status);

    json_decref(status);
    if (!is_lacking)
        return WAIT_DONE;
    err_set(err, ERR_BUSY,
            "this node has not loaded the cluster's workloads yet, so nothing was changed. Run "
            "this again when agentctl status lists them");
    return WAIT_PENDING;
}

int data_await_first_commit(const struct context *context, struct err *err)
{
    struct wait wait = {context, NULL, wait_deadline(DATA_SETTLE_MS), .interval_ms = POLL_MS};

    return wait_until(&wait, check_first_commit, err);
}

struct folders {
    const char *path;
    const char *name; /* NULL: all */
    struct listing *list;
};

static enum wait_state check_settled(struct wait *wait, struct err *err)
{
    const struct folders *folders = wait->subject;
    struct listing *list = folders->list;

    if (client_get_data(wait->context, folders->path, list, err) != ERR_NONE)
        return WAIT_FAILED;
    if (folders->name != NULL && item_is_unsettled(list, choose_item(list, folders->name, NULL)))
        return WAIT_PENDING;
    for (size_t i = 0; folders->name == NULL && i < list->count; i++)
        if (item_is_unsettled(list, &list->items[i]))
            return WAIT_PENDING;
    return WAIT_DONE;
}

static int fetch_settled(const struct context *context, struct folders folders, struct err *err)
{
    struct wait wait = {context, &folders, wait_deadline(DATA_SETTLE_MS), .interval_ms = POLL_MS};

    return wait_until(&wait, check_settled, err);
}

int data_fetch_settled(const struct context *context, const char *name, struct listing *list,
                       struct err *err)
{
    return fetch_settled(context, (struct folders){"/v1/data?all=1", name, list}, err);
}

int data_fetch_settled_with_points(const struct context *context, const char *app,
                                   struct listing *list, struct err *err)
{
    char path[INSTANCE_MAX];

    stored_points_format_path(app, path);
    return fetch_settled(context, (struct folders){path, NULL, list}, err);
}
