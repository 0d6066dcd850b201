/* Schedules the off-site backups of cluster.yaml and reports their problems. Also runs the
 * off-site commands of a client that is not root or may lose its connection, and the stored request
 * that an interruption has left. Jobs do the work, so restic and the files stay out of agentd.
 * docs/design/offsite.md has the rules. Loop thread only. */
#ifndef COVEY_DATA_UV_OFFSITE_RUNNER_H
#define COVEY_DATA_UV_OFFSITE_RUNNER_H

#include <jansson.h>

#include "agent/data/offsite_schedule.h"
#include "agent/runtime/jobs/uv_job_table.h"
#include "agent/runtime/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct offsite_runner {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *jobs;
    struct job_table *table;

    struct offsite_schedule schedule; /* its .settings are 0 if this node makes no backups */
    char problem[VALUE_REASON_MAX];   /* of the last attempt; "": it succeeded */
    unsigned troubles;                /* a bit for each trouble that is published */
    struct queued_job job;            /* of the scheduled backup */
    struct queued_job request;        /* of a command */
};

void offsite_runner_check(struct offsite_runner *runner); /* call periodically */

/* Returns the settings with the secret's values in plain text, or NULL. Errors: ERR_NOTFOUND (there
 * is no spec.offsite), ERR_DENIED (this node cannot open the secret), ERR_NOMEM. With
 * @is_optional, the first two leave the repository or the secret empty instead. */
json_t *offsite_runner_settings(const struct offsite_runner *runner, bool is_optional,
                                struct err *err);

/* Takes the result of a backup, scheduled or not. @problem is "" after a complete one. */
void offsite_runner_report(struct offsite_runner *runner, const char *problem);

/* Starts a job for @request, which it takes over. Errors: ERR_BUSY (one is running), ERR_NOMEM. */
const struct agent_job *offsite_runner_submit(struct offsite_runner *runner, json_t *request,
                                              struct err *err);

#endif
