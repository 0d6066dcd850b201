/* Plans the commit of agentctl protect: what a new cluster has, and this one lacks. A protection
 * that would break something is listed with the reason, and left out. Pure, but for .close. */
#ifndef COVEY_AGENTCTL_UPGRADE_PROTECTIONS_H
#define COVEY_AGENTCTL_UPGRADE_PROTECTIONS_H

#include "agent/desired/versions.h"
#include "tools/agentctl/apps/change/openings.h"
#include "tools/agentctl/lib/agentctl.h"

struct protections {
    json_t *before;               /* GET /v1/files?rev=branch */
    const json_t *status, *usage; /* GET /v1/status and /v1/usage */
    struct outdated_members members;
    const char *const *names; /* of the settings and apps to plan for; none: all */
    /* As openings_close, which reads the app's source. */
    int (*close)(const struct context *context, const json_t *before, const char *app,
                 struct closing *closing, struct err *err);
    const struct context *context;

    json_t *files;           /* the changes: contents by path */
    struct desired *desired; /* with them */
    /* Each has "name", "change", "effect" and "obstacle", which is null if it is in .files. */
    json_t *items;
    struct text notice; /* lines that are printed once .files are committed */
};

/* Fills the last four members. Free them with protections_free, also after an error. Errors:
 * ERR_NOTFOUND (one of .names), ERR_NOMEM, and those of desired_parse. */
int protections_plan(struct protections *plan, struct err *err);
void protections_free(struct protections *plan);

#endif
