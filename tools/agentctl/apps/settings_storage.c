#include "tools/agentctl/apps/settings_storage.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/hardware/storage.h"
#include "agent/sys/os_file.h"
#include "proto/base/trouble_subjects.h"
#include "tools/agentctl/data/disks/disk_view.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define POLL_MS 300
#define STALE_CHECKS 10 /* in which the status may still have the failure of an earlier setting */

static const json_t *find_disk(const json_t *status, const char *name)
{
    return member_find(json_object_get(status, "disks"), "name", name);
}

static const char *name_self(const json_t *status)
{
    return member_string(json_object_get(status, "self"), "name");
}

static int check_ready(const json_t *status, const char *name, struct err *err)
{
    const json_t *disk = find_disk(status, name);

    if (disk == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "there is no disk %.63s. The command \"disk\" lists them, and adds one",
                       name);
    if (!member_is(disk, "state", "ready") && !member_is(disk, "state", "read-only"))
        return err_set(err, ERR_CONFLICT, "the disk %s is %s: see agentctl disk", name,
                       member_string(disk, "state"));
    return ERR_NONE;
}

/* ---- folders ---- */

/* A folder that this user may not see is checked when the app starts. */
static int check_exists(const char *path, const char *node, struct err *err)
{
    struct stat info;
    bool is_found = os_stat(path, &info) == 0;

    if (is_found ? S_ISDIR(info.st_mode) : errno == EACCES)
        return ERR_NONE;
    return err_set(err, ERR_NOTFOUND,
                   "%s has no folder %s. If it is on a share, mount that. Otherwise create it, or "
                   "run this command on the Pi that has it",
                   node, path);
}

/* Sets *@node to the Pi that has the folder. */
static int check_folder(const json_t *status, const struct host_folder *folder, const char **node,
                        struct err *err)
{
    const json_t *disk = find_disk(status, folder->disk);
    const char *own = disk != NULL ? member_string(disk, "node") : name_self(status);
    int rc = folder->disk[0] != '\0' ? check_ready(status, folder->disk, err) : ERR_NONE;

    if (rc == ERR_NONE && *node != NULL && strcmp(*node, own) != 0)
        rc = err_set(err, ERR_CONFLICT, "an app runs on one Pi, and its folders are on %s and %s",
                     *node, own);
    if (rc == ERR_NONE && strcmp(own, name_self(status)) == 0)
        rc = check_exists(folder->path, own, err);
    *node = own;
    return rc;
}

int storage_find_home(const struct storage_setting *folders, struct device_home *home,
                      struct err *err)
{
    json_t *status = client_get(folders->context, "/v1/status", err);
    const struct tree_document *list = NULL;
    struct arena arena = {0};
    const char *node = NULL;
    bool is_all_on_disks = true;
    int rc = status != NULL ? ERR_NONE : err->code;

    if (rc == ERR_NONE)
        rc = tree_parse(&arena, "folders", folders->yaml, strlen(folders->yaml), &list, err);
    for (const struct tree_node *item = rc == ERR_NONE ? list->root->first : NULL;
         item != NULL && rc == ERR_NONE; item = item->next) {
        struct host_folder folder = {0};

        if (item->text == NULL || !host_folder_parse(item->text, &folder))
            rc = err_set(err, ERR_USAGE, "expected %s", format_host_folder.expected);
        else
            rc = check_folder(status, &folder, &node, err);
        is_all_on_disks = is_all_on_disks && rc == ERR_NONE && folder.disk[0] != '\0';
    }
    /* Placement follows a disk by itself, also to another Pi. */
    if (rc == ERR_NONE && node != NULL && home->node[0] == '\0') {
        home->setting = is_all_on_disks ? NULL : "folders";
        rc = devices_choose_home(status, folders->desired, folders->app, folders->workload, node,
                                 home, err);
    }
    json_decref(status);
    arena_free(&arena);
    return rc;
}

/* ---- the disk ---- */

static const char *read_name(const struct storage_setting *setting, char name[NODE_NAME_MAX + 1])
{
    const char *yaml = setting->yaml + strspn(setting->yaml, "\"'");

    snprintf(name, NODE_NAME_MAX + 1, "%.*s", (int)strcspn(yaml, "\"'"), yaml);
    return name;
}

static bool takes_data(const json_t *disk)
{
    return member_is(disk, "state", "ready") && member_true(disk, "canHoldData");
}

static bool has_disk_on_other_node(const json_t *status, const char *node)
{
    const json_t *disk;
    size_t i;

    json_array_foreach(json_object_get(status, "disks"), i, disk)
    {
        if (takes_data(disk) && !member_is(disk, "node", node))
            return true;
    }
    return false;
}

static int check_disk(const json_t *status, const struct desired_workload *w, const char *name,
                      struct err *err)
{
    const json_t *disk = find_disk(status, name);
    const char *node = member_string(disk, "node");

    if (check_ready(status, name, err) != ERR_NONE)
        return err->code;
    if (!member_true(disk, "canHoldData"))
        return err_set(err, ERR_CONFLICT,
                       "the disk %s has the file system %s, which cannot hold the owners and links "
                       "of an app's data. Use a disk with ext4, or give the app a folder of this "
                       "one with the setting folders",
                       name, member_string(disk, "type"));
    if (!takes_data(disk))
        return err_set(err, ERR_CONFLICT, "the disk %s is read-only: see agentctl status", name);
    if (w != NULL && w->pair != NULL && !has_disk_on_other_node(status, node))
        return err_set(err, ERR_CONFLICT,
                       "%s is a pair, so its standby needs a disk too. First add one on the other "
                       "Pi: disk add LABEL",
                       w->name);
    if (w != NULL && !desired_selects(w, node, NULL) && !has_disk_on_other_node(status, node))
        return err_set(err, ERR_CONFLICT,
                       "the nodeSelector of %s keeps it off %s, which has the disk %s. Plug the "
                       "disk into the Pi of %s",
                       w->name, node, name, w->name);
    return ERR_NONE;
}

int storage_check_disk(const struct storage_setting *disk, struct err *err)
{
    json_t *status = client_get(disk->context, "/v1/status", err);
    char name[NODE_NAME_MAX + 1];
    int rc = status != NULL ? check_disk(status, desired_workload(disk->desired, disk->workload),
                                         read_name(disk, name), err)
                            : err->code;

    json_decref(status);
    return rc;
}

struct relocation_wait {
    const struct storage_setting *setting;
    json_t *status; /* the last one */
};

/* Whether the Pi of @disk has the workload on one of its disks. On the named one, it may have only
 * the original. */
static bool has_root_beside(const json_t *status, const json_t *disk, const char *workload,
                            const char *named)
{
    const json_t *other;
    size_t i;

    if (member_is(find_disk(status, named), "node", member_string(disk, "node")))
        return disk_view_has(find_disk(status, named), workload);
    json_array_foreach(json_object_get(status, "disks"), i, other)
    {
        if (member_is(other, "node", member_string(disk, "node")) && disk_view_has(other, workload))
            return true;
    }
    return false;
}

static enum wait_state check_relocated(struct wait *wait, struct err *err)
{
    struct relocation_wait *r = wait->subject;
    const char *workload = r->setting->workload, *trouble;
    char name[NODE_NAME_MAX + 1];
    bool is_pending = false;
    const json_t *disk;
    size_t i;

    json_decref(r->status);
    r->status = client_get(wait->context, "/v1/status", err);
    if (r->status == NULL)
        return WAIT_SILENT;
    json_array_foreach(json_object_get(r->status, "disks"), i, disk)
    {
        bool is_done = r->setting->yaml != NULL
                           ? has_root_beside(r->status, disk, workload, read_name(r->setting, name))
                           : !disk_view_has(disk, workload);

        is_pending = is_pending || (takes_data(disk) && !is_done);
    }
    trouble = disk_view_find_trouble(r->status, TROUBLE_RELOCATION, workload);
    if (!is_pending || trouble == NULL || wait->checks < STALE_CHECKS)
        return is_pending ? WAIT_PENDING : WAIT_DONE;
    err_set(err, ERR_DEGRADED,
            "%s. It stays where it was, and this is tried every minute until the setting changes",
            trouble);
    return WAIT_FAILED;
}

static int move_to_disk(const struct storage_setting *setting, const json_t *status)
{
    const struct desired_workload *w = desired_workload(setting->desired, setting->workload);
    char name[NODE_NAME_MAX + 1];
    const char *node = member_string(find_disk(status, read_name(setting, name)), "node");
    struct device_home home = {0};

    if (w->pair != NULL || w->replicas > 1 || !desired_selects(w, node, NULL) ||
        devices_choose_home(status, setting->desired, setting->app, w->name, node, &home, NULL) !=
            ERR_NONE)
        return 0;
    return devices_fetch_data(setting->context, &home);
}

static void print_result(const struct storage_setting *setting)
{
    json_t *status = client_get(setting->context, "/v1/status", NULL);
    const json_t *disk;
    size_t i;

    disk_view_print_data(status, setting->workload);
    json_array_foreach(json_object_get(status, "disks"), i, disk)
    {
        if (setting->yaml == NULL && disk_view_has(disk, setting->workload))
            fprintf(stderr,
                    VERDICT_PREFIX "what the disk %s has of %s moves when that disk works again\n",
                    member_string(disk, "name"), setting->workload);
    }
    json_decref(status);
}

int storage_move_data(const struct storage_setting *disk)
{
    struct relocation_wait relocation = {.setting = disk};
    struct wait wait = {disk->context, &relocation, MONO_NEVER, .interval_ms = POLL_MS,
                        .silence_ms = DISK_VIEW_SILENCE_MS};
    struct err err;
    int status;

    if (desired_workload(disk->desired, disk->workload) == NULL ||
        option_given(disk->context, "--no-wait"))
        return 0;
    fprintf(stderr,
            VERDICT_PREFIX "the data of %s goes to %s. It stops only for the copy's last "
                           "pass, and this goes on if you leave\n",
            disk->workload, disk->yaml != NULL ? "the disk" : "the SD card");
    status = wait_until(&wait, check_relocated, &err) == ERR_NONE ? 0 : fail(&err);
    if (status == 0 && disk->yaml != NULL)
        status = move_to_disk(disk, relocation.status);
    if (status == 0)
        print_result(disk);
    json_decref(relocation.status);
    return status;
}
