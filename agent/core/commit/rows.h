/* The table of commits, and the choice of the one to run. Pure. Whatever a node knows of a commit,
 * from Git, from its peers or from a trial, is in that commit's row. */
#ifndef COVEY_CORE_COMMIT_ROWS_H
#define COVEY_CORE_COMMIT_ROWS_H

#include "agent/core/event.h"

#define ROWS_MAX 24

enum row_state {
    ROW_FREE,
    ROW_WANTED,   /* a peer names it, and it is not loaded yet */
    ROW_REFUSED,  /* it is invalid, or of another history */
    ROW_REPLACED, /* a newer commit has taken its place */
    ROW_FAILED,
    ROW_PLACING, /* the gates, in the order in which a loaded commit passes them */
    ROW_BUILDING,
    ROW_AWAITING_CANARY,
    ROW_STORING,
    ROW_TRYING,
    ROW_GOOD,
};

struct commit_row {
    char id[COMMIT_TEXT];
    enum row_state state;
    uint64_t stamp; /* orders the changes of state */
    bool quiet;     /* it failed on a canary, and the canary shows the rollback */

    /* From the executor. The states are kept while the commit may run, or protects a Route. */
    int64_t place;                    /* the length of its history; 0: it was never loaded */
    struct desired *desired, *pushed; /* as in node_event_desired */
    struct held_apps held;
    bool must_store;
    int64_t applied;
    char parent[COMMIT_TEXT], subject[VALUE_REASON_MAX], canary[DESIRED_CANARY_MAX];

    /* From the peers' records. */
    node_id from;   /* a peer that has it; NODE_NONE: none */
    bool supported; /* a present peer runs or prepares it, or any peer has proven it */
    bool runs_on_peer, proven;

    /* The requests to the executor. */
    mono_t retry; /* MONO_NEVER: none is due */
    int64_t delay_ms;
    uint64_t asked; /* the number of the holds for which it was last loaded or requested */
};

struct commit_table {
    struct commit_row rows[ROWS_MAX];
    size_t count;            /* the later rows were never used */
    struct commit_row *head; /* of this node's branch; NULL: it is not loaded yet */
    uint64_t stamp;
};

struct commit_choice {          /* NULL: there is no such row */
    struct commit_row *run;     /* the newest that has passed its gates; it may not be loaded yet */
    struct commit_row *prepare; /* the newest at a gate, if it is newer than .run */
    struct commit_row *failed;  /* the newest loaded one that has failed, likewise */
    struct commit_row *good;    /* the last good one */
};

void rows_restore(struct commit_table *table, const struct rollout_marks *marks);
void rows_list_marks(const struct commit_table *table, struct rollout_marks *marks); /* good, bad */
void rows_free(struct commit_table *table);

struct commit_row *rows_find(const struct commit_table *table, const char *id); /* or NULL */
/* Finds the row of @id, or adds it as wanted. A full table drops its least useful row, but one that
 * a peer names only if @urgent; else the result is NULL. */
struct commit_row *rows_add(struct commit_table *table, const char *id, bool urgent);
void rows_set(struct commit_table *table, struct commit_row *row, enum row_state state);
void rows_unload(struct commit_row *row);

/* Whether @a comes after @b in the branch. Any row comes after NULL. */
bool rows_is_newer(const struct commit_table *table, const struct commit_row *a,
                   const struct commit_row *b);
struct commit_choice rows_choose(const struct commit_table *table);
struct commit_choice rows_follow(struct commit_table *table); /* also replaces the unchosen rows */

#endif
