#include "agent/supervisor/overlay/os_package.h"

#include <errno.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_entry.h"

static int inspect_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct overlay_package *package = context;

    (void)err;
    if (os_layer_is_whiteout(&entry->stat) || os_entry_is_opaque(entry))
        package->hides_pushed = true;
    if (os_entry_is_database(entry))
        package->has_database = true;
    return ERR_NONE;
}

void os_package_inspect(const struct tree_entry *own, struct overlay_package *package)
{
    int top = os_layer_open(own->dir, own->name);

    (void)inspect_entry(package, own, NULL);
    if (top < 0)
        return;
    (void)os_folder_walk(top, WALK_LENIENT | WALK_ONE_DEVICE, inspect_entry, package, NULL);
    close(top);
}

/* ---- comparing two builds ---- */

struct comparison {
    int other; /* the open package in the other build */
    const char *caches;
};

static int compare_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct comparison *comparison = context;
    struct tree_entry twin;
    bool is_equal;

    (void)err;
    if (overlay_matches(comparison->caches, entry->path))
        return WALK_SKIP;
    os_entry_find(comparison->other, entry, &twin);
    is_equal =
        S_ISDIR(entry->stat.st_mode) ? S_ISDIR(twin.stat.st_mode) : os_entry_equals(entry, &twin);
    os_entry_close(&twin);
    return is_equal ? ERR_NONE : ERR_CONFLICT;
}

static bool is_contained(int part, int whole, const char *caches)
{
    struct comparison comparison = {whole, caches};

    return os_folder_walk(part, WALK_ONE_DEVICE, compare_entry, &comparison, NULL) == ERR_NONE;
}

bool os_package_equals(const struct tree_entry *a, const struct tree_entry *b, const char *caches)
{
    int first, second;
    bool is_equal;

    if (!S_ISDIR(a->stat.st_mode) || !S_ISDIR(b->stat.st_mode))
        return os_entry_equals(a, b); /* such as a Python module of one file */
    first = os_layer_open(a->dir, a->name);
    second = os_layer_open(b->dir, b->name);
    is_equal = first >= 0 && second >= 0 && is_contained(first, second, caches) &&
               is_contained(second, first, caches);
    if (first >= 0)
        close(first);
    if (second >= 0)
        close(second);
    return is_equal;
}

/* ---- a folder of packages that the program has replaced ---- */

static int mark_entry(void *pushed, const struct tree_entry *entry, struct err *err)
{
    int fd = os_layer_open(entry->dir, entry->name), rc = WALK_SKIP;
    struct tree_entry twin;

    if (fd < 0)
        return WALK_SKIP;
    os_entry_find(*(const int *)pushed, entry, &twin);
    if (twin.stat.st_mode != 0 && !os_layer_write(fd, LAYER_OPAQUE, "y"))
        rc = err_errno(err, ERR_IO, errno, "mark the package %.100s", entry->name);
    os_entry_close(&twin);
    close(fd);
    return rc;
}

int os_package_mark_replaced(int folder, const struct tree_entry *base, struct err *err)
{
    int pushed = S_ISDIR(base->stat.st_mode) ? os_layer_open(base->dir, base->name) : -1;
    int rc;

    if (pushed < 0)
        return ERR_NONE;
    rc = os_folder_walk(folder, WALK_LENIENT | WALK_ONE_DEVICE, mark_entry, &pushed, err);
    close(pushed);
    return rc;
}
