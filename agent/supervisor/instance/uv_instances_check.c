/* Runs the hook preReload beside a process, on a copy of the files that it is to get. The copy is a
 * hidden folder among the process's own files, so that its sandbox shows it. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/runtime/uv_job.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/instance/uv_instances_quote.h"
#include "agent/supervisor/process/os_files.h"

#define OUTPUT_MAX 2048 /* bytes of the hook's output that are read */
#define CONFIG_DIR "CONFIG_DIR="

struct check {
    struct uv_instances *instances;
    struct check *next;
    char process[INSTANCE_MAX];
    char copy[INSTANCE_MAX + 24]; /* the folder, as os_files.h names it */
    uint32_t ticket;
    struct uv_job *job;
    int output; /* a file in memory */
};

static void post_result(struct uv_instances *instances, const char *process, uint32_t ticket,
                        const char *refusal)
{
    const struct node_event event = {.type = NODE_PROBE,
                                     .probe = {.instance = process,
                                               .which = HEALTH_PROBES,
                                               .ticket = ticket,
                                               .success = refusal == NULL,
                                               .reason = refusal}};

    instances->post.event(instances->post.context, &event);
}

static void free_check(struct check *check)
{
    os_files_remove(check->instances->config.run_dir, check->copy);
    if (check->output >= 0)
        close(check->output);
    free(check);
}

/* Reads the output as one line, in which files have the paths of the manifest. */
static void read_output(const struct check *check, char text[OUTPUT_MAX])
{
    char folder[PATH_SIZE] = "";
    ssize_t size = pread(check->output, text, OUTPUT_MAX - 1, 0);
    size_t used = 0, len;

    text[size > 0 ? size : 0] = '\0';
    (void)os_files_dir(check->instances->config.run_dir, check->copy, folder, sizeof folder, NULL);
    len = strlen(folder);
    for (const char *at = text; *at != '\0'; at++)
        if (len > 0 && strncmp(at, folder, len) == 0 && at[len] == '/')
            at += len;
        else if ((unsigned char)*at > ' ')
            text[used++] = *at;
        else if (used > 0 && text[used - 1] != ' ')
            text[used++] = ' ';
    text[used > 0 && text[used - 1] == ' ' ? used - 1 : used] = '\0';
}

static void on_exit_of_check(void *context, const struct uv_job_result *result)
{
    struct check *check = context;
    struct check **at = &check->instances->checks;
    char text[OUTPUT_MAX];

    while (*at != check)
        at = &(*at)->next;
    *at = check->next;
    read_output(check, text);
    if (result->timed_out || text[0] == '\0')
        snprintf(text, sizeof text, "it %s", result->timed_out ? "took too long" : result->why);
    else
        instance_quote(check->instances, check->process, text, text, sizeof text);
    post_result(check->instances, check->process, check->ticket,
                result->status == 0 && result->signal == 0 ? NULL : text);
    free_check(check);
}

void instance_checks_close(struct uv_instances *instances)
{
    while (instances->checks != NULL) {
        struct check *check = instances->checks;

        instances->checks = check->next;
        uv_job_close(check->job, SIGKILL);
        free_check(check);
    }
}

static int write_copy(const struct check *check, const struct effect_files *effect,
                      const struct os_files_owner *owner, struct placeholders *p, struct err *err)
{
    const struct uv_instances_config *config = &check->instances->config;
    const struct desired_content *files = placeholders_fill_files(p, effect->files, effect->count);
    struct instance_secret_files opened = {0};
    int rc = instance_secret_files(config->identity, effect->desired, config->run_dir, files,
                                   effect->count, &opened, err);

    if (rc == ERR_NONE)
        rc = os_files_write(config->run_dir, check->copy, opened.files, effect->count, true, false,
                            owner, NULL, err);
    instance_secret_files_free(&opened);
    return rc;
}

static int start_hook(struct check *check, const struct desired_hook *hook, struct placeholders *p,
                      struct err *err)
{
    const char *const *command = placeholders_fill_words(p, hook->command);
    char config_dir[sizeof CONFIG_DIR + sizeof p->config_dir];
    struct os_cgroup_place place;
    struct os_enter enter = {0};
    int rc;

    if (p->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = instance_enter(check->instances, check->process, command, &place, &enter, err);
    if (rc == ERR_NONE) {
        const struct uv_job_spec spec = {.args =
                                             check->instances->keeper.root ? enter.argv : command,
                                         .env = enter.env,
                                         .own_group = true,
                                         .timeout_ms = (int64_t)hook->timeout_s * 1000,
                                         .output = &check->output,
                                         .done = on_exit_of_check,
                                         .context = check};

        snprintf(config_dir, sizeof config_dir, CONFIG_DIR "%s", p->config_dir);
        for (size_t i = 0; enter.env[i] != NULL; i++)
            if (strncmp(enter.env[i], CONFIG_DIR, strlen(CONFIG_DIR)) == 0)
                enter.env[i] = config_dir;
        rc = uv_job_start(check->instances->loop, &spec, &check->job, err);
    }
    os_enter_free(&enter);
    return rc;
}

static int start_check(struct check *check, const struct run *run,
                       const struct effect_files *effect, const struct os_files_owner *owner,
                       struct err *err)
{
    struct placeholders p;
    int rc;

    *check = (struct check){.instances = run->owner, .ticket = effect->ticket};
    memcpy(check->process, run->name, sizeof check->process);
    snprintf(check->copy, sizeof check->copy, "%s/.check-%u", run->name, (unsigned)effect->ticket);
    check->output = memfd_create("check", MFD_CLOEXEC);
    if (check->output < 0)
        return err_errno(err, ERR_IO, errno, "create a file for its output");
    uv_instances_placeholders(run, effect->workload, &p);
    rc = os_files_dir(run->owner->config.run_dir, check->copy, p.config_dir, sizeof p.config_dir,
                      err);
    if (rc == ERR_NONE)
        rc = write_copy(check, effect, owner, &p, err);
    if (rc == ERR_NONE)
        rc = start_hook(check, &effect->workload->pre_reload, &p, err);
    placeholders_free(&p);
    return rc;
}

void instance_check_files(struct run *run, const struct effect_files *effect,
                          const struct os_files_owner *owner)
{
    struct check *check = malloc(sizeof *check);
    struct err err = {0};

    if (check == NULL) {
        post_result(run->owner, run->name, effect->ticket, err_text(ERR_NOMEM));
    } else if (start_check(check, run, effect, owner, &err) != ERR_NONE) {
        err_wrap(&err, "it could not be started");
        post_result(run->owner, run->name, effect->ticket, err.text);
        free_check(check);
    } else {
        check->next = run->owner->checks;
        run->owner->checks = check;
    }
}
