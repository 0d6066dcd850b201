/* The data machine decides this node's backups, the operations of agentctl data, and this node's
 * part in the operations of others. operation.h has the order of the steps and why an interruption
 * is safe. It reads the node, and does all else through io.h, so the simulator runs it too.
 *
 * A request is a JSON object, from agentctl or from a peer. Its "verb" is one of:
 *
 *   start     {type, name, epoch, sourceNode, source, folder, dump, forPoint, forUndo, to,
 * automatic}: an operation. With {undoes}, a restore takes back a move whose program does not start
 *   progress  {id}: the state of that operation
 *   cancel    {id}
 *   hold      {name, id, epoch, renew}: stops the instance for the operation id; answers {done}
 *   export    {name, id}: runs dataFormat.export under that hold, and renews it; answers {done}
 *   switch    {name, id, nodeId, folder, copyTime}: changes the claim, if that hold has never
 *             ended. With copyTime, the folder that is left becomes the current copy.
 *             Else the answer's {asideTime} names it
 *   release   {name, id}
 *   confirm   {name, epoch}: fails if the claim is newer than that, or is about to change
 *   retire    {name, folder}: sets aside a folder that is not in use, after it was restored
 *   forget    {name}: releases the claim of an instance that no workload has
 *   switchover, promote  {name}: of a pair */
#ifndef COVEY_DATA_MACHINE_H
#define COVEY_DATA_MACHINE_H

#include <jansson.h>

#include "agent/data/machine/io.h"
#include "agent/runtime/jobs/job_queue.h"

#define DATA_OPERATIONS_MAX 16 /* running or finished; the oldest finished one makes room */
#define DATA_CHECK_MS 5000
#define DATA_HOLD_MS 20000 /* an instance runs again if its hold is not renewed in this time */

struct data_machine {
    /* The caller sets these, and leaves the rest zero. The pointers are borrowed. */
    const struct data_io *io;
    void *context;
    struct node *node;
    node_id id;
    const char *name;
    const char *state_dir;
    const bool *stopping;   /* while it is true, no step begins */
    const char *relocating; /* the workload whose data root is changing, or ""; may be NULL */
    struct job_queue *queue;

    bool is_ticking; /* a call of data_machine_tick is due at .tick_at */
    mono_t tick_at;
    struct data_job *jobs; /* newest first */
    struct data_hold *holds;
    struct backup_task *backups;
    struct current_task *currents;
};

/* No callback of io.h may follow. */
void data_machine_free(struct data_machine *machine);

/* Queues the backups that are due, renews the current copies, and hands folders back after a rename
 * was undone. Call it every DATA_CHECK_MS. */
void data_machine_check(struct data_machine *machine);
void data_machine_wake(struct data_machine *machine); /* EFFECT_BACKUP */
void data_machine_tick(struct data_machine *machine); /* see data_io.wake */

void data_machine_start_copy(void *machine, struct queued_job *job); /* the next, a JOB_COPY */

/* Returns the answer to @request, or NULL and @err. */
json_t *data_machine_answer(struct data_machine *machine, const json_t *request, struct err *err);
json_t *data_machine_operations(const struct data_machine *machine); /* those that are running */

/* Whether a current copy is being changed, or a folder is about to move for a drain. */
bool data_machine_is_copying(const struct data_machine *machine);

/* The machine learns from these that a backup job writes a dump. */
void data_machine_note_start(struct data_machine *machine, const char *process);
void data_machine_note_exit(struct data_machine *machine, const struct node_event_instance *event);

/* Finds the member @name. Errors: ERR_NOTFOUND, ERR_UNREACHABLE (it is not alive), ERR_NOMEM. */
int data_find_node(const struct data_machine *machine, const char *name, node_id *id,
                   struct err *err);

/* The claim of @instance if it is kept, or waits after a rename; else NULL. */
const struct data_claim *data_kept_claim(const struct node *node, const char *instance);

/* The workload that has @instance, or would have it if it were switched on; or NULL. */
const struct desired_workload *data_owning_workload(const struct node *node, const char *instance);

#endif
