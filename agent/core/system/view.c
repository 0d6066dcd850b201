#include "agent/core/system/view.h"

#include <stdlib.h>

#include "agent/core/health/pending.h"
#include "agent/core/node_parts.h"
#include "agent/core/points.h"
#include "agent/core/status_parts.h"
#include "agent/desired/kinds.h"
#include "agent/desired/versions.h"

bool node_is_shutting_down(const struct node *node)
{
    return node->work.shutdown.phase != SHUTDOWN_NONE;
}

/* The end of the window of @setting that is open at @wall, or 0. @setting may be NULL. */
static int64_t find_window_end(const struct node *node, const struct kind_update_window *setting,
                               int64_t wall)
{
    struct backup_plan plan;
    int64_t length_s, opens, end = 0;

    if (setting == NULL)
        return 0;
    plan = status_backup_plan(&node->work, setting->schedule, setting->time_zone);
    length_s = (int64_t)setting->window_minutes * 60;
    opens = cron_next(&plan.schedule, &plan.zone, wall - length_s);
    /* Of windows that overlap, the newest counts. */
    for (; opens <= wall; opens = cron_next(&plan.schedule, &plan.zone, opens))
        end = opens + length_s;
    return end;
}

static void find_window(const struct node *node, struct system_view *view)
{
    const struct kind_cluster *cluster = node->desired != NULL ? node->desired->spec : NULL;
    int64_t end = cluster != NULL ? find_window_end(node, cluster->system_updates, view->wall) : 0;

    if (end == 0)
        return;
    view->window = end - (int64_t)cluster->system_updates->window_minutes * 60;
    view->window_end = end;
}

int64_t node_find_image_window(const struct node *node, int64_t wall)
{
    const struct kind_cluster *cluster = node->desired != NULL ? node->desired->spec : NULL;

    return cluster != NULL ? find_window_end(node, cluster->image_updates, wall) : 0;
}

/* As agentctl wait drained. The address of a pair stays or leaves with its instance. */
static bool is_drained(const struct status *status)
{
    for (size_t i = 0; i < status->vip_count; i++)
        if (status->vips[i].here && !status->vips[i].is_pair)
            return false;
    for (size_t i = 0; i < status->data_count; i++)
        if (status->data[i].moves && node_id_equal(status->data[i].claim->node, status->self))
            return false;
    for (size_t i = 0; i < status->instance_count; i++) {
        const struct status_instance *instance = &status->instances[i];

        if (node_id_equal(instance->node, status->self) && instance->value.pid != 0 &&
            !instance->kept)
            return false;
    }
    return true;
}

static void note_change(void *view, enum pending_code code, const char *subject)
{
    (void)subject;
    if (code == PENDING_INSTANCE || code == PENDING_MEMBER)
        ((struct system_view *)view)->is_changing = true;
}

static bool is_failing(const struct status_instance *instance)
{
    uint8_t state = instance->value.state;

    return instance->node_alive && (state == VALUE_STARTING || state == VALUE_RUNNING ||
                                    state == VALUE_BACKOFF || state == VALUE_FAILED);
}

/* A replica that cannot start on its new node still runs on the old one, so none is missing. */
static void add_workload(const struct status *status, const struct status_app *app,
                         struct system_view *view)
{
    if (app->schedule != NULL)
        return;
    if (app->ready < app->desired)
        view->health.unready += app->desired - app->ready;
    for (size_t i = app->first; i < app->first + app->count; i++)
        view->health.failing += is_failing(&status->instances[i]);
    view->has_stranded = view->has_stranded || (app->pending != NULL && app->ready == 0);
}

static int fill_health(const struct node *node, struct system_view *view)
{
    struct status *status;

    if (node_status(node, view->now, view->wall, &status) != ERR_NONE)
        return ERR_NOMEM;
    view->health.level = (uint8_t)status->health;
    for (size_t i = 0; i < status->app_count; i++)
        add_workload(status, &status->apps[i], view);
    for (size_t i = 0; i < status->pair_count; i++)
        view->health.unpaired += status->pairs[i].state != PAIR_PAIRED;
    /* An agent that has just started does not know yet what should run. */
    view->is_changing = status->loading;
    view->is_drained = !status->loading && is_drained(status);
    pending_check(status, note_change, view);
    status_free(status);
    return ERR_NONE;
}

int system_view_fill(const struct node *node, const struct value_system *own, bool is_complete,
                     struct system_view *view)
{
    const struct flock *flock = &node->flock;
    struct system_member *members = calloc(flock->peer_count, sizeof *members);

    if (members == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];

        members[i] = (struct system_member){
            .id = peer->id,
            .name = peer->head.name,
            .self = peer->self,
            .is_present = peer->self || (peer->state == MEMBER_ALIVE && !peer->quarantined),
            .is_witness = peer->head.role == VALUE_ROLE_WITNESS,
            .is_draining = peer->facts.draining};
        (void)flock_read(flock, peer->id, VALUE_SYSTEM_KEY, &value_system_codec,
                         &members[i].record);
        is_complete = is_complete || members[i].record.number > own->number;
    }
    view->members = members;
    view->count = flock->peer_count;
    find_window(node, view);
    is_complete =
        is_complete || system_is_active(own) || (view->window != 0 && view->window != own->window);
    if (!is_complete || fill_health(node, view) == ERR_NONE)
        return ERR_NONE;
    system_view_free(view);
    return ERR_NOMEM;
}

void system_view_free(struct system_view *view)
{
    free((void *)view->members);
    view->members = NULL;
}
