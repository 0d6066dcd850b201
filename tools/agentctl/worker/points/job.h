/* What an agent runs as root to make or restore a point: docs/design/restore-points.md. */
#ifndef COVEY_AGENTCTL_POINTS_JOB_H
#define COVEY_AGENTCTL_POINTS_JOB_H

#include <limits.h>

#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/worker/points/journal.h"

/* A job works in STATE/data/points/APP, which is its current directory. POINTS_NEW is there too. */
#define JOB_LOAD "load"       /* what a restore has fetched */
#define JOB_SCRATCH "scratch" /* an export from which one file is taken */
#define JOB_JOURNAL "journal.json"

struct job {
    const struct context *context;
    const char *id, *app;
    struct job_task task;
    const char *node, *node_id, *state_dir; /* of the agent */
    struct survey survey;                   /* of the app */
    json_t *result;
};

/* ---- job.c ---- */

void job_say(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* The same, and it becomes an event when the job has ended. */
void job_announce(const struct job *job, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void job_print_result(const struct job *job);      /* to the agent */
int job_refresh(struct job *job, struct err *err); /* reads .survey again */
int job_clear(struct err *err);                    /* leaves the folder without files */
/* Writes @json durably, and releases it. NULL is an error. */
int job_write_json(const char *path, json_t *json, struct err *err);

/* Runs @script with the dump of @part in @folder as its input, or with @writes as its output. */
int job_run_on_dump(const struct job *job, const struct part *part, struct db_script script,
                    const char *folder, bool writes, int *status, struct err *err);
/* Writes the database @part to @folder: as it is now, or as it was at @at_ms unless that is 0. */
int job_dump(const struct job *job, const struct part *part, int64_t at_ms, const char *folder,
             struct err *err);
int job_take_dump(const char *top, const char *path, const struct part *part, const char *folder,
                  struct err *err); /* moves that file there instead */
/* Replaces the database by its dump in @folder. *@is_unchanged: a failure has left it as it was. */
int job_load(const struct job *job, const struct part *part, const char *folder, bool *is_unchanged,
             struct err *err);
/* Makes JOB_SCRATCH an export of the path @only of @entry. */
int job_export(const struct job *job, const struct listing_entry *entry, const char *only,
               struct err *err);
/* Has the node of @source read it, if it is a copy. Errors: ERR_CORRUPT, and those of an export. */
int job_check_source(const struct job *job, const struct listing_entry *source, struct err *err);

/* ---- make.c ---- */

int make_point(struct job *job, struct err *err);         /* the types first, create and push */
int make_from_snapshot(struct job *job, struct err *err); /* snapshot.c: the type fetch */

void make_label(const struct job *job, enum point_reason reason, struct point_label *label);
void make_note_files(struct point_label *label, const struct part *part, const char *id,
                     int64_t time);
int make_dump(const struct job *job, const struct part *part, struct point_label *label,
              struct err *err);
int make_copy(const struct job *job, const struct part *part, struct err *err); /* of a folder */
int make_label_copy(const struct job *job, const struct listing_entry *copy, const char *label,
                    struct err *err);
/* These store POINTS_NEW on this node, change the label of its copies in the survey, and store it
 * on another node too. The last says why a node cannot; ERR_UNREACHABLE: no other one is on. */
int make_store(const struct job *job, const struct point_label *label, struct err *err);
int make_relabel(const struct job *job, const struct point_label *label, struct err *err);
int make_store_elsewhere(const struct job *job, const struct point_label *label);

/* ---- verify.c ---- */

/* Loads the dumps of the new point @id in scratch servers. ERR_DEGRADED: one fails. */
int verify_point(const struct job *job, const char *id, struct err *err);

/* ---- plan.c ---- */

/* Says where each part comes from and, unless it is a dry run, fetches all but whole folders. Adds
 * the plan to @journal. */
int plan_restore(struct job *job, struct job_journal *journal, struct err *err);

/* ---- plan_folder.c ---- */

/* The same for an order whose command has chosen the sources. */
int plan_folder(struct job *job, struct job_journal *journal, struct err *err);

/* ---- hold.c ---- */

/* Returns when the app has stopped, and the others that use the databases of @journal. Sets its
 * .nodes and .other_apps. */
int hold_begin(const struct job *job, struct job_journal *journal, struct err *err);
/* Asks the nodes of @before whether the app has been stopped ever since. */
int hold_confirm(const struct job *job, json_t *before, bool *is_cancelled, struct err *err);
void hold_end(const struct job *job, const struct job_journal *journal);

/* ---- restore.c ---- */

int restore_job_begin(struct job *job, struct err *err);
int restore_job_resume(struct job *job, struct err *err);
int restore_job_roll_back(struct job *job, struct err *err); /* JOB_ROLL_BACK */

/* NULL: @err. */
const struct part *restore_find_part(const struct job *job, const char *name, struct err *err);

/* ---- keep.c: the point that undoes a restore ---- */

/* Stores the present state of the parts of @journal on this node, and sets its .label. */
int keep_present(struct job *job, struct job_journal *journal, struct err *err);
/* Stores that point on another node too. It is no error that none is on. */
int keep_share(const struct job *job, const struct point_label *label, struct err *err);
/* Notes in its label that the restore has taken effect, and which folders were set aside. */
int keep_complete(struct job *job, struct job_journal *journal, struct err *err);
void keep_say_how_to_undo(const struct job *job, const struct point_label *label);
int keep_job_run(struct job *job, struct err *err); /* JOB_KEEP */

/* ---- code.c: each may be repeated ---- */

int code_roll_back(struct job *job, const struct job_journal *journal, struct err *err);
/* Takes the failed push that @journal names out of the branch, unless another has followed it. The
 * running code stays, so the restore neither waits for this nor fails with it. */
void code_withdraw_failed(const struct job *job, const struct job_journal *journal);
/* Makes the nodes forget the release steps after @commit, which may be "". */
int code_forget_steps(const struct job *job, const char *commit, struct err *err);

/* ---- file.c: one path of a folder on this node ---- */

/* Fetches it into JOB_LOAD, and sets the .file of @journal to its path in the data folder. */
int file_fetch(const struct job *job, const struct restore_source *source, const char *path,
               struct job_journal *journal, struct err *err);
/* While the app is stopped: copies that path to POINTS_NEW, and replaces it. */
int file_keep(const struct job *job, const struct job_journal *journal, struct err *err);
int file_replace(const struct job *job, const struct job_journal *journal, struct err *err);

#endif
