/* How a transfer, or a hook of spec.backup, reports its progress and its end. Pure. */
#ifndef COVEY_DATA_COPY_RESULT_H
#define COVEY_DATA_COPY_RESULT_H

#include "agent/core/event.h"
#include "agent/data/copy/request.h"

struct copy_job;

enum copy_hook {
    COPY_HOOK_RESTORE,
    COPY_HOOK_VERIFY,
    COPY_HOOK_PREPARE,
    COPY_HOOK_IMPORT,
    COPY_HOOK_EXPORT
};

struct copy_result {
    struct err err;          /* err.code is ERR_NONE once the files are complete and synced */
    char id[COPY_TIME_TEXT]; /* of the new copy; "" for a staged directory */
    uint64_t files, bytes;
};

/* None of these is called from within the function that starts or cancels the job. */
struct copy_watcher {
    /* May be NULL. @bytes stays below @total where the receiver already has some of the files. */
    void (*progress)(void *context, uint64_t bytes, uint64_t total);
    /* May be NULL. The source has been read; the receiver still has to sync. */
    void (*sent)(void *context);
    /* Called once, also after copier_cancel, but not after copier_close. The job is gone then. */
    void (*done)(void *context, const struct copy_result *result);
    void *context;
};

/* For the looks at a data folder. Neither is called from within the function that starts one. */
struct look_watcher {
    /* @fingerprint 0: the folder cannot be read. @was_scan: the look has read all of it. */
    void (*done)(void *context, uint64_t fingerprint, bool was_scan);
    /* At most once after that: it may have changed. Some changes show only in the next look. */
    void (*changed)(void *context);
    void *context;
};

/* The error that a hook's process has printed, or NULL. */
const char *copy_find_quote(const struct node_event_instance *event);

/* Says why the process of the field @hook has failed, with that error. */
void copy_explain_exit(const char *hook, const struct node_event_instance *event, struct err *err);

#endif
