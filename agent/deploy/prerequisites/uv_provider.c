#include "agent/deploy/prerequisites/uv_provider.h"

#include "agent/deploy/prerequisites/uv_devices.h"
#include "agent/deploy/prerequisites/uv_mounts.h"
#include "agent/sys/os_file.h"
#include "proto/base/id.h"

#define SUBJECT "packages"

static void post_event(void *context, const struct node_event *event)
{
    queue_submit(((struct provider *)context)->queue, event);
}

static void report_state(struct provider *provider, const struct install *install)
{
    const struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite = install->shown};

    queue_submit(provider->queue, &event);
}

static void on_report(void *context, const struct job_report *report)
{
    struct provider *provider = context;
    const struct install *install = installs_take_report(report);

    if (install->job.kind == JOB_INSTALL && report->word == JOB_READY)
        journal_report(provider->journal, EFFECT_INFO, SUBJECT, "installed: %.200s",
                       install->names);
    report_state(provider, install);
    queue_trouble(provider->queue, SUBJECT, installs_failure(&provider->installs));
}

static void on_start(void *context, struct queued_job *job)
{
    struct provider *provider = context;
    const struct install *install = (const struct install *)job;
    const char *const args[] = {provider->program, job->kind == JOB_CHECK ? "check" : "install",
                                provider->self->config->state_dir, install->names, NULL};

    if (job->kind == JOB_INSTALL && install->failure[0] == '\0')
        journal_report(provider->journal, EFFECT_INFO, SUBJECT, "installing: %.200s",
                       install->names);
    (void)uv_jobs_spawn(provider->jobs, job, args);
}

/* dpkg notes each step in the folder, and replaces the file when it has finished. */
static uint64_t read_dpkg_stamp(void)
{
    static const char *const paths[] = {"/var/lib/dpkg/updates", "/var/lib/dpkg/status"};
    uint64_t stamp = 0;

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat info;

        if (os_stat(paths[i], &info) != 0)
            continue;
        stamp = hash64_mix(stamp, (uint64_t)info.st_ctim.tv_sec);
        stamp = hash64_mix(stamp, (uint64_t)info.st_ctim.tv_nsec);
    }
    return stamp;
}

/* The core waits for the state of each list, and no job reports these. */
static void report_installed(struct provider *provider)
{
    for (size_t i = 0; i < provider->installs.count; i++) {
        const struct install *install = &provider->installs.items[i];

        if (!install->job.is_pending)
            report_state(provider, install);
    }
}

void provider_set(struct provider *provider, const struct effect_prerequisites *needed)
{
    const struct post post = {.event = post_event, .context = provider};
    struct err err;

    uv_mounts_close(provider->mounts);
    if (uv_mounts_create(provider->self->loop, needed, post, &provider->mounts, &err) != ERR_NONE)
        journal_report(provider->journal, EFFECT_ERROR, "node",
                       "required mounts cannot be checked until the next commit: %s", err.text);
    if (uv_devices_watch(provider->self->loop, needed, post, &provider->devices, &err) != ERR_NONE)
        journal_report(provider->journal, EFFECT_ERROR, "node",
                       "devices cannot be checked until the next commit: %s", err.text);
    if (shares_watch(&provider->shares, provider->self->loop, provider->queue, needed, &err) !=
        ERR_NONE)
        journal_report(provider->journal, EFFECT_ERROR, "node",
                       "folders cannot be checked until the next commit: %s", err.text);
    provider->installs.queue = &provider->jobs->queue;
    provider->jobs->owners[JOB_CHECK] = provider->jobs->owners[JOB_INSTALL] =
        (struct job_owner){on_start, on_report, provider};
    if (installs_set(&provider->installs, needed, read_dpkg_stamp()) != ERR_NONE)
        journal_report(provider->journal, EFFECT_ERROR, SUBJECT,
                       "packages cannot be checked until the next commit: %s", err_text(ERR_NOMEM));
    report_installed(provider);
    uv_jobs_wake(provider->jobs);
    queue_trouble(provider->queue, SUBJECT, installs_failure(&provider->installs));
}

void provider_close(struct provider *provider)
{
    uv_mounts_close(provider->mounts);
    provider->mounts = NULL;
    uv_devices_close(provider->devices);
    provider->devices = NULL;
    shares_close(&provider->shares);
    installs_free(&provider->installs);
}
