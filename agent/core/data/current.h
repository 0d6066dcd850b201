/* What the records say about current copies: which node has one, and how far it is behind its
 * folder. docs/design/current-copies.md has the rules. */
#ifndef COVEY_CORE_DATA_CURRENT_H
#define COVEY_CORE_DATA_CURRENT_H

#include "agent/core/data/data.h"
#include "agent/core/status.h"

#define CURRENT_PROMISE_S 60 /* by which a copy may be behind */
/* No workload starts by itself from a copy that may lack more. A small app's copy is at most 60 s
 * behind, and the rest is for the lease, which shows when the silent node has stopped it. */
#define CURRENT_LOSS_MAX_S 75
#define CURRENT_DETECTION_MAX_S 15 /* from a member's last frame until it counts as dead */
#define CURRENT_FRESH_S 15         /* only a look that recent shows that a copy is up to date */

struct current_copy {
    const struct peer *holder; /* NULL: no present node has one of the claim's epoch */
    struct value_current value;
    int64_t complete_at; /* Unix seconds: it lacks nothing that was written before */
    /* The most that it lacks; 0: it is up to date. An app can outlive its agent and its network, so
     * this includes the time for which the folder's node has been silent. */
    int64_t behind_s;
    int64_t silent_s;    /* that time */
    bool is_newest_data; /* the folder itself is out of reach, and no backup is newer */
};

/* A .folder or .watched_since of 0 withdraws the record. */
void current_publish_copy(struct data *data, const char *instance,
                          const struct value_current *copy);
void current_publish_folder(struct data *data, const char *instance,
                            const struct value_folder *folder);

/* These two are all zero if @member has no such record. */
struct value_current current_read_copy(const struct data *data, node_id member,
                                       const char *instance);
struct value_folder current_read_folder(const struct data *data, node_id member,
                                        const char *instance);

/* Whether @member copies a folder whose manifest does not ask for it. Covey 0.7 does not, and it
 * removes such a current copy. True if @member is NULL, or has not told its version. */
bool current_knows_defaults(const struct peer *member);
/* Whether the node of @claim makes the backups of @w, its workload. */
bool current_makes_backups(const struct data *data, const struct data_claim *claim,
                           const struct desired_workload *w);

/* The newest current copy of the folder of @claim. */
struct current_copy current_find(const struct data *data, const struct data_claim *claim);

/* Whether the folder of @claim was a current copy, the node that this came from is still away, and
 * no backup has been made since. */
bool current_is_restored(const struct data *data, const struct data_claim *claim);

/* The time as of which the backup that was made at @newest has all data of @claim's folder. */
int64_t current_extend_backup(const struct data *data, const struct data_claim *claim,
                              int64_t newest);

/* What is to become of this node's current copy of @instance. */
enum data_fate current_judge_own(const struct data *data, const char *instance);

#endif
