#include "agent/data/copy/os_tree.h"

#include <errno.h>
#include <linux/limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/bytes.h"
#include "proto/wire/keys.h"

#define ATTRIBUTE_NAMES_MAX 4096
#define BLOCK 65536
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

_Static_assert(TREE_DIGEST == KEYS_DERIVED, "a digest is made of keys_derive's hashes");

struct summing {
    int other;        /* the top of the other tree, or -1 */
    bool skip_shared; /* their hashes are known already */
    struct tree_sum sum;
    struct tree_digest shared;
    uint8_t block[PATH_MAX + 32]; /* what describes an entry */
};

static void hash_more(struct tree_digest *hash, const void *bytes, size_t size)
{
    struct tree_digest before = *hash;

    keys_derive(before.bytes, "covey copy 1", bytes, size, hash->bytes);
}

static void add_hash(struct tree_digest *digest, const struct tree_digest *hash)
{
    for (size_t i = 0; i < TREE_DIGEST; i++)
        digest->bytes[i] ^= hash->bytes[i];
}

/* Blocks of zeros are left out, so the hash does not depend on where a file has holes. */
bool os_tree_hash_file(int fd, off_t size, struct tree_digest *hash)
{
    uint8_t block[8 + BLOCK]; /* an offset, and the bytes there */
    uint8_t *data = block + 8;
    ssize_t n = BLOCK;

    for (off_t at = 0; n == BLOCK; at += BLOCK) {
        at = lseek(fd, at, SEEK_DATA);
        if (at < 0)
            return errno == ENXIO;
        at -= at % BLOCK;
        if (at >= size)
            break;
        n = lseek(fd, at, SEEK_SET) == at
                ? os_read_all(fd, data, size - at < BLOCK ? (size_t)(size - at) : BLOCK)
                : -1;
        put_uint(block, (uint64_t)at, 8);
        if (n > 0 && (data[0] != 0 || memcmp(data, data + 1, (size_t)n - 1) != 0))
            hash_more(hash, block, 8 + (size_t)n);
    }
    return n >= 0;
}

static int hash_file(const struct tree_entry *entry, struct tree_digest *hash, struct err *err)
{
    int fd = openat(entry->dir, entry->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOATIME);
    int rc = fd >= 0 && os_tree_hash_file(fd, entry->stat.st_size, hash)
                 ? ERR_NONE
                 : err_errno(err, ERR_IO, errno, "read %.200s", entry->path);

    if (fd >= 0)
        close(fd);
    return rc;
}

static int hash_entry(struct summing *s, const struct tree_entry *entry, struct tree_digest *hash,
                      struct err *err)
{
    const struct stat *st = &entry->stat;
    uint8_t *at = put_uint(s->block, st->st_mode, 4);
    ssize_t n;

    at = put_uint(at, st->st_uid, 4);
    at = put_uint(at, st->st_gid, 4);
    at = put_uint(at, S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0, 8);
    at = put_bytes(at, entry->path, strlen(entry->path));
    hash_more(hash, s->block, (size_t)(at - s->block));
    if (S_ISREG(st->st_mode))
        return hash_file(entry, hash, err);
    if (!S_ISLNK(st->st_mode))
        return ERR_NONE;
    n = readlinkat(entry->dir, entry->name, (char *)s->block, sizeof s->block);
    if (n < 0)
        return err_errno(err, ERR_IO, errno, "read the link %.200s", entry->path);
    hash_more(hash, s->block, (size_t)n);
    return ERR_NONE;
}

static bool is_shared(int other_top, const struct tree_entry *entry)
{
    struct stat other;

    return other_top >= 0 && S_ISREG(entry->stat.st_mode) && entry->stat.st_nlink > 1 &&
           os_fstatat(other_top, entry->path, &other, AT_SYMLINK_NOFOLLOW) == 0 &&
           other.st_ino == entry->stat.st_ino;
}

struct adding {
    int other;
    uint64_t bytes;
};

static int add_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct adding *adding = context;

    (void)err;
    if (!is_shared(adding->other, entry))
        adding->bytes += (uint64_t)entry->stat.st_blocks * 512;
    return ERR_NONE;
}

uint64_t os_tree_added(const char *path, const char *previous)
{
    struct adding adding = {.other = open(previous, OPEN_DIRECTORY)};

    (void)os_folder_walk_path(path, WALK_LENIENT, add_entry, &adding, NULL);
    if (adding.other >= 0)
        close(adding.other);
    return adding.bytes;
}

static int sum_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct summing *s = context;
    const struct stat *st = &entry->stat;
    uint64_t bytes = (uint64_t)st->st_blocks * 512;
    struct tree_digest hash = {{0}};
    bool shared = is_shared(s->other, entry);
    int rc = shared && s->skip_shared ? ERR_NONE : hash_entry(s, entry, &hash, err);

    add_hash(&s->sum.digest, &hash);
    s->sum.files += !S_ISDIR(st->st_mode);
    s->sum.bytes += bytes;
    if (shared)
        add_hash(&s->shared, &hash);
    else
        s->sum.added += S_ISDIR(st->st_mode) || st->st_nlink == 0 ? bytes : bytes / st->st_nlink;
    return rc;
}

int os_tree_sum(const char *path, const char *previous, struct tree_sum *sum,
                struct tree_digest *previous_digest, struct err *err)
{
    int top = open(path, OPEN_DIRECTORY);
    struct summing s = {.other = -1};
    int other, rc;

    if (top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    s.other = other = previous != NULL ? open(previous, OPEN_DIRECTORY) : -1;
    rc = os_folder_walk(top, 0, sum_entry, &s, err);
    *sum = s.sum;
    if (previous != NULL)
        memset(previous_digest, 0xff, sizeof *previous_digest);
    if (other >= 0) {
        s.other = top;
        s.skip_shared = true;
        s.sum.digest = s.shared;
        if (rc == ERR_NONE && os_folder_walk(other, 0, sum_entry, &s, NULL) == ERR_NONE)
            *previous_digest = s.sum.digest;
        close(other);
    }
    close(top);
    return rc;
}

/* Returns an O_PATH descriptor, or -1. */
static int resolve(const char *top, const char *path)
{
    int at = open(top, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    char name[NAME_MAX + 1];

    while (at >= 0 && *path != '\0') {
        int len = (int)strcspn(path, "/"), parent = at;

        snprintf(name, sizeof name, "%.*s", len, path);
        at = len <= NAME_MAX ? openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
        close(parent);
        path += len + (path[len] != '\0');
    }
    return at;
}

int os_tree_open_to_patch(const char *top, const char *path)
{
    const char *name;
    int parent = os_tree_open_parent(top, path, &name), fd = -1;
    struct stat st;

    if (parent < 0)
        return -1;
    if (os_fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
        st.st_nlink == 1)
        fd = openat(parent, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    close(parent);
    return fd;
}

bool os_tree_stat(const char *top, const char *path, struct stat *info)
{
    int at = resolve(top, path);
    bool exists = at >= 0 && os_fstat(at, info) == 0;

    if (at >= 0)
        close(at);
    return exists;
}

int os_tree_open_parent(const char *top, const char *path, const char **name)
{
    const char *slash = strrchr(path, '/');
    char parent[PATH_MAX];

    *name = slash != NULL ? slash + 1 : path;
    snprintf(parent, sizeof parent, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    return resolve(top, parent);
}

int os_tree_open(const char *top, const char *path)
{
    int at = resolve(top, path), fd = -1;
    char resolved[32];
    struct stat info;

    if (at < 0)
        return -1;
    snprintf(resolved, sizeof resolved, "/proc/self/fd/%d", at);
    if (os_fstat(at, &info) == 0 && S_ISREG(info.st_mode))
        fd = open(resolved, O_RDONLY | O_CLOEXEC);
    close(at);
    return fd;
}

bool os_tree_copy_attributes(int from, int to)
{
    static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    ssize_t length = flistxattr(from, names, sizeof names);

    for (const char *name = names; length > 0 && name < names + length; name += strlen(name) + 1) {
        ssize_t size = strncmp(name, "user.", strlen("user.")) == 0
                           ? fgetxattr(from, name, value, sizeof value)
                           : -1;

        if (size >= 0 && fsetxattr(to, name, value, (size_t)size, 0) != 0)
            return false;
    }
    return true;
}

void os_tree_remove_attributes(int fd, const char *prefix)
{
    char names[ATTRIBUTE_NAMES_MAX];
    ssize_t size = flistxattr(fd, names, sizeof names);

    for (const char *name = names; size > 0 && name < names + size; name += strlen(name) + 1)
        if (strncmp(name, prefix, strlen(prefix)) == 0)
            (void)fremovexattr(fd, name);
}
