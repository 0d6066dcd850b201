/* A turn of the node: it takes events, and then settles once for all of them.
 * docs/design/loop.md has the rules. */
#include <stdlib.h>

#include "agent/core/node_parts.h"
#include "agent/core/work/trial/fit.h"

#define REVIEW_MS 100 /* between the reviews of a commit that is under way */

/* ---- the desired state ---- */

/* Those that nothing names any more are freed. */
static void free_retired(struct node *node)
{
    size_t kept = 0;

    for (size_t i = 0; i < node->retired_count; i++)
        if (work_references(&node->work, node->retired[i]))
            node->retired[kept++] = node->retired[i];
        else
            desired_free(node->retired[i]);
    node->retired_count = kept;
}

static void retire(struct node *node, struct desired *old)
{
    struct desired **grown;

    if (old == NULL)
        return;
    grown = realloc(node->retired, (node->retired_count + 1) * sizeof *grown);
    if (grown == NULL) { /* the process ends; what names it shall not read freed memory first */
        node->outbox.no_memory = true;
        return;
    }
    node->retired = grown;
    node->retired[node->retired_count++] = old;
}

/* Runs the state that is chosen now. False: neither that nor any group has changed. */
static bool follow_choice(struct node *node)
{
    uint64_t before = node->commits.group_number + node->commits.followed;
    struct desired *old = node->desired, *chosen = commits_choose(&node->commits);
    bool has_other_lag = commits_find_lag(&node->commits);
    bool has_changed = before != node->commits.group_number + node->commits.followed;

    if (chosen == NULL && (has_other_lag || has_changed)) {
        node->work.dirty = true;
        work_update(&node->work);
    }
    if (chosen == NULL)
        return has_changed || commits_are_stale(&node->commits);
    node->core.desired = node->desired = chosen;
    node->core.desired_number++;
    node->number++;
    node_report_protection(node, old);
    flock_labels(&node->flock);
    addresses_desired(&node->addresses);
    data_receive(&node->data);
    kept_find_renames(&node->work, old);
    work_desired(&node->work);
    work_update(&node->work); /* every instance is bound to the new objects from here on */
    retire(node, old);
    return true;
}

/* ---- settling ---- */

static void decide(struct node *node)
{
    commits_suspend_update(&node->commits);
    if (commits_survey(&node->commits))
        node->work.dirty = true;
    if (follow_choice(node))
        node_hand_on(node);
    if (addresses_update(&node->addresses)) {
        node->work.place_dirty = true;
        node->number++;
    }
    if (node->core.desired != NULL)
        applier_update(&node->addresses);
    if (node->flock.data_changed)
        data_receive(&node->data);
    work_update(&node->work);
    /* Timers after the events: an answer that has come counts before its absence is judged. */
    if (node->turn.has_timer) {
        work_tick(&node->work);
        work_update(&node->work);
    }
    singletons_settle(&node->work);
    if (node->core.desired != NULL) {
        work_show_drift(&node->work);
        addresses_show_drift(&node->addresses);
    }
    for (bool again = !node->core.left; again && !node->outbox.no_memory;) {
        fit_update(&node->work);
        builds_update(&node->work);
        if (!follow_choice(node)) {
            work_judge(&node->work);
            again = follow_choice(node);
        }
    }
    commits_settle(&node->commits);
    data_settle(&node->data);
    flock_settle(&node->flock);
    node_hand_on(node);
}

static void settle(struct node *node)
{
    struct work *work = &node->work;
    struct node_turn *turn = &node->turn;
    uint64_t root = records_root(node->flock.records);

    work->unjudged = (struct concern){.has_all = turn->needs_review};
    decide(node);
    if (turn->needs_review) {
        turn->review_at = MONO_NEVER;
        if (turn->has_timer)
            turn->reviewed_wall = node->core.wall;
    }
    /* An earlier stage may have to follow what a later one has published. */
    if (commits_is_busy(&node->commits) || records_root(node->flock.records) != root)
        turn->review_at = mono_min(turn->review_at, mono_add(node->core.now, REVIEW_MS));
    turn->due_at = mono_min(commits_deadline(&node->commits), data_deadline(&node->data));
    turn->due_at = mono_min(turn->due_at, work_deadline(work));
    turn->is_unsettled = turn->needs_review = turn->has_timer = false;
    work->concern.has_pair = false;
}

/* ---- what an event calls for ---- */

enum reach {
    REACH_LEASES, /* the leases, unless it has changed more */
    REACH_APP,    /* the apps that it has marked */
    REACH_NODE,   /* those, and a review of all groups */
    REACH_NOW,    /* the same at once: it is rare, or its sender reads the result */
};

static enum reach find_message_reach(const struct msg *msg)
{
    if (msg->type == MSG_LEASE_REQUEST || msg->type == MSG_LEASE_REPLY)
        return REACH_LEASES;
    return msg->type == MSG_PAIR ? REACH_NOW : REACH_NODE;
}

static enum reach find_reach(const struct node_event *event)
{
    switch (event->type) {
    case NODE_MESSAGE:
        return find_message_reach(event->message.msg);
    case NODE_TIMER:
    case NODE_FENCE:
        return REACH_LEASES;
    case NODE_PROBE:
    case NODE_PORT:
    case NODE_NOTE:
        return REACH_APP;
    case NODE_DRIFT:
        return event->drift.instance != NULL ? REACH_APP : REACH_NODE;
    case NODE_PAIR: /* each new folder is looked at for the mark of a pair */
        if (event->pair.type == NODE_PAIR_LOADED && event->pair.mark.role == PAIR_ROLE_NONE)
            return REACH_NODE;
        return REACH_NOW;
    /* These three can also be about a release step, for which a gate waits. */
    case NODE_FOUND:
    case NODE_STARTED:
    case NODE_EXITED:
    case NODE_FOLDER:
    case NODE_PREREQUISITE:
    case NODE_CRON:
    case NODE_TROUBLE:
    case NODE_PROXY:
    case NODE_PROXIED:
    case NODE_REQUESTS:
    case NODE_HEARD:
    case NODE_GATEWAY:
    case NODE_OBJECT:
        return REACH_NODE;
    default:
        return REACH_NOW;
    }
}

/* Whether the effects so far show that a lease has begun or ended, or anything else but renewals.
 */
static bool has_more_than_renewals(const struct outbox *outbox)
{
    for (size_t i = 0; i < outbox->count; i++) {
        const struct effect *e = &outbox->effects[i];
        bool extends_fence = e->type == EFFECT_FENCE_OPEN && !e->fence.fresh;

        if (e->type != EFFECT_SEND && e->type != EFFECT_LEASE_PERSIST && !extends_fence)
            return true;
    }
    return false;
}

/* The next event must not find the placement or the claims outdated. And a pair has to see each
 * state of its process. */
static bool cannot_wait(const struct node *node)
{
    bool places = node->core.desired != NULL && !node->core.left;

    return node->flock.data_changed || node->work.concern.has_pair ||
           (places && node->work.place_dirty);
}

/* Some decisions watch the time without a deadline. They are reviewed once a second, more often
 * during a commit, and in each turn for a pair or a shutdown. No timer is set for that. */
static bool is_review_due(const struct node *node)
{
    const struct addresses *addresses = &node->addresses;

    if (node->work.pair_count > 0 || node->work.shutdown.phase != SHUTDOWN_NONE)
        return true;
    if (addresses->pool_dirty || addresses->pool_waits || addresses->services_changed)
        return true;
    return node->core.wall != node->turn.reviewed_wall ||
           mono_reached(node->core.now, node->turn.review_at);
}

/* A probe that has ended has set the time of its next run. */
static void note_next_probe(struct node *node, const struct node_event_probe *event)
{
    const struct process *process = process_find(&node->work, event->instance);

    if (process != NULL)
        node->turn.due_at = mono_min(node->turn.due_at, process_deadline(&node->work, process));
}

/* What rests on a lease follows it at once. */
static void follow_leases(struct node *node)
{
    if (node->core.desired != NULL)
        applier_update(&node->addresses);
    singletons_apply_changes(&node->work);
    singletons_settle(&node->work);
}

/* ---- the interface ---- */

static void begin_step(struct node *node, mono_t now, int64_t wall)
{
    node->core.now = mono_max(node->core.now, now);
    node->core.wall = wall;
    /* What node_create left is carried out with the first step. */
    if (node->stepped)
        outbox_reset(&node->outbox);
    node->stepped = true;
    flock_begin_step(&node->flock);
}

static int end_step(const struct node *node, struct node_out *out)
{
    out->effects = node->outbox.effects;
    out->count = node->outbox.count;
    return node->outbox.no_memory ? ERR_NOMEM : ERR_NONE;
}

static void take(struct node *node, const struct node_event *event)
{
    node_dispatch(node, event);
    if (event->type != NODE_TIMER)
        return;
    flock_tick(&node->flock);
    node_hand_on(node);
    addresses_tick(&node->addresses);
    data_tick(&node->data);
    work_begin_tick(&node->work);
    node->turn.has_timer = true;
}

static int settle_now(struct node *node, struct node_out *out)
{
    node->turn.needs_review = true;
    settle(node);
    return end_step(node, out);
}

int node_step(struct node *node, mono_t now, const struct node_event *event, struct node_out *out)
{
    begin_step(node, now, event->wall);
    free_retired(node);
    take(node, event);
    return settle_now(node, out);
}

int node_take(struct node *node, mono_t now, const struct node_event *event, struct node_out *out)
{
    struct node_turn *turn = &node->turn;
    enum reach reach = find_reach(event);

    if (reach == REACH_NOW)
        return node_step(node, now, event, out);
    begin_step(node, now, event->wall);
    take(node, event);
    if (cannot_wait(node) || (reach == REACH_LEASES && has_more_than_renewals(&node->outbox)))
        return settle_now(node, out);
    follow_leases(node);
    flock_settle(&node->flock);
    node_hand_on(node);
    if (event->type == NODE_PROBE)
        note_next_probe(node, &event->probe);
    if (reach == REACH_NODE || (reach == REACH_LEASES && is_review_due(node)))
        turn->needs_review = true;
    if (event->type == NODE_TIMER && mono_reached(now, turn->due_at))
        turn->needs_review = true;
    if (turn->needs_review || node->data.changed || concern_is_pending(&node->work))
        turn->is_unsettled = true;
    return end_step(node, out);
}

bool node_is_unsettled(const struct node *node)
{
    return node->turn.is_unsettled;
}

int node_settle(struct node *node, mono_t now, int64_t wall, struct node_out *out)
{
    begin_step(node, now, wall);
    free_retired(node);
    /* A group's deadline counts as seen once the node has settled after it. */
    if (mono_reached(now, node->turn.due_at))
        node->turn.needs_review = true;
    settle(node);
    return end_step(node, out);
}

mono_t node_deadline(const struct node *node)
{
    mono_t next = mono_min(flock_deadline(&node->flock), addresses_deadline(&node->addresses));

    return mono_min(next, node->turn.due_at);
}
