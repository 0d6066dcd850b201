#include "agent/supervisor/logs/os_pods.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/rfc3339.h"

#define SECONDS 19 /* bytes of "2026-12-23T16:00:00" */

/* ---- pod names ---- */

/* Kubernetes generates name suffixes from these characters: no vowels, and only some digits. */
static size_t random_length(const char *text)
{
    return strspn(text, "bcdfghjklmnpqrstvwxz2456789");
}

/* Returns whether @rest is a suffix that a controller appends: "-7d9f8b6c5-x2x4q" (Deployment),
 * "-x2x4q" (DaemonSet, Job), "-0" (StatefulSet) or "-29034720-x2x4q" (CronJob). */
static bool is_controller_suffix(const char *rest)
{
    size_t len = rest[0] == '-' ? strspn(rest + 1, "0123456789") : 0;

    if (rest[0] != '-')
        return false;
    if (len > 0 && rest[1 + len] == '\0')
        return true;
    if (random_length(rest + 1) == 5 && rest[6] == '\0')
        return true;
    if (len == 0 || rest[1 + len] != '-')
        len = random_length(rest + 1);
    return len > 5 && rest[1 + len] == '-' && random_length(rest + 2 + len) == 5 &&
           rest[7 + len] == '\0';
}

bool pod_is_of(const char *folder, const char *name)
{
    const char *pod = strchr(folder, '_'), *uid = pod != NULL ? strchr(pod + 1, '_') : NULL;
    size_t len = strlen(name);
    char own[256];

    if (uid == NULL || (size_t)(uid - pod) > sizeof own)
        return false;
    snprintf(own, sizeof own, "%.*s", (int)(uid - pod - 1), pod + 1);
    return strncmp(own, name, len) == 0 && (own[len] == '\0' || is_controller_suffix(own + len));
}

int pods_each(const char *pods, int (*found)(void *context, const char *folder, struct err *err),
              void *context, struct err *err)
{
    glob_t all;
    int rc = os_folder_glob(pods, "*_*_*/*", 0, &all, err);

    for (size_t i = 0; rc == ERR_NONE && i < all.gl_pathc; i++)
        rc = found(context, all.gl_pathv[i] + strlen(pods) + 1, err);
    globfree(&all);
    return rc;
}

/* ---- files of a container ---- */

/* Orders by restart, then rotated files by the time in their names, then the current file. */
static int compare_age(const void *a, const void *b)
{
    const struct pod_file *x = a, *y = b;
    const char *rotated_x = strstr(x->name, ".log") + 4, *rotated_y = strstr(y->name, ".log") + 4;

    if (x->restart != y->restart)
        return x->restart < y->restart ? -1 : 1;
    if ((*rotated_x == '\0') != (*rotated_y == '\0'))
        return *rotated_x == '\0' ? 1 : -1;
    return strcmp(rotated_x, rotated_y);
}

size_t pod_files(DIR *dir, struct pod_file files[POD_FILES_MAX])
{
    const struct dirent *entry;
    size_t count = 0;

    while (count < POD_FILES_MAX && (entry = readdir(dir)) != NULL) {
        struct pod_file *file = &files[count];
        size_t len = strlen(entry->d_name);
        struct stat info;
        if (strstr(entry->d_name, ".log") == NULL || len >= sizeof file->name ||
            strcmp(entry->d_name + len - 3, ".gz") == 0 ||
            strcmp(entry->d_name + len - 4, ".tmp") == 0 ||
            os_fstatat(dirfd(dir), entry->d_name, &info, 0) != 0 || !S_ISREG(info.st_mode))
            continue;
        *file = (struct pod_file){.restart = strtol(entry->d_name, NULL, 10),
                                  .inode = info.st_ino,
                                  .size = (uint64_t)info.st_size};
        memcpy(file->name, entry->d_name, len + 1);
        count++;
    }
    qsort(files, count, sizeof files[0], compare_age);
    return count;
}

/* ---- lines ---- */

/* Converts an offset such as "+01:30" to minutes; 0 if it is malformed. */
static int read_zone(const char *at)
{
    for (int i = 1; i < 6; i++)
        if (i == 3 ? at[i] != ':' : at[i] < '0' || at[i] > '9')
            return 0;
    return (*at == '-' ? -1 : 1) *
           (((at[1] - '0') * 10 + at[2] - '0') * 60 + (at[4] - '0') * 10 + at[5] - '0');
}

/* Parses a timestamp with nanoseconds, which rfc3339_parse would drop. Sets *behind to its end. */
static bool read_time(const char *at, const char *end, int64_t *ns, const char **behind)
{
    char stamp[SECONDS + 1];
    int64_t us, unit = 100000000;

    if (end - at < SECONDS + 1)
        return false;
    memcpy(stamp, at, SECONDS);
    stamp[SECONDS] = 'Z';
    if (at[10] != 'T' || !rfc3339_parse(stamp, sizeof stamp, &us))
        return false;
    *ns = us * 1000;
    at += SECONDS;
    if (*at == '.')
        for (at++; at < end && *at >= '0' && *at <= '9'; at++, unit /= 10)
            *ns += (*at - '0') * unit;
    if (at < end && *at == 'Z') {
        *behind = at + 1;
        return true;
    }
    if (end - at < 6 || (*at != '+' && *at != '-'))
        return false;
    *ns -= read_zone(at) * 60000000000;
    *behind = at + 6;
    return true;
}

int64_t pod_file_begin_ms(int fd)
{
    char stamp[sizeof "2026-12-23T16:00:00.123456789+01:00"];
    ssize_t n = pread(fd, stamp, sizeof stamp, 0);
    const char *behind;
    int64_t ns;

    return n > 0 && read_time(stamp, stamp + n, &ns, &behind) ? ns / 1000000 : 0;
}

bool pod_line_read(const char *at, const char *end, struct pod_line *line)
{
    if (!read_time(at, end, &line->time_ns, &at) || end - at < 10 ||
        (strncmp(at, " stdout ", 8) != 0 && strncmp(at, " stderr ", 8) != 0) ||
        (at[8] != 'F' && at[8] != 'P') || at[9] != ' ')
        return false;
    line->frame = (struct log_frame){.time_ms = line->time_ns / 1000000,
                                     .stream = at[4] == 'o' ? LOG_STDOUT : LOG_STDERR,
                                     .part = at[8] == 'P' && end - at - 10 >= POD_PART_BYTES,
                                     .text = at + 10,
                                     .len = (size_t)(end - at - 10)};
    return true;
}
