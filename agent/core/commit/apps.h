/* What the verdicts on commits mean for single apps (agent/core/commit/standing.h).
 *
 * 1. When a commit fails because of a workload, the apps that it changed are held back in later
 *    commits, at the commit on which all nodes have settled.
 * 2. When a commit becomes good, each changed workload that has not passed is listed as untried.
 * 3. An untried workload gets a trial when it runs. If it fails, only its app goes back.
 *
 * None of this applies while a member runs a release that does not know the record. */
#ifndef COVEY_CORE_COMMIT_APPS_H
#define COVEY_CORE_COMMIT_APPS_H

#include "agent/core/commit/commits.h"

void apps_create(struct commits *commits);
void apps_seen(struct commits *commits, const struct record_view *record);
/* The state of @event has replaced @old, which may be NULL. */
void apps_applied(struct commits *commits, const struct node_event_desired *event,
                  const struct desired *old);
void apps_update(struct commits *commits); /* at the end of a step */

/* Whether this version of @w belongs to a good commit, but has passed no health check. */
bool apps_is_untried(const struct commits *commits, const struct desired_workload *w);

/* Whether the running state has a failed version and is about to be replaced, so gets no verdict.
 */
bool apps_is_reloading(const struct commits *commits);

/* The commit whose files of @app run now: the applied one, unless the app is held or suspended. */
const char *apps_find_source(const struct commits *commits, const char *app);

/* Rule 1: @culprit has failed the commit @failed, which runs or is held here. */
void apps_fail(struct commits *commits, const struct desired *failed,
               const struct desired_workload *culprit, const char *cause);
/* Rule 2: the running commit has become good. @before: the commit that was good until now. */
void apps_pass(struct commits *commits, const struct commit_view *view, const char *before);
/* Rule 3: the untried @culprit of @desired has failed. */
void apps_fail_late(struct commits *commits, const struct desired *desired,
                    const struct desired_workload *culprit, const char *cause);

#endif
