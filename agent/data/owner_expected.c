/* What the desired state, the claims and the members' records say about data folders. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/lineage.h"
#include "agent/data/owner.h"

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

const struct data_claim *data_find_unpinned(const struct self *self)
{
    struct status *status = self->node != NULL ? self_status(self) : NULL;
    const struct data_claim *found = NULL;
    size_t count = 0;
    const struct data_claim *claims = status != NULL ? node_claims(self->node, &count) : NULL;

    for (size_t i = 0; i < count && found == NULL; i++)
        if (is_unpinned(self, status, &claims[i]))
            found = &claims[i];
    status_free(status);
    return found;
}

/* ---- the items of the list ---- */

static const char *backup_name(const struct desired_backup *backup)
{
    if (backup->schedule == NULL)
        return "none";
    if (!backup->folder)
        return "dump";
    return backup->stop ? "stop" : "files";
}

static const char *setting_name(const struct desired_workload *workload)
{
    if (workload->data == DESIRED_DATA_UNSET)
        return "unset";
    return workload->data == DESIRED_DATA_SCRATCH ? "scratch" : "keep";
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
            if (status_is_present(node) && node->facts.draining == (draining == 1) &&
                ((claim != NULL && node_id_equal(claim->node, node->id)) ||
                 node_may_run(self->node, workload, node->id)))
                json_array_append_new(names, json_string(node->name));
        }
    return names;
}

static json_t *describe_waiting(const struct status *status, const struct data_claim *claim)
{
    const char *node = claim->node_name;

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

static void add_claim(json_t *item, const struct status *status, const struct data_claim *claim)
{
    char folder[DATA_FOLDER_TEXT], node[NODE_ID_TEXT];

    data_folder_format(claim->folder, folder);
    node_id_format(claim->node, node);
    json_object_update_new(item,
                           json_pack("{s:s, s:s, s:o, s:{s:s, s:I, s:b}}", "node", claim->node_name,
                                     "folder", folder, "reason", describe_waiting(status, claim),
                                     "claim", "nodeId", node, "epoch", (json_int_t)claim->epoch,
                                     "renamed", claim->state == DATA_RENAMED));
}

/* A folder that is to be handed back is the only current one of the instance that waits for it. */
static void add_awaiting(json_t *item, const struct self *self, const struct data_claim *orphan)
{
    size_t count;
    const struct data_claim *claims = node_claims(self->node, &count);

    for (const struct data_claim *claim = claims; claim < claims + count; claim++) {
        if (claim->state != DATA_RENAMED || claim->folder != orphan->folder ||
            data_owning_workload(self->node, claim->instance) == NULL)
            continue;
        json_object_set_new(item, "awaitedBy", json_string(claim->instance));
        if (lineage_is_from(claim->folder, claim->instance))
            json_object_set_new(item, "needed", json_true());
    }
}

static void add_backup(json_t *item, const struct self *self, const struct status *status,
                       const struct desired_workload *workload)
{
    char job[INSTANCE_MAX];
    const char *node;

    snprintf(job, sizeof job, "%.100s-backup", workload->name);
    if (!workload->backup.folder && node_cron_owner(self->node, job, &node, NULL) == ERR_NONE)
        json_object_set_new(item, "dumpNode", json_string(node));
    if (workload->backup.before_update)
        json_object_set_new(item, "beforeUpdate", json_true());
    for (size_t i = 0; i < status->app_count; i++)
        if (status->apps[i].backup_overdue != 0 && !workload->cron &&
            strcmp(status->apps[i].name, workload->name) == 0)
            json_object_set_new(item, "backupOverdue", json_true());
}

static json_t *describe_instance(const struct self *self, const struct status *status,
                                 const char *name)
{
    const struct desired_workload *workload = data_owning_workload(self->node, name);
    const struct data_claim *claim = data_kept_claim(self->node, name);
    const struct data_claim *noted = node_claim(self->node, name);
    json_t *item = json_pack("{s:s}", "name", name);

    for (size_t i = 0; i < status->instance_count; i++)
        if (status->instances[i].node_alive && strcmp(status->instances[i].name, name) == 0)
            json_object_set_new(item, "node", json_string(status->instances[i].node_name));
    if (claim != NULL)
        add_claim(item, status, claim);
    if (claim != NULL && is_unpinned(self, status, claim))
        json_object_set_new(json_object_get(item, "claim"), "unpinned", json_true());
    if (claim != NULL && workload == NULL)
        add_awaiting(item, self, claim);
    if (claim != NULL && workload != NULL && node_desired(self->node)->offsite != NULL)
        json_object_set_new(item, "offsite", json_true());
    if (workload != NULL && workload->cron && workload->apart_from != NULL)
        json_object_set_new(item, "dumpsOf", json_sprintf("%s.0", workload->apart_from));
    if (noted != NULL && noted->state == DATA_NOTED)
        json_object_set_new(item, "filesOn", json_string(noted->node_name));
    for (size_t i = 0; workload != NULL && i < status->pair_count; i++)
        if (strcmp(status->pairs[i].name, workload->name) == 0)
            json_object_set_new(item, "standby", json_string(status->pairs[i].standby));
    if (workload != NULL && workload->backup.schedule != NULL)
        add_backup(item, self, status, workload);
    if (workload != NULL)
        json_object_update_new(
            item, json_pack("{s:s, s:s, s:s, s:s, s:b, s:o}", "workload", workload->name, "kind",
                            workload->cron ? "CronWorkload" : "Workload", "data",
                            claim != NULL ? "keep" : setting_name(workload), "backup",
                            backup_name(&workload->backup), "off", workload->replicas == 0, "nodes",
                            allowed_nodes(self, status, workload, claim)));
    return item;
}

json_t *data_expected(const struct self *self)
{
    const struct desired *desired = node_desired(self->node);
    struct status *status = self_status(self);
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
    status_free(status);
    return items;
}
