/* What a full disk and a silent router mean for the owner. */
#include <stdio.h>

#include "agent/core/health/conditions_inside.h"
#include "proto/base/shorten.h"

bool check_disk(const struct status *status, size_t i, struct finding *out)
{
    const char *node = status->troubles[i].node_name;

    if (status->troubles[i].details.code != PROBLEM_DISK_FULL)
        return true;
    shorten_format(out->cause, sizeof out->cause, "The disk of %s is full", node);
    shorten_format(out->effect, sizeof out->effect,
                   "Apps on %s cannot save data, and pushes that need a build wait.", node);
    advice_set(&out->next, "Free some space on %s. To see the sizes of the apps' data, run: {}",
               node);
    advice_add_command(&out->next, "agentctl data");
    return true;
}

static bool has_dead_node(const struct status *status)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (status->nodes[i].state == STATUS_DEAD)
            return true;
    return false;
}

bool check_tie_breaker(const struct status *status, size_t i, struct finding *out)
{
    const char *node = status->troubles[i].node_name;
    size_t count = 0;

    for (size_t k = 0; k < status->trouble_count; k++)
        count += strcmp(status->troubles[k].subject, status->troubles[i].subject) == 0;
    out->health = STATUS_OK;
    shorten_format(out->cause, sizeof out->cause, "The router does not answer %s%s",
                   count > 1 ? "either Pi" : node,
                   has_dead_node(status) ? ", so nothing fails over. Check the router too" : "");
    shorten_format(out->effect, sizeof out->effect, "If a Pi fails now, %s cannot take over.",
                   count > 1 ? "the other one" : node);
    advice_set(&out->next, "Check the router, or restart it. If that does not help, run {} on %s.",
               node);
    advice_add_command(&out->next, "sudo agentctl doctor");
    return true;
}

/* Any trouble that has no condition of its own. That of lost log lines outlasts a full disk by
 * LOST_MS (agent/instance), when doctor no longer finds anything. */
bool check_other_trouble(const struct status *status, size_t i, struct finding *out)
{
    if (strcmp(status->troubles[i].subject, "logs") != 0)
        return true;
    snprintf(out->effect, sizeof out->effect,
             "This is reported until no line has been lost for ten minutes.");
    advice_set(&out->next, "If the disk of %s has room again, wait. To see its free space, run: {}",
               status->troubles[i].node_name);
    advice_add_command(&out->next, "agentctl top");
    return true;
}
