/* Decides when a release step runs, on which node, and who waits for it.
 *
 * 1. The node that has the workload's first replica offers to run it. It starts when the peers
 *    have the builds too, and none of them offers or runs a step of that workload.
 * 2. A group waits at its gate for the step if that can run beside what runs. Otherwise the
 *    group is applied first, and only the workload and those that share its build wait.
 * 3. A version whose step has succeeded on any present node is done, so a rollback runs none.
 *    So is one whose step is needless after earlier ones (agent/desired/earlier_steps.h).
 */
#include "agent/core/work/release/release.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/work/builds.h"
#include "agent/core/work/release/step.h"
#include "agent/core/work/update/recreate.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/earlier_steps.h"
#include "proto/base/shorten.h"

#define KEY "release/"

bool releases_create(struct work *work)
{
    const struct node_config *config = &work->core->config;

    work->releases = calloc(1, sizeof *work->releases);
    if (work->releases == NULL)
        return false;
    for (size_t i = 0; i < config->release_count; i++) {
        struct release *release = release_add(work, config->releases[i].workload);

        if (release != NULL)
            release->own = config->releases[i];
    }
    return true;
}

void releases_free(struct releases *releases)
{
    if (releases != NULL)
        free(releases->items);
    free(releases);
}

bool releases_exist(const struct work *work)
{
    return work->releases->count > 0;
}

void releases_forget_failures(struct work *work)
{
    for (size_t i = 0; i < work->releases->count; i++)
        work->releases->items[i].failed = work->releases->items[i].backed_up = 0;
}

/* ---- what the peers say ---- */

static bool is_consulted(const struct peer *peer)
{
    return !peer->self && flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS;
}

/* All zero if @peer has no record. */
static struct value_release read_peer(const struct work *work, const struct peer *peer,
                                      const char *workload)
{
    struct value_release value;
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, KEY "%s", workload);
    (void)flock_read(work->flock, peer->id, key, &value_release_codec, &value);
    return value;
}

static bool has_succeeded(const struct work *work, const char *workload, uint64_t version)
{
    bool done = release_is_done(work, workload, version);

    for (size_t i = 0; !done && i < work->flock->peer_count; i++) {
        struct value_release value = read_peer(work, &work->flock->peers[i], workload);

        done = is_consulted(&work->flock->peers[i]) && release_lists(&value, version);
    }
    return done;
}

static bool has_earlier_step(const struct work *work, const struct desired_workload *w,
                             enum earlier_kind kind)
{
    const struct earlier_steps *earlier = w->release.earlier;

    for (size_t i = 0; earlier != NULL && i < earlier->counts[kind]; i++)
        if (has_succeeded(work, w->name, earlier->versions[kind][i]))
            return true;
    return false;
}

/* Whether the data of @w has been migrated for it, and then for newer code. */
static bool has_gone_back(const struct work *work, const struct desired_workload *w)
{
    if (has_earlier_step(work, w, EARLIER_DESCENDANT))
        return true;
    return has_earlier_step(work, w, EARLIER_SAME_CODE) &&
           has_earlier_step(work, w, EARLIER_NEWER_CODE);
}

static bool is_done(const struct work *work, const struct desired_workload *w)
{
    uint64_t version = result_release_version(w);

    return version == 0 || has_succeeded(work, w->name, version) ||
           has_earlier_step(work, w, EARLIER_SAME_SETTINGS) || has_gone_back(work, w);
}

struct survey {
    const struct peer *runs, *offers;
    const struct peer *silent; /* it is about to say what it does about this version */
    bool awaits_canary;        /* a peer waits at its gate for one */
};

/* Whether @peer runs the version of the running workload @w that this node runs. */
static bool runs_the_same(const struct work *work, const struct peer *peer,
                          const struct desired_workload *w)
{
    const struct group *group = commits_find_group(work->commits, w);

    return group == NULL || peer->self ||
           candidate_runs(exchange_app_progress(work->commits, peer, group, w->app).state);
}

/* @waiting: the group at a gate whose plan has @w; NULL: @w runs. */
static struct survey survey_peers(const struct work *work, const struct group *waiting,
                                  const struct desired_workload *w)
{
    struct survey survey = {0};

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_release value = read_peer(work, peer, w->name);
        bool runs_it;

        if (!is_consulted(peer))
            continue;
        if (value.role == VALUE_RELEASE_RUNS)
            survey.runs = peer;
        if (value.role == VALUE_RELEASE_OFFERS)
            survey.offers = peer;
        runs_it =
            waiting != NULL
                ? candidate_runs(exchange_app_progress(work->commits, peer, waiting, w->app).state)
                : peer->commit.commit[0] != '\0' && runs_the_same(work, peer, w);
        /* Version 0 is that of a peer whose record is still on its way. */
        if (value.version != result_release_version(w) &&
            ((runs_it && value.version == 0) ||
             (waiting != NULL && unbuilt_awaits(work->commits, waiting, peer))))
            survey.silent = peer;
        survey.awaits_canary |= waiting == NULL && canary_delays(work->commits, peer, w);
    }
    return survey;
}

/* ---- what a step needs ---- */

/* The first replica of @workload, if it is this node's to run. */
static const struct instance *find_first(const struct work *work, const char *workload)
{
    const struct instance *first = instance_find_replica(work, workload, 0);

    if (first == NULL || !placement_is_here(first->placement) ||
        work->shutdown.phase != SHUTDOWN_NONE)
        return NULL;
    if (first->workload->cron || first->workload->pair != NULL)
        return NULL;
    return !first->workload->singleton || first->process->machine.leased ? first : NULL;
}

/* Whether a ready replica of @w is about to be replaced, perhaps in the middle of the step. The
 * generation in a record includes what the references led to, so it tells only without them. */
static bool is_changing(const struct work *work, const struct desired_workload *w)
{
    bool generation_tells = !w->references && w->pair == NULL;
    struct value_instance value;
    char name[INSTANCE_MAX];

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        for (uint32_t r = 0; flock_present(peer) && r < w->replicas; r++) {
            snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)r);
            if (canary_delays(work->commits, peer, w) ||
                !instance_read(work, peer->id, name, &value) || value.state != VALUE_READY)
                continue;
            if (outdated_read(work, peer, name) || !runs_the_same(work, peer, w))
                return true;
            if (generation_tells && value.generation != w->generation)
                return true;
        }
    }
    return false;
}

/* A hook may make what the step needs, such as its database, without a restart. */
static bool offers_the_same(const struct desired_workload *now, const struct desired_workload *next)
{
    return reload_has_files(next, DESIRED_CHANGE_HOOK) ? now->digest == next->digest
                                                       : now->generation == next->generation;
}

/* Whether the step of @w, of @desired, has all that it needs here; if not, @reason says why. */
static bool is_provided(const struct work *work, const struct desired *desired,
                        const struct desired_workload *w, const struct instance *first,
                        char reason[VALUE_REASON_MAX])
{
    const struct desired_workload *applied = first->workload;
    const char *user = w->user != NULL ? w->user : "";
    const char *applied_user = applied->user != NULL ? applied->user : "";

    if (w->backup.before_update && !applied->backup.before_update)
        return false; /* backups follow the applied commit */
    /* Another user would take the folder from the version that runs. */
    if (kept_shared_folder(w) != kept_shared_folder(applied) || strcmp(user, applied_user) != 0)
        return false;
    if (prerequisites_check_node(work, w, reason, VALUE_REASON_MAX) != PREREQUISITE_MET ||
        !kept_may_start(work, first, reason, VALUE_REASON_MAX))
        return false;
    for (const char *const *object = w->depends_objects; *object != NULL; object++)
        if (!depends_ready(work, *object, reason, VALUE_REASON_MAX))
            return false;
    for (const char *const *name = w->needs; *name != NULL; name++) {
        const struct desired_workload *now = desired_workload(work->core->desired, *name);

        snprintf(reason, VALUE_REASON_MAX, "waits for %s to be ready", *name);
        if (now == NULL || !offers_the_same(now, desired_workload(desired, *name)) ||
            !work_ready(work, *name) || is_changing(work, now))
            return false;
    }
    return true;
}

/* backup.beforeUpdate must save the data as it was before the step. */
static bool awaits_backup(struct work *work, struct release *release, const struct instance *first,
                          uint64_t version)
{
    if (release->backed_up != version) {
        release->backed_up = version;
        release->older = update_copy_ask(work, first);
        release->asked_at = work->core->now;
    }
    if (release->older == 0 || update_copy_is_newer(work, first, release->older))
        return false;
    if (mono_diff(work->core->now, release->asked_at) >= UPDATE_COPY_WAIT_MS)
        release_fail(work, release, version, "no backup was made before it. See agentctl data");
    return true;
}

/* ---- one workload ---- */

/* Returns this node's role in the step of @w, which is neither done nor running here. */
static uint8_t advance(struct work *work, struct release *release, const struct desired *desired,
                       const struct desired_workload *w, const struct survey *peers)
{
    const struct instance *first = find_first(work, w->name);
    const struct peer *rival = peers->runs != NULL ? peers->runs : peers->offers;
    const struct peer *awaited = rival != NULL ? rival : peers->silent;
    uint64_t version = result_release_version(w);
    char why[VALUE_REASON_MAX] = "";

    if (first == NULL)
        return VALUE_RELEASE_WATCHES;
    if (!is_provided(work, desired, w, first, why)) {
        if (desired != work->core->desired)
            return VALUE_RELEASE_WATCHES; /* rule 2 */
        shorten_format(release->reason, sizeof release->reason, "the release step of %s %s",
                       w->name, why);
        return VALUE_RELEASE_OFFERS;
    }
    if (awaited != NULL && release->older == 0 && release->point.version == 0) {
        shorten_format(release->reason, sizeof release->reason,
                       "the release step of %s waits for %s", w->name, awaited->head.name);
        return VALUE_RELEASE_OFFERS;
    }
    if (awaits_backup(work, release, first, version))
        shorten_format(release->reason, sizeof release->reason,
                       "the release step of %s waits for a backup (backup.beforeUpdate)", w->name);
    else if (release_awaits_point(work, release, desired, w, first))
        shorten_format(release->reason, sizeof release->reason,
                       "the release step of %s waits for a restore point", w->name);
    else if (recreate_delays_step(work, desired, w, first))
        shorten_format(release->reason, sizeof release->reason,
                       "the release step of %s waits until its data is not in use", w->name);
    else
        release_start(work, release, desired, w, first);
    return VALUE_RELEASE_RUNS;
}

static const struct desired_workload *find_with_step(const struct desired *desired,
                                                     const char *name)
{
    const struct desired_workload *w = desired_workload(desired, name);

    return w != NULL && result_release_version(w) != 0 ? w : NULL;
}

/* Stores what a peer has done, so that it still counts when that peer is gone. A needless step is
 * stored as done too. */
static void remember(struct work *work, struct release *release, const struct desired_workload *w,
                     size_t among_first)
{
    struct value_release recent = release->own.value;

    if (recent.count > among_first)
        recent.count = (uint8_t)among_first;
    if (w == NULL || release_lists(&recent, result_release_version(w)) || !is_done(work, w))
        return;
    if (!has_succeeded(work, w->name, result_release_version(w)) && has_gone_back(work, w))
        outbox_app_event(work->outbox, EFFECT_INFO, w->name,
                         "%s does not repeat its release step, because that of newer code has run",
                         w->name);
    release_set_done(work, release, result_release_version(w));
}

static void publish(struct work *work, const struct release *release)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, KEY "%s", release->own.workload);
    flock_publish_value(work->flock, key, &value_release_codec, &release->own.value);
}

/* The group at a gate that changes the workload @name, once this node has its builds; or NULL. */
static const struct group *find_built(const struct work *work, const char *name)
{
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next) {
        const struct desired_workload *w = desired_workload(gates_plan(group), name);

        if (group->gate.has_builds && w != NULL && builds_concern(work, group, w))
            return group;
    }
    return NULL;
}

static void update_release(struct work *work, struct release *release)
{
    const struct group *waiting = find_built(work, release->own.workload);
    const struct desired *built = waiting != NULL ? gates_plan(waiting) : NULL;
    const struct desired *desired = work->core->desired;
    const struct desired_workload *w = find_with_step(desired, release->own.workload);
    const struct desired_workload *next = find_with_step(built, release->own.workload);
    struct value_release *value = &release->own.value;
    struct survey peers = {0};
    bool is_due, is_offered;

    remember(work, release, w, VALUE_RELEASE_DONE_MAX / 2);
    remember(work, release, next, VALUE_RELEASE_DONE_MAX);
    if (next != NULL &&
        (w == NULL || is_done(work, w) || release->failed != 0 || release->running != 0)) {
        desired = built;
        w = next;
    }
    value->version = w != NULL ? result_release_version(w) : 0;
    value->role = VALUE_RELEASE_WATCHES;
    is_due = w != NULL && !is_done(work, w) && release->failed != value->version;
    snprintf(release->reason, sizeof release->reason, "waits for the release step of %s",
             release->own.workload);
    if (is_due)
        peers = survey_peers(work, desired == built ? waiting : NULL, w);
    if (is_due && release->running == 0)
        value->role = advance(work, release, desired, w, &peers);
    if (release->older != 0 && (value->role != VALUE_RELEASE_RUNS || release->running != 0)) {
        update_copy_withdraw(work, release->own.workload);
        release->older = 0;
        release->backed_up = 0;
    }
    if (value->role != VALUE_RELEASE_RUNS || release->running != 0)
        release->point.version = 0;
    if (release->running != 0)
        value->role = VALUE_RELEASE_RUNS;
    if (release->running != 0 || (value->role == VALUE_RELEASE_WATCHES && peers.runs != NULL))
        shorten_format(release->reason, sizeof release->reason,
                       "running the release step of %s on %s", release->own.workload,
                       release->running != 0 ? work->core->config.head.name
                                             : peers.runs->head.name);
    release->elsewhere = peers.runs != NULL;
    is_offered = value->role != VALUE_RELEASE_WATCHES || peers.runs != NULL || peers.offers != NULL;
    release->stalled = false;
    if (is_due && !is_offered)
        release->stalled = peers.awaits_canary || work_pending(work, w->name) != NULL;
    publish(work, release);
}

/* ---- all workloads ---- */

static void add_all(struct work *work, const struct desired *desired)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (desired->workloads[i].release.hook.command != NULL)
            (void)release_add(work, desired->workloads[i].name);
}

static bool is_planned(const struct work *work, const char *name)
{
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        if (desired_workload(gates_plan(group), name) != NULL)
            return true;
    return false;
}

/* A workload that comes back may have lost its data, so its steps must run again. */
static void forget_removed(struct work *work)
{
    char key[RECORD_KEY_MAX];

    for (size_t i = work->releases->count; i-- > 0;) {
        struct release *release = &work->releases->items[i];
        const char *name = release->own.workload;

        if (release->running != 0 || desired_workload(work->core->desired, name) != NULL ||
            is_planned(work, name))
            continue;
        snprintf(key, sizeof key, KEY "%s", name);
        flock_unpublish(work->flock, key);
        release->own.value.count = 0;
        release_store(work, release);
        *release = work->releases->items[--work->releases->count];
    }
}

void releases_update(struct work *work, bool is_settled)
{
    bool changed = false;

    add_all(work, work->core->desired);
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next)
        if (group->gate.has_builds)
            add_all(work, gates_plan(group));
    for (size_t i = 0; i < work->releases->count; i++) {
        struct release *release = &work->releases->items[i];
        uint64_t before = hash64_mix(hash64_string(release->reason), release->failed);
        uint64_t newest = release->own.value.done[0];

        update_release(work, release);
        changed |= newest != release->own.value.done[0] ||
                   before != hash64_mix(hash64_string(release->reason), release->failed);
    }
    if (is_settled)
        forget_removed(work);
    if (changed) {
        work->dirty = true;
        work_update(work);
    }
}

/* ---- who waits ---- */

/* The workload of the applied commit whose step @w still waits for, or NULL. */
static const struct desired_workload *find_awaited(const struct work *work,
                                                   const struct desired_workload *w)
{
    const struct desired_workload *owner =
        w->release.owner != NULL ? desired_workload(work->core->desired, w->release.owner) : NULL;

    return owner != NULL && !is_done(work, owner) ? owner : NULL;
}

enum prerequisite_state releases_check(const struct work *work, const struct desired_workload *w,
                                       char *reason, size_t size)
{
    const struct desired_workload *owner = find_awaited(work, w);
    const struct release *release = owner != NULL ? release_find(work, owner->name) : NULL;

    if (owner == NULL)
        return PREREQUISITE_MET;
    if (release == NULL) {
        snprintf(reason, size, "waits for the release step of %s", owner->name);
        return PREREQUISITE_UNKNOWN;
    }
    snprintf(reason, size, "%s",
             release->failed == result_release_version(owner) ? release->failure : release->reason);
    /* The health timeout runs while the step only waits, because that may never end. */
    return release->own.value.role == VALUE_RELEASE_RUNS || release->elsewhere
               ? PREREQUISITE_INSTALLING
               : PREREQUISITE_FAILED;
}

bool releases_is_stalled(const struct work *work, const struct desired_workload *w)
{
    const struct desired_workload *owner = find_awaited(work, w);
    const struct release *release = owner != NULL ? release_find(work, owner->name) : NULL;

    return release != NULL && release->stalled;
}

/* A step is never interrupted, so that of a dropped candidate can keep the running @w stopped. */
static bool is_stopped_for_step(const struct work *work, const struct release *release,
                                const struct desired_workload *w)
{
    return release->running != 0 && w->order == DESIRED_ORDER_RECREATE &&
           !work_ready(work, w->name);
}

void releases_find_progress(const struct work *work, const struct group *group,
                            struct unbuilt_progress *progress)
{
    bool is_at_gate = group->phase == GROUP_AT_GATE;
    const struct desired *desired = is_at_gate ? gates_plan(group) : work->core->desired;

    for (size_t i = 0; i < work->releases->count && progress->state != PREREQUISITE_FAILED; i++) {
        const struct release *release = &work->releases->items[i];
        const struct desired_workload *w = find_with_step(desired, release->own.workload);
        uint64_t version = w != NULL ? result_release_version(w) : 0;
        bool has_failed = release->failed == version;
        uint8_t role = release->own.value.role;
        const struct desired_workload *applied =
            is_at_gate ? NULL : desired_workload(desired, release->own.workload);

        if (applied != NULL && builds_concern(work, group, applied) &&
            is_stopped_for_step(work, release, applied)) {
            *progress = (struct unbuilt_progress){.state = PREREQUISITE_INSTALLING,
                                                  .item = {.workload = applied}};
            memcpy(progress->item.text, release->reason, sizeof progress->item.text);
        }
        if (w == NULL || is_done(work, w) || !builds_concern(work, group, w))
            continue;
        /* Its peers wait at the gate as long as the node that runs the step does. */
        if (!has_failed &&
            (is_at_gate ? role == VALUE_RELEASE_WATCHES || release->own.value.version != version
                        : role != VALUE_RELEASE_RUNS && !release->elsewhere))
            continue;
        *progress = (struct unbuilt_progress){.state = has_failed ? PREREQUISITE_FAILED
                                                                  : PREREQUISITE_INSTALLING,
                                              .item = {.workload = w, .log_since = release->since},
                                              .key = version};
        memcpy(progress->item.text, has_failed ? release->failure : release->reason,
               sizeof progress->item.text);
        snprintf(progress->item.log, sizeof progress->item.log, "%s" RELEASE_SUFFIX, w->name);
    }
}

bool releases_use_folder(const struct work *work, const char *name)
{
    char first[INSTANCE_MAX], folder[INSTANCE_MAX];

    for (size_t i = 0; i < work->releases->count; i++) {
        const char *workload = work->releases->items[i].own.workload;
        const struct desired *desired = work->core->desired;
        const struct desired_workload *w = desired_workload(desired, workload);

        if (work->releases->items[i].running == 0)
            continue;
        snprintf(first, sizeof first, "%s.0", workload);
        if (w != NULL)
            effect_folder_name(w, first, folder);
        if (name == NULL || strcmp(name, w != NULL ? folder : first) == 0)
            return true;
    }
    return false;
}
