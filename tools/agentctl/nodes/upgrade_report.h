/* What agentctl upgrade finds out before an upgrade, and what it compares afterwards. */
#ifndef COVEY_AGENTCTL_UPGRADE_REPORT_H
#define COVEY_AGENTCTL_UPGRADE_REPORT_H

#include "tools/agentctl/lib/agentctl.h"

/* Checks the running agent's commits by the rules of this release. Appends to @steps a message for
 * each thing that must be changed, or that changes after the agent's release. Errors: those of
 * desired_parse, if this release cannot run the applied commit, and those of client_request. */
int upgrade_check_commits(const struct context *context, json_t *steps, struct err *err);

/* Has this release's agentd check the running agent's agent.yaml. Errors: as child_call. */
int upgrade_check_config(const struct context *context, struct err *err);

/* Returns the cluster's processes and virtual IPs, from the answers to GET /v1/apps and /v1/vips:
 * {"processes": {WHAT: STATE}, "addresses": {WHAT: STATE}}, and likewise as "unknown" the processes
 * of Pis that are not responding. NULL: an answer is NULL. */
json_t *upgrade_snapshot(const json_t *apps, const json_t *vips);

/* Returns an array with a sentence for each item of @before that is different in @after. */
json_t *upgrade_compare(const json_t *before, const json_t *after);

#endif
