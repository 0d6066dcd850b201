#include "agent/supervisor/instance/uv_instances_inside.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "agent/core/node.h"
#include "agent/supervisor/instance/instance_env.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/instance/uv_probe.h"
#include "agent/supervisor/process/os_files.h"
#include "agent/sys/os_clock.h"
#include "proto/base/filler.h"

#define SWEEP_MS 50

static void on_event(uv_poll_t *poll, int status, int events);

/* ---- the list ---- */

struct run *uv_instances_run(struct uv_instances *instances, const char *name)
{
    for (struct run *run = instances->runs; run != NULL; run = run->next)
        if (!run->over && strcmp(run->name, name) == 0)
            return run;
    return NULL;
}

static void free_instances(struct uv_instances *instances)
{
    uv_instances_close_sockets(instances);
    instance_groups_close(instances);
    instance_keeper_close(&instances->keeper);
    free(instances);
}

/* Once everything of it is closed. */
static void finish_close(struct uv_instances *instances)
{
    if (instances->closed == NULL || instances->runs != NULL || instances->handles > 0)
        return;
    instances->closed(instances->closed_context);
    free_instances(instances);
}

static void handle_closed(uv_handle_t *handle)
{
    struct uv_instances *instances = handle->data;

    instances->handles--;
    finish_close(instances);
}

static void run_closed(uv_handle_t *handle)
{
    struct run *run = handle->data;
    struct uv_instances *instances = run->owner;

    if (--run->handles > 0)
        return;
    for (struct run **at = &instances->runs; *at != NULL; at = &(*at)->next)
        if (*at == run) {
            *at = run->next;
            break;
        }
    os_shim_close(run->shim);
    instance_secret_free(run->secrets);
    free(run);
    finish_close(instances);
}

/* Before the end is posted: the node may start the instance anew within that call, and it shall get
 * its ports again. @run lives on until the loop has closed its handles. */
static void close_run(struct run *run)
{
    run->over = true;
    if (uv_is_closing((uv_handle_t *)&run->sweep))
        return;
    uv_close((uv_handle_t *)&run->sweep, run_closed);
    if (run->handles > 1)
        uv_close((uv_handle_t *)&run->poll, run_closed);
}

struct run *uv_instances_add(struct uv_instances *instances, const char *name)
{
    struct run *run = calloc(1, sizeof *run);

    if (run == NULL)
        return NULL;
    run->owner = instances;
    snprintf(run->name, sizeof run->name, "%s", name);
    uv_timer_init(instances->loop, &run->sweep);
    run->sweep.data = run;
    for (int i = 0; i < HEALTH_PROBES; i++)
        run->probe_ms[i] = -1;
    run->handles = 1;
    run->next = instances->runs;
    instances->runs = run;
    return run;
}

int uv_instances_watch(struct run *run, struct err *err)
{
    int rc = uv_poll_init(run->owner->loop, &run->poll, os_shim_fd(run->shim));

    if (rc != 0)
        return err_set(err, ERR_IO, "watch the shim of %s: %s", run->name, uv_strerror(rc));
    run->handles = 2;
    run->poll.data = run;
    uv_poll_start(&run->poll, UV_READABLE, on_event);
    return ERR_NONE;
}

/* ---- what the node is told ---- */

static void post_instance(struct run *run, enum node_event_type type,
                          const struct shim_record *record, struct supervise_exit exit,
                          const char *reason)
{
    struct node_event event = {.type = type};

    event.instance.instance = run->name;
    event.instance.exit = exit;
    event.instance.reason = reason;
    event.instance.starved = run->starved;
    event.instance.quotes_error = run->quotes_error;
    event.instance.port_in_use =
        type == NODE_EXITED && record != NULL && instance_found_port_in_use(run, record);
    event.instance.port_count = run->known.port_count;
    event.instance.probe_port = run->known.probe_port;
    event.instance.endpoints = run->known.endpoints;
    memcpy(event.instance.ports, run->known.ports, sizeof run->known.ports);
    if (record != NULL) {
        run->pid = (pid_t)record->pid;
        run->shim_pid = (pid_t)record->shim_pid;
        event.instance.generation = record->generation;
        event.instance.pid = record->pid;
        event.instance.started_at = (mono_t){record->started_ms};
        event.instance.stopping = record->state == SHIM_STOPPING;
    }
    if (type == NODE_FOUND)
        event.instance.verdict = instance_read_verdict(run);
    run->owner->post.event(run->owner->post.context, &event);
}

static struct supervise_exit exit_of(const struct shim_record *record)
{
    struct supervise_exit exit = {.kind = SUPERVISE_EXIT_LOST};

    if (record->cause == SHIM_CAUSE_DEADLINE)
        exit.kind = SUPERVISE_EXIT_LEASE;
    else if (record->exit == SHIM_EXIT_CODE)
        exit = (struct supervise_exit){SUPERVISE_EXIT_CODE, record->exit_value};
    else if (record->exit == SHIM_EXIT_SIGNAL)
        exit = (struct supervise_exit){SUPERVISE_EXIT_SIGNAL, record->exit_value};
    return exit;
}

static void post_exited(struct run *run, const struct shim_record *record)
{
    char text[VALUE_REASON_MAX];
    const char *why = instance_explain_end(run, record, text, sizeof text);

    post_instance(run, NODE_EXITED, record, exit_of(record), why);
}

void uv_instances_failed(struct run *run, int errnum, const char *reason)
{
    struct supervise_exit exit = {SUPERVISE_EXIT_FAILED, errnum};

    close_run(run);
    post_instance(run, NODE_EXITED, NULL, exit, reason);
}

static void on_sweep(uv_timer_t *timer)
{
    struct run *run = timer->data;
    struct supervise_exit lost = {.kind = SUPERVISE_EXIT_LOST};
    struct os_cgroup_place place;

    os_cgroup_places(run->owner->keeper.cgroup, run->name, &place);
    if (os_shim_sweep(&run->owner->where, run->name, place.cgroups) > 0) {
        uv_timer_start(timer, on_sweep, SWEEP_MS, 0);
        return;
    }
    os_shim_acknowledge(&run->owner->where, run->name, NULL);
    close_run(run);
    post_instance(run, NODE_EXITED, NULL, lost, "exit status unknown: its shim was killed");
}

/* The shim was killed: what it left of the workload must be gone before another may start. */
static void begin_sweep(struct run *run)
{
    if (run->handles > 1)
        uv_poll_stop(&run->poll);
    os_cgroup_stop_forks(run->owner->keeper.cgroup, run->name);
    uv_timer_start(&run->sweep, on_sweep, 0, 0);
}

static void report_files(const struct run *run, const char *sentence, const char *files)
{
    const struct uv_instances_config *config = &run->owner->config;
    char text[EFFECT_TEXT_MAX] = "";

    if (files[0] == '\0' || run->folder[0] == '\0' || config->report_conflict == NULL)
        return;
    text_join(text, sizeof text, "", "%s%s", sentence, files);
    config->report_conflict(config->report_context, run->folder, text);
}

static void report_conflicts(const struct run *run, const struct shim_record *record)
{
    report_files(run, OVERLAY_KEPT_TEXT, record->conflicts.kept);
    report_files(run, OVERLAY_REPLACED_TEXT, record->conflicts.replaced);
    report_files(run, OVERLAY_RETURNED_TEXT, record->conflicts.returned);
    report_files(run, OVERLAY_EDITED_TEXT, record->conflicts.edited);
}

static void take_status(struct run *run, const struct shim_record *record)
{
    struct supervise_exit none = {.kind = SUPERVISE_EXIT_NONE};

    if (run->started || record->pid == 0)
        return;
    run->started = true;
    report_conflicts(run, record);
    post_instance(run, run->found ? NODE_FOUND : NODE_STARTED, record, none, NULL);
}

static void on_event(uv_poll_t *poll, int status, int events)
{
    struct run *run = poll->data;
    struct os_shim_event event;

    (void)status;
    (void)events;
    while (!run->over) {
        os_shim_read(run->shim, &event);
        switch (event.type) {
        case OS_SHIM_NONE:
            return;
        case OS_SHIM_STATUS:
            run->counts = event.record;
            uv_instances_keep_sockets(run);
            take_status(run, &event.record);
            break;
        case OS_SHIM_FAILED:
            os_shim_acknowledge(&run->owner->where, run->name, run->shim);
            report_conflicts(run, &event.record);
            if (run->follows)
                instance_explain_follow(run, &event.record);
            if (run->found && !run->wanted)
                close_run(run); /* nobody knows of it yet */
            else
                uv_instances_failed(run, event.record.errnum, event.record.text);
            return;
        case OS_SHIM_EXITED:
            take_status(run, &event.record);
            os_shim_acknowledge(&run->owner->where, run->name, run->shim);
            close_run(run);
            post_exited(run, &event.record);
            return;
        case OS_SHIM_LOST:
            begin_sweep(run);
            return;
        }
    }
}

/* ---- effects ---- */

void uv_instances_stop(struct uv_instances *instances, const struct effect_stop *effect)
{
    struct run *run = uv_instances_run(instances, effect->instance);
    struct err err;

    if (run != NULL && mono_is_zero(run->stopped_at))
        run->stopped_at = os_clock_now();
    /* A shim that cannot be asked is gone, and its end is on the way as an event. */
    if (run != NULL && run->shim != NULL)
        (void)os_shim_stop(run->shim, effect->signal, effect->signal == 0 ? 0 : effect->timeout_ms,
                           &err);
}

void uv_instances_abandon_stopping(struct uv_instances *instances)
{
    const struct supervise_exit killed = {SUPERVISE_EXIT_SIGNAL, SIGKILL};
    struct os_cgroup_place place;

    for (struct run *run = instances->runs; run != NULL; run = run->next) {
        if (run->over || mono_is_zero(run->stopped_at) ||
            mono_diff(os_clock_now(), run->stopped_at) < INSTANCE_ABANDON_MS)
            continue;
        os_cgroup_stop_forks(instances->keeper.cgroup, run->name);
        os_cgroup_places(instances->keeper.cgroup, run->name, &place);
        if (!os_shim_kill(&instances->where, run->name, place.cgroups))
            continue;
        close_run(run);
        post_instance(run, NODE_EXITED, NULL, killed, "because its disk hangs");
    }
}

/* The stop signal of @run if it is a writer of @filler; else 0. */
static int find_writer_signal(const struct run *run, const struct desired *desired,
                              const char *filler)
{
    char name[INSTANCE_MAX];
    const struct desired_workload *w;

    snprintf(name, sizeof name, "%.*s", (int)strcspn(run->name, "."), run->name);
    w = desired_workload(desired, name);
    if (run->over || run->shim == NULL)
        return 0;
    if (w == NULL) /* a pushed app's first release step, whose workload has the app's name */
        return filler_includes(filler, name, name, NULL) ? SIGTERM : 0;
    if (!filler_includes(filler, w->app, w->name, w->data_from))
        return 0;
    return w->stop_signal != 0 ? w->stop_signal : SIGTERM;
}

void uv_instances_stop_writers(struct uv_instances *instances, const struct desired *desired,
                               const char *filler, int64_t timeout_ms)
{
    for (struct run *run = instances->runs; run != NULL; run = run->next) {
        int signal = find_writer_signal(run, desired, filler);

        if (signal == 0)
            continue;
        run->fills_disk = true;
        (void)os_shim_stop(run->shim, signal, timeout_ms, NULL);
    }
}

bool uv_instances_have_writer(const struct uv_instances *instances, const struct desired *desired,
                              const char *filler)
{
    for (const struct run *run = instances->runs; run != NULL; run = run->next)
        if (find_writer_signal(run, desired, filler) != 0)
            return true;
    return false;
}

/* Of a process that an earlier agent has started, only the name is known. */
static void find_folder(const struct run *run, char folder[INSTANCE_MAX])
{
    const struct uv_instances_config *config = &run->owner->config;
    const struct desired *desired =
        config->find_desired != NULL ? config->find_desired(config->report_context) : NULL;
    const struct desired_workload *w;

    snprintf(folder, INSTANCE_MAX, "%.*s", (int)strcspn(run->name, "."), run->name);
    w = desired != NULL ? desired_workload(desired, folder) : NULL;
    if (run->folder[0] == '\0' && w != NULL)
        effect_folder_name(w, run->name, folder);
    else
        memcpy(folder, run->folder, INSTANCE_MAX);
}

void uv_instances_list_groups(const struct uv_instances *instances, const char *folder,
                              struct text *groups)
{
    char used[INSTANCE_MAX];

    /* Its own group is listed in any case, because the instance may start during the copy. */
    os_cgroup_add_unified(instances->keeper.cgroup, folder, groups);
    for (const struct run *run = instances->runs; run != NULL; run = run->next) {
        find_folder(run, used);
        if (!run->over && strcmp(used, folder) == 0 && strcmp(run->name, folder) != 0)
            os_cgroup_add_unified(instances->keeper.cgroup, run->name, groups);
    }
}

void uv_instances_extend(struct uv_instances *instances, const struct effect_stop *effect)
{
    struct run *run = uv_instances_run(instances, effect->instance);
    struct err err;

    if (run != NULL && run->shim != NULL)
        (void)os_shim_extend(run->shim, effect->until.ms, &err);
}

void uv_instances_forget(struct uv_instances *instances, const struct effect_stop *effect)
{
    if (uv_instances_run(instances, effect->instance) != NULL)
        return;
    os_shim_acknowledge(&instances->where, effect->instance, NULL);
    os_files_remove(instances->config.run_dir, effect->instance);
    instance_groups_remove(instances, effect->instance);
    uv_instances_keep_verdict(instances, effect->instance, HEALTH_UNKNOWN);
    uv_instances_forget_sockets(instances, effect->instance);
}

void uv_instances_address(struct uv_instances *instances, const struct addr *address)
{
    instances->config.address = *address;
}

/* ---- start and end ---- */

void uv_instances_found(void *context, enum os_shim_found kind, const struct shim_record *record)
{
    struct uv_instances *instances = context;
    struct supervise_exit none = {.kind = SUPERVISE_EXIT_NONE};
    struct run *run = uv_instances_add(instances, record->instance);
    struct err err;
    bool watched;

    if (run == NULL)
        return;
    instance_note_read(record->note, &run->known);
    instance_find_network(run, record);
    os_cgroup_refused(instances->keeper.cgroup, run->name, &run->before);
    run->memory_limit = os_cgroup_memory_limit(instances->keeper.cgroup, run->name);
    run->found = true;
    run->started = record->pid != 0;
    /* Before the node hears of it: that may want it stopped within that call. */
    watched = kind == OS_SHIM_FOUND_ALIVE &&
              os_shim_connect(&instances->where, run->name, &run->shim, &err) == ERR_NONE &&
              uv_instances_watch(run, &err) == ERR_NONE;
    if (run->started)
        post_instance(run, NODE_FOUND, record, none, NULL);
    if (kind == OS_SHIM_FOUND_ENDED) {
        os_shim_acknowledge(&instances->where, run->name, NULL);
        close_run(run);
        post_exited(run, record);
    } else if (!watched) {
        begin_sweep(run);
    }
}

int uv_instances_scan(struct uv_instances *instances, struct err *err)
{
    unsigned damaged = 0;
    int rc = os_shim_scan(&instances->where, uv_instances_found, instances, &damaged, err);

    instance_extras_begin(instances);
    return rc;
}

int uv_instances_create(uv_loop_t *loop, const struct uv_instances_config *config, struct post post,
                        struct uv_instances **out, struct err *err)
{
    struct uv_instances *instances = calloc(1, sizeof *instances);
    int rc;

    if (instances == NULL)
        return err_set(err, ERR_NOMEM, "prepare for workloads: %s", err_text(ERR_NOMEM));
    instances->loop = loop;
    instances->config = *config;
    instances->post = post;
    snprintf(instances->log_dir, sizeof instances->log_dir, "%s/logs", config->state_dir);
    instances->where = (struct os_shims){
        .program = config->shim, .run_dir = config->run_dir, .log_dir = instances->log_dir};
    rc = os_shim_prepare(&instances->where, err);
    if (rc == ERR_NONE)
        rc = instance_keeper_open(&instances->config, &instances->keeper, err);
    if (rc != ERR_NONE) {
        free(instances);
        return rc;
    }
    instance_notes_begin(instances);
    *out = instances;
    return ERR_NONE;
}

void uv_instances_close(struct uv_instances *instances, void (*closed)(void *context),
                        void *context)
{
    if (instances == NULL) {
        closed(context);
        return;
    }
    instances->closed = closed;
    instances->closed_context = context;
    instance_hooks_close(instances);
    instance_checks_close(instances);
    while (instances->probes != NULL)
        uv_probe_cancel(instances->probes->probe);
    uv_close((uv_handle_t *)&instances->look, handle_closed);
    if (instances->handles > 1) {
        uv_close((uv_handle_t *)&instances->folder, handle_closed);
        uv_close((uv_handle_t *)&instances->extra, handle_closed);
    }
    for (struct run *run = instances->runs; run != NULL; run = run->next)
        close_run(run);
}
