/* The parts of agentctl points that the command and the agent's jobs (job.h) share. */
#ifndef COVEY_AGENTCTL_POINTS_POINTS_H
#define COVEY_AGENTCTL_POINTS_POINTS_H

#include "proto/wire/points.h"
#include "tools/agentctl/data/points/timeline.h"
#include "tools/agentctl/lib/agentctl.h"

#define POINTS_POLL_MS 100
#define POINT_TIME_TEXT 48
#define SCRIPT_LACKS_VERB 2 /* the exit status of an older server's script */
#define POINTS_NO_PARTS "%s is no app with kept files or a linked database. See: agentctl data"

/* ---- survey.c ---- */

struct survey { /* what the cluster has of one app; begins as {0} */
    const char *app;
    struct timeline timeline;
    struct desired *desired; /* as applied */
    struct listing list;
    struct catalog catalog;
    json_t *releases, *deployments, *offsite;
    char stored_name[INSTANCE_MAX];
};

/* Replaces @survey. Free it after a failure too. */
int survey_read(const struct context *context, const char *app, struct survey *survey,
                struct err *err);
/* Reads only the folders and copies again, which costs the agent much less. */
int survey_read_data(const struct context *context, struct survey *survey, struct err *err);
void survey_free(struct survey *survey);
const struct part *survey_find_part(const struct survey *survey, const char *name); /* or NULL */

/* Asks the server of @part what its log archive has. One without an archive is no error. */
int survey_read_spans(const struct context *context, struct part *part, struct err *err);

/* ---- ask.c ---- */

/* Sends @request, which it releases, and sets *@answers to an object with the answer of each node
 * that gave one. The caller releases that in any case; @answers may be NULL. A refusal is an error,
 * and so is the silence of a node that the request names. */
int points_ask(const struct context *context, const char *verb, const char *app, json_t *request,
               json_t **answers, struct err *err);

/* Has the agent on the order's "node" run a job, and prints what the job says. Releases @order. The
 * caller releases *@result, which is NULL after a failure. */
int points_run_job(const struct context *context, const char *app, json_t *order, json_t **result,
                   struct err *err);

/* Runs a verb of the script of the server of @part, and keeps its messages from the user. Any
 * *@status but 0 is an error too, with the command's last words. It is -1 if it is unknown. */
struct db_script;
int points_run_script(const struct context *context, const struct part *part,
                      const struct db_script *script, int *status, struct err *err);

/* ---- times.c: in this machine's zone ---- */

int point_time_parse(const char *text, int64_t now, int64_t *time, struct err *err);
/* "2026-01-31 16:55:00 CET" */
const char *point_time_format(int64_t time, char text[POINT_TIME_TEXT]);

/* ---- list.c ---- */

json_t *points_describe(const struct timeline *timeline, const struct point *point); /* an item */
const char *points_describe_reason(const char *reason); /* what follows "made" */
size_t points_count_newer_of_kind(const struct timeline *timeline, size_t index);

/* ---- worker/points/keep.c ---- */

/* The first folder of @item that was set aside after a job had noted @folder; or NULL. */
const struct listing_entry *keep_find_aside(const struct listing_item *item, const json_t *folder);

/* ---- each returns the exit status ---- */

int points_create(const struct context *context, const char *app); /* create.c */
int points_list(const struct context *context, const char *app);   /* list.c */
/* start.c: waits for @app after the job of the restore @order has ended with @result. */
int points_await_start(const struct context *context, const char *app, const json_t *order,
                       const json_t *result);
/* cmd_points.c: restores @app as point, only and keepCode of @order say, which it releases. */
int points_restore(const struct context *context, const char *app, json_t *order);
/* job.c */
int points_work_for_0_6(const struct context *context, const char *id, const char *text);

#endif
