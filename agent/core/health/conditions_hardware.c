/* What a full or failing disk and a silent router mean for the owner. */
#include <stdio.h>

#include "agent/core/health/conditions_inside.h"
#include "proto/base/array.h"
#include "proto/base/shorten.h"

static const struct status_node *find_node(const struct status *status, const char *name)
{
    return array_find(status->nodes, status->node_count, sizeof *status->nodes,
                      offsetof(struct status_node, name), name);
}

/* A node that can take the work of one with a failed disk, if possible this one; or NULL. */
static const struct status_node *find_heir(const struct status *status)
{
    const struct status_node *heir = NULL;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool can_store = status_is_present(node) && node->role != VALUE_ROLE_WITNESS &&
                         !problem_is_disk_failure(node->disk_problem);

        if (can_store && (heir == NULL || node->self))
            heir = node;
    }
    return heir;
}

/* An instance whose data would be lost with the card of @node, and that is part of a pair or not;
 * or NULL. */
static const char *find_data(const struct status *status, const struct status_node *node,
                             bool is_pair)
{
    for (size_t i = 0; i < status->data_count; i++) {
        const struct data_claim *claim = status->data[i].claim;
        const struct desired_workload *w;
        char name[NODE_NAME_MAX + 1];
        uint32_t replica;

        if (!status->data[i].kept || !node_id_equal(claim->node, node->id) ||
            !data_instance_parse(claim->instance, name, &replica))
            continue;
        w = desired_workload(status->desired, name);
        if (w != NULL && replica < w->replicas && (w->pair != NULL) == is_pair)
            return claim->instance;
    }
    return NULL;
}

static const char *find_waiting_pair(const struct status *status)
{
    for (size_t i = 0; i < status->pair_count; i++)
        if (status->pairs[i].state == PAIR_WAITING)
            return status->pairs[i].name;
    return NULL;
}

/* One step at a time: the card is replaced only when nothing needs it any more. While its Pi is
 * absent, the summary adds the command that goes on without the card. */
static void advise_on_card(const struct status *status, const struct status_node *node,
                           struct advice *next)
{
    const struct status_node *heir = find_heir(status);
    const char *folder = find_data(status, node, false);
    const char *movable = folder != NULL ? folder : find_data(status, node, true);
    const char *needed = movable != NULL ? movable : find_waiting_pair(status);
    bool is_readable = status_is_present(node) && node->disk_problem == PROBLEM_DISK_READ_ONLY;

    if (heir == NULL) {
        advice_set(next,
                   "No other Pi can take its data. Start one, or switch %s off and on and run: {}",
                   node->name);
        advice_add_command(next, "agentctl status");
    } else if (movable != NULL && is_readable) {
        advice_set(next, "Leave %s on, and move its data off the card: {}", node->name);
        advice_add_command(next, "agentctl data move %s %s", movable, heir->name);
    } else if (needed != NULL && status_is_present(node)) {
        advice_set(next,
                   "Its card has the newest data of %s, so switch %s off and on. If the card "
                   "still fails, leave it off and run: {}",
                   needed, node->name);
        advice_add_command(next, "agentctl status");
    } else if (needed != NULL) {
        advice_set(next,
                   "Its card has the newest data of %s, so switch %s off and on. If the card "
                   "still fails, leave it off.",
                   needed, node->name);
    } else {
        advice_set(next, "No app needs that card. Start %s with a new one, and run on %s: {}",
                   node->name, heir->name);
        advice_add_command(next, "sudo agentctl node replace %s", node->name);
    }
}

/* The report of what takes the room knows the better command, once it has arrived. */
static void advise_on_room(const struct status *status, const char *node, struct advice *next)
{
    static const struct advice general = {"To see the sizes of the apps' data, run: {}",
                                          {"agentctl data"}};
    const struct advice *best = &general;

    for (size_t i = 0; i < status->trouble_count; i++) {
        const struct status_trouble *t = &status->troubles[i];
        bool is_report = strcmp(t->subject, "space") == 0 && strcmp(t->node_name, node) == 0;

        if (is_report && advice_is_given(&t->details.next))
            best = &t->details.next;
    }
    advice_set(next, "Free some space on %s. %s", node, best->words);
    advice_add_command(next, "%s", best->commands[0]);
}

/* The alert leaves the sizes out, because they keep changing. */
bool check_space(const struct status *status, size_t i, struct finding *out)
{
    out->health = STATUS_OK;
    out->lists_room = out->remedy != NULL;
    shorten_format(out->summary, sizeof out->summary, "%s: its disk is nearly full",
                   status->troubles[i].node_name);
    return true;
}

bool check_disk(const struct status *status, size_t i, struct finding *out)
{
    const char *node = status->troubles[i].node_name;
    uint8_t code = status->troubles[i].details.code;

    out->is_failed_disk = problem_is_disk_failure(code);
    if (out->is_failed_disk)
        advise_on_card(status, find_node(status, node), &out->next);
    if (code == PROBLEM_DISK_UNSTEADY) {
        advice_set(&out->next,
                   "Wait. If that card keeps failing, move its data away and replace it. "
                   "To list the data, run: {}");
        advice_add_command(&out->next, "agentctl data");
    }
    if (code != PROBLEM_DISK_FULL)
        return true;
    shorten_format(out->statement, sizeof out->statement, "The disk of %s is full", node);
    shorten_format(out->effect, sizeof out->effect,
                   "Apps on %s cannot save data, and pushes that need a build wait.", node);
    out->remedy = NULL;
    advise_on_room(status, node, &out->next);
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
    out->remedy = NULL;
    shorten_format(out->statement, sizeof out->statement, "The router does not answer %s%s",
                   count > 1 ? "either Pi" : node,
                   has_dead_node(status) ? ", so nothing fails over. Check the router too" : "");
    shorten_format(out->effect, sizeof out->effect, "If a Pi fails now, %s cannot take over.",
                   count > 1 ? "the other one" : node);
    advice_set(&out->next, "Check the router, or restart it. If that does not help, run {} on %s.",
               node);
    advice_add_command(&out->next, "sudo agentctl doctor");
    return true;
}

/* Any trouble that has no condition of its own. */
bool check_other_trouble(const struct status *status, size_t i, struct finding *out)
{
    if (strcmp(status->troubles[i].subject, "builds") == 0) { /* as on a new card */
        advice_set(&out->next, "Wait for its builds. To see whether one has failed, run: {}");
        advice_add_command(&out->next, "agentctl builds");
    }
    return true;
}
