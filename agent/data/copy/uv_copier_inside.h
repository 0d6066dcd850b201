/* Shared by uv_copier*.c: uv_copier.c runs agent-data, uv_copier_lost.c replaces lost dumps,
 * uv_copier_verify.c verifies copies, and uv_copier_restore.c runs the hooks. */
#ifndef COVEY_DATA_COPY_UV_COPIER_INSIDE_H
#define COVEY_DATA_COPY_UV_COPIER_INSIDE_H

#include "agent/data/copy/uv_copier.h"

/* Whether this node may have a copy of @name, now or soon, that verifier_update has not seen. */
bool copier_expects_copy(const struct copier *copier, const char *name);

/* The applied workload that @instance belongs to, or NULL. Valid until the node's next step. */
const struct desired_workload *copier_workload(const struct copier *copier, const char *instance);

void watchers_free(struct copier *copier); /* uv_copier_watch.c */

void lost_dumps_check(struct copier *copier);
void lost_dumps_free(struct copier *copier);

struct newest_copy {
    struct copy_info info;
    struct copy_verdict verdict;
    int64_t short_since; /* the time of the oldest copy, if maxSize has removed older ones; or 0 */
    bool asks_for_test;
};

/* Takes the newest copy of each folder id that this node has now. */
void verifier_update(struct copier *copier, const struct newest_copy *copies, size_t count);
void verifier_check(struct copier *copier); /* queues what is due */
void verifier_free(struct copier *copier);

/* Runs backup.restore, or with @is_verify backup.verify, as the process INSTANCE.verify at idle
 * priority, on the folder that verify-begin has made. Only watcher->done is called, perhaps at
 * once; its result is ERR_CORRUPT if the program has failed. Errors: ERR_NOMEM. */
int copier_test_hook(struct copier *copier, const char *instance, bool is_verify, bool is_dump,
                     const struct copy_watcher *watcher, struct err *err);
void copier_stop_test(struct copier *copier, const char *instance);
void restores_free(struct copier *copier);

#endif
