/* Runs backup.restore, dataFormat.prepare and import as the process INSTANCE.restore, the hooks of
 * a verification as INSTANCE.verify, and dataFormat.export as INSTANCE.export. Such a process has a
 * shim and a sandbox like the workload's own, but the node's state machine does not know it. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/uv_copier_inside.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/list.h"

#define EXIT_PARTIAL 65 /* of backup.verify: only what its last line names does not restore */

static const struct {
    const char *name;
    const char *before, *after; /* the jobs of agent-data; a verification has its own */
} hooks[] = {
    [COPY_HOOK_RESTORE] = {"backup.restore", "restore-begin", "restore-end"},
    [COPY_HOOK_VERIFY] = {"backup.verify", NULL, NULL},
    [COPY_HOOK_PREPARE] = {"dataFormat.prepare", "prepare-begin", "prepare-end"},
    [COPY_HOOK_IMPORT] = {"dataFormat.import", "restore-begin", "restore-end"},
    [COPY_HOOK_EXPORT] = {"dataFormat.export", "export-remove", NULL},
};

struct restore {
    struct copier *copier;
    struct restore *next;
    struct copy_watcher watcher;
    char instance[INSTANCE_MAX - sizeof RESTORE_SUFFIX];
    char process[INSTANCE_MAX];
    bool is_test; /* it is part of a verification */
    enum copy_hook hook;
    bool is_dump;
    bool started;
    struct err failure; /* of the command */
};

/* Without -t, ionice would fail where the system call filter denies it. */
static const char *const idle[] = {"/usr/bin/nice", "-n19", "/usr/bin/ionice", "-t", "-c3"};

#define IDLE_WORDS (sizeof idle / sizeof idle[0])

/* Its command is NULL if @workload, which may be NULL, has no such hook. */
static struct desired_hook find_hook(enum copy_hook hook, const struct desired_workload *workload)
{
    bool is_of_format =
        hook == COPY_HOOK_PREPARE || hook == COPY_HOOK_IMPORT || hook == COPY_HOOK_EXPORT;

    if (workload == NULL || (is_of_format && workload->data_format == NULL))
        return (struct desired_hook){0};
    if (hook == COPY_HOOK_PREPARE)
        return workload->data_format->prepare;
    if (is_of_format)
        return hook == COPY_HOOK_IMPORT ? workload->data_format->import
                                        : workload->data_format->export;
    return hook == COPY_HOOK_VERIFY ? workload->backup.verify : workload->backup.restore;
}

static struct restore *find_restore(const struct copier *copier, const char *process)
{
    struct restore *restore = copier->restores;

    while (restore != NULL && strcmp(restore->process, process) != 0)
        restore = restore->next;
    return restore;
}

static void on_finished(void *context, const struct copy_result *result)
{
    struct restore *restore = context;
    struct copy_result reported = *result;

    list_unlink((void *)&restore->copier->restores, restore, offsetof(struct restore, next));
    if (restore->failure.code != ERR_NONE)
        reported.err = restore->failure;
    restore->watcher.done(restore->watcher.context, &reported);
    free(restore);
}

static void finish_restore(struct restore *restore)
{
    const struct copy_watcher watcher = {.done = on_finished, .context = restore};
    const char *verb =
        restore->failure.code == ERR_NONE ? hooks[restore->hook].after : "restore-abort";
    struct copy_result result = {0};

    restore->started = false;
    if (restore->is_test || restore->hook == COPY_HOOK_EXPORT ||
        copier_run(restore->copier, verb, restore->instance, &watcher, &result.err) != ERR_NONE)
        on_finished(restore, &result);
}

/* Returns NULL without memory. The caller frees the array. */
static const char **add_idle_priority(const char *const *args, bool is_idle)
{
    size_t count = text_list_count(args), first = is_idle ? IDLE_WORDS : 0;
    const char **words = (const char **)calloc(first + count + 1, sizeof *words);

    for (size_t i = 0; words != NULL && i < first + count; i++)
        words[i] = i < first ? idle[i] : args[i - first];
    return words;
}

static int find_folders(const struct restore *restore, char home[PATH_MAX], char dump[PATH_MAX])
{
    const char *state_dir = restore->copier->self->config->state_dir;
    const char *process = restore->process;
    bool is_export = restore->hook == COPY_HOOK_EXPORT;
    int rc = is_export
                 ? os_path_format(home, NULL, "%s/instances/%s", state_dir, restore->instance)
                 : os_path_format(home, NULL, "%s/instances/%s/" RESTORE_HOME, state_dir, process);

    if (rc != ERR_NONE)
        return rc;
    return os_path_format(dump, NULL, "%s/instances/%s%s", state_dir, process,
                          is_export ? "" : "/" RESTORE_DUMP);
}

/* Adds HOME, BACKUP_DIR, BACKUP_TIMEOUT and BACKUP_VERIFY to what the node has rendered. */
static void start_command(void *context, const struct effect_start *rendered)
{
    struct restore *restore = context;
    struct desired_pair *env = calloc(rendered->env.count + 4, sizeof *env);
    const char **args = add_idle_priority(rendered->args, restore->is_test);
    size_t count = rendered->env.count;
    struct desired_workload workload = *rendered->workload;
    struct effect_start start = *rendered;
    char home[PATH_MAX], dump[PATH_MAX], timeout[24];
    const char *const export_paths[] = {dump, NULL};
    int64_t timeout_s = find_hook(restore->hook, &workload).timeout_s;

    if (env == NULL || args == NULL || find_folders(restore, home, dump) != ERR_NONE) {
        free(env);
        free((void *)args);
        err_set(&restore->failure, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        finish_restore(restore);
        return;
    }
    memcpy(env, rendered->env.pairs, rendered->env.count * sizeof *env);
    env[count++] = (struct desired_pair){"HOME", home};
    snprintf(timeout, sizeof timeout, "%lld", (long long)timeout_s);
    env[count++] = (struct desired_pair){"BACKUP_TIMEOUT", timeout};
    if (restore->is_dump)
        env[count++] = (struct desired_pair){"BACKUP_DIR", dump};
    if (restore->is_test)
        env[count++] = (struct desired_pair){"BACKUP_VERIFY", "1"};
    if (workload.working_dir == NULL)
        workload.working_dir = home;
    if (restore->hook ==
        COPY_HOOK_EXPORT) { /* it shares the instance's folder, and writes to its own */
        workload.data_from = workload.name;
        workload.security.writable_paths = export_paths;
    }
    start.workload = &workload;
    start.home = home;
    start.env = (struct desired_map){.pairs = env, .count = count};
    start.args = args;
    start.lease_until = mono_add(os_clock_now(), timeout_s * 1000);
    restore->started = true;
    uv_instances_start(restore->copier->instances, &start);
    free(env);
    free((void *)args);
}

static const struct desired_workload *find_workload(const struct copier *copier,
                                                    enum copy_hook hook, const char *instance,
                                                    struct err *err)
{
    const struct desired_workload *workload = copier_workload(copier, instance);

    if (find_hook(hook, workload).command != NULL)
        return workload;
    err_set(err, ERR_NOTFOUND,
            "the workload of %.100s has no spec.%s%s. Add it: agentctl explain Workload.spec.%s",
            instance, hooks[hook].name,
            hook == COPY_HOOK_EXPORT ? "" : ", which turns a dump into its folder",
            hooks[hook].name);
    return NULL;
}

/* A test runs on the node that has the copy, where the workload's user may not exist. It must not
 * change anything outside its scratch folder. */
static void confine_test(struct desired_workload *workload)
{
    if (workload->user != NULL && getpwnam(workload->user) == NULL)
        workload->user = NULL;
    workload->security.writable_paths = NULL;
    workload->security.groups = NULL;
}

static int start_hook(struct restore *restore, const struct desired_workload *found,
                      struct err *err)
{
    struct desired_workload workload = *found;

    workload.command = find_hook(restore->hook, found).command;
    workload.references = true;
    workload.port_count = 0;
    workload.hand_over = false;
    workload.pre_start = workload.post_stop = (struct desired_hook){0};
    if (restore->is_test)
        confine_test(&workload);
    return node_render(restore->copier->self->node, &workload, restore->process, start_command,
                       restore, err);
}

static void on_prepared(void *context, const struct copy_result *result)
{
    struct restore *restore = context;
    const struct desired_workload *found = NULL;

    if (restore->failure.code == ERR_NONE)
        restore->failure = result->err;
    if (restore->failure.code == ERR_NONE)
        found = find_workload(restore->copier, restore->hook, restore->instance, &restore->failure);
    if (found == NULL || start_hook(restore, found, &restore->failure) != ERR_NONE)
        finish_restore(restore);
}

int copier_test_hook(struct copier *copier, const char *instance, bool is_verify, bool is_dump,
                     const struct copy_watcher *watcher, struct err *err)
{
    const struct desired_workload *workload = copier_workload(copier, instance);
    struct restore *restore = calloc(1, sizeof *restore);

    if (restore == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *restore = (struct restore){.copier = copier,
                                .next = copier->restores,
                                .watcher = *watcher,
                                .is_test = true,
                                .hook = is_verify ? COPY_HOOK_VERIFY : COPY_HOOK_RESTORE,
                                .is_dump = is_dump};
    snprintf(restore->instance, sizeof restore->instance, "%s", instance);
    snprintf(restore->process, sizeof restore->process, "%s" VERIFY_SUFFIX, restore->instance);
    copier->restores = restore;
    if (find_hook(restore->hook, workload).command == NULL)
        err_set(&restore->failure, ERR_NOTFOUND, "its spec.backup has changed");
    else if (node_check_programs(copier->self->node, workload, &restore->failure) == ERR_NONE &&
             start_hook(restore, workload, &restore->failure) == ERR_NONE)
        return ERR_NONE;
    finish_restore(restore);
    return ERR_NONE;
}

void copier_stop_test(struct copier *copier, const char *instance)
{
    char process[INSTANCE_MAX];
    struct restore *restore;

    snprintf(process, sizeof process, "%.119s" VERIFY_SUFFIX, instance);
    restore = find_restore(copier, process);
    if (restore == NULL)
        return;
    err_set(&restore->failure, ERR_CONFLICT, "its spec has changed");
    uv_instances_stop(copier->instances, &(struct effect_stop){.instance = process});
}

int copier_run_hook(struct copier *copier, enum copy_hook hook, const char *instance,
                    const struct copy_watcher *watcher, struct err *err)
{
    bool is_export = hook == COPY_HOOK_EXPORT;
    struct restore *restore;
    int rc;

    if (find_workload(copier, hook, instance, err) == NULL)
        return ERR_NOTFOUND;
    restore = calloc(1, sizeof *restore);
    if (restore == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *restore = (struct restore){.copier = copier,
                                .next = copier->restores,
                                .watcher = *watcher,
                                .hook = hook,
                                .is_dump = hook != COPY_HOOK_PREPARE};
    snprintf(restore->instance, sizeof restore->instance, "%s", instance);
    snprintf(restore->process, sizeof restore->process, "%s%s", restore->instance,
             is_export ? COPY_EXPORT_SUFFIX : RESTORE_SUFFIX);
    rc = find_restore(copier, restore->process) != NULL
             ? err_set(err, ERR_BUSY, "%s of %s is still running", hooks[hook].name, instance)
             : copier_run(copier, hooks[hook].before, instance,
                          &(struct copy_watcher){.done = on_prepared, .context = restore}, err);
    if (rc == ERR_NONE)
        copier->restores = restore;
    else
        free(restore);
    return rc;
}

static void ignore_result(void *context, const struct copy_result *result)
{
    (void)context;
    (void)result;
}

/* What cannot be removed now goes with the next export or the next start of the agent. */
void copier_end_export(struct copier *copier, const char *instance)
{
    char process[INSTANCE_MAX];
    struct restore *restore;
    struct err ignored;

    snprintf(process, sizeof process, "%.119s" COPY_EXPORT_SUFFIX, instance);
    restore = find_restore(copier, process);
    if (restore == NULL) {
        (void)copier_run(copier, "export-remove", instance,
                         &(struct copy_watcher){.done = ignore_result}, &ignored);
        return;
    }
    err_set(&restore->failure, ERR_CONFLICT, "it was cancelled");
    if (restore->started)
        uv_instances_stop(copier->instances, &(struct effect_stop){.instance = process});
}

/* An export that an earlier agent has started still has the instance's folder open. */
static void hold_for_export(struct copier *copier, const char *process, bool on)
{
    struct node_event event = {.type = NODE_HOLD, .hold.on = on};

    if (!text_ends_with(process, COPY_EXPORT_SUFFIX) || find_restore(copier, process) != NULL)
        return;
    snprintf(event.hold.instance, sizeof event.hold.instance, "%.*s",
             (int)(strlen(process) - strlen(COPY_EXPORT_SUFFIX)), process);
    queue_submit(copier->queue, &event);
}

/* The result of a test goes into the status, which has room for little more than the error. */
static void judge_exit(struct restore *restore, const struct node_event_instance *event)
{
    const char *hook = hooks[restore->hook].name;

    if (restore->failure.code != ERR_NONE ||
        (event->exit.kind == SUPERVISE_EXIT_CODE && event->exit.value == 0))
        return;
    copy_explain_exit(hook, event, &restore->failure);
    if (!restore->is_test)
        return;
    if (copy_find_quote(event) != NULL && restore->hook == COPY_HOOK_VERIFY &&
        event->exit.value == EXIT_PARTIAL)
        err_set(&restore->failure, ERR_CORRUPT, COPY_PARTIAL "%s", copy_find_quote(event));
    else if (copy_find_quote(event) != NULL)
        err_set(&restore->failure, ERR_CORRUPT, "%s: %s", hook, copy_find_quote(event));
    restore->failure.code = ERR_CORRUPT;
}

bool copier_take_event(struct copier *copier, const struct node_event *event)
{
    struct effect_stop stop = {0};
    struct restore *restore;

    if (copier->instances == NULL || (event->type != NODE_FOUND && event->type != NODE_STARTED &&
                                      event->type != NODE_EXITED && event->type != NODE_NOTE))
        return false;
    stop.instance = event->instance.instance;
    if (!text_ends_with(stop.instance, RESTORE_SUFFIX) &&
        !text_ends_with(stop.instance, VERIFY_SUFFIX) &&
        !text_ends_with(stop.instance, COPY_EXPORT_SUFFIX))
        return false;
    if (event->type == NODE_FOUND || event->type == NODE_EXITED)
        hold_for_export(copier, stop.instance, event->type == NODE_FOUND);
    if (event->type == NODE_FOUND) /* an earlier agent started it; nobody waits for its result */
        uv_instances_stop(copier->instances, &stop);
    if (event->type != NODE_EXITED)
        return true;
    uv_instances_forget(copier->instances, &stop);
    restore = find_restore(copier, stop.instance);
    if (restore != NULL && restore->started) {
        judge_exit(restore, &event->instance);
        finish_restore(restore);
    }
    return true;
}

void restores_free(struct copier *copier)
{
    list_free((void *)&copier->restores, offsetof(struct restore, next));
}
