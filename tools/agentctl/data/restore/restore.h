/* agentctl restore: the one command that brings an app's data back. order.c reads the command line,
 * decide_route.c finds out what it means for this cluster, and the other files submit the job
 * (tools/agentctl/worker/points) and print. */
#ifndef COVEY_AGENTCTL_RESTORE_RESTORE_H
#define COVEY_AGENTCTL_RESTORE_RESTORE_H

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/restore/decide_route.h"

struct restore_call {
    const struct context *context;
    const struct order *order;
    struct desired *desired;
    struct listing list;
    struct route_facts facts; /* of the three above */
    struct route route;       /* all zero for an order that needs none */
};

/* The id of the order, as its route has completed it; or NULL. */
static inline const char *restore_find_id(const struct restore_call *call)
{
    return call->route.id[0] != '\0' ? call->route.id : call->order->id;
}

/* ---- cmd_restore.c ---- */

/* Whether the command line restores an app, and not a node from its backup file. */
bool restore_is_for_app(const struct context *context);

/* ---- folder.c ---- */

struct folder_plan { /* what one folder gets. It borrows from the list, and must not be copied */
    const struct listing_item *item;
    enum restore_kind kind;      /* RESTORE_FROM_EMPTY, RESTORE_FROM_CURRENT, or any other */
    struct listing_entry source; /* unless it is to be empty */
    const char *node;
    const char *before;           /* the id of the copy to take if this one is bad, or NULL */
    char of[SOURCE_COMMAND_TEXT]; /* what to call the source */
    char path[sizeof "data/current/" + INSTANCE_MAX];
};

/* Chooses the source @id of @item, or with NULL its newest, and warns of what is wrong with it. */
int folder_plan_make(const struct restore_call *call, const struct listing_item *item,
                     const char *id, struct folder_plan *plan, struct err *err);
int folder_plan_empty(const struct restore_call *call, const struct listing_item *item,
                      struct folder_plan *plan, struct err *err);
struct job_order folder_plan_order(const struct restore_call *call, const struct folder_plan *plan);

/* Errors: ERR_BUSY (an operation on it is running), ERR_CONFLICT. */
int folder_check_replaceable(const struct restore_call *call, const struct listing_item *item,
                             struct err *err);

/* After the restore of a lost folder: lets an undo take that folder, should its Pi return. */
void folder_note_for_undo(const struct restore_call *call, const struct folder_plan *plan);

/* Waits for the workload after @operation, and says what it has got. */
int folder_report(const struct restore_call *call, const struct folder_plan *plan,
                  json_t *operation, struct err *err);
/* The same for a folder that was lost, with what it may lack. It prints no JSON. */
int folder_report_loss(const struct restore_call *call, const struct folder_plan *plan, bool waits,
                       json_t *operation, struct err *err);

/* A dry run adds each folder to an array, which it then passes to folder_end_dry_run. */
void folder_add_to_dry_run(const struct restore_call *call, const struct folder_plan *plan,
                           json_t *folders);
void folder_end_dry_run(const struct restore_call *call, json_t *folders); /* releases it */

/* Replaces the folder and reports that, or describes the dry run. */
int folder_carry_out(const struct restore_call *call, const struct folder_plan *plan,
                     struct err *err);

/* ---- each returns the exit status ---- */

int restore_folder(const struct restore_call *call, const char *name); /* folder.c */
/* lost.c: for @name, or with NULL for all that have lost their data. */
int restore_snapshot(const struct context *context, const struct order *order, const char *name);
int restore_lost(const struct restore_call *call);                        /* lost.c */
int restore_all(const struct restore_call *call);                         /* lost.c */
int restore_renamed(const struct restore_call *call, const char *former); /* rename.c */
int restore_cancel(const struct restore_call *call);                      /* cancel.c */

/* server.c: for the server @item, which has lost its folder and has no dump. It starts empty, and
 * each app gets the dump of its newest point. -1: no app has one, and nothing has changed. */
int restore_server_from_points(const struct restore_call *call, const struct listing_item *item);

#endif
