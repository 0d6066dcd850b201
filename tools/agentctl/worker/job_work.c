/* agentctl job-work: the process of every job of agentd. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/jobs/work.h"

static job_work *find_kind(const char *name)
{
    static const struct {
        const char *name;
        job_work *work;
    } kinds[] = {{JOBS_POINTS, points_work},
                 {JOBS_OFFSITE, offsite_work},
                 {JOBS_OFFSITE_BACKUP, offsite_backup_work},
                 {JOBS_K3S, k3s_work},
                 {JOBS_PAGE, page_work},
                 {JOBS_IMAGES, images_work},
                 {JOBS_DOCTOR, doctor_work},
                 {JOBS_LOGIN, login_work},
                 {JOBS_OPENINGS, openings_work}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (strcmp(kinds[i].name, name) == 0)
            return kinds[i].work;
    return NULL;
}

static int cmd_job_work(const struct context *given, int argc, char **argv)
{
    job_work *work = argc == 2 ? find_kind(argv[0]) : NULL;
    bool has_files = fcntl(JOBS_OUTPUT_FD, F_SETFD, FD_CLOEXEC) == 0 &&
                     fcntl(JOBS_MESSAGES_FD, F_SETFD, FD_CLOEXEC) == 0;
    json_t *order = work != NULL && has_files ? json_loadfd(JOBS_ORDER_FD, 0, NULL) : NULL;
    struct context context = *given;
    int status;

    if (order == NULL)
        return usage(JOBS_COMMAND, "is run by agentd");
    close(JOBS_ORDER_FD);
    context.quiet = true;
    status = work(&context, argv[1], order);
    json_decref(order);
    return status;
}

const struct command job_work_command = {
    .name = JOBS_COMMAND,
    .arguments = "KIND ID",
    .summary = "carry out a job of agentd",
    .help = "For internal use: agentd passes the order.\n",
    .hidden = true,
    .run = cmd_job_work,
};
