/* The process of a job, its folder, and the dumps in there. */
#include "tools/agentctl/worker/points/job.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_tree.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/shorten.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/repository/branch/branch.h"

#define DUMP_PATH "%s/%s.dump"
#define NO_PATH ".covey-nothing" /* which no folder is expected to have */
#define LINE_MAX_BYTES 1024

void job_say(const char *format, ...)
{
    char line[LINE_MAX_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    dprintf(JOBS_OUTPUT_FD, "%s\n", harmless(line));
}

void job_announce(const struct job *job, const char *format, ...)
{
    char line[LINE_MAX_BYTES];
    va_list args;

    va_start(args, format);
    shorten_vformat(line, sizeof line, format, args);
    va_end(args);
    json_object_set_new(job->result, "message", json_string(line));
    job_say("%s", line);
}

void job_print_result(const struct job *job)
{
    job_report_result(json_incref(job->result));
}

int job_refresh(struct job *job, struct err *err)
{
    return survey_read(job->context, job->app, &job->survey, err);
}

int job_clear(struct err *err)
{
    static const char *const names[] = {JOB_JOURNAL, JOB_SCRATCH, JOB_LOAD, POINTS_NEW};
    int rc = ERR_NONE;

    for (size_t i = 0; i < sizeof names / sizeof names[0] && rc == ERR_NONE; i++)
        rc = os_folder_remove(names[i], err);
    if (rc == ERR_NONE && (mkdir(JOB_LOAD, 0700) != 0 || mkdir(POINTS_NEW, 0700) != 0))
        rc = err_errno(err, ERR_IO, errno, "make a folder for the restore point");
    return rc;
}

int job_write_json(const char *path, json_t *json, struct err *err)
{
    char *text = json_dumps(json, JSON_COMPACT);
    int rc = text != NULL
                 ? os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err)
                 : err_set(err, ERR_LIMIT, "the restore point cannot be described");

    json_decref(json);
    free(text);
    return rc;
}

/* ---- dumps ---- */

int job_run_on_dump(const struct job *job, const struct part *part, struct db_script script,
                    const char *folder, bool writes, int *status, struct err *err)
{
    char path[PATH_MAX];
    int fd, rc = os_path_format(path, err, "%s/" POINTS_AREA "/%s/" DUMP_PATH, job->state_dir,
                                job->app, folder, part->name);

    *status = EXIT_FAILURE;
    if (rc != ERR_NONE)
        return rc;
    fd = open(path, O_CLOEXEC | (writes ? O_WRONLY | O_CREAT | O_TRUNC : O_RDONLY), 0600);
    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "open the file of the dump on %s", job->node);
    script.file = path;
    script.input = writes ? -1 : fd;
    script.output = writes ? fd : -1;
    rc = points_run_script(job->context, part, &script, status, err);
    if (fchown(fd, geteuid(), getegid()) != 0 && rc == ERR_NONE) /* a command owns its streams */
        rc = err_errno(err, ERR_IO, errno, "take the file of the dump back");
    close(fd);
    return rc;
}

int job_dump(const struct job *job, const struct part *part, int64_t at_ms, const char *folder,
             struct err *err)
{
    char option[] = "--at", time[32];
    char *const arguments[] = {option, time, NULL};
    const struct db_script script = {.verb = "export", .arguments = at_ms != 0 ? arguments : NULL};
    int status;

    snprintf(time, sizeof time, "%" PRId64 ".%03d", at_ms / 1000, (int)(at_ms % 1000));
    return job_run_on_dump(job, part, script, folder, true, &status, err);
}

int job_take_dump(const char *top, const char *path, const struct part *part, const char *folder,
                  struct err *err)
{
    char from[PATH_MAX], to[PATH_MAX];
    struct stat info;

    if (!os_tree_stat(top, path, &info) || !S_ISREG(info.st_mode))
        return err_set(err, ERR_NOTFOUND, "that dump of %s has nothing of %s", part->link.server,
                       part->link.app);
    if (os_path_format(from, err, "%s/%s", top, path) != ERR_NONE ||
        os_path_format(to, err, DUMP_PATH, folder, part->name) != ERR_NONE)
        return ERR_LIMIT;
    return rename(from, to) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "rename %s", from);
}

int job_load(const struct job *job, const struct part *part, const char *folder, bool *is_unchanged,
             struct err *err)
{
    char yes[] = "--yes";
    char *const consent[] = {yes, NULL};
    struct db_script script = {.verb = "replace"};
    int status, rc = job_run_on_dump(job, part, script, folder, false, &status, err);

    if (status == SCRIPT_LACKS_VERB) {
        job_say("%s has the scripts of Covey 0.5, so this also replaces the database that the last "
                "import has kept.",
                part->link.server);
        script.verb = "import";
        script.arguments = consent;
        rc = job_run_on_dump(job, part, script, folder, false, &status, err);
    }
    *is_unchanged = status == EXIT_FAILURE || rc == ERR_DENIED;
    return rc;
}

int job_export(const struct job *job, const struct listing_entry *entry, const char *only,
               struct err *err)
{
    /* Under the server's name, the restores of two apps would refuse each other. */
    const struct listing_item name = listing_new_item(job->survey.stored_name);
    int rc = os_folder_remove(JOB_SCRATCH, err);

    return rc == ERR_NONE ? data_export_folder(job->context, &name, entry, only, JOB_SCRATCH, err)
                          : rc;
}

/* The sender of an export compares the whole copy with its checksum, whichever path it sends. */
int job_check_source(const struct job *job, const struct listing_entry *source, struct err *err)
{
    int rc = copy_source_is_copy(source->path) ? job_export(job, source, NO_PATH, err) : ERR_NONE;

    if (rc == ERR_CORRUPT)
        return err_set(err, rc,
                       "the copy %s on %s is damaged. For the others: agentctl data list %s",
                       strrchr(source->path, '/') + 1, source->node, source->name);
    return rc;
}

/* ---- the process ---- */

static int run_type(struct job *job, struct err *err)
{
    enum job_type type = job->task.type;
    int rc;

    if (type == JOB_RESUME)
        return restore_job_resume(job, err);
    rc = job_clear(err);
    if (rc == ERR_NONE)
        rc = job_refresh(job, err);
    if (rc != ERR_NONE)
        return rc;
    if (type == JOB_RESTORE)
        return restore_job_begin(job, err);
    if (type == JOB_ROLL_BACK)
        return restore_job_roll_back(job, err);
    if (type == JOB_KEEP)
        rc = keep_job_run(job, err);
    else
        rc = type == JOB_FETCH ? make_from_snapshot(job, err) : make_point(job, err);
    (void)job_clear(NULL); /* else the next job does */
    return rc;
}

static int run_in_folder(struct job *job, json_t *order, const json_t *status, struct err *err)
{
    const struct answer_self self = answer_read_self(status);
    char folder[PATH_MAX];
    int lock = -1, rc;

    if (job_task_decode(order, &job->task, err) != ERR_NONE)
        return err->code;
    job->app = job->task.app;
    job->node = self.name;
    job->node_id = self.id;
    job->state_dir = self.state_dir;
    if (job->app == NULL || !name_valid(job->app) || job->state_dir[0] != '/')
        return err_set(err, ERR_USAGE, "only the agent runs this job");
    if (job->task.restore.is_alone) /* this card may have failed */
        return restore_job_begin(job, err);
    rc = os_path_format(folder, err, "%s/" POINTS_AREA "/%s", job->state_dir, job->app);
    if (rc == ERR_NONE)
        rc = os_folder_make(folder, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = os_folder_lock(folder, &lock, err);
    if (rc != ERR_NONE)
        return rc;
    rc = fchdir(lock) == 0 ? run_type(job, err) : err_errno(err, ERR_IO, errno, "enter %s", folder);
    close(lock);
    return rc;
}

int points_work(const struct context *context, const char *id, json_t *order)
{
    const struct context patient = branch_extend_timeout(context);
    json_t *status;
    struct job job = {&patient, id, .result = json_object()};
    struct err err;
    int rc;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* the next agentd resumes the work */
    status = client_get(&patient, "/v1/status", &err);
    rc = status != NULL ? run_in_folder(&job, order, status, &err) : err.code;
    if (rc == ERR_NONE)
        job_print_result(&job);
    survey_free(&job.survey);
    json_decref(job.result);
    json_decref(status);
    return job_report_end(rc, &err);
}
