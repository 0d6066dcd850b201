/* A pull, an image from another Pi, or a Dockerfile's build. agent-layers does it in the sandbox,
 * as the root of an id block. The files keep the owners that they get there, and each app's overlay
 * maps them to its own block. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_finish.h"
#include "agent/deploy/builds/helper/os_image_layers.h"
#include "agent/deploy/builds/helper/os_job.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define MAKING ".image-"   /* among the layers, before the id of an image that is being made */
#define DOCKERFILE_WORDS 5 /* of a build's command, before its base images */

/* Turns the exit status of agent-layers into the code that says who is at fault (os_job.h). */
static int judge_status(int status)
{
    if (status == ERR_INVALID || status == ERR_NOTFOUND || status == ERR_AUTH)
        return ERR_INVALID;
    return status == ERR_NOSPACE ? ERR_NOSPACE : ERR_UNREACHABLE;
}

static void put_before_lines(const char *prefix, struct text *content)
{
    struct text changed = {0};
    char line[STACK_NAME_MAX];

    for (const char *rest = content->data; text_next_line(&rest, line, sizeof line);)
        text_put(&changed, "%s.%s\n", prefix, line);
    text_free(content);
    *content = changed;
}

/* Each of its lines gets @prefix and a dot, unless that is NULL. */
static int keep_detail(const char *made, const char *folder, const char *name, const char *prefix,
                       struct err *err)
{
    char path[PATH_MAX];
    struct text content = {0};
    int rc = os_path_format(path, err, "%s/%s", made, name);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, IMAGE_CONFIG_MAX, &content, err);
    if (rc == ERR_NONE && prefix != NULL)
        put_before_lines(prefix, &content);
    if (content.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/%s", folder, name);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, content.data, content.size, 0644, OS_VOLATILE, err);
    text_free(&content);
    return rc;
}

/* Its top is closed, because the image may be private, and may have folders that all can write to.
 * An overlay reads it with root's rights. */
static int keep_files(const struct job *job, const char *made, struct err *err)
{
    char path[PATH_MAX];
    struct stat top;
    int rc = os_path_format(path, err, "%s/" IMAGE_ROOTFS, made);

    if (rc != ERR_NONE)
        return rc;
    if (os_lstat(path, &top) != 0 || !S_ISDIR(top.st_mode) || chmod(path, 0700) != 0 ||
        chown(path, job->uid, job->uid) != 0 || rename(path, job->result) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", job->result);
    return ERR_NONE;
}

/* The folder is closed to all but the user of pulls, to whom the next pull gives it. */
static int take_built_layers(const struct job *job, struct err *err)
{
    char shared[PATH_MAX];
    int rc;

    if (!results_path(job->order->state_dir, RESULTS_SHARED, NULL, shared))
        return err_set(err, ERR_IO, "state_dir is too long");
    rc = os_folder_make(shared, 0700, 0755, err);
    return rc == ERR_NONE ? image_layers_take_built(job, shared, err) : rc;
}

/* Moves what agent-layers has left in the folder @made to the result. A build could forge
 * the ids of its layers, so their names begin with that of its @cache; a pull has NULL. */
static int keep_image(const struct job *job, const char *made, const char *cache, uint64_t *bytes,
                      struct err *err)
{
    char details[PATH_MAX];
    int rc;

    if (!results_path(job->order->state_dir, RESULTS_IMAGES, job->order->id, details))
        return err_set(err, ERR_IO, "state_dir is too long");
    rc = os_folder_make(details, 0755, 0755, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_CONFIG, NULL, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_VOLUMES, NULL, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_USERS, NULL, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, STACK_LIST, cache, err);
    if (rc == ERR_NONE)
        rc = keep_files(job, made, err);
    if (rc == ERR_NONE && cache != NULL)
        rc = take_built_layers(job, err);
    if (rc == ERR_NONE)
        rc = image_layers_finish(job, bytes, err);
    return rc == ERR_NONE ? os_folder_sync(job->result, err) : rc;
}

/* ---- images of shared layers ---- */

static int run_program(struct job *job, const struct job_command *command, struct err *err)
{
    int status = 0, rc = job_run(job, command, &status, err);
    const char *cause = job->cause.best;

    if (rc != ERR_NONE || status == 0)
        return rc;
    if (text_starts_with(cause, IMAGE_ERROR_PREFIX))
        cause += strlen(IMAGE_ERROR_PREFIX);
    return err_set(err, judge_status(status), "%s",
                   cause[0] != '\0' ? cause : "the pull has failed");
}

/* Runs @command among the layers, and keeps what it leaves in its folder @name. */
static int make_of_layers(struct job *job, struct job_command command, const char *name,
                          uint64_t *bytes, struct err *err)
{
    char shared[PATH_MAX], made[PATH_MAX];
    int rc;

    if (!results_path(job->order->state_dir, RESULTS_SHARED, NULL, shared) ||
        !results_path(job->order->state_dir, RESULTS_SHARED, name, made))
        return err_set(err, ERR_IO, "state_dir is too long");
    command.folder = shared;
    rc = job_make_folder(job, shared, err);
    if (rc == ERR_NONE)
        rc = os_folder_remove(made, err);
    if (rc == ERR_NONE)
        rc = job_make_folder(job, made, err);
    if (rc == ERR_NONE)
        rc = run_program(job, &command, err);
    if (rc == ERR_NONE)
        rc = keep_image(job, made, NULL, bytes, err);
    (void)os_folder_remove(made, NULL);
    return rc;
}

int job_pull(struct job *job, uint64_t *bytes, struct err *err)
{
    const struct job_order *order = job->order;
    char name[sizeof MAKING + RESULTS_ID_MAX];
    const char *const argv[] = {order->program,      "pull", order->image,
                                order->architecture, name,   NULL};
    const char *env[] = {NULL, NULL};
    struct text login = {0};
    int rc;

    snprintf(name, sizeof name, MAKING "%s", order->id);
    if (order->values[0] != NULL || order->logins != NULL)
        text_put(&login, IMAGE_LOGIN_VARIABLE "=%s",
                 order->values[0] != NULL ? order->values[0] : order->logins);
    env[0] = login.data;
    job_report("progress", "downloading");
    build_log_note(&job->log, "pulling %s", order->image);
    rc = make_of_layers(job, (struct job_command){argv, .env = env}, name, bytes, err);
    text_free(&login);
    return rc;
}

/* agentd keeps the socket open while another Pi is making the image, which is no time of this job.
 * Errors: ERR_NOTFOUND, ERR_BUSY. */
static int await_peer(struct job *job, struct err *err)
{
    struct pollfd events[] = {{.fd = JOB_PEER, .events = POLLIN},
                              {.fd = job->signals, .events = POLLIN}};
    struct signalfd_siginfo info;
    char first;

    while (events[0].revents == 0) {
        (void)poll(events, 2, -1);
        while (read(job->signals, &info, sizeof info) == sizeof info)
            if (info.ssi_signo != SIGCHLD)
                return err_set(err, ERR_BUSY, "it was cancelled");
    }
    job->started = os_clock_now();
    return recv(JOB_PEER, &first, 1, MSG_PEEK) == 1 ? ERR_NONE : ERR_NOTFOUND;
}

/* The shared layers belong to the user of pulls, also those of an image that was built. */
static int receive_as_puller(struct job *job, uint64_t *bytes, struct err *err)
{
    char name[sizeof MAKING + RESULTS_ID_MAX];
    const char *const argv[] = {job->order->program, "receive", name, NULL};
    uid_t own = job->uid;
    int rc = os_users_get(job->order->state_dir, OS_USERS_PULLER, &job->uid, err);

    snprintf(name, sizeof name, MAKING "%s", job->order->id);
    if (rc == ERR_NONE)
        rc = job_make_folder(job, job->work, err);
    if (rc == ERR_NONE)
        rc = make_of_layers(job, (struct job_command){argv, .speaks_to_peer = true}, name, bytes,
                            err);
    job->uid = own;
    return rc;
}

int job_receive_image(struct job *job, uint64_t *bytes, struct err *err)
{
    int rc = await_peer(job, err);

    if (rc == ERR_NONE) {
        build_log_note(&job->log, "another Pi has this image, and sends what this one lacks");
        rc = receive_as_puller(job, bytes, err);
    }
    close(JOB_PEER);
    if (rc == ERR_NONE || rc == ERR_NOTFOUND || rc == ERR_BUSY || rc == ERR_NOSPACE)
        return rc;
    build_log_note(&job->log, "it has not arrived, so this Pi makes it");
    job->started = os_clock_now();
    rc = os_folder_remove(job->result, err);
    if (rc == ERR_NONE)
        rc = os_folder_remove(job->work, err);
    if (rc == ERR_NONE)
        rc = job_make_folder(job, job->work, err);
    return rc == ERR_NONE ? ERR_NOTFOUND : rc;
}

/* ---- built images ---- */

/* @variable is as for job_run_build. */
static int run_dockerfile(struct job *job, const char *verb, const char *variable, struct err *err)
{
    const struct job_order *order = job->order;
    const char *argv[DOCKERFILE_WORDS + JOB_BASES_MAX + 1] = {
        order->program, verb, order->dockerfile, order->target != NULL ? order->target : "",
        order->architecture};

    memcpy((void *)(argv + DOCKERFILE_WORDS), (const void *)order->bases, sizeof order->bases);
    return job_run_build(job, argv, job->work, variable, err);
}

/* A RUN can read the memory and the files of the processes that have started it. So the logins go
 * to a command of their own, whose sandbox is gone by then. */
static int pull_bases(struct job *job, struct err *err)
{
    const struct job_order *order = job->order;
    struct text logins = {0};
    int rc;

    text_put(&logins, IMAGE_LOGINS_VARIABLE "=%s", order->logins);
    rc = logins.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                       : run_dockerfile(job, "bases", logins.data, err);
    text_free(&logins);
    return rc;
}

int job_build_image(struct job *job, uint64_t *bytes, struct err *err)
{
    const struct job_order *order = job->order;
    char context[PATH_MAX];
    int rc = os_path_format(context, err, "%s/" IMAGE_CONTEXT, job->work);

    if (rc == ERR_NONE)
        rc = job_copy_sources(job, context, err);
    if (rc == ERR_NONE)
        rc = finish_programs(job, context, true, err);
    if (rc == ERR_NONE && order->logins != NULL)
        rc = pull_bases(job, err);
    if (rc == ERR_NONE)
        rc = run_dockerfile(job, "build", NULL, err);
    return rc == ERR_NONE ? keep_image(job, job->cache, order->cache, bytes, err) : rc;
}
