#include "agent/core/health/pending.h"

#include <string.h>

const char *pending_code_name(enum pending_code code)
{
    static const char *const names[] = {
        [PENDING_MEMBER] = "member",
        [PENDING_COMMIT] = "commit",
        [PENDING_INSTANCE] = "instance",
        [PENDING_VIRTUAL_IP] = "virtual-ip",
        [PENDING_PROXY] = "proxy",
        [PENDING_CERTIFICATE] = "certificate",
        [PENDING_BUILD] = "build",
        [PENDING_DATA] = "data",
        [PENDING_VERIFICATION] = "verification",
        [PENDING_UNKNOWN] = "unknown",
    };

    return names[code];
}

/* Whether a commit is on its way to @node, or has no verdict there yet. */
static bool is_deploying(const struct status *status, const struct status_node *node)
{
    bool has_open_push = status_find_push(status, PUSH_WAITING) != NULL ||
                         status_find_push(status, PUSH_CHECKING) != NULL;
    bool is_behind = status->behind != NULL && strcmp(status->behind, node->name) == 0;
    bool is_in_transit = node->self && (status->loading || !status->agreed);

    return (has_open_push && node->role != VALUE_ROLE_WITNESS) || is_behind || is_in_transit;
}

/* One that waits or has crashed is a matter of health, because it may need its owner. */
static bool is_changing(const struct status_instance *instance)
{
    uint8_t state = instance->value.state;
    bool is_starting = state == VALUE_STARTING || state == VALUE_RUNNING;

    return is_starting || state == VALUE_STOPPING || instance->outdated;
}

static bool awaits_holder(const struct status_vip *vip)
{
    bool can_be_held = vip->address.family != 0 && !vip->foreign && !vip->own;

    return can_be_held && node_id_none(vip->owner);
}

void pending_check(const struct status *status, pending_report *report, void *context)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];

        if (node->state == STATUS_SUSPECT)
            report(context, PENDING_MEMBER, node->name);
        if (status_is_present(node) && is_deploying(status, node))
            report(context, PENDING_COMMIT, node->name);
    }
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *app = &status->apps[i];

        if (app->schedule != NULL) /* scheduled runs may follow each other without a gap */
            continue;
        for (size_t k = app->first; k < app->first + app->count; k++)
            if (status->instances[k].node_alive && is_changing(&status->instances[k]))
                report(context, PENDING_INSTANCE, status->instances[k].name);
    }
    for (size_t i = 0; i < status->vip_count; i++)
        if (awaits_holder(&status->vips[i]))
            report(context, PENDING_VIRTUAL_IP, status->vips[i].name);
}
