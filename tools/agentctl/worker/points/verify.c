/* Tests whether the dumps of a new point load. Nothing but data backup --with-db waits for that. */
#include <stdio.h>
#include <unistd.h>

#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/points/job.h"

#define DOES_NOT_LOAD 65 /* a status of the script's verb "try" */
#define PUSH_POLL_MS 1000
#define PUSH_WAIT_MS 600000

static enum wait_state check_push(struct wait *wait, struct err *err)
{
    struct answer_releases releases;
    bool is_pushing;

    (void)survey_read_releases(wait->context, wait->subject, NULL, &releases, err);
    is_pushing = answer_has_open_push(&releases);
    answer_free_releases(&releases);
    return is_pushing ? WAIT_PENDING : WAIT_DONE;
}

/* The test would slow down the release step and the start, for which clients may wait. */
static void await_push(const struct job *job)
{
    struct wait wait = {job->context, (void *)job->app, wait_deadline(PUSH_WAIT_MS), PUSH_POLL_MS,
                        .pauses_first = true};

    (void)wait_until(&wait, check_push, NULL);
}

/* The status follows the server's own dump, and so also learns when the database is corrected. */
static void tell_status(const struct job *job, const struct part *part)
{
    const struct listing_entry *newest = part->item.copies;
    struct err ignored; /* the job's own error becomes an event */

    if (newest == NULL || !newest->verification.is_partial)
        (void)make_copy(job, part, &ignored);
}

static int try_dump(const struct job *job, const char *id, const struct part *part, struct err *err)
{
    const struct db_script script = {.verb = "try"};
    int status, rc;

    job_say("Testing whether the dump of %s loads", part->name);
    rc = job_run_on_dump(job, part, script, POINTS_NEW, false, &status, err);
    if (status == DOES_NOT_LOAD) {
        tell_status(job, part);
        err->code = ERR_DEGRADED;
        return err_wrap(err,
                        "the database of %s in the point %s does not load. Correct it with db "
                        "open, and make another point. The cause",
                        job->app, id);
    }
    if (rc == ERR_NONE)
        job_say("It loads.");
    else if (status == SCRIPT_LACKS_VERB)
        job_say("That test needs: agentctl add %s --update", part->name);
    else
        job_say("It could not be tested: %s", err->text);
    return ERR_NONE;
}

int verify_point(const struct job *job, const char *id, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    int rc = ERR_NONE;

    job_print_result(job);
    dprintf(STDOUT_FILENO, POINTS_TESTING "\n");
    if (job->task.type == JOB_PUSH)
        await_push(job);
    for (size_t i = 0; i < timeline->part_count && rc == ERR_NONE; i++) {
        const struct part *part = &timeline->parts[i];
        const struct desired_workload *server;

        if (part_is_folder(part) || part->link.has_own_server)
            continue;
        server = desired_workload(job->survey.desired, part->link.server);
        if (server != NULL && server->backup.verify_schedule != NULL)
            rc = try_dump(job, id, part, err);
    }
    return rc;
}
