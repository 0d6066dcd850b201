#include "agent/core/work/update/copy_before.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/work/update/recreate.h"
#include "agent/core/work/update/update_copy.h"

static uint64_t find_version(const struct desired *desired, const char *name)
{
    char owner[NODE_NAME_MAX + 1] = "";
    uint32_t replica;

    (void)data_instance_parse(name, owner, &replica);
    return app_releases_folder_version(desired, owner);
}

static void publish(struct work *work, const char *name, const struct value_copy_before *value)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, VALUE_COPY_BEFORE_KEY, name);
    if (value->good != 0)
        flock_publish_value(work->flock, key, &value_copy_before_codec, value);
    else
        flock_unpublish(work->flock, key);
}

static void record(struct work *work, const char *name, const struct value_copy_before *value)
{
    struct node_copy_before *stored = outbox_alloc(work->outbox, sizeof *stored);

    publish(work, name, value);
    if (stored == NULL)
        return;
    snprintf(stored->instance, sizeof stored->instance, "%s", name);
    stored->value = *value;
    outbox_add(work->outbox, EFFECT_COPY_BEFORE)->copy_before = stored;
}

void copy_before_load(struct work *work)
{
    const struct node_config *config = &work->core->config;

    for (size_t i = 0; i < config->copy_before_count; i++)
        publish(work, config->copies_before[i].instance, &config->copies_before[i].value);
}

struct value_copy_before copy_before_read(const struct work *work, const char *name)
{
    const struct data_claim *claim = data_find(work->data, name);
    struct value_copy_before value;
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, VALUE_COPY_BEFORE_KEY, name);
    (void)flock_read(work->flock, claim != NULL ? claim->node : work->core->config.self, key,
                     &value_copy_before_codec, &value);
    /* A restore raises the epoch, and has undone what the failed versions wrote. */
    if (claim != NULL && claim->epoch != value.epoch)
        return (struct value_copy_before){.good = value.good, .epoch = claim->epoch};
    return value;
}

const char *copy_before_find_release(const struct work *work, const char *name)
{
    struct value_copy_before value = copy_before_read(work, name);
    uint64_t last = value.tried != 0 ? value.tried : value.good;
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, name, &replica);
    const struct app *app = w != NULL ? revisions_find(&work->commits->revisions, w->app) : NULL;
    bool is_updating;

    if (app == NULL)
        return "";
    is_updating = app->value.good[0] != '\0' && strcmp(app_choose(app), app->value.good) != 0;
    /* The first copy may be made before any release has passed on the folder. */
    if (last == 0)
        return is_updating ? "" : app_choose(app);
    if (last == find_version(work->core->desired, name))
        return app_choose(app);
    /* A new release is applied, but waits for this very copy. */
    return value.tried == 0 && is_updating ? app->value.good : "";
}

/* Without a known good version, a start may as well be the rollback after a failed one. */
bool copy_before_is_untried(const struct work *work, const struct desired *desired,
                            const char *name)
{
    struct value_copy_before value = copy_before_read(work, name);
    uint64_t version = find_version(desired, name);

    return value.good != 0 && version != value.good && version != value.tried;
}

void copy_before_note_start(struct work *work, const struct desired *desired,
                            const struct desired_workload *w, const struct instance *instance)
{
    const struct data_claim *claim;
    struct value_copy_before value;
    struct instance *owner;
    char name[INSTANCE_MAX];

    effect_folder_name(w, instance->name, name);
    if (!copy_before_is_untried(work, desired, name))
        return;
    claim = data_find(work->data, name);
    value = copy_before_read(work, name);
    if (claim != NULL)
        (void)data_find_copy(work->data, claim->folder, &value.latest);
    if (value.tried == 0)
        value.first = value.latest;
    owner = instance_find(work, name);
    if (owner != NULL) {
        owner->copy.late_until = data_held_until(work->data, name);
        owner->copy.is_first_try = value.tried == 0;
        owner->file_rollback.has_run = true;
    }
    value.tried = find_version(desired, name);
    record(work, name, &value);
}

/* An instance that was stopped for a copy starts as soon as its files are sent, which may be before
 * the other node has announced that copy. */
static void note_late_copy(struct work *work, struct instance *owner)
{
    const struct data_claim *claim = data_find(work->data, owner->name);
    struct value_copy_before value = copy_before_read(work, owner->name);
    int64_t newest = 0;

    if (claim != NULL)
        (void)data_find_copy(work->data, claim->folder, &newest);
    if (value.tried == 0 || newest > owner->copy.late_until) {
        owner->copy.late_until = 0;
    } else if (newest > value.latest) {
        if (owner->copy.is_first_try)
            value.first = newest;
        value.latest = newest;
        record(work, owner->name, &value);
    }
}

/* A kept folder without backups counts too, because the next commit may add them. */
static bool needs_record(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    bool asks_for_backups;

    if (!placement_is_here(instance->placement) || !data_is_managed(w))
        return false;
    asks_for_backups = w->backup.schedule != NULL && !w->backup.is_default;
    return asks_for_backups || data_find(work->data, instance->name) != NULL;
}

static bool has_passed(const struct work *work, const struct instance *instance)
{
    bool serves = process_counts(instance->process) && !instance->unprovided;

    return serves && !handover_is_unproven(work, instance) &&
           recreate_find_old(work, instance) == NULL;
}

void copy_before_update(struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        struct value_copy_before value = {0};
        uint64_t before;

        file_rollback_note_images(work, instance);
        if (instance->copy.late_until != 0)
            note_late_copy(work, instance);
        if (instance->copy.passed_number == work->core->desired_number ||
            !needs_record(work, instance) || !has_passed(work, instance))
            continue;
        instance->copy.passed_number = work->core->desired_number;
        value.good = find_version(work->core->desired, instance->name);
        before = copy_before_read(work, instance->name).good;
        if (value.good == before)
            continue;
        record(work, instance->name, &value);
        if (before != 0)
            update_copy_follow_step(work, instance);
    }
}

void copy_before_forget(struct work *work, const struct instance *removed)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, removed->name, &replica);
    struct value_copy_before own;
    char key[RECORD_KEY_MAX];

    if (data_is_held(work->data, removed->name)) /* it returns after the hold */
        return;
    /* A stopped app may start as another version, which must wait for a copy too. */
    if (w != NULL && w->replicas == 0 && data_find(work->data, removed->name) != NULL)
        return;
    snprintf(key, sizeof key, VALUE_COPY_BEFORE_KEY, removed->name);
    if (flock_read(work->flock, work->core->config.self, key, &value_copy_before_codec, &own))
        record(work, removed->name, &(struct value_copy_before){0});
}
