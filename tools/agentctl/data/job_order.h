/* The order that the job of a restore gets, and that of the other jobs (proto/wire/points.h). Pure.
 * Texts are borrowed, and one that is missing is NULL. */
#ifndef COVEY_AGENTCTL_DATA_JOB_ORDER_H
#define COVEY_AGENTCTL_DATA_JOB_ORDER_H

#include "agent/data/listing.h"
#include "proto/base/err.h"

/* One folder that an operation (agent/data/machine/operation.h) replaces. */
struct folder_order {
    const char *type; /* restore, restore-dump or new */
    const char *name; /* of the instance */
    const char *node; /* that gets the folder */
    const char *source_node, *source;
    const char *identity; /* NULL: the folder gets a new one */
    bool has_claim;
    int64_t epoch; /* of that claim. The agent refuses the order if it has changed */
};

/* It has either .from or .by. */
struct job_order {
    /* The job chooses the sources from the points of the app .from. */
    const char *from, *point;
    int64_t time; /* Unix seconds; with .point, the time for which that snapshot stands */
    const char *only, *file;
    bool keeps_code, is_dry;
    bool needs_one_moment;

    /* The command has chosen them. */
    const char *by;             /* what an undo calls it, such as "restore --empty" */
    const char *of;             /* what the app goes back to, such as "an empty folder" */
    struct folder_order folder; /* its .name may be NULL with .former */
    const char *former;         /* the removed app whose databases, those in .only, come along */
    bool is_alone;              /* as in struct restore_parts */

    bool is_forced;
};

enum job_type {
    JOB_FIRST, /* these three make a point */
    JOB_CREATE,
    JOB_PUSH,
    JOB_FETCH,     /* stores the snapshot .point as one */
    JOB_KEEP,      /* stores the database .part, settles .point, or notes the folder .left */
    JOB_RESTORE,   /* .restore */
    JOB_RESUME,    /* the restore .resumed */
    JOB_ROLL_BACK, /* gives the folder .part its copy from .copy_time, after a failed update */
};

struct job_task { /* the order of any job for restore points */
    enum job_type type;
    const char *app;
    struct job_order restore;
    const char *point, *part, *left, *left_on, *by, *of, *resumed;
    int64_t left_after_us; /* when .left_on had last set a folder aside before; -1: not known */
    int64_t copy_time;     /* Unix seconds */
    bool is_forced, has_succeeded;
    bool was_away; /* an earlier agentd has begun that restore */
};

/* By which @item gets a folder on @node from @source, or with NULL an empty one. */
struct folder_order folder_order_make(const struct listing_item *item,
                                      const struct listing_entry *source, const char *node);

/* The request for POST /v1/data/operations. NULL: no memory, or a text is not UTF-8. */
json_t *folder_order_encode(const struct folder_order *folder);
int folder_order_decode(json_t *json, struct folder_order *folder, struct err *err);

/* The same for a job. A Pi with Covey 0.7 refuses an order that lacks .from. */
json_t *job_order_encode(const struct job_order *order);
int job_order_decode(json_t *json, struct job_order *order, struct err *err);
int job_task_decode(json_t *json, struct job_task *task, struct err *err);

/* Adds @text unless it is NULL. False: it is not UTF-8. json_pack would leave such a text out, and
 * the restore would then take more than was asked for. */
bool job_order_add_text(json_t *json, const char *name, const char *text);

#endif
