#ifndef COVEY_AGENTCTL_LIB_FAILED_DATA_H
#define COVEY_AGENTCTL_LIB_FAILED_DATA_H

#include "tools/agentctl/lib/agentctl.h"

/* Prints to standard error, after @prefix, each kept folder on which a version of the failed commit
 * has run, with its newest copy from before. @record is an answer to GET /v1/verdict. If the
 * agent restores that copy by itself, it waits for that instead. */
void failed_data_print(const struct context *context, const json_t *record, const char *prefix);

/* Prints to standard output the restore point from before the release step of @app in the failed
 * @commit. False: there is none, or a restore has followed it. */
bool failed_data_print_point(const struct context *context, const char *app, const char *commit);

/* Prints that for each app of @status whose last push has failed. Without such a point, it prints
 * the copy from before for a workload that is down. It asks the agent only after a failure. */
void failed_data_print_status(const struct context *context, const json_t *status);

/* Waits until no workload of @app is starting. Errors: ERR_DEGRADED (one crashes, and the copy from
 * before a failed change has been printed), ERR_TIMEOUT, and those of client_request. */
int failed_data_await_app(const struct context *context, const char *app, int64_t wait_ms,
                          struct err *err);

#endif
