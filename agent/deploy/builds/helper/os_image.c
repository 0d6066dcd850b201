/* A pull, or the build of a Dockerfile. agent-image does it in the sandbox, as the root of an id
 * block. The files keep the owners that they get there, and each app's overlay maps them to its own
 * block. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_finish.h"
#include "agent/deploy/builds/helper/os_job.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

/* Turns the exit status of agent-image into the code that says who is at fault (os_job.h). */
static int judge_status(int status)
{
    if (status == ERR_INVALID || status == ERR_NOTFOUND || status == ERR_AUTH)
        return ERR_INVALID;
    return status == ERR_NOSPACE ? ERR_NOSPACE : ERR_UNREACHABLE;
}

static int run_pull(struct job *job, struct err *err)
{
    const struct job_order *order = job->order;
    const char *const argv[] = {order->program, "pull", order->image, order->architecture, NULL};
    struct text login = {0};
    const char *env[] = {NULL, NULL}, *cause;
    const struct job_command command = {.argv = argv, .folder = job->work, .env = env};
    int status = 0, rc;

    if (order->values[0] != NULL)
        text_put(&login, IMAGE_LOGIN_VARIABLE "=%s", order->values[0]);
    env[0] = login.data;
    rc = job_run(job, &command, &status, err);
    text_free(&login);
    if (rc != ERR_NONE || status == 0)
        return rc;
    cause = job->cause.best;
    if (text_starts_with(cause, IMAGE_ERROR_PREFIX))
        cause += strlen(IMAGE_ERROR_PREFIX);
    return err_set(err, judge_status(status), "%s",
                   cause[0] != '\0' ? cause : "the pull has failed");
}

static int keep_detail(const char *made, const char *folder, const char *name, struct err *err)
{
    char path[PATH_MAX];
    struct text content = {0};
    int rc = os_path_format(path, err, "%s/%s", made, name);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, IMAGE_CONFIG_MAX, &content, err);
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

/* Moves what agent-image has left in the folder @made to the result. */
static int keep_image(const struct job *job, const char *made, uint64_t *bytes, struct err *err)
{
    char details[PATH_MAX];
    int rc;

    if (!results_path(job->order->state_dir, RESULTS_IMAGES, job->order->id, details))
        return err_set(err, ERR_IO, "state_dir is too long");
    rc = os_folder_make(details, 0755, 0755, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_CONFIG, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_VOLUMES, err);
    if (rc == ERR_NONE)
        rc = keep_detail(made, details, IMAGE_USERS, err);
    if (rc == ERR_NONE)
        rc = keep_files(job, made, err);
    if (rc != ERR_NONE)
        return rc;
    *bytes = os_folder_bytes(job->result, SIZE_MAX);
    return os_folder_sync(job->result, err);
}

int job_pull(struct job *job, uint64_t *bytes, struct err *err)
{
    int rc;

    build_log_note(&job->log, "pulling %s", job->order->image);
    rc = run_pull(job, err);
    return rc == ERR_NONE ? keep_image(job, job->work, bytes, err) : rc;
}

/* The image's files are hard links to those of buildah's layers, so they are made in the cache. */
int job_build_image(struct job *job, uint64_t *bytes, struct err *err)
{
    const struct job_order *order = job->order;
    const char *const argv[] = {order->program,      "build",
                                order->dockerfile,   order->target != NULL ? order->target : "",
                                order->architecture, NULL};
    char context[PATH_MAX];
    int rc = os_path_format(context, err, "%s/" IMAGE_CONTEXT, job->work);

    if (rc == ERR_NONE)
        rc = job_copy_sources(job, context, err);
    if (rc == ERR_NONE)
        rc = finish_programs(job, context, true, err);
    if (rc == ERR_NONE)
        rc = job_run_build(job, argv, job->work, err);
    return rc == ERR_NONE ? keep_image(job, job->cache, bytes, err) : rc;
}
