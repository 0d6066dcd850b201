/* The setting source.without: the owner agrees that the app runs without a capability, a path of
 * the Pi or a key that Covey does not give it. So the makers' file needs no edit. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define NO_CONTAINERS "it can neither see nor manage containers"

struct cost {
    const char *name, *text;
};

static const struct cost of_capabilities[] = {
    {"AUDIT_WRITE", "it writes nothing to the kernel's audit log"},
    {"DAC_READ_SEARCH", "only its root reads the files of other users"},
    {"IPC_LOCK", "it can lock only a little memory against swapping"},
    {"MKNOD", "it makes no device files, and has only the devices that it lists"},
    {"NET_ADMIN", "a DHCP server, a firewall or a VPN in it does not work, and traffic for a "
                  "tunnel would leave by the home's address"},
    {"NET_RAW", "it sends and reads no raw packets, as for DHCP, an ARP scan or some pings"},
    {"PERFMON", "it reads no performance counters"},
    {"SYS_ADMIN", "it mounts nothing, and a browser in it must run without its own sandbox"},
    {"SYS_MODULE", "it loads no kernel modules"},
    {"SYS_NICE", "it cannot raise its priority"},
    {"SYS_PTRACE", "it cannot inspect the processes of other users"},
    {"SYS_RAWIO", "it sends no raw commands to disks, as for SMART"},
    {"SYS_RESOURCE", "it cannot raise its own limits"},
    {"SYS_TIME", "it cannot set the clock, which the Pi keeps right itself"},
    {NULL, "whatever needs that capability fails"},
};

/* Each also stands for the paths below it. */
static const struct cost of_paths[] = {
    {"/run/udev", "it does not find adapters by itself, so its settings must name the device"},
    {"/run/dbus", "it has no Bluetooth, nor the Pi's other services on D-Bus"},
    {"/lib/modules", "it loads no kernel modules"},
    {"/dev/dri", "it handles video without the graphics chip"},
    {"/dev/shm", "it has its own, which is as large as its memory limit"},
    {"/dev", "whatever needs that device fails"},
    {"/proc", "it does not see the Pi's processes"},
    {"/sys", "it does not see the Pi's hardware"},
    {NULL, "it has the image's own files there, and not the Pi's"},
};

const char *without_describe_capability(const char *name)
{
    const struct cost *cost = of_capabilities;

    while (cost->name != NULL && strcmp(cost->name, name) != 0)
        cost++;
    return cost->text;
}

/* /var/run is a link to /run. */
static const char *skip_var(const char *path)
{
    return path + (text_starts_with(path, "/var/run/") ? strlen("/var") : 0);
}

const char *without_describe_path(const char *written)
{
    const struct cost *cost = of_paths;
    const char *path = skip_var(written);

    if (text_ends_with(path, "docker.sock") || text_ends_with(path, "podman.sock"))
        return NO_CONTAINERS;
    while (cost->name != NULL && strcmp(cost->name, path) != 0 &&
           path_below(path, cost->name) == NULL)
        cost++;
    return cost->text;
}

bool without_has(struct compose *c, const char *name)
{
    const char *list = compose_read_setting(c->input, "without");

    return list != NULL &&
           (compose_list_has(list, name) || compose_list_has(list, skip_var(name)) ||
            compose_list_has(list, compose_format(c, "/var%s", name)));
}

bool without_takes(struct compose *c, const struct entry *entry, const char *name, const char *cost)
{
    if (!without_has(c, name))
        return false;
    compose_note(c, entry, "source.without leaves out %.80s, so %s", name, cost);
    return true;
}

void without_offer(struct compose *c, const char *name, const char *cost)
{
    bool fits_in_setting = strpbrk(name, ", \"$`\\") == NULL;

    if (fits_in_setting)
        c->lacks_memory |=
            json_object_set_new_nocheck(c->to_leave_out, name, json_string(cost)) != 0;
}

bool without_ask(struct compose *c, const struct entry *entry, const char *name, const char *why,
                 const char *cost)
{
    if (without_takes(c, entry, name, cost))
        return true;
    if (protections_were_asked(c, name) || c->input->occasion == COMPOSE_ROLLBACK) {
        compose_warn(c, "%s:%d: it runs without %.80s, so %s. To agree, add that to source.without",
                     entry->file, entry->line, name, cost);
        return true;
    }
    compose_refuse(c, entry, "%s", why);
    without_offer(c, name, cost);
    return false;
}

void without_put_offer(struct compose *c, struct text *lines)
{
    const char *own = compose_read_setting(c->input, "without"), *name;
    struct text list = {0};
    const json_t *cost;

    if (json_object_size(c->to_leave_out) == 0)
        return;
    text_put(&list, "%s", own != NULL ? own : "");
    json_object_foreach(c->to_leave_out, name, cost)
        text_put(&list, "%s%s", list.size > 0 ? "," : "", name);
    if (!list.failed)
        text_put(lines, "To run without these, if the app can, run: %s\n",
                 compose_suggest(c, compose_format(c, "\"source.without=%s\"", list.data)));
    json_object_foreach(c->to_leave_out, name, cost)
        text_put(lines, "  without %s, %s\n", name, json_string_value(cost));
    lines->failed |= list.failed;
    text_free(&list);
}
