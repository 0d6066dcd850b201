/* The agent's persistent state: the store, which has its own worker, and the files beside it. It is
 * read at the start, and all changes are written through this module. A failed write is reported
 * and repeated, and does not stop workloads. Loop thread only, unless noted. */
#ifndef COVEY_PERSIST_PERSIST_H
#define COVEY_PERSIST_PERSIST_H

#include "agent/cluster/persist/facts.h"
#include "agent/cluster/persist/os_kept.h"
#include "agent/cluster/persist/os_keystore.h"
#include "agent/cluster/persist/os_saved.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct persist {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    void (*damaged)(void *context); /* the store is corrupt; a restart rebuilds it */
    void *context;
    struct worker *store;
    struct keystore *keys;
    struct kept *kept;
    struct write *backlog;   /* failed writes, oldest first, one per subject; the store's thread */
    struct os_saved *leases; /* NULL until this node is in a cluster */
    bool leases_due;         /* the leases have changes that are not written yet */
    struct known known;      /* as loaded at the start; only .drain is kept up to date */
    uint32_t boot;           /* the number of this start, which is never reused */
    bool new_identity;       /* generated at this start, so this node has never voted */
    bool first_since_boot;   /* this is the first agent since the machine booted */
    bool restarted;          /* an agent ran earlier in this boot; this one resumes its leases */
};

/* Opens and reads everything below state_dir, and loads or generates the node's identity. Set
 * .self, .journal, .queue and .damaged first. @rolled_back: a newer release may have left a store
 * that this one cannot read. Call persist_free after a failure too. */
int persist_open(struct persist *persist, bool rolled_back, struct err *err);

void persist_free(struct persist *persist); /* after the loop */

/* Loads into @saved the last lease promises made in this boot of the machine. *@found: there are
 * any. */
int persist_open_leases(struct persist *persist, struct node_saved *saved, bool *found,
                        struct err *err);
void persist_close_leases(struct persist *persist);

/* Records the lease promises in @out. Call it before executing any effect of the step. A failed
 * write is retried at every later step. False: no effect that depends on leases may be executed. */
bool persist_leases(struct persist *persist, const struct node_out *out);

/* services.c: caches the k3s Services for a restart within this boot, so that the addresses of pods
 * are not released before k3s answers again. False: nothing is cached. */
bool persist_read_services(const struct persist *persist, struct services *services);
void persist_services(const struct persist *persist, const struct services *services);

/* Writes @count values of a fact: one, or a list (see facts.h). */
void persist_fact(struct persist *persist, enum fact fact, const void *values, size_t count);

void persist_peer(struct persist *persist, const struct effect_peer *peer);
void persist_voters(struct persist *persist, const struct voters_state *voters); /* NODE_VOTERS */
void persist_boot(struct persist *persist, uint32_t at_least);
void persist_epochs(struct persist *persist, const struct keys_epoch *epochs, size_t count);
void persist_revocation(struct persist *persist, const struct keys_revocation *revocation);
void persist_marks(struct persist *persist, const struct effect_marks *marks);
void persist_revisions(struct persist *persist, const struct revisions *revisions);

/* Repeats the writes that have failed. Call it periodically, and before the worker stops. */
void persist_retry(struct persist *persist);
/* The same on the store's thread. Errors: that of a write that has failed again. */
int persist_write_backlog(struct persist *persist, struct store *store, struct err *err);

/* ---- private to persist/ ---- */

void persist_free_backlog(struct persist *persist);

/* Converts an admitted peer to its form in the store. */
struct store_peer persist_stored_peer(const struct kept_peer *peer);

/* Receives the result of a job of the store's worker. ERR_CORRUPT stops the agent. */
void persist_written(void *persist, int rc);

#endif
