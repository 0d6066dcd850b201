/* Finds a workload's *data root*: the directory that has its instances/ and data/. That is the
 * state directory, or one on a disk:
 *
 *   STATE/disks/WORKLOAD   ->  RUN/disks/UUID/WORKLOAD.RANDOM
 *   RUN/disks/UUID         ->  /media/covey/NAME/covey-data, only while that disk works
 *
 * So a path on a disk that does not work leads nowhere, and nothing can be created below it. Only
 * os_data_glob and os_data_check touch a disk. docs/design/disks.md */
#ifndef COVEY_SYS_HARDWARE_OS_DATA_ROOT_H
#define COVEY_SYS_HARDWARE_OS_DATA_ROOT_H

#include <glob.h>

#include "agent/sys/os_file.h"
#include "proto/base/disk_paths.h"

#define DATA_ROOT_LINKS "disks"         /* in the state directory, and in the run directory */
#define DATA_NEXT_LINK "data/next-root" /* to the root of the names with DATA_NEXT_PREFIX */

bool os_data_is_on_disk(const char *state_dir, const char *name);

/* Errors of these two: ERR_LIMIT. */
int os_data_root(char root[PATH_MAX], struct err *err, const char *state_dir, const char *name);
/* Formats "instances/NAME…" or "data/AREA/NAME…", and puts the root of NAME before it. */
int os_data_path(char path[PATH_MAX], struct err *err, const char *state_dir, const char *format,
                 ...) __attribute__((format(printf, 4, 5)));

/* Errors: ERR_IO, if the root of @name is on a disk that does not work. */
int os_data_check(const char *state_dir, const char *name, struct err *err);

/* As os_folder_glob, for a @pattern of those forms, in all roots. */
int os_data_glob(const char *state_dir, const char *pattern, int flags, glob_t *found,
                 struct err *err);

/* A workload sees its folder at STATE/instances/NAME wherever that is. These turn that @home into
 * the folder's path through its data root, and back. Errors: ERR_LIMIT. */
int os_data_find_folder(const char *home, char folder[PATH_MAX], struct err *err);
int os_data_find_home(const char *folder, char home[PATH_MAX], struct err *err);

/* A @path that the functions above have made, without its root. */
const char *os_data_relative(const char *state_dir, const char *path);

#endif
