/* Runs rsync for one session of a transfer. The sender runs its daemon, read-only and chrooted to
 * the source, so nothing that a workload does to its folder can lead it elsewhere. The receiver
 * runs the client, in a directory that only root can reach. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RSYNC_H
#define COVEY_DATA_COPY_TRANSFER_OS_RSYNC_H

#include "agent/data/copy/transfer/os_relay.h"
#include "proto/base/text.h"

struct layer_caches;

struct rsync_serve {
    const struct layer_caches *caches; /* of the source; they are left out */
    const char *source;
    bool is_copy;        /* its symbolic links are munged */
    const char *run_dir; /* for the daemon's configuration: the source's disk may be full */
    void (*progress)(void *context, const char *text); /* gets the receiver's RELAY_PROGRESS */
    void *context;
};

/* Serves the source until the receiver's rsync ends. Errors: ERR_NOTFOUND (rsync), ERR_IO, the
 * relay's. */
int rsync_serve(struct relay *relay, const struct rsync_serve *serve, struct err *err);

struct rsync_fetch {
    const char *target;
    const char *previous;        /* unchanged files are hard links to it; may be NULL */
    const char *twin;            /* new files are copied from it if it has them; may be NULL */
    const struct text *excludes; /* from rsync_exclude; may be NULL */
    const struct text *only;     /* instead of those: the paths to fetch, each with its zero */
    bool is_copy;                /* munge the symbolic links */
    bool by_checksum;            /* compare with the target's files by content, not by time */
    bool in_place;               /* write only the changed blocks, into the target's own files */
    bool has_holes;              /* the source has sparse files */
    bool keeps_others;           /* delete only what is in the way of a new file */
    bool may_vanish;             /* files that vanish from the source are no error */
    uint32_t block_bytes;        /* by which it compares files; 0: rsync's choice */
    uint64_t max_rate;           /* bytes a second; 0: no limit */
    /* Called ten times a second. An error ends the session. */
    int (*tick)(void *context, uint64_t bytes, struct err *err);
    void *context;
};

/* Makes the target equal to what the sender serves. Adds the bytes of the files that were
 * transferred to *@bytes. Errors: ERR_NOTFOUND (rsync), ERR_NOSPACE, ERR_IO, the relay's,
 * and with .may_vanish ERR_BUSY: a file may have vanished, and another session must complete the
 * work.
 */
int rsync_fetch(struct relay *relay, const struct rsync_fetch *fetch, uint64_t *bytes,
                struct err *err);

/* Adds a pattern that matches exactly the file @path + @suffix, relative to the top. */
void rsync_exclude(struct text *excludes, const char *path, const char *suffix);

/* Adds patterns that match all but @path, what is below it, and the directories above it. */
void rsync_exclude_others(struct text *excludes, const char *path);

/* Adds patterns that match all but the directories above @paths. Each path ends with a zero. */
void rsync_keep_parents(struct text *excludes, const struct text *paths);

/* The client's remote shell, "agent-data rsh": it passes its connection to rsync_fetch and exits.
 * Returns the exit status. */
int rsync_shell(void);

#endif
