/* What surrounds a service's program: its init, its terminal, its groups and its memory. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

#define SHARED_MEMORY "/dev/shm"
#define MIB_SHIFT 20
#define UMASK_MAX 0777

static const struct tree_node *find_deployed(struct compose *c, const char *field)
{
    return tree_get(tree_get(compare_find_deployed(c, c->current), "container"), field);
}

bool runtime_may_set(struct compose *c, const struct entry *entry, const char *field)
{
    return entry != NULL && protections_may_add(c, entry, find_deployed(c, field) != NULL);
}

bool runtime_may_mount(struct compose *c, const struct entry *entry, const char *path)
{
    const struct tree_node *deployed = patch_first(find_deployed(c, "mounts"));

    while (deployed != NULL && strcmp(tree_text(deployed, "path"), path) != 0)
        deployed = deployed->next;
    return protections_may_add(c, entry, deployed != NULL);
}

void runtime_set(struct compose *c, const char *field, json_t *value)
{
    c->lacks_memory |=
        json_object_set_new(compose_object(c->current->spec, "container"), field, value) != 0;
}

/* The entry @key of the service, if it is to become @field now; or NULL. */
static const struct entry *find_due(struct compose *c, const char *key, const char *field)
{
    const struct entry *entry = entry_get(c->current->entry, key);

    return runtime_may_set(c, entry, field) ? entry : NULL;
}

static void read_flag(struct compose *c, const char *key, const char *field)
{
    const struct entry *entry = entry_get(c->current->entry, key);

    if (protections_read_flag(c, entry) && runtime_may_set(c, entry, field))
        runtime_set(c, field, json_true());
}

/* NULL: it is empty or not known, or has been refused. */
static const char *read_name(struct compose *c, const struct entry *entry)
{
    const char *name = entry_clear_text(c, entry);

    if (name == NULL || name[0] == '\0')
        return NULL;
    if (format_container_name.check(name))
        return name;
    compose_refuse(c, entry, "expected a name of %s", format_container_name.expected);
    return NULL;
}

static void read_groups(struct compose *c)
{
    const struct entry *list = find_due(c, "group_add", "groups");
    json_t *seen = json_object(), *groups = json_array();

    for (const struct entry *item = entry_first(list); item != NULL; item = item->next) {
        const char *name = read_name(c, item);

        if (name == NULL || json_object_get(seen, name) != NULL)
            continue;
        (void)json_object_set_new(seen, name, json_true());
        c->lacks_memory |= json_array_append_new(groups, json_string(name)) != 0;
    }
    if (json_array_size(groups) > CONTAINER_GROUPS_MAX)
        compose_refuse(c, list, "it has more than %d groups", CONTAINER_GROUPS_MAX);
    if (json_array_size(groups) > 0)
        runtime_set(c, "groups", json_incref(groups));
    json_decref(groups);
    json_decref(seen);
}

/* A number of YAML is octal only after 0 or 0o, and a text always is. */
static void read_umask(struct compose *c)
{
    const struct entry *entry = find_due(c, "umask", "umask");
    const char *text = entry_clear_text(c, entry);
    unsigned long bits;
    char *end;

    if (text == NULL || text[0] == '\0')
        return;
    bits = text_starts_with(text, "0o") ? strtoul(text + strlen("0o"), &end, 8)
                                        : strtoul(text, &end, entry->is_plain ? 0 : 8);
    if (*end != '\0' || bits > UMASK_MAX)
        compose_refuse(c, entry, "expected an octal number, such as \"0027\"");
    else
        runtime_set(c, "umask", json_sprintf("%04lo", bits));
}

/* ---- memory ---- */

/* In MiB. 0: neither the file nor a setting limits the memory of @s. */
static uint64_t find_own_memory(const struct compose *c, const struct service *s)
{
    const struct tree_node *limits =
        tree_get(tree_get(tree_get(c->input->workloads, s->workload), "resources"), "limits");
    const char *text = json_string_value(json_object_get(
        json_object_get(json_object_get(s->spec, "resources"), "limits"), "memory"));
    uint64_t bytes = 0;

    if (tree_text(limits, "memory")[0] != '\0')
        text = tree_text(limits, "memory");
    return text != NULL && value_parse_bytes(text, &bytes) ? bytes >> MIB_SHIFT : 0;
}

static const char *suggest_memory(struct compose *c, const struct service *s, uint64_t mebibytes)
{
    return compose_suggest(c,
                           compose_format(c, "workloads.%s.resources.limits.memory=%" PRIu64 "Mi",
                                          s->workload, mebibytes));
}

static bool is_mounted(const json_t *mounts)
{
    for (size_t i = 0; i < json_array_size(mounts); i++)
        if (text_equals(json_string_value(json_object_get(json_array_get(mounts, i), "path")),
                        SHARED_MEMORY))
            return true;
    return false;
}

/* Without the line, /dev/shm is as large as the memory limit. A mount of the file wins. */
static void read_shared_memory(struct compose *c)
{
    const struct entry *entry = entry_get(c->current->entry, "shm_size");
    json_t *container = compose_object(c->current->spec, "container");
    uint64_t bytes, usual = c->input->default_memory;
    const char *text;

    if (entry == NULL || is_mounted(json_object_get(container, "mounts")) ||
        !runtime_may_mount(c, entry, SHARED_MEMORY) || (text = entry_clear_text(c, entry)) == NULL)
        return;
    if (!value_parse_bytes(text, &bytes)) {
        compose_refuse(c, entry, "expected a size, such as 512m");
        return;
    }
    if (bytes == 0)
        return;
    c->lacks_memory |=
        json_array_insert_new(
            compose_array(container, "mounts"), 0,
            json_pack("{s:s, s:s, s:o}", "type", container_mount_types[CONTAINER_MOUNT_TMPFS],
                      "path", SHARED_MEMORY, "options", json_sprintf("size=%" PRIu64, bytes))) != 0;
    if (json_array_size(json_object_get(container, "mounts")) > CONTAINER_MOUNTS_MAX)
        compose_refuse(c, entry, "a service has at most %d mounts, and this is one",
                       CONTAINER_MOUNTS_MAX);
    if (usual != 0 && bytes > usual && find_own_memory(c, c->current) == 0)
        compose_note(c, entry, "warning: its memory limit is lower. To raise that, run: %s",
                     suggest_memory(c, c->current, (bytes + usual) >> MIB_SHIFT));
}

void runtime_report_memory(struct compose *c)
{
    uint64_t usual = c->input->default_memory >> MIB_SHIFT;
    const struct service *first = NULL;
    struct text names = {0};

    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        if (usual == 0 || find_own_memory(c, s) != 0)
            continue;
        first = first != NULL ? first : s;
        text_put(&names, "%s%s", names.size > 0 ? ", " : "", s->name);
    }
    if (names.size > 0)
        compose_note(c, NULL,
                     "unlike with Docker, each of these has a memory limit of %" PRIu64
                     "Mi: %s. To raise one, give it mem_limit, or run: %s",
                     usual, names.data, suggest_memory(c, first, 2 * usual));
    c->lacks_memory |= names.failed;
    text_free(&names);
}

void runtime_read(struct compose *c)
{
    const char *domain = read_name(c, find_due(c, "domainname", "domain"));

    read_flag(c, "init", "init");
    read_flag(c, "tty", "terminal");
    read_flag(c, "stdin_open", "openInput");
    read_groups(c);
    read_umask(c);
    if (domain != NULL)
        runtime_set(c, "domain", json_string(domain));
    read_shared_memory(c);
}
