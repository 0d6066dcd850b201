/* What an instance is started with: its user, its folder, its control groups, its privileges. */
#ifndef COVEY_INSTANCE_INSTANCE_SPEC_H
#define COVEY_INSTANCE_INSTANCE_SPEC_H

#include <stdbool.h>

#include "agent/core/effect.h"
#include "agent/desired/hardware/storage.h"
#include "agent/desired/image/container.h"
#include "agent/desired/image/restrictions.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/supervisor/process/os_cgroup.h"
#include "agent/supervisor/process/os_files.h"
#include "agent/supervisor/process/os_neighbours.h"
#include "agent/supervisor/shim/shim.h"

#define INSTANCE_PATH_MAX 4096
#define INSTANCE_PLACE_MAX (sizeof OVERLAY_CONTAINERS "//" + CONTAINER_NAME_MAX)
/* Of a workload that says nothing: bytes of its log, rotated files included; */
#define INSTANCE_LOG_BYTES (16u << 20)
/* processes and threads: no bomb goes further; */
#define INSTANCE_PIDS 1024
/* and rotated files of its log: each has a quarter of the bytes. */
#define INSTANCE_LOG_FILES 3

/* What this node can do to keep workloads in their place. */
struct instance_keeper {
    struct uv_instances_config config;
    struct os_cgroup *cgroup;
    bool root;                       /* only then users, file systems and capabilities */
    char seccomp[INSTANCE_PATH_MAX]; /* the default filter; "": there is none */
    char lacks_limits[ERR_TEXT_MAX], lacks_filter[ERR_TEXT_MAX]; /* what is missing, or "" */
};

struct instance_image { /* the texts that the shim of an image borrows */
    char root[INSTANCE_PATH_MAX], details[INSTANCE_PATH_MAX], filter[INSTANCE_PATH_MAX];
    char place[INSTANCE_PLACE_MAX], pushed[INSTANCE_PATH_MAX];
    char dropped[sizeof "ffffffffffffffff"], ulimits[ULIMITS_MAX * ULIMIT_TEXT_MAX];
    char networks[INSTANCE_PATH_MAX], note[CONTAINER_NOTE_MAX];
    char address[ADDR_TEXT], localhost[ADDR_TEXT];
    char added[sizeof "ffffffffffffffff"], resolver_file[INSTANCE_PATH_MAX], bus[INSTANCE_PATH_MAX];
    char modes[IMAGE_MODES_MAX], added_groups[CONTAINER_GROUPS_MAX * (CONTAINER_NAME_MAX + 1)];
    struct text role, groups, volumes, hosts, links, sysctls, servers, resolver, mounts, devices;
};

struct instance_on_disk {
    char folder[INSTANCE_PATH_MAX], mount_point[INSTANCE_PATH_MAX];
};

struct instance_spec {
    struct shim_spec shim; /* dir and log_dir are filled in by os_shim_start */
    char folder[INSTANCE_PATH_MAX];
    struct instance_on_disk on_disk[SHIM_ON_DISK_MAX];
    char host_folders[HOST_FOLDERS_MAX][1 + HOST_FOLDER_PATH_MAX];
    char note[SHIM_NOTE_MAX];
    struct os_cgroup_place cgroups;
    struct os_neighbours neighbours;
    char build[INSTANCE_PATH_MAX], layer[INSTANCE_PATH_MAX]; /* of a writable build */
    char caches[OVERLAY_PATTERNS_MAX], code[OVERLAY_PATTERNS_MAX];
    char files[INSTANCE_PATH_MAX]; /* CONFIG_DIR */
    char passwd_line[INSTANCE_PATH_MAX], group_line[INSTANCE_MAX];
    struct instance_image image;
    char *tmp_paths; /* PATH, cut into what lies in a private /tmp */
};

/* Finds out what this node can do. What is missing goes to config->report, in sentences. Errors:
 * ERR_NOMEM. */
int instance_keeper_open(const struct uv_instances_config *config, struct instance_keeper *keeper,
                         struct err *err);
void instance_keeper_close(struct instance_keeper *keeper);

/* Makes the filter of system calls for images, unless that is done. Errors: ERR_IO, ERR_LIMIT. */
int instance_make_image_filter(const struct instance_keeper *keeper, char path[INSTANCE_PATH_MAX],
                               struct err *err);

/* Whom an instance of @workload runs as, and its files belong to. Errors: ERR_NOTFOUND, ERR_IO. */
int instance_user(const struct instance_keeper *keeper, const struct desired_workload *workload,
                  struct os_files_owner *owner, struct err *err);

/* In bytes: the workload's own limit, or else the cluster's default on this node; 0: none. */
uint64_t instance_memory_limit(const struct effect_start *effect);

/* Makes its control groups, or sets the limits of those that are there. Errors: ERR_IO. */
int instance_limit(const struct instance_keeper *keeper, const struct effect_start *effect,
                   const char *instance, struct err *err);

/* Fills all but commands, environment and note, and makes the folder. Freed by
 * instance_spec_free, also after an error. Errors: ERR_NOTFOUND (its user), ERR_IO, ERR_LIMIT. */
int instance_spec_make(const struct instance_keeper *keeper, const struct effect_start *effect,
                       struct instance_spec *spec, struct err *err);
void instance_spec_free(struct instance_spec *spec);

#endif
