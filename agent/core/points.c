#include "agent/core/points.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/node_parts.h"
#include "agent/core/work/release/release.h"
#include "agent/core/work/release/step.h"
#include "agent/desired/points.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/versions.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

bool node_next_point_request(const struct node *node, size_t *at, struct point_request *request)
{
    while (*at < node->work.releases->count) {
        const struct release *release = &node->work.releases->items[(*at)++];
        const struct release_point *point = &release->point;

        if (point->version == 0)
            continue;
        *request = (struct point_request){point->app, release->own.workload, point->number,
                                          point->is_made};
        return true;
    }
    return false;
}

bool node_next_file_request(const struct node *node, size_t *at, struct file_request *request)
{
    while (*at < node->work.instance_count) {
        const struct instance *instance = node->work.instances[(*at)++];
        int64_t copy_time = file_rollback_find_due(&node->work, instance);

        if (copy_time == 0)
            continue;
        *request = (struct file_request){instance->workload->app, instance->name, copy_time};
        return true;
    }
    return false;
}

bool points_is_step_of(const char *process, const char *workload)
{
    return text_starts_with(process, workload) &&
           strcmp(process + strlen(workload), RELEASE_SUFFIX) == 0;
}

/* ---- the first point ---- */

bool points_lack_first(const struct work *work, const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;
    bool runs = w->replicas > 0 || w->cron;
    uint64_t folder;

    if (!work->core->config.makes_points || !runs || policy_linked_database(desired, w) == NULL ||
        !points_are_automatic(desired, w->app))
        return false;
    folder = points_folder(desired, w->app);
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        node_id member = work->flock->peers[i].id;

        if (data_newest_copy(work->data, member, folder) != 0 ||
            data_copies_are_partial(work->data, member))
            return false;
    }
    return true;
}

static bool takes_part(const struct peer *peer)
{
    return flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS;
}

/* All nodes have their peers in the same order. */
bool node_is_first_present(const struct node *node)
{
    const struct flock *flock = &node->flock;

    for (size_t i = 0; i < flock->peer_count; i++)
        if (takes_part(&flock->peers[i]))
            return flock->peers[i].self;
    return false;
}

enum first_point node_check_first_point(const struct node *node, const struct desired_workload *w)
{
    const struct desired *desired = node->desired;

    if (!points_lack_first(&node->work, w) || !node_is_first_present(node))
        return FIRST_POINT_NOT_HERE;
    if (!node->data.caught_up || (!w->cron && !work_ready(&node->work, w->name)))
        return FIRST_POINT_WAITS;
    for (size_t i = 0; i < desired->workload_count; i++)
        if (points_include_server(desired, w->app, &desired->workloads[i]) &&
            !work_ready(&node->work, desired->workloads[i].name))
            return FIRST_POINT_WAITS;
    return FIRST_POINT_DUE;
}

/* ---- a restore ---- */

bool node_has_stopped_app(const struct node *node, const char *app)
{
    const struct work *work = &node->work;
    char first[INSTANCE_MAX];

    if (node->desired == NULL)
        return false;
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct desired_workload *w = node_workload_of(node, work->instances[i]->name);

        if (w != NULL && strcmp(w->app, app) == 0 && instance_is_alive(work->instances[i]))
            return false;
    }
    /* A release step or a one-off command is no instance. */
    for (size_t i = 0; i < node->desired->workload_count; i++) {
        const struct desired_workload *w = &node->desired->workloads[i];

        snprintf(first, sizeof first, "%s.0", w->name);
        if (strcmp(w->app, app) == 0 && kept_is_open(work, first))
            return false;
    }
    return true;
}

bool node_next_unheld_peer(const struct node *node, const char *app, size_t *at, node_id *id)
{
    while (*at < node->flock.peer_count) {
        const struct peer *peer = &node->flock.peers[(*at)++];

        *id = peer->id;
        if (!peer->self && takes_part(peer) && !data_peer_holds_app(&node->data, peer, app))
            return true;
    }
    return false;
}

/* ---- events ---- */

static void take_result(struct work *work, struct release *release,
                        const struct node_event_point *event)
{
    char why[VALUE_REASON_MAX];

    if (release->point.version == 0 || release->point.number != event->number)
        return;
    release->point.is_made = event->problem[0] == '\0';
    if (release->point.is_made)
        return;
    shorten_format(why, sizeof why, "it was not run without a restore point: %s", event->problem);
    release_fail(work, release, release->point.version, why);
    release->point.version = 0;
}

void points_take_event(struct work *work, const struct node_event_point *event)
{
    struct release *release = release_find(work, event->name);

    work->dirty = true;
    if (event->kind == NODE_POINT_FILES)
        file_rollback_end(work, event->name);
    else if (release != NULL && event->kind == NODE_POINT_MADE)
        take_result(work, release, event);
    else if (release != NULL && event->on)
        release_set_done(work, release, event->number);
    else if (release != NULL)
        release_set_undone(work, release, event->number);
}
