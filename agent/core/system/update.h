/* A system update: the nodes install Debian's updates, restart and reboot, one at a time. Pure.
 *
 * Nobody coordinates it. Each node stores and publishes its own part (value_system.h), and reads
 * those of the others:
 *   1. A node joins the update with the highest number, but not during its own turn.
 *   2. Its turn begins when all members are present and have joined, those before it are done, and
 *      those after it wait. The order is by name, so all nodes with the same members agree on it.
 *   3. A node that sees a failure stops the update, and the others copy that outcome.
 * No two turns overlap: within one update by rule 2, and between two updates because the later one
 * needs every node to have joined it. An old record only delays a turn.
 *
 * The caller stores .value whenever it has changed, publishes it after that, and takes no step in
 * between. */
#ifndef COVEY_CORE_SYSTEM_UPDATE_H
#define COVEY_CORE_SYSTEM_UPDATE_H

#include "proto/base/err.h"
#include "proto/base/mono.h"
#include "proto/record/value_system.h"

#define SYSTEM_LIMIT_S 900       /* the default of value_system.limit_s */
#define SYSTEM_LIMIT_MAX_S 86400 /* and its maximum */
#define SYSTEM_APT_MS 7200000    /* for the downloads, and again for the installation */
#define SYSTEM_RESTART_MS 180000 /* what still runs a replaced file then, needs a reboot */
#define SYSTEM_WELL_MS 10000     /* the cluster must stay healthy this long after a turn */
#define SYSTEM_MOVED_MS 3000     /* and what a drain has moved must run this long */
#define SYSTEM_TRIES 3           /* of agent-system, if it ends without a result */
#define SYSTEM_RETRY_MS 5000
#define SYSTEM_ALONE_MS 5000 /* a drain ends when no other node has been available this long */

struct system_member {
    node_id id;
    const char *name;
    bool self;
    bool is_present;
    bool is_witness;
    bool is_draining;
    struct value_system record; /* all zero if it has none; that of self is not used */
};

enum system_agent {
    SYSTEM_AGENT_RUNS,
    SYSTEM_AGENT_RESTARTS,
    SYSTEM_AGENT_FAILED, /* the last attempt to replace agentd has failed */
};

struct system_needs {
    mono_t checked_at; /* when the check that found these began */
    bool reboot;
    bool agent;    /* agentd runs a replaced file */
    bool programs; /* workloads or HAProxy do */
};

struct system_view {
    const struct system_member *members; /* with this node, sorted by id */
    size_t count;
    mono_t now;
    int64_t wall;
    int64_t window, window_end; /* of the window that is open now; 0: none is */
    uint64_t boot;
    struct system_health health;
    bool is_changing;  /* an instance is starting or stopping */
    bool is_drained;   /* all that can leave this node has left */
    bool has_stranded; /* a workload is down because no node can take it */
    bool is_helper_busy;
    enum system_agent agent;
    struct system_needs needs;
};

enum system_action {
    SYSTEM_DO_NOTHING,
    SYSTEM_DO_PREPARE, /* agent-system does these three; system_take_result reports the end */
    SYSTEM_DO_INSTALL,
    SYSTEM_DO_REBOOT,
    SYSTEM_DO_RESTART_AGENT,
    SYSTEM_DO_RESTART_PROGRAMS,
};

struct system_update {
    struct value_system value;
    mono_t since;       /* the phase, or this process, began then */
    mono_t complete_at; /* when no member was last missing */
    mono_t heir_at;     /* when another node could last take this one's work */
    mono_t ready_at;    /* when this node last had no reason to delay its turn */
    mono_t unwell_at;   /* when the condition that ends a drain or a return was last false */
    bool has_acted;     /* this process has begun the action of the phase */
    bool must_restart_agent;
    unsigned silences; /* of agent-system, in this phase */
    mono_t retry_at;
};

/* @stored is all zero if nothing is stored. */
void system_init(struct system_update *update, const struct value_system *stored, mono_t now);

enum system_action system_step(struct system_update *update, const struct system_view *view);

/* Whether an update could begin. Errors: ERR_BUSY (one is in progress), ERR_UNREACHABLE. */
int system_check_begin(const struct system_update *update, const struct system_view *view,
                       struct err *err);

/* Begins an update in which this node comes last. Errors: as system_check_begin. */
int system_begin(struct system_update *update, const struct system_view *view, uint32_t limit_s,
                 struct err *err);

/* No further turn begins. False: no update is in progress or has stopped. */
bool system_cancel(struct system_update *update);

/* Stops the update, unless it has ended. */
void system_stop(struct system_update *update, mono_t now, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* agent-system has ended; @failure is NULL after a success. */
void system_take_result(struct system_update *update, mono_t now, const char *name,
                        bool has_packages, const char *failure);

/* It has ended without a result, as when a shutdown kills it before agentd. */
void system_take_silence(struct system_update *update, mono_t now, const char *name);

bool system_is_in_turn(const struct value_system *value);
bool system_is_active(const struct value_system *value); /* it is open, or in this node's turn */
bool system_wants_drain(const struct system_update *update, const struct system_view *view);
const char *system_phase_name(uint8_t phase);     /* "installing" */
const char *system_outcome_name(uint8_t outcome); /* "stopped" */

#endif
