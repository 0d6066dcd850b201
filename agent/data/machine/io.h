/* Everything that the data machine needs from outside. agent/data/uv_data_runner.c implements it
 * for agentd, and tests/sim/cluster_data_io.c on a virtual clock. The first argument is
 * data_machine.context.
 *
 * A function with a callback calls it exactly once, unless it returns an error. Only ask may call
 * it before it returns. */
#ifndef COVEY_DATA_MACHINE_IO_H
#define COVEY_DATA_MACHINE_IO_H

#include "agent/core/node.h"
#include "agent/data/copy/result.h"

/* @err is valid during the call, and only if @rc is an error. */
typedef void data_done(void *context, int rc, const struct err *err);
typedef void data_scanned(void *context, uint64_t fingerprint); /* 0: the folder cannot be read */
/* @path is valid during the call; NULL: there is no such copy. */
typedef void data_found(void *context, const char *path, int64_t time);
/* It takes ownership of @data (malloc). */
typedef void data_answered(void *context, int code, uint8_t *data, size_t size, const char *reason);

#define DATA_OWN_FOLDER "." /* in place of a staged directory: the folder that the instance has */

struct data_io {
    mono_t (*now)(void *io);
    int64_t (*wall)(void *io);  /* Unix seconds */
    uint64_t (*draw)(void *io); /* a random number */
    /* Calls data_machine_tick after @ms, in the place of a call that was asked for earlier. */
    void (*wake)(void *io, int64_t ms);
    void (*report)(void *io, enum effect_severity severity, const char *subject, const char *text);
    void (*submit)(void *io, const struct node_event *event); /* a step of the node */
    /* Sends the query "data {…}" to the data_machine_answer of @node, which may be this node. */
    void (*ask)(void *io, node_id node, const char *query, data_answered *done, void *context);

    /* As in agent/data/folders/uv_folders.h, but @staged is the name of a staged directory. */
    int (*assign)(void *io, const char *instance, node_id node, uint64_t folder, data_done *done,
                  void *context, struct err *err);
    int (*install)(void *io, const char *instance, const char *staged, uint64_t folder,
                   data_done *done, void *context, struct err *err);
    int (*set_aside)(void *io, const char *instance, data_done *done, void *context,
                     struct err *err);
    /* Deletes the folder or copy @path as os_inventory_delete does, or if that is NULL, the staged
     * directory. Both strings stay valid until @done is called. */
    int (*discard)(void *io, const char *path, const char *staged, data_done *done, void *context,
                   struct err *err);

    /* Finds the oldest copy of @folder that is not older than @since, that this node has stored on
     * itself, and that is neither damaged nor a part of a stored restore point. */
    int (*find_own_copy)(void *io, const char *instance, uint64_t folder, int64_t since,
                         data_found *done, void *context, struct err *err);

    /* As os_fingerprint_read, for the folder of @instance. */
    int (*scan)(void *io, const char *instance, data_scanned *done, void *context, struct err *err);
    /* As copier_look and copier_end_looks, for a folder that is looked at again and again. */
    int (*look)(void *io, const char *instance, const struct look_watcher *watcher,
                struct err *err);
    void (*end_looks)(void *io, const char *instance);
    /* These three change the current copy of @instance, and publish that. The first makes it the
     * data folder, if it is of the folder and the epoch of @copy. The second makes the data folder
     * the copy. The third removes the copy or sets it aside, if it is still @copy. */
    int (*use_current)(void *io, const char *instance, const struct value_current *copy,
                       data_done *done, void *context, struct err *err);
    int (*keep_current)(void *io, const char *instance, const struct value_current *copy,
                        data_done *done, void *context, struct err *err);
    int (*drop_current)(void *io, const char *instance, const struct value_current *copy,
                        enum data_fate fate, data_done *done, void *context, struct err *err);

    /* As copier_start, copier_cancel, copier_run_hook, copier_verify_now and
     * copier_end_export (copy/uv_copier.h). */
    int (*copy)(void *io, node_id from, node_id to, const struct copy_request *request,
                const struct copy_watcher *watcher, struct copy_job **job, struct err *err);
    void (*cancel)(struct copy_job *job);
    int (*run_hook)(void *io, enum copy_hook hook, const char *instance,
                    const struct copy_watcher *watcher, struct err *err);
    int (*verify)(void *io, const char *name, const struct copy_watcher *watcher, struct err *err);
    void (*end_export)(void *io, const char *instance);
};

#endif
