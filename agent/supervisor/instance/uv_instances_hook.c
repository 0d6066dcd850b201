/* Runs the hooks of a pair beside its process, like exec probes.
 *
 * A hook must have ended before the next one begins, even if the agent that started it was killed.
 * So each hook inherits a lock on a file in the runtime folder, which also holds its pid. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/runtime/uv_job.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/instance/uv_instances_quote.h"
#include "agent/supervisor/process/os_enter.h"
#include "agent/sys/os_file.h"
#include "proto/base/earlier.h"

#define LOCK_FD 3
#define TAIL_MAX 1024 /* bytes of output that are searched for the last line */
#define STANDBY "PAIR_STANDBY="

struct hook {
    struct uv_instances *instances;
    struct hook *next;
    char instance[DATA_INSTANCE_MAX];
    struct uv_job *job;
    pid_t pid;
    int output; /* a file in memory */
};

static void post_result(struct uv_instances *instances, const char *instance, int code,
                        const char *text)
{
    struct node_event event = {.type = NODE_PAIR, .pair = {.type = NODE_PAIR_HOOK, .code = code}};

    memcpy(event.pair.instance, instance, sizeof event.pair.instance);
    snprintf(event.pair.text, sizeof event.pair.text, "%.*s", VALUE_REASON_MAX - 1, text);
    instances->post.event(instances->post.context, &event);
}

/* ---- the last line of output ---- */

static void read_tail(int fd, char tail[TAIL_MAX])
{
    off_t size = lseek(fd, 0, SEEK_END);
    ssize_t n = pread(fd, tail, TAIL_MAX - 1, size >= TAIL_MAX ? size - (TAIL_MAX - 1) : 0);

    /* A power cut leaves zero bytes in a log, where its last lines were. */
    for (ssize_t i = 0; i < n; i++)
        if (tail[i] == '\0')
            tail[i] = '\n';
    tail[n > 0 ? n : 0] = '\0';
}

/* Removes the last line that is not empty from @text, and returns it; "": there is none. */
static const char *pop_line(char *text)
{
    char *end = text + strlen(text);
    char *line;

    while (end > text && (end[-1] == '\n' || end[-1] == '\r'))
        *--end = '\0';
    line = strrchr(text, '\n');
    if (line == NULL)
        return text;
    *line = '\0';
    return line + 1;
}

void instance_explain_follow(const struct run *run, struct shim_record *record)
{
    char *reason = record->text;
    const size_t size = sizeof record->text;
    bool is_older = record->hook_failure[0] == '\0'; /* a shim may be older than its agent */
    const char *how = is_older ? earlier_find_hook_failure(reason) : record->hook_failure;
    bool exited = record->exit == SHIM_EXIT_CODE || (is_older && earlier_has_hook_exited(reason));
    char path[PATH_MAX], tail[TAIL_MAX];
    const char *text;
    int fd = -1;

    if (how[0] == '\0')
        return;
    snprintf(tail, sizeof tail, "follow %s", how);
    snprintf(reason, size, "%.*s", (int)size - 1, tail);
    if (exited &&
        os_path_format(path, NULL, "%s/%s/" SHIM_LOG, run->owner->log_dir, run->name) == ERR_NONE)
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;
    read_tail(fd, tail);
    close(fd);
    /* Lines are "TIME STREAM F TEXT", and the shim has ended the run with one of its own. */
    if (strstr(pop_line(tail), " run F failed") == NULL)
        return;
    text = strchr(pop_line(tail), ' ');
    if (text != NULL && strncmp(text, " std", strlen(" std")) == 0 &&
        strlen(text) > strlen(" stderr F "))
        instance_quote(run->owner, run->name, text + strlen(" stderr F "), reason, size);
}

/* ---- the end of a hook ---- */

static void free_hook(struct hook *hook)
{
    close(hook->output);
    free(hook);
}

static void on_exit_of_hook(void *context, const struct uv_job_result *result)
{
    struct hook *hook = context;
    struct hook **at = &hook->instances->hooks;
    bool killed = result->signal != 0;
    char tail[TAIL_MAX], fallback[32];
    char *masked = NULL;
    const char *line;

    (void)kill(-hook->pid, SIGKILL); /* whatever it has left behind */
    while (*at != hook)
        at = &(*at)->next;
    *at = hook->next;
    read_tail(hook->output, tail);
    line = result->timed_out ? "it took too long" : pop_line(tail);
    if (killed || result->status != 0) {
        masked = instance_mask(hook->instances, hook->instance, line);
        line = masked != NULL ? masked : "";
    }
    snprintf(fallback, sizeof fallback, killed ? "signal %d" : "exit code %d",
             killed ? result->signal : result->status);
    post_result(hook->instances, hook->instance, killed ? -1 : result->status,
                line[0] == '\0' && (killed || result->status > 1) ? fallback : line);
    free(masked);
    free_hook(hook);
}

void instance_hooks_close(struct uv_instances *instances)
{
    while (instances->hooks != NULL) {
        struct hook *hook = instances->hooks;

        instances->hooks = hook->next;
        uv_job_close(hook->job, SIGKILL);
        free_hook(hook);
    }
}

/* ---- the start of a hook ---- */

/* Kills the hook of an earlier agent, if the pid in the file still has this lock open. */
static void kill_holder(int lock, const char *path)
{
    char text[32], held[64];
    struct stat ours, theirs;
    long pid =
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) > 0 ? strtol(text, NULL, 10) : 0;

    snprintf(held, sizeof held, "/proc/%ld/fd/%d", pid, LOCK_FD);
    if (pid > 1 && os_fstat(lock, &ours) == 0 && os_stat(held, &theirs) == 0 &&
        ours.st_dev == theirs.st_dev && ours.st_ino == theirs.st_ino)
        (void)kill((pid_t)-pid, SIGKILL);
}

/* Returns the locked descriptor, or -1 and @err. */
static int take_lock(const char *path, struct err *err)
{
    int lock = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);

    if (lock < 0) {
        err_errno(err, ERR_IO, errno, "open %s", path);
    } else if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
        kill_holder(lock, path);
        close(lock);
        lock = -1;
        err_set(err, ERR_BUSY, "an earlier hook is still running");
    }
    return lock;
}

static int spawn_hook(struct hook *hook, const struct effect_hook *effect,
                      const struct os_enter *enter, int lock, struct err *err)
{
    const struct uv_job_spec spec = {.args = hook->instances->keeper.root ? enter->argv
                                                                          : effect->hook->command,
                                     .env = enter->env,
                                     .own_group = true,
                                     .timeout_ms = (int64_t)effect->hook->timeout_s * 1000,
                                     .files = &lock, /* LOCK_FD */
                                     .file_count = 1,
                                     .output = &hook->output,
                                     .done = on_exit_of_hook,
                                     .context = hook};

    if (uv_job_start(hook->instances->loop, &spec, &hook->job, err) != ERR_NONE)
        return err_wrap(err, "start %s", spec.args[0]);
    hook->pid = uv_job_pid(hook->job);
    return ERR_NONE;
}

static int start_hook(struct uv_instances *instances, const struct effect_hook *effect,
                      const struct os_enter *enter, const char *lock_path, struct err *err)
{
    int lock = take_lock(lock_path, err);
    struct hook *hook = lock >= 0 ? calloc(1, sizeof *hook) : NULL;
    char pid[32];
    int rc;

    if (lock < 0)
        return err->code;
    if (hook != NULL)
        hook->output = memfd_create("hook", MFD_CLOEXEC);
    if (hook == NULL || hook->output < 0) {
        rc = err_errno(err, ERR_NOMEM, errno, "start the hook");
        free(hook);
        close(lock);
        return rc;
    }
    hook->instances = instances;
    memcpy(hook->instance, effect->instance, sizeof hook->instance);
    rc = spawn_hook(hook, effect, enter, lock, err);
    close(lock);
    if (rc != ERR_NONE) {
        free_hook(hook);
        return rc;
    }
    snprintf(pid, sizeof pid, "%-10d", hook->pid);
    (void)os_file_set(AT_FDCWD, lock_path, pid);
    hook->next = instances->hooks;
    instances->hooks = hook;
    return ERR_NONE;
}

void uv_instances_hook(struct uv_instances *instances, const struct effect_hook *effect)
{
    char lock_path[PATH_MAX], standby[sizeof STANDBY + PAIR_COPY_TEXT] = STANDBY;
    struct os_cgroup_place place;
    struct os_enter enter = {0};
    struct err err = {0};
    int rc;

    if (effect->hook == NULL) {
        for (const struct hook *hook = instances->hooks; hook != NULL; hook = hook->next)
            if (strcmp(hook->instance, effect->instance) == 0)
                uv_job_kill(hook->job, SIGKILL);
        return;
    }
    rc = os_path_format(lock_path, &err, "%s/hook-%s.lock", instances->config.run_dir,
                        effect->instance);
    if (rc == ERR_NONE)
        rc = instance_enter(instances, effect->instance, effect->hook->command, &place, &enter,
                            &err);
    if (rc == ERR_NONE && effect->standby != 0) {
        pair_copy_format(effect->standby, standby + strlen(STANDBY));
        os_enter_add_variable(&enter, standby);
    }
    if (rc == ERR_NONE)
        rc = start_hook(instances, effect, &enter, lock_path, &err);
    os_enter_free(&enter);
    if (rc != ERR_NONE)
        post_result(instances, effect->instance, -1, err.text);
}
