/* A model of the current copies on a card. Only a restore may put a copy in the place of a folder
 * with later writes; cluster_data.c finds a move that does. The invariant here: a failover loses
 * at most CURRENT_LOSS_MAX_S of writes. cluster_machine.c finds two processes of a singleton. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/core/data/current.h"
#include "agent/data/machine/inside.h"
#include "tests/sim/cluster_internal.h"

#define DB 0 /* the index of db.0 */
#define CLOCK_SLACK_S 2

void currents_publish(struct machine *m, size_t i)
{
    struct node_event event = {.type = NODE_CURRENT, .current.copy = m->card.currents[i].copy};

    snprintf(event.current.instance, sizeof event.current.instance, "%s", card_instance(i));
    agent_post(m, &event);
}

static bool is_whole(const struct sim_current *current)
{
    return current->copy.folder != 0 && !current->copy.is_used;
}

int currents_store(struct machine *m, const struct copy_request *request,
                   const struct sim_current *read, struct err *err)
{
    size_t i = card_find(request->name);
    struct sim_current *stored = &m->card.currents[i];
    uint64_t folder = strtoull(request->folder, NULL, 16);

    if (read->serial < stored->serial || m->cluster->blocks_rounds || !disk_stores(m))
        return err_set(err, ERR_BUSY, "another transfer is using the copy");
    if (is_whole(stored) && (stored->copy.folder != folder || stored->copy.epoch > request->epoch ||
                             !node_id_equal(stored->copy.origin, request->origin)))
        return err_set(err, ERR_CONFLICT, "it still has the current copy of another folder");
    *stored = *read;
    stored->copy.folder = folder;
    stored->copy.epoch = request->epoch;
    stored->copy.origin = request->origin;
    stored->copy.fingerprint = read->content;
    m->cluster->stats.rounds++;
    currents_publish(m, i);
    return ERR_NONE;
}

static void check_failover(struct machine *m, size_t i)
{
    struct cluster *c = m->cluster;
    const struct sim_current *current = &m->card.currents[i];
    const struct machine *origin = &c->machines[world_index(c, current->copy.origin)];
    int64_t lost_s = (origin->card.ran_at[i] - current->read_at) / 1000;

    c->stats.failovers++;
    if (card_is_open(origin, i))
        cluster_break(c, "pi%zu fails over while pi%zu runs", m->index + 1, origin->index + 1);
    if (current->content != c->contents[i] && !c->is_idle &&
        lost_s > CURRENT_LOSS_MAX_S + CLOCK_SLACK_S)
        cluster_break(c, "a failover has lost the writes of %lld s", (long long)lost_s);
}

int currents_use(void *io, const char *instance, const struct value_current *copy, data_done *done,
                 void *context, struct err *err)
{
    const struct data_job *job = context;
    struct machine *m = io;
    size_t i = card_find(instance);
    struct sim_current *current = &m->card.currents[i];
    const struct sim_folder folder = {copy->folder, current->content, .exists = true};

    if (!is_whole(current) || current->copy.folder != copy->folder ||
        current->copy.epoch != copy->epoch)
        return err_set(err, ERR_CONFLICT, "there is no such current copy");
    if (job->operation.type == OPERATION_RESTORE && job->is_automatic)
        check_failover(m, i);
    if (job->operation.type == OPERATION_RESTORE)
        m->cluster->restored[i] = current->content;
    current->copy.is_used = true;
    m->cluster->stats.installs++;
    currents_publish(m, i);
    return data_change_folder(m, instance, folder, done, context, err);
}

int currents_keep(void *io, const char *instance, const struct value_current *copy, data_done *done,
                  void *context, struct err *err)
{
    struct machine *m = io;
    size_t i = card_find(instance);

    if (!disk_stores(m))
        return data_change_folder(m, "", (struct sim_folder){0}, done, context, err);
    m->card.currents[i] = (struct sim_current){*copy, m->card.folders[i].content,
                                               ++m->cluster->serials, world_now(m->cluster)};
    currents_publish(m, i);
    return data_change_folder(m, instance, (struct sim_folder){0}, done, context, err);
}

static bool has_content(const struct cluster *c, size_t i, uint64_t content)
{
    for (size_t k = 0; k < c->options.nodes; k++)
        if (c->machines[k].card.folders[i].content == content)
            return true;
    return false;
}

int currents_drop(void *io, const char *instance, const struct value_current *copy,
                  enum data_fate fate, data_done *done, void *context, struct err *err)
{
    struct machine *m = io;
    struct cluster *c = m->cluster;
    size_t i = card_find(instance);
    struct sim_current *current = &m->card.currents[i];
    bool is_last = is_whole(current) && current->content == c->contents[i] && c->restored[i] == 0 &&
                   !has_content(c, i, current->content);

    if (current->copy.time == copy->time && current->copy.epoch == copy->epoch) {
        if (fate == DATA_IS_REMOVED && is_last)
            cluster_break(c, "pi%zu removes the last copy of %s", m->index + 1, instance);
        *current = (struct sim_current){.serial = current->serial};
        currents_publish(m, i);
    }
    return data_change_folder(m, "", (struct sim_folder){0}, done, context, err);
}

/* ---- for scenarios ---- */

void cluster_set_idle(struct cluster *c, bool is_idle)
{
    c->is_idle = is_idle;
}

void cluster_block_rounds(struct cluster *c, bool on)
{
    c->blocks_rounds = on;
}

int cluster_current_holder(const struct cluster *c)
{
    for (size_t k = 0; k < c->options.nodes; k++)
        if (is_whole(&c->machines[k].card.currents[DB]))
            return (int)k;
    return -1;
}

bool cluster_is_copied(const struct cluster *c)
{
    int holder = cluster_current_holder(c);

    return holder >= 0 && c->machines[holder].card.currents[DB].content == c->contents[DB];
}

void cluster_restore_current(struct cluster *c, size_t node)
{
    struct machine *m = &c->machines[node];
    const struct data_claim *claim = node_claim(m->node, card_instance(DB));
    char folder[DATA_FOLDER_TEXT];

    data_folder_format(claim->folder, folder);
    if (!data_request(m, json_pack("{s:s, s:s, s:s, s:I, s:s, s:s, s:s}", "verb", "start", "type",
                                   "restore", "name", claim->instance, "epoch",
                                   (json_int_t)claim->epoch, "sourceNode", m->data.machine.name,
                                   "source", COPY_CURRENT_AREA "/db.0", "folder", folder)))
        cluster_break(c, "the restore from the current copy was refused");
}

void cluster_promote_folder(struct cluster *c, size_t node)
{
    if (!data_request(&c->machines[node], json_pack("{s:s, s:s}", "verb", "promote", "name", "db")))
        cluster_break(c, "--accept-loss was refused");
}

int64_t cluster_backup_time(const struct cluster *c, size_t node)
{
    return c->machines[node].card.backups[DB].time;
}

int64_t cluster_behind_s(const struct cluster *c, size_t node)
{
    const struct machine *m = &c->machines[node];
    struct status *status = world_must(data_status(&m->data.machine));
    int64_t behind_s = -1;

    for (size_t i = 0; i < status->data_count; i++)
        if (card_find(status->data[i].claim->instance) == DB &&
            status->data[i].current.node_name != NULL)
            behind_s = status->data[i].current.behind_s;
    status_free(status);
    return behind_s;
}
