/* Shared by os_receive.c, which fills a new directory, os_patch.c, which patches a current copy,
 * and os_fetch.c, which gets the files for both. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RECEIVER_H
#define COVEY_DATA_COPY_TRANSFER_OS_RECEIVER_H

#include "agent/data/copy/instant/hashes.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/transfer/os_transfer.h"
#include "proto/base/text.h"

#define RECEIVER_RESULT_MAX 128 /* bytes of the text of RELAY_DONE */
#define MIB(bytes) (((bytes) + (1U << 20) - 1) >> 20)

struct receiver {
    const struct transfer *transfer;
    const struct copy_request *request;
    bool staged;
    char dir[PATH_MAX]; /* locked; it holds the part and, in the end, the result */
    char part[PATH_MAX];
    char target[PATH_MAX];   /* where rsync writes */
    char previous[PATH_MAX]; /* the files of the newest copy; "" if there is no undamaged one */
    bool reused;             /* the part starts with the files of an earlier transfer */
    bool patches_staged, patches_files; /* in place */
    bool doubts_times; /* a file here may have the size and time of one with another content */
    struct copy_info *copies;
    size_t copy_count;
    uint64_t max_bytes;
    struct copy_info result;

    /* From the sender's plan. */
    struct text excludes;
    struct text staged_paths; /* each with its terminating zero */
    unsigned staged_count;
    struct text cuts;                  /* for the next session from the stage; see os_holes.h */
    bool has_other_files;              /* the target has them all, as they were at the plan */
    bool is_rescue;                    /* the disk of the source has failed */
    uint64_t files, bytes, disk_bytes; /* of the source */
    bool has_holes;                    /* a file of the source is sparse */
    uint64_t fingerprint, stamp;       /* 0 if the sender has not said */
    int64_t instant_time;              /* of its last instant, in Unix seconds */
    uint64_t age_ms;                   /* of that instant, when it has told of it */
    struct hashes names;               /* that the target is to have */
    bool has_names, has_plan;
    bool has_scope;            /* those names, and all work, are limited to its paths */
    struct text scope;         /* as in os_scope.h */
    struct text plain_paths;   /* of a scope: what rsync is to fetch from the folder */
    bool has_twin_file;        /* the file of the next path was just taken from the twin */
    char release[COMMIT_TEXT]; /* of a source that is a copy; "": not known */
};

/* ---- os_fetch.c ---- */

/* Sends RELAY_READY with the stamps of the target and of .previous. */
int receiver_announce(struct receiver *r, uint64_t known, uint64_t twin, struct err *err);
int receiver_take_plan(struct receiver *r, struct err *err); /* after RELAY_READY */
int receiver_fetch(struct receiver *r, struct err *err);     /* makes .target equal to the source */

/* ---- os_names.c ---- */

int receiver_take_names(struct receiver *r, const struct relay_message *message, struct err *err);

/* Removes what the instant did not have. With @is_complete, checks that the target has the rest. */
int receiver_apply_names(struct receiver *r, bool is_complete, struct err *err);

/* ---- os_patch.c ---- */
int receiver_patch_current(struct receiver *r, char result[RECEIVER_RESULT_MAX], struct err *err);

#endif
