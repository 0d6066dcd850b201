/* Between agentd and the process "agentctl job-work KIND ID", which does a job's work as root.
 * docs/design/operations.md lists the kinds.
 *
 * The process reports to the agent with lines on its standard output. A line that begins with
 * neither word below is a note for the feature that has started the job. */
#ifndef COVEY_WIRE_JOBS_H
#define COVEY_WIRE_JOBS_H

#include <stdint.h>

#define JOBS_COMMAND "job-work"

#define JOBS_POINTS "points"
#define JOBS_OFFSITE "offsite"
#define JOBS_OFFSITE_BACKUP "offsite-backup"
#define JOBS_K3S "k3s"
#define JOBS_PAGE "page"
#define JOBS_OPENINGS "openings"
#define JOBS_IMAGES "images"
#define JOBS_DOCTOR "doctor"
#define JOBS_LOGIN "login" /* a command of the ssh login, for the page. It does not run as root */

#define JOBS_DOCTOR_MS INT64_C(60000)                /* after which a trial of doctor is killed */
#define JOBS_COMMAND_OUTPUT_MAX ((size_t)128 * 1024) /* bytes that are kept of its output */
#define JOBS_COMMAND_DATA_MIB 2 /* of a result that a view shows; more is an error */

/* Files in memory. The order is no argument, because it may have credentials. */
#define JOBS_ORDER_FD 3    /* a JSON object */
#define JOBS_OUTPUT_FD 4   /* for the client's standard output */
#define JOBS_MESSAGES_FD 5 /* for the client's standard error */

#define JOBS_SOCKET_FD 6 /* for the page: it carries an upload or a download */

#define JOBS_RESULT "result " /* a JSON object, whose members are added to the job's result */
#define JOBS_ERROR "error "   /* an enum err_code, and its text */
#define JOBS_TEXT_MAX 512     /* bytes of a sentence in a result, terminating zero included */

#endif
