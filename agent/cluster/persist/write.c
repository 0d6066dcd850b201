/* Writes the persistent state. Each write is a job for the store's thread with a copy of its
 * value. While the disk stalls, batches of events and API requests fill that thread's queue. A
 * write is still taken then, and replaces a waiting write of the same subject. A write that fails
 * stays in a backlog and is repeated, unless the node is told and repeats it itself. */
#include <assert.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/cluster/persist/good_revisions.h"
#include "agent/cluster/persist/os_start.h"
#include "agent/cluster/persist/persist.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_disk_reserve.h"
#include "proto/record/value_codec.h"

struct write {
    struct persist *persist;
    int (*write)(struct write *write, const void *value, struct store *store);
    void (*answer)(struct persist *persist, const void *value, bool failed); /* or NULL */
    enum fact fact;
    uint64_t subject;
    struct write *next; /* in the backlog */
    int rc;
    struct err err;
    size_t size;
    alignas(max_align_t) char value[];
};

static int try_write(struct write *write, struct store *store)
{
    int rc = write->write(write, write->value, store);

    if (rc == ERR_NOSPACE && os_disk_reserve_take(write->persist->self->config->state_dir))
        rc = write->write(write, write->value, store);
    return rc;
}

/* ---- the backlog, on the store's thread ---- */

static bool may_succeed_later(int rc)
{
    return rc == ERR_NOSPACE || rc == ERR_IO || rc == ERR_NOMEM;
}

static void remove_from_backlog(struct write **link)
{
    struct write *write = *link;

    *link = write->next;
    keys_wipe(write, sizeof *write + write->size);
    free(write);
}

/* The link to the write of @subject, or the end of the backlog. */
static struct write **find_in_backlog(struct persist *persist, uint64_t subject)
{
    struct write **link = &persist->backlog;

    while (*link != NULL && (*link)->subject != subject)
        link = &(*link)->next;
    return link;
}

int persist_write_backlog(struct persist *persist, struct store *store, struct err *err)
{
    struct write **link = &persist->backlog;
    int failure = ERR_NONE;

    /* A full disk keeps the order. Other failures may concern one file, and hold up no other. */
    while (*link != NULL && failure != ERR_NOSPACE) {
        int rc = try_write(*link, store);

        if (may_succeed_later(rc)) {
            failure = err_set(err, rc, "%s", (*link)->err.text);
            link = &(*link)->next;
        } else {
            remove_from_backlog(link);
        }
    }
    return failure;
}

void persist_free_backlog(struct persist *persist)
{
    while (persist->backlog != NULL)
        remove_from_backlog(&persist->backlog);
}

static void run_write(void *value, struct store *store)
{
    struct write *write = value;
    struct write **link = find_in_backlog(write->persist, write->subject);

    if (*link != NULL)
        remove_from_backlog(link);
    write->rc = persist_write_backlog(write->persist, store, &write->err);
    if (write->rc != ERR_NOSPACE)
        write->rc = try_write(write, store);
    if (write->answer != NULL || !may_succeed_later(write->rc))
        return;
    link = find_in_backlog(write->persist, write->subject);
    *link = malloc(sizeof *write + write->size);
    if (*link != NULL)
        memcpy(*link, write, sizeof *write + write->size);
}

static void run_backlog(void *value, struct store *store)
{
    (void)persist_write_backlog(*(struct persist **)value, store, NULL);
}

/* ---- queueing ---- */

void persist_retry(struct persist *persist)
{
    (void)task_start(persist->store, run_backlog, NULL, &persist, sizeof(struct persist *), NULL);
}

static void on_written(void *value)
{
    struct write *write = value;

    if (write->rc != ERR_NONE)
        journal_report(write->persist->journal, EFFECT_ERROR, "store", "%s", write->err.text);
    if (write->answer != NULL)
        write->answer(write->persist, write->value, write->rc != ERR_NONE);
    persist_written(write->persist, write->rc);
}

/* Queues the write @how with a copy of @size bytes of @value. It must leave nothing of an earlier
 * write with the same @subject. */
static void submit_write(struct persist *persist, const struct write *how, uint64_t subject,
                         const void *value, size_t size)
{
    struct write *write = malloc(sizeof *write + size);
    struct err err = {.text = "out of memory"};
    int rc = ERR_NOMEM;

    if (write != NULL) {
        *write = *how;
        write->persist = persist;
        write->subject = subject;
        write->size = size;
        if (size > 0)
            memcpy(write->value, value, size);
        rc = task_start_durable(persist->store, subject | 1U, run_write, on_written, write,
                                sizeof *write + size, &err);
        keys_wipe(write, sizeof *write + size);
        free(write);
    }
    if (rc == ERR_NONE)
        return;
    journal_report(persist->journal, EFFECT_ERROR, "store", "not stored: %s", err.text);
    if (how->answer != NULL)
        how->answer(persist, value, true);
}

static uint64_t hash_subject(const char *kind, uint64_t which)
{
    return hash64_mix(hash64_string(kind), which);
}

/* ---- facts ---- */

static int write_fact(struct write *write, const void *value, struct store *store)
{
    return fact_write(store, write->fact, value, write->size / fact_size(write->fact), &write->err);
}

/* After a failed write the node neither announces nor starts the run, and retries. */
static void answer_cron(struct persist *persist, const void *value, bool failed)
{
    const struct effect_cron *cron = value;

    queue_submit(
        persist->queue,
        &(struct node_event){.type = NODE_CRON, .cron = {cron->workload, cron->number, failed}});
}

/* The facts of workloads are written one by one, and all others as a whole. */
static uint64_t hash_fact(enum fact fact, const void *values)
{
    return hash_subject("fact", hash64_mix(hash64_string(fact_subject(fact, values)), fact));
}

void persist_fact(struct persist *persist, enum fact fact, const void *values, size_t count)
{
    const struct write write = {
        .write = write_fact, .fact = fact, .answer = fact == FACT_CRON ? answer_cron : NULL};

    assert(fact != FACT_VERSION); /* it is written with its peer */
    assert(count == 1 || fact_subject(fact, values)[0] == '\0');
    if (fact == FACT_DRAIN)
        persist->known.drain = *(const bool *)values;
    submit_write(persist, &write, hash_fact(fact, values), values, count * fact_size(fact));
}

struct stored_revisions {
    struct value_revisions summary;
    size_t count;
    struct app apps[];
};

/* The head follows the apps: a commit can be taken in twice, but must not be skipped. */
static int write_revisions(struct write *write, const void *value, struct store *store)
{
    const struct stored_revisions *all = value;
    int rc = fact_write(store, FACT_REVISION, all->apps, all->count, &write->err);

    if (rc == ERR_NONE)
        rc = fact_write(store, FACT_HEAD, &all->summary, 1, &write->err);
    return rc == ERR_NONE ? good_revisions_update(store, all->apps, all->count, &write->err) : rc;
}

void persist_revisions(struct persist *persist, const struct revisions *revisions)
{
    size_t size = sizeof(struct stored_revisions) + revisions->count * sizeof(struct app);
    struct stored_revisions *all = malloc(size);

    if (all == NULL) {
        journal_report(persist->journal, EFFECT_ERROR, "store", "not stored: %s",
                       err_text(ERR_NOMEM));
        return;
    }
    all->summary = revisions->summary;
    all->count = revisions->count;
    for (size_t i = 0; i < all->count; i++)
        all->apps[i] = revisions->apps[i];
    submit_write(persist, &(struct write){.write = write_revisions}, hash_subject("revisions", 0),
                 all, size);
    free(all);
}

/* Records in the commit history why a commit was rolled back. */
static int write_bad_commit(struct write *write, const void *value, struct store *store)
{
    const struct effect_marks *marks = value;
    struct store_commit commit = {.applied_at = (int64_t)time(NULL)};

    memcpy(commit.commit, marks->marks.bad[0], sizeof commit.commit);
    snprintf(commit.subject, sizeof commit.subject, "%s", marks->subject);
    return store_roll_back_commit(store, &commit, marks->reason, &write->err);
}

static int write_unready_commit(struct write *write, const void *value, struct store *store)
{
    return store_mark_unready(store, ((const struct effect_marks *)value)->unready, &write->err);
}

static int write_ready_commit(struct write *write, const void *value, struct store *store)
{
    return store_mark_ready(store, ((const struct effect_marks *)value)->ready, (int64_t)time(NULL),
                            &write->err);
}

void persist_marks(struct persist *persist, const struct effect_marks *marks)
{
    persist_fact(persist, FACT_MARKS, &marks->marks, 1);
    if (marks->marks.failure.number > 0)
        persist_fact(persist, FACT_FAILURE, &marks->marks.failure, 1);
    if (marks->reason[0] != '\0')
        submit_write(persist, &(struct write){.write = write_bad_commit},
                     hash_subject("bad", hash64_string(marks->marks.bad[0])), marks, sizeof *marks);
    if (marks->unready[0] != '\0')
        submit_write(persist, &(struct write){.write = write_unready_commit},
                     hash_subject("unready", hash64_string(marks->unready)), marks, sizeof *marks);
    if (marks->ready[0] != '\0')
        submit_write(persist, &(struct write){.write = write_ready_commit},
                     hash_subject("ready", hash64_string(marks->ready)), marks, sizeof *marks);
}

/* ---- peers ---- */

struct peer {
    struct kept_peer kept;
    char version[VALUE_VERSION_MAX];
    bool revoked;
};

/* Writes the peer to the store, and to a file in case the store is lost. */
static int write_peer(struct write *write, const void *value, struct store *store)
{
    const struct peer *peer = value;
    struct store_peer stored = persist_stored_peer(&peer->kept);
    struct peer_version version = {0};
    int rc;

    node_id_format(stored.id, version.id);
    if (!peer->revoked)
        memcpy(version.version, peer->version, sizeof version.version);
    stored.revoked = peer->revoked;
    if (peer->revoked)
        rc = kept_drop_peer(write->persist->kept, stored.id, &write->err);
    else
        rc = kept_save_peer(write->persist->kept, &peer->kept, &write->err);
    if (rc == ERR_NONE)
        rc = store_peer_put(store, &stored, &write->err);
    return rc == ERR_NONE ? fact_write(store, FACT_VERSION, &version, 1, &write->err) : rc;
}

void persist_peer(struct persist *persist, const struct effect_peer *effect)
{
    struct peer peer = {.kept.addr = effect->head->addr, .revoked = effect->revoked};

    value_head_admission(effect->head, &peer.kept.admission);
    memcpy(peer.version, effect->head->version, sizeof peer.version);
    submit_write(persist, &(struct write){.write = write_peer}, hash_subject("peer", effect->id.v),
                 &peer, sizeof peer);
}

struct revoked {
    struct keys_revocation revocation;
    struct peer peer;
};

/* Writes the file first, because it is signed and survives the loss of the store. */
static int write_revoked(struct write *write, const void *value, struct store *store)
{
    const struct revoked *revoked = value;
    int rc = kept_save_revocation(write->persist->kept, &revoked->revocation, &write->err);

    return rc == ERR_NONE ? write_peer(write, &revoked->peer, store) : rc;
}

void persist_revocation(struct persist *persist, const struct keys_revocation *revocation)
{
    struct revoked revoked = {.revocation = *revocation, .peer.revoked = true};
    struct keys_admission *admission = &revoked.peer.kept.admission;
    const struct value_head *head =
        node_peer(persist->self->node, keys_node_id(revocation->public_key));

    admission->role = head != NULL ? head->role : VALUE_ROLE_AGENT;
    admission->serial = head != NULL ? head->serial : 0;
    memcpy(admission->public_key, revocation->public_key, KEYS_PUBLIC);
    memcpy(admission->name, revocation->name, sizeof admission->name);
    submit_write(persist, &(struct write){.write = write_revoked},
                 hash_subject("revoked", keys_node_id(revocation->public_key).v), &revoked,
                 sizeof revoked);
}

/* ---- voters, boot numbers, epochs ---- */

static int write_voters(struct write *write, const void *value, struct store *store)
{
    (void)store;
    return kept_save_voters(write->persist->kept, value, &write->err);
}

/* After a failed write the node does not adopt the voter set, and retries later. */
static void answer_voters(struct persist *persist, const void *value, bool failed)
{
    struct node_event event = {.type = NODE_VOTERS};

    if (!failed)
        event.voters = *(const struct voters_state *)value;
    queue_submit(persist->queue, &event);
}

void persist_voters(struct persist *persist, const struct voters_state *voters)
{
    submit_write(persist, &(struct write){.write = write_voters, .answer = answer_voters},
                 hash_subject("voters", 0), voters, sizeof *voters);
}

static int write_boot(struct write *write, const void *value, struct store *store)
{
    return store_raise_boot(store, *(const uint32_t *)value, &write->err);
}

void persist_boot(struct persist *persist, uint32_t at_least)
{
    struct err err;

    if (os_start_raise(persist->self->config->run_dir, at_least, &err) != ERR_NONE)
        journal_report(persist->journal, EFFECT_WARNING, "node", "%s", err.text);
    submit_write(persist, &(struct write){.write = write_boot}, hash_subject("boot", at_least),
                 &at_least, sizeof at_least);
}

static int write_epochs(struct write *write, const void *value, struct store *store)
{
    (void)store;
    return keystore_save_epochs(write->persist->keys, value, &write->err);
}

void persist_epochs(struct persist *persist, const struct keys_epoch *epochs, size_t count)
{
    struct keystore_epochs kept = {.count = count};

    assert(count <= KEYSTORE_EPOCHS);
    memcpy(kept.epochs, epochs, count * sizeof *epochs);
    submit_write(persist, &(struct write){.write = write_epochs}, hash_subject("epochs", 0), &kept,
                 sizeof kept);
    keys_wipe(&kept, sizeof kept);
}

/* ---- leases: written to run_dir on the loop thread ---- */

bool persist_leases(struct persist *persist, const struct node_out *out)
{
    bool failing = persist->leases_due;
    struct node_saved saved;
    struct err err;

    for (size_t i = 0; i < out->count; i++)
        persist->leases_due |= out->effects[i].type == EFFECT_LEASE_PERSIST;
    if (!persist->leases_due)
        return true;
    node_export(persist->self->node, os_clock_now(), &saved);
    if (os_saved_write(persist->leases, &saved, &err) == ERR_NONE)
        persist->leases_due = false;
    else if (!failing)
        journal_report(persist->journal, EFFECT_ERROR, "lease",
                       "%s. No lease is taken or granted meanwhile", err.text);
    return !persist->leases_due;
}
