/* What the data machine does for the current copy of one instance, on whichever side this node is.
 * current.c renews the copy, current_lag.c reports when it falls behind, and current_moves.c
 * changes what is the copy and what the folder. */
#ifndef COVEY_DATA_MACHINE_CURRENT_TASK_H
#define COVEY_DATA_MACHINE_CURRENT_TASK_H

#include "agent/data/machine/inside.h"
#include "agent/data/machine/pace.h"

/* The call of io.h that a task waits for. It is not freed meanwhile. */
enum current_work {
    CURRENT_IDLE,
    CURRENT_SCANNING,
    CURRENT_COPYING,
    CURRENT_ASKING,   /* the heir */
    CURRENT_CHANGING, /* this node's copy, or a folder that is no longer in use */
};

struct current_move { /* of this node's folder, for a drain */
    mono_t due_since; /* MONO_ZERO: none is due */
    mono_t retry_at;
    unsigned failures;
    node_id heir;
    char operation[NODE_ID_TEXT]; /* on the heir; "": none has begun */
};

struct current_lag {
    mono_t complete_at; /* the copy has all that was written before */
    mono_t late_since;
    bool is_known, is_late; /* each says whether one of these two is set */
    bool is_reported;       /* the status has a trouble about the copy */
};

struct current_task {
    struct current_task *next;
    struct data_machine *machine;
    char instance[DATA_INSTANCE_MAX];
    enum current_work work;
    mono_t began; /* that work */

    /* While the claim names this node. */
    uint32_t epoch;
    struct value_folder watch, published;
    uint64_t fingerprint; /* of the last look */
    int64_t scanned_at;   /* Unix seconds: when that began */
    int64_t changed_at;   /* likewise, when the first look with its result ended */
    int64_t last_scan_ms;
    mono_t scan_at;
    bool is_look_urgent; /* the folder may differ from its copy */
    unsigned obstacles;  /* node_obstacles at the start of the last round */
    bool is_accepted;    /* the receiver of that round has found room, and has begun to write */
    struct pace pace;
    struct current_lag lag;
    struct copy_job *transfer;
    struct current_move move;

    /* While it names another one. */
    mono_t change_at;  /* after a change has failed, or before its result is published */
    bool is_keeping;   /* this node's former folder is becoming the copy, beside any other work */
    bool has_warned;   /* of a change that has failed */
    bool has_compared; /* this node's former folder with the copy that has replaced it */
    bool is_stuck;     /* that folder is on a read-only card, and .watch has only its fingerprint */
};

/* ---- current.c ---- */
/* Returns the task of @instance, and adds it if need be. NULL: no memory. */
struct current_task *current_track(struct data_machine *machine, const char *instance);
void current_publish_watch(struct current_task *task);

/* ---- current_lag.c ---- */
void current_note_complete(struct current_task *task, mono_t at);
void current_review_lag(struct current_task *task); /* at each check of a folder that is watched */
void current_report_failure(struct current_task *task, const char *cause);
void current_end_report(struct current_task *task);

/* ---- current_moves.c: each does what is due for a task that is idle ---- */
bool current_leave(struct current_task *task); /* true: a move is due or under way */
void current_tidy(struct current_task *task);

#endif
