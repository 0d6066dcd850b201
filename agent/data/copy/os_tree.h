/* Checksums directory trees, and reaches into them without following a link. This blocks. */
#ifndef COVEY_DATA_COPY_OS_TREE_H
#define COVEY_DATA_COPY_OS_TREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "proto/base/err.h"

#define TREE_DIGEST 32
#define TREE_HOLES_MIN (1 << 20) /* bytes */

/* The XOR of a BLAKE2b hash for each entry: of its path, type, permissions, owner and content. It
 * detects damage; it is no defence against somebody who can write the tree. */
struct tree_digest {
    uint8_t bytes[TREE_DIGEST];
};

struct tree_sum {
    struct tree_digest digest;
    uint64_t files; /* entries other than directories */
    uint64_t bytes; /* on the disk */
    uint64_t added; /* of those, in files that are not shared with the previous tree */
};

/* Whether the holes of a file are worth keeping. */
static inline bool tree_is_sparse(const struct stat *st)
{
    return S_ISREG(st->st_mode) && st->st_size - (off_t)st->st_blocks * 512 >= TREE_HOLES_MIN;
}

/* Reads the tree at @path. With @previous (may be NULL), also computes the digest of that tree, and
 * reads the files that both share by hard links only once. If @previous cannot be read, its digest
 * is wrong, but that is no error. Errors: ERR_IO, ERR_LIMIT. */
int os_tree_sum(const char *path, const char *previous, struct tree_sum *sum,
                struct tree_digest *previous_digest, struct err *err);

/* Adds the first @size bytes of the file @fd to @hash. False: errno says why. */
bool os_tree_hash_file(int fd, off_t size, struct tree_digest *hash);

/* Copies the extended attributes user.* between two open files. False: errno says why. */
bool os_tree_copy_attributes(int from, int to);

/* Removes the extended attributes of @fd whose names start with @prefix. Best effort. */
void os_tree_remove_attributes(int fd, const char *prefix);

/* The bytes on the disk of the tree at @path that it does not share with @previous. */
uint64_t os_tree_added(const char *path, const char *previous);

/* Reads the status of @path below the directory @top, and follows no symbolic link in @path. False:
 * there is no such file. */
bool os_tree_stat(const char *top, const char *path, struct stat *info);

/* Likewise opens the directory that holds @path, and sets *@name to the last part of @path. Returns
 * a descriptor for the calls that end in "at", or -1. */
int os_tree_open_parent(const char *top, const char *path, const char **name);

/* Likewise opens a regular file for reading. Returns its descriptor, or -1. */
int os_tree_open(const char *top, const char *path);

/* The same for writing, if the file has no other name. Only root may be able to change @top. */
int os_tree_open_to_patch(const char *top, const char *path);

#endif
