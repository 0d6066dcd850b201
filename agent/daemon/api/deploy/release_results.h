/* The results in the list of an app's releases. Pure. */
#ifndef COVEY_DAEMON_RELEASE_RESULTS_H
#define COVEY_DAEMON_RELEASE_RESULTS_H

#include <jansson.h>

#include "agent/core/status.h"

/* Sets "result", "reason" and "record" of each of @releases from the app's @records. One that was
 * judged before the upgrade to 0.6, or whose record is gone, gets its first entry in @earlier:
 * [{commit, result, reason}]. A version that a merge has taken before its verdict gets that of the
 * merge. */
void release_results_add(json_t *releases, const json_t *records, const json_t *earlier);

/* The commit whose release serves @app, borrowed from @status; "": none. */
const char *release_results_find_serving(const struct status *status, const char *app);
/* Why a changed instance of @app is not ready on @node, likewise borrowed; or NULL. */
const char *release_results_find_wait(const struct status *status, const char *app,
                                      const char *node);

#endif
