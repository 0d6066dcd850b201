/* What the files of this folder share. */
#ifndef COVEY_DATA_POINTS_OWNER_INSIDE_H
#define COVEY_DATA_POINTS_OWNER_INSIDE_H

#include "agent/core/points/points.h"
#include "agent/data/listing.h"
#include "agent/data/points/owner.h"
#include "proto/base/text.h"
#include "proto/wire/points.h"

struct point_job {
    struct point_job *next;
    struct point_runner *runner;
    json_t *order;
    const char *app, *type; /* in .order */
    char id[NODE_ID_TEXT];
    struct uv_job *process; /* NULL: it has ended */
    struct text output;
    json_t *result;
    struct err err;
    unsigned repeats;   /* the jobs of this type that the app has had right before it */
    unsigned obstacles; /* node_obstacles at its start */
    mono_t ended;
    bool is_testing, is_displaced; /* POINTS_TESTING; another job has ended that test */
    uint64_t request; /* the number of the release step's request, until that step begins; or 0 */
};

struct point_hold {
    struct point_hold *next;
    char app[NODE_NAME_MAX + 1];
    char id[NODE_ID_TEXT]; /* of the restore */
    node_id owner;         /* runs that restore */
    bool is_stored;
    bool is_inherited; /* from the previous agentd */
};

/* owner_jobs.c */
struct point_job *point_jobs_find(const struct point_runner *runner, const char *app); /* newest */
bool point_job_is_running(const struct point_job *job); /* @job may be NULL */
/* Takes @order over. A process that cannot be started is a job that has failed. NULL: @err. */
struct point_job *point_job_start(struct point_runner *runner, json_t *order, uint64_t request,
                                  struct err *err);
void point_job_tell_step(struct point_job *job, int64_t began_ms);
json_t *point_job_describe(const struct point_job *job);
void point_jobs_expire(struct point_runner *runner); /* all of them, once the runner is closed */

/* owner_holds.c */
struct point_hold *point_holds_find(const struct point_runner *runner, const char *app);
int point_hold_begin(struct point_runner *runner, const json_t *request, struct err *err);
void point_hold_end(struct point_runner *runner, struct point_hold *hold);
void point_hold_ask_owner(struct point_runner *runner, const struct point_hold *hold);
/* Gives this node's own @hold to the present peers that lack it. */
void point_hold_extend(struct point_runner *runner, const struct point_hold *hold);
void point_holds_load(struct point_runner *runner);
void point_holds_free(struct point_runner *runner);

#endif
