/* The off-site jobs of agentd: a request of request.c, the stored one, and the scheduled backup. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"
#include "tools/agentctl/data/offsite/request.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/login/access.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/repository/branch/branch.h"

/* This process is root, so it runs only what the user covey may type. */
static int run_words(struct context context, const json_t *words)
{
    const struct command *command = command_named("offsite");
    const struct access_key key = {0};
    struct command_line line;
    const struct access_request access = {.key = &key, .name = "offsite", .line = &line};
    char *argv[LOGIN_WORDS_MAX + 1] = {NULL};
    const char *workload;
    struct err err;
    size_t argc = 0;
    int status;

    for (; argc < LOGIN_WORDS_MAX && json_is_string(json_array_get(words, argc)); argc++)
        argv[argc] = (char *)json_string_value(json_array_get(words, argc));
    context.line = &line;
    if (!command_line_parse(&line, (int)argc, argv) || line.command != command)
        status = usage(JOBS_COMMAND, "does not take that command");
    else if (access_check(&access, &workload, &err) != ERR_NONE)
        status = fail_with(err.code, "only root may run offsite with those arguments: use sudo");
    else
        status = command->run(&context, line.argc, line.argv);
    command_line_free(&line);
    return status;
}

static int resume(struct offsite *offsite, struct err *err)
{
    json_t *stored = NULL;
    int rc = offsite_load(offsite, OFFSITE_REQUEST, &stored, err);

    if (rc == ERR_NONE && stored == NULL) /* its own command has finished it meanwhile */
        return rc;
    if (rc == ERR_NONE && offsite_decode_request(stored).verb == OFFSITE_VERB_RESTORE)
        rc = offsite_resume_restore(offsite, stored, err);
    else if (rc == ERR_NONE)
        rc = recovery_run(offsite, stored, err);
    if (rc != ERR_NONE)
        offsite_note(offsite, "the restore from the off-site backup: %s", err->text);
    json_decref(stored);
    return rc;
}

static int run_request(const struct context *context, enum offsite_verb verb, json_t *request)
{
    struct offsite offsite;
    struct err err;
    int rc = offsite_open_settings(&offsite, context, &err);

    if (rc == ERR_NONE)
        rc = offsite_lock(&offsite, &err);
    if (rc == ERR_NONE && verb == OFFSITE_VERB_ADD)
        rc = offsite_set_up(&offsite, request, &err);
    else if (rc == ERR_NONE && verb == OFFSITE_VERB_RECOVER)
        rc = recovery_run(&offsite, request, &err);
    else if (rc == ERR_NONE && verb == OFFSITE_VERB_RESUME)
        rc = resume(&offsite, &err);
    else if (rc == ERR_NONE)
        rc = err_set(&err, ERR_VERSION, "this Pi does not know that request: upgrade it");
    offsite_close(&offsite);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* Nobody answers a question of restic or ssh, so they must find the end of their input. */
static int redirect_streams(bool has_output, struct err *err)
{
    int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC), rc = ERR_NONE;

    if (nothing < 0 || dup2(nothing, STDIN_FILENO) < 0 ||
        dup2(JOBS_MESSAGES_FD, STDERR_FILENO) < 0 ||
        (has_output && dup2(JOBS_OUTPUT_FD, STDOUT_FILENO) < 0))
        rc = err_errno(err, ERR_IO, errno, "redirect the job's input and output");
    if (nothing >= 0)
        close(nothing);
    return rc;
}

int offsite_work(const struct context *given, const char *id, json_t *request)
{
    struct context context = branch_extend_timeout(given);
    const struct offsite_request order = offsite_decode_request(request);
    int64_t form = order.form;
    struct err err;

    (void)id;
    if (redirect_streams(true, &err) != ERR_NONE || keys_start(&err) != ERR_NONE)
        return fail(&err);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* the next agentd resumes what is stored */
    offsite_allow_oom_kill();
    context.quiet = order.is_quiet;
    context.json = form >= FORM_JSON && form <= FORM_NAME;
    context.form = context.json ? (enum form)form : FORM_TABLE;
    if (order.verb == OFFSITE_VERB_COMMAND)
        return run_words(context, order.words);
    if (order.verb == OFFSITE_VERB_RESTORE_DATA)
        return offsite_serve_restore(&context, request);
    return run_request(&context, order.verb, request);
}

int offsite_backup_work(const struct context *given, const char *id, json_t *order)
{
    char name[] = "offsite", verb[] = "backup", option[] = "--scheduled";
    char *argv[] = {name, verb, option, NULL};
    struct offsite offsite = {.lock = -1};
    struct context context = *given;
    struct command_line line;
    struct err err;
    int rc = redirect_streams(false, &err);

    (void)id;
    (void)order;
    os_hangup_ignore(); /* if agentd is killed, the backup goes on */
    context.line = &line;
    if (!command_line_parse(&line, 3, argv))
        rc = err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = offsite_back_up_and_record(&offsite, &context, false, &err);
    offsite_close(&offsite);
    command_line_free(&line);
    return job_report_end(rc, &err);
}
