/* A hold keeps something stopped on this node, while an operation or a restore changes its data.
 * Pure. The flag .is_stored says what it covers, and what ends it:
 *
 *   not stored   an instance, for an operation (owner.c). It expires unless that renews it, and
 *                ends with agentd, because the instance's folder is whole at any time
 *   stored       an app, for a restore (agent/data/points). It outlasts a power cut, and only that
 *                restore or the owner ends it, because the app's parts may be from different times
 */
#ifndef COVEY_DATA_MACHINE_HOLD_H
#define COVEY_DATA_MACHINE_HOLD_H

#include "agent/data/machine/machine.h"

enum hold_state { HOLD_STOPPING, HOLD_SWITCHING, HOLD_SWITCHED };
enum export_state { EXPORT_NONE, EXPORT_RUNNING, EXPORT_ENDED };

struct data_hold {
    struct data_hold *next;
    struct data_machine *machine;
    char name[DATA_INSTANCE_MAX]; /* of the instance or the app */
    char id[NODE_ID_TEXT];        /* of the operation or the restore */
    bool is_stored;

    /* If it is stored. */
    char restored[NODE_NAME_MAX + 1]; /* the app, or the one whose database it uses */
    node_id owner;                    /* runs that restore */
    bool is_written;
    bool is_inherited; /* from the previous agentd */

    /* If it is not. */
    uint32_t epoch;
    int64_t renewed_ms;
    enum hold_state state;
    bool leaves;       /* the claim goes to another node */
    int64_t copy_time; /* and the folder becomes the current copy as of this time; 0: it does not */
    int64_t aside_time; /* or it was set aside under this name */
    enum export_state export;
    struct err export_result;
};

struct data_hold *hold_find(const struct data_machine *machine, const char *name, bool is_stored);
/* The stored hold after @hold, or with NULL the first; or NULL. */
struct data_hold *hold_next_stored(const struct data_machine *machine,
                                   const struct data_hold *hold);

/* Adds a copy of @wanted, whose name has no hold, and stops what it names. NULL: @err, which is
 * ERR_LIMIT or ERR_NOMEM. */
struct data_hold *hold_add(struct data_machine *machine, const struct data_hold *wanted,
                           struct err *err);
void hold_remove(struct data_hold *hold); /* lets that run again, and frees @hold */
void holds_free(struct data_machine *machine);

#endif
