/* Schedules the off-site backups of cluster.yaml and reports their problems. The work is done by
 * agentctl offsite backup, so restic and the files stay out of agentd. Loop thread only. */
#ifndef COVEY_DATA_OWNER_OFFSITE_H
#define COVEY_DATA_OWNER_OFFSITE_H

#include <jansson.h>

#include "agent/data/offsite_schedule.h"
#include "agent/data/owner_offsite_requests.h"
#include "agent/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct offsite_runner {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *jobs;
    const char *agentctl;

    struct offsite_schedule schedule; /* its .settings are 0 if this node makes no backups */
    char problem[VALUE_REASON_MAX];   /* of the last attempt; "": it succeeded */
    bool has_reported;                /* the running job has called offsite_runner_report */
    unsigned troubles;                /* a bit for each trouble that is published */
    struct queued_job job;
    struct offsite_requests requests;
};

void offsite_runner_check(struct offsite_runner *runner); /* call periodically */

/* Returns the settings with the secret's values in plain text, or NULL. Errors: ERR_NOTFOUND (there
 * is no spec.offsite), ERR_DENIED (this node cannot open the secret), ERR_NOMEM. With
 * @is_optional, the first two leave the repository or the secret empty instead. */
json_t *offsite_runner_settings(const struct offsite_runner *runner, bool is_optional,
                                struct err *err);

/* Takes the result of a backup, scheduled or not. @problem is "" after a complete one. */
void offsite_runner_report(struct offsite_runner *runner, const char *problem);

#endif
