/* What each release does differently, as far as it concerns one cluster. A release adds a row to
 * the table in changes.c for each row of docs/reference/upgrading.md that these facts decide. Pure.
 */
#ifndef COVEY_AGENTCTL_UPGRADE_CHANGES_H
#define COVEY_AGENTCTL_UPGRADE_CHANGES_H

#include <jansson.h>

#include "agent/desired/desired.h"
#include "proto/base/text.h"

/* The answers come from the agent that still runs, so a row may read only what the release before
 * its own has answered. Each may be NULL. */
struct cluster_facts {
    const struct desired *desired; /* as this release reads the commit */
    const json_t *status;          /* GET /v1/status */
    const json_t *outdated;        /* the names of the catalogue's entries that have an update */
};

/* Appends a line for each change after the release @schema (agent/desired/versions.h). */
void changes_list(const struct cluster_facts *facts, unsigned schema, struct text *lines);

/* Whether a data folder of @w has files that are kept, and nothing copies them. */
bool changes_lacks_backup(const struct cluster_facts *facts, const struct desired_workload *w);

#endif
