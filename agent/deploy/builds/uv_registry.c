#include "agent/deploy/builds/uv_registry.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/deploy/builds/uv_logins.h"
#include "agent/desired/image/name.h"
#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "agent/runtime/uv_job.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/sys/os_file.h"

#define TIMEOUT_MS 90000
#define FIXED_ARGUMENTS 6 /* before the architectures */
#define OUTPUT_MAX ((size_t)256 << 10)

struct registry_question {
    struct registry_client *client;
    struct registry_question *next;
    struct uv_job *job;
    int output; /* a file in memory */
    registry_answered *done;
    void *context;
};

static void end_question(struct registry_question *question, const char *output,
                         const struct err *err)
{
    struct registry_question **at = &question->client->questions;

    while (*at != question)
        at = &(*at)->next;
    *at = question->next;
    question->done(question->context, output, err);
    close(question->output);
    free(question);
}

static int read_failure(const struct uv_job_result *result, const char *output, struct err *err)
{
    const char *message;

    if (result->timed_out)
        return err_set(err, ERR_UNREACHABLE, "the registry has not answered in time");
    if (result->signal != 0 || result->status >= ERR_CODES || output == NULL ||
        !text_starts_with(output, IMAGE_ERROR_PREFIX))
        return err_set(err, ERR_IO, IMAGE_LAYERS_PROGRAM " %s", result->why);
    message = output + strlen(IMAGE_ERROR_PREFIX);
    return err_set(err, result->status, "%.*s", (int)strcspn(message, "\n"), message);
}

static void on_exit_of_question(void *context, const struct uv_job_result *result)
{
    struct registry_question *question = context;
    struct text output = {0};
    struct err err;
    int rc;

    (void)lseek(question->output, 0, SEEK_SET);
    rc = os_fd_read(question->output, "the image's description", OUTPUT_MAX, &output, &err);
    if (rc == ERR_NONE && (result->signal != 0 || result->status != 0 || output.size == 0))
        rc = read_failure(result, output.size > 0 ? output.data : NULL, &err);
    end_question(question, rc == ERR_NONE ? output.data : NULL, &err);
    text_free(&output);
}

/* Sets *@login, which instance_secret_free frees, or leaves it NULL. */
static int open_login(const struct registry_client *client, const struct registry_order *order,
                      char **login, struct err *err)
{
    const struct desired *desired = node_desired(client->self->node);
    const struct desired_workload *w =
        order->workload != NULL ? desired_workload(desired, order->workload) : NULL;
    struct image_name asked, own;
    int rc = image_name_parse(order->image, &asked, err);

    if (rc != ERR_NONE || order->login != NULL || w == NULL || w->spec->image_pull_secret == NULL)
        return rc;
    if (image_name_parse(w->image->files[0].url, &own, NULL) != ERR_NONE ||
        !image_name_has_same_registry(&asked, &own))
        return ERR_NONE;
    return instance_secret_text(&client->self->identity, desired, w->image->secrets[0], login, err);
}

static int start_program(struct registry_question *question, const struct registry_order *order,
                         const char *login, struct err *err)
{
    const struct self *self = question->client->self;
    const char *args[FIXED_ARGUMENTS + REGISTRY_ARCHITECTURES_MAX + 1] = {
        question->client->helper,  "ask",       self->config->state_dir,
        question->client->program, order->verb, order->image};
    const char *env[] = {NULL, NULL};
    struct uv_job_spec spec = {.args = args,
                               .env = env,
                               .cwd = "/",
                               .own_group = true,
                               .timeout_ms = TIMEOUT_MS,
                               .output = &question->output,
                               .done = on_exit_of_question,
                               .context = question};
    struct text variable = {0};
    int rc = ERR_NONE;

    memcpy((void *)(args + FIXED_ARGUMENTS), (const void *)order->architectures,
           sizeof order->architectures);
    if (login != NULL)
        text_put(&variable, IMAGE_LOGIN_VARIABLE "=%s", login);
    env[0] = variable.data;
    if (uv_job_start(self->loop, &spec, &question->job, err) != ERR_NONE)
        rc = err_wrap(err, "start " IMAGE_LAYERS_PROGRAM);
    instance_secret_free(variable.data);
    return rc;
}

int registry_client_ask(struct registry_client *client, const struct registry_order *order,
                        struct err *err)
{
    struct registry_question *question = client->questions;
    char *sealed_login = NULL;
    int rc;

    for (size_t count = 1; question != NULL; question = question->next, count++)
        if (count == REGISTRY_QUESTIONS_MAX)
            return err_set(err, ERR_BUSY, "this Pi is asking about other images. Try again");
    question = malloc(sizeof *question);
    if (question == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *question = (struct registry_question){client, client->questions,
                                           .output = memfd_create("registry", MFD_CLOEXEC),
                                           order->done, order->context};
    rc = question->output >= 0 ? open_login(client, order, &sealed_login, err)
                               : err_errno(err, ERR_IO, errno, "start " IMAGE_LAYERS_PROGRAM);
    if (rc == ERR_NONE && sealed_login == NULL && order->login == NULL)
        sealed_login = logins_open_one(client->self, order->image);
    if (rc == ERR_NONE)
        rc =
            start_program(question, order, sealed_login != NULL ? sealed_login : order->login, err);
    instance_secret_free(sealed_login);
    if (rc == ERR_NONE) {
        client->questions = question;
        return ERR_NONE;
    }
    if (question->output >= 0)
        close(question->output);
    free(question);
    return rc;
}

void registry_client_close(struct registry_client *client)
{
    struct err err;

    err_set(&err, ERR_UNREACHABLE, "agentd is stopping. Try again");
    for (struct registry_question *question = client->questions, *next; question != NULL;
         question = next) {
        next = question->next;
        uv_job_close(question->job, SIGKILL);
        end_question(question, NULL, &err);
    }
}
