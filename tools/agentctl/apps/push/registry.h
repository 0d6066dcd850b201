/* What a registry says about an image. */
#ifndef COVEY_AGENTCTL_APPS_CONTAINERS_REGISTRY_H
#define COVEY_AGENTCTL_APPS_CONTAINERS_REGISTRY_H

#include "agent/desired/desired.h"
#include "agent/desired/image/name.h"
#include "tools/agentctl/lib/agentctl.h"

struct image_query {
    const struct image_name *name;
    const char *login;                       /* USER:PASSWORD, or NULL */
    const struct desired *desired;           /* may be NULL */
    const struct desired_workload *workload; /* whose login and nodeSelector count; may be NULL */
    const char *node;                        /* the only Pi that it is for, or NULL */
    const char *to_choose_node; /* the advice if only some Pis can run it; NULL: that for --node */
    /* The word sizes that the app may have (word_size.h). Those that the image lacks are removed.
     */
    unsigned *choices;
};

/* The word sizes from which an app may choose on the Pis of @query. @manifest is the generated one
 * that it has or had, or "". */
unsigned image_list_word_sizes(const struct context *context, const struct image_query *query,
                               const char *manifest);

/* Has the agent ask the registry. *@description has "image" (the pinned name), "config" and
 * "bytes"; the caller releases it, also after an error. Errors: ERR_INVALID (it has no variant for
 * one of the Pis), and those of client_request. */
int image_describe(const struct context *context, const struct image_query *query,
                   json_t **description, struct err *err);

#endif
