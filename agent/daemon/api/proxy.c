/* The reverse proxy's routes and traffic metrics, and the mDNS names of the routes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/api/policy_json.h"
#include "agent/daemon/web/exposition.h"
#include "agent/network/certificates/wanted.h"

static const char *node_at(const struct status *status, const struct addr *address)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (memcmp(status->nodes[i].addr.ip, address->ip, sizeof address->ip) == 0)
            return status->nodes[i].name;
    return status->self_name; /* 127.0.0.1 */
}

/* Names the backend: a workload, a k3s Service ("NAMESPACE/NAME"), "k3s", or "outside" the
 * cluster. */
static const char *backend_name(const struct proxy_service *service)
{
    if (service->workload != NULL)
        return service->workload->name;
    if (service->k3s != NULL)
        return service->k3s;
    return strcmp(service->name, PROXY_K3S) == 0 || strcmp(service->name, PROXY_INGRESS) == 0
               ? "k3s"
               : "outside";
}

static json_t *endpoints_json(const struct status *status, const struct proxy_service *service)
{
    json_t *list = json_array();
    char text[ADDR_TEXT];

    for (uint8_t i = 0; i < service->endpoint_count; i++) {
        const struct proxy_endpoint *endpoint = &service->endpoints[i];
        const char *node = endpoint->node;
        if (node == NULL)
            node = strcmp(backend_name(service), "outside") != 0
                       ? node_at(status, &endpoint->address)
                       : "outside";
        addr_format(&endpoint->address, text);
        json_array_append_new(list, json_pack("{s:s, s:s}", "address", text, "node", node));
    }
    /* Only the primary's own reverse proxy leads to a pair. */
    for (size_t i = 0; service->endpoint_count == 0 && i < status->pair_count; i++) {
        const struct status_pair *pair = &status->pairs[i];
        struct addr at = pair->address;

        if (!pair->serves || strcmp(pair->name, backend_name(service)) != 0)
            continue;
        at.port = service->port->port;
        addr_format(&at, text);
        json_array_append_new(list,
                              json_pack("{s:s, s:s}", "address", text, "node", pair->primary));
    }
    return list;
}

/* Adds one route. @at is the URL or port that clients use. */
static void add_route(const struct api *api, const struct status *status, json_t *items,
                      const char *at, const struct proxy_service *service)
{
    const struct proxy_stat *stat = proxy_stats_find(&api->proxy->stats, service->name);
    const struct desired_workload *w = service->workload;
    json_t *item =
        json_pack("{s:s, s:s, s:s, s:s, s:o}", "at", at, "protocol",
                  service->http  ? "http"
                  : service->udp ? "udp"
                                 : "tcp",
                  "workload", backend_name(service), "port", w != NULL ? service->port->name : "",
                  "endpoints", endpoints_json(status, service));

    if (w != NULL && w->replicas == 0)
        json_object_set_new(item, "off", json_true());
    if (stat != NULL)
        json_object_update_new(
            item, json_pack("{s:f, s:I, s:I, s:I}", "requestsPerSecond", stat->per_second,
                            "requests", (json_int_t)stat->requests, "errors",
                            (json_int_t)stat->errors, "open", (json_int_t)stat->open));
    if (stat != NULL && stat->p95_ms >= 0)
        json_object_set_new(item, "p95Ms", json_integer(stat->p95_ms));
    json_array_append_new(items, item);
}

static void add_names(const struct api *api, const struct status *status,
                      const struct proxy_plan *plan, json_t *items)
{
    for (size_t i = 0; i < plan->name_count; i++) {
        const struct proxy_name *name = &plan->names[i];
        json_t *at = json_sprintf("http%s://%s%s", desired_route_has_tls(name->route) ? "s" : "",
                                  name->host, name->path);
        add_route(api, status, items, json_string_value(at), &plan->services[name->service]);
        json_decref(at);
    }
    for (size_t i = 0; i < plan->service_count && plan->vip_count > 0; i++)
        if (strcmp(plan->services[i].name, PROXY_INGRESS) == 0) /* all other names */
            add_route(api, status, items, "*:80", &plan->services[i]);
}

/* Lists a port that is open on all addresses once, and a port of one VirtualIP with its address. */
static void add_ports(const struct api *api, const struct status *status,
                      const struct proxy_plan *plan, json_t *items)
{
    bool *shown = calloc(plan->service_count + 1, sizeof *shown);
    char at[ADDR_TEXT];

    for (size_t i = 0; shown != NULL && i < plan->listener_count; i++) {
        const struct proxy_listener *listener = &plan->listeners[i];
        bool has_own_address = listener->written || listener->stable;

        if (!has_own_address && shown[listener->service])
            continue;
        if (has_own_address)
            addr_format(&listener->at, at);
        else
            snprintf(at, sizeof at, "*:%u", (unsigned)listener->at.port);
        if (listener->is_published && plan->services[listener->service].port->following > 0)
            text_join(at, sizeof at, "-", "%u",
                      (unsigned)listener->at.port +
                          plan->services[listener->service].port->following);
        if (plan->services[listener->service].udp)
            snprintf(at + strlen(at), sizeof at - strlen(at), "/udp");
        shown[listener->service] = shown[listener->service] || !has_own_address;
        add_route(api, status, items, at, &plan->services[listener->service]);
    }
    free(shown);
}

static const char *find_ca(const struct api *api)
{
    const struct desired *desired = api->self->node != NULL ? node_desired(api->self->node) : NULL;

    return desired != NULL ? wanted_ca(api->proxy->entries, desired) : NULL;
}

json_t *api_routes(struct api *api, const struct status *status)
{
    struct replica *replicas;
    struct proxy_plan plan;
    json_t *items = json_array();
    json_t *list;

    if (proxy_current_plan(api->proxy, &replicas, &plan) == ERR_NONE && proxy_plan_serves(&plan)) {
        add_names(api, status, &plan, items);
        add_ports(api, status, &plan, items);
    }
    proxy_plan_free(&plan);
    free(replicas);
    list = json_pack("{s:s, s:s, s:s, s:s, s:o}", "apiVersion", API_VERSION, "kind", "RouteList",
                     "node", status->self_name, "problem", api->proxy->err.text, "items", items);
    if (find_ca(api) != NULL)
        json_object_set_new(list, "ca", json_string("/ca.crt"));
    return list;
}

/* Android and iOS offer to install what has this type. */
void api_get_ca(struct api *api, struct http_request *request)
{
    static const char *const headers[] = {"Content-Disposition",
                                          "inline; filename=\"covey-ca.crt\"", NULL};
    const char *pem = find_ca(api);
    char *copy = pem != NULL ? strdup(pem) : NULL;

    if (pem == NULL)
        uv_http_text(request, 404,
                     "there is no cluster CA yet: push a Route with tls: {issuer: cluster}\n");
    else if (copy == NULL)
        api_reply_nomem(request);
    else
        uv_http_reply(request, 200, "application/x-x509-ca-cert", copy, strlen(copy), headers);
}

/* Omits workloads that are scaled to zero, so that 0 endpoints always means an outage. */
static void write_endpoints(const struct api *api, struct exposition *e)
{
    struct replica *replicas;
    struct proxy_plan plan;

    if (proxy_current_plan(api->proxy, &replicas, &plan) != ERR_NONE)
        return;
    exposition_family(e, "covey_door_endpoints",
                      "Ready replicas behind a port of the reverse proxy.");
    for (size_t i = 0; i < plan.service_count; i++)
        if (!plan.services[i].raw &&
            (plan.services[i].workload == NULL ||
             (plan.services[i].workload->replicas > 0 && plan.services[i].workload->pair == NULL)))
            exposition_sample(e, plan.services[i].endpoint_count, "service", plan.services[i].name,
                              NULL);
    proxy_plan_free(&plan);
    free(replicas);
}

void api_proxy_metrics(const struct api *api, struct exposition *e)
{
    const struct proxy *proxy = api->proxy;
    const struct proxy_stats *stats = &proxy->stats;

    if (!proxy->serves)
        return;
    exposition_family(e, "covey_door_open",
                      "1 while this node's reverse proxy is in sync with the desired state.");
    exposition_sample(e, proxy->last_report.open, NULL);
    write_endpoints(api, e);
    exposition_family(
        e, "covey_door_requests_total",
        "Requests (TCP: connections) to a workload's port through the reverse proxy.");
    for (size_t i = 0; i < stats->count; i++)
        exposition_sample(e, (double)stats->list[i].requests, "service", stats->list[i].name, NULL);
    exposition_family(e, "covey_door_errors_total",
                      "Responses with status 500 or above, and failed connections to replicas.");
    for (size_t i = 0; i < stats->count; i++)
        exposition_sample(e, (double)stats->list[i].errors, "service", stats->list[i].name, NULL);
    exposition_family(e, "covey_door_p95_seconds",
                      "95th percentile of the response time over the last minute.");
    for (size_t i = 0; i < stats->count; i++)
        if (stats->list[i].p95_ms >= 0)
            exposition_sample(e, stats->list[i].p95_ms / 1000.0, "service", stats->list[i].name,
                              NULL);
}

/* ---- mDNS names and their state on this node ---- */

static json_t *name_json(const struct names *names, const struct names_entry *entry)
{
    static const char *const states[] = {
        [NAMES_PENDING] = "coming", [NAMES_PUBLISHED] = "published", [NAMES_REFUSED] = "refused"};
    const char *why;
    enum names_state state = names_state(names, entry->name, &why);
    const char *route = "Ingress", *workload = "k3s";
    char address[ADDR_TEXT] = "";

    if (entry->route != NULL && entry->route->workload[0] == '\0') {
        route = "-";
        workload = "(the page)";
    } else if (entry->route != NULL) {
        route = entry->route->name;
        workload = entry->route->workload;
    } else if (entry->publisher != NULL) {
        route = "-";
        workload = entry->publisher->name;
    }
    if (entry->address.family != 0)
        addr_format_ip(&entry->address, address);
    else
        why = entry->route != NULL || entry->publisher != NULL
                  ? "its VirtualIP has no address"
                  : "its Ingress has no address, and neither has a VirtualIP";
    return json_pack("{s:s, s:o, s:s, s:s, s:s, s:s}", "name", entry->name, "address",
                     address[0] != '\0' ? json_string(address) : json_null(), "route", route,
                     "workload", workload, "state", states[state], "reason", why);
}

void api_get_names(struct api *api, struct http_request *request)
{
    const struct names *names = api->executor->names;
    size_t count, left_out;
    struct names_entry *list = names_list_current(names, &count, &left_out);
    json_t *items = list != NULL ? json_array() : NULL;
    json_t *document;

    for (size_t i = 0; list != NULL && i < count; i++)
        json_array_append_new(items, name_json(names, &list[i]));
    document = status_json_list("NameList", items);
    json_object_set_new(document, "missing", json_string(names->missing));
    json_object_set_new(document, "interface", json_string(api->self->config->interface));
    free(list);
    api_reply_json(request, document);
}

/* ---- network policies ---- */

json_t *api_answer_refusals(struct api *api, const json_t *arguments, struct err *err)
{
    return policy_json_refusals(&api->executor->enforcer,
                                json_string_value(json_object_get(arguments, "name")), err);
}

/* NULL: there is no such workload, or the cluster has no rules. */
static const struct desired_workload *find_subject(const struct api *api,
                                                   const struct http_request *request)
{
    const struct desired *desired = api->self->node != NULL ? node_desired(api->self->node) : NULL;
    const char *name = http_query(request, "name");

    return name != NULL && policy_rules_are_needed(desired) ? desired_workload(desired, name)
                                                            : NULL;
}

static void reply_policy(struct api *api, struct http_request *request, const json_t *answers)
{
    const struct desired_workload *w = find_subject(api, request);
    json_t *policy = w != NULL ? policy_json(node_desired(api->self->node), w, answers) : NULL;

    api_reply_json(request, status_json_list("NetworkPolicyList", json_pack("[o*]", policy)));
}

void api_get_policies(struct api *api, struct http_request *request)
{
    const struct desired_workload *w = find_subject(api, request);

    if (w == NULL)
        reply_policy(api, request, NULL);
    else
        api_query_nodes(api, request, "refusals", json_pack("{s:s}", "name", w->name), NULL,
                        reply_policy);
}
