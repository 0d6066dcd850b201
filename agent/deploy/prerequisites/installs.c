#include "agent/deploy/prerequisites/installs.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/shorten.h"
#include "proto/base/text.h"

static struct install *find_install(const struct installs *installs, uint64_t key)
{
    for (size_t i = 0; i < installs->count; i++)
        if (installs->items[i].shown.key == key)
            return &installs->items[i];
    return NULL;
}

static char *join_names(const char *const *packages)
{
    struct text names = {0};

    for (size_t i = 0; packages[i] != NULL; i++)
        text_put(&names, "%s%s", i > 0 ? " " : "", packages[i]);
    return text_take(&names);
}

void installs_free(struct installs *installs)
{
    for (size_t i = 0; i < installs->count; i++) {
        job_queue_remove(installs->queue, &installs->items[i].job);
        free(installs->items[i].names);
    }
    free(installs->items);
    *installs = (struct installs){.queue = installs->queue};
}

/* A check reads dpkg's whole database, and each push would make several for each list. */
static bool is_still_installed(const struct install *install, uint64_t dpkg_stamp)
{
    bool was_installed = install->shown.state == PREREQUISITE_MET && !install->job.is_pending;
    bool dpkg_knows_all = strstr(install->names, "vendor-") == NULL;

    return was_installed && dpkg_knows_all && install->dpkg_stamp == dpkg_stamp;
}

static void queue_check(struct job_queue *queue, struct install *install, uint64_t dpkg_stamp)
{
    if (!install->job.is_running) {
        install->job.kind = JOB_CHECK;
        install->dpkg_stamp = dpkg_stamp;
    }
    install->job.is_pending = true;
    install->job.due = MONO_ZERO;
    job_queue_add(queue, &install->job);
}

int installs_set(struct installs *installs, const struct effect_prerequisites *needed,
                 uint64_t dpkg_stamp)
{
    struct installs next = {.queue = installs->queue,
                            .items = calloc(needed->count + 1, sizeof *next.items)};

    if (next.items == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < needed->count; i++) {
        const struct install *before = find_install(installs, needed->items[i].key);
        struct install *install = &next.items[next.count];

        if (needed->items[i].packages == NULL)
            continue;
        *install = before != NULL ? *before : (struct install){.shown.key = needed->items[i].key};
        install->names = join_names(needed->items[i].packages);
        next.count++;
        if (install->names == NULL) {
            installs_free(&next);
            return ERR_NOMEM;
        }
        if (!is_still_installed(install, dpkg_stamp))
            queue_check(next.queue, install, dpkg_stamp);
    }
    installs_free(installs);
    *installs = next;
    return ERR_NONE;
}

static void take_progress(struct install *install, const char *text)
{
    /* A retry does not undo PREREQUISITE_FAILED, or the commit's health timeout would never end. */
    if (install->shown.state != PREREQUISITE_FAILED)
        install->shown.state = PREREQUISITE_INSTALLING;
    utf8_shorten(install->shown.package_step, sizeof install->shown.package_step, text);
    shorten_format(install->shown.reason, sizeof install->shown.reason, "installing packages: %s",
                   text);
}

const struct install *installs_take_report(const struct job_report *report)
{
    struct install *install = (struct install *)report->job;
    bool has_failed = install->failure[0] != '\0';

    install->shown.is_queued = report->word == JOB_MISSING;
    if (report->word == JOB_PROGRESS) {
        if (!has_failed || strchr(report->text, '%') != NULL)
            take_progress(install, report->text);
    } else if (report->word == JOB_MISSING) {
        install->job.kind = JOB_INSTALL;
        if (!has_failed)
            take_progress(install, "queued");
    } else if (report->word == JOB_READY) {
        install->shown =
            (struct prerequisite){.key = install->shown.key, .state = PREREQUISITE_MET};
        install->failure[0] = '\0';
    } else {
        install->shown.state =
            report->word == JOB_FAILED ? PREREQUISITE_FAILED : PREREQUISITE_BLOCKED;
        shorten_format(install->failure, sizeof install->failure, "%s", report->text);
        install->shown.package_step[0] = '\0';
        memcpy(install->shown.reason, install->failure, sizeof install->shown.reason);
    }
    return install;
}

const char *installs_failure(const struct installs *installs)
{
    for (size_t i = 0; i < installs->count; i++)
        if (installs->items[i].failure[0] != '\0')
            return installs->items[i].failure;
    return NULL;
}
