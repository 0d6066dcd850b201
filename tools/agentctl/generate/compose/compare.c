/* Reads the manifest that is deployed, and warns of changes that pass every health check. */
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

static const char *read_member(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static const char *find_value(const struct service *s, const char *name)
{
    const json_t *variables = json_object_get(s->spec, "env");

    for (size_t i = 0; i < json_array_size(variables); i++)
        if (text_equals(read_member(json_array_get(variables, i), "name"), name))
            return read_member(json_array_get(variables, i), "value");
    return NULL;
}

/* The official images read these only while their data folder is empty. */
static void compare_passwords(struct compose *c, const struct service *s,
                              const struct tree_node *spec)
{
    static const char *const names[] = {"POSTGRES_PASSWORD",
                                        "MYSQL_PASSWORD",
                                        "MYSQL_ROOT_PASSWORD",
                                        "MARIADB_PASSWORD",
                                        "MARIADB_ROOT_PASSWORD",
                                        "MONGO_INITDB_ROOT_PASSWORD",
                                        NULL};

    for (const struct tree_node *old = patch_first(tree_get(spec, "env")); old != NULL;
         old = old->next) {
        const char *name = tree_text(old, "name"), *value = find_value(s, name);

        if (text_list_has(names, name) && value != NULL &&
            strcmp(value, tree_text(old, "value")) != 0)
            compose_warn(c,
                         "%s keeps the password of its first start, whatever %s says. If this is "
                         "another one, change it in the database too",
                         s->name, name);
    }
}

const struct tree_document *compare_read_previous(struct compose *c)
{
    const char *previous = c->input->previous;

    if (c->deployed == NULL && previous != NULL &&
        tree_parse(&c->arena, "", previous, strlen(previous), &c->deployed, NULL) != ERR_NONE)
        c->deployed = NULL;
    return c->deployed;
}

static const struct tree_node *find_workload(const struct tree_document *manifest,
                                             const struct service *s)
{
    for (const struct tree_document *d = manifest; d != NULL; d = d->next) {
        const struct tree_node *spec = tree_get(d->root, "spec");
        const struct tree_node *container = tree_get(spec, "container");
        bool is_only_image =
            s->entry == NULL && tree_get(tree_get(spec, "build"), "dockerfile") != NULL;

        if (is_only_image || strcmp(tree_text(container, "name"), s->name) == 0)
            return d->root;
    }
    return NULL;
}

const struct tree_node *compare_find_deployed(struct compose *c, const struct service *s)
{
    return tree_get(find_workload(compare_read_previous(c), s), "spec");
}

static const char *find_port_name(const struct tree_node *spec, uint16_t number)
{
    struct image_port port;

    for (const struct tree_node *item = patch_first(tree_get(spec, "ports")); item != NULL;
         item = item->next)
        if (image_port_parse(tree_text(item, "port"), &port) && port.number == number)
            return tree_text(item, "name");
    return NULL;
}

static const char *find_page(const struct tree_document *manifest, const struct service *s,
                             uint16_t number)
{
    const struct tree_node *workload = find_workload(manifest, s);
    const char *name = tree_text(tree_get(workload, "metadata"), "name");
    const char *port = find_port_name(tree_get(workload, "spec"), number);

    for (const struct tree_document *d = manifest; port != NULL && d != NULL; d = d->next) {
        const struct tree_node *target = tree_get(tree_get(d->root, "spec"), "service");

        if (strcmp(tree_text(target, "name"), name) == 0 &&
            strcmp(tree_text(target, "port"), port) == 0)
            return tree_text(tree_get(d->root, "metadata"), "name");
    }
    return NULL;
}

static bool publishes(const struct tree_document *manifest, const struct service *s,
                      struct image_port port)
{
    const struct tree_node *list =
        tree_get(tree_get(find_workload(manifest, s), "spec"), "publishedPorts");
    struct image_port old;

    for (const struct tree_node *item = patch_first(list); item != NULL; item = item->next)
        if (item->text != NULL && image_port_parse_published(item->text, &old) &&
            old.following == port.following && old.udp == port.udp && old.number == port.number &&
            old.published == port.published)
            return true;
    return false;
}

const char *compare_find_page(struct compose *c, const struct service *s, uint16_t number)
{
    return find_page(compare_read_previous(c), s, number);
}

bool compare_publishes(struct compose *c, const struct service *s, struct image_port port)
{
    return publishes(compare_read_previous(c), s, port);
}

/* The port that APP.local leads to counts only if it was published too. */
static bool has_opened(const struct compose *c, const struct tree_document *manifest,
                       const struct service *s, struct image_port port)
{
    const char *page = port.udp ? NULL : find_page(manifest, s, port.number);

    return publishes(manifest, s, port) || (page != NULL && strcmp(page, c->input->app) != 0);
}

static const struct tree_document *read_release(struct compose *c)
{
    const char *text = c->input->release;
    const struct tree_document *release = NULL;

    if (text == NULL || tree_parse(&c->arena, "", text, strlen(text), &release, NULL) != ERR_NONE)
        return NULL;
    return release;
}

const struct tree_node *compare_find_origin(struct compose *c, const struct service *s)
{
    bool is_rollback = c->input->occasion == COMPOSE_ROLLBACK;

    return find_workload(is_rollback ? read_release(c) : compare_read_previous(c), s);
}

bool compare_was_opened(struct compose *c, const struct service *s, struct image_port port)
{
    const struct tree_document *release = c->input->is_limited ? NULL : read_release(c);

    return has_opened(c, compare_read_previous(c), s, port) || has_opened(c, release, s, port);
}

void compare_with_previous(struct compose *c)
{
    for (const struct tree_document *document = compare_read_previous(c); document != NULL;
         document = document->next) {
        const struct tree_node *spec = tree_get(document->root, "spec");
        const struct tree_node *container = tree_get(spec, "container");
        const struct service *s = compose_find_service(c, tree_text(container, "name"));

        if (s != NULL && process_find_database_port(s) != 0)
            compare_passwords(c, s, spec);
        if (s == NULL && container != NULL)
            compose_warn(c,
                         "the service %s is gone, and one with a new name begins with its image's "
                         "files. What it wrote outside named volumes stays as ~/containers/%s",
                         tree_text(container, "name"), tree_text(container, "name"));
    }
}
