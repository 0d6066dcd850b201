#include "agent/data/folders/os_unlinked.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/text.h"

struct search {
    char folder[PATH_MAX]; /* without symbolic links, as the kernel prints paths */
    char descriptors[32];  /* /proc/PID/fd of the current process */
    tree_visitor *visit;
    void *context;
    int visit_rc;
    ino_t known[UNLINKED_KNOWN_MAX];
    size_t known_count;
};

/* False: it has been noted before. The workers of a server often share their descriptors. */
static bool note_inode(struct search *search, ino_t inode)
{
    for (size_t i = 0; i < search->known_count; i++)
        if (search->known[i] == inode)
            return false;
    if (search->known_count < UNLINKED_KNOWN_MAX)
        search->known[search->known_count++] = inode;
    return true;
}

static int visit_descriptor(void *context, const struct tree_entry *entry, struct err *err)
{
    struct search *search = context;
    size_t len = strlen(search->folder);
    char target[PATH_MAX] = "", link[PATH_MAX];
    struct tree_entry file = {.dir = -1, .name = "", .path = target + len + 1};

    /* The path comes first, because the status of a file on a dead network disk would hang. */
    if (readlinkat(entry->dir, entry->name, target, sizeof target - 1) < 0 ||
        !text_starts_with(target, search->folder) || target[len] != '/')
        return ERR_NONE;
    if (os_path_format(link, NULL, "%s/%s", search->descriptors, entry->name) != ERR_NONE ||
        os_stat(link, &file.stat) != 0)
        return ERR_NONE;
    if (file.stat.st_nlink == 0 && note_inode(search, file.stat.st_ino))
        search->visit_rc = search->visit(search->context, &file, err);
    return search->visit_rc;
}

static int visit_process(void *context, const struct tree_entry *entry, struct err *err)
{
    struct search *search = context;

    if (!isdigit((unsigned char)entry->name[0]))
        return WALK_SKIP;
    snprintf(search->descriptors, sizeof search->descriptors, "/proc/%.20s/fd", entry->name);
    /* The process may have ended. */
    (void)os_folder_walk_path(search->descriptors, WALK_LENIENT, visit_descriptor, search, err);
    return search->visit_rc == ERR_NONE ? WALK_SKIP : WALK_STOP;
}

int os_unlinked_walk(const char *folder, tree_visitor *visit, void *context)
{
    struct search search = {.visit = visit, .context = context};

    if (realpath(folder, search.folder) != NULL)
        (void)os_folder_walk_path("/proc", WALK_LENIENT, visit_process, &search, NULL);
    return search.visit_rc;
}
