#include "agent/desired/image/container.h"

#include <string.h>

#include "agent/desired/image/grants.h"
#include "agent/desired/image/network.h"
#include "agent/desired/image/restrictions.h"
#include "agent/desired/versions.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/text.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
#define ADDRESS_BYTES "0123456789abcdefABCDEF.:"
#define ADDRESS_MAX 45
#define CAPABILITIES_MAX 41

const char *const container_mount_types[] = {"volume", "project", "file",  "tmpfs", "image",
                                             "folder", "host",    "layer", NULL};

static const char *const image_commands[] = {"whole", "entrypoint", "cmd", NULL};

static bool is_name(const char *text)
{
    size_t length = strlen(text);

    return length > 0 && length <= CONTAINER_NAME_MAX && strspn(text, NAME_BYTES) == length &&
           text[0] != '.';
}

/* A mount travels to agent-image as one line, with tabs between its parts. */
static bool is_relative_path(const char *text)
{
    return strlen(text) <= CONTAINER_PATH_MAX && strpbrk(text, "\t\n") == NULL &&
           format_has_plain_parts(text);
}

static bool is_mount_path(const char *text)
{
    return text[0] == '/' && is_relative_path(text + 1);
}

static bool is_mount_source(const char *text)
{
    return strcmp(text, ".") == 0 || is_relative_path(text);
}

static bool is_hosts_entry(const char *text)
{
    size_t address = strspn(text, ADDRESS_BYTES);

    return address > 0 && address <= ADDRESS_MAX && text[address] == ' ' &&
           is_name(text + address + 1);
}

static bool is_umask(const char *text)
{
    return text[0] == '0' && strlen(text) == strlen("0022") &&
           text[strspn(text, "01234567")] == '\0';
}

static const struct schema_format format_umask = {
    .expected = "a zero and three octal digits, such as 0027",
    .pattern = "^0[0-7]{3}$",
    .check = is_umask,
};
const struct schema_format format_container_name = {
    .expected = "at most 63 letters, digits, '-', '.' and '_', such as db",
    .pattern = "^[A-Za-z0-9_-][A-Za-z0-9_.-]{0,62}$",
    .check = is_name,
};
const struct schema_format format_mount_path = {
    .expected = "an absolute path of at most 200 bytes, without . or .., such as /data",
    .pattern = "^/.+$",
    .check = is_mount_path,
};
const struct schema_format format_mount_source = {
    .expected = "a name or a relative path of at most 200 bytes, without ..",
    .pattern = "^[^/].*$",
    .check = is_mount_source,
};
const struct schema_format format_hosts_entry = {
    .expected = "an IP address, a space and a name, such as 192.168.1.5 nas",
    .pattern = "^[0-9a-fA-F.:]+ [A-Za-z0-9_.-]+$",
    .check = is_hosts_entry,
};

const char *container_mount_folder(uint32_t type)
{
    if (type == CONTAINER_MOUNT_VOLUME)
        return CONTAINER_VOLUMES;
    if (type == CONTAINER_MOUNT_PROJECT)
        return CONTAINER_PROJECT;
    return type == CONTAINER_MOUNT_LAYER ? CONTAINER_LAYERS : NULL;
}

/* A tmpfs has its options in the place of a source. */
void container_mount_format(const struct kind_mount *mount, struct text *lines)
{
    const char *source = mount->type == CONTAINER_MOUNT_TMPFS ? mount->options : mount->source;

    text_put(lines, "%s\t%s%s%s\t%s", container_mount_types[mount->type],
             mount->is_read_only ? "r" : "w", mount->revision != NULL ? "p" : "",
             mount->has_no_copy ? "n" : "", source != NULL ? source : "");
    if (mount->subpath != NULL)
        text_put(lines, "/%s", mount->subpath);
    text_put(lines, "\t%s", mount->path);
    if (mount->origin != NULL)
        text_put(lines, "\t%s", mount->origin);
    text_put(lines, "\n");
}

bool container_mount_next(const char **rest, char line[CONTAINER_MOUNT_LINE_MAX],
                          struct kind_mount *mount)
{
    const char *type, *flags;

    if (!text_next_line(rest, line, CONTAINER_MOUNT_LINE_MAX))
        return false;
    type = strsep(&line, "\t");
    flags = strsep(&line, "\t");
    *mount = (struct kind_mount){.source = strsep(&line, "\t")};
    mount->path = strsep(&line, "\t");
    mount->origin = line;
    if (mount->path == NULL || !text_list_has(container_mount_types, type))
        return false;
    while (strcmp(container_mount_types[mount->type], type) != 0)
        mount->type++;
    mount->is_read_only = strchr(flags, 'r') != NULL;
    mount->revision = strchr(flags, 'p');
    mount->has_no_copy = strchr(flags, 'n') != NULL;
    if (mount->type == CONTAINER_MOUNT_TMPFS && mount->source[0] != '\0')
        mount->options = mount->source;
    return true;
}

static unsigned mount_type_since(const char *type)
{
    return text_list_has(container_mount_types + CONTAINER_MOUNT_HOST, type) ? SCHEMA_0_8 : 0;
}

static const struct schema_field mount_fields[] = {
    {.name = "type",
     .type = SCHEMA_CHOICE,
     .choices = container_mount_types,
     .value_since = mount_type_since,
     .offset = offsetof(struct kind_mount, type),
     .help = "volume: a folder that is filled from the image while it is empty; project: a file or "
             "folder that pushes can fill; file: one of spec.files; tmpfs: a folder in memory; "
             "image: the image's own folder, inside another mount; folder: one of spec.folders, "
             "or a part of it; host: a path of spec.grants, which is always read-only; layer: a "
             "folder below containers/ of the data folder, such as db/app/data"},
    {.name = "path",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_mount_path,
     .offset = offsetof(struct kind_mount, path),
     .help = "where the container sees it"},
    {.name = "source",
     .type = SCHEMA_TEXT,
     .format = &format_mount_source,
     .offset = offsetof(struct kind_mount, source),
     .help = "the volume's name, the path in the project or in spec.files, or the path on the Pi "
             "without its first slash"},
    {.name = "revision",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_mount, revision),
     .help =
         "each start brings this path of container.source to the project; a new text restarts it"},
    {.name = "readOnly",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_mount, is_read_only),
     .help = "the container cannot write there"},
    {.name = "options",
     .type = SCHEMA_TEXT,
     .format = &format_tmpfs_options,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_mount, options),
     .help = "of a tmpfs, which never exceeds the memory limit"},
    {.name = "subpath",
     .type = SCHEMA_TEXT,
     .format = &format_mount_source,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_mount, subpath),
     .help = "the container sees only this folder of the volume"},
    {.name = "noCopy",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_mount, has_no_copy),
     .help = "the image does not fill the volume"},
    {.name = "origin",
     .type = SCHEMA_TEXT,
     .format = &format_mount_source,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_mount, origin),
     .help = "with a revision: the folder of container.source whose files are brought to the "
             "source; default: the source's own path"},
    {.name = NULL},
};

static const struct schema_table mount_table = {
    .size = sizeof(struct kind_mount),
    .fields = mount_fields,
};

static const struct schema_field container_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_container_name,
     .offset = offsetof(struct kind_container, name),
     .help = "its name for the other containers, and for its files in containers/NAME of the data "
             "folder"},
    {.name = "aliases",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_ALIASES_MAX,
     .format = &format_container_name,
     .offset = offsetof(struct kind_container, aliases),
     .help = "further names by which they reach it"},
    {.name = "hostname",
     .type = SCHEMA_TEXT,
     .format = &format_container_name,
     .offset = offsetof(struct kind_container, hostname),
     .help = "its own host name; default: its name"},
    {.name = "hosts",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_ALIASES_MAX,
     .format = &format_hosts_entry,
     .offset = offsetof(struct kind_container, hosts),
     .help = "further lines of its /etc/hosts"},
    {.name = "source",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_container, source),
     .help = "the folder with the project's pushed files, as in build.source"},
    {.name = "mounts",
     .type = SCHEMA_LIST,
     .high = CONTAINER_MOUNTS_MAX,
     .table = &mount_table,
     .offset = offsetof(struct kind_container, mounts),
     .help = "what it sees in place of the image's files, outer paths first"},
    {.name = "revision",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_container, revision),
     .help = "any text; a new one restarts the container"},
    {.name = "runsOnce",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_container, runs_once),
     .help = "its dependents wait until it has exited with 0; use restartPolicy: OnFailure"},
    {.name = "stopsBefore",
     .type = SCHEMA_TEXTS,
     .high = CONTAINERS_MAX,
     .format = &format_container_name,
     .unordered = true,
     .no_restart = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, stops_before),
     .help = "workloads of its data folder that wait for its end when both stop, besides those of "
             "dependsOn"},
    {.name = "readOnlyRoot",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, has_read_only_root),
     .help = "it can write only to its mounts, its volumes and /dev/shm"},
    {.name = "dropCapabilities",
     .type = SCHEMA_TEXTS,
     .high = CAPABILITIES_MAX,
     .format = &format_capability,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, dropped_capabilities),
     .help = "capabilities that none of its processes has, such as CHOWN"},
    {.name = "ulimits",
     .type = SCHEMA_TEXTS,
     .high = ULIMITS_MAX,
     .format = &format_ulimit,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, ulimits),
     .help = "limits of each of its processes, up to agentd's own"},
    {.name = "networks",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NETWORKS_MAX,
     .format = &format_container_name,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, networks),
     .help = "it reaches only the containers that list one of these too, or list nothing; the name "
             "none connects nobody"},
    {.name = "externalNetworks",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NETWORKS_MAX,
     .format = &format_container_name,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, external_networks),
     .help = "it knows and reaches the containers of linked apps that list one of these too"},
    {.name = "internal",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, is_internal),
     .help = "it connects to nothing but those containers"},
    {.name = "networkOf",
     .type = SCHEMA_TEXT,
     .format = &format_container_name,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, network_of),
     .help = "another container, whose network it shares"},
    {.name = "dns",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NAME_SERVERS_MAX,
     .format = &format_name_server,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, name_servers),
     .help = "the name servers that it asks in place of the Pi's"},
    {.name = "dnsSearch",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NETWORKS_MAX,
     .format = &format_resolver_word,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, search_domains),
     .help = "its search domains in place of the Pi's; a dot alone is none"},
    {.name = "dnsOptions",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NETWORKS_MAX,
     .format = &format_resolver_word,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, resolver_options),
     .help = "the options of its resolv.conf in place of the Pi's"},
    {.name = "sysctls",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_NETWORKS_MAX,
     .format = &format_sysctl,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, sysctls),
     .help = "settings of its own network in the kernel"},
    {.name = "grants",
     .type = SCHEMA_TEXTS,
     .high = GRANTS_MAX,
     .format = &format_grant,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, grants),
     .help = "what it gets of the grants of its data folder's owner; a path needs a mount instead"},
    {.name = "init",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, has_init),
     .help = "its first process is Debian's tini"},
    {.name = "terminal",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, has_terminal),
     .help = "its program has a terminal, whose output is its log"},
    {.name = "openInput",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, has_open_input),
     .help = "the input of its program is empty, but never ends"},
    {.name = "groups",
     .type = SCHEMA_TEXTS,
     .high = CONTAINER_GROUPS_MAX,
     .format = &format_container_name,
     .unordered = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, groups),
     .help = "further groups of its user: names in the image, or numbers"},
    {.name = "domain",
     .type = SCHEMA_TEXT,
     .format = &format_container_name,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, domain),
     .help = "the domain of its host name"},
    {.name = "umask",
     .type = SCHEMA_TEXT,
     .format = &format_umask,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, umask),
     .help = "the permissions that its new files lack; default: 0022"},
    {.name = "imageCommand",
     .type = SCHEMA_CHOICE,
     .choices = image_commands,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_container, image_command),
     .help = "the parts of the image's command that count; an image without an entrypoint keeps "
             "its cmd"},
    {.name = NULL},
};

const struct schema_table kind_container_table = {
    .size = sizeof(struct kind_container),
    .fields = container_fields,
};
