/* Implements machine/io.h with the daemon's clock, link, folders and copier. */
#include "agent/data/uv_data_runner.h"

#include "agent/core/health/alerts.h"
#include "agent/data/os_inventory.h"
#include "agent/data/uv_data_runner_current.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "proto/wire/points.h"

_Static_assert(ALERTS_INTERVAL_MS == DATA_CHECK_MS, "the daemon checks both at one tick");

static mono_t read_now(void *io)
{
    (void)io;
    return os_clock_now();
}

static int64_t read_wall(void *io)
{
    (void)io;
    return os_clock_wall_ms() / 1000;
}

static uint64_t draw(void *io)
{
    uint64_t number;

    (void)io;
    keys_random(&number, sizeof number);
    return number;
}

static void on_timer(uv_timer_t *timer)
{
    data_machine_tick(timer->data);
}

static void wake(void *io, int64_t ms)
{
    struct data_runner *runner = io;

    uv_timer_start(&runner->timer, on_timer, (uint64_t)ms, 0);
}

static void report(void *io, enum effect_severity severity, const char *subject, const char *text)
{
    const struct data_runner *runner = io;

    journal_report(runner->journal, severity, subject, "%s", text);
}

static void submit(void *io, const struct node_event *event)
{
    const struct data_runner *runner = io;

    queue_submit(runner->folders->queue, event);
}

static void ask(void *io, node_id node, const char *query, data_answered *done, void *context)
{
    const struct data_runner *runner = io;

    wire_query(runner->wire, node, query, done, context);
}

/* ---- folders ---- */

struct worker *data_choose_worker(const struct data_runner *runner, const char *instance)
{
    return self_choose_worker(runner->self, instance, DISK_WORK_LONG, runner->worker);
}

static int assign(void *io, const char *instance, node_id node, uint64_t folder, data_done *done,
                  void *context, struct err *err)
{
    const struct data_runner *runner = io;

    return folders_assign(runner->folders, instance, node, folder, done, context, err);
}

static int install(void *io, const char *instance, const char *staged, uint64_t folder,
                   data_done *done, void *context, struct err *err)
{
    const struct data_runner *runner = io;
    const char *state_dir = runner->machine.state_dir;
    char path[PATH_MAX];
    int rc = ERR_NONE;

    if (text_equals(staged, DATA_OWN_FOLDER))
        rc = os_data_path(path, err, state_dir, "instances/%s", instance);
    else if (staged != NULL)
        rc = os_staged_path(state_dir, staged, path, err);
    if (rc != ERR_NONE)
        return rc;
    return folders_install(runner->folders, instance, staged != NULL ? path : NULL, folder, done,
                           context, err);
}

static int set_aside(void *io, const char *instance, data_done *done, void *context,
                     struct err *err)
{
    const struct data_runner *runner = io;

    return folders_set_aside(runner->folders, instance, done, context, err);
}

/* A first step on the data worker renames what it can, in the order of the requests. Deleting the
 * files is a second step, so that an operation with nothing to delete does not wait for others. */
struct discard {
    const struct data_runner *runner;
    const char *path, *staged;
    data_done *done;
    void *context;
    char renamed[INSTANCE_MAX]; /* as os_staged_discard has set it */
    struct err err;
};

static void run_deletion(void *value, struct store *store)
{
    struct discard *task = value;
    const char *state_dir = task->runner->machine.state_dir;

    (void)store;
    task->err.code = task->path != NULL
                         ? os_inventory_delete(state_dir, task->path, task->staged, &task->err)
                         : os_staged_remove(state_dir, task->renamed, &task->err);
}

static void on_discarded(void *value)
{
    const struct discard *task = value;

    if (task->path != NULL && !task->runner->self->stopping)
        copier_publish(task->runner->copier);
    task->done(task->context, task->err.code, &task->err);
}

static int start_deletion(const struct discard *task, struct err *err)
{
    const struct data_runner *runner = task->runner;
    const char *instance = copy_staged_instance(task->staged);
    struct worker *deleter =
        self_choose_worker(runner->self, instance, DISK_WORK_DELETE, runner->deleter);

    return task_start(deleter, run_deletion, on_discarded, task, sizeof *task, err);
}

static void run_renaming(void *value, struct store *store)
{
    struct discard *task = value;
    const char *state_dir = task->runner->machine.state_dir;

    (void)store;
    task->err.code = task->path != NULL
                         ? os_inventory_delete(state_dir, task->path, task->staged, &task->err)
                         : os_staged_discard(state_dir, task->staged, task->renamed, &task->err);
}

static void on_renamed(void *value)
{
    struct discard *task = value;

    if (task->renamed[0] == '\0' || start_deletion(task, &task->err) != ERR_NONE)
        on_discarded(task);
}

static int discard(void *io, const char *path, const char *staged, data_done *done, void *context,
                   struct err *err)
{
    const char *instance = copy_staged_instance(staged);
    const struct discard task = {io, path, staged, done, .context = context};

    if (path != NULL && copy_source_is_copy(path))
        return start_deletion(&task, err);
    return task_start(data_choose_worker(io, instance), run_renaming, on_renamed, &task,
                      sizeof task, err);
}

/* ---- copies ---- */

struct search {
    const struct data_machine *machine;
    char instance[DATA_INSTANCE_MAX], folder[DATA_FOLDER_TEXT];
    int64_t since;
    data_found *done;
    void *context;
    char id[COPY_TIME_TEXT]; /* "": none is found */
    int64_t time;
};

static void run_search(void *value, struct store *store)
{
    struct search *search = value;
    const char *state_dir = search->machine->state_dir;
    struct copy_info *list = NULL;
    char label[POINTS_LABEL_MAX];
    size_t count = 0;

    (void)store;
    (void)os_copies_list(state_dir, search->instance, &list, &count, NULL);
    for (size_t i = 0; i < count; i++) { /* the newest first */
        const struct copy_info *copy = &list[i];
        bool is_own = strcmp(copy->folder, search->folder) == 0 && copy->kind == COPY_FILES &&
                      strcmp(copy->from, search->machine->name) == 0;

        if (!is_own || copy->damaged || copy->time < search->since ||
            os_copies_read_label(state_dir, copy, label, sizeof label))
            continue;
        memcpy(search->id, copy->id, sizeof search->id);
        search->time = copy->time;
    }
    free(list);
}

static void on_searched(void *value)
{
    const struct search *search = value;
    char path[COPY_PATH_MAX];

    snprintf(path, sizeof path, "data/copies/%s/%s/%s", search->instance, search->folder,
             search->id);
    search->done(search->context, search->id[0] != '\0' ? path : NULL, search->time);
}

static int find_own_copy(void *io, const char *instance, uint64_t folder, int64_t since,
                         data_found *done, void *context, struct err *err)
{
    const struct data_runner *runner = io;
    struct search search = {&runner->machine, .since = since, .done = done, .context = context};

    snprintf(search.instance, sizeof search.instance, "%s", instance);
    data_folder_format(folder, search.folder);
    return task_start(data_choose_worker(runner, instance), run_search, on_searched, &search,
                      sizeof search, err);
}

static int copy(void *io, node_id from, node_id to, const struct copy_request *request,
                const struct copy_watcher *watcher, struct copy_job **job, struct err *err)
{
    const struct data_runner *runner = io;
    const char *state_dir = runner->machine.state_dir;
    struct copy_request placed = *request;
    char source[PATH_MAX];

    /* The machine knows only the state directory, and what is staged may be on a disk. */
    if (text_starts_with(request->source, state_dir) &&
        os_data_path(source, NULL, state_dir, "%s", request->source + strlen(state_dir) + 1) ==
            ERR_NONE &&
        strlen(source) < sizeof placed.source)
        memcpy(placed.source, source, strlen(source) + 1);
    return copier_start(runner->copier, from, to, &placed, watcher, job, err);
}

static int look(void *io, const char *instance, const struct look_watcher *watcher, struct err *err)
{
    const struct data_runner *runner = io;

    return copier_look(runner->copier, instance, watcher, err);
}

static void end_looks(void *io, const char *instance)
{
    const struct data_runner *runner = io;

    copier_end_looks(runner->copier, instance);
}

static int run_hook(void *io, enum copy_hook hook, const char *instance,
                    const struct copy_watcher *watcher, struct err *err)
{
    const struct data_runner *runner = io;

    return copier_run_hook(runner->copier, hook, instance, watcher, err);
}

static void end_export(void *io, const char *instance)
{
    const struct data_runner *runner = io;

    copier_end_export(runner->copier, instance);
}

static int verify(void *io, const char *name, const struct copy_watcher *watcher, struct err *err)
{
    const struct data_runner *runner = io;

    return copier_verify_now(runner->copier, name, watcher, err);
}

/* ---- opening ---- */

static void run_sweep(void *value, struct store *store)
{
    (void)store;
    os_inventory_sweep(*(const char **)value);
}

int data_runner_open(struct data_runner *runner, struct err *err)
{
    const char *state_dir = runner->self->config->state_dir;
    int rc = worker_create(runner->self->loop, NULL, &runner->worker, err);

    if (rc == ERR_NONE)
        rc = worker_create(runner->self->loop, NULL, &runner->deleter, err);
    uv_timer_init(runner->self->loop, &runner->timer);
    runner->timer.data = &runner->machine;
    return rc == ERR_NONE ? task_start(runner->worker, run_sweep, NULL, (const void *)&state_dir,
                                       sizeof state_dir, err)
                          : rc;
}

void data_runner_enter(struct data_runner *runner)
{
    static const struct data_io io = {.now = read_now,
                                      .wall = read_wall,
                                      .draw = draw,
                                      .wake = wake,
                                      .report = report,
                                      .submit = submit,
                                      .ask = ask,
                                      .assign = assign,
                                      .install = install,
                                      .set_aside = set_aside,
                                      .discard = discard,
                                      .find_own_copy = find_own_copy,
                                      .scan = data_scan_folder,
                                      .look = look,
                                      .end_looks = end_looks,
                                      .use_current = data_use_current,
                                      .keep_current = data_keep_current,
                                      .drop_current = data_drop_current,
                                      .copy = copy,
                                      .cancel = copier_cancel,
                                      .run_hook = run_hook,
                                      .verify = verify,
                                      .end_export = end_export};
    const struct self *self = runner->self;
    struct uv_jobs *jobs = runner->copier->background;

    jobs->owners[JOB_COPY] = (struct job_owner){data_machine_start_copy, NULL, &runner->machine};
    runner->machine = (struct data_machine){.io = &io,
                                            .context = runner,
                                            .node = self->node,
                                            .id = self->identity.id,
                                            .name = self->name,
                                            .state_dir = self->config->state_dir,
                                            .stopping = &self->stopping,
                                            .relocating = runner->copier->relocating,
                                            .queue = &jobs->queue};
}
