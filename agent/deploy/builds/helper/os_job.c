/* Runs a job's commands with the shim's sandbox, and enforces the job's limits. */
#include "agent/deploy/builds/helper/os_job.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_results.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/process/os_neighbours.h"
#include "agent/supervisor/shim/processes.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define GROUP "build" /* the name of the control group and of the user */
#define TICK_MS 100
#define MEASURE_MS 30000     /* between two measurements of the job's folders */
#define MEASURE_SOON_MS 1000 /* the same, while the free space suggests that they are too large */
#define MIB (UINT64_C(1) << 20)
#define OOM_SCORE 1000 /* the kernel kills a build before anything else */
#define SYSTEM_CAS "/etc/ssl/certs/ca-certificates.crt"

void job_report(const char *event, const char *text)
{
    printf("%s%s", event, text[0] != '\0' ? " " : "");
    for (const char *c = text; *c != '\0'; c++)
        putchar((unsigned char)*c < ' ' || *c == 0x7f ? '?' : *c);
    putchar('\n');
    fflush(stdout);
}

int job_make_folder(const struct job *job, const char *path, struct err *err)
{
    if ((mkdir(path, 0700) != 0 && errno != EEXIST) ||
        (job->root && chown(path, job->uid, job->uid) != 0))
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    return ERR_NONE;
}

/* ---- the control group ---- */

static struct os_cgroup_limits limits_of(const struct job *job)
{
    return (struct os_cgroup_limits){.memory = job->order->memory, .pids = JOB_PROCESSES_MAX};
}

static unsigned kill_leftovers(const struct job *job)
{
    const struct shim_record unknown = {0};
    unsigned count = shim_processes_sweep(&unknown, job->work);
    struct os_cgroup_place place;

    os_cgroup_places(job->cgroup, GROUP, &place);
    for (size_t i = 0; place.cgroups[i] != NULL; i++) {
        int group = open(place.cgroups[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        count += shim_processes_kill_group(group);
        if (group >= 0)
            close(group);
    }
    return count;
}

const char *job_name_sandbox(const struct job_order *order)
{
    if (order->tree == NULL)
        return order->id;
    return order->app != NULL ? order->app : order->cache;
}

int job_begin_sandbox(struct job *job, struct err *err)
{
    const struct os_cgroup_limits limits = limits_of(job);
    const struct rlimit data = {(rlim_t)limits.memory, (rlim_t)limits.memory};
    char missing[ERR_TEXT_MAX];
    char folder[PATH_MAX];
    char base[OS_CGROUP_BASE_MAX];
    int rc;

    snprintf(folder, sizeof folder, "%s/builds/%s", job->order->run_dir,
             job_name_sandbox(job->order));
    os_cgroup_base_name(folder, base);
    rc = os_cgroup_open(base, &job->cgroup, missing, err);
    if (rc != ERR_NONE)
        return rc;
    while (kill_leftovers(job) > 0)
        (void)poll(NULL, 0, TICK_MS);
    os_cgroup_lower_priority(job->cgroup);
    /* Raspberry Pi OS has the memory controller off by default. Each process is then limited. */
    if (!os_cgroup_has(job->cgroup, OS_CGROUP_MEMORY) && data.rlim_cur == limits.memory)
        (void)setrlimit(RLIMIT_DATA, &data);
    rc = os_cgroup_make(job->cgroup, GROUP, &limits, err);
    if (rc != ERR_NONE)
        job_end_sandbox(job);
    return rc;
}

void job_end_sandbox(struct job *job)
{
    (void)os_cgroup_remove(job->cgroup, GROUP);
    os_cgroup_close(job->cgroup);
}

static uint64_t count_oom_kills(const struct job *job)
{
    struct os_cgroup_usage usage;

    os_cgroup_refused(job->cgroup, GROUP, &usage);
    return usage.oom_kills;
}

/* ---- starting ---- */

/* A shim_spec with the strings that it borrows. */
struct launch {
    struct shim_spec spec;
    struct os_cgroup_place place;
    struct os_neighbours neighbours;
    size_t variables;
    char path[2 * PATH_MAX];
    char home[PATH_MAX + 8];
    char tmp[PATH_MAX + 8];
    char seccomp[PATH_MAX];
    char passwd[PATH_MAX + 64];
    char group[64];
    char jobs[32];
    char reused[PATH_MAX + 16];
};

/* A later variable replaces an earlier one of the same name. */
static void set_variable(struct launch *launch, const char *variable)
{
    size_t len = strcspn(variable, "=") + 1;
    size_t i = 0;

    while (i < launch->variables && strncmp(launch->spec.env[i], variable, len) != 0)
        i++;
    launch->spec.env[i] = variable;
    launch->variables += i == launch->variables;
}

/* How many compilers fit into the job's memory at once. */
static unsigned count_compilers(const struct job *job)
{
    uint64_t count = job->order->memory / JOB_COMPILER_MEMORY;
    cpu_set_t cores;

    if (count == 0 || sched_getaffinity(0, sizeof cores, &cores) != 0)
        return 1;
    return count < (uint64_t)CPU_COUNT(&cores) ? (unsigned)count : (unsigned)CPU_COUNT(&cores);
}

static void set_environment(const struct job *job, const struct job_command *command,
                            struct launch *launch)
{
    const char *path = command->is_build ? job->order->path : NULL;
    struct utsname system;

    /* Debian's ccache package puts its wrappers there. Each result has another folder, which must
     * not count as a change. */
    snprintf(launch->path, sizeof launch->path, "PATH=/usr/lib/ccache:%s%s" CHILD_PATH,
             path != NULL ? path : "", path != NULL ? ":" : "");
    snprintf(launch->home, sizeof launch->home, "HOME=%s",
             command->is_build ? job->cache : job->work);
    snprintf(launch->tmp, sizeof launch->tmp, "TMPDIR=%s", job->work);
    snprintf(launch->jobs, sizeof launch->jobs, "BUILD_JOBS=%u", count_compilers(job));
    set_variable(launch, launch->jobs);
    set_variable(launch, launch->path);
    set_variable(launch, launch->home);
    set_variable(launch, launch->tmp);
    set_variable(launch, "CCACHE_NOHASHDIR=1");
    set_variable(launch, "LANG=C.UTF-8");
    /* A pinned Node.js, uv and Poetry bring their own list of CAs, which lacks one that the owner
     * has installed for a mirror or a proxy. */
    set_variable(launch, "SSL_CERT_FILE=" SYSTEM_CAS);
    set_variable(launch, "NODE_EXTRA_CA_CERTS=" SYSTEM_CAS);
    set_variable(launch, "REQUESTS_CA_BUNDLE=" SYSTEM_CAS);
    /* A 64-bit ARM kernel has this name for a 32-bit system (agent-build.c). The pip of Debian 12
     * does not know it, and would refuse every compiled wheel that it accepts in a shell. */
    if (uname(&system) == 0 && strcmp(system.machine, "armv8l") == 0)
        set_variable(launch, "_PYTHON_HOST_PLATFORM=linux-armv7l");
    if (command->is_build && job->reused != NULL) {
        snprintf(launch->reused, sizeof launch->reused, "BUILD_REUSED=%s", job->reused);
        set_variable(launch, launch->reused);
    }
    for (size_t i = 0; command->env != NULL && command->env[i] != NULL; i++)
        set_variable(launch, command->env[i]);
}

static void set_sandbox(const struct job *job, const struct job_command *command,
                        struct launch *launch)
{
    struct shim_sandbox *sandbox = &launch->spec.sandbox;
    unsigned long id = job->uid;
    size_t count = 0;

    snprintf(launch->passwd, sizeof launch->passwd, IMAGE_BUILD_ACCOUNT ":*:%lu:%lu::%s:/bin/sh\n",
             id, id, job->cache);
    snprintf(launch->group, sizeof launch->group, IMAGE_BUILD_ACCOUNT ":*:%lu:\n", id);
    *sandbox = (struct shim_sandbox){.private_tmp = true,
                                     .read_only = true,
                                     .bound = !job_makes_image(job->order),
                                     .passwd_line = launch->passwd,
                                     .group_line = launch->group};
    snprintf(launch->seccomp, sizeof launch->seccomp, "%s/seccomp.bpf", job->order->run_dir);
    /* agentd reports if it could not make the filter, which would refuse an image's setuid files.
     */
    if (!job_makes_image(job->order) && access(launch->seccomp, R_OK) == 0)
        sandbox->seccomp = launch->seccomp;
    for (size_t i = 0; command->is_build && job->order->visible[i] != NULL; i++)
        sandbox->paths[count++] = job->order->visible[i];
    sandbox->paths[count++] = job->work;
    if (strncmp(command->folder, job->work, strlen(job->work)) != 0)
        sandbox->paths[count++] = command->folder;
    if (command->is_build)
        sandbox->paths[count] = job->cache;
}

static int hide_neighbours(const struct job_order *order, struct launch *launch, struct err *err)
{
    int rc = os_neighbours_hide(&launch->neighbours, order->state_dir, false, &launch->spec, err);

    for (const char *const *id = order->uses; rc == ERR_NONE && *id != NULL; id++)
        rc = os_neighbours_show_result(&launch->neighbours, order->state_dir, *id, &launch->spec,
                                       err);
    if (rc == ERR_NONE && job_makes_image(order))
        rc = os_neighbours_show_program(&launch->neighbours, order->program, &launch->spec, err);
    return rc;
}

static int prepare(const struct job *job, const struct job_command *command, struct launch *launch,
                   struct err *err)
{
    const struct os_cgroup_limits limits = limits_of(job);
    struct shim_spec *spec = &launch->spec;
    struct stat owner = {.st_uid = job->uid, .st_gid = job->uid};

    if (command->owner_of != NULL && os_stat(command->owner_of, &owner) != 0)
        return err_errno(err, ERR_IO, errno, "inspect %s", command->owner_of);
    spec->instance = "the build";
    spec->dir = job->work;
    spec->working_dir = command->folder;
    spec->switch_user = job->root;
    spec->has_id_block = job_makes_image(job->order);
    spec->uid = owner.st_uid;
    spec->gid = owner.st_gid;
    spec->no_new_privileges = true;
    spec->oom_score = OOM_SCORE;
    os_cgroup_place(job->cgroup, GROUP, &limits, &launch->place);
    memcpy(spec->cgroups, launch->place.cgroups, sizeof spec->cgroups);
    set_environment(job, command, launch);
    if (!job->root || command->owner_of != NULL)
        return ERR_NONE;
    set_sandbox(job, command, launch);
    return hide_neighbours(job->order, launch, err);
}

/* @messages is the pipe for the log. */
static int start(const struct job *job, const struct job_command *command, int messages, pid_t *pid,
                 struct err *err)
{
    struct launch *launch = calloc(1, sizeof *launch);
    int output = command->speaks_to_peer ? JOB_PEER : messages;
    int errnum;
    int rc;

    if (launch == NULL)
        return err_set(err, ERR_NOMEM, "start %s: %s", command->argv[0], err_text(ERR_NOMEM));
    rc = prepare(job, command, launch, err);
    if (rc == ERR_NONE && command->output != NULL)
        output = open(command->output, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (output < 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", command->output);
    if (rc == ERR_NONE)
        rc = shim_process_start(&launch->spec, command->argv, output, messages, pid, &errnum, err);
    if (output >= 0 && output != messages && !command->speaks_to_peer)
        close(output);
    os_neighbours_free(&launch->neighbours);
    free(launch);
    return rc;
}

/* ---- watching ---- */

struct watch {
    pid_t pid; /* 0 when it has ended */
    int status;
    int messages;
    mono_t measured;
};

static uint64_t measure(const struct job *job)
{
    uint64_t cache = os_folder_bytes(job->cache, SIZE_MAX);

    return os_folder_bytes(job->result, SIZE_MAX) + os_folder_bytes(job->work, SIZE_MAX) +
           (cache > RESULTS_CACHE_BYTES ? cache - RESULTS_CACHE_BYTES : 0);
}

static int check_disk(const struct job *job, struct watch *watch, struct err *err)
{
    int64_t waited = os_clock_now().ms - watch->measured.ms;
    uint64_t size, usable;
    int rc = os_folder_space(job->work, &size, &usable, err);

    if (rc != ERR_NONE)
        return rc;
    if (usable == 0)
        return err_set(err, ERR_NOSPACE, "the disk is full: make room below %s",
                       job->order->state_dir);
    if (waited < (usable + job->order->disk < job->usable ? MEASURE_SOON_MS : MEASURE_MS))
        return ERR_NONE;
    if (measure(job) > job->order->disk)
        return err_set(err, ERR_LIMIT, "it wrote more than its limit of %" PRIu64 " MiB",
                       job->order->disk / MIB);
    watch->measured = os_clock_now();
    return ERR_NONE;
}

static void take_output(struct job *job, const char *bytes, size_t size, bool is_last)
{
    struct text shown = {0};

    mask_feed(&job->mask, bytes, size, is_last, &shown);
    if (shown.size > 0 && !shown.failed) {
        build_log_write(&job->log, shown.data, shown.size);
        build_cause_feed(&job->cause, shown.data, shown.size);
    }
    text_free(&shown);
}

/* Reads one block of output. False: there is none at the moment, or no more. */
static bool copy_messages(struct job *job, struct watch *watch)
{
    char block[16384];
    ssize_t n = watch->messages >= 0 ? read(watch->messages, block, sizeof block) : -1;

    if (n == 0) {
        close(watch->messages);
        watch->messages = -1;
    }
    if (n <= 0)
        return false;
    take_output(job, block, (size_t)n, false);
    return true;
}

/* This process is a subreaper, so it also reaps the command's orphans. False: no child is left. */
static bool reap(struct watch *watch)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid != watch->pid)
            continue;
        watch->pid = 0;
        watch->status =
            WIFEXITED(status) ? WEXITSTATUS(status) : JOB_SIGNAL_STATUS + WTERMSIG(status);
    }
    return pid == 0;
}

/* Waits for output, a signal or the next tick. True: SIGTERM has arrived. */
static bool await_event(struct job *job, struct watch *watch)
{
    struct pollfd events[] = {{.fd = job->signals, .events = POLLIN},
                              {.fd = watch->messages, .events = POLLIN}};
    struct signalfd_siginfo info;
    bool cancelled = false;

    (void)poll(events, 2, TICK_MS);
    (void)copy_messages(job, watch);
    while (read(job->signals, &info, sizeof info) == sizeof info)
        cancelled |= info.ssi_signo != SIGCHLD;
    return cancelled;
}

static int supervise(struct job *job, struct watch *watch, struct err *err)
{
    bool cancelled = false;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && !cancelled && watch->pid != 0) {
        cancelled = await_event(job, watch);
        (void)reap(watch);
        rc = check_disk(job, watch, err);
        if (rc == ERR_NONE && watch->pid != 0 &&
            (uint64_t)(os_clock_now().ms - job->started.ms) / 1000 >= job->order->timeout_s)
            rc = err_set(err, ERR_TIMEOUT, "it did not finish within its limit of %" PRIu64 " s",
                         job->order->timeout_s);
    }
    /* Build servers and other leftover processes could change the result. */
    while (reap(watch)) {
        (void)shim_processes_signal(SIGKILL);
        cancelled |= await_event(job, watch);
    }
    while (copy_messages(job, watch))
        continue;
    take_output(job, "", 0, true);
    build_cause_feed(&job->cause, "\n", 1);
    return cancelled ? err_set(err, ERR_BUSY, "it was cancelled") : rc;
}

int job_run(struct job *job, const struct job_command *command, int *status, struct err *err)
{
    struct watch watch = {.measured = os_clock_now()};
    uint64_t oom_kills = count_oom_kills(job);
    int ends[2];
    int rc;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe for %s", command->argv[0]);
    watch.messages = ends[0];
    (void)fcntl(watch.messages, F_SETFL, O_NONBLOCK);
    job->cause = (struct build_cause){0};
    rc = start(job, command, ends[1], &watch.pid, err);
    close(ends[1]);
    if (rc == ERR_NONE)
        rc = supervise(job, &watch, err);
    if (watch.messages >= 0)
        close(watch.messages);
    *status = watch.status;
    if (rc == ERR_NONE && watch.status != 0 && count_oom_kills(job) > oom_kills)
        return err_set(err, ERR_LIMIT,
                       "the kernel killed it for lack of memory. It has a limit of %" PRIu64
                       " MiB of memory: raise "
                       "build.memory, or set BUILD_JOBS=1 in build.env",
                       job->order->memory / MIB);
    return rc;
}

int job_run_tool(struct job *job, const struct job_command *command, int code, const char *what,
                 struct err *err)
{
    int status = 0;
    int rc = job_run(job, command, &status, err);

    if (rc == ERR_NONE && status != 0)
        rc = err_set(err, code, "%s: %s", what,
                     job->cause.best[0] != '\0' ? job->cause.best : "no message");
    return rc;
}

int job_run_git(struct job *job, const char *const *argv, const char *output, const char *what,
                struct err *err)
{
    static const char *const env[] = {"GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL=/dev/null",
                                      "HOME=/", NULL};
    const struct job_command git = {.argv = argv,
                                    .folder = "/",
                                    .output = output,
                                    .env = env,
                                    .owner_of = job->order->repository};

    return job_run_tool(job, &git, ERR_IO, what, err);
}
