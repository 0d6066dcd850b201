/* The ports that a service lists, and which of them is the app's web page. */
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"

#define PROXY_LABEL ".loadbalancer.server.port" /* the end of Traefik's */

struct range {
    unsigned long first, last; /* 0: there is none */
};

/* ---- one service ---- */

/* "80" or "8000-8010", of @length bytes. "" and "0" are no port. */
static bool parse_range(const char *text, size_t length, struct range *range)
{
    char *end = NULL;

    *range = (struct range){0};
    if (length == 0)
        return true;
    if (strspn(text, "0123456789-") < length || text[0] == '-')
        return false;
    range->first = range->last = strtoul(text, &end, 10);
    if (*end == '-')
        range->last = strtoul(end + 1, &end, 10);
    return end == text + length && range->first <= range->last && range->last <= UINT16_MAX;
}

static void add_ports(struct compose *c, const struct entry *item, const char *address,
                      struct range inside, struct range outside, bool udp)
{
    struct service *s = c->current;
    unsigned long span = inside.last - inside.first;
    bool keeps_numbers = inside.first == outside.first && inside.last == outside.last;
    /* A short range is some single ports, any of which may be a page. */
    bool is_whole = span >= DESIRED_PORTS_MAX && keeps_numbers && !c->input->has_0_7;

    if (span >= DESIRED_PORTS_MAX && !is_whole) {
        compose_note(c, item, "this range is not published, because %s",
                     keeps_numbers ? "a Pi has Covey 0.7"
                                   : "a long one must have the same numbers outside");
        return;
    }
    for (unsigned long i = 0; i <= (is_whole ? 0 : span); i++) {
        unsigned long published = outside.first + i <= outside.last ? outside.first + i : 0;

        if (s->port_count == COMPOSE_PORTS_MAX) {
            compose_refuse(c, item, "it lists more than %d ports", COMPOSE_PORTS_MAX);
            return;
        }
        s->ports[s->port_count++] =
            (struct service_port){{(uint16_t)(inside.first + i), udp, (uint16_t)published,
                                   (uint16_t)(is_whole ? span : 0)},
                                  item,
                                  address};
    }
}

/* The address to which the port is bound, or NULL. @written is the port's own, and may be "". */
static const char *find_address(struct compose *c, const char *written)
{
    static const char *const all[] = {"", "0.0.0.0", "::", "[::]", "[::0]", "[0.0.0.0]", NULL};
    const char *address = written[0] != '\0' ? written : networks_find_address(c);

    return text_list_has(all, address) ? NULL : address;
}

/* "[[ADDRESS:]OUTSIDE:]INSIDE[/PROTOCOL]" */
static void read_short_port(struct compose *c, const struct entry *item, const char *text)
{
    const char *end = text + strcspn(text, "/");
    const char *colon = memrchr(text, ':', (size_t)(end - text));
    const char *earlier = colon != NULL ? memrchr(text, ':', (size_t)(colon - text)) : NULL;
    const char *inner = colon != NULL ? colon + 1 : text,
               *outer = earlier != NULL ? earlier + 1 : text;
    const char *address =
        compose_format(c, "%.*s", earlier != NULL ? (int)(earlier - text) : 0, text);
    bool udp = strcasecmp(end, "/udp") == 0;
    struct range inside, outside;

    if (!parse_range(inner, (size_t)(end - inner), &inside) || inside.first == 0 ||
        !parse_range(outer, colon != NULL ? (size_t)(colon - outer) : 0, &outside) ||
        !(udp || *end == '\0' || strcasecmp(end, "/tcp") == 0)) {
        compose_refuse(c, item, "\"%.60s\" is no port; expected one such as 8080:80 or 53:53/udp",
                       text);
        return;
    }
    add_ports(c, item, find_address(c, address), inside, outside, udp);
}

static const char *read_part(struct compose *c, const struct entry *item, const char *key,
                             const char *normal)
{
    return entry_get(item, key) != NULL ? entry_clear_text(c, entry_get(item, key)) : normal;
}

static void read_long_port(struct compose *c, const struct entry *item)
{
    const char *address = read_part(c, item, "host_ip", ""),
               *outer = read_part(c, item, "published", "");
    const char *inner = read_part(c, item, "target", ""),
               *protocol = read_part(c, item, "protocol", "tcp");

    if (address != NULL && outer != NULL && inner != NULL && protocol != NULL)
        read_short_port(c, item, compose_format(c, "%s:%s:%s/%s", address, outer, inner, protocol));
}

void ports_read(struct compose *c)
{
    for (const struct entry *item = entry_first(entry_get(c->current->entry, "ports"));
         item != NULL; item = item->next) {
        const char *text = item->kind != TREE_MAP ? entry_clear_text(c, item) : NULL;

        if (item->kind == TREE_MAP)
            read_long_port(c, item);
        else if (text != NULL)
            read_short_port(c, item, text);
    }
}

/* ---- the web page ---- */

struct candidate {
    struct service *service;
    uint16_t port;
    long score;
};

static bool is_developers_tool(const struct service *s)
{
    static const char *const tools[] = {
        "adminer",         "pgadmin",     "phpmyadmin",    "mailhog",     "mailpit",
        "maildev",         "mailcatcher", "minio",         "localstack",  "mongo-express",
        "redis-commander", "rabbitmq",    "elasticsearch", "meilisearch", "prometheus",
        "jaeger",          "logstash"};
    const struct entry *image = entry_get(s->entry, "image");

    for (size_t i = 0; image != NULL && image->text != NULL && i < sizeof tools / sizeof *tools;
         i++)
        if (strstr(image->text, tools[i]) != NULL)
            return true;
    return false;
}

static bool is_proxy(const struct service *s)
{
    static const char *const words[] = {"nginx", "caddy", "traefik", "proxy", "httpd", "gateway"};
    const struct entry *image = entry_get(s->entry, "image");

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strstr(s->name, words[i]) != NULL ||
            (image != NULL && image->text != NULL && strstr(image->text, words[i]) != NULL))
            return true;
    return false;
}

static bool is_named_for_visitors(const struct service *s)
{
    static const char *const names[] = {"web", "www",    "frontend", "front",
                                        "ui",  "client", "site",     NULL};

    return text_list_has(names, s->name);
}

/* HTTP/3 aside, a number that is listed for UDP too is another protocol's. */
bool ports_has_udp(const struct service *s, uint16_t number)
{
    for (size_t i = 0; i < s->port_count; i++)
        if (s->ports[i].port.udp && s->ports[i].port.number == number)
            return true;
    return false;
}

/* Its image exposes only the ports of other protocols, and the file lists one of them. */
static bool is_other_server(const struct service *s)
{
    for (size_t i = 0; image_choose_web_port(s->config) == 0 && i < s->port_count; i++)
        if (image_exposes(s->config, s->ports[i].port.number))
            return true;
    return false;
}

/* As image_rank_web_port. Where the numbers say nothing, the deployed page stays, and otherwise the
 * first port of the file wins. */
static int rank_port(struct compose *c, const struct service *s, struct image_port port)
{
    enum { NO_PAGE, POSSIBLE_PAGE, DEPLOYED_PAGE };
    enum image_port_protocol protocol = image_port_guess(port.number, false);
    /* Nobody puts a page at the number of SSH or of mail. */
    bool is_other_outside = port.published < IPPORT_RESERVED &&
                            image_port_guess(port.published, false) == IMAGE_PORT_OTHER;

    if (ports_has_udp(s, port.number))
        return NO_PAGE;
    if (protocol != IMAGE_PORT_UNKNOWN)
        return image_rank_web_port(port.number);
    if (text_equals(compare_find_page(c, s, port.number), c->input->app))
        return DEPLOYED_PAGE;
    return is_other_outside || is_other_server(s) ? NO_PAGE : POSSIBLE_PAGE;
}

/* Visitors come to the service that stands in front of the others. */
static void consider(struct compose *c, struct candidate *best, struct service *s,
                     struct image_port port)
{
    bool has_port_80 = port.published == DESIRED_HTTP_PORT;
    /* A proxy with another number is often a second site, unless it waits for the others. */
    bool is_in_front = is_proxy(s) && (has_port_80 || entry_get(s->entry, "depends_on") != NULL);
    /* The weightiest first. */
    const bool merits[] = {is_in_front, !is_developers_tool(s), is_named_for_visitors(s),
                           !s->is_needed, has_port_80};
    int rank = rank_port(c, s, port);
    long score = 0;

    for (size_t i = 0; i < sizeof merits / sizeof merits[0]; i++)
        score = 2 * score + merits[i];
    score = score * IMAGE_RANK_LIMIT + rank;
    if (rank > 0 && port.following == 0 && score > best->score)
        *best = (struct candidate){s, port.number, score};
}

static uint16_t read_number(const struct entry *entry)
{
    struct image_port port;

    return entry != NULL && entry->text != NULL && image_port_parse(entry->text, &port) && !port.udp
               ? port.number
               : 0;
}

/* Without ports, a service has visitors only if a proxy brings them. */
static uint16_t find_port_for_proxy(const struct compose *c, const struct service *s)
{
    const struct entry *variables = entry_get(s->entry, "environment");
    bool has_proxy = c->has_skipped || entry_get(variables, "VIRTUAL_HOST") != NULL;
    uint16_t port = read_number(entry_get(variables, "VIRTUAL_PORT"));

    for (const struct entry *label = entry_first(entry_get(s->entry, "labels"));
         label != NULL && label->key != NULL; label = label->next) {
        has_proxy |=
            text_starts_with(label->key, "traefik.") || text_starts_with(label->key, "caddy");
        if (text_ends_with(label->key, PROXY_LABEL))
            port = read_number(label);
    }
    if (port == 0)
        port = read_number(entry_first(entry_get(s->entry, "expose")));
    if (port == 0)
        port = image_choose_web_port(s->config);
    return has_proxy && !networks_has_none(s) ? port : 0;
}

bool ports_is_for_this_host(const struct service_port *listed)
{
    const char *address = listed->address != NULL ? listed->address : "";

    return text_starts_with(address, "127.") || text_starts_with(address, "[::1]") ||
           text_starts_with(address, "::1") || text_starts_with(address, "localhost");
}

/* Port 80 of 127.0.0.1 is no sign that visitors come there. */
static struct image_port as_candidate(const struct service_port *listed)
{
    struct image_port port = listed->port;

    port.published = ports_is_for_this_host(listed) ? 0 : port.published;
    return port;
}

static struct candidate find_web(struct compose *c)
{
    struct candidate best = {0};
    bool has_listed;

    for (struct service *s = c->services; s < c->services + c->service_count; s++)
        for (size_t i = 0; i < s->port_count; i++)
            consider(c, &best, s, as_candidate(&s->ports[i]));
    has_listed = best.service != NULL && !is_developers_tool(best.service);
    for (struct service *s = c->services; !has_listed && s < c->services + c->service_count; s++)
        if (find_port_for_proxy(c, s) != 0 && !s->runs_once)
            consider(c, &best, s, (struct image_port){.number = find_port_for_proxy(c, s)});
    return best;
}

bool ports_serve_pages(struct compose *c)
{
    struct candidate best = find_web(c);

    return best.service != NULL && !is_developers_tool(best.service);
}

/* "SERVICE:PORT", or only the port of the only service. */
static struct candidate read_web_setting(struct compose *c, const char *setting)
{
    const char *colon = strchr(setting, ':');
    struct service *s = c->service_count == 1 ? c->services : NULL;
    struct image_port port;

    if (colon != NULL)
        s = compose_find_service(c, compose_format(c, "%.*s", (int)(colon - setting), setting));
    if (s != NULL && image_port_parse(colon != NULL ? colon + 1 : setting, &port))
        return (struct candidate){s, port.number, .score = 1};
    if (strcmp(setting, "none") != 0)
        compose_refuse(c, NULL, "the setting source.web=%.80s names no service of the app. Run: %s",
                       setting, compose_suggest(c, "source.web=SERVICE:PORT"));
    return (struct candidate){0};
}

static const char *suggest_web(struct compose *c)
{
    struct candidate best = {0};

    for (struct service *s = c->services; s < c->services + c->service_count; s++)
        if (image_choose_web_port(s->config) != 0 && entry_get(s->entry, "command") == NULL)
            consider(c, &best, s, (struct image_port){.number = image_choose_web_port(s->config)});
    return best.service != NULL
               ? compose_format(c, "source.web=%s:%u", best.service->name, (unsigned)best.port)
               : "source.web=SERVICE:PORT";
}

void ports_choose_web(struct compose *c)
{
    const char *setting = compose_read_setting(c->input, "web");
    struct candidate web = setting != NULL ? read_web_setting(c, setting) : find_web(c);
    const char *advice = compose_suggest(c, "source.web=SERVICE:PORT");

    c->main = web.service;
    if (web.service != NULL)
        web.service->web_port = web.port;
    if (web.service != NULL && setting == NULL)
        compose_note(c, NULL, "%s.local leads to port %u of %s. For another, run: %s",
                     c->input->app, (unsigned)web.port, web.service->name, advice);
    else if (setting == NULL)
        compose_note(c, NULL, "no service lists a port for web pages. If one has some, run: %s",
                     compose_suggest(c, suggest_web(c)));
}
