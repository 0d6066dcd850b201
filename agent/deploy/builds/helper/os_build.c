/* A build: the owner's command runs in a copy of the source folder, which becomes the result. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_finish.h"
#include "agent/deploy/builds/helper/os_job.h"
#include "agent/deploy/builds/helper/os_reuse.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/quote.h"

#define NOT_FOUND_STATUS 127 /* of a shell */

int job_copy_sources(struct job *job, const char *folder, struct err *err)
{
    const struct job_order *order = job->order;
    char archive[PATH_MAX];
    /* With --worktree-attributes, the export-ignore of a .gitattributes leaves out no file. Without
     * the umask, a Dockerfile would copy files that their group can write to. */
    const char *const git[] = {"git",
                               "-c",
                               "tar.umask=022",
                               "--git-dir",
                               order->repository,
                               "archive",
                               "--worktree-attributes",
                               "--format=tar",
                               "--end-of-options",
                               order->tree,
                               NULL};
    const char *const tar[] = {"tar", "--extract", "--file", archive, NULL};
    const struct job_command unpack = {.argv = tar, .folder = folder};
    int rc = os_path_format(archive, err, "%s/sources.tar", job->work);

    if (rc == ERR_NONE)
        rc = job_make_folder(job, folder, err);
    if (rc == ERR_NONE)
        rc = job_run_git(job, git, archive, "read the sources from the repository", err);
    if (rc == ERR_NONE)
        rc = job_run_tool(job, &unpack, ERR_IO, "copy the sources", err);
    (void)unlink(archive);
    return rc;
}

/* Compilers do not sync their caches, so a power cut can leave empty files there that would break
 * every later build. The file @mark exists while the cache has unsynced changes, and names the boot
 * in which they were made. */
static int open_cache(const struct job *job, const char *mark, struct err *err)
{
    char boot[OS_BOOT_ID_TEXT];
    char marked[OS_BOOT_ID_TEXT + 1];
    int rc = os_clock_boot_id(boot, err);

    if (rc == ERR_NONE && os_file_read_into(AT_FDCWD, mark, 0, marked, sizeof marked) >= 0 &&
        strcmp(marked, boot) != 0)
        rc = os_folder_remove(job->cache, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, mark, boot, strlen(boot), 0644, OS_DURABLE, err);
    if (rc == ERR_NONE)
        rc = job_make_folder(job, job->cache, err);
    if (rc == ERR_NONE) /* results_prune removes the one that was unused for the longest time */
        (void)utimensat(AT_FDCWD, job->cache, NULL, AT_SYMLINK_NOFOLLOW);
    return rc;
}

/* A script is not shown, because its messages would look as if the build had printed them. */
static void note_command(struct job *job)
{
    struct text line = {0};

    for (const char *const *word = job->order->command; word != NULL && *word != NULL; word++)
        text_put(&line, "%s%s", word == job->order->command ? "" : " ", *word);
    if (!line.failed && line.data != NULL && strcmp(line.data, "true") != 0 &&
        strchr(line.data, '\n') == strrchr(line.data, '\n'))
        build_log_note(&job->log, "%s", line.data);
    text_free(&line);
}

/* Returns @variable with the values of its secrets, or NULL without memory. */
static char *fill_secrets(const struct job_order *order, const char *variable)
{
    struct text filled = {0};

    for (const char *at = variable; *at != '\0';) {
        size_t i = 0;

        while (order->secrets[i] != NULL &&
               strncmp(at, order->secrets[i], strlen(order->secrets[i])) != 0)
            i++;
        if (order->secrets[i] != NULL)
            text_put(&filled, "%s", order->values[i]);
        else
            (void)text_append(&filled, at, 1);
        at += order->secrets[i] != NULL ? strlen(order->secrets[i]) : 1;
    }
    return text_take(&filled);
}

/* ERR_NONE: the build has failed for another reason. */
static int explain_kill(const struct job *job, int status, struct err *err)
{
    int number = status - JOB_SIGNAL_STATUS;
    const char *name = number > 0 ? sigabbrev_np(number) : NULL;

    if (job->cause.lacks_memory)
        return err_set(err, ERR_LIMIT,
                       "it ran out of memory. It has a limit of %" PRIu64 " MiB of memory: raise "
                       "build.memory, or set BUILD_JOBS=1 in build.env",
                       job->order->memory >> 20);
    if (number == SIGKILL)
        return err_set(err, ERR_INVALID,
                       "it was killed by SIGKILL. The kernel sends that when the whole Pi is out "
                       "of memory: see sudo dmesg");
    /* Git exits with 129 for wrong usage. */
    if (name != NULL && number != SIGHUP)
        return err_set(err, ERR_INVALID, "it was killed by SIG%s (%s)", name, strsignal(number));
    return ERR_NONE;
}

static int run_command(struct job *job, const struct job_command *command, struct err *err)
{
    const char *program = command->argv[0];
    char quote[sizeof job->cause.best + 2 * QUOTE_MARK_LEN];
    int status = 0;
    int rc;

    note_command(job);
    rc = job_run(job, command, &status, err);
    if (rc == ERR_NOTFOUND && strchr(program, '/') == NULL)
        return err_set(err, ERR_INVALID,
                       "%s is not installed: add its Debian package to build.packages", program);
    if (rc == ERR_NOTFOUND || (rc == ERR_DENIED && strchr(program, '/') != NULL))
        return err->code = ERR_INVALID;
    if (rc != ERR_NONE || status == 0)
        return rc;
    rc = explain_kill(job, status, err);
    if (rc != ERR_NONE)
        return rc;
    if (job->cause.network != NULL)
        return err_set(err, ERR_UNREACHABLE,
                       "a server is unreachable (%s); check the internet "
                       "connection",
                       job->cause.network);
    if (job->cause.best[0] == '\0')
        return err_set(err, ERR_INVALID, "%s exited with code %d and printed nothing", program,
                       status);
    quote_format(quote, sizeof quote, job->cause.best);
    return err_set(err, ERR_INVALID, "%s%s", quote,
                   status == NOT_FOUND_STATUS ? " (is its package in build.packages?)" : "");
}

static int run_with_secrets(struct job *job, const char *const *argv, const char *folder,
                            const char *variable, struct err *err)
{
    char *env[JOB_ENV_MAX + 2] = {NULL};
    const struct job_command command = {
        .argv = argv, .folder = folder, .env = (const char *const *)env, .is_build = true};
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && job->order->env[i] != NULL; i++) {
        env[i] = fill_secrets(job->order, job->order->env[i]);
        if (env[i] == NULL)
            rc = err_set(err, ERR_NOMEM, "start the build: %s", err_text(ERR_NOMEM));
    }
    if (rc == ERR_NONE && variable != NULL &&
        (env[text_list_count(command.env)] = strdup(variable)) == NULL)
        rc = err_set(err, ERR_NOMEM, "start the build: %s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = run_command(job, &command, err);
    for (size_t i = 0; env[i] != NULL; i++)
        free(env[i]);
    return rc;
}

int job_run_build(struct job *job, const char *const *argv, const char *folder,
                  const char *variable, struct err *err)
{
    char mark[PATH_MAX];
    int rc = os_path_format(mark, err, "%s.in-use", job->cache);

    if (rc == ERR_NONE)
        rc = open_cache(job, mark, err);
    if (rc != ERR_NONE)
        return rc;
    job_report("progress", "building");
    rc = run_with_secrets(job, argv, folder, variable, err);
    if (rc != ERR_BUSY && os_folder_sync(job->cache, NULL) == ERR_NONE)
        (void)unlink(mark);
    return rc;
}

/* Makes the folders as they are before a command: the sources, and what @reuse has found. */
static int prepare_folders(struct job *job, const struct reuse *reuse, struct err *err)
{
    int rc = os_folder_remove(job->result, err);

    job->reused = reuse->folder[0] != '\0' ? reuse->folder : NULL;
    if (rc == ERR_NONE)
        rc = os_folder_remove(job->work, err);
    if (rc == ERR_NONE)
        rc = job_make_folder(job, job->work, err);
    if (rc == ERR_NONE)
        rc = job_copy_sources(job, job->result, err);
    if (rc == ERR_NONE)
        rc = finish_programs(job, job->result, true, err);
    return rc == ERR_NONE && job->reused != NULL ? reuse_fill(job, reuse, err) : rc;
}

/* Nobody can list all tools that write into their own package, such as generators of clients. */
static int run_with_reuse(struct job *job, struct reuse *reuse, struct err *err)
{
    int rc;

    if (job->reused != NULL)
        build_log_note(&job->log, "no dependency has changed, so none is installed");
    rc = job_run_build(job, job->order->command, job->result, NULL, err);
    if (rc == ERR_INVALID && job->reused != NULL && !reuse->copies_all && job->cause.was_denied) {
        build_log_note(&job->log, "the build may write to its dependencies, so it starts again "
                                  "with a copy of them");
        reuse->copies_all = true;
        rc = prepare_folders(job, reuse, err);
        if (rc == ERR_NONE)
            rc = job_run_build(job, job->order->command, job->result, NULL, err);
    }
    if (rc == ERR_NONE)
        reuse_remember(job, reuse);
    return rc;
}

int job_build(struct job *job, struct err *err)
{
    struct reuse reuse = {0};
    int rc = reuse_find(job, &reuse, err);

    if (rc == ERR_NONE)
        rc = prepare_folders(job, &reuse, err);
    if (rc == ERR_NONE)
        rc = run_with_reuse(job, &reuse, err);
    job->reused = NULL;
    reuse_free(&reuse);
    return rc;
}
