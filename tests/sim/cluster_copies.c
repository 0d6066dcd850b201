/* A model of agent-data: a transfer reads its source, takes time, and may fail. The invariants: a
 * backup with "stop" never reads a folder that is in use, and the last round of a move is not
 * stored if its instance has started while it was read. */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster_internal.h"

struct copy_job {
    struct copy_job *next;
    struct machine *from, *to;
    uint64_t lives; /* the sum of both; a transfer ends with either agent */
    struct copy_request request;
    struct copy_watcher watcher;
    struct copy_result result;
    bool is_sent;
    bool is_torn; /* it is a last round, and the instance has started since */
    uint64_t content;
    struct sim_current read; /* for a current copy */
    int64_t due;             /* true time */
};

static int64_t plan_phase(struct machine *m)
{
    struct cluster *c = m->cluster;

    return data_plan(m, world_range(c, 10, c->disturbed && world_chance(c, 0.1) ? 30000 : 500));
}

int copies_start(void *io, node_id from, node_id to, const struct copy_request *request,
                 const struct copy_watcher *watcher, struct copy_job **out, struct err *err)
{
    struct machine *m = io;
    struct cluster *c = m->cluster;
    struct copy_job *job = world_must(malloc(sizeof *job));

    (void)err;
    *job = (struct copy_job){.next = m->data.transfers,
                             .from = &c->machines[world_index(c, from)],
                             .to = &c->machines[world_index(c, to)],
                             .request = *request,
                             .watcher = *watcher,
                             .due = plan_phase(m)};
    job->lives = job->from->life + job->to->life;
    if (job->from->node == NULL || job->to->node == NULL || !node_id_equal(job->from->id, from) ||
        !node_id_equal(job->to->id, to))
        err_set(&job->result.err, ERR_UNREACHABLE, "the connection was refused");
    else if (job->to != m)
        (void)copy_check_sender(request, from, node_claim(job->to->node, request->name),
                                &job->result.err);
    *out = m->data.transfers = job;
    return ERR_NONE;
}

void copies_cancel(struct copy_job *job)
{
    err_set(&job->result.err, ERR_CONFLICT, "the transfer was cancelled");
}

static bool reads_last_round(const struct copy_job *job)
{
    return job->is_sent && job->result.err.code == ERR_NONE && copy_is_last_round(&job->request);
}

bool cluster_receives_last_round(const struct cluster *c, size_t node)
{
    for (const struct copy_job *job = c->machines[node].data.transfers; job != NULL;
         job = job->next)
        if (reads_last_round(job))
            return true;
    return false;
}

/* A transfer is in the list of the node that has asked for it. */
void copies_note_start(struct machine *m)
{
    for (size_t i = 0; i < m->cluster->options.nodes; i++) {
        for (struct copy_job *job = m->cluster->machines[i].data.transfers; job != NULL;
             job = job->next) {
            const char *name = job->request.name;
            bool is_stopped = node_is_stopped(m->node, name);

            if (job->from != m || !job->is_sent)
                continue;
            job->is_torn = job->is_torn || (reads_last_round(job) && !is_stopped);
            if (copy_is_torn_by_start(copy_is_last_round(&job->request) ? name : "", is_stopped))
                copies_cancel(job);
        }
    }
}

void copies_publish(struct machine *m)
{
    struct node_event event = {.type = NODE_COPIES};

    for (const struct sim_backup *b = m->card.backups; b <= m->card.backups + SIM_FOLDERS; b++)
        if (b->time != 0) {
            event.copies.copies[event.copies.count].folder = b->folder;
            event.copies.copies[event.copies.count++].time = b->time;
        }
    if (event.copies.count > 0)
        agent_post(m, &event);
}

void copies_discard(struct machine *m, size_t i)
{
    const struct sim_backup own = m->card.backups[i];
    struct cluster *c = m->cluster;
    bool has_other = false;

    for (const struct machine *o = c->machines; o < c->machines + c->options.nodes; o++)
        has_other = has_other || (o != m && o->card.backups[i].time >= own.time);
    if (!has_other)
        cluster_break(c, "pi%zu removes the newest backup of %s", m->index + 1, card_instance(i));
    m->card.backups[i] = (struct sim_backup){0};
    agent_post(m, &(struct node_event){.type = NODE_COPIES});
    copies_publish(m);
}

static void read_source(struct copy_job *job)
{
    const struct copy_request *request = &job->request;
    struct machine *from = job->from;
    size_t i = card_find(request->name);

    if (request->kind == COPY_DUMP)
        return;
    if (from->node != NULL &&
        copy_check_last_round(request, node_is_stopped(from->node, request->name),
                              &job->result.err) != ERR_NONE)
        return;
    if (copy_source_is_copy(request->source)) /* the one that the operator has chosen */
        job->content = strtoull(strrchr(request->source, '/') + 1, NULL, 10);
    else if (text_ends_with(request->source, COPY_EXPORT_SUFFIX) && from->data.exported == 0)
        err_set(&job->result.err, ERR_NOTFOUND, "there is no such export");
    else if (text_ends_with(request->source, COPY_EXPORT_SUFFIX))
        job->content = from->data.exported;
    else if (!from->card.folders[i].exists)
        err_set(&job->result.err, ERR_NOTFOUND, "there is no such folder");
    else if (!copy_kind_is_staged(request->kind) && !request->live && card_is_open(from, i))
        cluster_break(from->cluster, "pi%zu copies %s without stopping it", from->index + 1,
                      request->name);
    else
        job->content = card_read(from, i);
    if (request->kind == COPY_CURRENT)
        job->read = (struct sim_current){{.time = world_wall(from->cluster)},
                                         job->content,
                                         ++from->cluster->serials,
                                         world_now(from->cluster)};
}

static void store_result(struct copy_job *job)
{
    struct cluster *c = job->to->cluster;
    size_t i = card_find(job->request.name);

    if (job->is_torn)
        cluster_break(c, "pi%zu stores a last round during which %s has started",
                      job->to->index + 1, job->request.name);
    if (job->request.kind == COPY_CURRENT) {
        (void)currents_store(job->to, &job->request, &job->read, &job->result.err);
        return;
    }
    if (job->request.kind == COPY_STAGED) {
        job->to->data.staged[i] = job->content;
        return;
    }
    job->to->card.backups[i] = (struct sim_backup){
        strtoull(job->request.folder, NULL, 16), job->content,
        copy_source_is_copy(job->request.source) ? job->from->card.backups[i].time : world_wall(c),
        .is_own = job->from == job->to};
    c->stats.backups++;
    copies_publish(job->to);
}

/* Returns whether the transfer has ended. */
static bool advance(struct machine *m, struct copy_job *job)
{
    struct cluster *c = m->cluster;

    if (job->lives != job->from->life + job->to->life ||
        !world_linked(c, job->from->index, job->to->index) ||
        world_chance(c, c->chances.fetch_fails / 4))
        err_set(&job->result.err, ERR_UNREACHABLE, "the connection was lost");
    if (job->result.err.code != ERR_NONE)
        return true;
    if (job->is_sent) {
        store_result(job);
        return true;
    }
    read_source(job);
    job->is_sent = true;
    job->due = plan_phase(m);
    if (job->watcher.sent != NULL)
        job->watcher.sent(job->watcher.context);
    return false;
}

void copies_advance(struct machine *m)
{
    for (struct copy_job **at = &m->data.transfers, *job; (job = *at) != NULL;) {
        if (job->due > world_now(m->cluster) || !advance(m, job)) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        job->watcher.done(job->watcher.context, &job->result);
        free(job);
    }
}

void copies_free(struct machine *m)
{
    while (m->data.transfers != NULL) {
        struct copy_job *job = m->data.transfers;

        m->data.transfers = job->next;
        free(job);
    }
}
