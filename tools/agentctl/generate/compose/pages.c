/* Who reaches the app's pages. One that the file keeps private begins behind a password, and a
 * password covers all of them: each further page gets a Route in place of its published port. */
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"

#define ROUTE_STEM_MAX (NODE_NAME_MAX - (int)sizeof "-65535")

/* ---- the password ---- */

/* @route is the app's Route in its settings, or NULL. */
static bool has_auth(const struct tree_node *route)
{
    return patch_first(tree_get(route, "auth")) != NULL;
}

bool pages_had_password(const struct compose *c)
{
    return has_auth(c->input->deployed_route);
}

/* "password APP remove" writes a null. */
static bool has_owner_decided(const struct tree_node *route)
{
    return has_auth(route) || patch_is_removal(tree_get(route, "auth")) ||
           patch_first(tree_get(route, "allow")) != NULL;
}

/* A listing of the web port that binds it to one address. NULL: one opens it to all, or none has
 * it. */
static const struct service_port *find_binding(const struct service *s)
{
    const struct service_port *bound = NULL;

    for (const struct service_port *at = s->ports; at < s->ports + s->port_count; at++) {
        if (at->port.udp || at->port.number != s->web_port)
            continue;
        if (at->address == NULL)
            return NULL;
        bound = at;
    }
    return bound;
}

void pages_find_password(struct compose *c)
{
    const struct service_port *bound = find_binding(c->main);
    const struct entry *entry = bound != NULL ? bound->entry : c->main->entry;
    const char *why = bound != NULL
                          ? compose_format(c, "the file binds it to %.60s", bound->address)
                          : "the service that checked its visitors is left out";
    bool is_private = c->main->web_port != 0 && (bound != NULL || c->has_lost_login);

    c->has_password = c->main->web_port != 0 && has_auth(c->input->route);
    if (!is_private || has_owner_decided(c->input->route))
        return;
    c->current = c->main;
    if (!protections_are_due(c) && !has_owner_decided(c->input->deployed_route) &&
        text_equals(compare_find_page(c, c->main, c->main->web_port), c->input->app)) {
        /* The owner's other programs may use the page, and a command must not lock them out. */
        compose_note_opening(c, entry, "the whole home network reaches %s.local, although %s",
                             c->input->app, why);
        compose_warn(c, "%s.local has no password until the app's next push, although %s",
                     c->input->app, why);
    } else {
        text_put(&c->output->password_reason, "%s", why);
        c->has_password = true;
    }
    c->current = NULL;
}

/* ---- the other pages ---- */

static bool is_exempt(const struct tree_node *route, struct image_port port)
{
    struct image_port listed;

    for (const struct tree_node *item = patch_first(tree_get(route, "exemptPorts")); item != NULL;
         item = item->next)
        if (item->text != NULL && image_port_parse(item->text, &listed) &&
            listed.number == port.published)
            return true;
    return false;
}

bool pages_may_publish_web(const struct compose *c, struct image_port port)
{
    const struct tree_node *route = c->input->route;
    bool has_rules = c->has_password || patch_first(tree_get(route, "allow")) != NULL ||
                     !patch_is_empty(tree_get(route, "accessFrom"));

    return !has_rules || is_exempt(route, port);
}

static enum image_port_protocol guess_protocol(const struct service *s, struct image_port port)
{
    if (port.following > 0 && !port.udp)
        return IMAGE_PORT_UNKNOWN;
    return port.udp ? IMAGE_PORT_OTHER
                    : image_port_guess(port.number, ports_has_udp(s, port.number));
}

/* Covey 0.7 has published such a port, and its clients keep it until the next push. */
bool pages_need_cover(struct compose *c, struct image_port port)
{
    const struct compose_input *input = c->input;
    bool was_uncovered = pages_had_password(c) && !is_exempt(input->deployed_route, port) &&
                         compare_publishes(c, c->current, port);

    if (!c->has_password || guess_protocol(c->current, port) == IMAGE_PORT_OTHER ||
        is_exempt(input->route, port))
        return false;
    return !was_uncovered || protections_are_due(c);
}

/* The setting replaces the list. */
static const char *suggest_exemption(struct compose *c, struct image_port port)
{
    const char *setting = "exemptPorts=";

    for (const struct tree_node *item = patch_first(tree_get(c->input->route, "exemptPorts"));
         item != NULL; item = item->next)
        setting = compose_format(c, "%s%.5s,", setting, item->text != NULL ? item->text : "");
    return compose_suggest(c, compose_format(c, "%s%u", setting, (unsigned)port.published));
}

static void declare_port(struct compose *c, struct service *s, uint16_t number)
{
    json_t *ports = compose_array(s->spec, "ports"), *port;
    size_t i;

    json_array_foreach(ports, i, port)
    {
        if (json_integer_value(json_object_get(port, "port")) == number)
            return;
    }
    port = json_pack("{s:s, s:i}", "name", compose_format(c, "tcp-%u", (unsigned)number), "port",
                     (int)number);
    c->lacks_memory |= json_array_append_new(ports, port) != 0;
}

/* The port must be declared or published. Returns the Route's name, which is also its host's. */
static const char *add_route(struct compose *c, struct service *s, uint16_t number)
{
    const char *name = s->workload;

    if (s == c->main || s->has_page)
        name = compose_format(c, "%.*s-%u", ROUTE_STEM_MAX, s->workload, (unsigned)number);
    s->has_page = true;
    image_put_route(&c->routes, name, s->workload, compose_format(c, "tcp-%u", (unsigned)number));
    text_put(&c->routes, "  accessFrom: %s # the app's password holds here too\n", c->input->app);
    return name;
}

/* The name opens nothing that the published port has not opened. */
void pages_add_name(struct compose *c, struct image_port port)
{
    struct service *s = c->current;
    enum image_port_protocol protocol = guess_protocol(s, port);
    bool may_be_page = protocol == IMAGE_PORT_HTTP || protocol == IMAGE_PORT_UNKNOWN;
    bool lacks_name = s != c->main && !s->has_page;

    if (may_be_page && lacks_name && port.following == 0 && c->main->web_port != 0 &&
        !c->input->has_0_7)
        compose_note(c, NULL, "%s.local leads to port %u of %s", add_route(c, s, port.number),
                     (unsigned)port.number, s->name);
}

void pages_cover(struct compose *c, struct image_port port)
{
    struct service *s = c->current;
    bool is_news =
        c->input->occasion == COMPOSE_PUSH || compare_find_page(c, s, port.number) == NULL;
    const char *fate = "is closed, because it would lead around the app's password";

    if (guess_protocol(s, port) != IMAGE_PORT_HTTPS) { /* the proxy speaks plain HTTP to it */
        declare_port(c, s, port.number);
        fate = compose_format(c, "is now %s.local, behind the app's password",
                              add_route(c, s, port.number));
    }
    if (is_news)
        compose_tell(c, "port %u of %s %s. To open it without that, run: %s",
                     (unsigned)port.published, s->name, fate, suggest_exemption(c, port));
}
