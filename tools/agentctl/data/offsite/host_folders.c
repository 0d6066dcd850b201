/* The folders of spec.folders that have ":offsite". A snapshot has each at /folders/PATH. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/desired/hardware/storage.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/disk_paths.h"
#include "tools/agentctl/data/offsite/offsite.h"

json_t *host_folders_list(const struct desired *desired)
{
    json_t *list = json_array();

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct desired_storage storage = storage_of(w);

        for (size_t k = 0; w->data_from == NULL && k < storage.granted_count; k++) {
            const struct host_folder *folder = &storage.granted[k];

            if (folder->is_backed_up &&
                json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s}", "path", folder->path,
                                                      "disk", folder->disk, "app", w->app,
                                                      "workload", w->name)) != 0) {
                json_decref(list);
                return NULL;
            }
        }
    }
    return list;
}

/* ---- backing up ---- */

static bool is_mounted(const char *path)
{
    struct stat folder, root;

    return os_stat(path, &folder) == 0 && os_stat("/", &root) == 0 && folder.st_dev != root.st_dev;
}

/* An empty folder may be a mount point without its mount. A folder on this Pi's card may only have
 * the name of the one that the app uses on another. */
static int check_folder(const char *node, const json_t *status, const json_t *app, const char *path,
                        struct err *err)
{
    char real[PATH_MAX];
    struct host_folder folder;
    const json_t *disk = host_folder_parse(path, &folder)
                             ? member_find(json_object_get(status, "disks"), "name", folder.disk)
                             : NULL;
    const json_t *instances = json_object_get(app, "instances");
    bool runs_elsewhere =
        json_array_size(instances) > 0 && member_find(instances, "node", node) == NULL;
    bool is_readable = member_is(disk, "state", "ready") || member_is(disk, "state", "read-only");

    if (disk != NULL && !is_readable)
        return err_set(err, ERR_NOTFOUND, "%s is left out, because the disk %s is %s", path,
                       folder.disk, member_string(disk, "state"));
    if (disk != NULL ? !member_is(disk, "node", node) : runs_elsewhere && !is_mounted(path))
        return err_set(
            err, ERR_NOTFOUND,
            "%s is left out, because it is not on %s, which makes the backups. Plug its disk "
            "into that Pi, or take :offsite from the setting folders",
            path, node);
    if (realpath(path, real) == NULL || strcmp(real, path) != 0 ||
        os_folder_check_empty_path(path) != ERR_EXISTS)
        return err_set(err, ERR_NOTFOUND, "%s is left out, because it is missing or empty", path);
    return ERR_NONE;
}

/* The top of a disk has the apps' data too, which is backed up by its own rules. */
static int add_folder(const char *path, struct err *err)
{
    char target[PATH_MAX], data[PATH_MAX];
    int rc = os_path_format(target, err, OFFSITE_TREE "/" OFFSITE_FOLDERS "%s", path);

    if (rc == ERR_NONE)
        rc = os_path_format(data, err, "%s/" DISK_DATA_FOLDER, target);
    if (rc == ERR_NONE)
        rc = os_folder_make(target, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = gather_mount(path, target, err);
    if (rc == ERR_NONE && mount("tmpfs", data, "tmpfs", MS_RDONLY, NULL) != 0 && errno != ENOENT &&
        errno != ENOTDIR && errno != ELOOP)
        rc = err_errno(err, ERR_IO, errno, "cover %s", data);
    return rc;
}

void host_folders_gather(const struct offsite *offsite, struct gathering *gathering)
{
    const char *node = member_string(offsite->settings, "node");
    const json_t *app, *folder;
    struct err why;
    size_t i, k;

    json_array_foreach(json_object_get(gathering->status, "apps"), i, app)
    {
        json_array_foreach(json_object_get(app, "folders"), k, folder)
        {
            const char *path = member_string(folder, "path");

            if (member_is(folder, "offsite", "none"))
                continue;
            if (check_folder(node, gathering->status, app, path, &why) == ERR_NONE &&
                add_folder(path, &why) == ERR_NONE) {
                offsite_say(offsite, "Adding the folder %s", path);
                gathering->has_host_folders = true;
            } else {
                gather_note_missing(gathering, &why);
                gathering->lacks_host_folder = true;
            }
        }
    }
}

/* ---- agentctl offsite get ---- */

struct search {
    const struct offsite *offsite;
    json_t *snapshots;
    const json_t *newest; /* of those that have the path */
};

static void take_newer(void *context, const json_t *found)
{
    struct search *search = context;
    const char *wanted = search->offsite->snapshot;
    const json_t *snapshot;
    char id[sizeof "01234567"];

    snprintf(id, sizeof id, "%.8s", member_string(found, "snapshot"));
    snapshot = snapshot_find(search->snapshots, id, NULL, NULL);
    if (snapshot != NULL && (wanted == NULL || strcmp(wanted, id) == 0) &&
        member_time(snapshot, "time") > member_time(search->newest, "time"))
        search->newest = snapshot;
}

/* restic writes the whole path below its target, so that is a folder beside @to. */
static int download(const struct search *search, const char *stored, const char *pattern,
                    const char *to, struct err *err)
{
    char part[PATH_MAX], from[PATH_MAX];
    const char *const args[] = {"restore",   "--no-lock", member_string(search->newest, "id"),
                                "--include", pattern,     "--target",
                                part,        NULL};
    int rc = os_path_format(part, err, "%s.part-XXXXXX", to);

    if (rc == ERR_NONE && mkdtemp(part) == NULL)
        rc = err_errno(err, ERR_IO, errno, "create a folder beside %s", to);
    if (rc != ERR_NONE)
        return rc;
    rc = os_path_format(from, err, "%s%s", part, stored);
    if (rc == ERR_NONE)
        rc = restic_run(search->offsite, &(struct restic_call){.args = args}, err);
    if (rc != ERR_NONE)
        return err_wrap(err, "%s has only a part of it", part);
    if (rename(from, to) != 0)
        return err_errno(err, ERR_IO, errno, "rename %s", from);
    (void)os_folder_remove(part, NULL);
    printf("%s is as it was in the snapshot %s of %.10s.\n", to,
           member_string(search->newest, "id"), member_string(search->newest, "time"));
    return ERR_NONE;
}

int host_folders_get(struct offsite *offsite, const char *path, const char *to, struct err *err)
{
    struct search search = {.offsite = offsite};
    struct text pattern = {0};
    char stored[PATH_MAX];
    struct stat info;
    int rc = os_path_format(stored, err, "/" OFFSITE_FOLDERS "%s", path);

    if (rc == ERR_NONE && os_lstat(to, &info) == 0)
        return err_set(err, ERR_EXISTS, "%s exists. Choose another name with --to", to);
    restic_put_pattern(&pattern, stored);
    if (rc == ERR_NONE)
        rc = offsite_list(offsite, &search.snapshots, err);
    if (rc == ERR_NONE)
        rc = restic_read_objects(
            offsite,
            pattern.failed
                ? NULL
                : (const char *const[]){"find", "--no-lock", "--json", pattern.data, NULL},
            take_newer, &search, err);
    if (rc == ERR_NONE && search.newest == NULL)
        rc = err_set(err, ERR_NOTFOUND,
                     "no such snapshot has %s. The status of its app says whether it is backed up",
                     path);
    if (rc == ERR_NONE)
        rc = download(&search, stored, pattern.data, to, err);
    json_decref(search.snapshots);
    text_free(&pattern);
    return rc;
}
