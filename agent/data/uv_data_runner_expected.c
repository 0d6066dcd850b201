/* What the desired state, the claims and the members' records say about data folders. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/lineage.h"
#include "agent/core/node_secrets.h"
#include "agent/daemon/web/status_json.h"
#include "agent/data/listing.h"
#include "agent/data/uv_data_runner.h"

/* Whether only the claim keeps its instance on its node, and the manifest does not. */
static bool is_unpinned(const struct self *self, const struct status *status,
                        const struct data_claim *claim)
{
    const struct desired_workload *workload = data_owning_workload(self->node, claim->instance);

    if (workload == NULL || workload->data == DESIRED_DATA_SCRATCH ||
        data_kept_claim(self->node, claim->instance) == NULL)
        return false;
    for (size_t i = 0; i < status->node_count; i++)
        if (status->nodes[i].role != VALUE_ROLE_WITNESS &&
            node_may_run(self->node, workload, status->nodes[i].id) !=
                node_id_equal(claim->node, status->nodes[i].id))
            return true;
    return claim->state == DATA_RENAMED;
}

/* ---- the items of the list ---- */

static enum listing_backup backup_of(const struct desired_backup *backup)
{
    if (backup->schedule == NULL)
        return LISTING_BACKUP_NONE;
    if (!backup->folder)
        return LISTING_BACKUP_DUMP;
    return backup->stop ? LISTING_BACKUP_STOP : LISTING_BACKUP_FILES;
}

static enum listing_data data_of(const struct desired_workload *workload)
{
    if (workload->data == DESIRED_DATA_UNSET)
        return LISTING_UNSET;
    return workload->data == DESIRED_DATA_SCRATCH ? LISTING_SCRATCH : LISTING_KEEP;
}

static bool has_lost_disk(const struct status *status, const struct data_claim *claim)
{
    const char *disk = "";

    for (size_t i = 0; i < status->data_count; i++)
        if (strcmp(status->data[i].claim->instance, claim->instance) == 0)
            disk = status->data[i].disk;
    for (size_t i = 0; i < status->disk_count; i++)
        if (strcmp(status->disks[i].value.name, disk) == 0)
            return status->disks[i].value.state == VALUE_DISK_MISSING;
    return false;
}

static json_t *allowed_nodes(const struct self *self, const struct status *status,
                             const struct desired_workload *workload,
                             const struct data_claim *claim)
{
    json_t *names = json_array();

    /* Drained nodes come last. */
    for (int draining = 0; draining < 2; draining++)
        for (size_t i = 0; i < status->node_count; i++) {
            const struct status_node *node = &status->nodes[i];
            bool has_folder = claim != NULL && node_id_equal(claim->node, node->id);
            /* A new card says which secrets it cannot open only once it has a commit. */
            bool has_commit = node->commit.commit[0] != '\0';

            if (!status_is_present(node) || node->facts.draining != (draining == 1))
                continue;
            if (has_folder || (has_commit && node_may_run(self->node, workload, node->id)))
                json_array_append_new(names, json_string(node->name));
        }
    if (claim == NULL || !has_lost_disk(status, claim))
        return names;
    /* A restore prefers the folder's own node, which cannot take it without its disk. */
    for (size_t i = 0; json_array_size(names) > 1 && i < json_array_size(names); i++)
        if (strcmp(json_string_value(json_array_get(names, i)), claim->node_name) == 0)
            json_array_remove(names, i);
    return names;
}

static json_t *describe_waiting(const struct self *self, const struct status *status,
                                const struct data_claim *claim)
{
    const char *node = claim->node_name;

    if (self->replaced)
        return json_string("it does not run here, because this card was replaced");
    if (claim->state == DATA_RENAMED)
        return json_string("it seems to be a renamed workload");
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, claim->node))
            return status_is_present(&status->nodes[i])
                       ? json_sprintf("its folder was not found on %s", node)
                       : json_sprintf("it waits for %s. If that card is dead, run agentctl node "
                                      "replace %s",
                                      node, node);
    return json_sprintf("its folder was on the old card of %s", node);
}

/* A folder that is to be handed back is the only current one of the instance that waits for it. */
static void add_awaiting(struct listing_item *item, const struct self *self,
                         const struct data_claim *orphan)
{
    size_t count;
    const struct data_claim *claims = node_claims(self->node, &count);

    for (const struct data_claim *claim = claims; claim < claims + count; claim++) {
        if (claim->state != DATA_RENAMED || claim->folder != orphan->folder ||
            data_owning_workload(self->node, claim->instance) == NULL)
            continue;
        item->awaited_by = claim->instance;
        item->needed |= lineage_is_from(claim->folder, claim->instance);
    }
}

/* The default copies only what is kept, or will be once it has files. */
static bool has_backups(const struct status *status, const struct listing_item *item)
{
    for (size_t i = 0; item->claim.exists && i < status->data_count; i++)
        if (strcmp(status->data[i].claim->instance, item->name) == 0)
            return status->data[i].has_backups;
    return item->data == LISTING_KEEP;
}

static void add_backup(struct listing_item *item, const struct self *self,
                       const struct status *status, const struct desired_workload *workload)
{
    char job[INSTANCE_MAX];
    const char *node;

    snprintf(job, sizeof job, "%.100s-backup", workload->name);
    if (!workload->backup.folder && node_cron_owner(self->node, job, &node, NULL) == ERR_NONE)
        item->dump_node = node;
    item->before_update = workload->backup.before_update;
    for (size_t i = 0; i < status->app_count; i++)
        if (status->apps[i].backup_overdue != 0 && !workload->cron &&
            strcmp(status->apps[i].name, workload->name) == 0)
            item->backup_overdue = true;
}

static void add_workload(struct listing_item *item, const struct self *self,
                         const struct status *status, const struct desired_workload *workload)
{
    struct value_copy_before before = node_copy_before(self->node, item->name);

    item->copy_before = before.latest;
    item->first_copy_before = before.first;
    item->backup_suspended = workload->backup.suspend;
    item->workload = workload->name;
    item->kind = workload->cron ? LISTING_CRON_WORKLOAD : LISTING_WORKLOAD;
    item->kind_name = listing_kind_names[item->kind];
    item->data = item->claim.exists ? LISTING_KEEP : data_of(workload);
    item->backup = workload->backup.is_default && !has_backups(status, item)
                       ? LISTING_BACKUP_NONE
                       : backup_of(&workload->backup);
    item->off = workload->replicas == 0;
    item->offsite = item->claim.exists && node_desired(self->node)->offsite != NULL;
    for (size_t i = 0; i < status->pair_count; i++)
        if (strcmp(status->pairs[i].name, workload->name) == 0)
            item->standby = status->pairs[i].standby;
    for (size_t i = 0; i < status->node_count && item->unreadable_secret == NULL; i++)
        if (status_is_present(&status->nodes[i]) && status->nodes[i].role != VALUE_ROLE_WITNESS)
            item->unreadable_secret =
                node_find_unreadable_secret(self->node, workload, &status->nodes[i]);
    for (size_t i = 0; i < status->data_count; i++) {
        const struct status_current *current = &status->data[i].current;

        if (strcmp(status->data[i].claim->instance, item->name) != 0)
            continue;
        item->current = (struct listing_current){
            current->is_wanted,      current->node_name,   current->time, current->behind_s,
            current->is_newest_data, current->is_restored, current->stays};
        item->found_on = status->data[i].found_on;
    }
    if (item->backup != LISTING_BACKUP_NONE)
        add_backup(item, self, status, workload);
}

static json_t *describe_instance(const struct self *self, const struct status *status,
                                 const char *name)
{
    const struct desired_workload *workload = data_owning_workload(self->node, name);
    const struct data_claim *claim = data_kept_claim(self->node, name);
    const struct data_claim *noted = node_claim(self->node, name);
    char folder[DATA_FOLDER_TEXT], node[NODE_ID_TEXT], dumps_of[INSTANCE_MAX];
    json_t *reason = claim != NULL ? describe_waiting(self, status, claim) : NULL, *json;
    struct listing_item item = listing_new_item(name);

    for (size_t i = 0; i < status->instance_count; i++)
        if (status->instances[i].node_alive && strcmp(status->instances[i].name, name) == 0)
            item.node = status->instances[i].node_name;
    if (claim != NULL) {
        data_folder_format(claim->folder, folder);
        node_id_format(claim->node, node);
        item.node = claim->node_name;
        item.folder = folder;
        item.reason = reason != NULL ? json_string_value(reason) : "";
        item.claim = (struct listing_claim){.exists = true,
                                            .renamed = claim->state == DATA_RENAMED,
                                            .unpinned = is_unpinned(self, status, claim),
                                            .node_id = node,
                                            .epoch = (int64_t)claim->epoch};
    }
    if (claim != NULL && workload == NULL)
        add_awaiting(&item, self, claim);
    if (noted != NULL && noted->state == DATA_NOTED)
        item.files_on = noted->node_name;
    if (workload != NULL) {
        add_workload(&item, self, status, workload);
        item.nodes = allowed_nodes(self, status, workload, claim);
    }
    if (workload != NULL && workload->data_format != NULL)
        item.data_format = json_pack("{s:o*, s:b}", "debian",
                                     status_json_debian(node_folder_system(self->node, name)),
                                     "converts", workload->data_format->export.command != NULL);
    if (workload != NULL && workload->cron && workload->apart_from != NULL) {
        snprintf(dumps_of, sizeof dumps_of, "%s.0", workload->apart_from);
        item.dumps_of = dumps_of;
    }
    json = listing_write_item(&item);
    json_decref(item.nodes);
    json_decref(item.data_format);
    json_decref(reason);
    return json;
}

json_t *data_expected(const struct self *self, const struct status *status)
{
    const struct desired *desired = node_desired(self->node);
    json_t *items = status != NULL ? json_array() : NULL;
    size_t count = 0;
    const struct data_claim *claims = node_claims(self->node, &count);
    char name[DATA_INSTANCE_MAX + 8];

    for (size_t i = 0; items != NULL && desired != NULL && i < desired->workload_count; i++)
        for (uint32_t r = 0; r == 0 || r < desired->workloads[i].replicas; r++) {
            snprintf(name, sizeof name, "%s.%u", desired->workloads[i].name, (unsigned)r);
            if (node_claim(self->node, name) == NULL)
                json_array_append_new(items, describe_instance(self, status, name));
        }
    for (size_t i = 0; items != NULL && i < count; i++)
        if (claims[i].state != DATA_RELEASED)
            json_array_append_new(items, describe_instance(self, status, claims[i].instance));
    return items;
}
