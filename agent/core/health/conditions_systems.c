/* The checks that lead a cluster from one Debian release to the next, one step at a time. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/conditions_inside.h"
#include "proto/base/text.h"

static bool counts(const struct status_node *node)
{
    return status_is_present(node) && node->role != VALUE_ROLE_WITNESS && node->system.release != 0;
}

/* The first node with the newest system, or else with the oldest. NULL: none says what it has. */
static const struct status_node *find_extreme(const struct status *status, bool is_newest)
{
    const struct status_node *found = NULL;

    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++) {
        if (!counts(n))
            continue;
        if (found == NULL || (is_newest ? debian_is_older(found->system, n->system)
                                        : debian_is_older(n->system, found->system)))
            found = n;
    }
    return found;
}

static const struct status_node *find_node(const struct status *status, const char *name)
{
    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (counts(n) && text_equals(name, n->name))
            return n;
    return NULL;
}

/* The first folder that agentctl data move --all --convert would take to @system; NULL: there is
 * none. */
static const struct status_data *find_older_data(const struct status *status, struct debian system)
{
    for (const struct status_data *d = status->data; d < status->data + status->data_count; d++) {
        const struct status_node *node = find_node(status, d->claim->node_name);
        bool is_in_use = d->kept && d->problem != STATUS_DATA_ORPHAN && node != NULL &&
                         node_id_equal(node->id, d->claim->node);

        if (is_in_use &&
            (debian_is_older(node->system, system) || debian_is_older(d->system, system)))
            return d;
    }
    return NULL;
}

static bool is_any_busy(const struct status *status)
{
    for (size_t i = 0; i < status->data_count; i++)
        if (status->data[i].problem == STATUS_DATA_HELD || status->data[i].upgraded_by != NULL)
            return true;
    return false;
}

/* Data goes first, because a card is replaced only when nothing is left on it. */
static void advise(const struct status *status, const struct status_node *newest,
                   const struct status_node *oldest, struct advice *next)
{
    char system[DEBIAN_TEXT];

    debian_describe(newest->system, oldest->system, system);
    if (is_any_busy(status)) {
        advice_set(next, "Wait, because data is being copied or converted. See {}");
        advice_add_command(next, "agentctl data");
        return;
    }
    if (find_older_data(status, newest->system) != NULL) {
        advice_set(next, "To take all data to %s, run: {}", system);
        advice_add_command(next, "agentctl data move --all --convert");
        return;
    }
    advice_set(
        next,
        "No app has its data on %s. Switch it off, give it a new card with %s, and run on %s: {}",
        oldest->name, system, newest->name);
    advice_add_command(next, "sudo agentctl node replace %s", oldest->name);
}

/* Makes @out the finding @what, with the next step on the way to the system of @newest. */
static bool describe(const struct status *status, const struct status_node *newest,
                     const struct status_node *oldest, const char *subject, const char *what,
                     struct finding *out)
{
    advise(status, newest, oldest, &out->next);
    snprintf(out->statement, sizeof out->statement, "%s", what);
    snprintf(out->summary, sizeof out->summary, "%s", what);
    describe_finding(out, subject, "%s", what);
    advice_append(&out->next, NULL, ". ", out->headline, sizeof out->headline);
    return true;
}

bool check_systems_differ(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *newest = find_extreme(status, true);
    const struct status_node *oldest = find_extreme(status, false);
    char what[FINDING_SUMMARY_MAX], old_text[DEBIAN_TEXT], new_text[DEBIAN_TEXT];
    const struct status_data *data;

    (void)i;
    if (newest == NULL || oldest == NULL)
        return false;
    data = find_older_data(status, newest->system);
    debian_describe(newest->system, oldest->system, new_text);
    if (oldest->system.release < newest->system.release)
        snprintf(what, sizeof what, "%s has %s, and %s has %s", newest->name, new_text,
                 oldest->name, debian_describe(oldest->system, newest->system, old_text));
    else if (data != NULL && data->system.release != 0 &&
             data->system.release < newest->system.release)
        snprintf(what, sizeof what, "the data of %.80s is still from %s", data->claim->instance,
                 debian_describe(data->system, newest->system, old_text));
    else
        return false;
    out->health = STATUS_OK;
    return describe(status, newest, oldest, "", what, out);
}

bool check_data_upgrade(const struct status *status, size_t i, struct finding *out)
{
    const struct status_data *data = &status->data[i];
    const struct status_node *node = find_node(status, data->upgraded_by);
    char system[DEBIAN_TEXT];

    if (node == NULL)
        return false;
    return describe_finding(
        out, data->claim->instance, "the data of %.80s is being upgraded to %s on %s",
        data->claim->instance, debian_describe(node->system, data->system, system), node->name);
}

static bool keeps_exiting(const struct status *status, const struct data_claim *claim)
{
    for (size_t i = 0; i < status->instance_count; i++) {
        const struct status_instance *instance = &status->instances[i];

        if (node_id_equal(instance->node, claim->node) &&
            strcmp(instance->name, claim->instance) == 0)
            return instance->value.state == VALUE_BACKOFF || instance->value.state == VALUE_FAILED;
    }
    return false;
}

/* An upgrade in place has replaced the server that could open the folder. */
bool check_data_too_old(const struct status *status, size_t i, struct finding *out)
{
    const struct status_data *data = &status->data[i];
    const struct status_node *node = find_node(status, data->claim->node_name);
    char what[FINDING_SUMMARY_MAX], old_text[DEBIAN_TEXT], new_text[DEBIAN_TEXT];

    if (node == NULL || !debian_is_older(data->system, node->system) ||
        !keeps_exiting(status, data->claim))
        return false;
    snprintf(what, sizeof what, "%.80s does not start: its data is from %s, and %s has %s now",
             data->claim->instance, debian_describe(data->system, node->system, old_text),
             node->name, debian_describe(node->system, data->system, new_text));
    out->health = STATUS_FAILED;
    return describe(status, node, node, data->claim->instance, what, out);
}

bool explain_pair_by_systems(const struct status *status, const struct status_pair *pair,
                             struct finding *out)
{
    const struct status_node *primary = find_node(status, pair->primary);
    const struct status_node *standby = find_node(status, pair->standby);
    char what[FINDING_SUMMARY_MAX], needed[DEBIAN_TEXT], other[DEBIAN_TEXT], instance[INSTANCE_MAX];
    bool has_no_copy =
        pair->state == PAIR_ALONE || (pair->state == PAIR_COPYING && pair->copied_percent <= 0);
    struct debian system = {0};

    snprintf(instance, sizeof instance, "%s.0", pair->name);
    for (size_t i = 0; i < status->data_count; i++)
        if (strcmp(status->data[i].claim->instance, instance) == 0)
            system = status->data[i].system;
    if (!has_no_copy || primary == NULL || standby == NULL ||
        !debian_differs(system, standby->system))
        return false;
    snprintf(what, sizeof what, "%s has no standby, because its data is from %s, and %s has %s",
             pair->name, debian_describe(system, standby->system, needed), standby->name,
             debian_describe(standby->system, system, other));
    if (debian_is_older(system, standby->system))
        return describe(status, standby, primary, pair->name, what, out);
    return describe(status, primary, standby, pair->name, what, out);
}

const struct status_node *find_newest_system(const struct status *status)
{
    const struct status_node *newest = find_extreme(status, true);
    const struct status_node *self = find_node(status, status->self_name);

    return self != NULL && !debian_is_older(self->system, newest->system) ? self : newest;
}
