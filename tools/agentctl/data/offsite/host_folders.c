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

bool host_folders_next(const struct desired *desired, struct saved_folder *folder)
{
    for (; folder->workload_index < desired->workload_count; folder->workload_index++) {
        const struct desired_workload *w = &desired->workloads[folder->workload_index];
        const struct desired_storage storage = storage_of(w);

        while (w->data_from == NULL && folder->next < storage.granted_count) {
            const struct host_folder *granted = &storage.granted[folder->next++];

            folder->workload = w;
            folder->path = granted->path;
            folder->disk = granted->disk;
            if (granted->is_backed_up)
                return true;
        }
        folder->next = 0;
    }
    return false;
}

/* ---- backing up ---- */

static bool is_mounted(const char *path)
{
    struct stat folder, root;

    return os_stat(path, &folder) == 0 && os_stat("/", &root) == 0 && folder.st_dev != root.st_dev;
}

static bool runs_only_elsewhere(const struct answer_workload *workload, const char *node)
{
    bool has_instance = false;

    for (struct answer_instance instance = {0}; answer_next_instance(workload, &instance);) {
        if (strcmp(instance.node, node) == 0)
            return false;
        has_instance = true;
    }
    return has_instance;
}

/* An empty folder may be a mount point without its mount. A folder on this Pi's card may only have
 * the name of the one that the app uses on another. */
static int check_folder(const char *node, const json_t *status, const struct answer_workload *app,
                        const char *path, struct err *err)
{
    char real[PATH_MAX];
    struct host_folder folder;
    const struct answer_disk disk =
        answer_find_disk(status, host_folder_parse(path, &folder) ? folder.disk : "");

    if (disk.json != NULL && !disk.is_readable)
        return err_set(err, ERR_NOTFOUND, "%s is left out, because the disk %s is %s", path,
                       disk.name, disk.state);
    if (disk.json != NULL ? strcmp(disk.node, node) != 0
                          : runs_only_elsewhere(app, node) && !is_mounted(path))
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
    const char *node = offsite->settings.node;
    struct err why;

    for (struct answer_workload app = {0}; answer_next_workload(gathering->status, &app);) {
        for (struct answer_host_folder folder = {0}; answer_next_host_folder(&app, &folder);) {
            const char *path = folder.path;

            if (folder.offsite == ANSWER_OFFSITE_NONE)
                continue;
            if (check_folder(node, gathering->status, &app, path, &why) == ERR_NONE &&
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
    struct answer_snapshot newest; /* of those that have the path */
};

static void take_newer(void *context, const json_t *found)
{
    struct search *search = context;
    const char *wanted = search->offsite->snapshot;
    const struct answer_snapshot snapshot =
        snapshot_find_long(search->snapshots, restic_decode_found(found).snapshot, NULL);

    if (snapshot.json != NULL && (wanted == NULL || strcmp(wanted, snapshot.id) == 0) &&
        strcmp(snapshot.utc, search->newest.utc) > 0)
        search->newest = snapshot;
}

/* restic writes the whole path below its target, so that is a folder beside @to. */
static int download(const struct search *search, const char *stored, const char *pattern,
                    const char *to, struct err *err)
{
    char part[PATH_MAX], from[PATH_MAX];
    const char *const args[] = {
        "restore", "--no-lock", search->newest.id, "--include", pattern, "--target", part, NULL};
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
    printf("%s is as it was in the snapshot %s of %.10s.\n", to, search->newest.id,
           search->newest.utc);
    return ERR_NONE;
}

int host_folders_get(struct offsite *offsite, const char *path, const char *to, struct err *err)
{
    struct search search = {offsite, .newest = answer_read_snapshot(NULL)};
    struct text pattern = {0};
    char stored[PATH_MAX];
    struct stat info;
    int rc = os_path_format(stored, err, "/" OFFSITE_FOLDERS "%s", path);

    if (rc == ERR_NONE && os_lstat(to, &info) == 0)
        return err_set(err, ERR_EXISTS, "%s exists. Choose another name with --to", to);
    restic_put_pattern(&pattern, stored);
    if (rc == ERR_NONE && pattern.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = offsite_list(offsite, &search.snapshots, err);
    if (rc == ERR_NONE)
        rc = restic_find_path(offsite, stored, take_newer, &search, err);
    if (rc == ERR_NONE && search.newest.json == NULL)
        rc = err_set(err, ERR_NOTFOUND,
                     "no such snapshot has %s. The status of its app says whether it is backed up",
                     path);
    if (rc == ERR_NONE)
        rc = download(&search, stored, pattern.data, to, err);
    json_decref(search.snapshots);
    text_free(&pattern);
    return rc;
}
