#include "agent/runtime/uv_helper.h"

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "proto/base/shorten.h"

#define RESTART_MS 5000

struct uv_helper {
    struct uv_helper_config config;
    uv_loop_t *loop;
    char *args[HELPER_ARGS_MAX + 1]; /* args[0] is NULL if the helper should not run */
    struct uv_job *job;              /* NULL: no process is running */
    uv_timer_t restart;
    bool stopping; /* SIGTERM was sent */
};

static void start_process(struct uv_helper *helper);

static void free_args(struct uv_helper *helper)
{
    for (size_t i = 0; helper->args[i] != NULL; i++) {
        free(helper->args[i]);
        helper->args[i] = NULL;
    }
}

static void on_line(void *context, const char *line)
{
    const struct uv_helper *helper = context;

    helper->config.output(helper->config.context, line);
}

static void on_restart(uv_timer_t *timer)
{
    start_process(timer->data);
}

static void restart_later(struct uv_helper *helper, const char *why)
{
    uv_timer_start(&helper->restart, on_restart, RESTART_MS, 0);
    helper->config.ended(helper->config.context, why);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct uv_helper *helper = context;
    char why[64];

    helper->job = NULL;
    snprintf(why, sizeof why, "it %s", result->why);
    if (helper->stopping)
        start_process(helper);
    else
        restart_later(helper, why);
}

static void start_process(struct uv_helper *helper)
{
    const struct uv_job_spec spec = {.args = (const char *const *)helper->args,
                                     .line = on_line,
                                     .done = on_done,
                                     .context = helper};
    struct err err;
    char why[128];

    helper->stopping = false;
    if (helper->args[0] == NULL)
        return;
    if (uv_job_start(helper->loop, &spec, &helper->job, &err) != ERR_NONE) {
        shorten_format(why, sizeof why, "it cannot be started: %s", err.text);
        restart_later(helper, why);
    } else if (helper->config.started != NULL) {
        helper->config.started(helper->config.context);
    }
}

int uv_helper_create(uv_loop_t *loop, const struct uv_helper_config *config, struct uv_helper **out,
                     struct err *err)
{
    struct uv_helper *helper = calloc(1, sizeof *helper);

    *out = helper;
    if (helper == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    helper->config = *config;
    helper->loop = loop;
    uv_timer_init(loop, &helper->restart);
    helper->restart.data = helper;
    return ERR_NONE;
}

static bool same_args(char *const *a, const char *const *b)
{
    size_t i = 0;

    while (a[i] != NULL && b != NULL && b[i] != NULL && strcmp(a[i], b[i]) == 0)
        i++;
    return a[i] == NULL && (b == NULL || b[i] == NULL);
}

int uv_helper_run(struct uv_helper *helper, const char *const *args, struct err *err)
{
    int rc = ERR_NONE;

    if (same_args(helper->args, args))
        return ERR_NONE;
    free_args(helper);
    for (size_t i = 0; args != NULL && args[i] != NULL && rc == ERR_NONE; i++) {
        helper->args[i] = i < HELPER_ARGS_MAX ? strdup(args[i]) : NULL;
        if (helper->args[i] == NULL)
            rc = err_set(err, i < HELPER_ARGS_MAX ? ERR_NOMEM : ERR_LIMIT, "start %s: %s", args[0],
                         err_text(i < HELPER_ARGS_MAX ? ERR_NOMEM : ERR_LIMIT));
    }
    if (rc != ERR_NONE)
        free_args(helper);
    uv_timer_stop(&helper->restart);
    if (helper->job != NULL) { /* on_done starts the new command */
        helper->stopping = true;
        uv_job_kill(helper->job, SIGTERM);
    } else {
        start_process(helper);
    }
    return rc;
}

int uv_helper_write(struct uv_helper *helper, const char *text, size_t len)
{
    return helper->job != NULL && !helper->stopping ? uv_job_write(helper->job, text, len)
                                                    : ERR_NONE;
}

static void on_closed(uv_handle_t *handle)
{
    free_args(handle->data);
    free(handle->data);
}

void uv_helper_close(struct uv_helper *helper)
{
    if (helper == NULL)
        return;
    uv_job_close(helper->job, SIGTERM);
    uv_close((uv_handle_t *)&helper->restart, on_closed);
}
