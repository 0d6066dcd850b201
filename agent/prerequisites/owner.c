#include "agent/prerequisites/owner.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/prerequisites/uv_mounts.h"
#include "agent/runtime/uv_job.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define SUBJECT "packages"

static void on_timer(uv_timer_t *timer);

static void post_event(void *context, const struct node_event *event)
{
    queue_submit(((struct provider *)context)->queue, event);
}

static void report_failure(struct provider *provider)
{
    const char *failure = installs_failure(&provider->installs);
    struct node_event event = {.type = NODE_TROUBLE, .trouble.subject = SUBJECT};
    char what[VALUE_REASON_MAX];

    if (failure == NULL && !provider->troubled)
        return;
    provider->troubled = failure != NULL;
    if (failure != NULL)
        event.trouble.what = memcpy(what, failure, sizeof what); /* the step may change the list */
    queue_submit(provider->queue, &event);
}

/* Jobs start from the timer alone, so never within a callback of the previous one. */
static void schedule(struct provider *provider)
{
    mono_t due = installs_deadline(&provider->installs), now = os_clock_now();

    if (provider->installs.running == NULL && provider->job != NULL)
        uv_job_kill(provider->job, SIGTERM); /* its list is done or no longer needed */
    if (mono_is_never(due) || provider->job != NULL)
        uv_timer_stop(provider->timer);
    else
        uv_timer_start(provider->timer, on_timer,
                       mono_reached(now, due) ? 0 : (uint64_t)mono_diff(due, now), 0);
}

static void on_line(void *context, const char *line)
{
    struct provider *provider = context;
    const struct install *running = provider->installs.running;
    bool installing = running != NULL && running->job == INSTALL_RUN;
    const struct install *install = installs_take_line(&provider->installs, os_clock_now(), line);
    struct node_event event = {.type = NODE_PREREQUISITE};

    if (install == NULL)
        return;
    if (installing && install->shown.state == PREREQUISITE_MET)
        journal_report(provider->journal, EFFECT_INFO, SUBJECT, "installed: %.200s",
                       install->names);
    event.prerequisite = install->shown;
    schedule(provider);
    queue_submit(provider->queue, &event);
    report_failure(provider);
}

static void fail_job(struct provider *provider, const char *how, const char *why)
{
    char line[VALUE_REASON_MAX];

    shorten_format(line, sizeof line, "blocked agent-packages failed: it %s%s", how, why);
    on_line(provider, line);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct provider *provider = context;

    provider->job = NULL;
    if (provider->installs.running != NULL)
        fail_job(provider, "", result->why);
    else
        schedule(provider);
}

static void start_job(struct provider *provider, const struct install *install)
{
    const char *const args[] = {provider->program,
                                install->job == INSTALL_CHECK ? "check" : "install",
                                provider->self->config->state_dir, install->names, NULL};
    const struct uv_job_spec spec = {
        .args = args, .line = on_line, .done = on_done, .context = provider};
    struct err err;

    if (install->job == INSTALL_RUN && install->failure[0] == '\0')
        journal_report(provider->journal, EFFECT_INFO, SUBJECT, "installing: %.200s",
                       install->names);
    if (uv_job_start(provider->self->loop, &spec, &provider->job, &err) != ERR_NONE)
        fail_job(provider, "cannot be started: ", err.text);
}

static void on_timer(uv_timer_t *timer)
{
    struct provider *provider = timer->data;

    installs_start(&provider->installs, os_clock_now());
    if (provider->installs.running != NULL)
        start_job(provider, provider->installs.running);
    else
        schedule(provider);
}

void provider_set(struct provider *provider, const struct effect_prerequisites *needed)
{
    const struct post post = {.event = post_event, .context = provider};
    struct err err;

    uv_mounts_close(provider->mounts);
    if (uv_mounts_create(provider->self->loop, needed, post, &provider->mounts, &err) != ERR_NONE)
        journal_report(provider->journal, EFFECT_ERROR, "node",
                       "required mounts cannot be checked until the next commit: %s", err.text);
    if (provider->timer == NULL && (provider->timer = malloc(sizeof *provider->timer)) != NULL) {
        uv_timer_init(provider->self->loop, provider->timer);
        provider->timer->data = provider;
    }
    if (provider->timer == NULL || installs_set(&provider->installs, needed) != ERR_NONE) {
        journal_report(provider->journal, EFFECT_ERROR, SUBJECT,
                       "packages cannot be checked until the next commit: %s", err_text(ERR_NOMEM));
        return;
    }
    schedule(provider);
    report_failure(provider);
}

static void on_timer_closed(uv_handle_t *timer)
{
    free(timer);
}

void provider_close(struct provider *provider)
{
    uv_mounts_close(provider->mounts);
    uv_job_close(provider->job, SIGTERM);
    if (provider->timer != NULL)
        uv_close((uv_handle_t *)provider->timer, on_timer_closed);
    installs_free(&provider->installs);
    provider->mounts = NULL;
    provider->job = NULL;
    provider->timer = NULL;
    provider->troubled = false;
}
