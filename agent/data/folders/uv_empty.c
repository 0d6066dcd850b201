#include "agent/data/folders/uv_empty.h"

#include <stdlib.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_data_root.h"

struct empty_watch {
    uv_fs_event_t event;
    struct uv_empty *owner;
    struct empty_watch *next;
    bool needed;
    dev_t device;
    ino_t inode;
};

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void remove_unneeded(struct uv_empty *empty)
{
    for (struct empty_watch **at = &empty->watches; *at != NULL;) {
        struct empty_watch *watch = *at;

        if (watch->needed) {
            at = &watch->next;
        } else {
            *at = watch->next;
            uv_close((uv_handle_t *)&watch->event, on_closed);
        }
    }
}

/* One event is enough. A watch that stayed would report every write of the program. */
static void on_event(uv_fs_event_t *event, const char *name, int events, int status)
{
    struct empty_watch *watch = event->data;

    (void)name;
    (void)events;
    (void)status;
    watch->needed = false;
    remove_unneeded(watch->owner);
    watch->owner->changed(watch->owner->context);
}

struct watching {
    struct uv_empty *empty;
    char folder[PATH_MAX];
    struct layer_caches caches;
    size_t entries;
};

/* @inside is relative to the folder. A watch also ends when its directory is moved or removed. */
static bool watch_directory(const struct watching *w, const char *inside, const struct stat *info)
{
    struct uv_empty *empty = w->empty;
    struct empty_watch *watch = empty->watches;
    char path[PATH_MAX];

    while (watch != NULL && (watch->device != info->st_dev || watch->inode != info->st_ino))
        watch = watch->next;
    if (watch != NULL) {
        watch->needed = true;
        return true;
    }
    if (os_path_format(path, NULL, "%s/%s", w->folder, inside) != ERR_NONE)
        return false;
    watch = malloc(sizeof *watch);
    if (watch == NULL)
        return false;
    *watch = (struct empty_watch){
        .owner = empty, .next = empty->watches, .device = info->st_dev, .inode = info->st_ino};
    empty->watches = watch;
    uv_fs_event_init(empty->loop, &watch->event);
    watch->event.data = watch;
    watch->needed = uv_fs_event_start(&watch->event, on_event, path, 0) == 0;
    return watch->needed;
}

static int watch_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct watching *w = context;

    (void)err;
    if (++w->entries > EMPTY_ENTRIES_MAX)
        return ERR_LIMIT;
    if (!S_ISDIR(entry->stat.st_mode) || os_layer_is_cache(&w->caches, entry->path))
        return WALK_SKIP;
    return watch_directory(w, entry->path, &entry->stat) ? ERR_NONE : ERR_IO;
}

/* Each directory is watched before it is listed, so none is missed. */
static bool watch_folder(struct uv_empty *empty, const struct data_folder *folder)
{
    struct watching w = {.empty = empty};
    struct stat info;
    bool watched;
    int top;

    if (os_data_path(w.folder, NULL, empty->state_dir, "instances/%s", folder->instance) !=
        ERR_NONE)
        return false;
    top = os_layer_open(AT_FDCWD, w.folder);
    if (top < 0)
        return false;
    os_layer_read_caches(top, &w.caches);
    watched = os_fstat(top, &info) == 0 && watch_directory(&w, "", &info) &&
              (folder->is_empty || os_folder_walk(top, 0, watch_entry, &w, NULL) == ERR_NONE);
    close(top);
    return watched;
}

bool uv_empty_watch(struct uv_empty *empty, const struct data_folder *folders, size_t count)
{
    bool all = true;

    for (struct empty_watch *watch = empty->watches; watch != NULL; watch = watch->next)
        watch->needed = false;
    for (size_t i = 0; i < count; i++)
        if (folders[i].has_files || !watch_folder(empty, &folders[i]))
            all = false;
    remove_unneeded(empty);
    return all;
}

void uv_empty_clear(struct uv_empty *empty)
{
    (void)uv_empty_watch(empty, NULL, 0);
}
