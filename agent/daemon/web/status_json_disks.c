/* The disks of cluster.yaml, and a workload's host folders, in the status. */
#include <string.h>

#include "agent/daemon/web/status_json.h"
#include "agent/desired/hardware/storage.h"
#include "proto/base/disk_paths.h"
#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"

static const char *name_state(const struct status_added_disk *disk)
{
    static const char *const names[] = {
        [VALUE_DISK_MISSING] = "unplugged",       [VALUE_DISK_MOUNTING] = "mounting",
        [VALUE_DISK_UNMOUNTABLE] = "unmountable", [VALUE_DISK_HANGS] = "hanging",
        [VALUE_DISK_READ_ONLY] = "read-only",     [VALUE_DISK_SOUND] = "ready"};
    bool is_outdated = disk->node_name != NULL && !disk->is_node_present;

    return is_outdated || disk->value.state > VALUE_DISK_SOUND ? "unknown"
                                                               : names[disk->value.state];
}

static json_t *list_workloads(const struct status *status, const struct status_added_disk *disk)
{
    json_t *names = json_array();

    for (size_t i = 0; disk->used.count > 0 && i < status->desired->workload_count; i++) {
        const char *name = status->desired->workloads[i].name;
        const struct value_on_disk wanted = {value_disks_hash(name),
                                             value_disks_hash(disk->value.name)};

        for (size_t k = 0; k < disk->used.count; k++)
            if (memcmp(&disk->used.items[k], &wanted, sizeof wanted) == 0)
                json_array_append_new(names, json_string(name));
    }
    return names;
}

json_t *status_json_disks(const struct status *status)
{
    json_t *items = json_array();

    for (size_t i = 0; items != NULL && i < status->disk_count; i++) {
        const struct status_added_disk *disk = &status->disks[i];
        const struct value_disk *value = &disk->value;

        json_array_append_new(
            items,
            json_pack("{s:s, s:s?, s:s, s:s+, s:o, s:b, s:I, s:I, s:o}", "name", value->name,
                      "node", disk->node_name, "state", name_state(disk), "path", DISKS_FOLDER "/",
                      value->name, "type", status_json_text(value->type), "canHoldData",
                      (int)value->can_hold_data, "sizeMiB", (json_int_t)value->size_mib, "freeMiB",
                      (json_int_t)value->free_mib, "workloads", list_workloads(status, disk)));
    }
    return items;
}

const char *status_json_offsite(const struct status *status)
{
    if (status->desired == NULL || status->desired->offsite == NULL)
        return "none";
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, TROUBLE_OFFSITE_BACKUP) == 0 ||
            strcmp(status->troubles[i].subject, TROUBLE_OFFSITE_SETUP) == 0)
            return "failing";
    return "included";
}

/* Only a node with the cluster key can make off-site backups. */
static bool is_on_node_without_key(const struct status *status, const char *disk)
{
    const char *node = NULL;

    for (size_t i = 0; i < status->disk_count; i++)
        if (strcmp(status->disks[i].value.name, disk) == 0)
            node = status->disks[i].node_name;
    for (size_t i = 0; i < status->node_count; i++)
        if (text_equals(node, status->nodes[i].name))
            return !status->nodes[i].keys.holder;
    return false;
}

static const char *name_offsite(const struct status *status, const struct host_folder *folder)
{
    if (!folder->is_backed_up || status->desired->offsite == NULL)
        return "none";
    return is_on_node_without_key(status, folder->disk) ? "elsewhere" : status_json_offsite(status);
}

json_t *status_json_folders(const struct status *status, const struct status_app *app)
{
    const struct desired_workload *w = desired_workload(status->desired, app->name);
    const struct desired_storage storage = storage_of(w);
    json_t *items = storage.granted_count > 0 && w->data_from == NULL ? json_array() : NULL;

    for (size_t i = 0; items != NULL && i < storage.granted_count; i++) {
        const struct host_folder *folder = &storage.granted[i];

        json_array_append_new(
            items, json_pack("{s:o, s:b, s:s}", "path", status_json_text(folder->path), "writable",
                             (int)folder->is_writable, "offsite", name_offsite(status, folder)));
    }
    return items;
}
