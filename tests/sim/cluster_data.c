/* Data folders and claims on the nodes' cards, and two invariants: no kept instance starts on a
 * folder that is not its own, and no two processes have one workload's data unless its manifest
 * allows it.
 *
 * The check does not trust folder ids or claims. Each folder has a content, which a process changes
 * when it starts and whenever the folder has been copied. The own folder of an instance is the one
 * with the content that its last write left, so a move that loses a write is found too. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster_internal.h"

#define SCAN_MS 200
#define REVOKE_AFTER_MS 20000 /* the old card's last datagrams are gone by then */

static const char *const instances[SIM_FOLDERS] = {"db.0", "db.1", "notes.0", "renamed.0",
                                                   "renamed.1"};

const char *card_instance(size_t i)
{
    return instances[i];
}

size_t card_find(const char *process)
{
    char name[INSTANCE_MAX];
    size_t i = 0;

    effect_base(process, name);
    while (i < SIM_FOLDERS && strcmp(instances[i], name) != 0)
        i++;
    return i;
}

static struct data_folder read_folder(const struct machine *m, size_t i)
{
    const struct sim_folder *folder = &m->card.folders[i];
    struct data_folder seen = {.id = folder->id,
                               .exists = folder->exists,
                               .has_files = folder->content != 0,
                               .is_empty = folder->exists && folder->content == 0,
                               .was_used = folder->was_used,
                               .is_sole = folder->is_sole};

    snprintf(seen.instance, sizeof seen.instance, "%s", instances[i]);
    return seen;
}

void card_scan_folder(struct machine *m, size_t i)
{
    struct sim_folder *folder = &m->card.folders[i];

    folder->was_used = folder->was_used || (folder->id != 0 && folder->content != 0);
    agent_post(m, &(struct node_event){.type = NODE_FOLDER, .folder = read_folder(m, i)});
}

/* ---- the agent's side ---- */

void card_load(const struct machine *m, struct node_config *config, struct claims *claims)
{
    bool synced = false;

    *claims = (struct claims){0};
    if (m->card.claims.size > 0 &&
        claims_decode(m->card.claims.data, m->card.claims.size, claims, &synced) != ERR_NONE)
        cluster_break(m->cluster, "pi%zu cannot read the claims that it wrote", m->index + 1);
    config->claims = claims;
    config->claims_unsynced = !synced;
}

void card_scan(struct machine *m)
{
    for (size_t i = 0; i < SIM_FOLDERS; i++)
        if (m->card.folders[i].exists)
            card_scan_folder(m, i);
}

void card_effect(struct machine *m, const struct effect *effect)
{
    struct cluster *c = m->cluster;
    struct task *task;

    if (effect->type == EFFECT_FOLDER && shop_is_named(effect->folder.instance)) {
        shop_write(m, effect);
        return;
    }
    task = world_task(m, TASK_CARD, world_range(c, 5, 80), m->life);
    /* A move away from a card that takes no writes is allowed, and promises less. */
    task->fails = world_chance(c, c->chances.store_fails) && m->data.machine.holds == NULL;
    if (effect->type == EFFECT_FOLDER) {
        task->event.type = NODE_FOLDER;
        task->folder = effect->folder;
        return;
    }
    task->event = (struct node_event){.type = NODE_CLAIMS, .claims = effect->claims.result};
    text_truncate(&m->card.unwritten, 0);
    text_append(&m->card.unwritten, effect->claims.file, effect->claims.size);
}

static void change_folder(struct sim_folder *folder, const struct effect_folder *effect)
{
    if (effect->change == FOLDER_IDENTIFY && effect->id != 0)
        *folder = (struct sim_folder){effect->id, folder->content, .exists = true};
    else if (effect->change == FOLDER_ALLOW_EMPTY)
        folder->was_used = false;
    else if (effect->change != FOLDER_IDENTIFY)
        folder->is_sole = effect->change == FOLDER_MARK_SOLE;
}

void card_task(struct machine *m, struct task *task)
{
    size_t i = card_find(task->folder.instance);
    struct sim_folder *folder;

    if (task->event.type == NODE_CLAIMS) {
        if (!task->fails) {
            text_truncate(&m->card.claims, 0);
            text_append(&m->card.claims, m->card.unwritten.data, m->card.unwritten.size);
            m->card.synced = task->event.claims.synced;
            m->card.digest = task->event.claims.digest;
            m->cluster->claim_writes++;
        }
        task->event.claims.failed = task->fails;
        agent_post(m, &task->event);
        return;
    }
    if (i == SIM_FOLDERS)
        return;
    folder = &m->card.folders[i];
    if (!task->fails && folder->id == task->folder.previous)
        change_folder(folder, &task->folder);
    card_scan_folder(m, i);
}

bool card_is_known_everywhere(const struct machine *m, size_t i)
{
    const struct cluster *c = m->cluster;
    const struct data_claim *claim = node_claim(m->node, instances[i]);

    for (size_t k = 0; k < c->options.nodes; k++)
        if (c->machines[k].member && c->machines[k].card.digest != m->node->data.known)
            return false;
    return claim != NULL && claim->state == DATA_KEPT && node_id_equal(claim->node, m->id);
}

void card_save(struct machine *m, const struct program *p)
{
    size_t i = card_find(p->name);

    m->card.folders[i].content = ++m->cluster->serials;
    if (!p->stands_in)
        m->cluster->contents[i % SIM_KEPT] = m->card.folders[i].content;
    card_scan_folder(m, i); /* as folders_note_exit does */
}

/* A program that saves when it stops has its data in memory, so a process on any node or under its
 * former name counts. The workloads of this model allow two processes only by handOver. */
static void check_alone(struct machine *m, size_t i, const struct effect_start *start)
{
    struct cluster *c = m->cluster;

    for (struct machine *other = c->machines; other < c->machines + c->options.nodes; other++)
        for (const struct program *p = other->processes; p < other->processes + PROCESSES_MAX;
             p++) {
            size_t k = card_find(p->name);

            if ((p->state != PROCESS_STARTING && p->state != PROCESS_RUNNING) || k == SIM_FOLDERS ||
                (other == m && strcmp(p->name, start->instance) == 0))
                continue;
            if (p->saves && !flock_present(flock_find(&m->node->flock, other->id)))
                continue; /* nobody can tell that node from one that is off */
            if (other == m && k == i ? !start->workload->hand_over && p->probe_port == 0
                                     : p->saves && k % SIM_KEPT == i % SIM_KEPT)
                cluster_break(c, "pi%zu starts %s while %s on pi%zu has its data", m->index + 1,
                              start->instance, p->name, other->index + 1);
        }
}

static void check_start(struct machine *m, size_t i, const struct effect_start *start)
{
    struct cluster *c = m->cluster;
    struct sim_folder *folder = &m->card.folders[i];
    uint64_t *own = &c->contents[i % SIM_KEPT]; /* a renamed instance has the same data */
    uint64_t *restored = &c->restored[i % SIM_KEPT];

    if (*restored != 0 && folder->content == *restored)
        *restored = 0;
    else if (*own != 0 && folder->content != *own)
        cluster_break(c, "pi%zu starts %s on %s", m->index + 1, start->instance,
                      folder->content == 0 ? "an empty folder" : "a folder that is not its own");
    folder->exists = true;
    if (start->args[1] != NULL) /* "saves" */
        return;
    folder->content = ++c->serials;
    /* With the cluster's default, the promise begins when the first file has been reported. */
    if (*own != 0 || start->workload->data == DESIRED_DATA_KEEP || card_is_known_everywhere(m, i))
        *own = folder->content;
}

bool card_allow_start(struct machine *m, const struct effect_start *start)
{
    size_t i = card_find(start->instance);
    struct node_event seen = {.type = NODE_FOLDER};
    struct node_event failed = {.type = NODE_EXITED};

    if (i == SIM_FOLDERS)
        return true;
    seen.folder = read_folder(m, i);
    seen.folder.is_before_start = true;
    agent_post(m, &seen);
    if (start->folder != 0 && data_folder_check(&seen.folder, start->folder) != DATA_FLAG_NONE) {
        failed.instance.instance = start->instance;
        failed.instance.exit = (struct supervise_exit){SUPERVISE_EXIT_FAILED, ENOENT};
        agent_post(m, &failed);
        return false;
    }
    check_alone(m, i, start);
    check_start(m, i, start);
    snprintf(world_task(m, TASK_CARD, SCAN_MS, m->life)->folder.instance, DATA_INSTANCE_MAX, "%s",
             instances[i]);
    return true;
}

bool card_is_open(const struct machine *m, size_t i)
{
    for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if ((p->state == PROCESS_STARTING || p->state == PROCESS_RUNNING) &&
            card_find(p->name) == i)
            return true;
    return false;
}

bool card_is_open_elsewhere(const struct machine *m, const char *process)
{
    for (size_t k = 0; k < m->cluster->options.nodes; k++)
        if (k != m->index && card_is_open(&m->cluster->machines[k], card_find(process)))
            return true;
    return false;
}

uint64_t card_read(struct machine *m, size_t i)
{
    struct cluster *c = m->cluster;
    uint64_t content = m->card.folders[i].content;

    if (content != 0 && content == c->contents[i % SIM_KEPT] && card_is_open(m, i) && !c->is_idle)
        c->contents[i % SIM_KEPT] = m->card.folders[i].content = ++c->serials;
    return content;
}

void card_free(struct machine *m)
{
    text_free(&m->card.claims);
    text_free(&m->card.unwritten);
    m->card = (struct card){0};
}

/* ---- what happens to cards ---- */

/* Claims are only promised to survive while another card has them. */
static bool are_others_current(const struct machine *m)
{
    const struct cluster *c = m->cluster;

    for (size_t k = 0; k < c->options.nodes; k++)
        if (c->machines[k].member &&
            (!c->machines[k].card.synced || c->machines[k].card.digest != m->card.digest))
            return false;
    return true;
}

static void give_new_identity(struct machine *m)
{
    struct cluster *c = m->cluster;
    struct node_event revoke = {.type = NODE_REVOKE, .peer.id = m->id};

    m->id.v++;
    m->cards++;
    m->member = m->drained = false;
    m->voters = (struct voters_state){0};
    m->marks = (struct rollout_marks){0};
    revisions_free(&m->revisions);
    release_log_free(&m->app_releases);
    m->head = -1;
    m->builds.result_count = 0;
    m->builds.release = (struct node_release){0};
    memset(m->repo, 0, sizeof m->repo);
    for (size_t k = 0; k < c->options.nodes; k++) {
        m->known[k] = c->machines[k].known[m->index] = false;
        agent_post(&c->machines[k], &revoke);
    }
    cluster_start(c, 0);
    cluster_admit(c, m->index);
}

void cluster_damage_card(struct cluster *c, size_t node, enum cluster_damage damage)
{
    struct machine *m = &c->machines[node];
    struct card kept;

    cluster_power_cut(c, node, CLUSTER_NEVER);
    m->life++; /* if it was off already, the start that was planned does not happen */
    if (damage == CLUSTER_REPLACED)
        cluster_run(c, REVOKE_AFTER_MS);
    kept = m->card;
    if (are_others_current(m)) {
        world_trace(c, "pi%zu: its card is damaged (%d)", node + 1, (int)damage);
        card_free(m);
        if (damage == CLUSTER_CLAIMS_LOST)
            memcpy(m->card.folders, kept.folders, sizeof kept.folders);
        if (damage == CLUSTER_REPLACED && node > 0)
            give_new_identity(m);
    }
    if (m->cards == 0 || damage != CLUSTER_REPLACED || node == 0 || m->card.synced)
        cluster_start(c, node);
}

void cluster_restore_backup(struct cluster *c, size_t node)
{
    struct machine *m = &c->machines[node];

    cluster_power_cut(c, node, CLUSTER_NEVER);
    m->life++; /* a write that was under way does not reach the new card */
    m->voters = (struct voters_state){0};
}

unsigned cluster_voters(const struct cluster *c, size_t node)
{
    unsigned count = 0;

    for (size_t k = 0; k < c->options.nodes; k++)
        count += voter_set_has(&c->machines[node].voters.current, c->machines[k].id);
    return count;
}

bool cluster_explains_vip(const struct cluster *c, size_t node, const char *text)
{
    const struct machine *m = &c->machines[node];
    struct status *status;
    bool found;

    if (m->node == NULL || node_status(m->node, world_local(m), world_wall(c), &status) != ERR_NONE)
        return false;
    found = strstr(status->headline, "held by nobody") != NULL &&
            strstr(status->headline, text) != NULL;
    status_free(status);
    return found;
}

void cluster_delete_folder(struct cluster *c, size_t node, bool only_files)
{
    size_t i = rng_index(c->rng, SIM_FOLDERS);
    struct machine *m = &c->machines[node];
    struct sim_folder *folder = &m->card.folders[i];

    /* What vanishes under a running program counts as deleted by that program. */
    if (!folder->was_used || (only_files && card_is_open(m, i)))
        return;
    world_trace(c, "pi%zu: the files of %s are deleted", node + 1, instances[i]);
    folder->content = 0;
    folder->exists = only_files;
    if (world_chance(c, 0.5)) /* otherwise only the check before a start sees it */
        card_scan_folder(m, i);
}

/* ---- at rest ---- */

uint64_t cluster_content(const struct cluster *c, const char *instance)
{
    return c->contents[card_find(instance)];
}

unsigned cluster_count_folders(const struct cluster *c, const char *instance)
{
    unsigned count = 0;

    for (size_t k = 0; k < c->options.nodes; k++)
        count += c->machines[k].card.folders[card_find(instance)].content != 0;
    return count;
}

uint64_t cluster_claim_writes(const struct cluster *c)
{
    return c->claim_writes;
}

size_t cluster_claim_records(const struct cluster *c)
{
    return records_count(c->machines[0].node->flock.records, NODE_NONE, "claims/");
}

int cluster_runs_on(struct cluster *c, const char *instance)
{
    int found = -1;

    for (size_t k = 0; k < c->options.nodes; k++)
        for (size_t p = 0; p < PROCESSES_MAX; p++) {
            const struct program *program = &c->machines[k].processes[p];

            if (program->state != PROCESS_RUNNING ||
                card_find(program->name) != card_find(instance) ||
                shop_is_named(program->name) != shop_is_named(instance))
                continue;
            if (found >= 0 && found != (int)k)
                return -1;
            found = (int)k;
        }
    return found;
}
