/* Ends the restore or the move that is under way for an app. */
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/restore/restore.h"

/* Returns how many are cancelled. @err is the last refusal, or ERR_NONE. */
static size_t cancel_operations(const struct restore_call *call, struct err *err)
{
    size_t count = 0;

    err->code = ERR_NONE;
    for (size_t i = 0; i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];

        if (item->operation != NULL && route_names(&call->facts, item))
            count += data_cancel(call->context, item->operation, err) == ERR_NONE;
    }
    return count;
}

static const char *find_app(const struct restore_call *call)
{
    const struct listing_item *item = choose_item(&call->list, call->order->name, NULL);
    const struct desired_workload *w =
        item != NULL ? desired_workload(call->desired, item->workload) : NULL;

    return w != NULL && !route_is_app(call->desired, call->order->name) ? w->app
                                                                        : call->order->name;
}

static const char *describe_outcome(const struct restore_call *call, struct points_work work)
{
    if (!work.is_held)
        return "The work is cancelled, and the app stays as it was.";
    if (call->order->is_forced)
        return "The app starts again. Its files and databases may be from different times, until "
               "you restore a point.";
    return "The restore is being undone, or finished if it has replaced files already.";
}

/* An operation would outlive its job, so it is cancelled first. */
int restore_cancel(const struct restore_call *call)
{
    const struct context *context = call->context;
    const char *name = call->order->name, *app = find_app(call);
    struct points_work work = {0};
    struct err refusal, err;
    size_t operations = cancel_operations(call, &refusal);

    if (name_valid(app) && points_cancel(context, app, call->order->is_forced, &work, &err) != 0 &&
        operations == 0)
        return fail(&err);
    if (operations == 0 && !work.has_job && !work.is_held)
        return refusal.code != ERR_NONE
                   ? fail(&refusal)
                   : fail_with(ERR_NOTFOUND, "no restore or operation on %s is running", name);
    if (context->json)
        print_member(context, "RestoreCancel", "message", describe_outcome(call, work));
    else if (!context->quiet)
        print_paragraph("%s", describe_outcome(call, work));
    return 0;
}
