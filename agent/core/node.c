#include "agent/core/node.h"

#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/node_certificates.h"
#include "agent/core/node_parts.h"
#include "agent/core/work/trial/fit.h"
#include "agent/core/work/jobs.h"
#include "agent/core/work/pairs.h"
#include "proto/base/filler.h"

int node_create(const struct node_config *config, struct node **out, struct err *err)
{
    struct node *node;
    int rc;

    if (!name_valid(config->head.name))
        return err_set(err, ERR_INVALID,
                       "\"%s\" is not a valid node name: expected 1 to 63 of a-z, 0-9 and \"-\"",
                       config->head.name);
    node = calloc(1, sizeof *node);
    if (node == NULL)
        return err_set(err, ERR_NOMEM, "create the node: %s", err_text(ERR_NOMEM));
    node->core = (struct core){
        .config = *config, .now = config->now, .wall = config->wall, .rng = &node->rng};
    rng_seed(&node->rng, config->seed);
    rc = flock_create(&node->flock, &node->core, &node->outbox, err);
    if (rc != ERR_NONE)
        goto err_after_node;
    commits_create(&node->commits, &node->core, &node->outbox, &node->flock);
    rc = addresses_create(&node->addresses, &node->core, &node->outbox, &node->flock,
                          &node->commits, err);
    if (rc != ERR_NONE)
        goto err_after_node;
    data_create(&node->data, &node->core, &node->outbox, &node->flock);
    if (!work_create(&node->work, &node->core, &node->outbox, &node->flock, &node->commits,
                     &node->addresses, &node->data)) {
        rc = err_set(err, ERR_NOMEM, "create the node: %s", err_text(ERR_NOMEM));
        goto err_after_node;
    }
    /* The caller's, and used above only. */
    node->core.config.saved = NULL;
    node->core.config.standings = NULL;
    node->core.config.revisions = NULL;
    node->core.config.marks = NULL;
    node->core.config.crons = NULL;
    node->core.config.copies_before = NULL;
    node->core.config.claims = NULL;
    node->core.config.suspended = NULL;
    node->core.config.pool = NULL;
    node->core.config.services = NULL;
    *out = node;
    return ERR_NONE;

err_after_node:
    node_free(node);
    return rc;
}

void node_free(struct node *node)
{
    if (node == NULL)
        return;
    work_free(&node->work);
    data_free(&node->data);
    addresses_free(&node->addresses);
    commits_free(&node->commits);
    flock_free(&node->flock);
    outbox_free(&node->outbox);
    desired_free(node->desired);
    for (size_t i = 0; i < node->retired_count; i++)
        desired_free(node->retired[i]);
    free(node->retired);
    free(node);
}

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

/* ---- what changed with one owner, and others have to know ---- */

static void take_record(struct node *node, const struct flock_news *news)
{
    const struct peer *peer = flock_find(&node->flock, news->author);
    struct record_view record;

    if (peer == NULL ||
        records_get(node->flock.records, news->author, news->key, &record) != ERR_NONE)
        return; /* it has gone since */
    if (strcmp(news->key, "failure") == 0)
        failure_seen(&node->commits, &record);
    else if (text_starts_with(news->key, "suspend/"))
        commits_suspend_seen(&node->commits, &record);
    else if (text_starts_with(news->key, "standing/"))
        migration_seen(&node->commits, &record);
    else if (text_starts_with(news->key, "vip/"))
        holder_seen(&node->addresses, peer, &record);
    else if (text_starts_with(news->key, "pool/"))
        assign_seen(&node->addresses, &record);
    else if (strcmp(news->key, "voters") == 0 || strcmp(news->key, "adopted") == 0 ||
             strcmp(news->key, "stage") == 0 || strcmp(news->key, "keys") == 0)
        voting_seen(&node->addresses);
    else if (strcmp(news->key, "register") == 0 || strcmp(news->key, "router") == 0)
        register_seen(&node->addresses);
    else if (strcmp(news->key, "own") == 0)
        host_addresses_seen(&node->addresses);
}

/* After everything that the flock was told. */
static void hand_on(struct node *node)
{
    struct flock_news news;

    while (flock_next(&node->flock, &news))
        if (news.key[0] != '\0') {
            take_record(node, &news);
            lease_record_changed(&node->addresses, news.author, news.key);
        } else {
            lease_announce(&node->addresses);
            voting_seen(&node->addresses);
        }
    if (node->flock.members_changed) {
        lease_members_changed(&node->addresses);
        voting_members_changed(&node->addresses);
    }
    if (node->flock.members_changed || node->flock.services_changed)
        services_refresh(&node->addresses);
    node->flock.data_changed = node->flock.data_changed || node->flock.members_changed;
    node->flock.services_changed = false;
    node->number += node->flock.members_changed || node->flock.records_changed;
    node->work.place_dirty = node->work.place_dirty || node->flock.members_changed;
    node->work.dirty = node->work.dirty || node->flock.records_changed;
    node->flock.members_changed = false;
    node->flock.records_changed = false;
}

/* ---- events ---- */

static void dispatch(struct node *node, const struct node_event *event)
{
    struct flock *flock = &node->flock;
    struct addresses *addresses = &node->addresses;
    struct work *work = &node->work;

    switch (event->type) {
    case NODE_TIMER:
        break;
    case NODE_MESSAGE:
        flock_message(flock, &event->message);
        hand_on(node);
        lease_message(addresses, &event->message);
        pairs_message(work, event->message.from, event->message.msg);
        break;
    case NODE_HEARD:
        flock_heard(flock, &event->message);
        hand_on(node);
        lease_heard(addresses, &event->message);
        pairs_message(work, event->message.from, NULL);
        break;
    case NODE_ADMIT:
        flock_admit(flock, &event->peer);
        hand_on(node);
        voting_seen(addresses);
        break;
    case NODE_REVOKE:
        flock_revoke(flock, event->peer.id);
        lease_record_changed(addresses, event->peer.id, "node");
        hand_on(node);
        voting_seen(addresses);
        break;
    case NODE_QUARANTINE:
        flock_quarantine(flock, &event->quarantine);
        break;
    case NODE_KEYS:
        flock_keys(flock, &event->keys);
        break;
    case NODE_ADDRESS:
        flock_address(flock, &event->address);
        break;
    case NODE_DESIRED:
        commits_loaded(&node->commits, &event->desired);
        break;
    case NODE_SEALED:
        work_desired(work);
        break;
    case NODE_COMMIT:
        commits_result(&node->commits, &event->commit);
        break;
    case NODE_K3S:
        commits_k3s(&node->commits, &event->k3s);
        break;
    case NODE_OBJECT:
        commits_object(&node->commits, &event->object);
        break;
    case NODE_SERVICE:
        services_publish(addresses, &event->service);
        break;
    case NODE_SERVICES:
        services_publish_complete(addresses, &event->services);
        break;
    case NODE_HOSTS:
        ingress_hosts_publish(addresses, &event->hosts);
        break;
    case NODE_SUSPEND:
        commits_suspend(&node->commits, &event->suspend);
        break;
    case NODE_VOTERS:
        voting_stored(addresses, &event->voters);
        break;
    case NODE_GATEWAY:
        lease_gateway(addresses, event->gateway.sent);
        break;
    case NODE_HOST:
        flock_host_answered(flock, &event->address);
        break;
    case NODE_WROTE:
    case NODE_WRITTEN:
    case NODE_READ:
        lease_reading(addresses, event);
        break;
    case NODE_REGISTER:
        register_tested(addresses, event->kept);
        break;
    case NODE_FENCE:
        lease_fence(addresses, &event->fence);
        break;
    case NODE_CONFLICT:
        holder_conflict(addresses, &event->conflict);
        break;
    case NODE_CLIENTS:
        holder_publish_clients(addresses, &event->clients);
        break;
    case NODE_OWN:
        host_addresses_publish(addresses, &event->own);
        break;
    case NODE_MOVE:
        holder_move(addresses, &event->move);
        break;
    case NODE_DOOR:
        front_door_publish(addresses, &event->door);
        commits_door(&node->commits, &event->door);
        work->dirty = true; /* a client may wait for a stable address */
        break;
    case NODE_PROXIED:
        draining_publish(work, &event->proxied);
        break;
    case NODE_REQUESTS:
        work_requests(work, &event->requests);
        break;
    case NODE_CRON:
        work_restore_cron(work, &event->cron);
        break;
    case NODE_FOUND:
        work_found(work, &event->instance);
        break;
    case NODE_STARTED:
        work_started(work, &event->instance);
        break;
    case NODE_EXITED:
        work_exited(work, &event->instance);
        break;
    case NODE_NOTE:
        work_note(work, &event->instance);
        break;
    case NODE_PROBE:
        work_probe(work, &event->probe);
        break;
    case NODE_PORT:
        work_port(work, &event->port);
        break;
    case NODE_PREREQUISITE:
        work_prerequisite(work, &event->prerequisite);
        break;
    case NODE_DRIFT:
        if (event->drift.instance != NULL)
            work_drift(work, &event->drift);
        else
            addresses_drift(addresses, &event->drift);
        break;
    case NODE_TROUBLE:
        flock_trouble(flock, &event->trouble);
        work->dirty = work->dirty || text_starts_with(event->trouble.subject, FILLER_TROUBLE);
        break;
    case NODE_RESTART:
        work_restart(work, event->restart);
        break;
    case NODE_RUN:
        runs_request(work, event->cron.workload);
        break;
    case NODE_LOAD:
        flock_load(flock, &event->load);
        break;
    case NODE_CERTIFICATES:
        flock_publish_value(flock, NODE_CERTIFICATES_KEY, &value_certificates_codec,
                            &event->certificates);
        break;
    case NODE_FOLDER:
        data_folder_seen(&node->data, &event->folder);
        break;
    case NODE_CLAIMS:
        data_stored(&node->data, &event->claims);
        break;
    case NODE_ASSIGN:
        data_assign(&node->data, &event->assign);
        break;
    case NODE_HOLD:
        data_hold(&node->data, &event->hold);
        break;
    case NODE_COPIES:
        data_publish_copies(&node->data, &event->copies);
        break;
    case NODE_PAIR:
        pairs_event(work, &event->pair);
        break;
    case NODE_DRAIN:
        flock_drain(flock, event->drain);
        if (!event->keeps_leases)
            addresses_drain(addresses, event->drain);
        break;
    case NODE_REPLACED:
        data_hold_all(&node->data, event->replaced);
        break;
    case NODE_SHUTDOWN:
        shutdown_begin(work);
        break;
    case NODE_LEAVE: /* leases are given away; workloads stay: an agent that is being restarted */
        node->core.left = true;
        addresses_drain(addresses, true);
        flock_leave(flock);
        break;
    }
    hand_on(node);
}

/* What follows from all that has changed. */
static void settle(struct node *node)
{
    commits_suspend_update(&node->commits);
    if (commits_survey(&node->commits))
        node->work.dirty = true;
    if (follow_choice(node))
        hand_on(node);
    if (addresses_update(&node->addresses)) {
        node->work.place_dirty = true;
        node->number++;
    }
    if (node->core.desired != NULL)
        applier_update(&node->addresses);
    if (node->flock.data_changed)
        data_receive(&node->data);
    work_update(&node->work);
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
    hand_on(node);
}

static void run_work(struct node *node, const struct node_event *event)
{
    size_t effects;
    bool was_idle;

    if (event->type == NODE_TIMER) {
        data_tick(&node->data);
        work_tick(&node->work);
        node->rest.wall = node->core.wall;
    }
    effects = node->outbox.count;
    was_idle = !node_has_pending_work(node);
    settle(node);
    node_begin_rest(node, was_idle && node->outbox.count == effects);
}

int node_step(struct node *node, mono_t now, const struct node_event *event, struct node_out *out)
{
    node->core.now = mono_max(node->core.now, now);
    node->core.wall = event->wall;
    /* What node_create left is carried out with the first step. */
    if (node->stepped)
        outbox_reset(&node->outbox);
    node->stepped = true;
    free_retired(node);
    flock_begin_step(&node->flock);
    dispatch(node, event);
    /* Timers after the event: an answer that has come counts before its absence is judged. */
    if (event->type == NODE_TIMER) {
        flock_tick(&node->flock);
        hand_on(node);
        addresses_tick(&node->addresses);
    }
    if (node_stays_at_rest(node, event)) {
        flock_settle(&node->flock);
        hand_on(node);
    } else {
        run_work(node, event);
    }
    out->effects = node->outbox.effects;
    out->count = node->outbox.count;
    return node->outbox.no_memory ? ERR_NOMEM : ERR_NONE;
}

mono_t node_deadline(const struct node *node)
{
    mono_t next = mono_min(flock_deadline(&node->flock), addresses_deadline(&node->addresses));

    return mono_min(next, node_work_deadline(node));
}
