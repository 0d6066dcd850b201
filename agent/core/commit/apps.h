/* What the verdicts on commits mean for single apps and workloads (agent/core/commit/standing.h).
 *
 * 1. When a commit fails because of a workload, the apps that it changed are held back in later
 *    commits, at the newest good commit before it.
 * 2. When a commit becomes good, each changed workload that has not passed is listed as untried.
 * 3. An untried workload gets a trial when it runs. If it fails, only that workload goes back.
 *
 * Nothing new is held back while a member runs a release that does not know the record. */
#ifndef COVEY_CORE_COMMIT_APPS_H
#define COVEY_CORE_COMMIT_APPS_H

#include "agent/core/commit/commits.h"

void apps_create(struct commits *commits);
void apps_seen(struct commits *commits, const struct record_view *record);
/* Lists what the end of a suspension or a hold changes in the running @row, which was loaded again.
 * False: that is nothing, so it needs no trial. */
bool apps_list_resumed(struct commits *commits, const struct commit_row *row);
void apps_show_holds(struct commits *commits, const struct commit_row *row); /* it runs */
void apps_update(struct commits *commits); /* at the end of a step */

bool apps_may_go_back(const struct desired *desired); /* its settings allow a rollback */
/* Whether this version of @w belongs to a good commit, but has passed no health check. */
bool apps_is_untried(const struct commits *commits, const struct desired_workload *w);
/* Whether the state of @row has a failed version and is being loaded again, so gets no verdict. */
bool apps_is_reloading(const struct commits *commits, const struct commit_row *row);
/* The commit whose files of @app are in @row: its own, unless the app is held or suspended. */
const char *apps_find_source(const struct commits *commits, const struct commit_row *row,
                             const char *app);

/* Rule 1: @row, which runs or is held here, has failed by @cause. */
void apps_fail(struct commits *commits, const struct commit_row *row, const struct evidence *cause);
/* Rule 2: the running commit is about to become good. */
void apps_pass(struct commits *commits, const struct commit_view *view);
/* Rule 3. False: @cause is about no untried workload of @row, or that cannot go back. */
bool apps_fail_late(struct commits *commits, const struct commit_row *row,
                    const struct evidence *cause);

#endif
