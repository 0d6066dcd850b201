/* agentctl routes: lists the host names and ports that the reverse proxy (HAProxy) serves. */
#include <stdio.h>

#include "agent/desired/policy/home.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

static void print_route(struct table *table, const json_t *route)
{
    const json_t *endpoints = json_object_get(route, "endpoints"), *endpoint;
    const json_t *rate = json_object_get(route, "requestsPerSecond");
    const json_t *p95 = json_object_get(route, "p95Ms");
    long long errors = member_integer(route, "errors");
    char text[512] = "";
    size_t i;

    json_array_foreach(endpoints, i, endpoint)
        text_join(text, sizeof text, ", ", "%s (%s)", member_string(endpoint, "address"),
                  member_string(endpoint, "node"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(route, "at"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(route, "workload"));
    if (json_is_real(rate))
        table_cell(table, TABLE_PLAIN, "%.1f", json_real_value(rate));
    else
        table_cell(table, TABLE_PLAIN, "-");
    table_cell(table, errors > 0 ? TABLE_WARNING : TABLE_PLAIN, "%lld", errors);
    table_integer(table, p95, " ms");
    if (member_true(route, "off"))
        table_cell(table, TABLE_PLAIN, "off");
    else if (json_array_size(endpoints) > 0)
        table_cell(table, TABLE_PLAIN, "%s", text);
    else
        table_cell(table, TABLE_BAD, "no ready replica");
}

static void print_routes(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"AT",  "WORKLOAD",  "REQ/S", "ERRORS",
                                          "P95", "ENDPOINTS", NULL};
    const json_t *items = json_object_get(document, "items");
    struct table *table = table_new(context, columns);
    const json_t *route;
    size_t i;

    json_array_foreach(items, i, route) print_route(table, route);
    table_print(table);
    if (json_array_size(items) == 0)
        print_paragraph(
            "Nothing is served: no VirtualIP, or no workload with \"listen: all\" and no Route.");
    if (member_string(document, "problem")[0] != '\0')
        print_paragraph("The reverse proxy on %s: %s", member_string(document, "node"),
                        member_string(document, "problem"));
}

static bool is_public_url(const char *at)
{
    char host[256];

    return sscanf(at, "%*[a-z]://%255[^/]", host) == 1 && home_is_public_name(host);
}

static void print_open(const struct context *context, const json_t *items)
{
    static const char *const columns[] = {"FROM", "AT", "WORKLOAD", "NOTE", NULL};
    struct table *table = table_new(context, columns);
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        const char *tunnel = member_string(item, "tunnel");
        if (tunnel[0] != '\0')
            table_cell(table, TABLE_BAD, "internet (%s)", tunnel);
        else
            table_cell(table, TABLE_PLAIN,
                       is_public_url(member_string(item, "at")) ? "LAN, internet" : "LAN");
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "at"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "workload"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "note"));
    }
    table_print(table);
    if (!context->quiet)
        printf(
            "\nCovey asks for no password here; a program may have a login of its own.\n"
            "The internet reaches a public name or a published port if the router forwards to it.\n"
            "To protect a pushed app or an image, use the command: password APP set USER\n"
            "In a manifest of your own, use spec.auth of a Route, or spec.listen: cluster.\n");
}

static int show_open(const struct context *context)
{
    json_t *items;
    struct err err;

    if (open_list(context, &items, &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_document(context, "OpenList", json_pack("{s:O}", "items", items));
    else
        print_open(context, items);
    json_decref(items);
    return 0;
}

static int cmd_routes(const struct context *context, int argc, char **argv)
{
    (void)argv;
    if (argc > 0)
        return usage("routes", "takes no argument");
    if (option_given(context, "--open"))
        return show_open(context);
    return show(context, "/v1/routes", print_routes);
}

static const struct command_option routes_options[] = {
    {"--open", .help = "list what needs no password, from the LAN and through tunnels"},
    {0},
};

const struct command routes_command = {
    .name = "routes",
    .arguments = "[--open] [-w]",
    .summary = "list the reverse proxy's host names and ports, with their traffic",
    .help = "*:5000 is port 5000 of every virtual IP. Each Pi counts the traffic to the\n"
            "virtual IPs that it holds, since HAProxy was last started or reloaded. P95\n"
            "covers the last minute.\n",
    .examples = "  agentctl routes\n"
                "  agentctl routes --open\n"
                "  agentctl -o json routes | jq '.items[] | select(.endpoints == [])'\n",
    .options = routes_options,
    .watch = WATCH_REPEAT,
    .run = cmd_routes,
};
