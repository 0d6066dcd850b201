/* An agent before 0.6 keeps no records of releases, and this agentctl meets one between the
 * installation of the package and the agent's upgrade. These functions put what that agent says
 * into today's form. They guess nothing: what it does not say is unknown, and never ready.
 * The caller releases the results; NULL comes with @err. */
#ifndef COVEY_AGENTCTL_DEPLOY_PROGRESS_EARLIER_AGENT_H
#define COVEY_AGENTCTL_DEPLOY_PROGRESS_EARLIER_AGENT_H

#include "tools/agentctl/lib/agentctl.h"

json_t *earlier_agent_make_verdict(const json_t *status, const char *commit, struct err *err);
json_t *earlier_agent_fetch_releases(const struct context *context, const char *app,
                                     struct err *err);

#endif
