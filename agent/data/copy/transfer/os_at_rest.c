#include "agent/data/copy/transfer/os_at_rest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_fingerprint.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define CHUNK ((size_t)256 << 10)
#define PAUSE_MS 2
#define WAL_VERSION 2
#define VERSION_OFFSET 18
#define COUNTER_OFFSET 24
#define RESERVED_BYTE 0x40000001 /* a transaction that will write has a lock on this */
#define SHARED_FIRST 0x40000002  /* it changes the file only under a write lock on these */
#define SHARED_SIZE 510
#define CLOCK_TICK_NS 20000000 /* two writes within this time may leave the same file time */

struct look {
    struct stat stat;
    uint8_t header[COUNTER_OFFSET + 4];
    bool has_wal;
    bool is_at_rest; /* the file alone is a consistent database */
};

static bool is_write_locked(int fd, off_t start, off_t length)
{
    struct flock lock = {
        .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = start, .l_len = length};

    return fcntl(fd, F_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

static int open_beside(const struct tree_entry *entry, const char *suffix)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
    char name[PATH_MAX];
    int fd;

    snprintf(name, sizeof name, "%.*s%s", NAME_MAX, entry->name, suffix);
    fd = openat(entry->dir, name, flags | O_NOATIME);
    return fd < 0 && errno == EPERM ? openat(entry->dir, name, flags) : fd;
}

/* A journal that is not in use is missing, empty, or begins with zeros. */
static bool has_hot_journal(const struct tree_entry *entry, int fd)
{
    int journal = open_beside(entry, "-journal");
    uint8_t first = 0;

    if (journal < 0)
        return false;
    if (pread(journal, &first, 1, 0) != 1)
        first = 0;
    close(journal);
    return first != 0 && !is_write_locked(fd, RESERVED_BYTE, 1);
}

static bool has_wal(const struct tree_entry *entry)
{
    int log = open_beside(entry, "-wal");

    if (log >= 0)
        close(log);
    return log >= 0;
}

/* In WAL mode a commit need not raise the counter, so only the time shows a change. */
static bool may_hide_change(const struct look *look)
{
    int64_t age_ns = os_clock_wall_ms() * 1000000 - fingerprint_nanoseconds(look->stat.st_ctim);

    return look->header[VERSION_OFFSET] == WAL_VERSION && age_ns > -CLOCK_TICK_NS &&
           age_ns < CLOCK_TICK_NS;
}

/* The lock is tested on both sides of the counter, so that no commit is half done in between. */
static bool take_look(const struct tree_entry *entry, int fd, struct look *look)
{
    bool was_locked = is_write_locked(fd, SHARED_FIRST, SHARED_SIZE);

    memset(look->header, 0, sizeof look->header);
    if (pread(fd, look->header, sizeof look->header, 0) < 0 || os_fstat(fd, &look->stat) != 0)
        return false;
    look->has_wal = has_wal(entry);
    look->is_at_rest = !was_locked && !look->has_wal && !has_hot_journal(entry, fd) &&
                       !may_hide_change(look) && !is_write_locked(fd, SHARED_FIRST, SHARED_SIZE);
    return true;
}

static bool is_same_version(const struct look *a, const struct look *b)
{
    return memcmp(a->header, b->header, sizeof a->header) == 0 &&
           a->stat.st_size == b->stat.st_size &&
           fingerprint_nanoseconds(a->stat.st_ctim) == fingerprint_nanoseconds(b->stat.st_ctim);
}

/* Gives up at the first chunk after a change, so that a busy database costs little. */
static enum at_rest_result copy_version(const struct tree_entry *entry, int from, int to,
                                        const struct look *version)
{
    static uint8_t chunk[CHUNK];
    struct look now;

    if (lseek(from, 0, SEEK_SET) != 0 || lseek(to, 0, SEEK_SET) != 0)
        return AT_REST_FAILED;
    for (off_t at = 0; at < version->stat.st_size; at += (off_t)CHUNK) {
        ssize_t size = os_read_all(from, chunk, CHUNK);

        if (size < 0 || !take_look(entry, from, &now))
            return AT_REST_FAILED;
        if (!now.is_at_rest || !is_same_version(version, &now))
            return AT_REST_NEVER;
        if (!os_write_all(to, chunk, (size_t)size))
            return AT_REST_FAILED;
    }
    return ftruncate(to, version->stat.st_size) == 0 ? AT_REST_COPIED : AT_REST_FAILED;
}

static enum at_rest_result await_rest(const struct tree_entry *entry, int from, int to,
                                      struct stat *status)
{
    mono_t end = mono_add(os_clock_now(), AT_REST_WAIT_MS);
    enum at_rest_result result = AT_REST_NEVER;
    struct look first, look;

    if (!take_look(entry, from, &first))
        return AT_REST_FAILED;
    if (!S_ISREG(first.stat.st_mode))
        return AT_REST_NEEDS_SQLITE;
    for (look = first; !look.has_wal;) {
        if (look.is_at_rest)
            result = copy_version(entry, from, to, &look);
        if (result == AT_REST_COPIED)
            *status = look.stat;
        if (result != AT_REST_NEVER)
            return result;
        os_clock_sleep(PAUSE_MS);
        if (!take_look(entry, from, &look))
            return AT_REST_FAILED;
        if (mono_reached(os_clock_now(), end))
            return is_same_version(&first, &look) ? AT_REST_NEEDS_SQLITE : AT_REST_NEVER;
    }
    return AT_REST_NEEDS_SQLITE;
}

enum at_rest_result os_at_rest_copy(const struct tree_entry *entry, const char *target,
                                    struct stat *status)
{
    int from = open_beside(entry, ""), to, errnum;
    enum at_rest_result result = AT_REST_FAILED;

    if (from < 0)
        return AT_REST_NEEDS_SQLITE;
    to = open(target, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (to >= 0)
        result = await_rest(entry, from, to, status);
    errnum = errno;
    if (to >= 0)
        close(to);
    close(from);
    if (result != AT_REST_COPIED)
        (void)unlink(target);
    errno = errnum;
    return result;
}
