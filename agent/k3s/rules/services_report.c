/* Formats the lines that report Services of type LoadBalancer to agentd. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "agent/k3s/rules/services.h"

#define KEY_MAX 400      /* bytes of "NAMESPACE/NAME", or of a line's leading fields */
#define ENDPOINTS_MAX 64 /* endpoints considered per port */

/* ---- formatting ---- */

/* Finds the first IPv4 address in a list such as "192.168.1.210,fd00::1". */
static bool parse_first_ipv4(const char *text, char address[ADDR_TEXT])
{
    while (text != NULL && *text != '\0') {
        size_t len = strcspn(text, ", ");
        struct addr read;
        char part[ADDR_TEXT];
        snprintf(part, sizeof part, "%.*s", (int)len, text);
        if (addr_parse(part, 0, &read, NULL) == ERR_NONE && read.family == 4 && read.port == 0) {
            addr_format_ip(&read, address);
            return true;
        }
        text += len + strspn(text + len, ", ");
    }
    return false;
}

/* An address that MetalLB assigned counts as requested, so it survives the move to Covey. So does a
 * shared one, which must stay when its leader is deleted. */
void service_find_requested_address(const json_t *live, char address[ADDR_TEXT])
{
    static const char *const prefixes[] = {"metallb.io", "metallb.universe.tf"};
    const json_t *annotations = object_at(live, "metadata.annotations");
    char annotation[64];

    for (size_t i = 0; i < 2; i++) {
        snprintf(annotation, sizeof annotation, "%s/loadBalancerIPs", prefixes[i]);
        if (parse_first_ipv4(json_string_value(json_object_get(annotations, annotation)), address))
            return;
    }
    if (parse_first_ipv4(object_text(live, "spec.loadBalancerIP"), address))
        return;
    for (size_t i = 0; i < 2; i++) {
        snprintf(annotation, sizeof annotation, "%s/ip-allocated-from-pool", prefixes[i]);
        if (json_object_get(annotations, annotation) != NULL &&
            parse_first_ipv4(object_text(service_ingress(live), "ip"), address))
            return;
    }
    if (service_sharing_key(live)[0] != '\0' && object_is(service_ingress(live), "ipMode", "VIP") &&
        parse_first_ipv4(object_text(service_ingress(live), "ip"), address))
        return;
    snprintf(address, ADDR_TEXT, "-");
}

void service_format_port(const json_t *port, char text[SERVICE_PORT_TEXT])
{
    const char *protocol = object_text_or(port, "protocol", "tcp");
    size_t len = (size_t)snprintf(text, SERVICE_PORT_TEXT, "%.8s/%ld", protocol,
                                  object_number(port, "port", 0));

    for (size_t i = 0; i < len; i++)
        text[i] = (char)tolower((unsigned char)text[i]);
}

/* Appends @part to a comma-separated list. False: it does not fit. */
static bool append_item(char *list, size_t size, const char *part)
{
    size_t used = strlen(list), more = strlen(part) + (used > 0);

    if (used + more >= size)
        return false;
    snprintf(list + used, size - used, "%s%s", used > 0 ? "," : "", part);
    return true;
}

/* Formats @leader with the ports of all Services that share its address. */
static void format_service(const struct services *services, const struct service *leader,
                           char *text, size_t size)
{
    char address[ADDR_TEXT], list[SERVICES_LINE_MAX] = "", one[SERVICE_PORT_TEXT];
    const json_t *port;
    bool local = false;
    size_t at;

    service_find_requested_address(leader->live, address);
    for (size_t i = 0; i < services->count; i++) {
        const json_t *live = services->list[i].leader == leader ? services->list[i].live : NULL;
        local = local || service_is_local(live);
        json_array_foreach(object_at(live, "spec.ports"), at, port)
        {
            service_format_port(port, one);
            if (!append_item(list, size - ADDR_TEXT - 16, one))
                break;
        }
    }
    snprintf(text, size, "%s\t%s\t%s", address, local ? "local" : "cluster", list);
}

struct endpoint {
    char text[96]; /* "10.42.0.5:8080@pi1" */
    bool written;
};

static int compare_endpoints(const void *left, const void *right)
{
    return strcmp(((const struct endpoint *)left)->text, ((const struct endpoint *)right)->text);
}

/* Returns the pods' port number for a Service's @port, or 0 if @slice does not have it. */
static long find_target_port(const json_t *slice, const json_t *port)
{
    const json_t *ports = json_object_get(slice, "ports");

    return object_number(object_find_item(ports, "name", object_text(port, "name")), "port", 0);
}

static size_t collect_endpoints(const struct services *services, const struct service *service,
                                const json_t *port, struct endpoint list[ENDPOINTS_MAX])
{
    const char *key;
    json_t *slice;
    const json_t *pod;
    char owner[KEY_MAX];
    size_t count = 0, at;

    snprintf(owner, sizeof owner, "%s/%s", service->ns, service->name);
    json_object_foreach(services->slices, key, slice)
    {
        long number = find_target_port(slice, port);
        if (number == 0 || !object_is(slice, "service", owner))
            continue;
        json_array_foreach(json_object_get(slice, "ready"), at, pod)
        {
            struct endpoint *new = &list[count];
            if (count == ENDPOINTS_MAX)
                break;
            *new = (struct endpoint){0};
            snprintf(new->text, sizeof new->text, "%s:%ld@%s",
                     json_string_value(json_array_get(pod, 0)), number,
                     json_string_value(json_array_get(pod, 1)));
            count++;
        }
    }
    qsort(list, count, sizeof *list, compare_endpoints);
    return count;
}

static bool has_node(const struct endpoint *list, size_t count, const char *node)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].written && strcmp(strchr(list[i].text, '@'), node) == 0)
            return true;
    return false;
}

/* Lists one endpoint per node first, because it matters most which nodes have an endpoint. */
static void format_endpoints(const struct services *services, const struct service *service,
                             const json_t *port, char *text, size_t size)
{
    struct endpoint list[ENDPOINTS_MAX];
    size_t count = collect_endpoints(services, service, port, list), written = 0;

    text[0] = '\0';
    for (unsigned round = 0; round < 2; round++)
        for (size_t i = 0; i < count && written < SERVICES_PODS_MAX; i++) {
            if (list[i].written || (round == 0 && has_node(list, count, strchr(list[i].text, '@'))))
                continue;
            list[i].written = append_item(text, size, list[i].text);
            written += list[i].written;
        }
}

/* ---- reporting ---- */

/* Emits "@head\t@rest" unless the last line with this @head was the same. */
static void report_line(struct services *services, const char *head, const char *rest,
                        void (*emit)(const char *line))
{
    const char *last = json_string_value(json_object_get(services->reported, head));
    char line[SERVICES_LINE_MAX];

    if (last != NULL && strcmp(last, rest) == 0)
        return;
    json_object_set_new(services->reported, head, json_string(rest));
    snprintf(line, sizeof line, "%s\t%s", head, rest);
    emit(line);
}

/* Forgets the last lines about @service, so that all are sent again. False: there were none. */
static bool forget_lines(struct services *services, const struct service *service)
{
    char part[KEY_MAX];
    const char *head;
    json_t *rest;
    bool known = false;
    void *next;
    size_t len = (size_t)snprintf(part, sizeof part, "\t%s\t%s", service->ns, service->name);

    json_object_foreach_safe(services->reported, next, head, rest)
    {
        const char *at = head + strcspn(head, "\t");
        if (strncmp(at, part, len) == 0 && (at[len] == '\0' || at[len] == '\t'))
            known = json_object_del(services->reported, head) == 0;
    }
    return known;
}

static void report_pods(struct services *services, const struct service *service,
                        void (*emit)(const char *line))
{
    char head[KEY_MAX], text[SERVICES_LINE_MAX], one[SERVICE_PORT_TEXT];
    const json_t *port;
    size_t at;

    json_array_foreach(object_at(service->live, "spec.ports"), at, port)
    {
        int len;
        service_format_port(port, one);
        len = snprintf(head, sizeof head, "pods\t%s\t%s\t%s", service->leader->ns,
                       service->leader->name, one);
        format_endpoints(services, service, port, text, sizeof text - (size_t)len - 1);
        report_line(services, head, text, emit);
    }
}

static void report_service(struct services *services, const struct service *leader,
                           void (*emit)(const char *line))
{
    char head[KEY_MAX], text[SERVICES_LINE_MAX];
    int len = snprintf(head, sizeof head, "service\t%s\t%s", leader->ns, leader->name);
    const char *last = json_string_value(json_object_get(services->reported, head));

    format_service(services, leader, text, sizeof text - (size_t)len - 1);
    /* agentd drops the pods of a port that goes, and needs them again if it returns. */
    if (last != NULL && strcmp(strrchr(last, '\t'), strrchr(text, '\t')) != 0)
        (void)forget_lines(services, leader);
    report_line(services, head, text, emit);
    for (size_t i = 0; i < services->count; i++)
        if (services->list[i].leader == leader)
            report_pods(services, &services->list[i], emit);
}

/* Emits the final "services" line. Its node list is empty while there are no Services. */
static void report_nodes(struct services *services, void (*emit)(const char *line))
{
    char list[SERVICES_LINE_MAX - 16] = "";
    const char *name;
    json_t *present;

    json_object_foreach(services->nodes, name, present)
    {
        if (services_any(services) && json_is_true(present))
            (void)append_item(list, sizeof list, name);
    }
    report_line(services, "services", list, emit);
}

/* Reports a Service that is gone, or that now shares the address of another one. */
static void report_removal(struct services *services, struct service *service,
                           void (*emit)(const char *line))
{
    bool had_address = service->live == NULL && service->address[0] != '\0';
    char line[SERVICES_LINE_MAX];

    if (!forget_lines(services, service) && !had_address)
        return;
    if (had_address)
        service->address[0] = '\0';
    snprintf(line, sizeof line, "unservice\t%s\t%s", service->ns, service->name);
    emit(line);
}

static bool is_leader(const struct service *service)
{
    return service->live != NULL && service->leader == service;
}

void services_report(struct services *services, void (*emit)(const char *line))
{
    size_t remaining = 0;

    if (services->reported == NULL)
        services->reported = json_object();
    services_group(services);
    /* Removals go first, because a new leader asks for the address of the previous one. */
    for (size_t i = 0; i < services->count; i++)
        if (!is_leader(&services->list[i]))
            report_removal(services, &services->list[i], emit);
    for (size_t i = 0; i < services->count; i++)
        if (is_leader(&services->list[i]))
            report_service(services, &services->list[i], emit);
    for (size_t i = 0; i < services->count; i++) {
        struct service *service = &services->list[i];
        if (service->live != NULL || service->release != NULL)
            services->list[remaining++] = *service;
        else
            service_free(service);
    }
    services->count = remaining;
    report_nodes(services, emit);
}
