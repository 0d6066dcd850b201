/* backup.beforeUpdate: the old version runs on until its folder has a fresh copy. The instance asks
 * for it in a record, and the node that makes the workload's backups answers by making one. */
#include <stdio.h>
#include <string.h>

#include "agent/core/work/update/copy_before.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/points.h"
#include "proto/base/bytes.h"

#define KEY "copy-wanted/" /* followed by the instance; the value is update_copy.older */
#define TIME_BYTES 8
#define CHECK_MS 250
#define FRESH_S 60 /* an older copy does not count, even if it becomes known only now */

/* @older 0 withdraws the request. */
static void request(struct work *work, const char *instance, int64_t older)
{
    char key[RECORD_KEY_MAX];
    uint8_t value[TIME_BYTES];

    snprintf(key, sizeof key, KEY "%.100s", instance);
    put_uint(value, (uint64_t)older, sizeof value);
    if (older == 0) {
        flock_unpublish(work->flock, key);
        return;
    }
    flock_publish(work->flock, key, value, sizeof value);
    (void)outbox_add(work->outbox, EFFECT_BACKUP);
}

static void publish(struct work *work, const struct instance *instance)
{
    request(work, instance->name, instance->copy.awaited ? instance->copy.older : 0);
}

/* The time up to which copies do not count, if @newest is that of the newest one. */
static int64_t find_older(const struct work *work, int64_t newest)
{
    int64_t stale = work->core->wall > FRESH_S ? work->core->wall - FRESH_S : 1;

    return newest > stale ? newest : stale;
}

void update_copy_cancel(struct work *work, struct instance *instance)
{
    if (!instance->copy.awaited && instance->copy.closed_older == 0 && !instance->copy.follows_step)
        return;
    instance->copy.follows_step = false;
    instance->copy.closed_older = 0;
    instance->copy.awaited = false;
    instance->next_reason[0] = '\0';
    publish(work, instance);
}

/* The id of the folder that @instance uses, if its owner asks for these copies; else 0. */
static uint64_t find_folder(const struct work *work, const struct instance *instance)
{
    char name[INSTANCE_MAX];
    uint32_t replica;
    const struct desired_workload *owner;
    const struct data_claim *claim;

    effect_folder_name(instance->workload, instance->name, name);
    owner = data_workload(work->data, name, &replica);
    if (owner == NULL || !owner->backup.before_update)
        return 0;
    claim = data_find(work->data, name);
    if (claim == NULL || claim->state != DATA_KEPT)
        return 0;
    return owner->backup.folder || data_folder_of(work->data, name).has_files ? claim->folder : 0;
}

/* A restart on request is no update, and a return to the previous version must not wait. Neither
 * must the repair of a version that does not serve. */
static bool begins_update(const struct instance *instance)
{
    const struct process *process = instance->process;
    uint64_t wanted = instance->workload->generation;
    bool is_restart = process->document == wanted || process->document == ~wanted;
    bool is_return = wanted == instance->copy.from;
    bool has_copy = wanted == instance->copy.to && process->document == instance->copy.from;

    if (!process_counts(process))
        return false;
    return !is_restart && !is_return && !has_copy;
}

bool update_copy_is_awaited(struct work *work, struct instance *instance, uint64_t generation)
{
    struct process *process = instance->process;
    struct update_copy *copy = &instance->copy;
    uint64_t folder =
        generation != process->machine.run_generation ? find_folder(work, instance) : 0;
    int64_t newest = 0;

    if (copy->follows_step && update_copy_is_newer(work, instance, copy->older)) {
        update_copy_note_done(work, instance);
        update_copy_cancel(work, instance);
    }
    if (generation == process->machine.run_generation && process->document == copy->from)
        copy->from = copy->to = 0; /* the last update was undone */
    if (folder != 0)
        (void)data_find_copy(work->data, folder, &newest);
    if (folder != 0 && !copy->awaited && begins_update(instance)) {
        *copy = (struct update_copy){
            .awaited = true, .since = work->core->now, .older = find_older(work, newest)};
        publish(work, instance);
    }
    if (!copy->awaited)
        return false;
    if (folder == 0 || newest > copy->older || !process_counts(process)) {
        copy->from = folder != 0 ? process->document : 0;
        copy->to = instance->workload->generation;
        update_copy_note_done(work, instance);
        update_copy_cancel(work, instance);
        return false;
    }
    snprintf(instance->next_reason, sizeof instance->next_reason, UPDATE_COPY_REASON);
    process->reason[0] = '\0';
    if (mono_diff(work->core->now, copy->since) < UPDATE_COPY_WAIT_MS)
        instance->placed_at = work->core->now;
    (void)instance_reached(work, instance, mono_add(work->core->now, CHECK_MS));
    return true;
}

/* The name of an app's own server ends in that of the app. A release step gets a restore point,
 * which has the dump already. */
static const struct desired_workload *find_server_to_dump(const struct work *work,
                                                          const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count && w->release.hook.command == NULL; i++) {
        const struct desired_workload *server = &desired->workloads[i];

        if (server->backup.before_update && strchr(server->name, '-') != NULL &&
            points_include_server(desired, w->app, server) && work_ready(work, server->name))
            return points_are_automatic(desired, w->app) ? server : NULL;
    }
    return NULL;
}

static int64_t find_newest_dump(const struct work *work, const char *server)
{
    const struct data_claim *claim = data_find(work->data, server);
    int64_t newest = 0;

    if (claim != NULL)
        (void)data_find_copy(work->data, claim->folder, &newest);
    return newest;
}

/* The instances of one app on this node share the request. */
static void end_dump_wait(struct work *work, struct instance *instance)
{
    bool is_shared = false;

    for (size_t i = 0; i < work->instance_count; i++)
        is_shared |= work->instances[i] != instance &&
                     strcmp(work->instances[i]->dump.server, instance->dump.server) == 0;
    if (!is_shared)
        request(work, instance->dump.server, 0);
    instance->dump.server[0] = '\0';
    if (!instance->copy.awaited)
        instance->next_reason[0] = '\0';
}

/* The wait is short, because the update may be the remedy for a server that cannot be dumped. */
bool update_dump_is_awaited(struct work *work, struct instance *instance, uint64_t generation)
{
    struct update_dump *dump = &instance->dump;
    bool is_replaced = generation != instance->process->machine.run_generation &&
                       process_counts(instance->process);
    bool is_over;

    if (is_replaced && dump->generation != instance->workload->generation &&
        begins_update(instance)) {
        const struct desired_workload *server = find_server_to_dump(work, instance->workload);

        dump->generation = instance->workload->generation;
        if (server != NULL) {
            snprintf(dump->server, sizeof dump->server, "%s.0", server->name);
            dump->older = find_older(work, find_newest_dump(work, dump->server));
            dump->since = work->core->now;
            request(work, dump->server, dump->older);
        }
    }
    if (dump->server[0] == '\0')
        return false;
    is_over = !is_replaced || find_newest_dump(work, dump->server) > dump->older;
    if (!is_over && mono_diff(work->core->now, dump->since) >= UPDATE_DUMP_WAIT_MS) {
        outbox_app_event(work->outbox, EFFECT_WARNING, instance->workload->name,
                         "%s is updated without a fresh dump of %s", instance->name, dump->server);
        is_over = true;
    }
    if (is_over) {
        end_dump_wait(work, instance);
        return false;
    }
    snprintf(instance->next_reason, sizeof instance->next_reason, "waits for a dump of %.80s",
             dump->server);
    instance->placed_at = work->core->now;
    (void)instance_reached(work, instance, mono_add(work->core->now, CHECK_MS));
    return true;
}

/* As for an update, the repair of a version that does not serve waits for no copy. */
int64_t update_copy_ask(struct work *work, const struct instance *first)
{
    struct update_copy *copy = &instance_find(work, first->name)->copy;
    uint64_t folder = process_counts(first->process) ? find_folder(work, first) : 0;
    int64_t newest = 0;

    if (folder == 0)
        return 0;
    copy->since = work->core->now;
    copy->follows_step = false; /* this request replaces that one */
    (void)data_find_copy(work->data, folder, &newest);
    request(work, first->name, find_older(work, newest));
    return find_older(work, newest);
}

bool update_copy_is_newer(const struct work *work, const struct instance *first, int64_t older)
{
    uint64_t folder = find_folder(work, first);
    int64_t newest = 0;

    return folder == 0 || (data_find_copy(work->data, folder, &newest) != NULL && newest > older);
}

void update_copy_withdraw(struct work *work, const char *workload)
{
    char first[INSTANCE_MAX];

    snprintf(first, sizeof first, "%s.0", workload);
    request(work, first, 0);
}

void update_copy_note_done(const struct work *work, struct instance *owner)
{
    if (!mono_is_zero(owner->copy.since))
        owner->copy.is_slow = mono_diff(work->core->now, owner->copy.since) > UPDATE_COPY_CLOSED_MS;
    owner->copy.since = MONO_ZERO;
}

/* The copy before this one has carried most of the data, and serves if this one is late. */
bool update_copy_awaits_closed(struct work *work, const struct desired *desired,
                               struct instance *owner)
{
    struct update_copy *copy = &owner->copy;
    uint64_t folder = owner->workload->backup.folder ? find_folder(work, owner) : 0;
    /* Only this copy lets the files go back without a loss, so it is worth a longer pause. */
    bool has_new_image = folder != 0 && file_rollback_has_new_image(desired, owner);
    int64_t newest, limit_ms = has_new_image ? UPDATE_COPY_IMAGE_MS : UPDATE_COPY_CLOSED_MS;

    if (folder == 0 || (copy->is_slow && !has_new_image) || instance_is_alive(owner) ||
        !copy_before_is_untried(work, desired, owner->name)) {
        if (copy->closed_older != 0)
            update_copy_cancel(work, owner);
        return false;
    }
    (void)data_find_copy(work->data, folder, &newest);
    if (copy->closed_older == 0) {
        update_copy_cancel(work, owner);
        copy->closed_older = find_older(work, newest);
        copy->closed_since = work->core->now;
        request(work, owner->name, copy->closed_older);
        if (has_new_image)
            file_rollback_note_closed(work, owner);
    }
    return newest <= copy->closed_older &&
           mono_diff(work->core->now, copy->closed_since) < limit_ms;
}

void update_copy_follow_step(struct work *work, struct instance *owner)
{
    const struct desired_workload *w = owner->workload;
    bool copies_live =
        w->backup.folder && !w->backup.stop && data_folder_of(work->data, owner->name).has_files;

    if (w->order != DESIRED_ORDER_RECREATE || w->release.hook.command == NULL || !copies_live)
        return;
    update_copy_cancel(work, owner);
    owner->copy.older = update_copy_ask(work, owner);
    owner->copy.follows_step = owner->copy.older != 0;
}

int64_t update_copy_wanted(const struct work *work, const char *name)
{
    struct records_walk walk = records_walk(work->flock->records, NODE_NONE, KEY);
    int64_t wanted = 0;

    while (records_next(&walk)) {
        const char *instance = walk.record.key + strlen(KEY);
        const struct peer *peer = flock_find(work->flock, walk.record.author);
        uint32_t replica;
        const struct desired_workload *w = data_workload(work->data, instance, &replica);
        char folder[INSTANCE_MAX];
        int64_t older;

        if (w == NULL || peer == NULL || !flock_present(peer) ||
            walk.record.value_len != TIME_BYTES)
            continue;
        effect_folder_name(w, instance, folder);
        older = (int64_t)get_uint(walk.record.value, TIME_BYTES);
        if (strcmp(folder, name) == 0 && older > wanted)
            wanted = older;
    }
    return wanted;
}
