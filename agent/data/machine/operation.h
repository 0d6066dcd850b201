/* The order of the steps of a data operation, which agentctl data starts. Pure.
 *
 * An operation runs on the node that receives the folder and is held only in memory. It may end at
 * any point, by a crash or a power cut on either node, because:
 *
 * - Nothing but a staged directory or the current copy is written before OPERATION_INSTALL.
 * - OPERATION_INSTALL sets the present folder aside and never deletes it.
 * - OPERATION_SWITCH is the only step that changes where the instance runs. The node that has the
 *   instance performs it, and only if the instance has not run since OPERATION_STOP.
 * - A stop expires unless the operation renews it, so the instance then runs on as before. */
#ifndef COVEY_DATA_MACHINE_OPERATION_H
#define COVEY_DATA_MACHINE_OPERATION_H

#include <stdbool.h>

enum operation_type {
    OPERATION_MOVE,
    OPERATION_RESTORE,      /* from a copy of the files */
    OPERATION_RESTORE_DUMP, /* from the output of backup.exec */
    OPERATION_NEW,
    OPERATION_EXPORT,
    OPERATION_IMPORT, /* an export that agentctl has unpacked becomes a copy */
    OPERATION_BACKUP,
    OPERATION_REMOVE,
    OPERATION_VERIFY,
    OPERATION_UPGRADE, /* a move through dataFormat.export and import, to a newer system */
    OPERATION_TYPES,
};

enum operation_step {
    OPERATION_PREPARE,    /* remove what an interrupted operation has staged */
    OPERATION_AWAIT,      /* wait until this node has the commit, packages and builds */
    OPERATION_COPY,       /* copy the source to the staged directory; the instance still runs */
    OPERATION_LOAD_DUMP,  /* backup.restore or dataFormat.import makes a folder of what is staged */
    OPERATION_INITIALIZE, /* run dataFormat.prepare; the instance still runs */
    OPERATION_UNPAIR,     /* wait until no standby can take over */
    OPERATION_STOP,       /* stop the instance and wait until its process is gone */
    OPERATION_DUMP,       /* run dataFormat.export on the folder of the stopped instance */
    OPERATION_COPY_AGAIN, /* copy what has changed since OPERATION_COPY, or what was exported */
    OPERATION_INSTALL,    /* make the staged or an empty directory the instance's folder */
    OPERATION_SWITCH,     /* change the claim to that folder */
    OPERATION_OFFER,      /* keep the staged directory while agentctl reads it */
    OPERATION_SEND,       /* make a scheduled copy now */
    OPERATION_TEST,       /* make a test restore of the newest copy now */
    OPERATION_STORE,      /* store the staged directory as a copy */
    OPERATION_CONFIRM, /* ask the claim's node whether the folder may yet become the current one */
    OPERATION_DELETE,  /* delete a copy, or a folder that is not in use */
    OPERATION_RELEASE, /* let the instance run again */
    OPERATION_RETIRE,  /* set the source aside if it is a folder that is not in use */
    OPERATION_CLEAN,   /* remove what is still staged */
    OPERATION_DONE,
};

struct operation {
    enum operation_type type;
    enum operation_step step; /* the one to perform now */
    bool stopped;             /* OPERATION_STOP has begun */
    bool installed;           /* OPERATION_INSTALL has begun */
    bool cancelled;
    bool failed; /* also after a cancellation */
};

struct operation operation_begin(enum operation_type type);

/* Goes on after the current step has ended, with success or not. */
void operation_advance(struct operation *operation, bool succeeded);

/* Makes the operation fail when the current step ends. False: it is too late for that. */
bool operation_cancel(struct operation *operation);

const char *operation_type_name(enum operation_type type); /* "move" */
const char *operation_step_name(enum operation_step step); /* "copy" */

#endif
