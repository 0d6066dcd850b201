/* Git never removes the locks of a run that was cut short, removes its temporary files only in a
 * garbage collection two weeks later, and does not sync a folder after renaming a file in it. */
#include "agent/deploy/git/os_git_leftovers.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

/* Paths in a repository; "*" also matches "/". No reference's name may end in ".lock". */
static const char *const leftovers[] = {
    "*.lock",
    "packed-refs.new",
    "gc.pid",
    "shallow_*",
    "objects/*tmp_*",      /* the quarantine of a push; unfinished objects, packs and indexes */
    "objects/pack/.tmp-*", /* of git repack */
    "objects/pack/*.keep", /* protects a pack from garbage collection until its push has ended */
};

static bool is_pack_without_index(const struct tree_entry *entry)
{
    int stem = (int)strlen(entry->name) - (int)strlen(".pack");
    char index[PATH_MAX];

    return fnmatch("objects/pack/*.pack", entry->path, 0) == 0 &&
           os_path_format(index, NULL, "%.*s.idx", stem, entry->name) == ERR_NONE &&
           faccessat(entry->dir, index, F_OK, 0) != 0 && errno == ENOENT;
}

static bool is_leftover(const struct tree_entry *entry)
{
    for (size_t i = 0; i < sizeof leftovers / sizeof leftovers[0]; i++)
        if (fnmatch(leftovers[i], entry->path, 0) == 0)
            return true;
    return is_pack_without_index(entry);
}

static int remove_if_leftover(void *top, const struct tree_entry *entry, struct err *err)
{
    char path[PATH_MAX];

    if (!is_leftover(entry))
        return ERR_NONE;
    if (!S_ISDIR(entry->stat.st_mode))
        (void)unlinkat(entry->dir, entry->name, 0);
    else if (os_path_format(path, err, "%s/%s", (const char *)top, entry->path) == ERR_NONE)
        (void)os_folder_remove(path, NULL);
    return WALK_SKIP;
}

void git_remove_leftovers(const char *path)
{
    (void)os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT, remove_if_leftover,
                              (void *)path, NULL);
}

void git_remove_all_leftovers(const struct git_repo *cluster)
{
    char apps[PATH_MAX];
    glob_t found;

    git_remove_leftovers(cluster->path);
    if (os_path_format(apps, NULL, "%s" GIT_APPS_SUFFIX, cluster->path) != ERR_NONE)
        return;
    (void)os_folder_glob(apps, "*.git", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        git_remove_leftovers(found.gl_pathv[i]);
    globfree(&found);
}

int git_sync_branch(const struct git_repo *repo, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/refs/heads/%s", repo->path, repo->branch);

    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, path, err) : rc;
}
