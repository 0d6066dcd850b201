/* The volumes that a Compose file declares. Each is the folder volumes/KEY, also if it has a name:
 * that is where every version of Covey has stored it. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

static const struct entry *find_declared(const struct compose *c, const char *key)
{
    const struct entry *declared = entry_first(entry_get(c->top, "volumes"));

    while (declared != NULL && !text_equals(declared->key, key))
        declared = declared->next;
    return declared;
}

static bool is_external(struct compose *c, const struct entry *declared)
{
    const struct entry *external = entry_get(declared, "external");

    return external != NULL && (external->kind == TREE_MAP || protections_read_flag(c, external));
}

/* Compose calls a volume without a name PROJECT_KEY, so a name of that form is that key's. */
static const char *read_name(struct compose *c, const struct entry *declared)
{
    const struct entry *entry = entry_get(declared, "name");
    const char *name = protections_read_text(
        c, entry != NULL ? entry : entry_get(entry_get(declared, "external"), "name"));
    const char *prefix = compose_format(c, "%s_", c->input->app);

    if (name == NULL || name[0] == '\0')
        return declared->key;
    return text_starts_with(name, prefix) ? name + strlen(prefix) : name;
}

/* Keys with one name are one volume, unless an earlier Covey has kept them apart. */
static const char *find_usual_place(struct compose *c, const struct entry *declared,
                                    const char *name)
{
    const char *first = NULL;
    const char *own = places_join(c, CONTAINER_VOLUMES, declared->key);

    if (places_is_deployed(c, own))
        return own;
    for (const struct entry *other = entry_first(entry_get(c->top, "volumes")); other != NULL;
         other = other->next) {
        const char *place = places_join(c, CONTAINER_VOLUMES, other->key);

        if (strcmp(read_name(c, other), name) != 0)
            continue;
        if (places_is_deployed(c, place))
            return place;
        if (first == NULL)
            first = place;
    }
    return first != NULL ? first : own;
}

/* Docker's local driver passes its options to mount(2). Returns whether they make a mount. */
static bool read_driver(struct compose *c, const struct entry *declared, struct volume *volume)
{
    const char *driver = entry_clear_text(c, entry_get(declared, "driver"));
    const struct entry *options = entry_get(declared, "driver_opts");
    const char *type = entry_clear_text(c, entry_get(options, "type"));

    volume->options = protections_read_text(c, entry_get(options, "o"));
    volume->is_tmpfs = text_equals(type, "tmpfs");
    if (compose_list_has(volume->options, "bind") || compose_list_has(volume->options, "rbind"))
        volume->device = entry_get(options, "device");
    if (driver != NULL && driver[0] != '\0' && strcmp(driver, "local") != 0)
        compose_refuse(
            c, entry_get(declared, "driver"),
            "a volume is a folder in the app's data, and has no other driver than local");
    else if (!volume->is_tmpfs && volume->device == NULL && entry_first(options) != NULL)
        compose_refuse(
            c, options,
            "only the type tmpfs and \"o: bind\" work. Mount a disk or a share on the "
            "Pis, and write its path in place of this volume: see docs/guides/folders.md");
    return entry_first(options) != NULL;
}

/* Returns the name that the deployed file gives @key, or NULL. */
static const char *record_name(struct compose *c, const char *key, const char *name)
{
    const char *fact = compose_format(c, "volumes:%s", key);

    c->lacks_memory |= json_object_set_new_nocheck(c->asked, fact, json_string_nocheck(name)) != 0;
    return json_string_value(json_object_get(c->input->asked_before, fact));
}

bool volumes_read(struct compose *c, const struct entry *mount, const char *key,
                  struct volume *volume)
{
    const struct entry *declared = find_declared(c, key);
    const char *former;

    *volume = (struct volume){0};
    if (declared == NULL || !format_container_name.check(key)) {
        compose_refuse(c, mount,
                       "the file's own volumes have no %.60s. Add it there, or write "
                       "./%.60s for a folder",
                       key, key);
        return false;
    }
    if (read_driver(c, declared, volume))
        return volume->is_tmpfs || volume->device != NULL;
    volume->name = read_name(c, declared);
    if (!format_container_name.check(volume->name)) {
        compose_refuse(c, declared, "expected a name of %s", format_container_name.expected);
        return false;
    }
    volume->place = find_usual_place(c, declared, volume->name);
    volume->is_external = is_external(c, declared);
    former = record_name(c, key, volume->name);
    volume->former_name = text_equals(former, volume->name) ? NULL : former;
    return true;
}
