/* A service gets the devices that it lists, but only those of the app's setting "devices". So no
 * push gains one, and the owner has said on which Pi they are. */
#include <string.h>

#include "agent/desired/hardware/device.h"
#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

/* The entry of the setting that stands for @wanted, or NULL. It may have a stabler path. */
static const char *find_grant(const struct compose *c, const struct device *wanted)
{
    const char *by_inside = NULL;

    for (const struct tree_node *item = patch_first(c->input->devices); item != NULL;
         item = item->next) {
        struct device granted;

        if (item->text == NULL || !device_parse(item->text, &granted) ||
            strcmp(granted.inside, wanted->inside) != 0)
            continue;
        if (strcmp(granted.path, wanted->path) == 0)
            return item->text;
        by_inside = item->text;
    }
    return by_inside;
}

static void check_permissions(struct compose *c, const struct entry *item, const char *letters)
{
    if (letters != NULL && strchr(letters, 'w') == NULL)
        protections_refuse(c, item, "a device only for reading", "it may write to the device too");
}

/* "PATH[:INSIDE[:PERMISSIONS]]" or a map, in the form of spec.devices. NULL: that is not known. */
static const char *read_device(struct compose *c, const struct entry *item)
{
    const char *text, *last;

    if (item->kind == TREE_MAP) {
        const char *target = entry_clear_text(c, entry_get(item, "target"));

        check_permissions(c, item, protections_read_text(c, entry_get(item, "permissions")));
        text = entry_clear_text(c, entry_get(item, "source"));
        return text != NULL && target != NULL ? compose_format(c, "%s:%s", text, target) : text;
    }
    text = entry_clear_text(c, item);
    last = text != NULL ? strrchr(text, ':') : NULL;
    if (last == NULL || last[1] == '\0' || last[1 + strspn(last + 1, "rwm")] != '\0')
        return text;
    check_permissions(c, item, last);
    return compose_format(c, "%.*s", (int)(last - text), text);
}

static void add_device(struct compose *c, const struct entry *item, const char *text)
{
    struct device wanted;
    const char *grant;

    if (!device_parse(text, &wanted)) {
        const char *path = compose_format(c, "%.*s", (int)strcspn(text, ":"), text);

        (void)without_ask(c, item, path, "expected a device such as /dev/ttyUSB0:/dev/ttyACM0",
                          without_describe_path("/dev"));
        return;
    }
    grant = find_grant(c, &wanted);
    if (grant != NULL) {
        (void)json_array_append_new(compose_array(c->current->spec, "devices"), json_string(grant));
        return;
    }
    if (strcmp(wanted.path, GRANT_TUN_DEVICE) == 0) {
        grants_ask_tun(c, item);
        return;
    }
    if (without_takes(c, item, wanted.path, without_describe_path(wanted.path)))
        return;
    if (strcmp(wanted.path, wanted.inside) == 0)
        text = compose_format(c, "%s", wanted.path);
    compose_refuse(c, item, "the app has not been given the device %s", text);
    without_offer(c, wanted.path, without_describe_path(wanted.path));
    skip_offer(c, true);
    (void)json_object_set_new(c->lacking_devices, text, json_string(wanted.path));
}

void devices_read(struct compose *c)
{
    for (const struct entry *item = entry_first(entry_get(c->current->entry, "devices"));
         item != NULL; item = item->next) {
        const char *text = read_device(c, item);

        if (text != NULL)
            add_device(c, item, text);
    }
}

void devices_read_mount(struct compose *c, const struct entry *entry, const char *source,
                        const char *path)
{
    if (strcmp(source, "/dev/shm") == 0)
        host_folders_refuse(c, entry, source, "a container shares no memory with the Pi");
    else
        add_device(c, entry, compose_format(c, "%s:%s", source, path));
}

/* Whether the setting has that device, but without the name that a service wants for it. */
static bool lacks_inside_name(const struct compose *c, const char *granted)
{
    const json_t *path;
    const char *text;

    json_object_foreach(c->lacking_devices, text, path)
    {
        if (text_equals(json_string_value(path), granted))
            return true;
    }
    return false;
}

void devices_report(struct compose *c)
{
    struct text list = {0};
    const json_t *unused;
    const char *text;

    if (json_object_size(c->lacking_devices) == 0)
        return;
    for (const struct tree_node *item = patch_first(c->input->devices); item != NULL;
         item = item->next)
        if (item->text != NULL && !lacks_inside_name(c, item->text))
            text_put(&list, "%s,", item->text);
    json_object_foreach(c->lacking_devices, text, unused) text_put(&list, "%s,", text);
    if (!list.failed)
        compose_refuse(
            c, NULL,
            "to give it those, the cluster's owner runs this with the Pi that "
            "has them: %s",
            compose_suggest(c, compose_format(c, "devices=%.*s", (int)list.size - 1, list.data)));
    text_free(&list);
}
