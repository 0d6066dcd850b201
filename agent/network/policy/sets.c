#include "agent/network/policy/sets.h"

#include <netinet/in.h>
#include <string.h>

#include "agent/network/policy/peers.h"
#include "agent/sys/namespaces/id_block.h"
#include "proto/base/array.h"

#define PART_BYTES 4 /* each part of a key is padded to this size */

const struct policy_set_type policy_set_types[POLICY_SETS] = {
    [POLICY_SET_GRANTED + POLICY_AT] = {"granted_at", true, true, true,
                                        .twin = POLICY_SET_GROUP_GRANTED + POLICY_AT},
    [POLICY_SET_GRANTED + POLICY_HERE] = {"granted_here", true, false, true,
                                          .twin = POLICY_SET_GROUP_GRANTED + POLICY_HERE},
    [POLICY_SET_GRANTED + POLICY_ELSEWHERE] = {"granted_elsewhere", true, false, true,
                                               .twin = POLICY_SET_GROUP_GRANTED + POLICY_ELSEWHERE},
    [POLICY_SET_OPEN + POLICY_AT] = {"open_at", .has_ip = true, .has_port = true},
    [POLICY_SET_OPEN + POLICY_HERE] = {"open_here", .has_port = true},
    [POLICY_SET_OPEN + POLICY_ELSEWHERE] = {"open_elsewhere", .has_port = true},
    [POLICY_SET_CLOSED + POLICY_AT] = {"closed_at", .has_ip = true, .has_port = true},
    [POLICY_SET_CLOSED + POLICY_HERE] = {"closed_here", .has_port = true},
    [POLICY_SET_CLOSED + POLICY_ELSEWHERE] = {"closed_elsewhere", .has_port = true},
    [POLICY_SET_PUBLIC] = {"public_at", .has_ip = true, .has_port = true},
    [POLICY_SET_MACHINES] = {"machines", .has_ip = true},
    [POLICY_SET_NAMED_USERS] = {"named_users", .has_uid = true},
    [POLICY_SET_TO_ALL] = {"to_all", true, .twin = POLICY_SET_GROUP_TO_ALL},
    [POLICY_SET_NO_HOME] = {"no_home", true, .twin = POLICY_SET_GROUP_NO_HOME},
    [POLICY_SET_NO_INTERNET] = {"no_internet", true, .twin = POLICY_SET_GROUP_NO_INTERNET},
    [POLICY_SET_FOR_HOME] = {"for_home", .has_port = true},
    [POLICY_SET_SUBNETS] = {"subnets", .has_ip = true},
    [POLICY_SET_OWN_SUBNETS] = {"own_subnets", true, true, .is_by_group = true},
    [POLICY_SET_INTERNAL] = {"internal", .has_ip = true},
    [POLICY_SET_MANAGED] = {"managed", .has_ip = true},
    [POLICY_SET_APART] = {"apart", .has_ip = true, .has_source = true},
    [POLICY_SET_PEERS] = {"peers", .has_ip = true, .has_port = true, .has_source = true,
                          .is_map = true},
    [POLICY_SET_FORWARDS] = {"forwards", .has_port = true, .is_map = true},
    [POLICY_SET_GROUP_GRANTED + POLICY_AT] = {"group_at", true, true, true, .is_by_group = true},
    [POLICY_SET_GROUP_GRANTED +
        POLICY_HERE] = {"group_here", true, false, true, .is_by_group = true},
    [POLICY_SET_GROUP_GRANTED +
        POLICY_ELSEWHERE] = {"group_elsewhere", true, false, true, .is_by_group = true},
    [POLICY_SET_GROUP_TO_ALL] = {"group_to_all", true, .is_by_group = true},
    [POLICY_SET_GROUP_NO_HOME] = {"group_no_home", true, .is_by_group = true},
    [POLICY_SET_GROUP_NO_INTERNET] = {"group_no_internet", true, .is_by_group = true},
};

/* ---- the list ---- */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static uint64_t number_destination(unsigned kind, uint32_t ip, uint16_t port, bool udp)
{
    return (uint64_t)kind << 56 | (uint64_t)ip << 24 | (uint64_t)port << 8 | udp;
}

static int compare_elements(const void *a, const void *b)
{
    const struct policy_element *x = a, *y = b;
    int order = compare_numbers(number_destination(x->set, x->ip, x->port, x->udp),
                                number_destination(y->set, y->ip, y->port, y->udp));

    if (order == 0)
        order = compare_numbers(x->uid, y->uid);
    if (order == 0)
        order = compare_numbers(x->source, y->source);
    return order != 0 ? order
                      : compare_numbers(number_destination(0, x->to_ip, x->to_port, false),
                                        number_destination(0, y->to_ip, y->to_port, false));
}

static struct policy_element fit_to_set(struct policy_element element, unsigned set)
{
    const struct policy_set_type *type = &policy_set_types[set];

    return (struct policy_element){.uid = type->has_uid ? element.uid : 0,
                                   .ip = type->has_ip ? element.ip : 0,
                                   .port = type->has_port ? element.port : 0,
                                   .udp = type->has_port && element.udp,
                                   .set = (uint8_t)set,
                                   .to_port = type->is_map ? element.to_port : 0,
                                   .to_ip = type->is_map ? element.to_ip : 0,
                                   .source = type->has_source ? element.source : 0};
}

static void add_to(struct policy_elements *elements, unsigned set, struct policy_element element)
{
    struct policy_element *items =
        array_grow(elements->items, elements->count, &elements->capacity, sizeof *items);

    if (items == NULL) {
        elements->failed = true;
        return;
    }
    elements->items = items;
    items[elements->count++] = fit_to_set(element, set);
}

void policy_elements_add(struct policy_elements *elements, struct policy_element element)
{
    add_to(elements, element.set, element);
}

void policy_elements_sort(struct policy_elements *elements)
{
    struct policy_element *items = elements->items;
    size_t kept = 1;

    if (elements->count == 0)
        return;
    qsort(items, elements->count, sizeof *items, compare_elements);
    for (size_t i = 1; i < elements->count; i++)
        if (compare_elements(&items[kept - 1], &items[i]) != 0)
            items[kept++] = items[i];
    elements->count = kept;
}

bool policy_elements_has(const struct policy_elements *elements, struct policy_element element)
{
    element = fit_to_set(element, element.set);
    return elements->count > 0 && bsearch(&element, elements->items, elements->count,
                                          sizeof element, compare_elements) != NULL;
}

void policy_elements_free(struct policy_elements *elements)
{
    free(elements->items);
    *elements = (struct policy_elements){0};
}

/* ---- keys: a user is in host order, and the rest in network order ---- */

size_t policy_element_encode(const struct policy_element *element, uint8_t key[POLICY_KEY_MAX])
{
    const struct policy_set_type *type = &policy_set_types[element->set];
    uint32_t parts[POLICY_KEY_MAX / PART_BYTES] = {0};
    size_t count = 0;

    if (type->has_uid)
        parts[count++] = element->uid;
    if (type->has_source)
        parts[count++] = htonl(element->source);
    if (type->has_ip)
        parts[count++] = htonl(element->ip);
    if (type->has_port) {
        parts[count++] = htonl((uint32_t)(element->udp ? IPPROTO_UDP : IPPROTO_TCP) << 24);
        parts[count++] = htonl((uint32_t)element->port << 16);
    }
    memcpy(key, parts, sizeof parts);
    return count * PART_BYTES;
}

void policy_element_encode_value(const struct policy_element *element,
                                 uint8_t value[POLICY_VALUE_BYTES])
{
    const uint32_t parts[] = {htonl(element->to_ip), htonl((uint32_t)element->to_port << 16)};

    memcpy(value, parts, sizeof parts);
}

struct policy_element policy_element_decode(enum policy_set set, const uint8_t key[POLICY_KEY_MAX],
                                            const uint8_t value[POLICY_VALUE_BYTES])
{
    const struct policy_set_type *type = &policy_set_types[set];
    struct policy_element element = {.set = (uint8_t)set};
    uint32_t parts[POLICY_KEY_MAX / PART_BYTES];
    size_t at = 0;

    memcpy(parts, key, sizeof parts);
    if (type->has_uid)
        element.uid = parts[at++];
    if (type->has_source)
        element.source = ntohl(parts[at++]);
    if (type->has_ip)
        element.ip = ntohl(parts[at++]);
    if (type->has_port) {
        element.udp = ntohl(parts[at]) >> 24 == IPPROTO_UDP;
        element.port = (uint16_t)(ntohl(parts[at + 1]) >> 16);
    }
    if (type->is_map) {
        memcpy(parts, value, POLICY_VALUE_BYTES);
        element.to_ip = ntohl(parts[0]);
        element.to_port = (uint16_t)(ntohl(parts[1]) >> 16);
    }
    return element;
}

/* ---- destinations ---- */

static int compare_destinations(const void *a, const void *b)
{
    const struct policy_endpoint *x = a, *y = b;

    return compare_numbers(number_destination(x->scope, x->ip, x->port, x->udp),
                           number_destination(y->scope, y->ip, y->port, y->udp));
}

static int compare_endpoints(const void *a, const void *b)
{
    const struct policy_endpoint *x = a, *y = b;
    int order = compare_destinations(a, b);

    return order != 0 ? order : compare_numbers(x->claim, y->claim);
}

static bool is_open(const struct policy_view *view, const struct policy_endpoint *endpoint)
{
    enum policy_closure closure;

    if (endpoint->workload == NULL)
        return false;
    closure = policy_closure(view->desired, endpoint->workload);
    return closure == POLICY_NOT_CLOSED ||
           (closure == POLICY_CLOSED_BY_ROUTE && endpoint->claim == POLICY_PUBLISHED);
}

static bool is_granted(const struct policy_view *view, const struct policy_caller *caller,
                       const struct policy_endpoint *endpoint)
{
    const struct desired_workload *target = endpoint->workload;

    if (endpoint->claim == POLICY_PROXY)
        return caller->workload->links->is_tunnel;
    /* One push may bring both a release step and the ingress that admits it. */
    if (target != NULL && caller->desired != view->desired)
        target = desired_workload(caller->desired, target->name);
    return target != NULL && policy_grants(caller->workload, target);
}

/* Nobody has meant such a port for the internet: it is behind a name, or Covey has chosen it. */
static bool is_for_home(const struct policy_view *view, const struct policy_endpoint *endpoint)
{
    const struct desired_workload *w = endpoint->workload;
    bool is_assigned = endpoint->port >= view->first_port && endpoint->port <= view->last_port;

    if (endpoint->scope != POLICY_HERE || endpoint->udp || endpoint->claim == POLICY_PROXY)
        return false;
    if (w == NULL)
        return is_assigned;
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].port == endpoint->port)
            return w->is_routed && w->listen != DESIRED_LISTEN_ALL;
    return true;
}

/* Any of the @count @rivals may be the one that listens, so a caller needs the consent of all. */
static void add_destination(const struct policy_view *view, const struct policy_endpoint *rivals,
                            size_t count, struct policy_elements *elements)
{
    struct policy_element element = {.ip = rivals->ip, .port = rivals->port, .udp = rivals->udp};
    unsigned scope = rivals->scope;
    size_t first_closed = 0;

    if (rivals->claim == POLICY_PUBLIC) {
        add_to(elements, POLICY_SET_PUBLIC, element);
        return;
    }
    if (is_for_home(view, rivals))
        add_to(elements, POLICY_SET_FOR_HOME, element);
    while (first_closed < count && is_open(view, &rivals[first_closed]))
        first_closed++;
    if (first_closed == count) {
        add_to(elements, POLICY_SET_OPEN + scope, element);
        return;
    }
    add_to(elements, POLICY_SET_CLOSED + scope, element);
    for (size_t i = 0; i < view->caller_count; i++) {
        const struct policy_caller *caller = &view->callers[i];
        bool granted = is_granted(view, caller, &rivals[first_closed]);

        for (size_t k = first_closed + 1; granted && k < count; k++)
            granted = is_granted(view, caller, &rivals[k]) || is_open(view, &rivals[k]);
        element.uid = caller->uid;
        if (granted)
            add_to(elements, POLICY_SET_GRANTED + scope, element);
    }
}

static void add_destinations(const struct policy_view *view, struct policy_elements *elements)
{
    for (size_t i = 0; i < view->endpoint_count; i++) {
        const struct policy_endpoint *first = &view->endpoints[i];
        size_t count = 1;

        if (i > 0 && compare_destinations(first - 1, first) == 0)
            continue;
        while (i + count < view->endpoint_count && compare_endpoints(first, first + count) == 0)
            count++;
        add_destination(view, first, count, elements);
    }
}

/* ---- users ---- */

static void add_caller(const struct policy_view *view, const struct policy_caller *caller,
                       struct policy_elements *elements)
{
    const struct kind_egress *egress = policy_egress(caller->workload);
    const struct policy_element user = {.uid = caller->uid};
    bool may_fetch = caller->is_build && egress->except_build;

    if ((caller->uid < view->first_uid || caller->uid > view->last_uid) &&
        !id_block_has(caller->uid))
        add_to(elements, POLICY_SET_NAMED_USERS, user);
    if (caller->workload->links->to_all)
        add_to(elements, POLICY_SET_TO_ALL, user);
    if (!egress->home_network)
        add_to(elements, POLICY_SET_NO_HOME, user);
    if (!egress->internet && !may_fetch)
        add_to(elements, POLICY_SET_NO_INTERNET, user);
}

/* ---- containers ---- */

/* Either of two containers is enough to keep them apart, while the other has yet to restart. */
static void add_restrictions(const struct container_network *network,
                             struct policy_elements *elements)
{
    uint32_t own = network->address, other = (own & CONTAINER_SUBNET_MASK) + 1;

    if (network->is_internal) {
        add_to(elements, POLICY_SET_INTERNAL, (struct policy_element){.ip = own});
        add_to(elements, POLICY_SET_INTERNAL,
               (struct policy_element){.ip = container_find_link_source(own)});
    }
    for (uint32_t rest = network->apart; rest != 0; rest >>= 1, other++) {
        if ((rest & 1) == 0)
            continue;
        add_to(elements, POLICY_SET_APART, (struct policy_element){.source = own, .ip = other});
        add_to(elements, POLICY_SET_APART, (struct policy_element){.source = other, .ip = own});
    }
}

static void add_container(const struct container_network *network, struct policy_elements *elements)
{
    const struct policy_element subnet = {.uid = container_find_user(network->address),
                                          .ip = network->address & CONTAINER_SUBNET_MASK};

    if (network->is_shared)
        return;
    add_restrictions(network, elements);
    if (network->is_managed)
        add_to(elements, POLICY_SET_MANAGED, (struct policy_element){.ip = network->address});
    add_to(elements, POLICY_SET_SUBNETS, subnet);
    add_to(elements, POLICY_SET_OWN_SUBNETS, subnet);
    for (uint8_t i = 0; i < network->forward_count; i++) {
        const struct container_forward *port = &network->forwards[i];

        add_to(elements, POLICY_SET_FORWARDS,
               (struct policy_element){.port = port->given,
                                       .udp = port->udp,
                                       .to_ip = network->address,
                                       .to_port = port->inside});
    }
}

static void add_twins(struct policy_elements *elements)
{
    for (size_t i = 0, count = elements->count; i < count; i++) {
        const struct policy_element element = elements->items[i];

        if (policy_set_types[element.set].twin != 0 && id_block_has(element.uid))
            add_to(elements, policy_set_types[element.set].twin, element);
    }
}

/* ---- what stays ---- */

static bool knows_user(const struct policy_view *view, uint32_t uid)
{
    for (size_t i = 0; i < view->caller_count; i++)
        if (view->callers[i].uid == uid)
            return true;
    return false;
}

static bool knows_destination(const struct policy_view *view, const struct policy_element *element)
{
    const struct policy_endpoint wanted = {POLICY_AT, .ip = element->ip, .port = element->port,
                                           .udp = element->udp};

    return view->endpoint_count > 0 && bsearch(&wanted, view->endpoints, view->endpoint_count,
                                               sizeof wanted, compare_destinations) != NULL;
}

static bool stays(const struct policy_view *view, const struct policy_element *element)
{
    const struct policy_set_type *type = &policy_set_types[element->set];
    bool is_limit = element->set == POLICY_SET_NO_HOME || element->set == POLICY_SET_NO_INTERNET;

    if (element->set >=
        POLICY_SET_SUBNETS) /* these follow from the processes, or from other sets */
        return false;
    /* A removed workload is judged as before until it has stopped. Its limits stay for good,
     * because a cancelled build may still run. */
    if (type->has_uid && (is_limit || view->has_orphans) && !knows_user(view, element->uid))
        return true;
    return view->is_learning && type->has_ip && !knows_destination(view, element);
}

void policy_elements_make(struct policy_view *view, const struct policy_elements *before,
                          struct policy_elements *elements)
{
    if (view->endpoint_count > 0)
        qsort(view->endpoints, view->endpoint_count, sizeof *view->endpoints, compare_endpoints);
    add_destinations(view, elements);
    for (size_t i = 0; i < view->caller_count; i++)
        add_caller(view, &view->callers[i], elements);
    for (size_t i = 0; i < view->machine_count; i++)
        add_to(elements, POLICY_SET_MACHINES, (struct policy_element){.ip = view->machines[i]});
    for (size_t i = 0; i < before->count; i++)
        if (stays(view, &before->items[i]))
            policy_elements_add(elements, before->items[i]);
    for (size_t i = 0; i < view->container_count; i++) {
        add_container(&view->containers[i], elements);
        policy_list_peers(view, &view->containers[i], elements, NULL);
    }
    add_twins(elements);
    policy_elements_sort(elements);
}
