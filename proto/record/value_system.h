/* The record "system": a node's part in the newest system update that it knows. A node has none
 * before its first update. It also stores this value, so that it goes on after a reboot.
 * agent/core/system/update.h has the rules. */
#ifndef COVEY_RECORD_SYSTEM_VALUE_SYSTEM_H
#define COVEY_RECORD_SYSTEM_VALUE_SYSTEM_H

#include "proto/record/value.h"

#define VALUE_SYSTEM_KEY "system"

enum system_phase {              /* in their order */
                    SYSTEM_IDLE, /* it has no part in this update, or the update has stopped */
                    SYSTEM_PREPARING,
                    SYSTEM_WAITING,
                    SYSTEM_DRAINING, /* its turn lasts from this phase to SYSTEM_RETURNING */
                    SYSTEM_INSTALLING,
                    SYSTEM_RESTARTING,
                    SYSTEM_REBOOTING,
                    SYSTEM_RETURNING,
                    SYSTEM_DONE,
};

enum system_outcome { /* a later one replaces an earlier one */
                      SYSTEM_OPEN,
                      SYSTEM_STOPPED,
                      SYSTEM_FINISHED,
                      SYSTEM_CANCELLED,
};

struct system_health { /* of the cluster; less is better */
    uint8_t level;     /* enum status_health */
    uint32_t unready;  /* replicas */
    uint32_t failing;  /* instances that were started and are not ready */
    uint32_t unpaired; /* pairs without a current standby */
};

struct value_system {
    /* The update, as the node that began it has described it. */
    uint64_t number;  /* a later update has a higher one */
    uint64_t members; /* a digest of the members */
    uint64_t last;    /* the id of the node whose turn is the last; 0: by name, like the others */
    int64_t window;   /* when the newest window that had an update opened, in Unix seconds */
    int64_t until;    /* no turn begins later; 0: no limit */
    uint32_t limit_s; /* for a drain, for a reboot, and for the cluster to recover */

    uint8_t phase;                 /* enum system_phase */
    uint8_t outcome;               /* enum system_outcome */
    char reason[VALUE_REASON_MAX]; /* of SYSTEM_STOPPED */
    bool is_reporter;              /* this node has stopped it */
    bool has_packages;             /* apt has something to install */
    bool has_restarted_agent;
    bool has_rebooted;
    bool is_unwell;              /* the cluster has not recovered after this node's turn */
    uint64_t boot;               /* a digest of the id of the boot that SYSTEM_REBOOTING ends */
    struct system_health before; /* the best that this node has seen before its turn */
};

static const struct field value_system_fields[] = {
    {FIELD(value_system, number), .min = 1, .max = INT64_MAX, .extensible = true},
    {FIELD(value_system, members)},
    {FIELD(value_system, last)},
    {FIELD(value_system, window)},
    {FIELD(value_system, until)},
    {FIELD(value_system, limit_s)},
    {FIELD(value_system, phase), .max = SYSTEM_DONE},
    {FIELD(value_system, outcome), .max = SYSTEM_CANCELLED},
    {FIELD(value_system, reason)},
    {FIELD(value_system, is_reporter)},
    {FIELD(value_system, has_packages)},
    {FIELD(value_system, has_restarted_agent)},
    {FIELD(value_system, has_rebooted)},
    {FIELD(value_system, is_unwell)},
    {FIELD(value_system, boot)},
    {FIELD(value_system, before.level)},
    {FIELD(value_system, before.unready)},
    {FIELD(value_system, before.failing)},
    {FIELD(value_system, before.unpaired)},
};
static const struct value_codec value_system_codec = CODEC_OF(value_system, NULL);

#endif
