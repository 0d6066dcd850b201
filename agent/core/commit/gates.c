#include "agent/core/commit/gates.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/older.h"
#include "agent/desired/results.h"
#include "proto/base/earlier.h"
#include "proto/base/shorten.h"

#define MISSED_MS 10000 /* report a canary's absence after this long, to allow for a restart */

static void show(struct group *group, enum value_holdup_why why, const char *progress)
{
    struct value_holdup *holdup = &group->gate.holdup;

    holdup->why = (uint8_t)why;
    memcpy(holdup->commit, group->commit, COMMIT_TEXT);
    utf8_shorten(holdup->progress, UNBUILT_PROGRESS_MAX + 1, progress);
}

static bool has_waited(const struct commits *commits, const struct group *group, int64_t ms)
{
    return mono_diff(commits->core->now, group->since) >= ms;
}

const struct desired *gates_plan(const struct group *group)
{
    return state_desired(group->gate.plan);
}

bool gates_changes(const struct commits *commits, const struct group *group,
                   const struct desired_workload *w)
{
    return group_has(commits, group, w->app) ||
           commits_differs(state_desired(group->gate.before), w);
}

/* ---- the first gate: it is valid, and fits ---- */

static bool is_invalid(const struct group *group)
{
    return group->phase == GROUP_AT_GATE && group->gate.wanted->is_invalid;
}

static void join(struct commits *commits, const struct group *a, const struct group *b)
{
    struct revisions *all = &commits->revisions;

    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (group_candidate(a, app) != NULL || group_candidate(b, app) != NULL)
            app_at_gate(app)->group = a->id < b->id ? a->id : b->id;
    all->number++;
}

/* The report of the commit stays that of @awaited, and its repair tries @app again (rule 3). */
static void fail_with_rest(struct commits *commits, struct app *app, const struct app *awaited)
{
    char cause[VALUE_REASON_MAX];
    struct fault fault = {.culprit = hash64_string(awaited->name), .cause = cause};

    fault.inputs = revisions_hash_inputs(commits->head->desired, fault.culprit);
    shorten_format(cause, sizeof cause, "it needs the change of %s, which has failed",
                   awaited->name);
    (void)app_fail(&commits->revisions, app, app_at_gate(app), fault);
}

/* Rule 11, for the invalid @group. False: the rest of its commit is not what it waits for. */
static bool follow_rest(struct commits *commits, struct group *group)
{
    struct revisions *all = &commits->revisions;
    struct app *app = all->apps;
    const struct app *awaited;
    const struct group *rest;
    char text[VALUE_REASON_MAX];

    while (group_candidate(group, app) == NULL) /* no group is empty */
        app++;
    awaited = revisions_find_awaited(all, app, app_at_gate(app));
    if (awaited == NULL || group->size > 1 || group->proven)
        return false;
    if (app_newest(awaited)->state == CANDIDATE_FAILED) {
        fail_with_rest(commits, app, awaited);
        return true;
    }
    rest = groups_find(commits, app_newest(awaited));
    if (rest == NULL || is_invalid(rest))
        return false;
    shorten_format(text, sizeof text, "%s waits for the change of %s", app->name, awaited->name);
    show(group, VALUE_HOLDUP_WAITING, text);
    return true;
}

static bool uses_app(const struct desired *head, const struct desired_workload *w, const char *app)
{
    for (size_t i = 0; w->secrets != NULL && w->secrets[i] != NULL; i++) {
        const struct desired_secret *secret = desired_secret(head, w->secrets[i]);

        if (secret != NULL && strcmp(secret->app, app) == 0)
            return true;
    }
    for (size_t i = 0; w->needs != NULL && w->needs[i] != NULL; i++) {
        const struct desired_workload *needed = desired_workload(head, w->needs[i]);

        if (needed != NULL && strcmp(needed->app, app) == 0)
            return true;
    }
    return false;
}

/* An app that comes later although it uses nothing of @rest is the server of a link that ends. */
static bool is_former_server(const struct desired *head, const char *later, const char *rest)
{
    bool has_workload = false;

    for (size_t i = 0; i < head->workload_count; i++) {
        if (strcmp(head->workloads[i].app, later) != 0)
            continue;
        if (uses_app(head, &head->workloads[i], rest))
            return false;
        has_workload = true;
    }
    return has_workload;
}

/* Rule 11. An untried app may yet fail on a node that has not run it, and its good revision then
 * needs the link again. Returns such an app whose link @group would end, or NULL. */
static const struct app *find_untried_client(const struct commits *commits,
                                             const struct group *group)
{
    const struct app *app = group_first_app(commits, group);
    const struct app *client =
        app != NULL ? revisions_find_untried_rest(&commits->revisions, app, app_at_gate(app))
                    : NULL;
    const struct group *rest = client != NULL ? groups_find(commits, app_untried(client)) : NULL;

    if (rest == NULL || group->proven ||
        !is_former_server(commits->head->desired, app->name, client->name))
        return NULL;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (peer_applies_commits(peer) && !peer_has_tried(exchange_progress(commits, peer, rest)))
            return client;
    }
    return NULL;
}

static bool awaits_client(const struct commits *commits, struct group *group)
{
    const struct app *client = find_untried_client(commits, group);
    char text[VALUE_REASON_MAX];

    if (client == NULL)
        return false;
    shorten_format(text, sizeof text, "it waits until every node has tried the change of %s",
                   client->name);
    show(group, VALUE_HOLDUP_WAITING, text);
    return true;
}

/* Whether a group other than @group has an open change of the app @name. */
static bool is_open_elsewhere(const struct commits *commits, const struct group *group,
                              const char *name)
{
    const struct app *app = revisions_find(&commits->revisions, name);
    const struct group *other = app != NULL ? groups_find(commits, app_newest(app)) : NULL;

    return other != NULL && other != group && other->phase != GROUP_UNTRIED;
}

/* Such an app that has a secret or a workload that @w needs, or NULL. */
static const char *find_needed_app(const struct commits *commits, const struct group *group,
                                   const struct desired_workload *w)
{
    const struct revisions *all = &commits->revisions;

    for (const struct app *app = all->apps; app < all->apps + all->count; app++)
        if (is_open_elsewhere(commits, group, app->name) &&
            uses_app(commits->head->desired, w, app->name))
            return app->name;
    return NULL;
}

/* The error of the invalid @group is not shown, because the repository does not have it. */
static void show_needed_change(const struct commits *commits, struct group *group)
{
    const struct desired *head = commits->head->desired;
    char text[VALUE_REASON_MAX] = "it needs another change, and waits for the open releases";
    const char *needed = NULL;

    for (size_t i = 0; i < head->workload_count && needed == NULL; i++)
        if (group_has(commits, group, head->workloads[i].app))
            needed = find_needed_app(commits, group, &head->workloads[i]);
    if (needed != NULL)
        shorten_format(text, sizeof text, "it waits for the change of %s", needed);
    show(group, VALUE_HOLDUP_WAITING, text);
}

/* The head is valid, so @group needs the change of another group. It waits for their verdicts. If
 * they are all invalid alone too, they need each other. */
static void handle_invalid(struct commits *commits, struct group *group)
{
    const struct group *partner = NULL;
    struct evidence item = {.why = WHY_NO_FIT};

    for (const struct group *other = commits->groups; other != NULL; other = other->next) {
        if (other == group || other->phase == GROUP_UNTRIED)
            continue;
        if (!is_invalid(other)) {
            show_needed_change(commits, group);
            return;
        }
        partner = other;
    }
    shorten_format(item.text, sizeof item.text, "it needs a failed or suspended change: %s",
                   group->gate.wanted->error);
    if (partner != NULL)
        join(commits, group, partner);
    else if (group->proven)
        show(group, VALUE_HOLDUP_WAITING, item.text);
    else
        failure_reject(commits, group, &item);
}

/* A node without a good revision has nothing to keep running while it builds. */
static void pass_first_gate(struct commits *commits, struct group *group)
{
    const struct desired *plan = gates_plan(group), *before = state_desired(group->gate.before);
    bool builds = before != NULL && results_any_new(before, plan) &&
                  results_any_new(commits->core->desired, plan);

    if (builds)
        show(group, VALUE_HOLDUP_WAITING, "checking its builds and downloads");
    group_set_state(commits, group, builds ? CANDIDATE_BUILDING : CANDIDATE_AWAITING_CANARY);
}

static bool is_at_first_gate(const struct commits *commits, const struct group *group)
{
    bool has_plan = group->gate.plan != NULL && group->gate.plan == group->gate.wanted;
    bool is_starting = commits->chosen != NULL && commits->core->desired == NULL;

    return group->state == CANDIDATE_WAITING && has_plan && !is_starting &&
           !commits->may_lack_verdicts;
}

bool gates_needs_placing(const struct commits *commits, const struct group *group)
{
    return is_at_first_gate(commits, group) && state_desired(group->gate.before) != NULL &&
           !group->proven && commits_may_go_back(gates_plan(group));
}

static bool is_stuck(const struct group *group)
{
    return is_invalid(group) || (group->state == CANDIDATE_WAITING && group->gate.is_misfit);
}

/* Another open group that may give @w a place in the plan of @group, or NULL. */
static const struct group *find_remedy(const struct commits *commits, const struct group *group,
                                       const struct desired_workload *w)
{
    bool needs_room = w->memory_request > 0 || w->cpu_request_milli > 0;

    for (const struct group *other = commits->groups; other != NULL; other = other->next) {
        bool may_change_labels = group_has(commits, other, PART_CLUSTER);
        bool may_adapt_it = group_has(commits, other, w->app) && !group_has(commits, group, w->app);
        bool may_free_room = needs_room && group_is_later(group, other) && !is_stuck(other);

        if (other == group || other->state >= CANDIDATE_UNHEALTHY)
            continue;
        if (may_change_labels || may_adapt_it || may_free_room)
            return other;
    }
    return NULL;
}

void gates_place(struct commits *commits, struct group *group, const struct evidence *misfit,
                 bool may_wait)
{
    const struct group *remedy =
        misfit != NULL ? find_remedy(commits, group, misfit->workload) : NULL;

    assert(gates_needs_placing(commits, group));
    group->gate.is_misfit = misfit != NULL;
    if (misfit == NULL)
        pass_first_gate(commits, group);
    else if (remedy != NULL && is_stuck(remedy)) /* each may need the other */
        join(commits, group, remedy);
    else if (remedy != NULL || (may_wait && !has_waited(commits, group, GATES_KNOWN_MS)))
        show(group, VALUE_HOLDUP_WAITING, misfit->text);
    else
        failure_reject(commits, group, misfit);
}

/* ---- the second gate: builds, downloads and release steps ---- */

bool unbuilt_is_waiting(const struct group *group)
{
    return group->state == CANDIDATE_BUILDING || group->state == CANDIDATE_BUILT;
}

/* A peer that cannot follow or applies no commits counts as having all results. */
static uint8_t find_peer_state(const struct commits *commits, const struct group *group,
                               const struct peer *peer)
{
    if (!peer_applies_commits(peer) || !peer_can_follow(commits->flock, peer))
        return CANDIDATE_BUILT;
    return exchange_progress(commits, peer, group).state;
}

bool unbuilt_peer_builds(const struct commits *commits, const struct group *group)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        uint8_t state = find_peer_state(commits, group, &commits->flock->peers[i]);

        if (state == CANDIDATE_BUILDING)
            return true;
    }
    return false;
}

/* A peer that has not begun counts only for a while, because it may never do so. */
bool unbuilt_awaits(const struct commits *commits, const struct group *group,
                    const struct peer *peer)
{
    uint8_t state = find_peer_state(commits, group, peer);

    if (state == CANDIDATE_NONE)
        return !has_waited(commits, group, UNBUILT_FETCH_MS);
    return state < CANDIDATE_BUILT;
}

/* Status shows one node's message, so this one repeats how far the peer is. */
static void show_awaited(struct commits *commits, struct group *group, const struct peer *peer)
{
    struct value_holdup holdup;
    const char *progress = commits_read_holdup(commits, peer, &holdup)
                               ? holdup.progress
                               : earlier_find_progress(peer->commit.reason);
    char text[2 * VALUE_REASON_MAX];

    if (strcmp(peer->commit.next, group->commit) != 0)
        progress = "";
    snprintf(text, sizeof text, "built here, but not on %s%s%s", peer->head.name,
             progress[0] != '\0' ? ": " : "", progress);
    show(group, VALUE_HOLDUP_WAITING, text);
}

static void let_peers_go_on(struct commits *commits, struct group *group)
{
    if (group->state != CANDIDATE_BUILT && older_is_member(commits))
        older_publish_built(commits, group->commit);
    group_set_state(commits, group, CANDIDATE_BUILT);
}

/* A node that cannot make a result must not delay the others for ever. It fails the group, or else
 * lets them run it and stays behind, as an absent node does. */
static void handle_failure(struct commits *commits, struct group *group,
                           const struct unbuilt_progress *progress, bool overdue)
{
    bool blocked = progress->state == PREREQUISITE_BLOCKED;
    bool is_drained = flock_self(commits->flock)->facts.draining;
    struct evidence item = {.why = WHY_BUILDING};
    char text[2 * VALUE_REASON_MAX];

    /* That is remembered, because a later revision may need the same result. */
    if (progress->runs_elsewhere || group->proven)
        commits->made_elsewhere = progress->key;
    if (commits->made_elsewhere == progress->key || (blocked && is_drained)) {
        let_peers_go_on(commits, group);
    } else if (!blocked) {
        failure_reject(commits, group, &progress->item);
    } else if (overdue) {
        shorten_format(item.text, sizeof item.text, "%s gave up after %d minutes: %s",
                       commits->core->config.head.name, UNBUILT_RETRY_MINUTES, progress->item.text);
        failure_reject(commits, group, &item);
    }
    snprintf(text, sizeof text, "%s%s", blocked ? "retrying: " : "", progress->item.text);
    show(group, VALUE_HOLDUP_WAITING, text);
}

void unbuilt_update(struct commits *commits, struct group *group,
                    const struct unbuilt_progress *progress, bool overdue)
{
    assert(unbuilt_is_waiting(group));
    if (progress->state == PREREQUISITE_FAILED || progress->state == PREREQUISITE_BLOCKED)
        handle_failure(commits, group, progress, overdue);
    else if (progress->state == PREREQUISITE_INSTALLING)
        show(group, VALUE_HOLDUP_BUILDING, progress->item.text);
    if (progress->state != PREREQUISITE_MET)
        return;
    let_peers_go_on(commits, group);
    /* If the group is proven, this node is late, and must not stay behind any longer. */
    for (size_t i = 0; !group->proven && i < commits->flock->peer_count; i++)
        if (unbuilt_awaits(commits, group, &commits->flock->peers[i])) {
            show_awaited(commits, group, &commits->flock->peers[i]);
            return;
        }
    group->gate.holdup.why = VALUE_HOLDUP_WAITING;
    group_set_state(commits, group, CANDIDATE_AWAITING_CANARY);
}

/* ---- the third gate: canaries ---- */

/* Reads the next name from *@list, such as "pi1, pi2"; false: there are no more. */
static bool next_name(const char **list, char name[NODE_NAME_MAX + 1])
{
    size_t len;

    *list += strspn(*list, ", ");
    len = strcspn(*list, ", ");
    snprintf(name, NODE_NAME_MAX + 1, "%.*s", (int)(len < NODE_NAME_MAX ? len : NODE_NAME_MAX),
             *list);
    *list += len;
    return len > 0;
}

static const char *list_canaries(const struct commits *commits, const struct group *group)
{
    const char *list = group->gate.plan->canary;

    if (list[0] == '\0')
        list = commits->head->desired->sync.canary;
    return list != NULL ? list : "";
}

static bool is_canary(const struct commits *commits, const struct group *group)
{
    char name[NODE_NAME_MAX + 1];

    for (const char *rest = list_canaries(commits, group); next_name(&rest, name);)
        if (strcmp(name, commits->core->config.head.name) == 0)
            return true;
    return false;
}

bool canary_delays(const struct commits *commits, const struct peer *peer,
                   const struct desired_workload *w)
{
    const struct group *group = commits_find_group(commits, w);

    return group != NULL && peer_applies_commits(peer) &&
           exchange_app_progress(commits, peer, group, w->app).state == CANDIDATE_AWAITING_CANARY;
}

/* Tracks the canary that @group waits for, and reports changes. @peer: that node, or NULL. */
static void track_canary(struct commits *commits, struct group *group, const char *canary,
                         const struct peer *peer)
{
    struct gate *gate = &group->gate;
    bool is_new = strcmp(gate->canary, canary) != 0, here = peer != NULL && flock_present(peer);

    if (is_new) {
        snprintf(gate->canary, sizeof gate->canary, "%s", canary);
        outbox_event(commits->outbox, EFFECT_INFO, "commit",
                     "commit %.10s waits until it is ready on the canary %s", group->commit,
                     canary);
    }
    if (is_new || here) {
        show(group, VALUE_HOLDUP_WAITING, "");
        gate->missed_at = MONO_NEVER;
    }
    if (!here && mono_is_never(gate->missed_at))
        gate->missed_at = mono_add(commits->core->now, MISSED_MS);
    if (!mono_reached(commits->core->now, gate->missed_at) ||
        gate->holdup.why == VALUE_HOLDUP_CANARY_AWAY)
        return;
    show(group, VALUE_HOLDUP_CANARY_AWAY, "");
    outbox_event(commits->outbox, EFFECT_WARNING, "commit",
                 "commit %.10s is not applied here: its canary %s %s. To continue without it, push "
                 "with another canary (agentctl push --node)",
                 group->commit, canary,
                 peer != NULL ? "is not responding" : "is not a node of this cluster");
}

/* A canary counts even while it is absent: it may be behind a partition, where the group fails. A
 * name that matches no member is ignored if it comes from cluster.yaml, but blocks if the commit
 * itself names it. */
static bool awaits_canary(struct commits *commits, struct group *group)
{
    bool is_named_by_commit = group->gate.plan->canary[0] != '\0';
    char name[NODE_NAME_MAX + 1];

    if (group->proven || is_canary(commits, group))
        return false;
    for (const char *rest = list_canaries(commits, group); next_name(&rest, name);) {
        const struct peer *peer = NULL;

        for (size_t i = 0; peer == NULL && i < commits->flock->peer_count; i++)
            if (strcmp(commits->flock->peers[i].head.name, name) == 0)
                peer = &commits->flock->peers[i];
        if (peer == NULL ? is_named_by_commit
                         : !peer_has_tried(exchange_progress(commits, peer, group))) {
            track_canary(commits, group, name, peer);
            return true;
        }
    }
    return false;
}

/* ---- all gates ---- */

/* When another group passes, the plan is mixed again. The builds go on with the old one meanwhile.
 */
static void renew_plan(struct commits *commits, struct group *group)
{
    struct gate *gate = &group->gate;

    if (gate->wanted->desired == NULL || state_is_loading(commits->fallback))
        return;
    commits->group_number += gate->plan != gate->wanted;
    gate->plan = gate->wanted;
    gate->before = commits->fallback;
}

/* A newer commit may have taken an app out of @group, and the rest may be invalid without it. Only
 * at a gate can the two be joined again, so the group stays there until its mixture is loaded. */
static bool may_begin_trial(const struct commits *commits, const struct group *group)
{
    bool is_stored = strcmp(commits->store.has, group->commit) == 0;

    return is_stored && !state_is_loading(group->gate.wanted);
}

void gates_open(struct commits *commits, struct group *group)
{
    assert(group->phase == GROUP_AT_GATE);
    if (is_invalid(group)) {
        group_set_state(commits, group, CANDIDATE_WAITING);
        if (!commits->may_lack_verdicts && !follow_rest(commits, group))
            handle_invalid(commits, group);
        return;
    }
    if (group->state == CANDIDATE_WAITING && awaits_client(commits, group))
        return;
    renew_plan(commits, group);
    if (is_at_first_gate(commits, group) && !gates_needs_placing(commits, group))
        pass_first_gate(commits, group);
    if (group->state == CANDIDATE_AWAITING_CANARY && !awaits_canary(commits, group))
        group_set_state(commits, group, CANDIDATE_STORING);
    if (group->state == CANDIDATE_STORING && may_begin_trial(commits, group))
        group_set_state(commits, group, CANDIDATE_TRYING);
}

mono_t gates_deadline(const struct commits *commits, const struct group *group)
{
    mono_t at = MONO_NEVER;

    if (group->state == CANDIDATE_WAITING)
        at = mono_add(group->since, GATES_KNOWN_MS);
    else if (unbuilt_is_waiting(group))
        at = mono_add(group->since, UNBUILT_FETCH_MS);
    else if (group->state == CANDIDATE_AWAITING_CANARY)
        at = group->gate.missed_at;
    return mono_reached(commits->core->now, at) ? MONO_NEVER : at;
}
