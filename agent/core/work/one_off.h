/* One-off commands: on which node they may use a workload's data folder, and which folders they
 * have open. Nothing supervises their processes; agent/supervisor/one_off starts and stops them. */
#ifndef COVEY_CORE_WORK_ONE_OFF_ONE_OFF_H
#define COVEY_CORE_WORK_ONE_OFF_ONE_OFF_H

#include "agent/core/effect.h"
#include "agent/core/event.h"

#define ONE_OFFS_MAX 8 /* at a time on one node */
#define ONE_OFF_INFIX                                                                              \
    ".0.run" /* a process is named by the folder's workload, this, and a digit                     \
              */

/* The generation of such a process says whether the files that it writes must get a claim. */
enum one_off_generation { ONE_OFF_SCRATCH = 1, ONE_OFF_KEEPS };

struct one_off_place {
    char elsewhere[NODE_NAME_MAX + 1]; /* the node that must run it; "": this one */
    const char *owner;                 /* the workload whose folder and user it gets */
    uint64_t folder;                   /* as in struct effect_start */
    enum one_off_generation generation;
};

struct work;

/* Writes the name of the data folder of @process. False: it is no one-off command. */
bool one_off_parse_name(const char *process, char folder[INSTANCE_MAX]);

/* Places a command of @w. Its state @desired need not be the applied one. Errors: ERR_CONFLICT. */
int one_off_place(const struct work *work, const struct desired *desired,
                  const struct desired_workload *w, struct one_off_place *place, struct err *err);

/* Why @process must end now, or NULL. */
const char *one_off_find_obstacle(const struct work *work, const char *process);

/* Takes NODE_STARTED, NODE_FOUND and NODE_EXITED. False: @event is about another process. */
bool one_off_take_event(struct work *work, enum node_event_type type,
                        const struct node_event_instance *event);

bool one_offs_use_folder(const struct work *work, const char *name); /* NULL: any */
bool one_offs_keep_folder(const struct work *work, const char *name);

#endif
