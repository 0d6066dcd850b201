#include "agent/supervisor/instance/os_image.h"

#include <inttypes.h>
#include <linux/capability.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/hardware/storage.h"
#include "agent/desired/image/grants.h"
#include "agent/desired/image/network.h"
#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "agent/desired/yaml/formats.h"
#include "agent/network/container/os_range.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/shim/bus.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_file.h"

const char *os_image_format_place(const struct desired_workload *workload,
                                  char place[INSTANCE_PLACE_MAX])
{
    place[0] = '\0';
    if (workload->container != NULL)
        snprintf(place, INSTANCE_PLACE_MAX, OVERLAY_CONTAINERS "/%s/",
                 workload->container->spec->name);
    return place;
}

static struct schema_list find_mounts(const struct desired_workload *workload)
{
    return workload->container != NULL ? workload->spec->container->mounts
                                       : (struct schema_list){0};
}

static void put_host_folder(const struct host_folder *folder, struct text *lines)
{
    const struct kind_mount mount = {.type = CONTAINER_MOUNT_FOLDER,
                                     .source = folder->path + 1,
                                     .path = folder->inside,
                                     .is_read_only = !folder->is_writable};

    container_mount_format(&mount, lines);
}

static void put_granted_paths(const char *const *granted, struct text *lines)
{
    for (size_t i = 0; i < text_list_count(granted); i++)
        if (grant_is_path(granted[i]))
            container_mount_format(
                &(struct kind_mount){CONTAINER_MOUNT_HOST, granted[i], .source = granted[i] + 1},
                lines);
}

/* A container has one host folder for each mount of that type, in their order. */
void os_image_list_mounts(const struct desired_workload *workload, struct text *lines)
{
    const struct schema_list mounts = find_mounts(workload);
    const struct kind_mount *mount = mounts.items;
    const struct desired_storage storage = storage_of(workload);
    size_t listed = 0;

    for (size_t i = 0; i < mounts.count; i++) {
        if (mount[i].type == CONTAINER_MOUNT_FOLDER)
            put_host_folder(&storage.folders[listed++], lines);
        else
            container_mount_format(&mount[i], lines);
    }
    while (listed < storage.folder_count)
        put_host_folder(&storage.folders[listed++], lines);
    if (workload->container == NULL)
        put_granted_paths(workload->granted, lines);
}

static bool is_mounted_at(const struct desired_workload *workload, const char *path)
{
    const struct schema_list mounts = find_mounts(workload);
    const struct kind_mount *mount = mounts.items;
    const struct desired_storage storage = storage_of(workload);

    for (size_t i = 0; i < mounts.count; i++)
        if (strcmp(mount[i].path, path) == 0)
            return true;
    for (size_t i = 0; i < storage.folder_count; i++)
        if (strcmp(storage.folders[i].inside, path) == 0)
            return true;
    return false;
}

/* All processes of a layer share one overlay, so one workload says how that is kept. */
static const struct desired_workload *find_owner(const struct effect_start *effect)
{
    const struct desired_workload *w = effect->workload;
    const char *name = w->container != NULL ? w->container->server : w->data_from;
    const struct desired_workload *owner =
        name != NULL ? desired_workload(effect->desired, name) : NULL;

    return owner != NULL ? owner : w;
}

static int list_volumes(const struct desired_workload *owner, struct instance_image *image,
                        struct err *err)
{
    struct text declared;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" IMAGE_VOLUMES, image->details);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, 0, IMAGE_VOLUMES_TEXT_MAX, &declared, err);
    if (rc != ERR_NONE)
        return rc;
    text_put(&image->volumes, "%s", "");
    for (const char *rest = declared.data; text_next_line(&rest, path, sizeof path);)
        if (!is_mounted_at(owner, path))
            text_put(&image->volumes, "%s\n", path);
    for (size_t i = 0; i < text_list_count(owner->spec->volumes); i++)
        text_put(&image->volumes, "%s\n", owner->spec->volumes[i]);
    text_free(&declared);
    return ERR_NONE;
}

/* The image's user takes the place of the host folders' owners. Its root does if that user is not
 * found, and the image then does not start. */
static void find_folder_user(const struct desired_workload *w, struct instance_spec *spec)
{
    const char *wanted = w->spec->image_user != NULL ? w->spec->image_user : "";
    struct shim_sandbox *sandbox = &spec->shim.sandbox;
    char path[PATH_MAX], line[IMAGE_USER_LINE_MAX], name[IMAGE_USER_LINE_MAX];
    const char *rest;
    struct text users;
    unsigned long uid, gid;
    char *end;

    snprintf(name, sizeof name, "%.*s:", (int)strcspn(wanted, ":"), wanted);
    uid = strtoul(wanted, &end, 10);
    gid = end != wanted && *end == ':' ? strtoul(end + 1, NULL, 10) : uid;
    if (end == wanted &&
        os_path_format(path, NULL, "%s/" IMAGE_USERS, spec->image.details) == ERR_NONE &&
        os_file_read(AT_FDCWD, path, 0, IMAGE_USERS_TEXT_MAX, &users, NULL) == ERR_NONE) {
        for (rest = users.data; text_next_line(&rest, line, sizeof line);)
            if (text_starts_with(line, name)) {
                uid = strtoul(line + strlen(name), &end, 10);
                gid = *end == ':' ? strtoul(end + 1, NULL, 10) : uid;
                break;
            }
        text_free(&users);
    }
    if (uid < ID_BLOCK_SIZE && gid < ID_BLOCK_SIZE) {
        sandbox->folder_uid += (uint32_t)uid;
        sandbox->folder_gid += (uint32_t)gid;
    }
}

static const char *name_host(const struct desired_workload *w)
{
    if (w->container == NULL)
        return w->data_from != NULL ? w->data_from : w->name;
    return w->container->spec->hostname != NULL ? w->container->spec->hostname
                                                : w->container->spec->name;
}

static void add_option(struct shim_spec *shim, const char *name, const char *value)
{
    size_t count = text_list_count(shim->runner);

    if (value == NULL)
        return;
    shim->runner[count] = name;
    shim->runner[count + 1] = value;
}

static void add_restrictions(const struct kind_container *container, struct instance_spec *spec)
{
    struct instance_image *image = &spec->image;
    uint64_t dropped = 0;

    for (size_t i = 0; i < text_list_count(container->dropped_capabilities); i++)
        dropped |= schema_value(&format_capability, container->dropped_capabilities[i]);
    snprintf(image->dropped, sizeof image->dropped, "%" PRIx64, dropped);
    for (size_t i = 0; i < text_list_count(container->ulimits); i++)
        text_join(image->ulimits, sizeof image->ulimits, ",", "%s", container->ulimits[i]);
    add_option(&spec->shim, "--root-mode", container->has_read_only_root ? "read-only" : NULL);
    add_option(&spec->shim, "--drop-capabilities", dropped != 0 ? image->dropped : NULL);
    add_option(&spec->shim, "--ulimits", image->ulimits[0] != '\0' ? image->ulimits : NULL);
}

/* A command that a user runs has that user's streams. */
static void add_process(const struct kind_container *container, struct instance_spec *spec)
{
    struct instance_image *image = &spec->image;
    bool has_own_streams = !spec->shim.is_attached;

    snprintf(image->modes, sizeof image->modes, "%s%s%s%s%s",
             container->has_init ? IMAGE_MODE_INIT : "",
             container->has_terminal && has_own_streams ? IMAGE_MODE_TERMINAL : "",
             container->has_open_input && has_own_streams ? IMAGE_MODE_OPEN_INPUT : "",
             container->image_command == IMAGE_COMMAND_ENTRYPOINT ? IMAGE_MODE_ONLY_ENTRYPOINT : "",
             container->image_command == IMAGE_COMMAND_CMD ? IMAGE_MODE_ONLY_CMD : "");
    for (size_t i = 0; i < text_list_count(container->groups); i++)
        text_join(image->added_groups, sizeof image->added_groups, "\n", "%s",
                  container->groups[i]);
    add_option(&spec->shim, "--modes", image->modes[0] != '\0' ? image->modes : NULL);
    add_option(&spec->shim, "--groups",
               image->added_groups[0] != '\0' ? image->added_groups : NULL);
    add_option(&spec->shim, "--domain", container->domain);
    add_option(&spec->shim, "--umask", container->umask);
}

static void end_runner(const struct desired_workload *w, struct instance_spec *spec)
{
    if (w->spec->container != NULL)
        add_process(w->spec->container, spec);
    spec->shim.runner[text_list_count(spec->shim.runner)] = "--";
}

static void add_capabilities(unsigned grants, struct instance_spec *spec)
{
    unsigned added = ((grants & GRANT_NET_ADMIN) != 0 ? 1U << CAP_NET_ADMIN : 0) |
                     ((grants & GRANT_NET_RAW) != 0 ? 1U << CAP_NET_RAW : 0);

    snprintf(spec->image.added, sizeof spec->image.added, "%x", added);
    add_option(&spec->shim, "--add-capabilities", added != 0 ? spec->image.added : NULL);
    spec->shim.manages_network = added != 0;
}

static const char *find_bus(struct instance_image *image)
{
    char line[CONTAINER_MOUNT_LINE_MAX];
    const char *rest = image->mounts.size > 0 ? image->mounts.data : "";
    struct kind_mount mount;

    while (container_mount_next(&rest, line, &mount))
        if (mount.type == CONTAINER_MOUNT_HOST &&
            os_path_format(image->bus, NULL, "/%s%s", mount.source,
                           text_ends_with(mount.source, BUS_SOCKET) ? "" : BUS_SOCKET) ==
                ERR_NONE &&
            access(image->bus, F_OK) == 0)
            return image->bus;
    return NULL;
}

static void set_runner(const struct instance_keeper *keeper, const struct effect_start *effect,
                       struct instance_spec *spec)
{
    const struct desired_workload *w = effect->workload;
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;

    add_option(shim, keeper->config.image_program, "run");
    add_option(shim, "--root", image->root);
    add_option(shim, "--details", image->details);
    add_option(shim, "--volumes", image->volumes.data);
    add_option(shim, "--hostname", name_host(w));
    add_option(shim, "--data", spec->folder);
    add_option(shim, "--mounts", image->mounts.data);
    add_option(shim, "--devices", image->devices.data);
    add_option(shim, "--pushed", result_find_pushed(w) != NULL ? image->pushed : NULL);
    add_option(shim, "--filter", shim->sandbox.seccomp);
    add_option(shim, "--user",
               effect->image_user != NULL ? effect->image_user : w->spec->image_user);
    add_option(shim, "--cwd", w->working_dir);
    add_option(shim, "--files", effect->file_count > 0 ? spec->files : NULL);
    add_option(shim, "--stop-signal", w->stop_signal == 0 ? "image" : NULL);
    if (w->spec->container != NULL)
        add_restrictions(w->spec->container, spec);
    add_capabilities(w->grants, spec);
    shim->bus = shim->sandbox.private_tmp ? find_bus(&spec->image) : NULL;
    shim->sandbox.seccomp = NULL; /* crun must mount, and loads the filter afterwards */
}

static int format_paths(const struct instance_keeper *keeper, const struct desired_workload *w,
                        struct instance_spec *spec, struct err *err)
{
    struct instance_image *image = &spec->image;
    char id[RESULT_ID_MAX];
    int rc = os_path_format(image->root, err, "%s/%s" OVERLAY_MAIN, spec->folder,
                            os_image_format_place(w, image->place));

    result_format_id(w->image, keeper->config.platform, id);
    if (rc == ERR_NONE)
        rc = os_path_format(image->details, err, "%s/builds/images/%s", keeper->config.state_dir,
                            id);
    if (rc != ERR_NONE || result_find_pushed(w) == NULL)
        return rc;
    result_format_id(result_find_pushed(w), keeper->config.platform, id);
    return os_path_format(image->pushed, err, "%s/builds/results/%s", keeper->config.state_dir, id);
}

int os_image_complete_spec(const struct instance_keeper *keeper, const struct effect_start *effect,
                           struct instance_spec *spec, struct err *err)
{
    const struct desired_workload *owner = find_owner(effect);
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;
    int rc;

    if (!keeper->root)
        return err_set(err, ERR_DENIED, "an image needs an agentd that runs as root");
    rc = format_paths(keeper, effect->workload, spec, err);
    if (rc == ERR_NONE)
        rc = list_volumes(owner, image, err);
    os_image_list_mounts(effect->workload, &image->mounts);
    if ((effect->workload->grants & GRANT_TUN) != 0)
        text_put(&image->devices, GRANT_TUN_DEVICE "\n");
    if (rc == ERR_NONE && (image->volumes.failed || image->mounts.failed || image->devices.failed))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = os_neighbours_show(&spec->neighbours, image->details, shim, err);
    if (rc == ERR_NONE)
        rc = os_neighbours_show_program(&spec->neighbours, keeper->config.image_program, shim, err);
    if (rc == ERR_NONE && shim->sandbox.seccomp != NULL) {
        rc = instance_make_image_filter(keeper, image->filter, err);
        shim->sandbox.seccomp = image->filter;
    }
    if (rc == ERR_NONE && shim->sandbox.seccomp != NULL)
        rc = os_neighbours_show_program(&spec->neighbours, image->filter, shim, err);
    if (rc != ERR_NONE)
        return rc;
    if (shim->sandbox.folders[0] != NULL)
        find_folder_user(effect->workload, spec);
    shim->has_id_block = true;
    shim->working_dir = spec->folder;
    shim->sandbox.overlay.volumes = image->volumes.data;
    shim->sandbox.overlay.resets = owner->spec->resets_image_files;
    shim->sandbox.overlay.reset_revision = owner->spec->reset_revision;
    shim->sandbox.overlay.place = image->place[0] != '\0' ? image->place : NULL;
    if (!effect->is_beside_image)
        set_runner(keeper, effect, spec);
    return ERR_NONE;
}

/* ---- its network ---- */

/* The lines of its /etc/hosts besides localhost. */
static void list_hosts(const struct desired_workload *w, uint32_t address, struct text *hosts)
{
    char ip[ADDR_TEXT];

    if (w->container == NULL) {
        text_put(hosts, "%s %s\n", container_format_address(address, ip), name_host(w));
        return;
    }
    for (size_t i = 0; i < text_list_count(w->spec->container->hosts); i++)
        text_put(hosts, "%s\n", w->spec->container->hosts[i]);
    for (size_t i = 0; i < w->container->group_count; i++) {
        const struct desired_container *member = &w->container->group[i];
        uint32_t own = (address & CONTAINER_SUBNET_MASK) + 1 +
                       container_number(container_find_network_owner(member));

        if (!container_reaches(w->container, member))
            continue;
        if ((grants_parse(member->spec->grants) & GRANT_HOST_NETWORK) != 0)
            own = (w->grants & GRANT_HOST_NETWORK) != 0 ? INADDR_LOOPBACK
                                                        : container_find_gateway(address);
        text_put(hosts, "%s", container_format_address(own, ip));
        if (member == w->container && member->spec->domain != NULL) /* for hostname -f */
            text_put(hosts, " %s.%s", name_host(w), member->spec->domain);
        if (member->spec->hostname != NULL)
            text_put(hosts, " %s", member->spec->hostname);
        text_put(hosts, " %s", member->spec->name);
        for (size_t k = 0; k < text_list_count(member->spec->aliases); k++)
            text_put(hosts, " %s", member->spec->aliases[k]);
        text_put(hosts, "\n");
    }
}

static bool names_local_port(const char *text, uint16_t port)
{
    static const char *const hosts[] = {"127.0.0.1:", "localhost:"};

    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        for (const char *at = strstr(text, hosts[i]); at != NULL; at = strstr(at + 1, hosts[i]))
            if (strtoul(at + strlen(hosts[i]), NULL, 10) == port)
                return true;
    return false;
}

/* Whether @w names @port at localhost, and does not have it itself. */
static bool links_locally(const struct desired_workload *w, const struct desired_port *port)
{
    bool is_named = false;

    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].inside == port->port && w->ports[i].udp == port->udp)
            return false;
    for (size_t i = 0; w->command[i] != NULL; i++)
        is_named = is_named || names_local_port(w->command[i], port->port);
    for (size_t i = 0; i < w->env.count; i++)
        is_named = is_named || names_local_port(w->env.pairs[i].value, port->port);
    for (size_t i = 0; i < w->file_count; i++)
        is_named = is_named || names_local_port(w->files[i].text, port->port);
    return is_named;
}

/* "localhost:PORT" is a link to the workload that has this port on all addresses, except in a
 * Compose file (agent/desired/parse/links.c). The policy judges it as any connection to the Pi. */
static void list_links(const struct effect_start *effect, struct text *links)
{
    const struct desired *desired = effect->desired;

    text_put(links, "%s", "");
    for (size_t i = 0; effect->workload->container == NULL && i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        for (size_t k = 0; other->listen == DESIRED_LISTEN_ALL && k < other->port_count; k++) {
            const struct desired_port *port = &other->ports[k];

            if (port->port != 0 && links_locally(effect->workload, port))
                text_put(links, "%s %u\n", port->udp ? "udp" : "tcp", (unsigned)port->port);
        }
    }
}

static void put_list(struct text *text, const char *start, const char *const *words,
                     const char *separator)
{
    size_t count = text_list_count(words);

    text_put(text, "%s", count > 0 ? start : "");
    for (size_t i = 0; i < count; i++)
        text_put(text, "%s%s", words[i], i + 1 < count ? separator : "\n");
}

static void list_settings(const struct kind_container *owner, struct instance_image *image)
{
    put_list(&image->sysctls, "", owner->sysctls, "\n");
    put_list(&image->servers, "", owner->name_servers, "\n");
    put_list(&image->resolver, "search ", owner->search_domains, " ");
    put_list(&image->resolver, "options ", owner->resolver_options, " ");
}

static bool is_shared(const struct desired_container *owner)
{
    for (size_t i = 0; i < owner->group_count; i++)
        if (&owner->group[i] != owner && container_find_network_owner(&owner->group[i]) == owner)
            return true;
    return false;
}

static void list_roles(const struct desired_workload *w, const struct image_network *network,
                       struct instance_spec *spec)
{
    const struct desired_container *owner = network->owner;
    unsigned of_owner = owner != NULL ? grants_parse(owner->spec->grants) : w->grants;
    struct instance_image *image = &spec->image;

    text_put(&image->role, "%s%s%s", network->is_server ? IMAGE_ROLE_SERVER : "",
             grants_manage_network(w) ? IMAGE_ROLE_MANAGED : "",
             grants_confine(w) ? IMAGE_ROLE_CONFINED : "");
    if (network->is_server && (of_owner & GRANT_CAPABILITIES) != 0)
        text_put(&image->role, owner == w->container ? IMAGE_ROLE_RENEWS : IMAGE_ROLE_AWAITS);
    text_put(&image->groups, "%s", "");
    for (size_t i = 0; spec->shim.manages_network && i < spec->shim.group_count; i++)
        text_put(&image->groups, "%" PRIu32 "\n", spec->shim.groups[i]);
}

/* The data folder is the only place to which all its containers can write. */
static int share_resolver(const struct desired_workload *w, const struct image_network *network,
                          struct instance_spec *spec, struct err *err)
{
    bool writes = network->is_server && network->owner == w->container;

    if (network->owner == NULL || !grants_manage_network(w) || !is_shared(network->owner))
        return ERR_NONE;
    add_option(&spec->shim, writes ? "--write-resolver" : "--share-resolver",
               spec->image.resolver_file);
    return os_path_format(spec->image.resolver_file, err, "%s/.resolv.conf.%s", spec->folder,
                          network->owner->spec->name);
}

int os_image_add_host_network(const struct effect_start *effect, uint32_t range,
                              struct instance_spec *spec, struct err *err)
{
    const struct desired_container *container = effect->workload->container;
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;

    list_hosts(effect->workload,
               container != NULL ? container_make_address(range, shim->uid, 1) : INADDR_LOOPBACK,
               &image->hosts);
    if (container != NULL) {
        put_list(&image->resolver, "nameserver ", container->spec->name_servers, "\nnameserver ");
        list_settings(container->spec, image);
    }
    if (image->hosts.failed || image->resolver.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    add_option(shim, "--hosts", image->hosts.data);
    add_option(shim, "--resolver", image->resolver.data);
    add_option(shim, "--name-servers", "pi");
    end_runner(effect->workload, spec);
    return ERR_NONE;
}

int os_image_add_network(const struct instance_keeper *keeper, const struct effect_start *effect,
                         const struct image_network *network, struct instance_spec *spec,
                         struct err *err)
{
    struct instance_image *image = &spec->image;
    struct shim_spec *shim = &spec->shim;
    static const struct kind_container plain;
    const struct kind_container *owner = network->owner != NULL ? network->owner->spec : &plain;
    const char **word = shim->network;

    list_hosts(effect->workload, network->address, &image->hosts);
    list_links(effect, &image->links);
    list_settings(owner, image);
    list_roles(effect->workload, network, spec);
    if (image->hosts.failed || image->links.failed || image->sysctls.failed ||
        image->servers.failed || image->resolver.failed || image->role.failed ||
        image->groups.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (share_resolver(effect->workload, network, spec, err) != ERR_NONE)
        return err->code;
    add_option(shim, "--hosts", image->hosts.data);
    add_option(shim, "--resolver", image->resolver.data);
    end_runner(effect->workload, spec);
    shim->sandbox.own_sysfs = true;
    *word++ = keeper->config.image_program;
    *word++ = "network";
    *word++ = image->networks;
    *word++ = container_format_address(network->address, image->address);
    *word++ = image->hosts.data;
    *word++ = image->links.data;
    *word++ = image->role.data;
    *word++ = container_format_address(network->localhost_is, image->localhost);
    *word++ = image->sysctls.data;
    *word++ = image->groups.data;
    /* The questions of an internal container must not leave through the Pi's name servers. */
    *word = owner->is_internal || image->servers.size > 0 ? image->servers.data : NULL;
    return os_range_make_folder(keeper->config.run_dir, image->networks, err);
}
