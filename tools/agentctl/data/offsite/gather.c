/* Makes the tree that restic reads. What is on this node and can be read in place is mounted into
 * the tree. The rest is staged first, as for an export. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/k3s/k3s.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/nodes/backup_file.h"

#define STAGED "%s/staged"
#define STAGED_ON_DISK "data/upload" /* in a data root */
#define SQLITE_HEADER "SQLite format 3"
#define SQLITE_PAGE_MIN 512
#define CLOCK_SLACK_S 60 /* a time further in the future comes from a wrong clock */

/* A workload could replace a directory by a link while restic reads it, so the mount follows none.
 */
int gather_mount(const char *source, const char *target, struct err *err)
{
    if (mount(source, target, NULL, MS_BIND, NULL) != 0 ||
        mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSYMFOLLOW | MS_NODEV,
              NULL) != 0)
        return err_errno(err, ERR_IO, errno, "mount %s", source);
    return ERR_NONE;
}

static int find_sqlite(void *context, const struct tree_entry *entry, struct err *err)
{
    char header[sizeof SQLITE_HEADER + 1] = "";

    (void)context;
    (void)err;
    if (!S_ISREG(entry->stat.st_mode) || entry->stat.st_size == 0 ||
        entry->stat.st_size % SQLITE_PAGE_MIN != 0)
        return ERR_NONE;
    (void)os_file_read_into(entry->dir, entry->name, O_NOFOLLOW | O_NONBLOCK, header,
                            sizeof header);
    return memcmp(header, SQLITE_HEADER, sizeof SQLITE_HEADER) == 0 ? ERR_EXISTS : ERR_NONE;
}

/* Sets @path to the files of @source if restic can read them where they are. A SQLite database in
 * use needs the snapshot that staging takes. */
static bool find_in_place(const struct offsite *offsite, const struct listing_entry *source,
                          char path[PATH_MAX])
{
    bool is_copy = source->kind != LISTING_FOLDER;
    int lock;

    if (strcmp(source->node, offsite->settings.node) != 0 ||
        os_data_path(path, NULL, offsite->state_dir, "%s", source->path) != 0)
        return false;
    if (!is_copy)
        return os_folder_walk_path(path, WALK_ONE_DEVICE, find_sqlite, NULL, NULL) == ERR_NONE;
    /* The lock keeps the copy from being pruned, until this process ends. */
    lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) == 0 &&
           os_data_path(path, NULL, offsite->state_dir, "%s/files", source->path) == ERR_NONE;
}

/* The data of a disk is never staged on the card. */
static int find_stage(const struct offsite *offsite, const struct gathering *gathering,
                      const char *name, char path[PATH_MAX], struct err *err)
{
    const char *disk = answer_find_folder(gathering->status, name).disk;
    int rc = os_data_check(offsite->state_dir, name, err);

    if (rc == ERR_NONE && os_data_is_on_disk(offsite->state_dir, name)) {
        rc = os_data_path(path, err, offsite->state_dir, STAGED_ON_DISK "/%s", name);
        return rc == ERR_NONE ? os_folder_make_parents(path, 0700, false, err) : rc;
    }
    if (rc == ERR_NONE && disk[0] != '\0')
        return err_set(
            err, ERR_CONFLICT,
            "%s is left out, because %s makes the backups and has no disk with ext4 for it. "
            "Add one there: disk add LABEL",
            name, offsite->settings.node);
    return rc == ERR_NONE ? os_path_format(path, err, STAGED "/%s", offsite->folder, name) : rc;
}

static void clear_disk_stages(const struct offsite *offsite)
{
    glob_t found;

    (void)os_folder_glob(offsite->state_dir, DATA_ROOT_LINKS "/*/" STAGED_ON_DISK, 0, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)os_folder_remove(found.gl_pathv[i], NULL);
    globfree(&found);
}

static int add_source(const struct offsite *offsite, const struct gathering *gathering,
                      const struct listing_item *item, const struct listing_entry *source,
                      struct err *err)
{
    const char *name = item->name;
    char files[PATH_MAX], folder[PATH_MAX], target[PATH_MAX];
    bool in_place = find_in_place(offsite, source, files);
    int rc = os_path_format(folder, err, OFFSITE_TREE "/data/%s", name);

    if (rc == ERR_NONE && !in_place)
        rc = find_stage(offsite, gathering, name, files, err);
    if (rc == ERR_NONE && !in_place)
        rc = data_export_folder(offsite->context, item, source, NULL, files, err);
    if (rc == ERR_NONE)
        rc = os_path_format(target, err, "%s/files", folder);
    if (rc == ERR_NONE)
        rc = os_folder_make(target, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = gather_mount(files, target, err);
    return rc == ERR_NONE ? data_describe_export(source, folder,
                                                 in_place && source->kind != LISTING_FOLDER, err)
                          : rc;
}

/* ---- what is backed up ---- */

/* Whether the files of @item are consistent only in a copy or a dump. */
static bool needs_copy(const struct listing_item *item)
{
    return item->backup == LISTING_BACKUP_DUMP || item->backup == LISTING_BACKUP_STOP ||
           k3s_is_data_name(item->name);
}

/* A claim is made for kept data only. k3s' data is included if it is copied at all. */
static bool is_wanted(const struct listing_item *item)
{
    if (k3s_is_data_name(item->name))
        return item->copies != NULL;
    return item->claim.exists && item->workload[0] != '\0';
}

static bool is_here(const struct offsite *offsite, const struct listing_item *item)
{
    return strcmp(item->node, offsite->settings.node) == 0;
}

/* A scheduled run takes the copies that the workloads' own schedules have made, so that it pushes
 * none of them out. A user's run is to hold the data as it is now, but stops no workload. */
static bool wants_new_copy(const struct offsite *offsite, const struct listing_item *item)
{
    if (item->state != LISTING_IN_USE ||
        !(item->backup == LISTING_BACKUP_DUMP ||
          (item->backup == LISTING_BACKUP_FILES && !is_here(offsite, item))))
        return false;
    return !option_given(offsite->context, "--scheduled") ||
           (listing_newest_copy(item, NULL) == NULL && needs_copy(item));
}

void gather_note_missing(struct gathering *gathering, const struct err *why)
{
    if (gathering->missing.code == ERR_NONE)
        gathering->missing = *why;
}

/* If a new copy fails, the newest one is still backed up. */
static bool make_copies(const struct offsite *offsite, const struct listing *list,
                        struct gathering *gathering)
{
    bool made = false;
    struct err err;

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];

        if (!is_wanted(item) || !wants_new_copy(offsite, item) || item->empty || item->off)
            continue;
        made = true;
        if (data_back_up(offsite->context, item, NULL, &err) != ERR_NONE)
            gather_note_missing(gathering, &err);
    }
    return made;
}

/* Whether the repository has newer data of @name than @copy. Restores take the newest snapshot, so
 * @copy would hide that data. What cannot be read does not count, because a repair needs a backup.
 */
static bool is_superseded(const struct offsite *offsite, struct gathering *gathering,
                          const char *name, const struct listing_entry *copy)
{
    char path[PATH_MAX];
    const char *args[] = {"dump", "--no-lock", NULL, path, NULL};
    struct answer_snapshot snapshot;
    json_t *description;
    struct err ignored;
    int64_t stored, copy_s = copy->time_us / RFC3339_SECOND;

    if (gathering->snapshots == NULL)
        (void)restic_snapshots(offsite, &gathering->snapshots, &ignored);
    snapshot = snapshot_find(gathering->snapshots, NULL, offsite->host, name);
    args[2] = snapshot.id;
    if (snapshot.json == NULL || snapshot.time + CLOCK_SLACK_S <= copy_s ||
        os_path_format(path, NULL, "/data/%s/" DATA_DESCRIPTION, name) != ERR_NONE)
        return false;
    description = restic_read_object(offsite, args);
    stored = offsite_decode_description(description).time;
    json_decref(description);
    return stored > copy_s && stored <= os_clock_wall_ms() / 1000 + CLOCK_SLACK_S;
}

static const struct listing_entry *find_copy(const struct listing_item *item)
{
    const struct source_query query = {.item = item, .use = SOURCE_TO_UPLOAD};
    struct restore_choice choice;
    struct err ignored;

    if (!k3s_is_data_name(item->name) || item->folder[0] != '\0')
        return listing_newest_copy(item, NULL);
    return source_choose_own(&query, &choice, &ignored) == ERR_NONE ? choice.source.origin : NULL;
}

static int add_item(const struct offsite *offsite, struct gathering *gathering,
                    const struct listing_item *item, struct err *err)
{
    const char *name = item->name;
    const struct listing_entry *copy = find_copy(item);
    bool in_use = item->state == LISTING_IN_USE;
    bool is_live =
        in_use && (item->empty || (!needs_copy(item) && (is_here(offsite, item) || copy == NULL ||
                                                         item->backup == LISTING_BACKUP_NONE)));
    char text[24], path[DATA_PATH_MAX];
    const struct listing_entry folder = data_own_folder(item, path);

    if (!is_live && copy == NULL && in_use)
        return err_set(err, ERR_NOTFOUND, "%s has no copy yet: agentctl data backup %s", name,
                       name);
    if (!is_live && copy == NULL)
        return err_set(err, ERR_NOTFOUND, "the data of %s is not available: see agentctl data",
                       name);
    if (!is_live && is_superseded(offsite, gathering, name, copy))
        return err_set(err, ERR_CONFLICT,
                       "%s is left out, because the repository has newer data than its copy: "
                       "agentctl data backup %s",
                       name, name);
    if (!is_live) {
        offsite_say(offsite, "Adding %s: its %s, %s old", name,
                    copy->kind == LISTING_DUMP ? "dump" : "copy",
                    age_of(copy->time, text, sizeof text));
        return add_source(offsite, gathering, item, copy, err);
    }
    offsite_say(offsite, "Adding %s: its folder on %s", name, item->node);
    return add_source(offsite, gathering, item, &folder, err);
}

static int add_data(const struct offsite *offsite, struct gathering *gathering, struct err *err)
{
    struct listing list = {0};
    struct err why;
    int rc = client_get_data(offsite->context, "/v1/data", &list, err);

    if (rc == ERR_NONE && make_copies(offsite, &list, gathering))
        rc = client_get_data(offsite->context, "/v1/data", &list, err);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];

        if (!is_wanted(item)) {
            if (item->state == LISTING_IN_USE && item->data != LISTING_SCRATCH &&
                item->kind != LISTING_CRON_WORKLOAD)
                offsite_say(offsite, "Leaving out %s: %s", item->name, item->note);
        } else if (add_item(offsite, gathering, item, &why) == ERR_NONE) {
            json_array_append_new(gathering->names, json_string(item->name));
        } else {
            gather_note_missing(gathering, &why);
        }
    }
    listing_free(&list);
    return rc;
}

/* The archive is too large for the tmpfs if the repository is. */
static int add_node(const struct offsite *offsite, struct err *err)
{
    const char *target = OFFSITE_TREE "/" OFFSITE_ARCHIVE;
    char file[PATH_MAX];
    int rc = os_path_format(file, err, STAGED "/" OFFSITE_ARCHIVE, offsite->folder);

    if (rc == ERR_NONE)
        rc = backup_node_plain(offsite->context, file, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, target, "", 0, 0600, OS_VOLATILE, err);
    return rc == ERR_NONE ? gather_mount(file, target, err) : rc;
}

int gather_all(const struct offsite *offsite, struct gathering *gathering, struct err *err)
{
    char staged[PATH_MAX];
    int rc = os_path_format(staged, err, STAGED, offsite->folder);

    *gathering = (struct gathering){.names = json_array()};
    if (rc == ERR_NONE)
        rc = os_folder_remove(staged, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(staged, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(OFFSITE_TREE "/data", 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = client_request(offsite->context, "GET", "/v1/status", NULL, &gathering->status, NULL,
                            err);
    clear_disk_stages(offsite);
    if (rc == ERR_NONE)
        rc = add_data(offsite, gathering, err);
    if (rc == ERR_NONE)
        host_folders_gather(offsite, gathering);
    /* The claims are read last, so that the snapshot has no data without its claim. */
    return rc == ERR_NONE ? add_node(offsite, err) : rc;
}

void gather_clean(const struct offsite *offsite, struct gathering *gathering)
{
    char staged[PATH_MAX];

    if (os_path_format(staged, NULL, STAGED, offsite->folder) == ERR_NONE)
        (void)os_folder_remove(staged, NULL); /* else the next backup does it */
    clear_disk_stages(offsite);
    json_decref(gathering->status);
    json_decref(gathering->names);
    json_decref(gathering->snapshots);
}
