#include "agent/data/uv_data_runner_current.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/data/copy/os_current.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/folders/os_folders.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"

/* ---- looking at a folder ---- */

struct scan {
    const char *state_dir;
    char instance[DATA_INSTANCE_MAX];
    data_scanned *done;
    void *context;
    uint64_t fingerprint;
};

static void run_scan(void *value, struct store *store)
{
    struct scan *scan = value;
    char path[PATH_MAX];

    (void)store;
    if (os_data_path(path, NULL, scan->state_dir, "instances/%s", scan->instance) != ERR_NONE ||
        os_fingerprint_read(path, &scan->fingerprint, NULL) != ERR_NONE)
        scan->fingerprint = 0;
}

static void on_scanned(void *value)
{
    const struct scan *scan = value;

    scan->done(scan->context, scan->fingerprint);
}

int data_scan_folder(void *io, const char *instance, data_scanned *done, void *context,
                     struct err *err)
{
    const struct data_runner *runner = io;
    struct scan scan = {runner->machine.state_dir, .done = done, .context = context};

    snprintf(scan.instance, sizeof scan.instance, "%s", instance);
    return task_start(data_choose_worker(runner, instance), run_scan, on_scanned, &scan,
                      sizeof scan, err);
}

/* ---- changing a copy ---- */

/* Each change has a step on the data worker, and may then have one of agent/data/folders. The copy
 * stays locked against transfers throughout. */
struct change {
    const struct data_runner *runner;
    char instance[DATA_INSTANCE_MAX];
    struct value_current copy;
    enum data_fate fate;
    int (*prepare)(struct change *change);
    int (*continue_with)(struct change *change); /* NULL: there is no second step */
    data_done *done;
    void *context;
    struct current_dir dir;
    char whole[PATH_MAX];
    struct err err;
};

struct sweep {
    const struct data_runner *runner;
    bool needs_purge;
};

static void run_sweep(void *value, struct store *store)
{
    struct sweep *sweep = value;

    (void)store;
    os_current_sweep(sweep->runner->machine.state_dir);
    sweep->needs_purge = os_current_needs_purge(sweep->runner->machine.state_dir);
}

static void on_swept(void *value)
{
    const struct sweep *sweep = value;

    if (sweep->needs_purge)
        copier_purge(sweep->runner->copier);
}

static void finish_change(void *context, int rc, const struct err *err)
{
    struct change *change = context;
    const struct data_runner *runner = change->runner;
    const struct sweep sweep = {.runner = runner};

    os_current_close(&change->dir);
    if (!runner->self->stopping)
        copier_publish_current(runner->copier);
    change->done(change->context, rc, err);
    /* The other side of a copy that was used is of no use. */
    (void)task_start(data_choose_worker(runner, NULL), run_sweep, on_swept, &sweep, sizeof sweep,
                     NULL);
    free(change);
}

static void run_change(void *value, struct store *store)
{
    struct change *change = *(struct change **)value;
    const char *state_dir = change->runner->machine.state_dir;

    (void)store;
    change->err.code = os_current_open(state_dir, change->instance, &change->dir, &change->err);
    if (change->err.code == ERR_NONE)
        change->err.code = change->prepare(change);
}

static void on_prepared(void *value)
{
    struct change *change = *(struct change **)value;

    if (change->err.code != ERR_NONE || change->continue_with == NULL ||
        change->continue_with(change) != ERR_NONE)
        finish_change(change, change->err.code, &change->err);
}

static int start_change(const struct change *wanted, const char *instance, struct err *err)
{
    struct change *change = malloc(sizeof *change);
    int rc;

    if (change == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "change the current copy of %s", instance);
    *change = *wanted;
    snprintf(change->instance, sizeof change->instance, "%s", instance);
    rc = task_start(data_choose_worker(change->runner, instance), run_change, on_prepared,
                    (const void *)&change, sizeof(struct change *), err);
    if (rc != ERR_NONE)
        free(change);
    return rc;
}

static int prepare_use(struct change *change)
{
    const struct value_current *found = &change->dir.info.copy;
    int rc = os_current_whole(&change->dir, change->whole, &change->err);

    if (rc == ERR_NONE &&
        (found->folder != change->copy.folder || found->epoch != change->copy.epoch))
        return err_set(&change->err, ERR_CONFLICT,
                       "the current copy is from before its last move or restore");
    return rc == ERR_NONE ? os_staged_close(change->whole, &change->err) : rc;
}

static int install_whole(struct change *change)
{
    return folders_install(change->runner->folders, change->instance, change->whole,
                           change->copy.folder, finish_change, change, &change->err);
}

int data_use_current(void *io, const char *instance, const struct value_current *copy,
                     data_done *done, void *context, struct err *err)
{
    const struct change change = {.runner = io,
                                  .copy = *copy,
                                  .prepare = prepare_use,
                                  .continue_with = install_whole,
                                  .done = done,
                                  .context = context};

    return start_change(&change, instance, err);
}

static int adopt_folder(struct change *change)
{
    char folder[PATH_MAX];
    int rc = os_data_path(folder, &change->err, change->runner->machine.state_dir, "instances/%s",
                          change->instance);

    return rc == ERR_NONE ? os_current_adopt(&change->dir, folder, &change->copy, &change->err)
                          : rc;
}

/* The folder is gone by now, so this only drops its identity and tells the node. */
static int forget_folder(struct change *change)
{
    return folders_set_aside(change->runner->folders, change->instance, finish_change, change,
                             &change->err);
}

int data_keep_current(void *io, const char *instance, const struct value_current *copy,
                      data_done *done, void *context, struct err *err)
{
    const struct change change = {.runner = io,
                                  .copy = *copy,
                                  .prepare = adopt_folder,
                                  .continue_with = forget_folder,
                                  .done = done,
                                  .context = context};

    return start_change(&change, instance, err);
}

static int drop_copy(struct change *change)
{
    const struct value_current *found = &change->dir.info.copy;
    int rc = ERR_NONE;

    /* A transfer has brought another one since it was judged. */
    if (found->folder != change->copy.folder || found->epoch != change->copy.epoch ||
        found->time != change->copy.time || found->is_used != change->copy.is_used)
        return ERR_NONE;
    if (change->fate == DATA_IS_SET_ASIDE &&
        os_current_whole(&change->dir, change->whole, NULL) == ERR_NONE)
        rc = os_folders_put_aside(change->runner->machine.state_dir, change->instance,
                                  change->whole, found->folder, &change->err);
    return rc == ERR_NONE ? os_current_remove(&change->dir, false, &change->err) : rc;
}

int data_drop_current(void *io, const char *instance, const struct value_current *copy,
                      enum data_fate fate, data_done *done, void *context, struct err *err)
{
    const struct change change = {.runner = io,
                                  .copy = *copy,
                                  .fate = fate,
                                  .prepare = drop_copy,
                                  .done = done,
                                  .context = context};

    return start_change(&change, instance, err);
}
