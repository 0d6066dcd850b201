/* agentctl describe: shows everything about one workload, node or address on one screen. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/status/describe_policy.h"

#define EVENTS_SHOWN 10

/* Whether @text is @name, or @name followed by one of the characters in @ends. */
static bool starts_with_name(const char *text, const char *name, const char *ends)
{
    size_t len = strlen(name);

    return strncmp(text, name, len) == 0 && (text[len] == '\0' || strchr(ends, text[len]) != NULL);
}

static bool matches_object(const json_t *item, const char *name)
{
    return strcmp(member_string(item, "name"), name) == 0 ||
           strcmp(member_string(item, "address"), name) == 0;
}

/* A node name matches the addresses that the node holds. */
static bool matches_vip(const json_t *item, const char *name)
{
    return matches_object(item, name) || strcmp(member_string(item, "owner"), name) == 0;
}

/* A node name matches the workloads that have an instance on the node. */
static bool matches_app(const json_t *item, const char *name)
{
    const json_t *instances = json_object_get(item, "instances");

    return member_is(item, "name", name) || member_find(instances, "name", name) != NULL ||
           member_find(instances, "node", name) != NULL;
}

static bool matches_route(const json_t *item, const char *name)
{
    return starts_with_name(member_string(item, "workload"), name, "/:");
}

static bool matches_event(const json_t *event, const char *name)
{
    const char *subject = member_string(event, "subject");
    const char *slash = strchr(subject, '/');

    return strcmp(member_string(event, "node"), name) == 0 ||
           (slash != NULL && starts_with_name(slash + 1, name, "."));
}

static const struct {
    const char *member, *path;
    bool (*matches)(const json_t *item, const char *name);
} parts[] = {
    {"objects", "/v1/objects", matches_object},
    {"workloads", "/v1/apps", matches_app},
    {"members", "/v1/members", matches_object},
    {"vips", "/v1/vips", matches_vip},
    {"routes", "/v1/routes", matches_route},
    {"events", "/v1/events?flock=1&limit=200", matches_event},
};

/* Removes the instances that are not on @node. */
static void filter_instances(const json_t *apps, const char *node)
{
    const json_t *app;
    size_t i;

    json_array_foreach(apps, i, app)
    {
        json_t *instances = json_object_get(app, "instances");
        for (size_t k = json_array_size(instances); k-- > 0;)
            if (strcmp(member_string(json_array_get(instances, k), "node"), node) != 0)
                json_array_remove(instances, k);
    }
}

/* Fetches the list of parts[@part] and adds the items that match @name to @document. */
static int add_part(const struct context *context, json_t *document, size_t part, const char *name,
                    struct err *err)
{
    json_t *list = NULL;
    int rc = client_request(context, "GET", parts[part].path, NULL, &list, NULL, err);
    json_t *items = json_object_get(list, "items");

    if (rc != ERR_NONE)
        return rc;
    for (size_t i = json_array_size(items); i-- > 0;)
        if (!parts[part].matches(json_array_get(items, i), name))
            json_array_remove(items, i);
    while (strcmp(parts[part].member, "events") == 0 && json_array_size(items) > EVENTS_SHOWN)
        json_array_remove(items, 0);
    json_object_set(document, parts[part].member, items);
    json_decref(list);
    return ERR_NONE;
}

/* ---- text output ---- */

static void print_strings(const char *title, const json_t *strings, const char *between)
{
    struct text text = {0};
    const json_t *string;
    size_t i;

    if (json_array_size(strings) == 0)
        return;
    printf("  %-11s ", title);
    json_array_foreach(strings, i, string)
        text_put(&text, "%s%s", i > 0 ? between : "", json_string_value(string));
    print_wrapped(14, 14, text.data != NULL ? text.data : "");
    putchar('\n');
    text_free(&text);
}

static void print_object(const json_t *object)
{
    const char *app = member_string(object, "app");

    print_paragraph("%s %s%s%s, defined in %s:%lld", member_string(object, "kind"),
                    member_string(object, "name"), app[0] != '\0' ? " of the app " : "", app,
                    member_string(object, "file"), member_integer(object, "line"));
    print_strings("runs", json_object_get(object, "command"), " ");
    print_strings("waits for", json_object_get(object, "dependsOn"), ", ");
}

static void print_routes(const json_t *routes)
{
    const json_t *route;
    size_t i;

    json_array_foreach(routes, i, route)
        printf("  %-11s %s\n", i == 0 ? "reached at" : "", member_string(route, "at"));
}

/* Prints the list @member with @print, which expects a list document of the API. */
static void print_list(const struct context *context, const json_t *document, const char *member,
                       void (*print)(const struct context *context, const json_t *document))
{
    json_t *items = json_object_get(document, member);
    json_t *list = json_pack("{s:O}", "items", items);

    if (json_array_size(items) > 0) {
        putchar('\n');
        print(context, list);
    }
    json_decref(list);
}

static void print_description(const struct context *context, const json_t *document)
{
    const json_t *events = json_object_get(document, "events");
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(document, "objects"), i, item) print_object(item);
    print_routes(json_object_get(document, "routes"));
    print_list(context, document, "members", show_members);
    print_list(context, document, "vips", show_vips);
    print_list(context, document, "workloads", show_apps);
    describe_print_policy(context, document);
    if (json_array_size(events) > 0)
        printf("\nRecent events:\n");
    json_array_foreach(events, i, item) show_event(context, item);
}

static int cmd_describe(const struct context *context, int argc, char **argv)
{
    json_t *document;
    const char *name;
    size_t known = 0;
    struct err err;
    int rc = ERR_NONE;

    if (argc < 1 || argc > 2)
        return usage("describe", "needs the name of a workload, a node or a virtual IP");
    name = argv[argc - 1]; /* "describe node pi2" works too */
    document = json_pack("{s:s, s:s, s:s}", "apiVersion", "covey.dev/v1", "kind", "Description",
                         "name", name);
    if (document == NULL)
        return usage("describe", "the name must be UTF-8");
    for (size_t i = 0; rc == ERR_NONE && i < sizeof parts / sizeof parts[0]; i++) {
        rc = add_part(context, document, i, name, &err);
        if (parts[i].matches != matches_event)
            known += json_array_size(json_object_get(document, parts[i].member));
    }
    if (json_array_size(json_object_get(document, "members")) > 0)
        filter_instances(json_object_get(document, "workloads"), name);
    if (rc == ERR_NONE && known == 0)
        rc = err_set(&err, ERR_NOTFOUND,
                     "there is nothing called %s. See agentctl apps, builds, members, vip and get",
                     name);
    if (rc == ERR_NONE)
        rc = describe_add_policy(context, document, &err);
    if (rc == ERR_NONE && context->json)
        print_json(context, document);
    else if (rc == ERR_NONE)
        print_description(context, document);
    json_decref(document);
    return rc == ERR_NONE ? 0 : fail(&err);
}

const struct command describe_command = {
    .name = "describe",
    .arguments = "NAME [-w]",
    .summary = "show the details of a workload, a node or a virtual IP",
    .help = "Shows where it is defined, its desired and current state, how to reach it, and\n"
            "its recent events.\n",
    .examples = "  agentctl describe rest-api\n"
                "  agentctl describe pi2\n",
    .watch = WATCH_REPEAT,
    .run = cmd_describe,
};
