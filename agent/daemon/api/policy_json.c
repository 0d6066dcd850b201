#include "agent/daemon/api/policy_json.h"

#include <string.h>

#include "agent/daemon/web/status_json.h"
#include "agent/desired/image/container.h"
#include "agent/desired/yaml/formats.h"
#include "agent/sys/os_clock.h"

#define REFUSALS_MAX 20 /* the newest of each node */

/* ---- one node's refusals ---- */

struct listing {
    const struct policy_view *view;
    const struct policy_elements *elements;
    const char *name;
    json_t *items; /* newest first */
};

/* Of the workloads that share the user, it prefers the one that was asked for. */
static const struct policy_caller *find_caller(const struct listing *listing, uint32_t uid)
{
    const struct policy_caller *found = NULL;

    for (size_t i = 0; i < listing->view->caller_count; i++) {
        const struct policy_caller *caller = &listing->view->callers[i];

        if (caller->uid == uid &&
            (found == NULL || text_equals(caller->workload->name, listing->name)))
            found = caller;
    }
    return found;
}

static void insert_by_age(json_t *items, json_t *item, int64_t age_s)
{
    size_t at = 0;

    while (at < json_array_size(items) &&
           json_integer_value(json_object_get(json_array_get(items, at), "ageSeconds")) <= age_s)
        at++;
    json_array_insert_new(items, at, item);
    json_array_remove(items, REFUSALS_MAX);
}

static bool has_exception(const struct policy_caller *caller, const struct addr *to)
{
    const char *const *blocks = policy_egress(caller->workload)->ip_blocks;

    for (; to->family == 4 && blocks != NULL && *blocks != NULL; blocks++) {
        struct addr first;
        uint8_t prefix;

        if (format_read_network(*blocks, &first, &prefix) &&
            (uint64_t)(addr_ipv4_number(&first) ^ addr_ipv4_number(to)) >> (32 - prefix) == 0)
            return true;
    }
    return false;
}

/* Whether @caller has since got what it lacked. The kernel keeps the count all the same. */
static bool is_resolved(const struct listing *listing, const struct policy_refusal *refusal,
                        const struct policy_caller *caller, const struct policy_endpoint *endpoint)
{
    const struct policy_element limit = {
        .uid = refusal->uid,
        .set = refusal->reason == POLICY_HOME ? POLICY_SET_NO_HOME : POLICY_SET_NO_INTERNET};
    struct policy_element open, granted;

    if (refusal->reason != POLICY_PORT)
        return !policy_elements_has(listing->elements, limit) ||
               has_exception(caller, &refusal->to);
    if (endpoint == NULL)
        return false;
    open = (struct policy_element){refusal->uid, endpoint->ip, endpoint->port, endpoint->udp,
                                   .set = (uint8_t)(POLICY_SET_OPEN + endpoint->scope)};
    granted = open;
    granted.set = (uint8_t)(POLICY_SET_GRANTED + endpoint->scope);
    return policy_elements_has(listing->elements, open) ||
           policy_elements_has(listing->elements, granted);
}

static void add_refusal(void *context, const struct policy_refusal *refusal)
{
    const struct listing *listing = context;
    const struct policy_caller *caller = find_caller(listing, refusal->uid);
    const char *from = caller != NULL ? caller->workload->name : NULL, *to = NULL;
    const char *reason = policy_reason_names[refusal->reason];
    const struct policy_endpoint *endpoint = NULL;
    char address[ADDR_TEXT];

    if (refusal->reason == POLICY_PORT)
        endpoint =
            policy_find_endpoint(listing->view, &refusal->to, refusal->udp, refusal->is_local);
    if (endpoint != NULL && endpoint->workload != NULL)
        to = endpoint->workload->name;
    if (endpoint != NULL && endpoint->claim == POLICY_PROXY)
        reason = "tunnel";
    if (!text_equals(from, listing->name) && !text_equals(to, listing->name))
        return;
    addr_format(&refusal->to, address);
    insert_by_age(
        listing->items,
        json_pack("{s:s?, s:b, s:s?, s:s, s:s, s:s, s:b, s:I, s:I, s:o}", "from", from, "build",
                  caller != NULL && caller->is_build, "to", to, "address", address, "protocol",
                  refusal->udp ? "UDP" : "TCP", "reason", reason, "resolved",
                  caller != NULL && is_resolved(listing, refusal, caller, endpoint), "count",
                  (json_int_t)refusal->count, "ageSeconds", (json_int_t)refusal->age_s, "last",
                  status_json_time(os_clock_wall_ms() / 1000 - refusal->age_s)),
        refusal->age_s);
}

json_t *policy_json_refusals(struct enforcer *enforcer, const char *name, struct err *err)
{
    struct policy_view view;
    struct listing listing = {&view, &enforcer->table.elements, name != NULL ? name : "", NULL};
    int rc;

    if (enforcer->problem.code != ERR_NONE) {
        *err = enforcer->problem;
        return NULL;
    }
    listing.items = json_array();
    rc = enforcer_make_view(enforcer, NULL, &view, err);
    if (rc == ERR_NONE)
        rc = os_table_read_refusals(&enforcer->table, add_refusal, &listing, err);
    policy_view_free(&view);
    if (rc == ERR_NONE)
        return json_pack("{s:o}", "refused", listing.items);
    json_decref(listing.items);
    return NULL;
}

/* ---- the policy ---- */

static json_t *list_texts(const char *const *texts)
{
    json_t *list = json_array();

    for (; texts != NULL && *texts != NULL; texts++)
        json_array_append_new(list, json_string(*texts));
    return list;
}

static void add_once(json_t *list, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (text_equals(json_string_value(json_array_get(list, i)), text))
            return;
    json_array_append_new(list, json_string(text));
}

/* Workloads that share a user have the limits of all of them. */
static struct kind_egress find_limits(const struct desired *desired,
                                      const struct desired_workload *w)
{
    const char *owner = w->data_from != NULL ? w->data_from : w->name;
    struct kind_egress egress = *policy_egress(w);

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];
        bool shares_folder =
            text_equals(other->name, owner) || text_equals(other->data_from, owner);

        if (w->user != NULL ? text_equals(w->user, other->user) : shares_folder) {
            egress.home_network &= policy_egress(other)->home_network;
            egress.internet &= policy_egress(other)->internet;
        }
    }
    return egress;
}

/* A container of an external network has a name for linked apps, even without a port. */
static bool can_be_called(const struct desired_workload *w)
{
    return w->port_count > 0 ||
           (w->container != NULL && w->container->spec->external_networks != NULL);
}

static json_t *describe_policy(const struct desired *desired, const struct desired_workload *w)
{
    static const char *const closures[] = {[POLICY_NOT_CLOSED] = NULL,
                                           [POLICY_CLOSED_BY_ROUTE] = "route",
                                           [POLICY_CLOSED_BY_DEFAULT] = "default",
                                           [POLICY_CLOSED_BY_INGRESS] = "ingress"};
    const struct kind_egress egress = find_limits(desired, w);
    bool build_fetches = /* a build has a user of its own, and so only the limits of @w */
        w->spec->build != NULL && (policy_egress(w)->internet || egress.except_build);
    json_t *from = json_array(), *to = json_array();

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        if (strcmp(other->app, w->app) == 0)
            continue;
        if (policy_grants(other, w))
            add_once(from, other->app);
        if (can_be_called(other) && policy_grants(w, other))
            json_array_append_new(to, json_string(other->name));
    }
    return json_pack("{s:s, s:s?, s:o, s:o, s:b, s:b, s:b, s:b, s:b, s:o, s:[], s:{}}", "name",
                     w->name, "closedBy", closures[policy_closure(desired, w)], "fromApps", from,
                     "toWorkloads", to, "exempt", policy_exempts(w->user), "tunnel",
                     w->links->is_tunnel, "homeNetwork", egress.home_network, "internet",
                     egress.internet, "buildInternet", build_fetches, "ipBlocks",
                     list_texts(egress.ip_blocks), "refused", "problems");
}

json_t *policy_json(const struct desired *desired, const struct desired_workload *w,
                    const json_t *answers)
{
    json_t *policy = describe_policy(desired, w);

    for (size_t i = 0; policy != NULL && i < json_array_size(answers); i++) {
        const json_t *one = json_array_get(answers, i);
        json_t *node = json_object_get(one, "node");
        json_t *refused = json_object_get(json_object_get(one, "answer"), "refused");

        for (size_t k = 0; k < json_array_size(refused); k++)
            json_object_set(json_array_get(refused, k), "node", node);
        json_array_extend(json_object_get(policy, "refused"), refused);
        json_object_set(json_object_get(policy, "problems"), json_string_value(node),
                        json_object_get(one, "problem"));
    }
    return policy;
}
