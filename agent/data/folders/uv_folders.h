/* The daemon's side of the data folders: it watches them, stores their identities and the claims,
 * and offers the steps from which a move, a restore and a copy are built. The disk is written on
 * the store's worker, in order. Loop thread only, and not from within a step of the node unless a
 * function says so. */
#ifndef COVEY_FOLDERS_UV_FOLDERS_H
#define COVEY_FOLDERS_UV_FOLDERS_H

#include "agent/data/folders/uv_empty.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

/* An empty folder is checked after a change. One that has only directories is polled. */
#define FOLDERS_URGENT_MS 200 /* between checks of a folder that is kept once it has a file */
#define FOLDERS_WATCH_MS 1000 /* the same for a workload without a data setting */
#define FOLDERS_SCAN_MS 5000  /* between checks of all folders */

/* Receives the result of a step. @err is valid during the call, and only if @rc is an error. */
typedef void folders_done(void *context, int rc, const struct err *err);

struct folders {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct worker **worker; /* the store's; NULL during shutdown */

    uv_timer_t timer;
    struct uv_empty empty;
    uint64_t scanned_ms;               /* of the last check of all folders, by the loop's clock */
    uint32_t changes, scanned_changes; /* counts of the reasons for an early scan */
    bool scanning, is_scanning_disks;
    bool write_failed;              /* and that was reported */
    struct folders_waiter *waiters; /* for folders_assign */
};

/* Reads the stored claims into @claims (claims_free). A damaged file is reported; the peers
 * replace it. Puts back each claimed folder whose replacement was interrupted. Returns whether the
 * claims were synced with the cluster. */
bool folders_load_claims(struct folders *folders, struct claims *claims);
/* Reports all folders to the node and starts to watch them. Call it before peers are admitted. */
void folders_open(struct folders *folders);
/* Whether a folder may have its first file, and the core does not know it yet. */
bool folders_await_scan(const struct folders *folders);
void folders_scan_all(struct folders *folders); /* soon, because a disk has come or gone */
/* For a change of the folder of @instance. */
struct worker *folders_choose_worker(const struct folders *folders, const char *instance);
void folders_load_mark(struct folders *folders, const char *instance); /* and reports it */
void folders_close(struct folders *folders); /* waiting callbacks get ERR_BUSY */

/* ---- effects, from within a step ---- */
void folders_store_claims(struct folders *folders, const struct effect_claims *effect);
void folders_identify(struct folders *folders, const struct effect_folder *effect);
void folders_store_mark(struct folders *folders, const struct effect_pair_mark *effect);
/* The last check before EFFECT_START. False: the folder is not the instance's own; the node has
 * been notified that the start failed. */
bool folders_allow_start(struct folders *folders, const struct effect_start *effect);
/* Call before the node hears that @process has exited: reports if it has saved a first file,
 * or has removed the last one. */
void folders_note_exit(struct folders *folders, const char *process);

/* ---- steps of operations ---- */
/* The three calls below call @done once, never before they return, unless they return an error:
 * ERR_INVALID (@instance, or an id of 0), ERR_BUSY (agentd is stopping), ERR_NOMEM. */

/* Claims @instance for the folder @id on the member @node, with a new epoch. NODE_NONE releases
 * the claim instead. The claim is stored here before other nodes hear of it. If this node cannot
 * store it, it takes effect anyway, and @done gets no error. ERR_NOTFOUND: @node is no member. */
int folders_assign(struct folders *folders, const char *instance, node_id node, uint64_t id,
                   folders_done *done, void *context, struct err *err);

/* os_folders_install and os_folders_set_aside. The instance must not run here (ERR_CONFLICT). The
 * node knows the new state of the folder when @done is called. */
int folders_install(struct folders *folders, const char *instance, const char *staged, uint64_t id,
                    folders_done *done, void *context, struct err *err);
int folders_set_aside(struct folders *folders, const char *instance, folders_done *done,
                      void *context, struct err *err);

#endif
