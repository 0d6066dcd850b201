/* Within the process of a job, which agentd has started: proto/wire/jobs.h. */
#ifndef COVEY_AGENTCTL_LIB_JOBS_WORK_H
#define COVEY_AGENTCTL_LIB_JOBS_WORK_H

#include "proto/wire/jobs.h"
#include "tools/agentctl/lib/agentctl.h"

/* The kinds of job_work.c. Each carries out @order, and returns the exit status. */
typedef int job_work(const struct context *context, const char *id, json_t *order);
job_work points_work, offsite_work, offsite_backup_work, k3s_work, page_work, openings_work;
job_work login_work, images_work, doctor_work;

/* Adds the object @members, which it releases, to the job's result. */
void job_report_result(json_t *members);
/* Adds one member, whose @text need not be UTF-8 and is cut to JOBS_TEXT_MAX. */
void job_report_text(const char *name, const char *text);
/* Reports @err unless @rc is ERR_NONE. Returns the exit status. */
int job_report_end(int rc, struct err *err);

#endif
