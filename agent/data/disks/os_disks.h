/* What a node stores about its disks, and what it sees of them.
 *
 *   STATE/data/disks/UUID   "NAME TYPE": this node has had that disk
 *
 * sys/os_data_root.h has the links to the data roots. */
#ifndef COVEY_DISKS_OS_DISKS_H
#define COVEY_DISKS_OS_DISKS_H

#include "agent/data/disks/watch.h"
#include "proto/base/disk_paths.h"
#include "proto/base/err.h"

#define ROOT_NAME_MAX (NODE_NAME_MAX + 18) /* bytes of "WORKLOAD.RANDOM", with its zero */

struct known_disk {
    char uuid[DISK_UUID_MAX], name[NODE_NAME_MAX + 1], type[VALUE_DISK_TYPE_MAX];
};

struct root_link { /* from a workload to its data root */
    char workload[NODE_NAME_MAX + 1], uuid[DISK_UUID_MAX], root[ROOT_NAME_MAX];
};

struct found_root { /* on a disk, whichever node has made it */
    char name[ROOT_NAME_MAX];
    bool has_folder;
};

/* ---- these touch no disk of cluster.yaml ---- */

size_t os_disks_load(const char *state_dir, struct known_disk disks[NODE_DISKS_MAX]);
int os_disks_store(const char *state_dir, const struct known_disk *disk, struct err *err);
void os_disks_forget(const char *state_dir, const struct known_disk *disk);

/* The caller frees *@links. Errors: ERR_NOMEM. */
int os_disks_list_links(const char *state_dir, struct root_link **links, size_t *count);

uint64_t os_disks_find_device(const char *uuid); /* 0: it is not plugged in */

/* Fills in @view but for is_declared. Returns whether the mount is read-only. */
bool os_disks_look(const struct known_disk *disk, struct watch_view *view);

/* The way from the run directory to the data roots on @disk. */
bool os_disks_is_open(const char *run_dir, const struct known_disk *disk);
void os_disks_set_open(const char *run_dir, const struct known_disk *disk, bool is_open);

bool os_disks_can_hold_data(const char *type);

/* ---- this blocks while the disk hangs ---- */

struct disk_findings {
    bool is_writable;
    uint32_t size_mib, free_mib;
    struct found_root *roots; /* malloc; NULL: they were not listed */
    size_t root_count;
};

/* Once it has made the folder for data roots, it reads only what the kernel has cached. */
void os_disks_probe(const struct known_disk *disk, bool lists_roots, struct disk_findings *found);

#endif
