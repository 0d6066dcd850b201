#include "agent/daemon/system/uv_updater.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/system/view.h"
#include "agent/runtime/task.h"
#include "agent/runtime/uv_job.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

#define SUBJECT "system"
#define STATE_FILE "%s/system-update"
#define MACHINE_RUN_DIR "/run/covey" /* an agent with another one shares its machine */
#define IDLE_MS 4000                 /* between two steps */
#define ACTIVE_MS 1000               /* the same during an update */
#define CHECK_MS 12000               /* between checks for replaced files, outside an update */
#define READ_MS 600000               /* the processes are read at least this often */

static void step(struct updater *updater);

static bool can_act(const struct updater *updater)
{
    return updater->is_open && !updater->self->stopping &&
           !node_is_shutting_down(updater->self->node);
}

/* ---- what needs a restart ---- */

struct check_task {
    struct updater *updater;
    mono_t began;
    bool is_forced;
};

static void run_check(void *value, struct store *store)
{
    const struct check_task *task = value;

    (void)store;
    os_outdated_check(&task->updater->check, task->is_forced);
}

/* The run of a CronWorkload ends by itself. */
static void keep_services(const struct node *node, struct outdated *outdated)
{
    size_t kept = 0;

    for (size_t i = 0; node_desired(node) != NULL && i < outdated->workload_count; i++) {
        const struct desired_workload *w = node_workload_of(node, outdated->workloads[i]);

        if (w != NULL && !w->cron)
            memmove(outdated->workloads[kept++], outdated->workloads[i],
                    sizeof outdated->workloads[0]);
    }
    outdated->workload_count = kept;
}

static void on_checked(void *value)
{
    const struct check_task *task = value;
    struct updater *updater = task->updater;
    char text[VALUE_REASON_MAX];

    updater->is_checking = false;
    if (!can_act(updater))
        return;
    updater->outdated = updater->check.found;
    updater->checked_at = task->began;
    keep_services(updater->self->node, &updater->outdated);
    outdated_describe(&updater->outdated, text, sizeof text);
    queue_trouble(updater->queue, "system/restart", text);
}

/* A new process may have mapped files in folders that are not watched yet. */
static void start_check(struct updater *updater)
{
    uint64_t number = node_processes_number(updater->self->node);
    struct check_task task = {updater, os_clock_now(), false};
    bool is_due = system_is_active(&updater->update.value) ||
                  mono_diff(task.began, updater->checked_at) >= CHECK_MS;

    task.is_forced = number != updater->checked_number ||
                     updater->update.value.phase == SYSTEM_RESTARTING ||
                     mono_diff(task.began, updater->read_at) >= READ_MS;
    if (updater->is_checking || !(is_due || task.is_forced) ||
        task_start(*updater->reader, run_check, on_checked, &task, sizeof task, NULL) != ERR_NONE)
        return;
    updater->is_checking = true;
    updater->checked_number = number;
    if (task.is_forced)
        updater->read_at = task.began;
}

/* ---- storing and publishing ---- */

static void report(struct updater *updater, const struct value_system *old)
{
    const struct value_system *value = &updater->published;
    bool has_stopped = value->outcome == SYSTEM_STOPPED && value->is_reporter;
    char text[PROBLEM_WHAT_MAX];

    if (value->phase != old->phase && value->phase != SYSTEM_IDLE)
        journal_report(updater->journal, EFFECT_INFO, SUBJECT, "system update: %s is %s",
                       updater->self->name, system_phase_name(value->phase));
    snprintf(text, sizeof text, "the system update has stopped: %s", value->reason);
    queue_trouble(updater->queue, "system/stopped", has_stopped ? text : NULL);
    queue_trouble(updater->queue, "system/turn",
                  system_is_in_turn(value) ? "its system is being updated" : NULL);
}

static void publish(struct updater *updater, const struct value_system *value)
{
    const struct value_system old = updater->published;

    updater->published = *value;
    queue_submit(updater->queue, &(struct node_event){.type = NODE_SYSTEM, .system = *value});
    report(updater, &old);
}

static size_t encode(const struct value_system *value, uint8_t bytes[RECORD_VALUE_MAX])
{
    size_t size = 0;

    (void)fields_encode(value_system_codec.fields, NULL, value, bytes, RECORD_VALUE_MAX, &size);
    return size;
}

static bool is_published(const struct updater *updater)
{
    uint8_t a[RECORD_VALUE_MAX], b[RECORD_VALUE_MAX];
    size_t size = encode(&updater->update.value, a);

    return size == encode(&updater->published, b) && memcmp(a, b, size) == 0;
}

struct store_task {
    struct updater *updater;
    struct value_system value;
    int rc;
};

static void run_store(void *value, struct store *store)
{
    struct store_task *task = value;
    uint8_t bytes[RECORD_VALUE_MAX];
    char path[PATH_MAX];

    (void)store;
    task->rc = os_path_format(path, NULL, STATE_FILE, task->updater->self->config->state_dir);
    if (task->rc == ERR_NONE)
        task->rc = os_file_replace(AT_FDCWD, path, bytes, encode(&task->value, bytes), 0600,
                                   OS_DURABLE, NULL);
}

/* A node that cannot store its phase could take its turn twice, so it stops the update. */
static void on_stored(void *value)
{
    const struct store_task *task = value;
    struct updater *updater = task->updater;

    updater->is_storing = false;
    if (!can_act(updater))
        return;
    if (task->rc != ERR_NONE)
        system_stop(&updater->update, os_clock_now(), "%s cannot write to its disk",
                    updater->self->name);
    publish(updater, task->rc == ERR_NONE ? &task->value : &updater->update.value);
    step(updater);
}

/* Returns whether the value has yet to be stored and published. */
static bool flush(struct updater *updater)
{
    struct store_task task = {updater, updater->update.value, ERR_NONE};

    if (updater->is_storing || is_published(updater))
        return updater->is_storing;
    updater->is_storing =
        task_start(*updater->disk, run_store, on_stored, &task, sizeof task, NULL) == ERR_NONE;
    return true;
}

/* Without the file, the node has no part in an update, and the peers tell it the newest one. */
static void load(struct updater *updater, struct value_system *value)
{
    char path[PATH_MAX], bytes[RECORD_VALUE_MAX + 1];
    ssize_t size = -1;

    if (os_path_format(path, NULL, STATE_FILE, updater->self->config->state_dir) == ERR_NONE)
        size = os_file_read_into(AT_FDCWD, path, 0, bytes, sizeof bytes);
    if (size < 0 || fields_decode(value_system_codec.fields, NULL, (uint8_t *)bytes, (size_t)size,
                                  value, sizeof *value) != ERR_NONE)
        *value = (struct value_system){0};
}

/* ---- actions ---- */

static void take_result(struct updater *updater, const char *failure)
{
    system_take_result(&updater->update, os_clock_now(), updater->self->name,
                       strcmp(updater->result, "current") != 0, failure);
}

static void on_line(void *context, const char *line)
{
    struct updater *updater = context;

    utf8_shorten(updater->result, sizeof updater->result, line);
}

static void on_helper_done(void *context, const struct uv_job_result *result)
{
    static const char failed[] = "failed ";
    struct updater *updater = context;
    const char *said = updater->result;

    (void)result;
    updater->job = NULL;
    if (text_starts_with(said, failed))
        take_result(updater, said + strlen(failed));
    else if (strcmp(said, "ready") == 0 || strcmp(said, "current") == 0)
        take_result(updater, NULL);
    else
        system_take_silence(&updater->update, os_clock_now(), updater->self->name);
    step(updater);
}

static void start_helper(struct updater *updater, const char *verb)
{
    char pid[16], failure[VALUE_REASON_MAX];
    const char *const args[] = {updater->program, verb, updater->self->config->state_dir, pid,
                                NULL};
    const struct uv_job_spec spec = {
        .args = args, .line = on_line, .done = on_helper_done, .context = updater};
    struct err err;

    snprintf(pid, sizeof pid, "%d", (int)getpid());
    updater->result[0] = '\0';
    if (uv_job_start(updater->self->loop, &spec, &updater->job, &err) == ERR_NONE)
        return;
    updater->job = NULL;
    shorten_format(failure, sizeof failure, "cannot start agent-system: %s", err.text);
    take_result(updater, failure);
}

static void restart_programs(struct updater *updater)
{
    const struct outdated *outdated = &updater->outdated;

    for (size_t i = 0; i < outdated->workload_count; i++)
        queue_submit(updater->queue,
                     &(struct node_event){.type = NODE_RESTART, .restart = outdated->workloads[i]});
    if (outdated->proxy)
        updater->host.restart_proxy(updater->host.context);
}

static void act(struct updater *updater, enum system_action action)
{
    switch (action) {
    case SYSTEM_DO_NOTHING:
        break;
    case SYSTEM_DO_PREPARE:
        start_helper(updater, "prepare");
        break;
    case SYSTEM_DO_INSTALL:
        start_helper(updater, "install");
        break;
    case SYSTEM_DO_REBOOT:
        journal_flush(updater->journal);
        start_helper(updater, "reboot");
        break;
    case SYSTEM_DO_RESTART_AGENT:
        updater->host.restart_agent(updater->host.context);
        break;
    case SYSTEM_DO_RESTART_PROGRAMS:
        restart_programs(updater);
        break;
    }
}

/* ---- steps ---- */

static int make_view(const struct updater *updater, bool is_complete, struct system_view *view)
{
    const struct outdated *outdated = &updater->outdated;

    *view = (struct system_view){
        .now = os_clock_now(),
        .wall = os_clock_wall_ms() / 1000,
        .boot = updater->boot,
        .is_helper_busy = updater->job != NULL,
        .agent = updater->host.find_agent_state(updater->host.context),
        .needs = {.checked_at = updater->checked_at,
                  .reboot = outdated_needs_reboot(outdated),
                  .agent = outdated->agent,
                  .programs = outdated->proxy || outdated->workload_count > 0}};
    return system_view_fill(updater->self->node, &updater->update.value, is_complete, view);
}

static void report_waiting_window(struct updater *updater, int64_t window)
{
    if (window == 0 || window == updater->update.value.window || window == updater->missed_window)
        return;
    updater->missed_window = window;
    journal_report(updater->journal, EFFECT_WARNING, SUBJECT,
                   "the window for system updates is open, but an update begins only when all "
                   "nodes are healthy and no other update is in progress");
}

static void step(struct updater *updater)
{
    enum system_action action = SYSTEM_DO_NOTHING;
    struct system_view view;
    bool wants_drain;

    if (!can_act(updater) || flush(updater) || make_view(updater, false, &view) != ERR_NONE)
        return;
    action = system_step(&updater->update, &view);
    wants_drain = system_wants_drain(&updater->update, &view);
    system_view_free(&view);
    report_waiting_window(updater, view.window);
    if (wants_drain != updater->self->is_updating) {
        updater->self->is_updating = wants_drain;
        updater->host.update_drain(updater->host.context);
    }
    act(updater, action);
    (void)flush(updater);
}

static void on_timer(uv_timer_t *timer)
{
    struct updater *updater = timer->data;

    if (!can_act(updater))
        return;
    step(updater);
    start_check(updater);
    uv_timer_start(timer, on_timer, system_is_active(&updater->update.value) ? ACTIVE_MS : IDLE_MS,
                   0);
}

void updater_open(struct updater *updater)
{
    const struct config *config = updater->self->config;
    bool owns_machine = strcmp(config->run_dir, MACHINE_RUN_DIR) == 0;
    char boot[OS_BOOT_ID_TEXT] = "";
    struct value_system stored;

    (void)os_clock_boot_id(boot, NULL);
    updater->boot = hash64_string(boot);
    updater->check = (struct os_outdated){.run_dir = config->run_dir,
                                          .state_dir = config->state_dir,
                                          .programs = updater->program,
                                          .since = owns_machine ? 0 : os_clock_wall_ms() / 1000};
    load(updater, &stored);
    system_init(&updater->update, &stored, os_clock_now());
    uv_timer_init(updater->self->loop, &updater->timer);
    updater->timer.data = updater;
    updater->is_open = true;
    if (stored.number != 0)
        publish(updater, &stored);
    uv_timer_start(&updater->timer, on_timer, system_is_active(&stored) ? 0 : IDLE_MS, 0);
}

void updater_close(struct updater *updater)
{
    if (!updater->is_open)
        return;
    updater->is_open = false;
    uv_job_close(updater->job, SIGTERM);
    updater->job = NULL;
    uv_close((uv_handle_t *)&updater->timer, NULL);
}

int updater_begin(struct updater *updater, uint32_t limit_s, struct err *err)
{
    struct system_view view;
    int rc;

    if (make_view(updater, true, &view) != ERR_NONE)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = system_begin(&updater->update, &view, limit_s, err);
    system_view_free(&view);
    uv_timer_start(&updater->timer, on_timer, 0, 0);
    return rc;
}

bool updater_cancel(struct updater *updater)
{
    uv_timer_start(&updater->timer, on_timer, 0, 0);
    return system_cancel(&updater->update);
}
