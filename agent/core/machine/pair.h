/* One node's side of a pair: a workload with a primary and a standby copy of its data.
 *
 * A pure state machine. The rules, by the numbers R1 to R12, and why they are safe are in
 * docs/design/pair.md. Each step gets a view of the node as it is now and at most one event. It
 * returns what to do once, and leaves in .wants what must hold until the next step. Step it
 * whenever the view may have changed, and at pair_deadline. */
#ifndef COVEY_CORE_PAIR_H
#define COVEY_CORE_PAIR_H

#include "agent/core/machine/pair_mark.h"
#include "proto/base/mono.h"
#include "proto/base/rng.h"
#include "proto/wire/msg.h"

#define PAIR_RIGHT_MS 6000     /* G: how long a standby counts as current after it asked */
#define PAIR_DRIFT_MS 50       /* added to G by the primary, for clocks of different rates */
#define PAIR_LEASE_MS 2000     /* the shortest lease of a paired primary: R4 needs it unbroken */
#define PAIR_ASK_MS 1000       /* between a standby's questions */
#define PAIR_SILENT_MS 1500    /* a standby takes over from a primary that is silent this long */
#define PAIR_HEARD_MS 2500     /* the other side counts as present this long after a message */
#define PAIR_CHECK_MS 2000     /* between runs of keepsUp */
#define PAIR_OFFER_MS 10000    /* a primary waits this long for the standby to take over */
#define PAIR_CATCH_UP_MS 30000 /* then a standby that has not paired is copied afresh; doubles */

enum pair_setting {
    PAIR_OFF,    /* the workload is removed, switched off or held: nothing is decided */
    PAIR_SINGLE, /* its document has no spec.pair any more */
    PAIR_ON,
};

enum pair_process {
    PAIR_PROCESS_NONE,
    PAIR_PROCESS_FOREIGN,  /* it was not started as this copy, or may not run any more */
    PAIR_PROCESS_STARTING, /* a standby's hook "follow" runs */
    PAIR_PROCESS_UNREADY,
    PAIR_PROCESS_READY,
    PAIR_PROCESS_STOPPING,
};

struct pair_view {
    enum pair_setting setting;
    struct {
        node_id node; /* NODE_NONE: the instance has no final claim, or it may be outdated */
        uint64_t folder;
        uint32_t epoch;
        bool stored;
    } claim;
    bool folder_ok;    /* the folder is there, and is that of the mark, or else of the claim */
    bool is_in_doubt;  /* the owner may have chosen another copy while this node was off */
    bool leaves;       /* this node is drained, or no longer fits the workload */
    bool cannot_store; /* this node's disk has failed */
    bool is_unwritten; /* no attempt to write pair.next has begun */
    node_id candidate; /* the node that a sole primary should copy to; NODE_NONE: none can */

    enum pair_process process;
    uint64_t run;      /* changes with each start of the process */
    bool exited_ok;    /* the last run ended with exit code 0 */
    bool outdated;     /* it must be restarted, for example for a changed document */
    bool has_hooks;    /* false: the document that started it is not known any more */
    uint32_t document; /* a hash of the applied document; 0: this node cannot start it yet */
    uint16_t port;     /* the process's first port */

    uint32_t pause_ms; /* the longest recent pause of the link to it; 0: the link is calm */

    uint64_t lease_epoch; /* of the address's lease; 0: not held, or not by an exclusive rule */
    mono_t lease_end;
    mono_t claims_from; /* before this time, it could not win the lease of a dead primary */
};

enum pair_hook { PAIR_HOOK_NONE, PAIR_HOOK_ALONE, PAIR_HOOK_PAIR, PAIR_HOOK_KEEPS_UP };

enum pair_event_type {
    PAIR_TICK,
    PAIR_MESSAGE,    /* from, msg */
    PAIR_STORED,     /* code: 0 if the mark is on the disk */
    PAIR_HOOK_ENDED, /* code: its exit code; -1: it has none */
    PAIR_SWITCH,     /* the operator asks for a switchover */
};

struct pair_event {
    enum pair_event_type type;
    node_id from;
    const struct msg_pair *msg;
    int code;
};

struct pair_out {
    bool store;     /* make pair.next durable (role NONE: remove the mark), then PAIR_STORED */
    bool set_aside; /* first set the folder aside, and make a new one with the id next.folder */
    enum pair_hook hook; /* run it with pair.hook.copy, then PAIR_HOOK_ENDED */
    bool kill_hook;      /* PAIR_HOOK_ENDED follows all the same */
    uint32_t claim;      /* claim the instance for this node with this epoch; 0: do not */
    size_t send_count;
    struct {
        node_id to;
        struct msg_pair msg; /* without .pair */
    } sends[2];
};

struct pair_wants {
    bool placed;    /* the instance exists on this node */
    bool runs;      /* false: its process must stop */
    bool may_start; /* never while a process lives */
    bool serves;    /* clients may be led to it */
    bool lease;
};

enum pair_yield {
    PAIR_YIELD_NONE,
    PAIR_YIELD_STOPPING, /* a switchover: the process is asked to stop */
    PAIR_YIELD_OFFERED,  /* the standby is asked to take over */
    PAIR_YIELD_FAILED,   /* it has not, so R4 follows */
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by role */
struct pair {
    node_id self;
    uint64_t life; /* the upper bits of this agent's stamps */
    struct pair_wants wants;
    enum pair_state state;
    mono_t wake_at;

    struct pair_mark mark; /* as it is on the disk */
    mono_t marked_at;
    struct pair_mark next; /* while .storing; after a failure the disk may hold either */
    bool storing, setting_aside;
    mono_t store_at; /* of the retry; MONO_NEVER: none is due */

    struct {
        node_id node;
        struct msg_pair said; /* its latest message */
        mono_t received;      /* MONO_ZERO: nothing yet */
        mono_t echoed;        /* that message was sent after this time of ours */
        mono_t frame;         /* its last datagram of any kind */
    } peer;
    struct msg_pair told; /* the last message to the peer */
    mono_t asked_at;

    uint64_t lease_epoch;
    mono_t lease_end;
    mono_t held_since; /* without a break; MONO_NEVER: it is not held */
    uint64_t run;

    /* A standby. */
    mono_t right_until;
    bool has_won; /* R12: it had the lease within its right, and has not heard the primary since */
    bool unused;  /* no process has run as this copy yet */
    unsigned starts;  /* since it was last paired */
    unsigned copies;  /* fresh copies since then */
    mono_t start_at;  /* back-off */
    mono_t behind_at; /* since when it has run without pairing; MONO_NEVER: it has not */
    bool must_copy;
    mono_t lease_at; /* it leaves the lease to the primary until then */

    /* A primary. */
    mono_t vouched_at;
    mono_t answered_at; /* the standby has answered, as such, a message that was sent then */
    mono_t paired_at;   /* when it was last paired; MONO_ZERO: never */
    mono_t split_until;
    bool open;  /* "alone" has succeeded in this run, or the process was found paired */
    bool alone; /* and "pair" has not begun since */
    struct {
        enum pair_hook running;
        bool killed;
        node_id node; /* of the standby that it is about */
        uint64_t copy;
    } hook;
    mono_t alone_at, pair_at, check_at; /* when each hook may run next */
    unsigned failures;                  /* of "pair" in a row */
    uint64_t ready_copy;                /* the standby that was last seen ready */
    uint64_t current_copy;              /* the last keepsUp passed for it; else 0 */
    unsigned behind, unwell;            /* results of keepsUp in a row */
    enum pair_yield yield;
    bool planned; /* the yield began with an orderly stop */
    mono_t offered_at;
};

/* Starts with @mark, as it is on the disk. A running hook of an earlier machine is forgotten. */
void pair_init(struct pair *m, mono_t now, node_id self, const struct pair_mark *mark,
               struct rng *rng);

void pair_step(struct pair *m, mono_t now, const struct pair_view *view,
               const struct pair_event *event, struct rng *rng, struct pair_out *out);

/* Notes any authenticated datagram of @from. It needs no step. */
void pair_heard(struct pair *m, mono_t now, node_id from);

static inline mono_t pair_deadline(const struct pair *m)
{
    return m->wake_at;
}

static inline bool pair_role_is_primary(uint8_t role)
{
    return role == PAIR_ROLE_PRIMARY || role == PAIR_ROLE_SOLE;
}

const char *pair_state_name(enum pair_state state); /* "paired" */

#endif
