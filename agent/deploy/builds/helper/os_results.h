/* The results of builds and downloads on this node, below STATE_DIR/builds:
 *
 *   results/ID/   the result, at the path that it was built at
 *   records/ID    how the last job ended: "ready|failed BYTES MILLISECONDS TIME [CAUSE]"
 *   notes/ID      the dependencies that the build has declared (os_reuse.h)
 *   images/ID/    the configuration of an image (agent/supervisor/image/interface.h)
 *   shared/NAME/  a layer of images (agent/supervisor/overlay/os_stack.h)
 *   recent-images the images that each workload has run last (os_recent_images.h)
 *   logs/ID       the output of the last job
 *   caches/NAME/  $HOME of the builds of one app, for compiler and module caches
 *   layers/NAME/  $HOME of the builds of one workload's Dockerfile, with their earlier steps
 *   jobs/NAME/    temporary files of a running build or download
 *
 * A result counts only if its record says "ready". The record is written after the result is on the
 * disk and removed before it, so a power cut leaves no half result. These functions block. */
#ifndef COVEY_BUILDS_HELPER_OS_RESULTS_H
#define COVEY_BUILDS_HELPER_OS_RESULTS_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/supervisor/overlay/os_stack.h"
#include "proto/base/err.h"

#define RESULTS_ID_MAX 128 /* bytes of an id, terminating zero included */
#define RESULTS_BYTES_DEFAULT (UINT64_C(2) << 30)
#define RESULTS_COUNT_MAX                                                                          \
    500 /* results and failures that results_prune leaves, besides the kept                        \
         */
#define RESULTS_NOTES "notes"
#define RESULTS_LAYERS "layers"
#define RESULTS_LAYERS_IDLE_S (7 * 24 * 3600) /* for which those of a removed workload stay */
#define RESULTS_IMAGES STACK_DETAILS
#define RESULTS_SHARED STACK_SHARED
#define RESULTS_RECEIVED "received" /* from another Pi */
#define RESULTS_CACHE_BYTES (UINT64_C(1) << 30)

struct result_info {
    bool ready; /* otherwise the last job failed */
    uint64_t bytes;
    int64_t duration_ms;
    int64_t finished; /* Unix seconds; for a download, just after the last build that used it */
    char cause[ERR_TEXT_MAX]; /* of a failure; if it is ready, RESULTS_RECEIVED or "" */
};

/* An id has a-z, 0-9, '.', '_' and '-', and begins with a letter or a digit. */
bool results_id_is_valid(const char *id);

/* STATE_DIR/builds/@part, or STATE_DIR/builds/@part/@id. False: the path is too long. */
bool results_path(const char *state_dir, const char *part, const char *id, char path[PATH_MAX]);
bool results_folder(const char *state_dir, const char *id, char path[PATH_MAX]);
bool results_log(const char *state_dir, const char *id, char path[PATH_MAX]);

/* Whether the result is ready. @info (may be NULL) is all zero if no job has ended for @id. */
bool results_read(const char *state_dir, const char *id, struct result_info *info);

/* Visits each id whose last job has ended, in no particular order. */
typedef void results_visitor(void *context, const char *id, const struct result_info *info);
void results_list(const char *state_dir, results_visitor *visit, void *context);

/* The functions below change the folder. Their caller holds the lock of agent-build. */

/* Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int results_write(const char *state_dir, const char *id, const struct result_info *info,
                  struct err *err);

/* Removes the record, the result and all else of @id. Errors: ERR_IO, ERR_LIMIT. */
int results_remove(const char *state_dir, const char *id, struct err *err);

/* Removes what interrupted jobs have left. Then removes the oldest results until all fit into
 * @max_bytes and the disk has room for a build, and likewise the caches. The results in
 * @keep, a list of ids with commas between them, stay in any case. Images do not count against
 * @max_bytes: those in the list @recent stay while the disk has room, and no others do. Errors:
 * ERR_IO, ERR_NOMEM. */
int results_prune(const char *state_dir, const char *keep, const char *recent, uint64_t max_bytes,
                  struct err *err);

/* Removes the layers that no workload of @images (",WORKLOAD=ID" each) will use again, and more
 * while the disk is nearly full. Errors: those of os_folder_remove. */
int results_prune_layers(const char *state_dir, const char *images, struct err *err);

#endif
