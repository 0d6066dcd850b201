#include "agent/sys/os_disk_probe.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define PROBE_FILE "write-probe"
#define BLOCK 4096

/* Columns of a device's file "stat", from 0. */
enum { STAT_READS = 0, STAT_WRITES = 4, STAT_IN_FLIGHT = 8, STAT_DISCARDS = 11, STAT_COLUMNS };

static ssize_t read_block(int fd, char block[BLOCK])
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* so that the read goes to the disk */
    return pread(fd, block, BLOCK, 0);
}

static int try_without_writing(int fd, enum disk_probe probe)
{
    char block[BLOCK];

    if (write(fd, "", 0) != 0 || (probe == DISK_PROBE_READ && read_block(fd, block) < 0))
        return errno;
    return 0;
}

/* The content differs each time, because a worn-out card may accept writes and discard them. */
static int write_block(int fd)
{
    char written[BLOCK] = "", found[BLOCK];

    snprintf(written, sizeof written, "%lld\n", (long long)os_clock_wall_ms());
    if (!os_write_all(fd, written, BLOCK) || fdatasync(fd) != 0)
        return errno;
    errno = EBADMSG;
    if (read_block(fd, found) != BLOCK)
        return errno;
    return memcmp(written, found, BLOCK) == 0 ? 0 : EBADMSG;
}

int os_disk_probe(const char *dir, enum disk_probe probe)
{
    char path[PATH_MAX];
    int result;
    int fd;

    if (os_path_format(path, NULL, "%s/" PROBE_FILE, dir) != ERR_NONE)
        return ENAMETOOLONG;
    fd = probe == DISK_PROBE_TEMPORARY
             ? open(dir, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600)
             : open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NOATIME | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    if ((probe == DISK_PROBE_OPEN || probe == DISK_PROBE_READ) && lseek(fd, 0, SEEK_END) > 0)
        result = try_without_writing(fd, probe);
    else
        result = write_block(fd);
    close(fd);
    return result;
}

const char *os_disk_failure(int result)
{
    switch (result) {
    case EROFS:
        return "has gone read-only";
    case EIO:
    case ENXIO:
    case ENODEV:
        return "fails writes with I/O errors";
    case EUCLEAN:
    case EBADMSG:
        return "returns damaged data";
    default:
        return NULL;
    }
}

static int open_device_counters(uint64_t device)
{
    char path[64];

    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/stat", major(device), minor(device));
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* The kernel writes such a file anew for each read from its start. */
static bool read_counters(int fd, char *text, size_t size)
{
    ssize_t len = fd >= 0 ? pread(fd, text, size - 1, 0) : -1;

    text[len > 0 ? len : 0] = '\0';
    return len > 0;
}

static bool read_columns(int fd, uint64_t columns[STAT_COLUMNS])
{
    char text[512];
    char *at = text;

    if (!read_counters(fd, text, sizeof text))
        return false;
    for (size_t i = 0; i < STAT_COLUMNS; i++)
        columns[i] = strtoull(at, &at, 10);
    return true;
}

struct os_disk_counters os_disk_open_counters(uint64_t device)
{
    return (struct os_disk_counters){.device = open_device_counters(device),
                                     .processes = open("/proc/stat", O_RDONLY | O_CLOEXEC)};
}

bool os_disk_has_requests(uint64_t device, uint64_t *finished)
{
    uint64_t columns[STAT_COLUMNS] = {0};
    int fd = open_device_counters(device);

    (void)read_columns(fd, columns);
    if (fd >= 0)
        close(fd);
    *finished = columns[STAT_READS] + columns[STAT_WRITES] + columns[STAT_DISCARDS];
    return columns[STAT_IN_FLIGHT] > 0;
}

bool os_disk_count_requests(const struct os_disk_counters *counters, uint64_t *reads,
                            uint64_t *writes)
{
    uint64_t columns[STAT_COLUMNS];

    if (!read_columns(counters->device, columns))
        return false;
    *reads = columns[STAT_READS];
    *writes = columns[STAT_WRITES] + columns[STAT_DISCARDS]; /* fstrim keeps a card busy too */
    return *reads > 0 || *writes > 0;                        /* the counting can be switched off */
}

bool os_disk_has_waiters(const struct os_disk_counters *counters)
{
    static const char name[] = "\nprocs_blocked ";
    char text[16384];
    const char *line;

    (void)read_counters(counters->processes, text, sizeof text);
    line = strstr(text, name);
    return line != NULL && line[strlen(name)] != '0';
}
