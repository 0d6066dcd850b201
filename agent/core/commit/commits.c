/* Follows the revisions: takes in a new head, finds the states that they call for, and switches to
 * the one that is to run. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/commit/exchange.h"
#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/gates.h"
#include "agent/desired/protection.h"

/* ---- the states ---- */

static const char *select_head(const struct app *app, const void *context)
{
    (void)context;
    return app_in_head(app);
}

static const char *select_chosen(const struct app *app, const void *context)
{
    (void)context;
    return app_choose(app);
}

/* A group must work whatever becomes of the others. @context: the group, or NULL. */
static const char *select_fallback(const struct app *app, const void *context)
{
    const struct candidate *c = context != NULL ? group_candidate(context, app) : NULL;

    return c != NULL ? c->revision : app_fallback(app);
}

/* NULL without a @commit. */
static struct state *get_state(struct commits *commits, const char *commit, states_selector *select,
                               const void *context)
{
    struct state *state;

    if (commit[0] == '\0')
        return NULL;
    state = states_get(&commits->states, &commits->revisions, commit, select, context);
    if (state == NULL)
        commits->outbox->no_memory = true;
    return state;
}

/* The mixture that runs is known by its newest commit. */
static void find_states(struct commits *commits)
{
    const struct value_revisions *summary = &commits->revisions.summary;
    const char *commit = summary->passed;
    uint32_t place = summary->passed_place;

    for (struct group *group = commits->groups; group != NULL; group = group->next) {
        if (group->phase == GROUP_AT_GATE) {
            group->gate.wanted = get_state(commits, group->commit, select_fallback, group);
        } else if (revisions_is_later(group->commit, group->place, commit, place)) {
            commit = group->commit;
            place = group->place;
        }
    }
    commits->chosen = get_state(commits, commit, select_chosen, NULL);
    commits->chosen_place = place;
    commits->fallback = get_state(commits, summary->passed, select_fallback, NULL);
}

bool commits_are_stale(const struct commits *commits)
{
    return commits->head != NULL && commits->followed != commits->revisions.number;
}

static void refresh(struct commits *commits)
{
    if (commits_are_stale(commits)) {
        revisions_settle_head(&commits->revisions);
        app_releases_follow(commits);
        groups_update(commits);
        find_states(commits);
        commits->followed = commits->revisions.number;
    }
    if (state_desired(commits->fallback) != NULL)
        commits->baseline = commits->fallback;
}

/* No effect of the last step points into a state any more. */
static void free_unused_states(struct commits *commits)
{
    struct state *used[] = {commits->head,     commits->chosen, commits->running,
                            commits->fallback, commits->guard,  commits->baseline};

    for (size_t i = 0; i < sizeof used / sizeof(struct state *); i++)
        states_use(used[i]);
    for (struct group *group = commits->groups; group != NULL; group = group->next) {
        states_use(group->gate.wanted);
        states_use(group->gate.plan);
        states_use(group->gate.before);
    }
    states_sweep(&commits->states);
}

bool commits_is_switching(const struct commits *commits)
{
    bool is_due = commits->chosen != NULL && !commits->chosen->is_invalid;

    return commits_are_stale(commits) || (is_due && commits->chosen != commits->running);
}

/* ---- a new head ---- */

static const char *find_known_head(const struct commits *commits)
{
    const char *head = commits->revisions.summary.head;

    return head[0] != '\0' ? head : commits->marks.good[0];
}

static void tell_known_head(struct commits *commits)
{
    struct effect_follow *effect = &outbox_add(commits->outbox, EFFECT_FOLLOW)->follow;

    memcpy(effect->since, find_known_head(commits), COMMIT_TEXT);
}

/* Where Git cannot tell what has changed, the head changes everything. NULL: no memory. */
static struct changes *assume_changes(const struct commits *commits, const struct desired *head,
                                      uint32_t place)
{
    struct changes *changes = changes_create(1);
    struct change *change;

    if (changes == NULL)
        return NULL;
    if (strcmp(head->commit, find_known_head(commits)) == 0) {
        changes->since_place = place;
        return changes;
    }
    change = &changes->items[changes->count++];
    memcpy(change->commit, head->commit, COMMIT_TEXT);
    change->place = place;
    changes_add_all(&change->apps, head);
    for (size_t i = 0; i < commits->revisions.count; i++)
        app_names_add(&change->apps, commits->revisions.apps[i].name);
    if (change->apps.no_memory)
        commits->outbox->no_memory = true;
    return changes;
}

/* A candidate that has passed the gates on one node goes on, so that all run the same. */
static void follow_suspensions(struct commits *commits)
{
    struct revisions *all = &commits->revisions;

    for (size_t i = 0; i < commits->suspensions.count; i++) {
        const struct suspension *suspension = &commits->suspensions.items[i];
        struct app *app = revisions_find(all, suspension->app);
        const struct candidate *c = app != NULL ? app_at_gate(app) : NULL;
        bool is_suspended =
            suspension->active && (c == NULL || !exchange_runs_elsewhere(commits, app, c));

        if (app != NULL && app->is_suspended != is_suspended) {
            app->is_suspended = is_suspended;
            all->number++;
        }
    }
}

static void follow_changes(struct commits *commits, const struct node_event_desired *event,
                           const struct changes *changes, uint32_t place)
{
    struct revisions *all = &commits->revisions;
    bool is_first = all->summary.head[0] == '\0';

    memcpy(all->summary.head, event->desired->commit, COMMIT_TEXT);
    all->summary.head_place = place;
    all->number++;
    if (changes->count > 0)
        commits->head_is_empty = changes->items[changes->count - 1].is_empty;
    if (is_first) {
        migration_run(commits, event, changes);
        app_releases_add_past(commits, changes);
        return;
    }
    follow_suspensions(commits);
    for (size_t i = 0; i < changes->count; i++) {
        revisions_follow(all, &changes->items[i], event->desired, false);
        app_releases_follow(commits);
    }
    revisions_forget_removed(all, event->desired);
}

static void take_head(struct commits *commits, const struct node_event_desired *event,
                      uint32_t place)
{
    const struct value_revisions *summary = &commits->revisions.summary;
    const char *commit = event->desired->commit;
    bool has_gone_back = place <= summary->head_place && strcmp(commit, summary->head) != 0;
    struct changes *assumed = NULL;

    /* Only a repair of the repository does that. The node then begins as a new one does. */
    if (has_gone_back) {
        revisions_free(&commits->revisions);
        memset(commits->marks.good, 0, sizeof commits->marks.good);
    }
    if (event->changes == NULL || has_gone_back) {
        assumed = assume_changes(commits, event->desired, place);
        commits->outbox->no_memory = commits->outbox->no_memory || assumed == NULL;
    }
    if (!commits->outbox->no_memory)
        follow_changes(commits, event, assumed != NULL ? assumed : event->changes, place);
    changes_free(assumed);
    commits->head = get_state(commits, commit, select_head, NULL);
    states_fill(commits->head, event);
}

void commits_loaded(struct commits *commits, const struct node_event_desired *event)
{
    uint32_t place = (uint32_t)event->place;

    if (!event->must_store && !event->is_older) {
        memcpy(commits->store.has, event->desired->commit, COMMIT_TEXT);
        commits->store.applied = event->applied;
    }
    if (event->recipe != 0) {
        if (!mono_is_zero(commits->states.retry_at)) /* Git can be read again */
            fetch_end_own_refusal(commits, event->desired->commit);
        states_loaded(&commits->states, event);
        return;
    }
    if (place == 0) /* it was not counted */
        place = commits->revisions.summary.head_place + 1;
    if (commits->store.has_failed)
        commits->store.key = 0;
    commits->store.has_failed = false;
    fetch_loaded(commits, event->desired->commit, place);
    if (event->is_older) {
        desired_free(event->desired);
    } else {
        take_head(commits, event, place);
    }
    changes_free(event->changes);
}

/* ---- the peers ---- */

bool commits_runs_on_peer(const struct commits *commits, const struct group *group)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (peer_applies_commits(peer) && flock_present(peer) &&
            candidate_runs(exchange_progress(commits, peer, group).state))
            return true;
    }
    return false;
}

/* Finds what keeps processes from starting. The result changes whenever that does. */
static uint64_t find_lag(struct commits *commits)
{
    bool git_works = mono_is_zero(commits->states.retry_at);
    uint64_t lag = 0;

    commits->is_uninformed =
        fetch_is_awaited(commits) || (state_is_loading(commits->chosen) && git_works);
    for (const struct group *group = commits->groups; group != NULL; group = group->next) {
        bool is_about_to_run;

        if (group->phase != GROUP_AT_GATE || !commits_runs_on_peer(commits, group))
            continue;
        is_about_to_run = group->state == CANDIDATE_STORING ||
                          (group->state == CANDIDATE_WAITING && !group->gate.wanted->is_invalid);
        if (is_about_to_run && git_works && commits->refusal.state == 0)
            commits->is_uninformed = true;
        lag = hash64_mix(hash64_mix(lag + group->proven, group->number), group->state);
    }
    return lag + commits->is_uninformed;
}

bool commits_find_lag(struct commits *commits)
{
    uint64_t before = commits->lag;

    commits->lag = commits->outbox->no_memory ? before : find_lag(commits);
    return commits->lag != before;
}

bool commits_survey(struct commits *commits)
{
    uint64_t before = commits->followed;

    if (!commits->core->left) /* after that, the builds do not let go of their states */
        free_unused_states(commits);
    if (commits->head != NULL) {
        commits->lacks_records = !exchange_merge(commits);
        follow_suspensions(commits);
    }
    fetch_survey(commits);
    commits->may_lack_verdicts = commits->lacks_records || fetch_is_under_way(commits);
    refresh(commits);
    return commits->followed != before;
}

/* ---- the switch ---- */

/* No failure takes off the passwords that the newest commit asks for. */
static struct state *find_guard(const struct commits *commits)
{
    const struct revisions *all = &commits->revisions;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++)
        if (app_failed(app) != NULL && strcmp(app->name, PART_OTHER) != 0)
            return commits->head;
    return NULL;
}

/* The objects of k3s are read from one commit. */
static const char *find_k3s_commit(const struct commits *commits)
{
    const struct app *k3s = revisions_find(&commits->revisions, PART_K3S);
    const char *revision = k3s != NULL ? app_choose(k3s) : "";

    for (size_t i = 0; revision[0] != '\0' && i < k3s->value.count; i++) {
        const struct candidate *c = &k3s->value.candidates[i];

        if (strcmp(c->revision, revision) == 0)
            break;
        if (c->revision_place <= commits->place) /* the running commit has one that does not run */
            return revision;
    }
    return commits->own.commit;
}

static void take_commit(struct commits *commits, const struct state *state)
{
    struct value_commit *own = &commits->own;
    const char *commit = state->desired->commit;
    bool goes_back = commits->chosen_place < commits->place;
    bool was_stored = commits->running == NULL && strcmp(commits->store.has, commit) == 0;

    commits->place = commits->chosen_place;
    if (strcmp(own->commit, commit) == 0)
        return;
    memcpy(own->commit, commit, sizeof own->commit);
    snprintf(own->subject, sizeof own->subject, "%.150s", state->subject);
    own->applied = commits->core->wall;
    if (was_stored && commits->store.applied != 0)
        own->applied = commits->store.applied;
    commits->undone[0] = '\0';
    if (goes_back)
        commits_report_rollback(commits, commits->core->desired, state->desired);
}

static struct desired *switch_to(struct commits *commits, struct state *state)
{
    struct state *guard = find_guard(commits);
    bool is_same = state == commits->running;
    struct desired *copy;

    if (is_same && guard == commits->guard)
        return NULL;
    commits->guard = guard;
    copy = desired_copy(state->desired);
    if (copy == NULL ||
        (guard != NULL && protection_keep(copy, desired_share(guard->desired)) != ERR_NONE)) {
        commits->outbox->no_memory = true;
        desired_free(copy);
        return NULL;
    }
    if (is_same && copy->failed == NULL && commits->core->desired->failed == NULL) {
        desired_free(copy);
        return NULL;
    }
    take_commit(commits, state);
    commits->running = state;
    copy->mixture = state->recipe->key;
    memcpy(copy->k3s_commit, find_k3s_commit(commits), COMMIT_TEXT);
    fetch_end_refusal(commits);
    return copy;
}

/* Each group was valid with the fallback, but two of them may clash, or an untried revision that
 * another app needs may have failed. Returns the state to run for now, or NULL. */
static struct state *handle_invalid_choice(struct commits *commits)
{
    struct evidence clash = {.why = WHY_NO_FIT};
    struct node_event_commit refusal = {.result = NODE_COMMIT_FAILED, .reason = clash.text};
    struct group *newest = NULL;

    memcpy(clash.text, commits->chosen->error, sizeof clash.text);
    for (struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->phase == GROUP_ON_TRIAL && !group->proven && group_is_later(group, newest))
            newest = group;
    if (newest != NULL) {
        failure_reject(commits, newest, &clash);
        return NULL;
    }
    if (commits->running == NULL) /* a Pi comes up with whatever it has */
        return commits->head;
    memcpy(refusal.commit, commits->chosen->recipe->commit, COMMIT_TEXT);
    fetch_refuse(commits, &refusal, false);
    return NULL;
}

struct desired *commits_choose(struct commits *commits)
{
    struct desired *result = NULL;
    struct state *state;

    if (commits->head == NULL)
        return NULL;
    do {
        refresh(commits);
        if (commits->outbox->no_memory)
            return NULL;
        for (struct group *g = commits->groups; g != NULL && !commits_are_stale(commits);
             g = g->next)
            if (g->phase == GROUP_AT_GATE)
                gates_open(commits, g);
        state = commits->chosen;
        if (!commits_are_stale(commits) && state != NULL && state->is_invalid)
            state = handle_invalid_choice(commits);
    } while (commits_are_stale(commits));
    if (state_desired(state) != NULL)
        result = switch_to(commits, state);
    if (commits->running != NULL && commits->running == commits->chosen)
        commits_begin_trials(commits);
    return result;
}

/* ---- the end of a step ---- */

/* The store gets each group before it runs, and then the state that runs. */
static void store(struct commits *commits)
{
    const struct state *state = commits_is_switching(commits) ? NULL : commits->running;
    const struct group *first = NULL;

    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->state == CANDIDATE_STORING && (first == NULL || group_is_later(first, group)))
            first = group;
    if (first != NULL)
        state = first->gate.plan;
    if (state == NULL || state->recipe->key == commits->store.key)
        return;
    commits->store.key = state->recipe->key;
    outbox_add(commits->outbox, EFFECT_STORE)->store =
        (struct effect_store){state->desired, state->parent, state->subject};
}

static void request_states(struct commits *commits)
{
    mono_t now = commits->core->now;

    states_request(&commits->states, commits->outbox, commits->chosen, now);
    states_request(&commits->states, commits->outbox, commits->fallback, now);
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        states_request(&commits->states, commits->outbox, group->gate.wanted, now);
}

void commits_settle(struct commits *commits)
{
    if (commits->revisions.no_memory)
        commits->outbox->no_memory = true;
    if (commits->suspend_dirty)
        outbox_add(commits->outbox, EFFECT_SUSPENDED)->suspensions = &commits->suspensions;
    commits->suspend_dirty = false;
    app_releases_settle(commits);
    publish_to_store(commits);
    request_states(commits);
    fetch_request(commits);
    store(commits);
    publish_to_peers(commits, report_commit(commits));
    if (commits->running != NULL)
        report_failed_apps(commits);
    marks_update(commits);
}

bool commits_is_busy(const struct commits *commits)
{
    for (const struct group *group = commits->groups; group != NULL; group = group->next)
        if (group->phase != GROUP_UNTRIED || group_is_checked(group))
            return true;
    return commits_is_switching(commits);
}

mono_t commits_deadline(const struct commits *commits)
{
    mono_t now = commits->core->now;
    mono_t next = mono_min(commits->suspend_at, fetch_deadline(commits));

    next = mono_min(next, publish_deadline(commits));
    if (!mono_reached(now, commits->states.retry_at))
        next = mono_min(next, commits->states.retry_at);
    for (const struct group *group = commits->groups; group != NULL; group = group->next) {
        next = mono_min(next, rollout_deadline(&group->rollout, now));
        next = mono_min(next, gates_deadline(commits, group));
    }
    return next;
}

/* The summary is stored last, so apps without one are those of an unfinished migration. */
static void restore(struct revisions *all, const struct revisions *stored)
{
    if (stored == NULL || stored->summary.head[0] == '\0')
        return;
    all->summary = stored->summary;
    for (size_t i = 0; i < stored->count; i++) {
        struct app *app = revisions_add(all, stored->apps[i].name);

        if (app != NULL)
            app->value = stored->apps[i].value;
    }
}

void commits_create(struct commits *commits, const struct core *core, struct outbox *outbox,
                    struct flock *flock)
{
    commits->core = core;
    commits->outbox = outbox;
    commits->flock = flock;
    commits->suspend_at = commits->listen_until = MONO_NEVER;
    if (core->config.marks != NULL)
        commits->marks = *core->config.marks;
    if (commits_is_bad(commits, commits->marks.good[0])) /* as releases before 0.4 could leave it */
        memcpy(commits->marks.good[0], commits->marks.good[1], COMMIT_TEXT);
    restore(&commits->revisions, core->config.revisions);
    if (core->config.first_since_boot && commits->marks.good[0][0] != '\0')
        commits->listen_until = mono_add(core->now, COMMITS_LISTEN_MS);
    failure_publish(commits);
    (void)report_commit(commits);
    publish_to_peers(commits, true);
    commits_suspend_create(commits);
    app_releases_create(commits);
    migration_create(commits);
    tell_known_head(commits);
}

void commits_free(struct commits *commits)
{
    groups_free(commits);
    states_sweep(&commits->states);
    assert(commits->states.first == NULL);
    revisions_free(&commits->revisions);
    release_log_free(&commits->releases.log);
    standings_free(&commits->standings);
    suspend_free(&commits->suspensions);
}
