/* What conditions.c shares with the files that have some of its checks. */
#ifndef COVEY_CORE_HEALTH_CONDITIONS_INSIDE_H
#define COVEY_CORE_HEALTH_CONDITIONS_INSIDE_H

#include "agent/core/health/conditions.h"

#define TROUBLE_REPLACED "replaced" /* the subject of a node whose card has been replaced */

__attribute__((format(printf, 3, 4))) bool
describe_finding(struct finding *out, const char *subject, const char *format, ...);

/* The same with the headline @lead and @text. @details, which are those of @text, are borrowed. */
bool describe_problem(struct finding *out, const char *subject, const char *lead, const char *text,
                      const struct problem *details);

/* ---- conditions_nodes.c ---- */
bool check_node_cloned(const struct status *status, size_t i, struct finding *out);
bool check_node_dead(const struct status *status, size_t i, struct finding *out);
bool check_node_too_old(const struct status *status, size_t i, struct finding *out);
bool check_node_deaf(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_pairs.c ---- */
bool check_pair_stopped(const struct status *status, size_t i, struct finding *out);
bool check_pair_alone(const struct status *status, size_t i, struct finding *out);
bool check_pair_manual(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_systems.c ---- */
bool check_data_upgrade(const struct status *status, size_t i, struct finding *out);
bool check_data_too_old(const struct status *status, size_t i, struct finding *out);
bool check_systems_differ(const struct status *status, size_t i, struct finding *out);
/* Describes @pair if it has no standby because that node has another system. */
bool explain_pair_by_systems(const struct status *status, const struct status_pair *pair,
                             struct finding *out);
/* A present Pi with the newest system, if possible this one. NULL: none says what it has. */
const struct status_node *find_newest_system(const struct status *status);

/* ---- conditions_commits.c ---- */
bool check_commit_refused(const struct status *status, size_t i, struct finding *out);
bool check_commit_unhealthy(const struct status *status, size_t i, struct finding *out);
bool check_commit_held(const struct status *status, size_t i, struct finding *out);
bool check_commits_differ(const struct status *status, size_t i, struct finding *out);
bool check_app_held(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_apps.c ---- */
bool check_object_drift(const struct status *status, size_t i, struct finding *out);
bool check_replicas(const struct status *status, size_t i, struct finding *out);
bool check_singleton(const struct status *status, size_t i, struct finding *out);
bool check_database_off(const struct status *status, size_t i, struct finding *out);
bool check_route(const struct status *status, size_t i, struct finding *out);
bool check_suspended_replicas(const struct status *status, size_t i, struct finding *out);
bool check_object_failing(const struct status *status, size_t i, struct finding *out);
bool check_opening(const struct status *status, size_t i, struct finding *out);
bool check_failed_run(const struct status *status, size_t i, struct finding *out);
bool check_crash_loop(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_secrets.c ---- */
bool check_secret_on_one_card(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_data.c ---- */
bool check_data(const struct status *status, size_t i, struct finding *out);
bool check_restore(const struct status *status, size_t i, struct finding *out);
bool check_recovery(const struct status *status, size_t i, struct finding *out);
bool check_no_point(const struct status *status, size_t i, struct finding *out);
bool check_late_copy(const struct status *status, size_t i, struct finding *out);
bool check_backup_age(const struct status *status, size_t i, struct finding *out);
bool check_backup_overdue(const struct status *status, size_t i, struct finding *out);

/* ---- conditions_hardware.c ---- */
bool check_disk(const struct status *status, size_t i, struct finding *out);
bool check_tie_breaker(const struct status *status, size_t i, struct finding *out);
bool check_space(const struct status *status, size_t i, struct finding *out);
bool check_other_trouble(const struct status *status, size_t i, struct finding *out);

#endif
