#include "agent/core/work/update/recreate.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/work/release/release.h"
#include "agent/core/work/stop_order.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/results.h"

#define CHECK_MS 100 /* between checks of a wait */

/* The instance that owns the folder of @instance, if it is placed here; else NULL. */
static struct instance *find_owner(const struct work *work, const struct instance *instance)
{
    char name[INSTANCE_MAX];
    struct instance *owner;

    effect_folder_name(instance->workload, instance->name, name);
    owner = instance_find(work, name);
    return owner != NULL && placement_is_here(owner->placement) ? owner : NULL;
}

static bool has_order(const struct instance *owner)
{
    return owner != NULL && owner->workload->order == DESIRED_ORDER_RECREATE;
}

/* Whether the folder of @owner is kept closed for a release step. After the step it stays so until
 * the commit is applied, so that the old version does not start just to be replaced. */
static bool is_closed_for_step(const struct work *work, const struct instance *owner)
{
    const struct recreate_step *step = &owner->step;
    const struct desired_workload *applied;

    if (step->version == 0)
        return false;
    if (!release_is_done(work, step->workload, step->version))
        return release_is_due_here(work, step->workload, step->version);
    applied = desired_workload(work->core->desired, step->workload);
    return applied != NULL && result_release_version(applied) != step->version &&
           mono_diff(work->core->now, step->seen_at) < RECREATE_APPLY_MS;
}

static void update_step(struct work *work, struct instance *owner)
{
    if (!is_closed_for_step(work, owner))
        owner->step.version = 0;
    else if (releases_use_folder(work, owner->name))
        owner->step.seen_at = work->core->now;
}

static bool is_outdated(const struct work *work, const struct instance *instance)
{
    const struct process *process = instance->process;

    if (instance->workload == NULL)
        return true;
    if (process->judge_generation != 0)
        return process->judge_generation != instance->workload->generation;
    /* It was adopted from the previous agentd, so its document is not known. */
    return process->machine.state == SUPERVISE_STOPPING ||
           (process->rendered == work->core->desired &&
            process->rendering.generation != process->machine.run_generation);
}

/* Whether a container that @owner depends on, such as its database, stops for another image. The
 * owner could not serve meanwhile, and would only keep the files from going back after a failure.
 */
static bool loses_dependency(const struct work *work, const struct instance *owner)
{
    for (size_t i = 0; owner->workload->container != NULL && i < work->instance_count; i++) {
        const struct instance *other = work->instances[i];
        const struct process *process = other->process;
        bool is_replaced = process->machine.state == SUPERVISE_STOPPING && process->judge != NULL &&
                           process->judge->image != NULL && other->workload != NULL &&
                           other->workload->image != NULL &&
                           process->judge->image->inputs != other->workload->image->inputs;

        if (is_replaced && stop_order_awaits(work, process, owner->process))
            return true;
    }
    return false;
}

/* A run of a CronWorkload is left to finish, and so is a process that drift: warn leaves alone. */
static bool must_end(const struct work *work, const struct instance *owner,
                     const struct instance *user)
{
    bool is_left_alone =
        user->placement == PLACEMENT_UNMANAGED || (user->workload != NULL && user->workload->cron);

    if (!instance_is_alive(user) || is_left_alone)
        return false;
    return owner->step.version != 0 || is_outdated(work, user) ||
           (user == owner && has_order(owner) && loses_dependency(work, owner));
}

/* With @only_earlier, a container that stops after the owner does not count. */
static const struct instance *find_old_user(const struct work *work, const struct instance *owner,
                                            bool only_earlier)
{
    uint64_t folder = hash64_string(owner->name);

    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *user = work->instances[i];

        if (user->process->shared_folder == folder && must_end(work, owner, user) &&
            !(only_earlier && stop_order_awaits(work, user->process, owner->process)))
            return user;
    }
    return NULL;
}

const struct instance *recreate_find_old(const struct work *work, const struct instance *owner)
{
    const struct instance *user = find_old_user(work, owner, false);

    return user == NULL && must_end(work, owner, owner) ? owner : user;
}

/* The health timeout of @instance does not run during a wait that has a limit of its own. @old is
 * the instance that it waits for, or NULL. */
static void keep_waiting(struct work *work, struct instance *instance, const struct instance *old)
{
    if (old == NULL || old->process->machine.state == SUPERVISE_STOPPING)
        instance->placed_at = work->core->now;
    else
        instance->placed_at = mono_max(instance->placed_at, old->placed_at);
    (void)instance_reached(work, instance, mono_add(work->core->now, CHECK_MS));
}

bool recreate_blocks_start(struct work *work, struct instance *instance, char *reason, size_t size)
{
    struct instance *owner = find_owner(work, instance);
    const struct instance *old;

    if (owner == NULL)
        return false;
    update_step(work, owner);
    if (!has_order(owner) && owner->step.version == 0)
        return false;
    old = recreate_find_old(work, owner);
    if (owner->step.version != 0 || releases_use_folder(work, owner->name))
        snprintf(reason, size, "is stopped while a release step uses its data folder");
    else if (old != NULL)
        snprintf(reason, size, "waits for the previous version of %.80s to stop", old->name);
    else if (file_rollback_is_awaited(work, owner))
        snprintf(reason, size, FILE_ROLLBACK_REASON);
    else if (update_copy_awaits_closed(work, work->core->desired, owner))
        snprintf(reason, size, UPDATE_COPY_REASON);
    else
        return false;
    keep_waiting(work, instance, old);
    return true;
}

bool recreate_delays_stop(struct work *work, struct instance *instance)
{
    const struct instance *old = has_order(instance) ? find_old_user(work, instance, true) : NULL;

    if (old == NULL || !process_counts(instance->process))
        return false;
    keep_waiting(work, instance, old);
    return true;
}

bool recreate_needs_stop(struct work *work, struct instance *instance)
{
    struct instance *owner = find_owner(work, instance);

    if (owner == NULL)
        return false;
    update_step(work, owner);
    if (!must_end(work, owner, instance))
        return false;
    if (owner->step.version != 0)
        return instance != owner || find_old_user(work, owner, true) == NULL;
    if (instance == owner && has_order(owner) && loses_dependency(work, owner))
        return true;
    /* The next version of a worker may need the address of the owner, which waits for it. */
    return has_order(owner) && !instance_is_alive(owner) && !owner->unprovided;
}

/* Whether the step of @w talks to a workload that would be stopped for it. */
static bool needs_user(const struct desired *desired, const struct desired_workload *w,
                       const char *owner)
{
    for (const char *const *name = w->needs; *name != NULL; name++) {
        const char *shared = desired_workload(desired, *name)->data_from;

        if (strcmp(shared != NULL ? shared : *name, owner) == 0)
            return true;
    }
    return false;
}

bool recreate_delays_step(struct work *work, const struct desired *desired,
                          const struct desired_workload *w, const struct instance *first)
{
    struct instance *owner = find_owner(work, first);
    const struct desired_workload *next =
        owner != NULL ? desired_workload(desired, owner->workload->name) : NULL;

    if (next == NULL || next->order != DESIRED_ORDER_RECREATE)
        return false;
    if (!data_folder_of(work->data, owner->name).has_files || needs_user(desired, w, next->name))
        return false;
    if (owner->step.version == 0) {
        concern_mark(work, owner->workload);
        update_copy_note_done(work, owner);
    }
    owner->step =
        (struct recreate_step){.version = result_release_version(w), .seen_at = work->core->now};
    snprintf(owner->step.workload, sizeof owner->step.workload, "%s", w->name);
    return recreate_find_old(work, owner) != NULL ||
           update_copy_awaits_closed(work, desired, owner);
}
