#include "tools/agentctl/data/restore/decide_route.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/points.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/choose.h"

/* ---- what the name stands for ---- */

bool route_is_app(const struct desired *desired, const char *name)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (text_equals(desired->workloads[i].app, name))
            return true;
    return false;
}

bool route_names(const struct route_facts *facts, const struct listing_item *item)
{
    const struct desired_workload *w = desired_workload(facts->desired, item->workload);
    const char *name = facts->order->name;

    return strcmp(item->name, name) == 0 || strcmp(item->workload, name) == 0 ||
           (w != NULL && text_equals(w->app, name));
}

bool route_is_lost(const struct route_facts *facts, const struct listing_item *item)
{
    const struct desired_workload *w = desired_workload(facts->desired, item->workload);
    bool is_its_server = w != NULL && points_include_server(facts->desired, facts->order->name, w);
    /* Nothing claims a volume of k3s, or a folder whose claim was lost with the cluster. */
    bool has_only_copies = item->state == LISTING_UNUSED && item->copies != NULL;

    return (route_names(facts, item) || is_its_server) &&
           (item->state == LISTING_WAITING || item->current.is_newest_data || has_only_copies);
}

static bool has_lost(const struct route_facts *facts)
{
    for (size_t i = 0; i < facts->list->count; i++)
        if (route_is_lost(facts, &facts->list->items[i]))
            return true;
    return false;
}

bool route_has_points(const struct route_facts *facts)
{
    for (size_t i = 0; i < facts->list->count; i++) {
        const struct listing_item *item = &facts->list->items[i];
        bool is_server = item->backup == LISTING_BACKUP_DUMP || item->standby != NULL;

        if (is_server && route_names(facts, item))
            return false;
    }
    return route_is_app(facts->desired, facts->order->name);
}

bool route_has_folder(const struct listing *list, const char *workload)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *instance = list->items[i].name;

        if (text_starts_with(instance, workload) && instance[strlen(workload)] == '.')
            return true;
    }
    return false;
}

/* ---- what the id stands for ---- */

/* Whether @id names a folder, such as one that was set aside, rather than a point. */
static bool is_folder_id(const struct route_facts *facts, const char *id)
{
    for (size_t i = 0; i < facts->list->count; i++) {
        const struct listing_item *item = &facts->list->items[i];

        if (strcmp(item->name, id) == 0 || strcmp(item->folder, id) == 0)
            return true;
        for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
            if (route_names(facts, item) && strcmp(other->id, id) == 0)
                return true;
    }
    return strcmp(id, LISTING_CURRENT) == 0;
}

static bool is_copy_id(const struct route_facts *facts, const char *id)
{
    for (size_t i = 0; i < facts->list->count; i++) {
        const struct listing_item *item = &facts->list->items[i];

        for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next)
            if (route_names(facts, item) && text_starts_with(id, copy->id)) /* or ID@NODE */
                return true;
    }
    return false;
}

/* A copy of the files is a point too. But a point is restored in place, and has no server's dump.
 */
static bool is_point_id(const struct route_facts *facts, const char *id)
{
    bool is_in_place = !has_lost(facts) && facts->order->node == NULL;

    if (is_folder_id(facts, id) || choose_by_folder(facts->list, id) != NULL ||
        strpbrk(id, "@/") != NULL)
        return false;
    if (is_copy_id(facts, id))
        return route_has_points(facts) && is_in_place;
    return route_is_app(facts->desired, facts->order->name) ||
           order_find_option_of_points(facts->order) != NULL;
}

/* The former name that has the folder which the id names, unless the app has one too; or NULL. */
static const struct listing_item *find_former_folder(const struct route_facts *facts)
{
    const struct listing_item *items = facts->list->items, *end = items + facts->list->count;
    const struct listing_item *found = NULL;
    const char *id = facts->order->id;

    for (const struct listing_item *own = items; id != NULL && own < end; own++) {
        if (!route_names(facts, own))
            continue;
        if (item_has_folder(own, id))
            return NULL;
        for (const struct listing_item *former = items; former < end; former++)
            if (former->workload[0] == '\0' && listing_is_heir(own, former) &&
                item_has_folder(former, id))
                found = former;
    }
    return found;
}

/* Sets @former to the removed workload whose data the app waits for, or that the id names. */
static bool find_former(const struct route_facts *facts, char former[NODE_NAME_MAX + 1])
{
    const char *id = facts->order->id;
    /* The id of a point begins with a digit, or is a snapshot's and so hexadecimal. */
    bool is_name = id != NULL && name_valid(id) && id[strspn(id, "0123456789abcdef")] != '\0' &&
                   !is_folder_id(facts, id) && choose_by_folder(facts->list, id) == NULL;
    const char *name = is_name ? id : NULL;

    for (size_t i = 0; i < facts->list->count && name == NULL; i++) {
        const struct listing_item *item = &facts->list->items[i];
        const struct listing_item heir =
            listing_find(facts->list, item->awaited_by != NULL ? item->awaited_by : "");

        if (heir.json != NULL && route_names(facts, &heir) &&
            (id == NULL || strcmp(id, item->folder) == 0))
            name = item->name;
    }
    for (size_t i = 0; i < facts->list->count && name == NULL && id != NULL; i++) {
        const struct listing_item *item = &facts->list->items[i];
        bool is_not_taken_over = item->workload[0] == '\0' && item->claim.exists;

        if (is_not_taken_over && text_starts_with(id, item->name) &&
            text_starts_with(id + strlen(item->name), "/" LISTING_FOLDER_ON))
            name = item->name;
    }
    if (name != NULL)
        snprintf(former, NODE_NAME_MAX + 1, "%.*s", (int)strcspn(name, "."), name);
    return name != NULL;
}

/* ---- the route ---- */

/* An app that waits for that folder gets the databases too. Afterwards it has its own. */
static enum route_kind take_former_folder(const struct route_facts *facts,
                                          const struct listing_item *item, struct route *route)
{
    snprintf(route->id, sizeof route->id, "%s/%s", item->name, facts->order->id);
    if (item->awaited_by == NULL || !route_is_app(facts->desired, facts->order->name))
        return ROUTE_FOLDER;
    snprintf(route->former, sizeof route->former, "%.*s", (int)strcspn(item->name, "."),
             item->name);
    return ROUTE_RENAME;
}

static enum route_kind find_kind(const struct route_facts *facts, struct route *route)
{
    const struct listing_item *with_folder = find_former_folder(facts);
    const struct order *order = facts->order;

    if (order->kind == ORDER_EMPTY || order->kind == ORDER_EXPORT)
        return ROUTE_FOLDER;
    if (order->kind == ORDER_TIME)
        return ROUTE_POINT;
    assert(order->kind == ORDER_NEWEST || order->kind == ORDER_ID);
    if (with_folder != NULL)
        return take_former_folder(facts, with_folder, route);
    if (route_is_app(facts->desired, order->name) && find_former(facts, route->former))
        return ROUTE_RENAME;
    if (order->kind == ORDER_ID)
        return is_point_id(facts, order->id) ? ROUTE_POINT : ROUTE_FOLDER;
    return has_lost(facts) ? ROUTE_LOST : ROUTE_ASK;
}

/* A pair would take the empty folder for its newest data, and set both good ones aside. */
static int check_no_standby(const struct route_facts *facts, struct err *err)
{
    for (size_t i = 0; i < facts->list->count; i++) {
        const struct listing_item *item = &facts->list->items[i];

        if (route_names(facts, item) && item->standby != NULL && item->standby_size.known)
            return err_set(err, ERR_CONFLICT,
                           "%s still has its data on %s, so nothing has changed. To use that: "
                           "agentctl restore %s --accept-loss. To start empty all the "
                           "same, add --yes",
                           item->name, item->standby, item->workload);
    }
    return ERR_NONE;
}

int route_decide(const struct route_facts *facts, struct route *route, struct err *err)
{
    const struct order *order = facts->order;
    const char *of_points = order_find_option_of_points(order), *former = route->former;

    *route = (struct route){0};
    route->kind = find_kind(facts, route);
    if (route->kind == ROUTE_RENAME && desired_workload(facts->desired, former) != NULL)
        return err_set(err, ERR_CONFLICT,
                       "%s still exists, so it is not a former name of %s. To copy its data "
                       "there: agentctl restore %s ID --into %s",
                       former, order->name, former, order->name);
    if (route->kind == ROUTE_RENAME && of_points != NULL)
        return err_set(err, ERR_USAGE,
                       "knows no id %s. If that is the app's former name, remove the options",
                       former);
    if (route->kind == ROUTE_POINT && order->node != NULL)
        return err_set(err, ERR_USAGE, "cannot use --node for this kind of restore");
    if (route->kind != ROUTE_POINT && route->kind != ROUTE_ASK && of_points != NULL)
        return err_set(err, ERR_USAGE, "cannot use %s for this kind of restore", of_points);
    if (order->kind == ORDER_EMPTY && !order->is_confirmed)
        return check_no_standby(facts, err);
    /* Data that is in use is replaced only by what the owner has named. */
    assert(order->kind != ORDER_NEWEST ||
           (route->kind != ROUTE_POINT && route->kind != ROUTE_FOLDER));
    return ERR_NONE;
}
