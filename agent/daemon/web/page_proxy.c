/* The status page's table of reverse proxy routes: host names and ports, and their workloads. */
#include "agent/daemon/web/page_parts.h"

#include <string.h>

#include "agent/core/health/outage.h"

const char *page_json_text(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));

    return value != NULL ? value : "";
}

/* The address to show in links to a port that is open on all virtual addresses: the first one that
 * is held and does not belong to a k3s Service. */
static const struct addr *find_held_address(const struct status *status)
{
    for (size_t i = 0; i < status->vip_count; i++)
        if (status->vips[i].owner.v != 0 && status->vips[i].address.family == 4 &&
            !status_is_service(&status->vips[i]))
            return &status->vips[i].address;
    return NULL;
}

bool page_route_url(const struct status *status, const json_t *route, char url[PAGE_URL_MAX])
{
    const char *at = page_json_text(route, "at");
    const struct addr *address = find_held_address(status);
    char ip[ADDR_TEXT];

    if (strstr(at, "://*") != NULL || text_starts_with(at, "127."))
        return false;
    if (strstr(at, "://") != NULL) { /* a host name */
        snprintf(url, PAGE_URL_MAX, "%s", at);
        return true;
    }
    if (strcmp(page_json_text(route, "protocol"), "http") != 0 || at[0] == '\0')
        return false;
    if (at[0] != '*') {
        snprintf(url, PAGE_URL_MAX, "http://%s/", at);
        return true;
    }
    if (address == NULL)
        return false;
    addr_format_ip(address, ip);
    snprintf(url, PAGE_URL_MAX, "http://%s%s/", ip, at + 1);
    return true;
}

static bool has_port_route(const json_t *routes)
{
    for (size_t i = 0; i < json_array_size(routes); i++)
        if (page_json_text(json_array_get(routes, i), "at")[0] == '*')
            return true;
    return false;
}

static void put_endpoints(struct html *html, const json_t *route)
{
    const json_t *endpoints = json_object_get(route, "endpoints");
    const json_t *endpoint;
    size_t i;

    if (json_is_true(json_object_get(route, "off")))
        html_badge(html, "idle", "idle", "off");
    else if (json_array_size(endpoints) == 0)
        html_badge(html, "bad", "bad", "no ready replica");
    json_array_foreach(endpoints, i, endpoint)
        html_put(html, "%s%s", i > 0 ? ", " : "", page_json_text(endpoint, "node"));
}

static void put_route(struct html *html, const struct status *status, const json_t *route)
{
    char url[PAGE_URL_MAX];
    const char *at = page_json_text(route, "at");
    const char *workload = page_json_text(route, "workload");
    const json_t *rate = json_object_get(route, "requestsPerSecond");
    const json_t *p95 = json_object_get(route, "p95Ms");
    long long errors = json_integer_value(json_object_get(route, "errors"));

    html_put(html, "<tr role=\"row\" data-key=\"route-%s\"><th role=\"rowheader\" scope=\"row\">",
             at);
    if (page_route_url(status, route, url) && !outage_lacks_address(status, workload))
        html_put(html, "<a rel=\"noreferrer\" href=\"%s\">%s</a>", url, at);
    else
        html_put(html, "%s", at);
    html_put(html,
             "</th><td role=\"cell\" data-label=\"routes to\">%s</td>"
             "<td role=\"cell\" data-label=\"ready on\">",
             workload);
    put_endpoints(html, route);
    html_raw(html, "</td><td role=\"cell\" data-label=\"requests/s\" data-calm>");
    html->calm = true;
    if (json_is_real(rate))
        html_put(html, "%d", (int)(json_real_value(rate) + 0.5));
    html_raw(html, "</td><td role=\"cell\" data-label=\"errors\" data-calm>");
    if (errors > 0)
        html_put(html, "%zu", (size_t)errors);
    html_raw(html, "</td><td role=\"cell\" data-label=\"p95\" data-calm>");
    if (json_is_integer(p95))
        html_put(html, "%d ms", (int)json_integer_value(p95));
    html->calm = false;
    html_raw(html, "</td></tr>\n");
}

void page_proxy(struct html *html, const struct page *page)
{
    static const struct html_column columns[] = {{"At", ""},
                                                 {"routes to", ""},
                                                 {"ready on", ""},
                                                 {"requests/s", ""},
                                                 {"errors", ""},
                                                 {"p95", ""},
                                                 {0}};
    const json_t *items = json_object_get(page->routes, "items");
    const json_t *route;
    size_t i;

    if (json_array_size(items) == 0)
        return;
    html_card(html, "door", "Reverse proxy");
    if (page_json_text(page->routes, "problem")[0] != '\0')
        html_put(html, "<p>%s</p>", page_json_text(page->routes, "problem"));
    if (page_json_text(page->routes, "ca")[0] != '\0')
        html_raw(html, "<p>For HTTPS without a warning, install the <a href=\"/ca.crt\">cluster "
                       "CA's certificate</a> once on each device.</p>");
    html_table(html, "door", columns);
    for (int off = 0; off < 2; off++) /* disabled routes come last */
        json_array_foreach(items, i, route) if (json_is_true(json_object_get(route, "off")) ==
                                                (off == 1)) put_route(html, page->status, route);
    html_put(html,
             "</tbody></table><p class=\"quiet\">%sRequests are counted on %s.</p></section>\n",
             has_port_route(items) ? "*:5000 is port 5000 of every virtual IP. " : "",
             page_json_text(page->routes, "node"));
}
