/* Opens and reads the persistent state at the start. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/os_next_keys.h"
#include "agent/cluster/persist/os_start.h"
#include "agent/cluster/persist/persist.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"

/* An earlier agent in this boot may have cast votes whose record is lost. Only the first agent of a
 * boot knows that there are none (docs/design/leases.md, rule 8), so the boot id is stored before
 * the first vote. A store without a boot id proves nothing, unless the node is new. */
static int record_boot_id(struct persist *persist, struct store *store, struct err *err)
{
    struct store_meta meta;
    char id[OS_BOOT_ID_TEXT] = "";
    int rc = os_clock_boot_id(id, err);

    if (rc != ERR_NONE)
        return rc;
    rc = store_meta_get(store, "boot/id", &meta, err);
    if (rc == ERR_NOTFOUND)
        persist->first_since_boot = persist->new_identity;
    else if (rc == ERR_NONE)
        persist->first_since_boot = strcmp((const char *)meta.value, id) != 0;
    else
        return rc;
    return store_meta_set(store, "boot/id", id, strlen(id), err);
}

/* After a restore, the start number must exceed any that the lost card reached. That number rose by
 * STORE_BOOT_STRIDE with each boot, and with the seconds that passed since the backup. */
#define RESTORED_STRIDE (256 * STORE_BOOT_STRIDE)

static int raise_boot_after_restore(const char *state_dir, struct store *store, struct err *err)
{
    uint32_t stored = 0;
    uint32_t now = (uint32_t)(os_clock_wall_ms() / 1000);
    int rc = store_next_boot(store, now, &stored, err);

    if (rc == ERR_NONE)
        rc = store_raise_boot(store, (stored > now ? stored : now) + RESTORED_STRIDE, err);
    if (rc == ERR_NONE)
        os_start_forget_restored(state_dir);
    return rc;
}

/* Chooses the start number. A restarted agent must renew its leases within a fraction of a second,
 * so it increments the number in run_dir and lets the worker store it later. */
static int choose_start_number(struct persist *persist, struct store *store, struct err *err)
{
    const char *run_dir = persist->self->config->run_dir;
    const char *state_dir = persist->self->config->state_dir;
    bool restored = os_start_restored(state_dir);
    int rc = ERR_NONE;

    if (restored)
        rc = raise_boot_after_restore(state_dir, store, err);
    persist->restarted = !restored && os_start_next(run_dir, &persist->boot, NULL) == ERR_NONE;
    if (persist->restarted || rc != ERR_NONE)
        return rc;
    rc = store_next_boot(store, (uint32_t)(os_clock_wall_ms() / 1000), &persist->boot, err);
    if (rc == ERR_NONE && os_start_raise(run_dir, persist->boot, err) != ERR_NONE)
        journal_report(persist->journal, EFFECT_WARNING, "node",
                       "the next start waits for the disk: %s", err->text);
    return rc;
}

/* For agentctl bugreport: new events soon displace these, and the system may keep no journal. */
static void keep_events_before_boot(const char *run_dir, const struct store_event *events,
                                    size_t count)
{
    char path[PATH_MAX], when[RFC3339_TEXT];
    struct text text = {0};

    for (size_t i = 0; i < count; i++) {
        rfc3339_format(events[i].time_ms * 1000, 0, when);
        text_put(&text, "%s %s: %s\n", when, events[i].subject, events[i].text);
    }
    if (text.size > 0 && os_path_format(path, NULL, "%s/events-before-boot", run_dir) == ERR_NONE)
        (void)os_file_replace(AT_FDCWD, path, text.data, text.size, 0600, OS_VOLATILE, NULL);
    text_free(&text);
}

/* Opens and reads the store, then hands it to its worker. */
static int open_store(struct persist *persist, bool rolled_back, struct err *err)
{
    const char *dir = persist->self->config->state_dir;
    struct known *known = &persist->known;
    struct store_event *events = NULL;
    struct store_opened opened;
    struct store *store;
    size_t count = 0;
    int rc = store_open(dir, &store, &opened, err);

    if (rc == ERR_VERSION && rolled_back && store_restore(dir, err) == ERR_NONE)
        rc = store_open(dir, &store, &opened, err);
    if (rc != ERR_NONE)
        return rc;
    if (opened.set_aside[0] != '\0')
        journal_report(persist->journal, EFFECT_ERROR, "store",
                       "the store was damaged (%.80s) and is set aside as %.100s; it is rebuilt "
                       "from Git and the peers",
                       opened.damage, opened.set_aside);
    rc = choose_start_number(persist, store, err);
    if (rc == ERR_NONE)
        rc = record_boot_id(persist, store, err);
    if (rc == ERR_NONE)
        rc = store_peers(store, &known->peers, &known->peer_count, err);
    if (rc == ERR_NONE)
        rc = facts_load(store, known, err);
    if (rc == ERR_NONE)
        known->has_applied = store_applied(store, &(struct store_commit){0}, NULL) == ERR_NONE;
    if (rc == ERR_NONE &&
        store_events_newest(store, JOURNAL_EVENTS_MAX / 2, &events, &count, NULL) == ERR_NONE)
        journal_load(persist->journal, events, count);
    if (!persist->restarted)
        keep_events_before_boot(persist->self->config->run_dir, events, count);
    free(events);
    if (rc == ERR_NONE)
        rc = worker_create(persist->self->loop, store, &persist->store, err);
    if (rc != ERR_NONE) {
        store_close(store);
        return rc;
    }
    journal_attach_store(persist->journal, persist->store, persist_written, persist);
    if (persist->restarted)
        persist_boot(persist, persist->boot);
    return ERR_NONE;
}

/* ---- cluster state that survives the loss of the store ---- */

struct store_peer persist_stored_peer(const struct kept_peer *peer)
{
    const struct keys_admission *admission = &peer->admission;
    struct store_peer stored = {.id = keys_node_id(admission->public_key),
                                .role = admission->role,
                                .serial = admission->serial,
                                .addr = peer->addr};

    memcpy(stored.public_key, admission->public_key, sizeof stored.public_key);
    memcpy(stored.admission, admission->signature, sizeof stored.admission);
    memcpy(stored.name, admission->name, sizeof stored.name);
    return stored;
}

/* Adds the peers that are missing from the store, which restores them after a rebuild. */
static int add_kept_peers(struct known *known, const struct kept_peer *peers, size_t count,
                          struct err *err)
{
    struct store_peer *grown =
        realloc(known->peers, (known->peer_count + count + 1) * sizeof *grown);

    if (grown == NULL)
        return err_set(err, ERR_NOMEM, "read the peers: %s", err_text(ERR_NOMEM));
    known->peers = grown;
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < known->peer_count &&
               memcmp(grown[at].public_key, peers[i].admission.public_key, KEYS_PUBLIC) != 0)
            at++;
        if (at == known->peer_count)
            grown[known->peer_count++] = persist_stored_peer(&peers[i]);
        else if (grown[at].serial ==
                 peers[i].admission.serial) /* a new cluster key signs the file */
            memcpy(grown[at].admission, peers[i].admission.signature, sizeof grown[at].admission);
    }
    return ERR_NONE;
}

static int open_kept(struct persist *persist, struct err *err)
{
    struct kept_peer *peers = NULL;
    size_t count = 0;
    int rc = kept_open(persist->self->config->state_dir, &persist->kept, err);

    if (rc == ERR_NONE)
        rc = kept_load_peers(persist->kept, &peers, &count, err);
    if (rc == ERR_NONE)
        rc = add_kept_peers(&persist->known, peers, count, err);
    free(peers);
    if (rc == ERR_NONE)
        rc = kept_load_voters(persist->kept, &persist->known.voters, err);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

static int open_keys(struct persist *persist, struct err *err)
{
    struct self *self = persist->self;
    char id[NODE_ID_TEXT];
    int rc = keystore_open(self->config->state_dir, &persist->keys, err);

    if (rc == ERR_NONE)
        rc = keystore_identity(persist->keys, &self->identity, &persist->new_identity, err);
    if (rc == ERR_NONE && persist->new_identity) {
        node_id_format(self->identity.id, id);
        journal_report(persist->journal, EFFECT_INFO, "node",
                       "created an identity for this node: %s", id);
    }
    return rc;
}

int persist_open(struct persist *persist, bool rolled_back, struct err *err)
{
    int rc = next_keys_install(persist->self->config->state_dir, err);

    if (rc == ERR_NONE)
        rc = open_keys(persist, err);
    if (rc == ERR_NONE)
        rc = open_store(persist, rolled_back, err);
    return rc == ERR_NONE ? open_kept(persist, err) : rc;
}

int persist_open_leases(struct persist *persist, struct node_saved *saved, bool *found,
                        struct err *err)
{
    assert(persist->leases == NULL);
    return os_saved_open(persist->self->config->run_dir, &persist->leases, saved, found, err);
}

void persist_close_leases(struct persist *persist)
{
    os_saved_close(persist->leases);
    persist->leases = NULL;
}

/* ---- shutdown ---- */

void persist_written(void *context, int rc)
{
    struct persist *persist = context;

    if (rc != ERR_CORRUPT || persist->self->stopping)
        return;
    journal_report(persist->journal, EFFECT_ERROR, "store",
                   "the store is damaged: agentd exits and rebuilds it at the next start");
    persist->damaged(persist->context);
}

void persist_free(struct persist *persist)
{
    persist_close_leases(persist);
    persist_free_backlog(persist);
    keystore_close(persist->keys);
    kept_close(persist->kept);
    free(persist->known.peers);
    standings_free(&persist->known.standings);
    revisions_free(&persist->known.revisions);
    release_log_free(&persist->known.app_releases);
    free(persist->known.crons);
    free(persist->known.releases);
    free(persist->known.copies_before);
    free(persist->known.versions);
}
