#include "tools/agentctl/repository/connections.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "agent/desired/reference.h"
#include "agent/supervisor/process/os_port.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/lib/agentctl.h"

#define TUNNEL_PORT 15000
#define WORD_MAX 256 /* bytes of a host name */
#define WORD_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum host { HOST_FOREIGN, HOST_OWN_PI, HOST_VIRTUAL, HOST_ANY_PI };

struct search {
    const struct desired *desired;
    const json_t *status;
    const struct desired_workload *caller;
    struct text *lines;
    enum host lone_host; /* one that it names without a port, as in DB_HOST=pi1 DB_PORT=5432 */
};

/* The texts in which @w may name an address, by index: its commands, variables and files. NULL
 * after the last one. */
static const char *text_at(const struct desired_workload *w, size_t index)
{
    const char *const *const commands[] = {
        w->command,           w->release.hook.command, w->pre_start.command,
        w->post_stop.command, w->pre_reload.command,   w->startup.command,
        w->readiness.command, w->liveness.command};

    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (index < text_list_count(commands[i]))
            return commands[i][index];
        index -= text_list_count(commands[i]);
    }
    if (index < w->env.count)
        return w->env.pairs[index].value;
    index -= w->env.count;
    return index < w->file_count ? w->files[index].text : NULL;
}

static bool is_judged(const struct desired_workload *caller)
{
    return caller->replicas > 0 && !policy_exempts(caller->user);
}

bool connections_are_closed(const struct desired *desired, const struct desired_workload *caller,
                            const struct desired_workload *target)
{
    bool listens = target->replicas > 0 && target->port_count > 0;

    return is_judged(caller) && listens && policy_closure(desired, target) != POLICY_NOT_CLOSED &&
           !policy_grants(caller, target);
}

/* ---- hosts and ports ---- */

static bool begins_with_part(const char *text, const char *part, char separator)
{
    size_t length = strlen(part);

    return strncasecmp(text, part, length) == 0 &&
           (text[length] == '\0' || text[length] == separator);
}

static enum host classify_host(const struct search *search, const char *host)
{
    const json_t *node;
    size_t i;

    if (strcmp(host, "localhost") == 0 || text_starts_with(host, "127.0.0."))
        return HOST_OWN_PI;
    json_array_foreach(json_object_get(search->status, "nodes"), i, node)
    {
        if (begins_with_part(member_string(node, "address"), host, ':') ||
            begins_with_part(host, member_string(node, "name"), '.'))
            return HOST_ANY_PI;
    }
    if (member_find(json_object_get(search->status, "vips"), "address", host) != NULL)
        return HOST_VIRTUAL;
    for (i = 0; i < search->desired->route_count; i++)
        if (desired_route_has_host(&search->desired->routes[i], host))
            return HOST_VIRTUAL;
    return HOST_FOREIGN;
}

/* Whether @w declares @port, or an instance of it has been given that one. */
static bool has_port(const struct search *search, const struct desired_workload *w, uint16_t port)
{
    const json_t *app = member_find(json_object_get(search->status, "apps"), "name", w->name);
    const json_t *instance;
    size_t k;

    for (size_t i = 0; i < w->port_count; i++) {
        if (w->ports[i].port == port)
            return true;
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            if (member_integer(json_object_get(instance, "ports"), w->ports[i].name) == port)
                return true;
        }
    }
    return false;
}

static const struct desired_vip_port *find_published(const struct desired *desired, uint16_t port)
{
    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < desired->vips[i].port_count; k++)
            if (desired->vips[i].ports[k].port == port)
                return &desired->vips[i].ports[k];
    return NULL;
}

static bool closes_anything(const struct desired *desired)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (policy_closure(desired, &desired->workloads[i]) != POLICY_NOT_CLOSED)
            return true;
    return false;
}

/* ---- the verdicts ---- */

/* Frees @line. */
static void add_once(const struct search *search, struct text *line)
{
    struct text *lines = search->lines;

    lines->failed |= line->failed;
    if (!line->failed && (lines->size == 0 || !yaml_has_line(lines->data, line->data)))
        text_put(lines, "%s\n", line->data);
    text_free(line);
}

/* A variable links any app, whoever maintains its manifest. */
static void judge_target(const struct search *search, const struct desired_workload *target)
{
    const struct desired_workload *caller = search->caller;
    struct text line = {0};

    if (target == NULL || !connections_are_closed(search->desired, caller, target))
        return;
    text_put(&line, "%s can no longer connect to %s, because it is not linked to it. ",
             caller->name, target->name);
    if (caller->links->is_pushed) {
        text_put(&line, "To link it, run: agentctl config %s set 'LINK_", caller->app);
        for (const char *at = target->name; *at != '\0'; at++)
            text_put(&line, "%c", *at == '-' ? '_' : toupper((unsigned char)*at));
        text_put(&line, "=${service:%s/%s}'", target->name, target->ports[0].name);
    } else {
        text_put(&line, "Add %s to its dependsOn in %s, and push", target->name, caller->file);
    }
    add_once(search, &line);
}

/* For a port that no workload has. */
static void judge_undeclared(const struct search *search, enum host host, uint16_t port)
{
    const struct desired_workload *caller = search->caller;
    bool may_be_assigned = host != HOST_OWN_PI && port >= OS_PORT_FIRST && port <= OS_PORT_LAST;
    struct text line = {0};

    if (!closes_anything(search->desired))
        return;
    if (port == TUNNEL_PORT && !caller->links->is_tunnel)
        text_put(&line,
                 "%s can no longer connect to port %d, which is only for tunnels. Let it use a "
                 "virtual IP, or see egress.tunnel in docs/reference/isolation.md",
                 caller->name, TUNNEL_PORT);
    else if (may_be_assigned && !caller->links->to_all)
        text_put(&line,
                 "%s can no longer connect to port %u of another Pi, because no workload declares "
                 "it. Declare it, or move that server out of the ports %d to %d",
                 caller->name, (unsigned)port, OS_PORT_FIRST, OS_PORT_LAST);
    else
        return;
    add_once(search, &line);
}

/* False: nothing of the cluster is known to listen there. */
static bool judge_declared(const struct search *search, enum host host, uint16_t port)
{
    const struct desired *desired = search->desired;
    const struct desired_vip_port *published = find_published(desired, port);
    bool is_for_routes =
        port == DESIRED_HTTP_PORT || port == DESIRED_HTTPS_PORT || port == DESIRED_NODE_PORT;
    bool is_declared = false;

    if (host == HOST_VIRTUAL && published != NULL) {
        const struct desired_workload *target =
            published->workload != NULL ? desired_workload(desired, published->workload) : NULL;

        if (target != NULL && policy_closure(desired, target) != POLICY_CLOSED_BY_ROUTE)
            judge_target(search, target);
        return true;
    }
    if (host == HOST_VIRTUAL && is_for_routes)
        return true;
    if (host == HOST_OWN_PI && has_port(search, search->caller, port))
        return true;
    for (size_t i = 0; i < desired->workload_count; i++)
        if (has_port(search, &desired->workloads[i], port)) {
            judge_target(search, &desired->workloads[i]);
            is_declared = true;
        }
    return is_declared;
}

/* ---- reading the texts ---- */

/* Copies the next word of *@rest, and moves that behind it. Returns where it begins, or NULL. */
static const char *next_word(const char **rest, char word[WORD_MAX])
{
    const char *start = *rest + strcspn(*rest, WORD_BYTES);
    size_t length = strspn(start, WORD_BYTES);

    snprintf(word, WORD_MAX, "%.*s", (int)length, start);
    *rest = start + length;
    return length > 0 ? start : NULL;
}

static uint16_t read_port(const char *word) /* 0: it is none */
{
    char *end;
    long number = strtol(word, &end, 10);

    return *end == '\0' && number > 0 && number <= UINT16_MAX ? (uint16_t)number : 0;
}

static bool follows(const char *text, const char *at, const char *before)
{
    return (size_t)(at - text) >= strlen(before) && text_starts_with(at - strlen(before), before);
}

/* Judges the URLs without a port, and notes the other hosts without one. */
static void read_hosts(struct search *search, const char *text)
{
    char word[WORD_MAX];

    for (const char *rest = text, *at; (at = next_word(&rest, word)) != NULL;) {
        bool has_number = rest[0] == ':' && isdigit((unsigned char)rest[1]);
        enum host host = has_number ? HOST_FOREIGN : classify_host(search, word);

        if (host == HOST_FOREIGN)
            continue;
        if (rest[0] != ':' && follows(text, at, "http://"))
            judge_declared(search, host, DESIRED_HTTP_PORT);
        else if (rest[0] != ':' && follows(text, at, "https://"))
            judge_declared(search, host, DESIRED_HTTPS_PORT);
        else if (host > search->lone_host)
            search->lone_host = host;
    }
}

/* The host before the colon at @colon of @text. */
static enum host read_host_before(const struct search *search, const char *text, const char *colon)
{
    const char *start = colon;
    char word[WORD_MAX];
    bool is_variable;

    while (start > text && strchr(WORD_BYTES, start[-1]) != NULL)
        start--;
    if (follows(text, colon, "[::1]"))
        return HOST_OWN_PI;
    is_variable = follows(text, start, "$") || follows(text, colon, "}");
    if (is_variable) /* such as $HOST */
        return search->lone_host != HOST_FOREIGN ? search->lone_host : HOST_OWN_PI;
    snprintf(word, sizeof word, "%.*s", (int)(colon - start), start);
    return start < colon ? classify_host(search, word) : HOST_FOREIGN;
}

static void read_ports(const struct search *search, const char *text)
{
    char word[WORD_MAX];

    for (const char *rest = text, *at; (at = next_word(&rest, word)) != NULL;) {
        uint16_t port = read_port(word);
        bool has_host = follows(text, at, ":") && !follows(text, at, "\":");
        enum host host = has_host ? read_host_before(search, text, at - 1) : search->lone_host;

        if (port == 0 || host == HOST_FOREIGN)
            continue;
        /* A number alone may be anything, so it counts only as another workload's port. */
        if (!has_host && !has_port(search, search->caller, port))
            judge_declared(search, host, port);
        else if (has_host && !judge_declared(search, host, port))
            judge_undeclared(search, host, port);
    }
}

/* In a Procfile or a hook, a reference links nothing. */
static void read_references(const struct search *search, const char *text)
{
    struct reference reference;

    for (size_t at = 0; reference_next(text, at, &reference, NULL) == 1; at = reference.end)
        if (reference.kind == REFERENCE_SERVICE)
            judge_target(search, desired_workload(search->desired, reference.name));
}

void connections_list_refused(const struct desired *desired, const json_t *status,
                              const struct desired_workload *caller, struct text *lines)
{
    struct search search = {desired, status, caller, lines, HOST_FOREIGN};
    const char *text;

    if (!is_judged(caller))
        return;
    for (size_t i = 0; (text = text_at(caller, i)) != NULL; i++)
        read_hosts(&search, text);
    for (size_t i = 0; (text = text_at(caller, i)) != NULL; i++) {
        read_references(&search, text);
        read_ports(&search, text);
    }
}
