#include "agent/k3s/uv_kube_services.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/install/uv_k3s_join.h"
#include "agent/sys/os_clock.h"

/* ---- output of agent-kube ---- */

static node_id find_node(const void *context, const char *name)
{
    const struct status_node *node = context != NULL ? k3s_find_node(context, name) : NULL;

    return node != NULL ? node->id : NODE_NONE;
}

/* Returns the slot of @name, or else a free slot, or NULL if the table is full. */
static struct kube_service *find_slot(struct kube_services *services, const char *name)
{
    struct kube_service *slot = NULL;

    for (size_t i = 0; i < SERVICES_MAX; i++) {
        struct kube_service *entry = &services->list[i];
        if (strcmp(entry->service.name, name) == 0)
            return entry;
        if (slot == NULL && entry->service.name[0] == '\0')
            slot = entry;
    }
    if (slot == NULL && !services->full)
        journal_report(services->journal, EFFECT_WARNING, "k3s",
                       "the Service %s gets no virtual IP: the limit of %d Services is reached",
                       name, SERVICES_MAX);
    services->full = services->full || slot == NULL;
    return slot;
}

static void forget_service(struct kube_services *services, struct kube_service *entry)
{
    struct node_event event = {.type = NODE_SERVICE, .service.gone = true};

    memcpy(event.service.name, entry->service.name, sizeof event.service.name);
    *entry = (struct kube_service){.declared = false};
    services->full = false;
    queue_submit(services->queue, &event);
}

/* Returns whether @ip is outside this node's subnet; false if the subnet is unknown. */
static bool is_outside(const struct self *self, const uint8_t ip[4])
{
    static const uint8_t any[4];

    if (self->broadcast.family != 4 || memcmp(ip, any, sizeof any) == 0)
        return false;
    for (unsigned bit = 0; bit < self->prefix; bit++)
        if (((ip[bit / 8] ^ self->broadcast.ip[bit / 8]) & (0x80 >> bit % 8)) != 0)
            return true;
    return false;
}

static void handle_service(struct kube_services *services, char *const parts[], bool pods)
{
    struct node_event event = {.type = NODE_SERVICE};
    struct status *status = pods ? self_status(services->self) : NULL;
    const struct service_nodes nodes = {find_node, status};
    struct kube_service *entry = NULL;
    struct value_service *value;
    int rc = ERR_INVALID;

    if (service_name(parts[1], parts[2], event.service.name))
        entry = find_slot(services, event.service.name);
    if (entry == NULL)
        goto out;
    value = &entry->service.value;
    rc = pods ? service_pods(value, parts[3], parts[4], &nodes)
              : service_declare(value, parts[3], parts[4], parts[5]);
    if (rc == ERR_INVALID)
        goto out;
    memcpy(entry->service.name, event.service.name, sizeof entry->service.name);
    entry->fresh = true;
    entry->declared = entry->declared || !pods;
    value->outside = value->outside || is_outside(services->self, value->wanted);
    event.service.value = *value;
    if (entry->declared)
        queue_submit(services->queue, &event);

out:
    status_free(status);
}

/* agent-kube has listed all Services. Those that it did not mention were deleted while it was not
 * running. */
static void handle_list_end(struct kube_services *services, const char *names)
{
    struct node_event event = {.type = NODE_SERVICES, .services.since = os_clock_wall_ms() / 1000};
    struct status *status = self_status(services->self);

    for (size_t i = 0; i < SERVICES_MAX; i++)
        if (services->list[i].service.name[0] != '\0' && !services->list[i].fresh)
            forget_service(services, &services->list[i]);
    for (size_t len; *names != '\0'; names += len + (names[len] == ',')) {
        char name[NODE_NAME_MAX + 1];
        node_id node;
        len = strcspn(names, ",");
        snprintf(name, sizeof name, "%.*s", (int)len, names);
        node = find_node(status, name);
        if (!node_id_none(node) && event.services.count < VALUE_K3S_NODES_MAX)
            event.services.nodes[event.services.count++] = node;
    }
    status_free(status);
    queue_submit(services->queue, &event);
}

static void publish_hosts(struct kube_services *services, unsigned part, const char *list)
{
    const struct node_event event = {.type = NODE_HOSTS, .hosts = {part, list}};

    queue_submit(services->queue, &event);
}

void kube_services_handle_line(struct kube_services *services, char *const parts[], size_t count)
{
    char name[POOL_NAME_MAX];

    if (count == 6 && strcmp(parts[0], "service") == 0) {
        handle_service(services, parts, false);
    } else if (count == 5 && strcmp(parts[0], "pods") == 0) {
        handle_service(services, parts, true);
    } else if (count == 2 && strcmp(parts[0], "services") == 0) {
        handle_list_end(services, parts[1]);
    } else if (count == 3 && strcmp(parts[0], "hosts") == 0) {
        publish_hosts(services, (unsigned)strtoul(parts[1], NULL, 10), parts[2]);
    } else if (count == 3 && strcmp(parts[0], "unservice") == 0) {
        for (size_t i = 0; i < SERVICES_MAX && service_name(parts[1], parts[2], name); i++)
            if (strcmp(services->list[i].service.name, name) == 0)
                forget_service(services, &services->list[i]);
    }
}

void kube_services_begin(struct kube_services *services)
{
    for (size_t i = 0; i < SERVICES_MAX; i++)
        services->list[i].fresh = false;
}

void kube_services_end(struct kube_services *services, bool successor)
{
    struct node_event event = {.type = NODE_SERVICES};

    if (successor) /* first, so that peers do not conclude that the Services were deleted */
        queue_submit(services->queue, &event);
    for (size_t i = 0; i < SERVICES_MAX; i++)
        if (services->list[i].service.name[0] != '\0')
            forget_service(services, &services->list[i]);
    for (unsigned part = 0; part < INGRESS_HOSTS_PARTS; part++)
        publish_hosts(services, part, NULL);
    event.services.since = os_clock_wall_ms() / 1000;
    if (!successor)
        queue_submit(services->queue, &event);
}

/* ---- input to agent-kube ---- */

/* An address that another host uses is sent as "-", because kube-proxy would capture that host's
 * traffic. An address that no node has held yet may still turn out to conflict, so it is not
 * sent. */
static void put_address(const struct status_vip *vip, struct text *lines)
{
    const char *slash = strchr(vip->name, '/');
    char address[ADDR_TEXT] = "-";

    if (slash == NULL)
        return;
    if (vip->address.family != 0 && !vip->foreign && !vip->own) {
        if (vip->since == 0)
            return;
        addr_format_ip(&vip->address, address);
    }
    text_put(lines, "address %.*s %s %s\n", (int)(slash - vip->name), vip->name, slash + 1,
             address);
}

static void put_node(const struct desired *desired, const struct status_node *node,
                     struct text *lines)
{
    bool dead = node->state == STATUS_DEAD || node->state == STATUS_SUSPECT;
    char address[ADDR_TEXT] = "";

    if (k3s_has_node(desired, node->name))
        addr_format_ip(&node->addr, address);
    /* agent-kube verifies a death before it acts. */
    text_put(lines, "node %s %s%s%s\n", node->name, dead ? "dead" : "alive",
             address[0] != '\0' ? " " : "", address);
}

void kube_services_write_lines(const struct kube_services *services, struct text *lines)
{
    struct status *status = self_status(services->self);

    for (size_t i = 0; status != NULL && i < status->node_count; i++)
        if (status->nodes[i].role != VALUE_ROLE_WITNESS)
            put_node(node_desired(services->self->node), &status->nodes[i], lines);
    for (size_t i = 0; status != NULL && i < status->vip_count; i++)
        put_address(&status->vips[i], lines);
    status_free(status);
}
