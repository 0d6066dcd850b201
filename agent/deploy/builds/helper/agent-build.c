/* agent-build makes the results of spec.build, spec.downloads and spec.image. agentd starts one
 * process for each job; USAGE below has the command lines.
 *
 * Standard output has lines "progress TEXT", and then one of
 *   ready
 *   blocked TEXT    this node is at fault: no network, a full disk. A later try may succeed
 *   failed TEXT     the commit is at fault: a compiler error, a wrong checksum, a limit
 *
 * Standard input has the value of each --secret, with a zero byte after it. With "--logins input",
 * those follow in the same way.
 *
 * With "--peers ask", a job for an image first waits for the descriptor JOB_PEER.
 *
 * SIGTERM or the death of agentd cancels the job. os_results.h describes the folders. */
#include <errno.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_finish.h"
#include "agent/deploy/builds/helper/os_job.h"
#include "agent/deploy/builds/helper/os_recent_images.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/desired/image/word_size.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"
#include "proto/base/quote.h"

#define USAGE                                                                                      \
    "agent-build is started by agentd:\n"                                                          \
    "  build ID --state DIR --run DIR --repository DIR --tree TREE [--path PATH]\n"                \
    "           [--env NAME=VALUE]... [--visible DIR]... [--uses ID]... [LIMIT]...\n"              \
    "           [--app APP] [--cache NAME] [--basis TEXT] [--secret TEXT]... -- COMMAND...\n"      \
    "           in place of the command: --dockerfile PATH [--target STAGE] --program FILE\n"      \
    "           --architecture NAME [--base IMAGE]...\n"                                           \
    "  download ID --state DIR --run DIR --url URL --sha256 HEX --name FILE\n"                     \
    "           [--format file|tar|zip] [LIMIT]...\n"                                              \
    "  pull ID --state DIR --run DIR --image NAME --architecture NAME --program FILE\n"            \
    "           [--secret TEXT] [LIMIT]...\n"                                                      \
    "  ask STATE-DIR PROGRAM ARGUMENT...    becomes PROGRAM, which asks a registry\n"              \
    "  send STATE-DIR PROGRAM ID            becomes PROGRAM, which sends that image\n"             \
    "  prune --state DIR [--max-bytes BYTES] [--keep ID[,ID]...]... [--images ,WORKLOAD=ID...]\n"  \
    "LIMIT: --timeout SECONDS, --memory BYTES, --disk BYTES\n"

#define IO_PRIORITY (3 << 13) /* ioprio_set(2): idle */
#define EXIT_USAGE 2

struct arguments {
    const char *verb;
    struct job_order order;
    struct text keep;
    const char *images;
    uint64_t max_bytes;
};

/* ---- the command line ---- */

static bool parse_number(const char *text, uint64_t *number)
{
    char *end;

    errno = 0;
    *number = strtoull(text, &end, 10);
    return errno == 0 && *end == '\0' && text[0] >= '0' && text[0] <= '9';
}

static bool append(const char **list, size_t max, const char *item)
{
    size_t count = text_list_count(list);

    if (count < max)
        list[count] = item;
    return count < max;
}

static bool set_option(struct arguments *arguments, const char *name, const char *value)
{
    struct job_order *order = &arguments->order;
    const struct {
        const char *name;
        const char **text;
        uint64_t *number;
    } options[] = {
        {"--state", &order->state_dir, NULL},
        {"--run", &order->run_dir, NULL},
        {"--repository", &order->repository, NULL},
        {"--app", &order->app, NULL},
        {"--cache", &order->cache, NULL},
        {"--basis", &order->basis, NULL},
        {"--tree", &order->tree, NULL},
        {"--path", &order->path, NULL},
        {"--url", &order->url, NULL},
        {"--sha256", &order->sha256, NULL},
        {"--name", &order->name, NULL},
        {"--format", &order->format, NULL},
        {"--image", &order->image, NULL},
        {"--architecture", &order->architecture, NULL},
        {"--dockerfile", &order->dockerfile, NULL},
        {"--target", &order->target, NULL},
        {"--program", &order->program, NULL},
        {"--images", &arguments->images, NULL},
        {"--timeout", NULL, &order->timeout_s},
        {"--memory", NULL, &order->memory},
        {"--disk", NULL, &order->disk},
        {"--max-bytes", NULL, &arguments->max_bytes},
    };

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (strcmp(name, options[i].name) != 0)
            continue;
        if (options[i].number != NULL)
            return parse_number(value, options[i].number);
        *options[i].text = value;
        return true;
    }
    if (strcmp(name, "--env") == 0)
        return strchr(value, '=') != NULL && append(order->env, JOB_ENV_MAX, value);
    if (strcmp(name, "--logins") == 0)
        return order->has_logins = true;
    if (strcmp(name, "--peers") == 0)
        return order->asks_peers = fcntl(JOB_PEER, F_SETFD, FD_CLOEXEC) == 0;
    if (strcmp(name, "--base") == 0)
        return append(order->bases, JOB_BASES_MAX, value);
    if (strcmp(name, "--visible") == 0)
        return append(order->visible, JOB_VISIBLE_MAX, value);
    if (strcmp(name, "--secret") == 0)
        return value[0] != '\0' && append(order->secrets, JOB_SECRETS_MAX, value);
    if (strcmp(name, "--uses") == 0)
        return results_id_is_valid(value) && append(order->uses, JOB_USES_MAX, value);
    if (strcmp(name, "--keep") != 0)
        return false;
    text_put(&arguments->keep, ",%s", value);
    return !arguments->keep.failed;
}

static bool is_complete(const struct arguments *arguments)
{
    const struct job_order *order = &arguments->order;

    if (order->state_dir == NULL || order->state_dir[0] != '/')
        return false;
    if (strcmp(arguments->verb, "prune") == 0)
        return true;
    if (order->id == NULL || !results_id_is_valid(order->id) || order->run_dir == NULL ||
        !results_id_is_valid(order->cache) || (order->app != NULL && !name_valid(order->app)))
        return false;
    if (order->image != NULL)
        return strcmp(arguments->verb, "pull") == 0 && order->architecture != NULL &&
               order->program != NULL;
    if (strcmp(arguments->verb, "build") == 0)
        return order->repository != NULL && order->tree != NULL &&
               (order->dockerfile != NULL
                    ? order->program != NULL && order->app != NULL && order->architecture != NULL
                    : order->command != NULL);
    return strcmp(arguments->verb, "download") == 0 && order->url != NULL &&
           order->sha256 != NULL && order->name != NULL && strchr(order->name, '/') == NULL;
}

static bool parse_arguments(int argc, char **argv, struct arguments *arguments)
{
    uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    int i = 2;

    *arguments = (struct arguments){
        .order = {.cache = "default", .timeout_s = JOB_TIMEOUT_DEFAULT_S, .memory = memory / 2},
        .images = "",
        .max_bytes = RESULTS_BYTES_DEFAULT};
    if (argc < 3)
        return false;
    arguments->verb = argv[1];
    if (argv[i][0] != '-')
        arguments->order.id = argv[i++];
    for (; i + 1 < argc && strcmp(argv[i], "--") != 0; i += 2)
        if (!set_option(arguments, argv[i], argv[i + 1]))
            return false;
    if (i + 1 < argc)
        arguments->order.command = (const char *const *)argv + i + 1;
    if (arguments->order.disk == 0)
        arguments->order.disk =
            job_makes_image(&arguments->order) ? IMAGE_BYTES_MAX : JOB_DISK_DEFAULT;
    return i + 1 != argc && is_complete(arguments);
}

static bool read_value(const char **value)
{
    char *text = NULL;
    size_t size = 0;
    ssize_t len = getdelim(&text, &size, '\0', stdin);

    *value = text;
    return len > 0 && text[len - 1] == '\0';
}

static int read_secrets(struct job_order *order, struct err *err)
{
    bool has_all = true;

    for (size_t i = 0; has_all && order->secrets[i] != NULL; i++)
        has_all = read_value(&order->values[i]);
    if (!has_all || (order->has_logins && !read_value(&order->logins)))
        return err_set(err, ERR_IO, "agentd has not sent the secrets of the build");
    return ERR_NONE;
}

/* ---- this process, whose settings the commands inherit ---- */

static void lower_priority(void)
{
    const struct sched_param none = {0};

    (void)sched_setscheduler(0, SCHED_IDLE, &none);
    (void)syscall(SYS_ioprio_set, 1, 0, IO_PRIORITY);
}

/* Locks a byte for @name in the file @fd, which needs no file for each name. */
static bool lock_name(int fd, const char *name)
{
    struct flock range = {
        .l_type = F_WRLCK, .l_start = (off_t)(hash64_string(name) % INT32_MAX), .l_len = 1};

    return fcntl(fd, F_SETLKW, &range) == 0;
}

/* Jobs run side by side, and pruning waits for all of them. A job also waits for one with the same
 * sandbox or result, which an earlier agentd may have left. The locks are held until this process
 * ends. They are not on a folder, because any user could lock that. */
static int take_locks(const struct job_order *order, bool prunes, struct err *err)
{
    char path[PATH_MAX];
    int fd = results_path(order->state_dir, "lock", NULL, path)
                 ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600)
                 : -1;
    bool is_locked = fd >= 0 && flock(fd, prunes ? LOCK_EX : LOCK_SH) == 0;

    if (is_locked && !prunes)
        is_locked = lock_name(fd, job_name_sandbox(order)) && lock_name(fd, order->id);
    return is_locked ? ERR_NONE : err_errno(err, ERR_IO, errno, "lock %s", path);
}

static int make_folders(const char *state_dir, struct err *err)
{
    static const char *const parts[] = {"",       "results", "records",     "logs",
                                        "caches", "jobs",    RESULTS_NOTES, RESULTS_LAYERS};
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        errno = ENAMETOOLONG;
        if (!results_path(state_dir, parts[i], NULL, path) ||
            (mkdir(path, 0755) != 0 && errno != EEXIST))
            return err_errno(err, ERR_IO, errno, "create the folder %s/builds", state_dir);
    }
    return ERR_NONE;
}

static int lock_folder(const struct job_order *order, const char *verb, struct err *err)
{
    int rc = make_folders(order->state_dir, err);

    if (rc == ERR_NONE)
        rc = take_locks(order, strcmp(verb, "prune") == 0, err);
    /* A pruning that had the lock has removed the folder "jobs". */
    return rc == ERR_NONE ? make_folders(order->state_dir, err) : rc;
}

static int catch_signals(struct job *job, struct err *err)
{
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGCHLD);
    job->signals = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (job->signals < 0 || sigprocmask(SIG_BLOCK, &signals, NULL) != 0 ||
        prctl(PR_SET_CHILD_SUBREAPER, 1) != 0)
        return err_errno(err, ERR_IO, errno, "prepare to run a build");
    return ERR_NONE;
}

/* ---- a job ---- */

static bool is_failure(int rc)
{
    return rc == ERR_INVALID || rc == ERR_LIMIT || rc == ERR_TIMEOUT;
}

static int fill_result(struct job *job, struct result_info *info, struct err *err)
{
    const struct job_order *order = job->order;
    uint64_t *bytes = &info->bytes;

    if (job_makes_image(order) && !job->root)
        return err_set(err, ERR_INVALID, "an image needs an agentd that runs as root");
    if (order->asks_peers) {
        int rc = job_receive_image(job, bytes, err);

        if (rc == ERR_NONE)
            snprintf(info->cause, sizeof info->cause, RESULTS_RECEIVED);
        if (rc != ERR_NOTFOUND)
            return rc;
    }
    if (order->dockerfile != NULL)
        return job_build_image(job, bytes, err);
    if (order->image != NULL)
        return job_pull(job, bytes, err);
    return order->command != NULL ? job_build(job, err) : job_download(job, err);
}

static int make_result(struct job *job, struct result_info *info, struct err *err)
{
    uint64_t size;
    int rc = os_folder_remove(job->work, err);

    if (rc == ERR_NONE)
        rc = job_make_folder(job, job->work, err);
    if (rc == ERR_NONE)
        rc = os_folder_space(job->work, &size, &job->usable, err);
    if (rc == ERR_NONE)
        rc = fill_result(job, info, err);
    (void)os_folder_remove(job->work, NULL);
    if (rc == ERR_NONE && !job_makes_image(job->order))
        rc = finish_result(job, &info->bytes, err);
    if (rc == ERR_NONE)
        return rc;
    (void)os_folder_remove(job->result, NULL);
    *info = (struct result_info){0};
    snprintf(info->cause, sizeof info->cause, "%s", err->text);
    return rc;
}

/* The oldest results are removed first, and a download must outlast the builds that use it. */
static void renew_downloads(const struct job_order *order, int64_t finished)
{
    struct result_info info;

    for (const char *const *id = order->uses; *id != NULL; id++)
        if (results_read(order->state_dir, *id, &info) && info.finished <= finished) {
            info.finished = finished + 1;
            (void)results_write(order->state_dir, *id, &info, NULL);
        }
}

static int run_logged(struct job *job, struct err *err)
{
    const struct job_order *order = job->order;
    struct result_info info = {.ready = true};
    char log[PATH_MAX];
    int rc = results_remove(order->state_dir, order->id, err);

    if (rc == ERR_NONE && results_log(order->state_dir, order->id, log))
        rc = build_log_open(&job->log, log, err);
    if (rc != ERR_NONE)
        return rc;
    rc = make_result(job, &info, err);
    info.duration_ms = os_clock_now().ms - job->started.ms;
    info.finished = os_clock_wall_ms() / 1000;
    /* A message that only quotes the log would add nothing to it. */
    if (rc != ERR_NONE && !text_ends_with(err->text, QUOTE_END))
        build_log_note(&job->log, "%s", err->text);
    build_log_close(&job->log);
    if (rc == ERR_NONE) {
        renew_downloads(order, info.finished);
        return results_write(order->state_dir, order->id, &info, err);
    }
    if (rc != ERR_BUSY)
        (void)results_write(order->state_dir, order->id, &info, NULL);
    return rc;
}

/* The name of a 64-bit kernel would mislead the scripts of a 32-bit build. */
static void set_personality(const struct job_order *order)
{
    bool has_32_bits = order->architecture != NULL
                           ? word_size_of(order->architecture) == WORD_SIZE_32
                           : sizeof(void *) == sizeof(uint32_t);

    (void)personality(has_32_bits ? PER_LINUX32 : PER_LINUX);
}

static int run_job(const struct job_order *order, struct err *err)
{
    struct job job = {.order = order,
                      .root = geteuid() == 0,
                      .started = os_clock_now(),
                      .mask.secrets = order->values};
    char user[OS_USERS_NAME_MAX];
    int rc;

    if (results_read(order->state_dir, order->id, NULL))
        return ERR_NONE;
    if (!results_folder(order->state_dir, order->id, job.result) ||
        !results_path(order->state_dir, "jobs", job_name_sandbox(order), job.work) ||
        !results_path(order->state_dir, order->dockerfile != NULL ? RESULTS_LAYERS : "caches",
                      order->cache, job.cache))
        return err_set(err, ERR_IO, "state_dir is too long");
    set_personality(order);
    os_users_name_builder(order->app, order->dockerfile != NULL, user);
    if (order->image != NULL)
        snprintf(user, sizeof user, OS_USERS_PULLER);
    rc = job.root ? os_users_get(order->state_dir, user, &job.uid, err) : ERR_NONE;
    if (rc == ERR_NONE)
        rc = catch_signals(&job, err);
    if (rc == ERR_NONE)
        rc = job_begin_sandbox(&job, err);
    if (rc != ERR_NONE)
        return rc;
    rc = run_logged(&job, err);
    job_end_sandbox(&job);
    return rc;
}

static int prune(const struct arguments *arguments, struct err *err)
{
    const char *state_dir = arguments->order.state_dir;
    struct text recent = {0};
    int rc = recent_images_update(state_dir, arguments->images, &recent, err);

    if (rc == ERR_NONE)
        rc = results_prune(state_dir, arguments->keep.size > 0 ? arguments->keep.data : "",
                           recent.size > 0 ? recent.data : "", arguments->max_bytes, err);
    if (rc == ERR_NONE)
        rc = results_prune_layers(state_dir, arguments->images, err);
    text_free(&recent);
    return rc;
}

/* What a registry sends is not for root to read. Returns only after a failure. */
static int ask_as_builder(const char *state_dir, char **command)
{
    char user[OS_USERS_NAME_MAX];
    uint32_t uid;
    struct err err;
    int rc = ERR_NONE;

    os_users_name_builder(NULL, false, user);
    if (geteuid() == 0) {
        rc = os_users_get(state_dir, user, &uid, &err);
        if (rc == ERR_NONE && (setgroups(0, NULL) != 0 || setgid(uid) != 0 || setuid(uid) != 0))
            rc = err_errno(&err, ERR_IO, errno, "become the user of builds");
    }
    if (rc == ERR_NONE) {
        execv(command[0], command);
        rc = err_errno(&err, ERR_IO, errno, "start %s", command[0]);
    }
    printf(IMAGE_ERROR_PREFIX "%s\n", err.text);
    return rc;
}

/* The lock outlasts this program, and keeps pruning away. Returns only after a failure. */
static int send_image(const char *state_dir, const char *program, const char *id)
{
    char root[PATH_MAX], details[PATH_MAX], shared[PATH_MAX], lock[PATH_MAX];
    int fd = results_path(state_dir, "lock", NULL, lock) ? open(lock, O_RDWR) : -1;

    lower_priority();
    if (fd >= 0 && flock(fd, LOCK_SH) == 0 && results_id_is_valid(id) &&
        results_read(state_dir, id, NULL) && results_folder(state_dir, id, root) &&
        results_path(state_dir, RESULTS_IMAGES, id, details) &&
        results_path(state_dir, RESULTS_SHARED, NULL, shared) &&
        dup2(JOB_PEER, STDOUT_FILENO) >= 0 && close(JOB_PEER) == 0)
        execl(program, program, "send", root, details, shared, (char *)NULL);
    return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    struct arguments arguments;
    struct err err;
    int rc;

    if (argc > 3 && strcmp(argv[1], "ask") == 0)
        return ask_as_builder(argv[2], argv + 3);
    if (argc == 5 && strcmp(argv[1], "send") == 0)
        return send_image(argv[2], argv[3], argv[4]);
    if (!parse_arguments(argc, argv, &arguments)) {
        fputs(USAGE, stderr);
        text_free(&arguments.keep);
        return EXIT_USAGE;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    signal(SIGPIPE, SIG_IGN);
    umask(022);
    lower_priority();
    if (read_secrets(&arguments.order, &err) != ERR_NONE ||
        lock_folder(&arguments.order, arguments.verb, &err) != ERR_NONE)
        rc = err.code;
    else if (strcmp(arguments.verb, "prune") == 0)
        rc = prune(&arguments, &err);
    else
        rc = run_job(&arguments.order, &err);
    if (rc == ERR_NONE)
        job_report("ready", "");
    else
        job_report(is_failure(rc) ? "failed" : "blocked", err.text);
    text_free(&arguments.keep);
    for (size_t i = 0; i < JOB_SECRETS_MAX; i++)
        free((void *)arguments.order.values[i]);
    free((void *)arguments.order.logins);
    return 0;
}
