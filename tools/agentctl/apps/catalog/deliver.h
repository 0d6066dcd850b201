/* The end of agentctl add: the commit, its verdict, the URLs and the logins. */
#ifndef COVEY_AGENTCTL_CATALOG_DELIVER_H
#define COVEY_AGENTCTL_CATALOG_DELIVER_H

#include "tools/agentctl/apps/catalog/addition.h"

/* Checks @a as a push would. Then shows it (--dry-run), or commits it to the clone in the working
 * folder or to the cluster. Returns the exit status. */
int deliver_addition(struct addition *a, bool is_in_clone);

/* Whether @app has failed and nothing of it runs. @status answers GET /v1/status, or is NULL. */
bool deliver_has_failed(const json_t *status, const char *app);
bool deliver_has_failed_change(const json_t *status, const char *app); /* an earlier one may run */

#endif
