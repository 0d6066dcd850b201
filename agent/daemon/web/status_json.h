/* The JSON of the API: what agentctl -o json prints, what the page reads and what curl gets from
 * the control socket. Every document has an apiVersion and a kind; fields are added, never changed.
 */
#ifndef COVEY_WEB_STATUS_JSON_H
#define COVEY_WEB_STATUS_JSON_H

#include <jansson.h>

#include "agent/core/status.h"

#define API_VERSION "covey.dev/v1"

/* New references; NULL when memory ran out. Times are RFC 3339 in UTC, null where there is none. */
json_t *status_json(const struct status *status);
json_t *status_json_debian(struct debian system); /* NULL: it is not known */
json_t *status_json_nodes(const struct status *status);
json_t *status_json_vips(const struct status *status);
void status_json_add_app(const struct status *status, const struct status_app *app, json_t *item);
json_t *status_json_revisions(const struct status *status);
json_t *status_json_disks(const struct status *status);
const char *status_json_offsite(const struct status *status); /* none, failing or included */
json_t *status_json_folders(const struct status *status,
                            const struct status_app *app); /* or NULL */
json_t *status_json_pairs(const struct status *status);
struct summary;
json_t *status_json_findings(const struct status *status);
json_t *status_json_summary(const struct status *status, const struct summary *summary);
json_t *status_json_troubles(const struct status *status, const struct summary *summary);
json_t *status_json_installs(const struct status *status);
json_t *status_json_paths(const struct status *status);
/* Whether @pod ("owner": "Deployment/web") belongs to that object of k3s. */
bool status_json_owns(const char *kind, const char *space, const char *name, const json_t *pod);
json_t *status_json_apps(const struct status *status);

/* Adds the commands of @advice, if it has any, to the member "commands" of @item. */
void status_json_add_commands(const struct advice *advice, json_t *item);

/* {"apiVersion", "kind", "items"}; steals @items (NULL is passed through). */
json_t *status_json_list(const char *kind, json_t *items);

json_t *status_json_text(const char *value); /* which may end in the middle of a character */

/* "2026-11-22T17:02:42Z", or null for 0. */
json_t *status_json_time(int64_t seconds);

const char *status_json_run_state(const struct status_run *run); /* "succeeded" */
const char *status_health_name(enum status_health health);       /* "ok" */

#endif
