/* Decides whether the files of an app go back after a failed update of its images. A new version
 * often converts them, and the previous one then cannot start. They go back by themselves only if
 * that loses no write of a client:
 *
 * 1. The folder was copied after the last process that a client can reach had stopped.
 * 2. No such process has been ready since, and only a ready one gets requests. Nor has a job or
 *    a one-off command used the folder.
 * 3. The app has no data elsewhere that the new version may have converted too.
 *
 * The previous version then waits until agent/data/points has restored that copy. The facts are
 * kept in memory, so after a restart of agentd the owner decides. */
#ifndef COVEY_CORE_WORK_UPDATE_FILE_ROLLBACK_H
#define COVEY_CORE_WORK_UPDATE_FILE_ROLLBACK_H

#include "agent/desired/desired.h"

#define FILE_ROLLBACK_REASON "waits for its files from before the failed update"

struct instance;
struct work;

struct file_rollback {  /* of the instance that owns a data folder */
    uint64_t images;    /* a hash of those that the folder has without a trial; 0: unknown */
    uint64_t number;    /* of the desired state that it is from */
    int64_t closed_at;  /* Unix seconds: no client has reached the folder since; 0: one may have */
    int64_t first_copy; /* from before the first of several new versions; 0: there was only one */
    bool has_run;       /* a new version has started since .closed_at */
    bool is_requested;
};

void file_rollback_note_images(const struct work *work, struct instance *instance); /* regularly */

/* Whether @desired has other images for the folder of @owner than its good revision. */
bool file_rollback_has_new_image(const struct desired *desired, const struct instance *owner);

/* Call when @owner has stopped for such an image, and has asked for a copy. */
void file_rollback_note_closed(const struct work *work, struct instance *owner);
void file_rollback_note_ready(const struct work *work, const struct instance *instance);
void file_rollback_note_command(const struct work *work, const char *folder); /* it has started */

/* The time of the copy that the folder of @owner is to get now, in Unix seconds; or 0. */
int64_t file_rollback_find_due(const struct work *work, const struct instance *owner);

/* Whether no process may start on the folder of @owner. It asks for the restore. */
bool file_rollback_is_awaited(struct work *work, struct instance *owner);

void file_rollback_end(const struct work *work, const char *app); /* also after a failure */

#endif
