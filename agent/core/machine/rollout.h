/* The clock of a commit's trial: it is good once what it changed has been ready everywhere for a
 * while, and bad or unhealthy when its time has passed. Pure. */
#ifndef COVEY_CORE_ROLLOUT_H
#define COVEY_CORE_ROLLOUT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/id.h"
#include "proto/base/mono.h"
#include "proto/record/value_failure.h"

#define ROLLOUT_BAD_MAX 8      /* bad commits that are remembered, newest first */
#define ROLLOUT_GOOD_MAX 2     /* good ones likewise: the last may turn out bad elsewhere */
#define ROLLOUT_STABLE_MS 2000 /* ready for so long, without a break, is ready */
#define ROLLOUT_EXTENSIONS 5   /* timeouts that pass while what is waited for is on a node away */

struct rollout_marks {                        /* the stored form of the table of commits */
    char good[ROLLOUT_GOOD_MAX][COMMIT_TEXT]; /* "" for none */
    char bad[ROLLOUT_BAD_MAX][COMMIT_TEXT];
    char passed[COMMIT_TEXT]; /* the last that others tried first, and that was let go on here */
    char before[COMMIT_TEXT]; /* what runs while another one waits for those; "" none waits */
    struct value_failure failure; /* the latest; stored apart, as release 0.2 does not know it */
};

enum rollout_state {
    ROLLOUT_NONE, /* nothing is applied */
    ROLLOUT_WAITING,
    ROLLOUT_GOOD,
    ROLLOUT_UNHEALTHY, /* its time has passed */
};

/* What this node sees when it looks. */
struct rollout_view {
    bool ready;        /* all that the commit changed and that runs here is ready */
    bool blocked;      /* what is not ready waits for something else */
    mono_t since;      /* the latest of what is not ready came here */
    bool waits;        /* for its turn to replace something that goes on meanwhile */
    bool peers_ready;  /* every peer that is present, or went away over it, has it and is ready */
    bool peers_trying; /* a present peer has it and is not ready yet */
    bool peers_wait;   /* a present peer has it and waits for its turn */
    bool peers_good;   /* a present peer calls it good */
    bool peers_away;   /* a node that belongs to the flock is not here */
    bool peers_at_gate; /* a present peer has it, but does not run it yet */
    bool peers_missed;  /* an absent node has not tried it, or any node lacks it or is drained */
    bool has_way_back;  /* another commit is good */
    bool drained;       /* any node, also this one, is drained */
    bool untried;       /* no present node runs a workload that this very commit changed */
    mono_t peers_left;  /* the latest of those who have it went away without having tried it; 0 ms:
                         * nobody has */
    mono_t stable_at;   /* what is ready has not run long enough before this time; 0 ms: it has */
    mono_t fails_at;    /* what is not ready has failed at this time; 0 ms: at the timeout */
    uint64_t peers_timed; /* one bit for each peer whose health timeout is running */
};

struct rollout {
    enum rollout_state state;
    int64_t timeout_ms;
    bool roll_back;
    mono_t deadline, limit; /* WAITING */
    mono_t ready_since;     /* MONO_NEVER: not ready */
    mono_t taken_over;      /* what ran with those who left has come here, and had its time */
    mono_t stable_at, fails_at; /* of the last view */
    bool waits, can_roll_back;  /* likewise */
    uint64_t peers_timed;       /* likewise */
    mono_t peers_deadline;      /* the end of the timeout that began last on one of those */
    bool was_peer_away;         /* at any time since the last extension */
    unsigned extensions;
};

enum rollout_verdict {
    ROLLOUT_NO_CHANGE,
    ROLLOUT_BECOMES_GOOD,
    ROLLOUT_BECOMES_BAD,       /* it is to be rolled back */
    ROLLOUT_BECOMES_UNHEALTHY, /* it stays */
};

/* Begins a trial. With a @timeout_ms of 0, the commit is good at once. */
void rollout_begin(struct rollout *rollout, mono_t now, int64_t timeout_ms, bool roll_back);

/* Looks, whenever something changed and at the deadline. */
enum rollout_verdict rollout_look(struct rollout *rollout, mono_t now,
                                  const struct rollout_view *view);

mono_t rollout_deadline(const struct rollout *rollout, mono_t now);

/* When the commit is rolled back if nothing changes; MONO_NEVER while no timeout is running. For
 * display only: peers do not publish their deadlines, so those are estimates. */
mono_t rollout_estimate_rollback(const struct rollout *rollout, mono_t now);

/* What the record says (enum value_commit_health). */
uint8_t rollout_health(const struct rollout *rollout, mono_t now);

#endif
