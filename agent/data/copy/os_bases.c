#include "agent/data/copy/os_bases.h"

#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_tree.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define BASE_MIN_BYTES (64 << 10)
#define BASES_PATH "data/snapshots/%s/current/" BASES_FOLDER

/* The stage takes a file's time as a mark that it need not be compared, so that is reset. */
bool os_bases_link(const char *bases, const char *path, const struct stat *st, int dir,
                   const char *name)
{
    const struct timespec long_ago[2] = {{0}, {0}};
    char base[PATH_MAX];
    struct stat found;
    bool is_linked = false;
    int fd;

    if (bases == NULL || st->st_size < BASE_MIN_BYTES ||
        os_path_format(base, NULL, "%s/%s", bases, path) != ERR_NONE ||
        os_folder_make_parents(base, 0700, false, NULL) != ERR_NONE)
        return false;
    fd = open(base, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return false;
    if (os_fstat(fd, &found) == 0 && found.st_nlink == 1 && futimens(fd, long_ago) == 0) {
        os_tree_remove_attributes(fd, "user.");
        is_linked = linkat(AT_FDCWD, base, dir, name, 0) == 0;
    }
    close(fd);
    return is_linked;
}

bool os_bases_have(const char *state_dir, const char *instance, const char *path, off_t size)
{
    char root[PATH_MAX], base[PATH_MAX];
    struct stat st;

    return os_data_root(root, NULL, state_dir, instance) == ERR_NONE &&
           os_path_format(base, NULL, "%s/" BASES_PATH "/%s", root, instance, path) == ERR_NONE &&
           os_stat(base, &st) == 0 && st.st_size == size;
}

struct pruning {
    char bases[PATH_MAX], folder[PATH_MAX];
};

static int prune_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct pruning *pruning = context;
    char path[PATH_MAX];
    struct stat original;

    (void)err;
    if (os_tree_stat(pruning->folder, entry->path, &original) &&
        (original.st_mode & S_IFMT) == (entry->stat.st_mode & S_IFMT))
        return ERR_NONE;
    if (unlinkat(entry->dir, entry->name, 0) != 0 &&
        os_path_format(path, NULL, "%s/%s", pruning->bases, entry->path) == ERR_NONE)
        (void)os_folder_remove(path, NULL); /* a directory */
    return WALK_SKIP;
}

void os_bases_prune(const char *state_dir, const char *instance)
{
    struct pruning pruning;
    char root[PATH_MAX];

    if (os_data_root(root, NULL, state_dir, instance) == ERR_NONE &&
        os_path_format(pruning.bases, NULL, "%s/" BASES_PATH, root, instance) == ERR_NONE &&
        os_path_format(pruning.folder, NULL, "%s/instances/%s", root, instance) == ERR_NONE)
        (void)os_folder_walk_path(pruning.bases, WALK_LENIENT, prune_entry, &pruning, NULL);
}

void os_bases_sweep(const char *state_dir)
{
    glob_t found;

    (void)os_data_glob(state_dir, "data/snapshots/*", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        os_bases_prune(state_dir, strrchr(found.gl_pathv[i], '/') + 1);
    globfree(&found);
}
