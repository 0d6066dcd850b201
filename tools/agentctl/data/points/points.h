/* What agentctl restore and the agent's jobs (job.h) share. */
#ifndef COVEY_AGENTCTL_POINTS_POINTS_H
#define COVEY_AGENTCTL_POINTS_POINTS_H

#include "proto/wire/points.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/points/timeline.h"

#define POINT_TIME_TEXT 48
#define SCRIPT_LACKS_VERB 2 /* the exit status of an older server's script */
#define POINTS_NO_PARTS "%s is no app with kept files or a linked database. See: agentctl data"

/* ---- survey.c ---- */

struct survey { /* what the cluster has of one app; begins as {0} */
    const char *app;
    bool is_removed; /* by survey_read_source */
    struct timeline timeline;
    struct desired *desired; /* as applied */
    struct listing list;
    struct catalog catalog;
    json_t *offsite; /* the index of the snapshots, or NULL */
    char stored_name[INSTANCE_MAX];
    struct client_call releases_call, history_call; /* these three are for survey_end */
    struct err parts_err;
};

struct survey_known { /* what the caller has just read; each may be NULL */
    struct desired *running;
    const struct listing *list; /* with the app's points */
};

/* Replaces @survey. Free it after a failure too. */
int survey_read(const struct context *context, const char *app, struct survey *survey,
                struct err *err);
/* The same for an app whose data another one gets. If it was removed, it has the parts of which
 * there are backups. */
int survey_read_source(const struct context *context, const char *app, struct survey *survey,
                       struct err *err);
/* survey_read in two steps. Between them the timeline has only its parts, and the agent reads the
 * releases. */
void survey_begin(const struct context *context, const char *app, struct survey_known known,
                  struct survey *survey);
int survey_end(const struct context *context, struct survey *survey, struct err *err);
/* Reads only the folders and copies again, which costs the agent much less. */
int survey_read_data(const struct context *context, struct survey *survey, struct err *err);
void survey_free(struct survey *survey);

/* The releases of @app; with @running, as if that commit ran. Free them after a failure too. */
int survey_read_releases(const struct context *context, const char *app, const char *running,
                         struct answer_releases *releases, struct err *err);

/* Asks the server of @part what its log archive has. One without an archive is no error. */
int survey_read_spans(const struct context *context, struct part *part, struct err *err);

/* Asks it for .imported. One that does not run commands for this Pi is no error. */
int survey_read_import(const struct context *context, struct part *part, struct err *err);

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
/* What follows "made". */
const char *points_describe_reason(const struct timeline *timeline, const struct point *point);
size_t points_count_newer_of_kind(const struct timeline *timeline, size_t index);

/* ---- submit.c ---- */

/* Has an agent restore @app as @order says, and prints what the job says. The caller releases
 * *@result. */
int points_submit(const struct context *context, const char *app, const struct job_order *order,
                  json_t **result, struct err *err);

struct points_work { /* what the nodes had of an app */
    bool has_job, is_held;
};

/* Ends the job of @app. With @is_forced, the app then runs on its data as it is. */
int points_cancel(const struct context *context, const char *app, bool is_forced,
                  struct points_work *work, struct err *err);

/* ---- each returns the exit status ---- */

int points_create(const struct context *context, const char *app); /* create.c */
/* list.c: without @shows_all, the table has only the newest few of each kind. */
int points_list(const struct context *context, const char *app, struct survey_known known,
                bool shows_all);
/* start.c: waits for @app after the job of @order has ended with @result. */
int points_await_start(const struct context *context, const char *app,
                       const struct job_order *order, const json_t *result);
/* submit.c: as points_submit, and then waits for the app. */
int points_restore(const struct context *context, const char *app, struct job_order order);

#endif
