#include "agent/data/copy/os_fingerprint.h"

#include <errno.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"
#include "proto/base/id.h"

bool fingerprint_ignores(const struct tree_entry *entry)
{
    return S_ISREG(entry->stat.st_mode) &&
           (text_ends_with(entry->name, "-shm") ||
            (text_ends_with(entry->name, "-wal") && entry->stat.st_size == 0));
}

/* No program can set the time of a file's last change of status, so that shows every write. But
 * SQLite changes it for its log when root opens a database, and for a directory by a lock file. */
uint64_t fingerprint_add(uint64_t fingerprint, const struct tree_entry *entry)
{
    const struct stat *st = &entry->stat;
    uint64_t hash = hash64_mix(hash64_string(entry->path), st->st_mode);

    if (fingerprint_ignores(entry))
        return fingerprint;
    if (!S_ISDIR(st->st_mode)) {
        hash = hash64_mix(hash, (uint64_t)st->st_size);
        hash = hash64_mix(hash, (uint64_t)st->st_mtim.tv_sec);
        hash = hash64_mix(hash, (uint64_t)st->st_mtim.tv_nsec);
    }
    if (!S_ISDIR(st->st_mode) && !text_ends_with(entry->name, "-wal"))
        hash = hash64_mix(hash, (uint64_t)fingerprint_nanoseconds(st->st_ctim));
    /* It stays odd, and within what copy_read_number reads. */
    return (fingerprint + (hash << 1)) & INT64_MAX;
}

struct scan {
    struct layer_caches caches;
    uint64_t fingerprint;
};

static int add_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct scan *scan = context;

    (void)err;
    if (os_layer_is_cache(&scan->caches, entry->path) || os_layer_is_whiteout(&entry->stat))
        return WALK_SKIP;
    scan->fingerprint = fingerprint_add(scan->fingerprint, entry);
    return ERR_NONE;
}

int os_fingerprint_read(const char *path, uint64_t *fingerprint, struct err *err)
{
    struct scan scan = {.fingerprint = FINGERPRINT_EMPTY};
    int top = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc;

    if (top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    os_layer_read_caches(top, &scan.caches);
    rc = os_folder_walk(top, 0, add_entry, &scan, err);
    close(top);
    *fingerprint = scan.fingerprint;
    return rc;
}
