/* A group that needs the change of another app waits for it at the first gate, or fails with it. */
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/inside.h"
#include "proto/base/shorten.h"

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
    if (rest == NULL || gates_is_invalid(rest))
        return false;
    shorten_format(text, sizeof text, "%s waits for the change of %s", app->name, awaited->name);
    gates_show(group, VALUE_HOLDUP_WAITING, text);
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

bool gates_awaits_client(const struct commits *commits, struct group *group)
{
    const struct app *client = find_untried_client(commits, group);
    char text[VALUE_REASON_MAX];

    if (client == NULL)
        return false;
    shorten_format(text, sizeof text, "it waits until every node has tried the change of %s",
                   client->name);
    gates_show(group, VALUE_HOLDUP_WAITING, text);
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
    gates_show(group, VALUE_HOLDUP_WAITING, text);
}

/* The head is valid, so @group needs the change of another group. It waits for their verdicts. If
 * they are all invalid alone too, they need each other. */
void gates_handle_invalid(struct commits *commits, struct group *group)
{
    const struct group *partner = NULL;
    struct evidence item = {.why = WHY_NO_FIT};

    if (follow_rest(commits, group))
        return;
    for (const struct group *other = commits->groups; other != NULL; other = other->next) {
        if (other == group || other->phase == GROUP_UNTRIED)
            continue;
        if (!gates_is_invalid(other)) {
            show_needed_change(commits, group);
            return;
        }
        partner = other;
    }
    shorten_format(item.text, sizeof item.text, "it needs a failed or suspended change: %s",
                   group->gate.wanted->error);
    if (partner != NULL)
        gates_join(commits, group, partner);
    else if (group->proven)
        gates_show(group, VALUE_HOLDUP_WAITING, item.text);
    else
        failure_reject(commits, group, &item);
}
