/* restore --sheet on a new cluster: brings back the apps of a lost one (docs/design/offsite.md).
 * Its plan is stored with its request. struct recovery_plan describes it. */
#ifndef COVEY_AGENTCTL_OFFSITE_RECOVERY_RECOVERY_H
#define COVEY_AGENTCTL_OFFSITE_RECOVERY_RECOVERY_H

#include "agent/deploy/git/os_git_run.h"
#include "tools/agentctl/data/offsite/offsite.h"

#define RECOVERY_POLL_MS 500

struct recovery {
    struct offsite *offsite;
    const struct context *context;
    json_t *request;      /* has the recovery sheet */
    json_t *plan;         /* borrowed from it */
    json_t *snapshots;    /* of the other clusters */
    struct git_repo repo; /* of this cluster */
    char card[PATH_MAX];  /* the folder with the state of the lost node */
};

/* recovery.c: begins the recovery of @request, or goes on with the stored one. */
int recovery_run(struct offsite *offsite, json_t *request, struct err *err);

/* plan.c: completes .plan for @snapshot, and gives .repo the objects that it names. @current is
 * this cluster's state. Nothing that runs is changed. */
int recovery_make_plan(struct recovery *recovery, const struct answer_snapshot *snapshot,
                       const struct desired *current, struct err *err);

/* adapt.c: edits @files, the texts of the manifests of @lost by path, for this cluster's Pis, keys
 * and addresses. It also sets "newNode" of each folder. */
int recovery_adapt(const struct recovery *recovery, const struct desired *lost,
                   const struct desired *current, json_t *files, struct err *err);

/* ---- commits.c ---- */

/* Stores a commit in @repo, on no branch. Each of the two @parents may be "". */
int recovery_write_commit(const struct git_repo *repo, const char *tree,
                          const char *const parents[2], const char *message,
                          char commit[COMMIT_TEXT], struct err *err);
int recovery_read_head(const struct recovery *recovery, char head[COMMIT_TEXT],
                       char tree[COMMIT_TEXT], struct err *err);

/* Whether the branch has the commit that has brought the apps of @snapshot here. */
int recovery_is_committed(const struct recovery *recovery, const char *snapshot, bool *is_committed,
                          struct err *err);

/* Makes that commit. Errors: ERR_EXISTS (the branch has changed since the plan was made), and those
 * of branch_move. */
int recovery_commit(const struct recovery *recovery, struct err *err);
int recovery_retry_apps(const struct recovery *recovery, struct err *err); /* the failed ones */

/* ---- folders.c ---- */

/* Claims each folder for its lost card, on every member, so that no workload starts empty. */
int recovery_claim_folders(const struct recovery *recovery, struct err *err);
void recovery_release_folders(const struct recovery *recovery);

/* Gives the workloads their data, and waits for the apps. It discards the stored request unless
 * data is still missing. Errors: ERR_DEGRADED (it has printed what is not back), and the agent's.
 */
int recovery_fill_folders(const struct recovery *recovery, struct err *err);

/* plan.c: finds the commit as which @app ran when @snapshot was made; "" if it did not run. It
 * needs only .offsite and .card. */
int recovery_read_revision(struct recovery *recovery, const struct answer_snapshot *snapshot,
                           const char *app, char commit[COMMIT_TEXT], struct err *err);

#endif
