#include "agent/supervisor/overlay/os_layer.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

int os_layer_open(int dir, const char *name)
{
    return openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* A directory that still belongs to root is new, or a power cut has followed its creation. */
static bool give_if_new(int parent, int fd)
{
    struct stat owner, info;

    if (os_fstat(parent, &owner) != 0 || os_fstat(fd, &info) != 0)
        return false;
    if (info.st_uid != 0 || owner.st_uid == 0)
        return true;
    return fchmod(fd, 0755) == 0 && fchown(fd, owner.st_uid, owner.st_gid) == 0;
}

static int make_directory(int parent, const char *name)
{
    int fd;

    if (mkdirat(parent, name, 0755) != 0 && errno != EEXIST)
        return -1;
    fd = os_layer_open(parent, name);
    if (fd >= 0 && !give_if_new(parent, fd)) {
        close(fd);
        return -1;
    }
    return fd;
}

int os_layer_open_parent(int top, const char *path, bool make)
{
    int at = os_layer_open(top, ".");

    for (const char *slash; at >= 0 && (slash = strchr(path, '/')) != NULL; path = slash + 1) {
        char name[NAME_MAX + 1];
        int parent = at;

        snprintf(name, sizeof name, "%.*s", (int)(slash - path), path);
        at = make ? make_directory(parent, name) : os_layer_open(parent, name);
        close(parent);
    }
    return at;
}

int os_layer_open_place(const struct overlay_spec *spec)
{
    int home = open(spec->home, O_RDONLY | O_DIRECTORY | O_CLOEXEC), all, place = -1;

    if (home < 0 || spec->place == NULL)
        return home;
    all = make_directory(home, OVERLAY_CONTAINERS);
    if (all >= 0 && os_layer_write(all, LAYER_CACHES, spec->caches))
        place = os_layer_open_parent(home, spec->place, true);
    if (all >= 0)
        close(all);
    close(home);
    return place;
}

void os_layer_read(int fd, const char *attribute, char *text, size_t size)
{
    ssize_t length = fgetxattr(fd, attribute, text, size - 1);

    text[length > 0 ? length : 0] = '\0';
}

bool os_layer_write(int fd, const char *attribute, const char *text)
{
    char present[OVERLAY_PATTERNS_MAX];

    os_layer_read(fd, attribute, present, sizeof present);
    return strcmp(present, text) == 0 || fsetxattr(fd, attribute, text, strlen(text), 0) == 0;
}

bool os_layer_is_whiteout(const struct stat *info)
{
    return S_ISCHR(info->st_mode) && info->st_rdev == 0;
}

static int search_data(void *caches, const struct tree_entry *entry, struct err *err)
{
    (void)err;
    if (overlay_matches(caches, entry->path))
        return WALK_SKIP;
    return S_ISREG(entry->stat.st_mode) || S_ISLNK(entry->stat.st_mode) ? ERR_EXISTS : ERR_NONE;
}

bool os_layer_has_data(int layer)
{
    char caches[OVERLAY_PATTERNS_MAX];

    os_layer_read(layer, LAYER_CACHES, caches, sizeof caches);
    return os_folder_walk(layer, 0, search_data, caches, NULL) != ERR_NONE;
}

static void read_patterns(int home, const char *name, char patterns[OVERLAY_PATTERNS_MAX])
{
    int directory = os_layer_open(home, name);

    patterns[0] = '\0';
    if (directory < 0)
        return;
    os_layer_read(directory, LAYER_CACHES, patterns, OVERLAY_PATTERNS_MAX);
    close(directory);
}

void os_layer_read_caches(int home, struct layer_caches *caches)
{
    for (size_t i = 0; i < OVERLAY_LAYERS; i++)
        read_patterns(home, overlay_layer_name(i), caches->patterns[i]);
    read_patterns(home, OVERLAY_CONTAINERS, caches->of_containers);
}

bool os_layer_is_cache(const struct layer_caches *caches, const char *path)
{
    size_t layer = 0;
    const char *inside = overlay_split_path(path, &layer);
    const char *patterns =
        overlay_measure_place(path) > 0 ? caches->of_containers : caches->patterns[layer];

    return inside != NULL && inside[0] != '\0' && overlay_matches(patterns, inside);
}
