#include "agent/network/mdns/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status.h"
#include "agent/desired/exposure.h"

#define LOCAL ".local"
#define APP_NAME_SIZE (NODE_NAME_MAX + sizeof LOCAL)

static bool is_local(const char *host)
{
    size_t len = strlen(host);

    return host[0] != '*' && len > strlen(LOCAL) && strcmp(host + len - strlen(LOCAL), LOCAL) == 0;
}

static struct addr find_route_address(const struct desired *desired,
                                      const struct desired_route *route, names_address *address_of,
                                      const void *context)
{
    for (size_t i = 0; i < desired->vip_count; i++) {
        const struct desired_vip *vip = &desired->vips[i];
        const struct addr *address = address_of(context, vip);
        if (exposure_vip_serves(vip, route) && address != NULL && address->family != 0)
            return *address;
    }
    return (struct addr){.family = 0};
}

/* Orders by host name, then by Route; the array of Routes is sorted by name. Ingresses come next,
 * as at the reverse proxy, and published ports last. */
static int compare_names(const void *left, const void *right)
{
    const struct names_entry *a = left, *b = right;
    int order = strcmp(a->name, b->name);

    if (order == 0 && (a->publisher == NULL) != (b->publisher == NULL))
        return a->publisher != NULL ? 1 : -1;
    if (order == 0 && a->publisher != NULL)
        return (a->publisher > b->publisher) - (a->publisher < b->publisher);
    if (order == 0 && (a->route == NULL || b->route == NULL))
        return (a->route == NULL) - (b->route == NULL);
    return order != 0 ? order : (a->route > b->route) - (a->route < b->route);
}

/* A Route whose workload is scaled to zero is not published. */
static bool is_scaled_to_zero(const struct desired *desired, const struct desired_route *route)
{
    const struct desired_workload *workload = desired_workload(desired, route->workload);

    return workload != NULL && workload->replicas == 0;
}

static size_t count_ingress_hosts(const struct ingress_hosts *hosts)
{
    size_t count = 0;

    for (size_t i = 0; hosts != NULL && i < INGRESS_HOSTS_PARTS; i++)
        for (const char *at = hosts->parts[i]; (at = strstr(at, LOCAL)) != NULL; at++)
            count++;
    return count;
}

/* Splits @hosts in place, and returns the number of entries that it has written to @list. */
static size_t add_ingress_hosts(struct ingress_hosts *hosts, struct addr otherwise,
                                struct names_entry *list)
{
    size_t count = 0;

    for (size_t i = 0; i < INGRESS_HOSTS_PARTS; i++)
        for (char *rest = hosts->parts[i], *word; (word = strsep(&rest, " ")) != NULL;) {
            const char *name = strsep(&word, "=");
            size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.");
            struct addr address = otherwise;
            if (is_local(name) && name[len] == '\0' && len < NAMES_TEXT &&
                (word == NULL || addr_parse(word, 0, &address, NULL) == ERR_NONE))
                list[count++] = (struct names_entry){name, .address = address};
        }
    return count;
}

static bool publishes_port(const struct desired_workload *w)
{
    for (size_t i = 0; w->replicas > 0 && i < w->port_count; i++)
        if (w->ports[i].published != 0)
            return true;
    return false;
}

/* Returns the number of entries that it has written to @list. Their names go to @texts. */
static size_t add_publishers(const struct desired *desired, struct addr address,
                             struct names_entry *list, char *texts)
{
    size_t count = 0;

    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++) {
        char *name = texts + count * APP_NAME_SIZE;

        if (!publishes_port(w))
            continue;
        snprintf(name, APP_NAME_SIZE, "%.*s" LOCAL, NODE_NAME_MAX, w->app);
        list[count++] = (struct names_entry){name, .address = address, .publisher = w};
    }
    return count;
}

struct names_entry *names_list(const struct desired *desired, const struct ingress_hosts *hosts,
                               names_address *address_of, const void *context, size_t *count,
                               size_t *left_out)
{
    size_t ingresses = desired != NULL ? count_ingress_hosts(hosts) : 0;
    size_t copy_size = ingresses > 0 ? sizeof *hosts : 0;
    size_t all = ingresses, publishers = 0, unique = 0;
    struct ingress_hosts *copy; /* behind the list, for the names to point into */
    struct names_entry *list;
    struct addr usual;

    *count = *left_out = 0;
    for (size_t i = 0; desired != NULL && desired_site(desired, i) != NULL; i++)
        for (const char *const *host = desired_site(desired, i)->hosts; *host != NULL; host++)
            all += is_local(*host);
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        publishers += publishes_port(&desired->workloads[i]);
    all += publishers;
    list = calloc(1, (all + 1) * sizeof *list + copy_size + publishers * APP_NAME_SIZE);
    if (list == NULL || all == 0)
        return list;
    copy = (struct ingress_hosts *)&list[all + 1];
    usual = find_route_address(desired, NULL, address_of, context);
    all = add_publishers(desired, usual, list, (char *)copy + copy_size);
    if (ingresses > 0) {
        *copy = *hosts;
        all += add_ingress_hosts(copy, usual, list + all);
    }
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(desired, i);
        struct addr address = find_route_address(desired, route, address_of, context);
        if (is_scaled_to_zero(desired, route))
            continue;
        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (is_local(*host))
                list[all++] = (struct names_entry){*host, route, .address = address};
    }
    qsort(list, all, sizeof *list, compare_names);
    for (size_t i = 0; i < all; i++)
        if (unique == 0 || strcmp(list[unique - 1].name, list[i].name) != 0)
            list[unique++] = list[i];
    *count = unique < NAMES_MAX ? unique : NAMES_MAX;
    *left_out = unique - *count;
    return list;
}

void names_describe_collision(const struct status *status, char why[NAMES_REASON])
{
    size_t count = status != NULL ? status->node_count : 0;
    const char *own = "";

    snprintf(why, NAMES_REASON, "another machine has this name");
    for (size_t i = 0; i < count; i++)
        if (status->nodes[i].self)
            own = status->nodes[i].commit.commit;
    for (size_t i = 0; i < count; i++) {
        const struct status_node *node = &status->nodes[i];

        if (status_is_present(node) && node->commit.commit[0] != '\0' &&
            strcmp(node->commit.commit, own) != 0)
            snprintf(why, NAMES_REASON,
                     "%.63s runs another commit, and may publish it with another address",
                     node->name);
    }
}
