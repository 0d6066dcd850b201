/* The list of what is reachable without a password, for agentctl routes --open and doctor. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/exposure.h"
#include "tools/agentctl/lib/agentctl.h"

struct open_list {
    json_t *items;
    const json_t *apps; /* as in GET /v1/status */
};

static json_t *add_item(json_t *items, const char *at, const char *workload, const char *note)
{
    json_t *item = json_pack("{s:s, s:s, s:s, s:s}", "from", "lan", "at", at, "workload", workload,
                             "note", note);

    return json_array_append_new(items, item) == 0 ? item : NULL;
}

/* Names the replicas that have another port number than their document asks for. */
static void put_other_ports(const json_t *apps, const struct exposure *e, struct text *note)
{
    const json_t *app, *instance;
    size_t i, k;

    json_array_foreach(apps, i, app)
    {
        if (strcmp(member_string(app, "name"), e->workload) != 0)
            continue;
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            long long port = member_integer(json_object_get(instance, "ports"), e->port->name);
            if (port != 0 && port != e->port->port)
                text_put(note, ", on %s:%lld", member_string(instance, "node"), port);
        }
    }
}

static void add_exposure(void *context, const struct exposure *e)
{
    const struct open_list *listing = context;
    struct text note = {0};
    json_t *item;

    if (e->route != NULL)
        text_put(&note, "Route %s%s", e->route->name,
                 e->route->allow_count > 0 ? ", from the networks of spec.allow" : "");
    if (e->port != NULL) {
        text_put(&note, "port %s", e->port->name);
        put_other_ports(listing->apps, e, &note);
    }
    if (e->possible)
        text_put(&note, ", if the tunnel routes to it");
    item = add_item(listing->items, e->at, e->workload, note.data != NULL ? note.data : "");
    if (e->tunnel != NULL) {
        json_object_set_new(item, "from", json_string("internet"));
        json_object_set_new(item, "tunnel", json_string(e->tunnel->name));
    }
    text_free(&note);
}

/* The documents do not show the ports of k3s and its Services, but the reverse proxy knows them. */
static void add_k3s(json_t *items, const json_t *routes)
{
    const json_t *route;
    size_t i;

    json_array_foreach(json_object_get(routes, "items"), i, route)
    {
        const char *backend = member_string(route, "workload");
        if (strchr(backend, '/') != NULL ||
            (strcmp(backend, "k3s") == 0 && member_string(route, "port")[0] == '\0'))
            add_item(items, member_string(route, "at"), backend, "k3s controls access");
    }
}

static void add_status_page(json_t *items, const json_t *machine)
{
    const char *page = member_string(machine, "page");
    char at[16];

    if (strchr(page, ':') == NULL || strncmp(page, "127.", 4) == 0)
        return;
    snprintf(at, sizeof at, "*%s", strrchr(page, ':'));
    add_item(items, at, "agentd",
             member_true(machine, "pageLogs") ? "status page, metrics and logs (web.logs)"
                                              : "status page and metrics");
}

int open_list(const struct context *context, json_t **items, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err);
    json_t *routes = status != NULL ? client_get(context, "/v1/routes", err) : NULL;
    struct desired *desired =
        routes != NULL ? fetch_desired(context, "/v1/files", NULL, err) : NULL;
    int rc = desired != NULL ? ERR_NONE : err->code;

    *items = rc == ERR_NONE ? json_array() : NULL;
    if (rc == ERR_NONE) {
        struct open_list listing = {.items = *items, .apps = json_object_get(status, "apps")};
        exposure_visit(desired, add_exposure, &listing);
        add_k3s(*items, routes);
        add_status_page(*items, json_object_get(status, "machine"));
    }
    desired_free(desired);
    json_decref(routes);
    json_decref(status);
    return rc;
}
