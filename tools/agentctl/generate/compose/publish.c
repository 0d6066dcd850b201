/* Which of a service's ports the virtual IPs serve, beside the app's web page. */
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

static bool covers(struct image_port port, uint16_t number)
{
    return number >= port.published && number - port.published <= port.following;
}

static bool is_published(const struct compose *c, const struct service *own, struct image_port port)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        const json_t *list = json_object_get(s->spec, "publishedPorts");

        for (size_t i = 0; i < json_array_size(list); i++) {
            struct image_port other;

            if (image_port_parse_published(json_string_value(json_array_get(list, i)), &other) &&
                other.udp == port.udp &&
                (covers(other, port.published) || covers(port, other.published) ||
                 (s == own && other.number == port.number)))
                return true;
        }
    }
    return false;
}

/* A page that has its Route keeps it, whoever makes the change. */
static const char *find_objection(struct compose *c, const struct service *s,
                                  struct image_port port, bool needs_cover)
{
    bool is_for_web = covers(port, DESIRED_HTTP_PORT) || covers(port, DESIRED_HTTPS_PORT) ||
                      covers(port, DESIRED_NODE_PORT);
    bool was_opened = compare_was_opened(c, s, port);
    size_t count = json_array_size(json_object_get(s->spec, "ports")) +
                   json_array_size(json_object_get(s->spec, "publishedPorts"));

    if (is_for_web && !port.udp)
        return "Covey's own proxy has that number";
    if (port.following > 0 && !port.udp && (needs_cover || covers(port, s->web_port)))
        return "it would be a way to the app's pages that needs no password";
    if (is_published(c, s, port))
        return "that port or number is published already, and a port has only one number";
    if (count >= DESIRED_PORTS_MAX)
        return "the service has too many ports";
    return was_opened && needs_cover ? NULL
                                     : c->input->refuse_port(c->input->context, port, was_opened);
}

static const char *format_port(struct compose *c, struct image_port port)
{
    if (port.following > 0)
        return compose_format(c, "%u-%u%s", (unsigned)port.number,
                              (unsigned)(port.number + port.following), port.udp ? "/udp" : "");
    return compose_format(c, "%u:%u%s", (unsigned)port.published, (unsigned)port.number,
                          port.udp ? "/udp" : "");
}

static const char *format_outside(struct compose *c, struct image_port port)
{
    return port.following > 0
               ? format_port(c, port)
               : compose_format(c, "%u%s", (unsigned)port.published, port.udp ? "/udp" : "");
}

/* Whether a port that is bound to one address stays published. Its clients would be cut off, so
 * only a push closes it. */
static bool keeps_bound_port(struct compose *c, const struct service_port *listed, bool needs_cover)
{
    const char *text = format_port(c, listed->port);

    if (protections_are_due(c) || needs_cover || !compare_publishes(c, c->current, listed->port)) {
        compose_note(
            c, listed->entry,
            "%s is not published, because the file binds it to %.60s. To publish it to the "
            "whole home network, take that address out of the file",
            text, listed->address);
        return false;
    }
    compose_note_opening(c, listed->entry,
                         "the whole home network reaches %s, although the file binds it to %.60s",
                         text, listed->address);
    compose_warn(
        c, "%s stays published until the app's next push, although the file binds it to %.60s",
        text, listed->address);
    return true;
}

static bool is_listed_earlier(const struct service *s, const struct service_port *listed)
{
    for (const struct service_port *at = s->ports; at < listed; at++)
        if (at->address == NULL && at->port.published != 0 && !at->port.udp &&
            at->port.number == listed->port.number)
            return true;
    return false;
}

/* A command prints no notes, but must say that it closes a port, or that one stays closed although
 * the password is gone. */
static void report_objection(struct compose *c, const struct service_port *listed,
                             const char *objection)
{
    bool loses_password = !c->has_password && pages_had_password(c);
    bool is_news = loses_password || compare_publishes(c, c->current, listed->port);

    if (c->input->occasion != COMPOSE_PUSH && is_news)
        compose_warn(c, "%s of %s is not published, because %s", format_port(c, listed->port),
                     c->current->name, objection);
    else
        compose_note(c, listed->entry, "%s is not published, because %s",
                     format_port(c, listed->port), objection);
}

/* Returns whether the port is to be published. If not, it has said why. */
static bool decide_port(struct compose *c, const struct service_port *listed)
{
    const struct service *s = c->current;
    /* The owner's own list replaces the file's, and what it leaves out stays closed. */
    bool follows_file =
        patch_is_empty(tree_get(tree_get(c->input->workloads, s->workload), "publishedPorts"));
    struct image_port port = listed->port;
    const char *objection;
    bool needs_cover = pages_need_cover(c, port);

    if (port.published == 0 || ports_is_for_this_host(listed)) {
        compose_note(c, listed->entry, "only the app's services reach its port %u",
                     (unsigned)port.number);
        return false;
    }
    if (listed->address != NULL && !keeps_bound_port(c, listed, needs_cover))
        return false;
    objection = find_objection(c, s, port, needs_cover);
    if (objection != NULL)
        report_objection(c, listed, objection);
    else if (follows_file && !needs_cover)
        pages_add_name(c, port);
    else if (follows_file && !is_listed_earlier(s, listed))
        pages_cover(c, port);
    return objection == NULL && !needs_cover;
}

/* TVs and the apps of phones expect the number of the file. The proxy itself has 80 and 443. */
static bool decide_web_port(struct compose *c, const struct service_port *listed)
{
    struct image_port port = listed->port;
    bool has_own_number = port.published != 0 && port.published != DESIRED_HTTP_PORT &&
                          port.published != DESIRED_HTTPS_PORT;

    if (!has_own_number || listed->address != NULL)
        return false;
    if (pages_may_publish_web(c, port))
        return decide_port(c, listed);
    if (compare_publishes(c, c->current, port))
        compose_tell(c, "port %u is closed now, because it would lead around the rules of %s.local",
                     (unsigned)port.published, c->input->app);
    return false;
}

static bool is_web_port(const struct service *s, const struct service_port *listed)
{
    return !listed->port.udp && listed->port.number == s->web_port;
}

static void publish(struct compose *c, struct image_port port, struct text *opened)
{
    if (json_array_append_new(compose_array(c->current->spec, "publishedPorts"),
                              json_string(format_port(c, port))) == 0)
        text_put(opened, "%s%s.local:%s", opened->size > 0 ? ", " : "", c->input->app,
                 format_outside(c, port));
}

/* The web port comes last, because its visitors have another way if the service has too many. */
void publish_ports(struct compose *c)
{
    struct service *s = c->current;
    struct text opened = {0};

    for (const struct service_port *at = s->ports; at < s->ports + s->port_count; at++)
        if (!is_web_port(s, at) && decide_port(c, at))
            publish(c, at->port, &opened);
    for (const struct service_port *at = s->ports; at < s->ports + s->port_count; at++)
        if (is_web_port(s, at) && decide_web_port(c, at))
            publish(c, at->port, &opened);
    if (opened.size > 0)
        compose_note(
            c, NULL, "the whole home network reaches %s at %s. To close that, run: %s", s->name,
            opened.data,
            compose_suggest(c, compose_format(c, "workloads.%s.publishedPorts=null", s->workload)));
    text_free(&opened);
}
