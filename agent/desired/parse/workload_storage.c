/* Reads spec.disk and spec.folders. The owner of a data folder is given the host folders for all
 * workloads that share it. A container sees only the parts of them that it mounts. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/hardware/storage.h"
#include "agent/desired/image/container.h"
#include "agent/desired/parse/build.h"

static const struct kind_workload *find_owner(const struct build *build,
                                              const struct desired_workload *w)
{
    const struct workload_item *item = w->data_from != NULL ? build->workload_items : NULL;

    while (item != NULL && strcmp(item->workload.name, w->data_from) != 0)
        item = item->next;
    return item != NULL ? item->workload.spec : w->spec;
}

static int read_granted(struct build *build, const struct desired_workload *w,
                        const char *const *texts, struct desired_storage *storage)
{
    size_t count = text_list_count(texts);
    struct host_folder *granted = arena_array(build->arena, count, sizeof *granted);

    if (granted == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < count; i++) {
        (void)host_folder_parse(texts[i], &granted[i]); /* the schema has checked it */
        if (w->image == NULL && strcmp(granted[i].path, granted[i].inside) != 0)
            return report_add(&build->report, ERR_INVALID, w->file, w->line,
                              "spec.folders: only an image can see a folder under another name. "
                              "Leave :%s out, and let %s open %s",
                              granted[i].inside, w->name, granted[i].path);
    }
    storage->granted = storage->folders = granted;
    storage->granted_count = storage->folder_count = count;
    return 0;
}

/* Of several grants, the innermost one counts. */
static bool resolve_mount(const struct desired_storage *storage, const struct kind_mount *mount,
                          struct host_folder *folder)
{
    char name[CONTAINER_PATH_MAX + 2];

    snprintf(name, sizeof name, "/%s", mount->source);
    if (!host_folder_find(storage->granted, storage->granted_count, name, folder))
        return false;
    snprintf(folder->inside, sizeof folder->inside, "%s", mount->path);
    folder->is_writable = folder->is_writable && !mount->is_read_only;
    return true;
}

static size_t count_folder_mounts(const struct desired_workload *w)
{
    const struct schema_list mounts =
        w->spec->container != NULL ? w->spec->container->mounts : (struct schema_list){0};
    size_t count = 0;

    for (size_t i = 0; i < mounts.count; i++)
        count += ((const struct kind_mount *)mounts.items)[i].type == CONTAINER_MOUNT_FOLDER;
    return count;
}

static int read_mounts(struct build *build, const struct desired_workload *w,
                       struct desired_storage *storage)
{
    const struct schema_list mounts = w->spec->container->mounts;
    size_t count = count_folder_mounts(w);
    struct host_folder *next = arena_array(build->arena, count, sizeof *next);

    if (next == NULL)
        return report_no_memory(&build->report);
    if (count > HOST_FOLDERS_MAX)
        return report_add(&build->report, ERR_INVALID, w->file, w->line,
                          "%s mounts more than %d folders of the Pi. Mount one that has several",
                          w->name, HOST_FOLDERS_MAX);
    storage->folders = next;
    storage->folder_count = count;
    for (size_t i = 0; i < mounts.count; i++) {
        const struct kind_mount *mount = &((const struct kind_mount *)mounts.items)[i];

        if (mount->type == CONTAINER_MOUNT_FOLDER && !resolve_mount(storage, mount, next++))
            return report_add(&build->report, ERR_INVALID, w->file, w->line,
                              "%s mounts /%s, which the setting folders of %s does not give it. "
                              "Add it there, or remove the mount",
                              w->name, mount->source, w->app);
    }
    return 0;
}

int workload_read_storage(struct build *build, struct desired_workload *w)
{
    const struct kind_workload *owner = find_owner(build, w);
    bool has_own_list = text_list_count(w->spec->folders) > 0;
    const char *const *texts = has_own_list ? w->spec->folders : owner->folders;
    struct desired_storage *storage;

    if (owner->disk == NULL && text_list_count(texts) == 0 && count_folder_mounts(w) == 0)
        return 0;
    storage = arena_alloc(build->arena, sizeof *storage);
    if (storage == NULL)
        return report_no_memory(&build->report);
    storage->disk = owner->disk;
    if (read_granted(build, w, texts, storage) != 0 ||
        (w->spec->container != NULL && read_mounts(build, w, storage) != 0))
        return ERR_INVALID;
    for (size_t i = 0; !has_own_list && i < storage->folder_count; i++) {
        w->generation = hash64_mix(w->generation, hash64_string(storage->folders[i].path));
        w->generation = hash64_mix(w->generation, storage->folders[i].is_writable);
    }
    w->storage = storage;
    return 0;
}
