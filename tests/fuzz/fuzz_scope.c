/* The list of changed paths, as the sender of a round gives it to the other node. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_scope.h"
#include "agent/sys/os_file.h"
#include "tests/fuzz/fuzz.h"

/* /proc/self has directories, files, and links that lead out of it, and nobody can change it. */
#define TOP "/proc/self"

static int check_entry(void *device, const struct tree_entry *entry, uint64_t changed_at,
                       struct err *err)
{
    struct stat dir;

    (void)changed_at;
    (void)err;
    if (os_fstat(entry->dir, &dir) != 0 || dir.st_dev != *(dev_t *)device ||
        strchr(entry->name, '/') != NULL || strcmp(entry->name, "..") == 0)
        abort();
    return ERR_NONE;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int top = open(TOP, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct text paths = {0};
    struct stat st;
    struct err err;

    if (top < 0 || os_fstat(top, &st) != 0 || !text_append(&paths, data, size) ||
        !text_append(&paths, "", 1))
        abort();
    (void)os_scope_walk(top, &paths, check_entry, &st.st_dev, &err);
    text_free(&paths);
    close(top);
    return 0;
}
