/* What the services know of each other: their names, who waits for whom, and who may end. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define STARTED "service_started"
#define HEALTHY "service_healthy"
#define COMPLETED "service_completed_successfully"

static const char *read_condition(struct compose *c, const struct entry *dependency)
{
    const char *condition = entry_clear_text(c, entry_get(dependency, "condition"));

    return condition != NULL ? condition : STARTED;
}

static void read_dependency(struct compose *c, const struct entry *dependency)
{
    static const char *const conditions[] = {STARTED, HEALTHY, COMPLETED, NULL};
    struct service *other = compose_find_service(c, dependency->key);
    const struct entry *required = entry_get(dependency, "required");
    bool is_optional = required != NULL && !entry_is_true(required);
    const char *condition = read_condition(c, dependency);

    if (!text_list_has(conditions, condition))
        compose_refuse(c, dependency,
                       "expected the condition " STARTED ", " HEALTHY " or " COMPLETED);
    if (other != NULL) {
        other->is_needed = true;
        other->runs_once |= strcmp(condition, COMPLETED) == 0;
    } else if (entry_get(entry_get(c->top, "services"), dependency->key) == NULL && !is_optional) {
        compose_refuse(c, dependency, "it depends on this service, which the file lacks");
    }
}

void order_read(struct compose *c)
{
    for (const struct entry *dependency = entry_first(entry_get(c->current->entry, "depends_on"));
         dependency != NULL && dependency->key != NULL; dependency = dependency->next)
        read_dependency(c, dependency);
}

/* ---- names ---- */

static void add_alias(struct compose *c, const struct entry *entry, struct service *s,
                      const char *alias)
{
    json_t *aliases, *known;
    size_t i;

    if (alias == NULL || s == NULL || strcmp(alias, s->name) == 0)
        return;
    if (!format_container_name.check(alias)) {
        compose_refuse(c, entry, "expected a name of %s", format_container_name.expected);
        return;
    }
    aliases = compose_array(compose_object(s->spec, "container"), "aliases");
    json_array_foreach(aliases, i, known)
    {
        if (text_equals(json_string_value(known), alias))
            return;
    }
    (void)json_array_append_new(aliases, json_string(alias));
}

/* By either of its names, and also if it does not run. */
static const struct entry *find_in_file(struct compose *c, const char *name)
{
    const struct entry *service = entry_first(entry_get(c->top, "services"));

    for (; service != NULL; service = service->next) {
        const struct entry *own = entry_get(service, "container_name");

        if (text_equals(service->key, name) || (own != NULL && text_equals(own->text, name)))
            break;
    }
    return service;
}

/* Each is "NAME[:ALIAS]". */
static void read_links(struct compose *c, const struct entry *links)
{
    for (const struct entry *link = entry_first(links); link != NULL; link = link->next) {
        const char *text = entry_clear_text(c, link);
        size_t length = text != NULL ? strcspn(text, ":") : 0;
        const struct entry *other;

        if (text == NULL)
            continue;
        other = find_in_file(c, compose_format(c, "%.*s", (int)length, text));
        if (other == NULL)
            compose_refuse(c, link,
                           "the file has no service %.*s. Remove this line, and put both into an "
                           "external network, or give its address in a variable",
                           (int)length, text);
        else if (text[length] == ':')
            add_alias(c, link, compose_find_service(c, other->key), text + length + 1);
    }
}

static void read_aliases(struct compose *c, struct service *s)
{
    const struct entry *name = entry_get(s->entry, "container_name");

    add_alias(c, name, s, entry_clear_text(c, name));
    for (const struct entry *network = entry_first(entry_get(s->entry, "networks"));
         network != NULL; network = network->next) {
        for (const struct entry *alias = entry_first(entry_get(network, "aliases")); alias != NULL;
             alias = alias->next)
            add_alias(c, alias, s, entry_clear_text(c, alias));
    }
    read_links(c, entry_get(s->entry, "links"));
    read_links(c, entry_get(s->entry, "external_links"));
}

/* "NAME:ADDRESS", "NAME=ADDRESS", or an entry of a map. */
static void read_extra_host(struct compose *c, const struct entry *item, json_t *container)
{
    const char *text = entry_clear_text(c, item), *address, *line;
    size_t length;

    if (text == NULL)
        return;
    if (item->key != NULL)
        text = compose_format(c, "%s=%s", item->key, text);
    length = strcspn(text, ":=");
    address = text + length + (text[length] != '\0');
    address += strspn(address, "[");
    line = compose_format(c, "%.*s %.*s", (int)strcspn(address, "]"), address, (int)length, text);
    if (strcmp(address, "host-gateway") == 0)
        (void)without_ask(c, item, "host-gateway",
                          "host-gateway has no address, because the app may run on any Pi",
                          "that name leads nowhere, so it must name a Pi or an app");
    else if (format_hosts_entry.check(line))
        (void)json_array_append_new(compose_array(container, "hosts"), json_string(line));
    else
        compose_refuse(c, item, "expected NAME:ADDRESS, such as nas:192.168.1.5");
}

static void write_names(struct compose *c, struct service *s)
{
    json_t *container = compose_object(s->spec, "container");
    const struct entry *entry = entry_get(s->entry, "hostname");
    const char *hostname = entry_clear_text(c, entry);

    if (hostname != NULL && hostname[0] != '\0' && !format_container_name.check(hostname))
        compose_refuse(c, entry, "expected a name of %s", format_container_name.expected);
    else if (hostname != NULL && hostname[0] != '\0' && strcmp(hostname, s->name) != 0)
        (void)json_object_set_new(container, "hostname", json_string(hostname));
    read_aliases(c, s);
    for (const struct entry *item = entry_first(entry_get(s->entry, "extra_hosts")); item != NULL;
         item = item->next)
        read_extra_host(c, item, container);
}

/* ---- starts and ends ---- */

/* Covey waits for readiness where Docker would wait only for the start. But a web page may not be
 * ready before the services behind it are, nor a service before those that serve its ports. */
static void write_dependencies(struct compose *c, struct service *s)
{
    for (const struct entry *dependency = entry_first(entry_get(s->entry, "depends_on"));
         dependency != NULL && dependency->key != NULL; dependency = dependency->next) {
        const struct service *other = compose_find_service(c, dependency->key);
        bool may_need_it =
            other != NULL && (other->web_port != 0 || networks_find_owner(c, s) == other);

        if (other == NULL)
            continue;
        if (!may_need_it || strcmp(read_condition(c, dependency), STARTED) != 0)
            (void)json_array_append_new(compose_array(s->spec, "dependsOn"),
                                        json_string(other->workload));
        else if (!c->input->has_0_7)
            (void)json_array_append_new(
                compose_array(compose_object(s->spec, "container"), "stopsBefore"),
                json_string(other->workload));
    }
}

static bool is_named_as_worker(const struct service *s)
{
    static const char *const words[] = {"worker", "scheduler", "consumer"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strstr(s->name, words[i]) != NULL)
            return true;
    return false;
}

/* A service that fails is always started again, and so is a server. Any other may end when it is
 * done, unless the file says otherwise. A worker that gives up often exits with 0 too. */
static void write_restart(struct compose *c, const struct service *s)
{
    const struct entry *entry = entry_get(s->entry, "restart");
    const char *policy = entry_clear_text(c, entry);
    bool must_run = text_equals(policy, "always") || text_equals(policy, "unless-stopped");
    bool is_server = s->port_count > 0 || json_object_get(s->spec, "readinessProbe") != NULL ||
                     is_named_as_worker(s);

    if (policy != NULL && !must_run && strcmp(policy, "no") != 0 && policy[0] != '\0' &&
        !text_starts_with(policy, "on-failure"))
        compose_refuse(c, entry, "expected \"no\", always, on-failure or unless-stopped");
    if (s->runs_once || !(must_run || is_server))
        (void)json_object_set_new(s->spec, "restartPolicy", json_string("OnFailure"));
    if (s->runs_once)
        (void)json_object_set_new(compose_object(s->spec, "container"), "runsOnce", json_true());
}

void order_write(struct compose *c)
{
    write_names(c, c->current);
    write_dependencies(c, c->current);
    write_restart(c, c->current);
}
