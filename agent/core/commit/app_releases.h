/* Keeps the records of the apps' releases (revision/release_log.h): adds what a failure was, stores
 * them, and asks the peers for what this node has missed. Nothing that runs depends on them. */
#ifndef COVEY_CORE_COMMIT_APP_RELEASES_H
#define COVEY_CORE_COMMIT_APP_RELEASES_H

#include "agent/core/commit/commits.h"

void app_releases_create(struct commits *commits);
/* Call it after the revisions have changed, while the groups are still as they were before. */
void app_releases_follow(struct commits *commits);
void app_releases_add_past(struct commits *commits, const struct changes *changes);
/* This node has just failed the candidates of @group. */
void app_releases_reject(struct commits *commits, const struct group *group,
                         const struct blame *blame);
void app_releases_settle(struct commits *commits);

uint8_t app_releases_find_code(const struct evidence *item); /* enum app_release_cause */
struct release_cause app_releases_own_cause(const struct commits *commits,
                                            const struct blame *blame);
struct release_cause app_releases_latest_cause(const struct commits *commits); /* of any node */

/* Identifies all programs that @desired runs on the data folder of the workload @owner. Never 0. */
uint64_t app_releases_folder_version(const struct desired *desired, const char *owner);

/* ---- release_questions.c ---- */
void release_questions_update(struct commits *commits);
/* Whether a present peer has yet to say what it knows of @release. */
bool release_questions_is_due(const struct commits *commits, const struct app_release *release);

#endif
