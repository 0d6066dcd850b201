#ifndef COVEY_AGENTCTL_LIB_FAILED_DATA_H
#define COVEY_AGENTCTL_LIB_FAILED_DATA_H

#include "tools/agentctl/lib/agentctl.h"

/* Prints to standard error, after @prefix, each kept folder on which a version of the failed commit
 * has run, with its newest copy from before. @record is an answer to GET /v1/verdict. */
void failed_data_print(const struct context *context, const json_t *record, const char *prefix);

/* Prints the same to standard output for each workload of @status that is down after a failed
 * update. It asks the agent only if there may be one. */
void failed_data_print_down(const struct context *context, const json_t *status);

#endif
