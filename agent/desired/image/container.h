/* spec.container, by which several images run on one data folder (docs/design/images.md). */
#ifndef COVEY_DESIRED_IMAGE_CONTAINER_H
#define COVEY_DESIRED_IMAGE_CONTAINER_H

#include "agent/desired/yaml/schema.h"
#include "proto/base/text.h"

#define CONTAINERS_MAX 32        /* of one data folder */
#define CONTAINER_NAME_MAX 63    /* bytes of a name or an alias */
#define CONTAINER_ALIASES_MAX 16 /* and entries of its hosts */
#define CONTAINER_MOUNTS_MAX 32  /* of one container */
#define CONTAINER_PATH_MAX 200   /* bytes of either path of a mount */

/* Folders of the data folder, with the sources of three types of mounts. */
#define CONTAINER_VOLUMES "volumes"
#define CONTAINER_PROJECT "project"
#define CONTAINER_LAYERS "containers"
/* On a host with Docker, a clone usually belongs to this user, and many images expect that. */
#define CONTAINER_FIRST_USER 1000

enum container_mount_type {
    CONTAINER_MOUNT_VOLUME,
    CONTAINER_MOUNT_PROJECT,
    CONTAINER_MOUNT_FILE,
    CONTAINER_MOUNT_TMPFS,
    CONTAINER_MOUNT_IMAGE,
    CONTAINER_MOUNT_FOLDER, /* its source lacks the first slash; hardware/storage.h has the rest */
    CONTAINER_MOUNT_HOST,   /* likewise; it is one of spec.grants */
    CONTAINER_MOUNT_LAYER,  /* a folder that a container has written outside its mounts */
};

extern const char *const container_mount_types[]; /* their names; the list ends with NULL */

struct kind_mount {
    uint32_t type; /* enum container_mount_type */
    const char *path, *source;
    const char *revision; /* not NULL: the source has pushed files */
    bool is_read_only;
    const char *options; /* of a tmpfs, for tmpfs_options_parse; or NULL */
    const char *subpath; /* the folder of its volume that it shows; NULL: all of it */
    bool has_no_copy;    /* the image does not fill its volume */
    const char *origin;  /* the pushed folder that fills its source; NULL: that of the same path */
};

/* The folder of the data folder that has the sources of @type, or NULL if they are elsewhere. */
const char *container_mount_folder(uint32_t type);

/* The parts of the image's command that run, where the workload has none of its own. */
enum container_image_command {
    IMAGE_COMMAND_WHOLE,
    IMAGE_COMMAND_ENTRYPOINT,
    IMAGE_COMMAND_CMD,
};

#define CONTAINER_GROUPS_MAX 16

struct kind_container {
    const char *name, *hostname, *source, *revision;
    const char *const *aliases, *const *hosts;
    struct schema_list mounts; /* struct kind_mount */
    bool runs_once;
    const char *const *stops_before;
    bool has_read_only_root;
    const char *const *dropped_capabilities, *const *ulimits;
    const char *network_of;
    const char *const *networks, *const *external_networks, *const *sysctls, *const *grants;
    bool is_internal;
    const char *const *name_servers, *const *search_domains, *const *resolver_options;
    bool has_init, has_terminal, has_open_input;
    const char *const *groups;
    const char *domain, *umask;
    uint32_t image_command; /* enum container_image_command */
};

extern const struct schema_table kind_container_table;
extern const struct schema_format format_container_name, format_mount_path, format_mount_source,
    format_hosts_entry;

/* A mount as a line of text, in which agentd passes it to other programs. */
#define CONTAINER_MOUNT_LINE_MAX (3 * CONTAINER_PATH_MAX + 32)
void container_mount_format(const struct kind_mount *mount, struct text *lines);

/* Reads the line at *@rest into @mount, which borrows from @line, and moves on. False: there is
 * none. Of a revision, it keeps only whether there is one. A subpath becomes a part of the source.
 */
bool container_mount_next(const char **rest, char line[CONTAINER_MOUNT_LINE_MAX],
                          struct kind_mount *mount);

/* A container as all workloads of its data folder know it. */
struct desired_container {
    const struct kind_container *spec;
    const char *server;                    /* the workload that keeps it running */
    const struct desired_container *group; /* those of the folder by name, with this one */
    size_t group_count;
};

/* Its place in the group, which decides its address. */
static inline uint32_t container_number(const struct desired_container *container)
{
    return (uint32_t)(container - container->group);
}

#endif
