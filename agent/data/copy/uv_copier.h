/* Copies directories between nodes, verifies copies, and runs backup.restore.
 *
 * One agent asks the other over the link, and both hand that TCP connection to agent-data, so the
 * files need no port of their own and never pass through agentd. docs/design/copies.md has the
 * details. Call these functions on the loop's thread. */
#ifndef COVEY_DATA_COPY_UV_COPIER_H
#define COVEY_DATA_COPY_UV_COPIER_H

#include "agent/cluster/link/wire.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/result.h"
#include "agent/runtime/jobs/uv_jobs.h"

#define COPY_JOBS_MAX 8 /* transfers that a node takes part in at a time */

struct uv_instances;

struct copier {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire *wire;
    struct uv_jobs *background;
    const char *program;            /* agent-data */
    struct uv_instances *instances; /* NULL until this node is in a cluster */
    struct copy_job *jobs;
    struct queued_job transfers; /* runs from the first of those until the listing after the last */
    struct lost_dump *lost_dumps;
    struct verifier *verifier;
    struct restore *restores;
    struct folder_watcher *watchers;
    mono_t publish_at;                  /* when the copies are listed again */
    unsigned listings;                  /* that have not ended yet */
    bool needs_purge, is_purging;       /* see copier_purge */
    char relocating[NODE_NAME_MAX + 1]; /* a workload whose transfers are refused for now; or "" */
};

/* Starts copying from node @from to node @to. One of them, or both, must be this node. @job may be
 * NULL. Errors: ERR_INVALID, ERR_BUSY, ERR_NOMEM. Errors in the result: ERR_NOTFOUND (the source),
 * ERR_CORRUPT (a damaged copy), ERR_TRUNCATED (an empty dump), ERR_TIMEOUT (no instant),
 * ERR_NOSPACE, ERR_LIMIT, ERR_UNREACHABLE, ERR_BUSY, ERR_IO. A failed transfer leaves the source
 * and all copies as they were, and nothing staged. */
int copier_start(struct copier *copier, node_id from, node_id to,
                 const struct copy_request *request, const struct copy_watcher *watcher,
                 struct copy_job **job, struct err *err);
void copier_cancel(struct copy_job *job);

/* Runs a job of agent-data that is not a transfer. Errors: ERR_BUSY, ERR_NOMEM. */
int copier_run(struct copier *copier, const char *verb, const char *argument,
               const struct copy_watcher *watcher, struct err *err);

/* Has agent-data run os_current_purge, as soon as that can start. */
void copier_purge(struct copier *copier);

/* Finds the fingerprint of the folder of @instance, and keeps watching it until copier_end_looks or
 * copier_close. No callback follows those. Errors: ERR_BUSY, ERR_NOMEM, ERR_IO. */
int copier_look(struct copier *copier, const char *instance, const struct look_watcher *user,
                struct err *err);
void copier_end_looks(struct copier *copier, const char *instance);

/* A purge counts too, because it may delete files of @workload. */
bool copier_has_transfer(const struct copier *copier, const char *workload);
bool copier_runs_hook(const struct copier *copier); /* or a verification */

/* Runs @hook with the workload's user, secrets, files and limits. Only watcher->done is called.
 *
 * COPY_HOOK_RESTORE and COPY_HOOK_IMPORT turn the dump that is staged as @instance (COPY_STAGED)
 * into a data folder, which takes its place at os_staged_path. They have the dump in BACKUP_DIR,
 * and a HOME that is empty, or as COPY_HOOK_PREPARE has left it. The instance and its folder are
 * not involved.
 *
 * COPY_HOOK_EXPORT runs on the folder of @instance, which must stay stopped until it is done. Its
 * BACKUP_DIR is instances/INSTANCE.export.
 *
 * Errors: ERR_NOTFOUND (no such workload or hook), ERR_BUSY, ERR_NOMEM. */
int copier_run_hook(struct copier *copier, enum copy_hook hook, const char *instance,
                    const struct copy_watcher *watcher, struct err *err);
/* Stops COPY_HOOK_EXPORT if it runs, and else removes what it has written. */
void copier_end_export(struct copier *copier, const char *instance);

/* Verifies the newest copy of @name on this node now. Only watcher->done is called. Errors:
 * ERR_NOTFOUND, ERR_BUSY (another verification is running, or a newer copy is arriving). */
int copier_verify_now(struct copier *copier, const char *name, const struct copy_watcher *watcher,
                      struct err *err);

/* Publishes which copies this node has. Call it after os_copies_remove. */
void copier_publish(struct copier *copier);
void copier_publish_current(struct copier *copier); /* only its current copies, which costs less */

/* ---- for the daemon ---- */

void copier_open(struct copier *copier, struct uv_instances *instances);
/* Sees every event about a process. True: it was backup.restore's, and is not for the node. */
bool copier_take_event(struct copier *copier, const struct node_event *event);
/* Serves a peer's request that starts with "copy ". */
void copier_serve(void *copier, node_id peer, const char *line, struct link_request *ticket);
/* Call it before any process starts. The last round of a move takes no snapshots, so it is
 * cancelled if its folder is in use again. */
void copier_note_start(struct copier *copier);
void copier_check(struct copier *copier); /* call periodically */
void copier_close(struct copier *copier); /* ends all jobs */

#endif
