/* The output of a push's builds, while they run. Every node makes the same builds, so it comes from
 * one of them: the node that took the push, if that builds too. */
#ifndef COVEY_AGENTCTL_DEPLOY_BUILD_OUTPUT_H
#define COVEY_AGENTCTL_DEPLOY_BUILD_OUTPUT_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

struct build_output;

/* NULL without memory, which the other calls accept. */
struct build_output *build_output_new(const struct context *context);
void build_output_free(struct build_output *output);

/* Appends the new lines of the builds of those apps that @record's commit changes and that the
 * user's key may read. Call it at each look at the @status, the one with the verdict too. */
void build_output_poll(struct build_output *output, const json_t *status, const json_t *record,
                       struct text *out);

/* The id of the failed build with whose last line the output ends, or "". */
const char *build_output_shown_failure(const struct build_output *output);

#endif
