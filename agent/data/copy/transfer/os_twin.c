#include "agent/data/copy/transfer/os_twin.h"

#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_tree.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define CHUNK ((size_t)128 << 10)
#define BLOCK 4096

static bool patch_blocks(int from, int to, off_t size)
{
    static uint8_t wanted[CHUNK], found[CHUNK];
    ssize_t length;

    if (ftruncate(to, size) != 0)
        return false;
    for (off_t at = 0; at < size; at += length) {
        length = pread(from, wanted, CHUNK, at);
        if (length <= 0 || pread(to, found, (size_t)length, at) != length)
            return false;
        for (ssize_t i = 0; i < length; i += BLOCK) {
            size_t part = length - i < BLOCK ? (size_t)(length - i) : BLOCK;

            if (memcmp(wanted + i, found + i, part) != 0 &&
                pwrite(to, wanted + i, part, at + i) != (ssize_t)part)
                return false;
        }
    }
    return true;
}

/* The round has not yet been checked for room, so this leaves as much free as it takes. */
static bool has_room(const char *target, int to, const struct stat *wanted)
{
    uint64_t size, usable;
    struct stat found;

    if (os_fstat(to, &found) != 0 || os_folder_space(target, &size, &usable, NULL) != ERR_NONE)
        return false;
    return wanted->st_blocks <= found.st_blocks ||
           (uint64_t)(wanted->st_blocks - found.st_blocks) * 512 <= usable / 2;
}

/* rsync turns runs of zeros into holes, so it gets the sparse files. */
bool os_twin_patch(const char *twin, const char *target, const char *path)
{
    int from = os_tree_open(twin, path), to = os_tree_open_to_patch(target, path);
    struct stat st;
    bool is_patched = from >= 0 && to >= 0 && os_fstat(from, &st) == 0 && !tree_is_sparse(&st) &&
                      has_room(target, to, &st) && patch_blocks(from, to, st.st_size) &&
                      futimens(to, (struct timespec[]){st.st_mtim, st.st_mtim}) == 0;

    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return is_patched;
}
