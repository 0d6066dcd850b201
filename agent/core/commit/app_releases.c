#include "agent/core/commit/app_releases.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/gates.h"
#include "agent/desired/results.h"
#include "proto/base/earlier.h"
#include "proto/base/text.h"

/* ---- causes ---- */

static const uint8_t stage_codes[] = {[VALUE_CULPRIT_HEALTH] = CAUSE_UNKNOWN,
                                      [VALUE_CULPRIT_FIT] = CAUSE_NO_FIT,
                                      [VALUE_CULPRIT_BUILD] = CAUSE_BUILD,
                                      [VALUE_CULPRIT_START] = CAUSE_START};

uint8_t app_releases_find_code(const struct evidence *item)
{
    static const uint8_t codes[WHY_COUNT] = {
        [WHY_K3S_STARTING] = CAUSE_K3S,
        [WHY_K3S_FAILED] = CAUSE_K3S,
        [WHY_PROXY] = CAUSE_PROXY,
        [WHY_BUILDING] = CAUSE_PREPARING,
        [WHY_DEPENDENCY_INSTALLS] = CAUSE_DEPENDENCY,
        [WHY_DEPENDENCY] = CAUSE_DEPENDENCY,
        [WHY_INSTALLING] = CAUSE_PREPARING,
        [WHY_STARTING] = CAUSE_NOT_READY,
        [WHY_EXITED] = CAUSE_EXITED,
        [WHY_BUILD_FAILED] = CAUSE_PREPARING,
        [WHY_NO_FIT] = CAUSE_NO_FIT,
        [WHY_LOOPBACK] = CAUSE_LOOPBACK,
        [WHY_REFUSED] = CAUSE_REFUSED,
        [WHY_REQUESTS] = CAUSE_REQUESTS,
    };

    if (item->stage != VALUE_CULPRIT_HEALTH)
        return stage_codes[item->stage];
    return text_ends_with(item->log, ".release") ? CAUSE_RELEASE_STEP : codes[item->why];
}

struct release_cause app_releases_own_cause(const struct commits *commits,
                                            const struct blame *blame)
{
    struct release_cause cause = {.code = blame->code, .detail = blame->failure};

    memcpy(cause.workload, blame->culprit.workload, sizeof cause.workload);
    memcpy(cause.detail.node, commits->core->config.head.name, sizeof cause.detail.node);
    cause.detail.until = commits->core->wall > 0 ? commits->core->wall : 0;
    return cause;
}

struct release_cause app_releases_latest_cause(const struct commits *commits)
{
    struct release_cause cause = {.detail = commits->marks.failure};
    struct value_culprit culprit;

    if (failure_read_culprit(commits, &culprit)) {
        cause.code = stage_codes[culprit.stage];
        memcpy(cause.workload, culprit.workload, sizeof cause.workload);
    } else if (cause.detail.log[0] == '\0' && earlier_has_failed_to_build(cause.detail.cause)) {
        cause.code = CAUSE_BUILD;
    } else if (earlier_has_failed_to_start(cause.detail.cause)) {
        cause.code = CAUSE_START;
    }
    return cause;
}

static bool has_failed_with(const struct app_release *release, const char *commit)
{
    return release->value.result == APP_RELEASE_FAILED &&
           strcmp(release->value.commit, commit) == 0;
}

/* A peer may know the cause better. Its record "failure" names a commit and no group. */
static void take_latest_failure(struct commits *commits)
{
    struct release_log *log = &commits->releases.log;
    const struct release_cause cause = app_releases_latest_cause(commits);
    const struct app_release *first = NULL;

    for (size_t i = 0; i < log->count; i++) {
        if (!has_failed_with(log->items[i], cause.detail.commit))
            continue;
        if (first == NULL)
            first = log->items[i];
        if (log->items[i]->group != first->group || !log->items[i]->is_current)
            return;
    }
    for (size_t i = 0; first != NULL && i < log->count; i++)
        if (has_failed_with(log->items[i], cause.detail.commit))
            release_log_offer_cause(log, log->items[i], &cause);
}

/* ---- the data that a failed release has run on ---- */

static const char *find_owner(const struct desired_workload *w)
{
    return w->data_from != NULL ? w->data_from : w->name;
}

uint64_t app_releases_folder_version(const struct desired *desired, const char *owner)
{
    uint64_t version = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (strcmp(find_owner(w), owner) == 0)
            version = hash64_mix(hash64_mix(version, w->generation), result_release_version(w));
    }
    return version | 1U;
}

/* A folder's node publishes each new @version that it starts there. Without such a record, or while
 * that node is absent, all that has passed the gates may have run. */
static bool may_have_run_on(const struct commits *commits, const struct app_release *release,
                            const char *folder, uint64_t version)
{
    char key[RECORD_KEY_MAX];
    bool is_watched = false;

    snprintf(key, sizeof key, VALUE_COPY_BEFORE_KEY, folder);
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct value_copy_before value;

        if (!flock_read(commits->flock, peer->id, key, &value_copy_before_codec, &value))
            continue;
        /* A changed probe or reloaded files leave the version as it is. */
        if (value.tried == version || (value.good == version && release->value.was_applied))
            return true;
        is_watched = is_watched || flock_present(peer);
    }
    return !is_watched &&
           (release->value.was_applied || release->value.cause.detail.log[0] != '\0');
}

/* cluster.yaml and a shared secret change workloads of other apps too. */
static bool concerns(const struct commits *commits, const char *app, const struct desired *desired,
                     const struct desired_workload *w)
{
    const struct app *other = revisions_find(&commits->revisions, w->app);

    if (strcmp(w->app, app) == 0)
        return true;
    if (other == NULL || app_running(other) != NULL) /* it runs a change of its own */
        return false;
    for (size_t i = 0; w->secrets != NULL && w->secrets[i] != NULL; i++) {
        const struct desired_secret *secret = desired_secret(desired, w->secrets[i]);

        if (secret != NULL && strcmp(secret->app, app) == 0)
            return true;
    }
    return strcmp(app, PART_CLUSTER) == 0;
}

static void add_folders(struct commits *commits, struct app_release *release,
                        const struct group *group)
{
    const struct desired *desired =
        group->phase == GROUP_AT_GATE ? gates_plan(group) : commits->core->desired;
    /* The baseline includes an untried revision. */
    const struct desired *before =
        group->phase == GROUP_UNTRIED ? NULL : state_desired(commits->baseline);

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *owner, *w = &desired->workloads[i];
        char folder[INSTANCE_MAX];
        uint64_t version;

        if (!concerns(commits, release->value.app, desired, w) || !commits_differs(before, w))
            continue;
        owner = desired_workload(desired, find_owner(w));
        if (owner == NULL || owner->data == DESIRED_DATA_SCRATCH)
            continue;
        version = app_releases_folder_version(desired, owner->name);
        for (uint32_t replica = 0; replica < owner->replicas; replica++) {
            snprintf(folder, sizeof folder, "%.100s.%u", owner->name, replica);
            if (may_have_run_on(commits, release, folder, version))
                release_log_add_folder(&commits->releases.log, release, folder);
        }
    }
}

/* ---- following and storing ---- */

/* An open record is not stored, because the revisions have all of it. */
static void store(struct commits *commits, struct app_release *release)
{
    bool is_open = release->value.result == APP_RELEASE_OPEN;
    struct stored_app_release *stored;

    release->is_dirty = false;
    if (is_open && !release->is_stored)
        return;
    stored = outbox_alloc(commits->outbox, sizeof *stored);
    if (stored == NULL)
        return;
    snprintf(stored->name, sizeof stored->name, "%s/%s", release->value.app, release->value.commit);
    stored->value = release->value;
    outbox_add(commits->outbox, EFFECT_APP_RELEASE)->app_release = stored;
    release->is_stored = !is_open;
}

static void remove_excess(struct commits *commits)
{
    struct app_release *release;

    while ((release = release_log_take_excess(&commits->releases.log)) != NULL) {
        release->value.result = APP_RELEASE_OPEN; /* which deletes it from the store */
        store(commits, release);
        free(release);
    }
}

/* @cause is that of the failure of @rejected; both may be NULL. */
static void follow(struct commits *commits, const struct group *rejected,
                   const struct release_cause *cause)
{
    struct release_log *log = &commits->releases.log;

    commits->releases.followed = commits->revisions.number;
    release_log_follow(log, &commits->revisions);
    if (rejected == NULL)
        take_latest_failure(commits);
    for (size_t i = 0; i < log->count; i++) {
        struct app_release *release = log->items[i];

        if (!release->has_just_failed)
            continue;
        release->has_just_failed = false;
        if (rejected != NULL && release->group == rejected->id)
            release_log_offer_cause(log, release, cause);
        for (const struct group *group = commits->groups; group != NULL; group = group->next)
            if (group->id == release->group)
                add_folders(commits, release, group);
    }
    remove_excess(commits);
}

void app_releases_follow(struct commits *commits)
{
    bool has_revisions = commits->revisions.summary.head[0] != '\0';

    if (has_revisions && commits->releases.followed != commits->revisions.number)
        follow(commits, NULL, NULL);
}

void app_releases_reject(struct commits *commits, const struct group *group,
                         const struct blame *blame)
{
    const struct release_cause cause = app_releases_own_cause(commits, blame);

    follow(commits, group, &cause);
}

void app_releases_add_past(struct commits *commits, const struct changes *changes)
{
    app_releases_follow(commits);
    for (size_t i = 0; i < changes->count; i++) {
        release_log_add_past(&commits->releases.log, &changes->items[i]);
        remove_excess(commits);
    }
}

void app_releases_settle(struct commits *commits)
{
    struct release_log *log = &commits->releases.log;

    if (commits->head == NULL)
        return;
    app_releases_follow(commits);
    if (commits->releases.has_new_failure)
        take_latest_failure(commits);
    commits->releases.has_new_failure = false;
    release_questions_update(commits);
    for (size_t i = 0; commits->releases.stored != log->number && i < log->count; i++)
        if (log->items[i]->is_dirty)
            store(commits, log->items[i]);
    commits->releases.stored = log->number;
    if (log->no_memory)
        commits->outbox->no_memory = true;
}

void app_releases_create(struct commits *commits)
{
    const struct release_log *stored = commits->core->config.app_releases;

    for (size_t i = 0; stored != NULL && i < stored->count; i++) {
        struct app_release *release =
            release_log_add(&commits->releases.log, &stored->items[i]->value);

        if (release != NULL)
            release->is_stored = true;
    }
}
