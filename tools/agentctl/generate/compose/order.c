/* What the services know of each other: their names, and who waits for whom. */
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
    const struct entry *written = entry_get(entry_get(c->top, "services"), dependency->key);
    const struct entry *required = entry_get(dependency, "required");
    bool is_skipped = compose_list_has(compose_read_setting(c->input, "skip"), dependency->key);
    bool is_optional = required != NULL && !entry_is_true(required);
    const char *condition = read_condition(c, dependency);

    if (!text_list_has(conditions, condition))
        compose_refuse(c, dependency,
                       "expected the condition " STARTED ", " HEALTHY " or " COMPLETED);
    if (other != NULL) {
        other->is_needed = true;
        other->runs_once |= strcmp(condition, COMPLETED) == 0;
    } else if (written == NULL && !is_optional) {
        compose_refuse(c, dependency, "it depends on this service, which the file lacks");
    } else if (!is_optional && !is_skipped && !plan_has_active_profile(c, written)) {
        (void)without_ask(c, dependency, "depends_on",
                          "it depends on this service, which waits for a profile",
                          "a service runs although one that it depends on does not");
    }
}

/* Whether @s is @goal, or waits for it through services that are not yet in @seen. */
/* NOLINTNEXTLINE(misc-no-recursion): CONTAINERS_MAX bounds it */
static bool leads_to(struct compose *c, const struct service *s, const struct service *goal,
                     bool seen[CONTAINERS_MAX])
{
    if (s == NULL || s == goal || seen[s - c->services])
        return s == goal;
    seen[s - c->services] = true;
    for (const struct entry *dependency = entry_first(entry_get(s->entry, "depends_on"));
         dependency != NULL; dependency = dependency->next)
        if (leads_to(c, compose_find_service(c, dependency->key), goal, seen))
            return true;
    return false;
}

/* Each item of the list @key is "SERVICE[:MORE]". Compose refuses a cycle, but Covey 0.7 has not.
 */
static void imply_dependencies(struct compose *c, const char *key)
{
    struct entry *service = entry_get(entry_get(c->top, "services"), c->current->name);
    bool waits = tree_get(compare_find_deployed(c, c->current), "dependsOn") != NULL;

    for (const struct entry *item = entry_first(entry_get(service, key));
         item != NULL && item->text != NULL; item = item->next) {
        const struct service *other = compose_find_service(
            c, compose_format(c, "%.*s", (int)strcspn(item->text, ":"), item->text));
        struct entry *dependencies = entry_get(service, "depends_on");
        bool after_it[CONTAINERS_MAX] = {false}, before_it[CONTAINERS_MAX] = {false};

        if (other == NULL || leads_to(c, c->current, other, after_it) ||
            leads_to(c, other, c->current, before_it) || !protections_may_add(c, item, waits))
            continue;
        if (dependencies == NULL)
            merge_put(service, dependencies = entry_new(c, item, TREE_MAP, "depends_on", NULL));
        entry_append(dependencies, entry_new(c, item, TREE_SCALAR, other->name, NULL));
    }
}

void order_imply(struct compose *c)
{
    imply_dependencies(c, "links");
    imply_dependencies(c, "volumes_from");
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

/* "NAME:ADDRESS" or "NAME=ADDRESS" */
static void read_extra_host(struct compose *c, const struct entry *item, json_t *container)
{
    const char *text = entry_clear_text(c, item), *address, *line;
    size_t length;

    if (text == NULL)
        return;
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
        (void)without_ask(
            c, entry, "hostname",
            compose_format(c, "expected a name of %s", format_container_name.expected),
            "its host name is that of the service");
    else if (hostname != NULL && hostname[0] != '\0' && strcmp(hostname, s->name) != 0)
        (void)json_object_set_new(container, "hostname", json_string(hostname));
    read_aliases(c, s);
    for (const struct entry *item = entry_first(entry_get(s->entry, "extra_hosts")); item != NULL;
         item = item->next)
        read_extra_host(c, item, container);
}

/* ---- starts ---- */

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

void order_write(struct compose *c)
{
    write_names(c, c->current);
    write_dependencies(c, c->current);
    restart_read(c);
}
