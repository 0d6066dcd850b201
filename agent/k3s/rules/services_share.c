/* Groups the Services that share an address by MetalLB's annotation allow-shared-ip. agentd sees a
 * group as one Service, the leader, which has the ports of all members. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "agent/k3s/rules/services.h"

const char *service_sharing_key(const json_t *live)
{
    const json_t *annotations = object_at(live, "metadata.annotations");
    const char *key = json_string_value(json_object_get(annotations, "metallb.io/allow-shared-ip"));

    if (key == NULL)
        key =
            json_string_value(json_object_get(annotations, "metallb.universe.tf/allow-shared-ip"));
    return key != NULL ? key : "";
}

bool service_is_local(const json_t *live)
{
    return object_is(live, "spec.externalTrafficPolicy", "Local");
}

static bool have_common_port(const json_t *a, const json_t *b)
{
    const json_t *port, *other;
    char text[SERVICE_PORT_TEXT], other_text[SERVICE_PORT_TEXT];
    size_t i, k;

    json_array_foreach(object_at(a, "spec.ports"), i, port)
    {
        service_format_port(port, text);
        json_array_foreach(object_at(b, "spec.ports"), k, other)
        {
            service_format_port(other, other_text);
            if (strcmp(text, other_text) == 0)
                return true;
        }
    }
    return false;
}

/* MetalLB's rule. With the policy Local, the node that has the address needs the pods of both. */
static bool may_share(const json_t *a, const json_t *b)
{
    return strcmp(service_sharing_key(a), service_sharing_key(b)) == 0 && !have_common_port(a, b) &&
           ((!service_is_local(a) && !service_is_local(b)) ||
            (strcmp(object_namespace(a), object_namespace(b)) == 0 &&
             json_equal(object_at(a, "spec.selector"), object_at(b, "spec.selector"))));
}

static bool may_join(const struct services *services, const struct service *leader,
                     const struct service *service)
{
    char wanted[ADDR_TEXT], leader_wanted[ADDR_TEXT];

    service_find_requested_address(service->live, wanted);
    service_find_requested_address(leader->live, leader_wanted);
    if (strcmp(wanted, "-") != 0 && strcmp(wanted, leader_wanted) != 0 &&
        (strcmp(leader_wanted, "-") != 0 || strcmp(wanted, leader->address) != 0))
        return false;
    for (size_t i = 0; i < services->count; i++)
        if (services->list[i].leader == leader && !may_share(services->list[i].live, service->live))
            return false;
    return true;
}

/* The order in which Services become leaders. It depends only on the cluster, so every server
 * chooses the same. k3s' Traefik goes first, because the reverse proxy looks for its name. */
static void format_rank(const struct service *service, char *rank, size_t size)
{
    bool traefik = strcmp(service->ns, "kube-system") == 0 && strcmp(service->name, "traefik") == 0;

    snprintf(rank, size, "%d %s %s/%s", !traefik,
             object_text(service->live, "metadata.creationTimestamp"), service->ns, service->name);
}

static struct service *find_next_ungrouped(struct services *services)
{
    char rank[200], best_rank[sizeof rank] = "";
    struct service *best = NULL;

    for (size_t i = 0; i < services->count; i++) {
        if (services->list[i].leader != NULL)
            continue;
        format_rank(&services->list[i], rank, sizeof rank);
        if (best == NULL || strcmp(rank, best_rank) < 0) {
            best = &services->list[i];
            memcpy(best_rank, rank, sizeof rank);
        }
    }
    return best;
}

void services_group(struct services *services)
{
    struct service *service;

    for (size_t i = 0; i < services->count; i++) {
        service = &services->list[i];
        service->leader = service_sharing_key(service->live)[0] == '\0' ? service : NULL;
    }
    while ((service = find_next_ungrouped(services)) != NULL) {
        struct service *leader = service;
        for (size_t i = 0; i < services->count && leader == service; i++) {
            struct service *other = &services->list[i];
            if (other->leader == other && other->live != NULL && may_join(services, other, service))
                leader = other;
        }
        service->leader = leader;
        if (leader != service && strcmp(service->address, leader->address) != 0) {
            memcpy(service->address, leader->address, sizeof service->address);
            service->due_ms = service->pause_ms = 0;
        }
    }
}
