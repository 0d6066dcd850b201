#include "agent/core/work/update/file_rollback.h"

#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/work/one_off.h"
#include "agent/core/work/update/copy_before.h"
#include "agent/desired/image/grants.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/results.h"
#include "proto/base/text.h"

static bool uses_folder(const struct desired_workload *w, const struct desired_workload *owner)
{
    return strcmp(w->data_from != NULL ? w->data_from : w->name, owner->name) == 0;
}

static void forget_update(struct instance *owner)
{
    struct file_rollback *state = &owner->file_rollback;

    *state = (struct file_rollback){.images = state->images, .number = state->number};
}

/* ---- which updates count ---- */

static uint64_t hash_images(const struct desired *desired, const struct desired_workload *owner)
{
    uint64_t hash = 0;

    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++)
        if (w->image != NULL && !w->cron && uses_folder(w, owner))
            hash = hash64_mix(hash, w->image->inputs);
    return hash;
}

void file_rollback_note_images(const struct work *work, struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    struct file_rollback *state = &instance->file_rollback;
    const struct app *app;

    if (state->number == work->core->desired_number || w == NULL || w->image == NULL ||
        w->data_from != NULL)
        return;
    app = revisions_find(&work->commits->revisions, w->app);
    if (app == NULL || (app_running(app) != NULL && app_running(app) != app_untried(app)))
        return;
    state->images = hash_images(work->core->desired, w);
    state->number = work->core->desired_number;
}

bool file_rollback_has_new_image(const struct desired *desired, const struct instance *owner)
{
    uint64_t good = owner->file_rollback.images;

    return good != 0 && hash_images(desired, owner->workload) != good;
}

/* ---- whom a client can reach ---- */

static bool is_linked(const struct desired *desired, const struct desired_workload *w)
{
    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < desired->vips[i].port_count; k++)
            if (text_equals(desired->vips[i].ports[k].workload, w->name))
                return true;
    for (const struct desired_workload *other = desired->workloads;
         other < desired->workloads + desired->workload_count; other++)
        if (strcmp(other->app, w->app) != 0 && text_list_has(other->needs, w->name))
            return true;
    return false;
}

/* The folder's owner always counts: one without a port has its clients in another way. */
static bool has_clients(const struct desired *desired, const struct desired_workload *w)
{
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].published != 0)
            return true;
    return w->data_from == NULL || w->is_routed || is_linked(desired, w);
}

/* On the Pi's own network, a program gets clients before it is ready. */
static bool may_roll_back(const struct desired *desired, const struct desired_workload *owner)
{
    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++) {
        bool has_other_data = policy_linked_database(desired, w) != NULL ||
                              (!uses_folder(w, owner) && data_is_managed(w));
        bool is_always_open = (w->grants & GRANT_HOST_NETWORK) != 0;

        if (strcmp(w->app, owner->app) == 0 &&
            (has_other_data || is_always_open || w->release.hook.command != NULL))
            return false;
    }
    return owner->replicas == 1;
}

/* One that serves no other container has work of its own, such as recording a sensor. */
static bool works_by_itself(const struct desired *desired, const struct desired_workload *w)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (text_list_has(desired->workloads[i].depends_on, w->name))
            return false;
    return w->port_count == 0;
}

static bool is_closed(const struct work *work, const struct instance *owner)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < work->instance_count; i++) {
        const struct desired_workload *w = work->instances[i]->workload;
        bool runs_on =
            w != NULL && uses_folder(w, owner->workload) && instance_is_alive(work->instances[i]);

        if (runs_on && (has_clients(desired, w) || works_by_itself(desired, w)))
            return false;
    }
    return !one_offs_use_folder(work, owner->name);
}

/* A copy that was under way when the folder was closed has an earlier time. */
static int64_t find_copy(const struct work *work, const struct instance *owner)
{
    const struct file_rollback *state = &owner->file_rollback;
    int64_t latest;

    if (state->closed_at == 0 || state->first_copy != 0)
        return state->first_copy;
    latest = copy_before_read(work, owner->name).latest;
    return state->has_run && latest >= state->closed_at ? latest : 0;
}

void file_rollback_note_closed(const struct work *work, struct instance *owner)
{
    int64_t earlier = find_copy(work, owner); /* a second update has replaced one on trial */

    forget_update(owner);
    if (!work->core->config.makes_points || !is_closed(work, owner) ||
        !may_roll_back(work->core->desired, owner->workload))
        return;
    owner->file_rollback.closed_at = work->core->wall;
    owner->file_rollback.first_copy = earlier;
}

void file_rollback_note_ready(const struct work *work, const struct instance *instance)
{
    char name[INSTANCE_MAX];
    struct instance *owner;

    if (instance->workload == NULL)
        return;
    effect_folder_name(instance->workload, instance->name, name);
    owner = instance_find(work, name);
    if (owner != NULL && owner->file_rollback.closed_at != 0 &&
        (instance->workload->cron || has_clients(work->core->desired, instance->workload)))
        forget_update(owner);
}

void file_rollback_note_command(const struct work *work, const char *folder)
{
    struct instance *owner = instance_find(work, folder);

    if (owner != NULL)
        forget_update(owner);
}

/* ---- after the failure ---- */

int64_t file_rollback_find_due(const struct work *work, const struct instance *owner)
{
    const struct desired_workload *w = owner->workload;
    struct value_copy_before before;
    const struct app *app;
    bool is_back;

    if (owner->file_rollback.closed_at == 0 || w == NULL || !placement_is_here(owner->placement))
        return 0;
    app = revisions_find(&work->commits->revisions, w->app);
    before = copy_before_read(work, owner->name);
    is_back = before.good == app_releases_folder_version(work->core->desired, w->name);
    /* A restore by the owner has ended .tried. */
    if (app == NULL || app_failed(app) == NULL || !is_back || before.tried == 0)
        return 0;
    return find_copy(work, owner);
}

bool file_rollback_is_awaited(struct work *work, struct instance *owner)
{
    if (file_rollback_find_due(work, owner) == 0)
        return false;
    if (!owner->file_rollback.is_requested)
        (void)outbox_add(work->outbox, EFFECT_BACKUP);
    owner->file_rollback.is_requested = true;
    return true;
}

void file_rollback_end(const struct work *work, const char *app)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];

        if (instance->workload != NULL && strcmp(instance->workload->app, app) == 0)
            forget_update(instance);
    }
}
