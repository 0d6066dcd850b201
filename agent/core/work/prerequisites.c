/* Prerequisites: the packages, mounts, devices and results that workloads need on this node. This
 * file decides which are needed and who must wait for them. agent/deploy/prerequisites installs the
 * packages and watches the mounts and devices; builds.c asks for the results. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/core/data/disks.h"
#include "agent/core/flock/waits.h"
#include "agent/core/work/builds.h"
#include "agent/core/work/fillers.h"
#include "agent/core/work/release/release.h"
#include "agent/desired/offsite.h"
#include "proto/base/filler.h"
#include "proto/record/value_installing.h"

#define INSTALLING_KEY "installing" /* this record exists while its author installs packages */
#define INSTALLING_FOR_KEY "installing-for"
#define PREREQUISITES_AWAITED_MAX                                                                  \
    64 /* with so many unready dependencies, any installation counts */

static uint64_t packages_key(const char *const *packages)
{
    uint64_t key = 1;

    for (; *packages != NULL; packages++)
        key = hash64_mix(key, hash64_string(*packages));
    return key;
}

static uint64_t mount_key(const char *path)
{
    return hash64_mix(2, hash64_string(path));
}

static uint64_t folder_key(const struct host_folder *folder)
{
    return hash64_mix(4, hash64_string(folder->path));
}

static uint64_t device_key(const char *device)
{
    return hash64_mix(3, hash64_string(device));
}

static struct prerequisite *find_prerequisite(const struct work *work, uint64_t key)
{
    for (size_t i = 0; i < work->prerequisite_count; i++)
        if (work->prerequisites[i].key == key)
            return &work->prerequisites[i];
    return NULL;
}

/* ---- which are needed ---- */

/* A node installs ahead of a failover. A data claim may also place a replica against the labels,
 * and backup.verify runs on whichever node has the copy. */
static bool may_run_here(const struct work *work, const struct desired_workload *w)
{
    if (w->replicas > 0 && w->backup.folder && w->backup.verify.command != NULL)
        return true;
    for (size_t i = 0; i < work->instance_count; i++)
        if (work->instances[i]->workload == w && placement_is_here(work->instances[i]->placement) &&
            !w->cron)
            return true;
    return (w->cron ? !w->schedule.suspend : w->replicas > 0) &&
           work_may_run(work, w, work->core->config.self);
}

static void add_needed(struct effect_prerequisite *list, size_t *count,
                       struct effect_prerequisite needed)
{
    for (size_t i = 0; i < *count; i++)
        if (list[i].key == needed.key)
            return;
    list[(*count)++] = needed;
}

static void add_packages(struct effect_prerequisite *list, size_t *count,
                         const char *const *packages)
{
    if (packages != NULL)
        add_needed(list, count,
                   (struct effect_prerequisite){packages_key(packages), .packages = packages});
}

/* The commands files and run need an image even if it does not run, as before its first start. */
static bool needs_results_here(const struct work *work, const struct desired_workload *w)
{
    if (w->image != NULL && !w->cron && w->replicas == 0)
        return work_may_run(work, w, work->core->config.self);
    return w->result_count > 0 && may_run_here(work, w);
}

static void add_results(const struct work *work, const struct desired *desired,
                        struct effect_prerequisite *list, size_t *count)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (!needs_results_here(work, w))
            continue;
        for (size_t k = 0; k < w->result_count; k++) {
            add_packages(list, count, w->results[k].runtime_packages);
            add_packages(list, count, w->results[k].packages);
            add_needed(list, count, (struct effect_prerequisite){.key = w->results[k].key});
        }
    }
}

static size_t count_declared(const struct desired *desired)
{
    size_t count = desired != NULL && desired->offsite != NULL;

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        count += w->packages != NULL;
        count += 3 * w->result_count; /* each with two lists of packages */
        count += text_list_count(w->mounts) + text_list_count(w->devices);
        count += storage_of(w).folder_count;
    }
    return count;
}

/* The state of a disk of cluster.yaml says more than its mount does. */
static void add_folders(struct effect_prerequisite *list, size_t *count,
                        const struct desired_storage *storage)
{
    for (size_t i = 0; i < storage->folder_count; i++) {
        const struct host_folder *folder = &storage->folders[i];

        if (folder->disk[0] == '\0')
            add_needed(list, count,
                       (struct effect_prerequisite){folder_key(folder), .mount = folder->path,
                                                    .is_folder = true});
    }
}

static size_t list_needed(const struct work *work, struct effect_prerequisite *list)
{
    static const char *const restic[] = {"restic", NULL};
    const struct desired *desired = work->core->desired;
    size_t count = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const char *const *device = w->devices;
        const struct desired_storage storage = storage_of(w);
        bool needs_any =
            w->packages != NULL || w->mounts != NULL || device != NULL || storage.folder_count > 0;

        if (!needs_any || !may_run_here(work, w))
            continue;
        add_folders(list, &count, &storage);
        add_packages(list, &count, w->packages);
        for (const char *const *path = w->mounts; path != NULL && *path != NULL; path++)
            add_needed(list, &count,
                       (struct effect_prerequisite){mount_key(*path), .mount = *path});
        for (; device != NULL && *device != NULL; device++)
            add_needed(list, &count,
                       (struct effect_prerequisite){device_key(*device), .device = *device});
    }
    add_results(work, desired, list, &count);
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        add_results(work, builds_find_plan(group), list, &count);
    if (offsite_is_for(desired->offsite, work->core->config.head.name,
                       work->core->config.coordinator))
        add_packages(list, &count, restic);
    return count;
}

static bool is_delayed(enum prerequisite_state state)
{
    return state == PREREQUISITE_INSTALLING || state == PREREQUISITE_BLOCKED;
}

static bool is_installing(const struct work *work)
{
    for (size_t i = 0; i < work->prerequisite_count; i++)
        if (is_delayed(work->prerequisites[i].state))
            return true;
    return false;
}

/* A node installs one list of packages at a time, and the others are queued. "": there is none. */
static const char *find_package_step(const struct work *work)
{
    const char *step = "";

    for (size_t i = 0; i < work->prerequisite_count; i++) {
        const struct prerequisite *known = &work->prerequisites[i];

        if (known->package_step[0] != '\0' && (step[0] == '\0' || !known->is_queued))
            step = known->package_step;
    }
    return step;
}

/* False: they do not fit. */
static bool list_delayed(const struct work *work, struct value_installing *value)
{
    const struct desired *desired = work->core->desired;
    char discarded[VALUE_REASON_MAX];

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        enum prerequisite_state state =
            prerequisites_check_node(work, w, discarded, sizeof discarded);

        if (state == PREREQUISITE_MET || state == PREREQUISITE_FAILED || !may_run_here(work, w))
            continue;
        if (value->count == VALUE_INSTALLING_MAX)
            return false;
        value->workloads[value->count++] = (uint32_t)hash64_string(w->name);
    }
    return true;
}

static void publish_installing(struct work *work)
{
    static const uint8_t yes[] = {0xc3}; /* msgpack's true; only the record's existence matters */
    struct value_installing delayed = {0};

    waits_set_package_step(work->flock, find_package_step(work));
    if (is_installing(work) && list_delayed(work, &delayed))
        flock_publish_value(work->flock, INSTALLING_FOR_KEY, &value_installing_codec, &delayed);
    else
        flock_unpublish(work->flock, INSTALLING_FOR_KEY);
    if (is_installing(work))
        flock_publish(work->flock, INSTALLING_KEY, yes, sizeof yes);
    else
        flock_unpublish(work->flock, INSTALLING_KEY);
}

void prerequisites_update(struct work *work)
{
    size_t room = count_declared(work->core->desired), count;
    bool changed = work->prerequisites_number != work->core->desired_number;
    struct effect_prerequisite *needed;
    struct prerequisite *known;

    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        room += count_declared(builds_find_plan(group));
    if (room == 0 && work->prerequisite_count == 0)
        return;
    needed = outbox_alloc(work->outbox, (room + 1) * sizeof *needed);
    known = calloc(room + 1, sizeof *known);
    if (needed == NULL || known == NULL) {
        free(known);
        work->outbox->no_memory = true;
        return;
    }
    count = list_needed(work, needed);
    changed = changed || count != work->prerequisite_count;
    for (size_t i = 0; i < count; i++) {
        const struct prerequisite *before = find_prerequisite(work, needed[i].key);

        known[i] = before != NULL ? *before : (struct prerequisite){.key = needed[i].key};
        changed = changed || before == NULL;
    }
    free(work->prerequisites);
    work->prerequisites = known;
    work->prerequisite_count = count;
    work->prerequisites_number = work->core->desired_number;
    if (changed) {
        outbox_add(work->outbox, EFFECT_PREREQUISITES)->prerequisites =
            (struct effect_prerequisites){needed, count};
        publish_installing(work);
    }
}

void work_prerequisite(struct work *work, const struct prerequisite *event)
{
    struct prerequisite *known = find_prerequisite(work, event->key);
    mono_t delayed_at;

    if (known == NULL)
        return;
    if (is_delayed(known->state))
        work->installed_at = work->core->now;
    /* A first check comes after the installation that was under way. */
    delayed_at = known->delayed_at;
    if (is_delayed(known->state) || known->state == PREREQUISITE_UNKNOWN)
        delayed_at = work->installed_at;
    *known = *event;
    known->delayed_at = delayed_at;
    publish_installing(work);
    work->dirty = true;
}

/* ---- who waits ---- */

static enum prerequisite_state read_state(const struct work *work, uint64_t key, char *reason,
                                          size_t size)
{
    const struct prerequisite *known = find_prerequisite(work, key);
    enum prerequisite_state state = known != NULL ? known->state : PREREQUISITE_UNKNOWN;

    if (state == PREREQUISITE_UNKNOWN)
        snprintf(reason, size, "%s",
                 is_installing(work) ? "installing packages: queued"
                                     : "waits for its packages and mounts to be checked");
    else if (state != PREREQUISITE_MET)
        snprintf(reason, size, "%s", known->reason);
    return state;
}

bool prerequisites_has_result(const struct work *work, const struct desired_result *result)
{
    return find_prerequisite(work, result->key) != NULL;
}

enum prerequisite_state prerequisites_check_tools(const struct work *work,
                                                  const struct desired_result *result, char *reason,
                                                  size_t size)
{
    enum prerequisite_state state = PREREQUISITE_MET;

    if (result->runtime_packages != NULL)
        state = read_state(work, packages_key(result->runtime_packages), reason, size);
    if (state == PREREQUISITE_MET && result->packages != NULL)
        state = read_state(work, packages_key(result->packages), reason, size);
    for (size_t i = 0; state == PREREQUISITE_MET && i < result->download_count; i++)
        state = read_state(work, result->downloads[i].key, reason, size);
    return state;
}

enum prerequisite_state prerequisites_check_result(const struct work *work,
                                                   const struct desired_result *result,
                                                   char *reason, size_t size)
{
    enum prerequisite_state state = read_state(work, result->key, reason, size), tools;

    if (state == PREREQUISITE_UNKNOWN)
        snprintf(reason, size, "waits for its builds and downloads to be checked");
    if (state == PREREQUISITE_MET || state == PREREQUISITE_UNKNOWN)
        return state; /* a result that is there needs no compiler */
    tools = prerequisites_check_tools(work, result, reason, size);
    if (tools == PREREQUISITE_MET)
        return state;
    return tools != PREREQUISITE_UNKNOWN ? tools : PREREQUISITE_INSTALLING;
}

/* A data claim can place a workload against its nodeSelector. A device of the same name on that
 * node is another device. */
static enum prerequisite_state
check_devices(const struct work *work, const struct desired_workload *w, char *reason, size_t size)
{
    size_t count = text_list_count(w->devices);
    enum prerequisite_state state = PREREQUISITE_MET;

    if (count > 0 &&
        !desired_selects(w, work->core->config.head.name, flock_self(work->flock)->labels)) {
        snprintf(reason, size, "its devices are on another Pi than its data: see agentctl data");
        return PREREQUISITE_FAILED;
    }
    for (size_t i = 0; state == PREREQUISITE_MET && i < count; i++)
        state = read_state(work, device_key(w->devices[i]), reason, size);
    return state;
}

static enum prerequisite_state
check_storage(const struct work *work, const struct desired_workload *w, char *reason, size_t size)
{
    const struct desired_storage storage = storage_of(w);
    enum prerequisite_state state =
        disks_allow_run(work->flock, w, reason, size) ? PREREQUISITE_MET : PREREQUISITE_FAILED;

    for (size_t i = 0; state == PREREQUISITE_MET && i < storage.folder_count; i++)
        if (storage.folders[i].disk[0] == '\0')
            state = read_state(work, folder_key(&storage.folders[i]), reason, size);
    return state;
}

enum prerequisite_state prerequisites_check_node(const struct work *work,
                                                 const struct desired_workload *w, char *reason,
                                                 size_t size)
{
    enum prerequisite_state state = PREREQUISITE_MET;

    if (w->packages != NULL)
        state = read_state(work, packages_key(w->packages), reason, size);
    for (size_t i = 0; state == PREREQUISITE_MET && w->mounts != NULL && w->mounts[i] != NULL; i++)
        state = read_state(work, mount_key(w->mounts[i]), reason, size);
    if (state == PREREQUISITE_MET)
        state = check_devices(work, w, reason, size);
    if (state == PREREQUISITE_MET)
        state = check_storage(work, w, reason, size);
    for (size_t i = 0; state == PREREQUISITE_MET && i < w->result_count; i++)
        state = prerequisites_check_result(work, &w->results[i], reason, size);
    return state;
}

enum prerequisite_state prerequisites_check(const struct work *work,
                                            const struct desired_workload *w, char *reason,
                                            size_t size)
{
    enum prerequisite_state state = prerequisites_check_node(work, w, reason, size);

    /* Nothing is checked for such a job (may_run_here), so no result is to come. */
    if (state == PREREQUISITE_UNKNOWN && w->cron && w->schedule.suspend)
        snprintf(reason, size, "waits, because its app is stopped or the job is suspended");
    if (fillers_include(work->flock, w)) {
        snprintf(reason, size, FILLER_REASON);
        return PREREQUISITE_BLOCKED;
    }
    return state == PREREQUISITE_MET ? releases_check(work, w, reason, size) : state;
}

static bool awaits_list(const struct work *work, const char *const *packages)
{
    const struct prerequisite *known =
        packages != NULL ? find_prerequisite(work, packages_key(packages)) : NULL;

    if (known == NULL)
        return false;
    if (known->state == PREREQUISITE_UNKNOWN) /* its check comes after the installation */
        return find_package_step(work)[0] != '\0';
    return known->package_step[0] != '\0';
}

bool prerequisites_awaits_tools(const struct work *work, const struct desired_workload *w)
{
    for (size_t i = 0; i < w->result_count; i++) {
        const struct desired_result *result = &w->results[i];
        const struct prerequisite *known = find_prerequisite(work, result->key);

        if (known == NULL || known->state == PREREQUISITE_MET)
            continue;
        if (awaits_list(work, result->runtime_packages) || awaits_list(work, result->packages))
            return true;
    }
    return false;
}

bool prerequisites_awaits_packages(const struct work *work, const struct desired_workload *w)
{
    return awaits_list(work, w->packages) || prerequisites_awaits_tools(work, w);
}

bool prerequisites_are_lost(const struct work *work, const struct desired_workload *w)
{
    char discarded[VALUE_REASON_MAX];

    if (w == NULL)
        return false;
    if (fillers_include(work->flock, w) ||
        check_devices(work, w, discarded, sizeof discarded) == PREREQUISITE_FAILED ||
        check_storage(work, w, discarded, sizeof discarded) == PREREQUISITE_FAILED)
        return true;
    for (size_t i = 0; w->mounts != NULL && w->mounts[i] != NULL; i++) {
        const struct prerequisite *known = find_prerequisite(work, mount_key(w->mounts[i]));

        if (known != NULL && known->state == PREREQUISITE_FAILED)
            return true;
    }
    return false;
}

bool prerequisites_peer_installs(const struct work *work, const struct peer *peer)
{
    return flock_present(peer) && flock_has_record(work->flock, peer->id, INSTALLING_KEY);
}

static bool installs_for(const struct work *work, const struct peer *peer,
                         const struct desired_workload *w)
{
    struct value_installing delayed;

    if ((w->packages == NULL && w->mounts == NULL && w->result_count == 0) ||
        !prerequisites_peer_installs(work, peer))
        return false;
    if (!flock_read(work->flock, peer->id, INSTALLING_FOR_KEY, &value_installing_codec, &delayed))
        return true; /* that record may be on its way */
    return value_installing_has(&delayed, w->name);
}

bool prerequisites_any_installs_for(const struct work *work, const struct desired_workload *w)
{
    for (size_t i = 0; i < work->flock->peer_count; i++)
        if (installs_for(work, &work->flock->peers[i], w))
            return true;
    return false;
}

struct awaited { /* a workload, and the unready ones that it waits for in the end */
    const struct desired_workload *items[PREREQUISITES_AWAITED_MAX];
    size_t count;
};

static void add_awaited(const struct work *work, struct awaited *awaited, const char *const *names)
{
    for (; names != NULL && *names != NULL && awaited->count < PREREQUISITES_AWAITED_MAX; names++) {
        const struct desired_workload *w = desired_workload(work->core->desired, *names);
        size_t at = 0;

        while (at < awaited->count && awaited->items[at] != w)
            at++;
        if (w != NULL && at == awaited->count && !work_ready(work, w->name))
            awaited->items[awaited->count++] = w;
    }
}

bool prerequisites_any_awaited(const struct work *work, const struct peer *peer,
                               const struct desired_workload *w, workload_test *test)
{
    struct awaited awaited = {{w}, 1};

    for (size_t i = 0; i < awaited.count; i++) {
        if (test(work, peer, awaited.items[i]))
            return true;
        add_awaited(work, &awaited, awaited.items[i]->needs);
    }
    return awaited.count == PREREQUISITES_AWAITED_MAX;
}

bool prerequisites_peer_delays(const struct work *work, const struct peer *peer,
                               const struct desired_workload *w)
{
    return prerequisites_peer_installs(work, peer) &&
           prerequisites_any_awaited(work, peer, w, installs_for);
}

mono_t prerequisites_delayed_at(const struct work *work, const struct desired_workload *w)
{
    const struct prerequisite *known =
        w->packages != NULL ? find_prerequisite(work, packages_key(w->packages)) : NULL;

    if (known == NULL)
        return MONO_ZERO;
    return known->state == PREREQUISITE_UNKNOWN ? work->installed_at : known->delayed_at;
}

bool prerequisites_delay(const struct work *work, const struct instance *instance)
{
    char discarded[VALUE_REASON_MAX];
    enum prerequisite_state state =
        prerequisites_check(work, instance->workload, discarded, sizeof discarded);

    if (state == PREREQUISITE_UNKNOWN) /* its check comes after the running installation */
        return is_installing(work);
    if (state != PREREQUISITE_MET)
        return is_delayed(state);
    if (instance->process->machine.permitted)
        return false;
    /* What it waits for may be a workload whose packages are being installed. */
    for (size_t i = 0; i < work->flock->peer_count; i++)
        if (prerequisites_peer_delays(work, &work->flock->peers[i], instance->workload))
            return true;
    return false;
}
