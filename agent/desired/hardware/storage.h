/* The disks of cluster.yaml, and what a workload has outside the SD card: its data folder on a disk
 * (spec.disk), and host folders, which exist without it (spec.folders). docs/design/disks.md */
#ifndef COVEY_DESIRED_HARDWARE_STORAGE_H
#define COVEY_DESIRED_HARDWARE_STORAGE_H

#include "agent/desired/desired.h"
#include "agent/desired/yaml/schema.h"

#define DISKS_MAX 256            /* of a cluster */
#define HOST_FOLDERS_MAX 8       /* of a workload */
#define HOST_FOLDER_PATH_MAX 201 /* bytes, terminating zero included */

/* An entry of spec.folders: "PATH[:INSIDE][:rw][:offsite]". */
struct host_folder {
    char path[HOST_FOLDER_PATH_MAX];
    char inside[HOST_FOLDER_PATH_MAX]; /* what the app calls it; by default the same */
    char disk[NODE_NAME_MAX + 1];      /* of cluster.yaml, on which it lies; or "" */
    bool is_writable;
    bool is_backed_up; /* off-site */
};

struct desired_storage {
    const char *disk; /* for its data; NULL: that is on the card */
    /* What the owner of its data folder was given, and what this workload sees of that. */
    const struct host_folder *granted, *folders;
    size_t granted_count, folder_count;
};

extern const struct schema_format format_host_folder, format_disk_uuid;

/* False: @text is malformed, or names a folder of the system or of Covey's own. */
bool host_folder_parse(const char *text, struct host_folder *folder);

/* Sets @folder to what the app calls @name, as a part of the innermost of the @count folders in
 * @granted that has it. False: none has it. */
bool host_folder_find(const struct host_folder *granted, size_t count, const char *name,
                      struct host_folder *folder);

/* All zero if @w, which may be NULL, has nothing outside the card. */
struct desired_storage storage_of(const struct desired_workload *w);

/* The UUIDs by name. @desired may be NULL. */
struct desired_map storage_list_disks(const struct desired *desired);

#endif
