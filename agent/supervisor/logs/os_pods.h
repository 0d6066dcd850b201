/* Reads the logs of k3s pods, which containerd writes to
 * /var/log/pods/NAMESPACE_POD_UID/CONTAINER/0.log. A rotated file is named 0.log.20261223-160000;
 * older ones are compressed and are not read. 1.log is the log after the container's first
 * restart. */
#ifndef COVEY_LOGS_OS_PODS_H
#define COVEY_LOGS_OS_PODS_H

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/supervisor/logs/line.h"
#include "proto/base/err.h"

#define PODS_FOLDER "/var/log/pods"
#define POD_FILES_MAX 64 /* per container: the newest few files of each restart */
/* containerd splits lines into parts of this size. A shorter part is a container's last output,
 * which had no newline. */
#define POD_PART_BYTES 16384

struct pod_file {
    char name[64];
    long restart; /* the restart count: N in N.log */
    uint64_t inode;
    uint64_t size;
};

/* Calls @found with "NAMESPACE_POD_UID/CONTAINER" for each container that has a folder below @pods,
 * until it fails. Errors: ERR_NOMEM, and those of @found. */
int pods_each(const char *pods, int (*found)(void *context, const char *folder, struct err *err),
              void *context, struct err *err);

/* Lists the log files in a container's folder, oldest first. Returns their number. */
size_t pod_files(DIR *dir, struct pod_file files[POD_FILES_MAX]);

/* Returns the time of the file's first line, or 0 if it has none yet. That time distinguishes it
 * from an earlier file with the same inode. */
int64_t pod_file_begin_ms(int fd);

struct pod_line { /* borrows from "2026-12-23T16:00:00.123456789+01:00 stdout F text" */
    int64_t time_ns;
    struct log_frame frame;
};

/* Parses the line from @at to @end, without its newline. False: it is malformed. */
bool pod_line_read(const char *at, const char *end, struct pod_line *line);

/* Returns whether the pod with the folder "NAMESPACE_POD_UID" is called @name or, judging by its
 * name, belongs to a Deployment, StatefulSet, DaemonSet, Job or CronJob called @name. */
bool pod_is_of(const char *folder, const char *name);

#endif
