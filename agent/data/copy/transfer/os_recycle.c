#include "agent/data/copy/transfer/os_recycle.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_copies.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

static bool format_kept(const struct recycling *recycling, const char *database,
                        char path[PATH_MAX])
{
    return os_path_format(path, NULL, "%s/" COPY_RECYCLED "/%016" PRIx64, recycling->dir,
                          hash64_string(database)) == ERR_NONE;
}

static void keep_database(const struct recycling *recycling, const char *files,
                          const char *database)
{
    const char *name;
    int parent = os_tree_open_parent(files, database, &name);
    char kept[PATH_MAX];
    struct stat st;

    if (parent < 0)
        return;
    /* A file with a second name is still a part of another copy. */
    if (os_fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
        st.st_nlink == 1 && format_kept(recycling, database, kept) &&
        os_folder_make_parents(kept, 0700, false, NULL) == ERR_NONE)
        (void)renameat(parent, name, AT_FDCWD, kept);
    close(parent);
}

void os_recycle_keep(void *context, const char *files)
{
    const struct recycling *recycling = context;
    const struct text *all = recycling->databases;

    for (size_t at = 0; at < all->size; at += strlen(all->data + at) + 1)
        keep_database(recycling, files, all->data + at);
}

/* With another time, rsync compares the file by content, and so also repairs any damage. */
static bool use_database(const struct recycling *recycling, const char *files, const char *database)
{
    const struct timespec long_ago[2] = {{0}, {0}};
    char kept[PATH_MAX], path[PATH_MAX];

    return format_kept(recycling, database, kept) && utimensat(AT_FDCWD, kept, long_ago, 0) == 0 &&
           os_path_format(path, NULL, "%s/%s", files, database) == ERR_NONE &&
           os_folder_make_parents(path, 0700, false, NULL) == ERR_NONE && rename(kept, path) == 0;
}

bool os_recycle_use(const struct recycling *recycling, const char *files)
{
    const struct text *all = recycling->databases;
    char kept[PATH_MAX];
    bool has_any = false;

    for (size_t at = 0; at < all->size; at += strlen(all->data + at) + 1)
        if (use_database(recycling, files, all->data + at))
            has_any = true;
    if (os_path_format(kept, NULL, "%s/" COPY_RECYCLED, recycling->dir) == ERR_NONE)
        (void)os_folder_remove(kept, NULL);
    return has_any;
}
