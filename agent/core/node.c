#include "agent/core/node.h"

#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/core/data/current.h"
#include "agent/core/data/disks.h"
#include "agent/core/data/systems.h"
#include "agent/core/node_certificates.h"
#include "agent/core/node_parts.h"
#include "agent/core/points.h"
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
    else if (text_starts_with(news->key, "vip/"))
        holder_seen(&node->addresses, peer, &record);
    else if (text_starts_with(news->key, "pool/"))
        assign_seen(&node->addresses, &record);
    else if (strcmp(news->key, "voters") == 0 || strcmp(news->key, "adopted") == 0 ||
             strcmp(news->key, "keys") == 0)
        voting_seen(&node->addresses);
    else if (strcmp(news->key, "register") == 0 || strcmp(news->key, "router") == 0)
        register_seen(&node->addresses);
    else if (strcmp(news->key, "own") == 0)
        host_addresses_seen(&node->addresses);
}

/* Marks what reads the record of a peer that has changed or gone. */
static void mark_readers(struct node *node, const struct flock_news *news)
{
    const char *key = news->key;
    bool is_instance = text_starts_with(key, "instance/");
    const struct desired_workload *w = NULL;

    node->proxy_number += strcmp(key, "returning") == 0;
    if (!flock_is_for_work(key) && flock_has_record(&node->flock, news->author, key))
        return;
    node->number++;
    if (is_instance || text_starts_with(key, "turn/") || text_starts_with(key, "cron/"))
        w = concern_mark_name(&node->work, strchr(key, '/') + 1);
    else
        node->work.dirty = true;
    if (text_starts_with(key, "pair/") || (is_instance && w != NULL && w->port_count > 0))
        node->proxy_number++;
    /* The rules also cover the ports of a version that is no longer desired. */
    node->policy_number += is_instance;
}

void node_hand_on(struct node *node)
{
    struct flock_news news;

    if (flock_update_yield(&node->flock))
        addresses_drain(&node->addresses, node->flock.is_told_to_drain || node->core.left);
    while (flock_next(&node->flock, &news))
        if (news.key[0] != '\0') {
            take_record(node, &news);
            mark_readers(node, &news);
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
    node->proxy_number += node->flock.services_changed || node->flock.records_changed;
    node->flock.services_changed = false;
    node->number += node->flock.members_changed || node->flock.records_changed;
    node->work.place_dirty = node->work.place_dirty || node->flock.members_changed;
    node->work.dirty = node->work.dirty || node->flock.records_changed;
    node->flock.members_changed = false;
    node->flock.records_changed = false;
}

/* ---- events ---- */

void node_dispatch(struct node *node, const struct node_event *event)
{
    struct flock *flock = &node->flock;
    struct addresses *addresses = &node->addresses;
    struct work *work = &node->work;

    switch (event->type) {
    case NODE_TIMER:
        break;
    case NODE_MESSAGE:
        flock_message(flock, &event->message);
        node_hand_on(node);
        lease_message(addresses, &event->message);
        pairs_message(work, event->message.from, event->message.msg);
        break;
    case NODE_HEARD:
        flock_heard(flock, &event->message);
        node_hand_on(node);
        lease_heard(addresses, &event->message);
        pairs_message(work, event->message.from, NULL);
        break;
    case NODE_ADMIT:
        flock_admit(flock, &event->peer);
        node_hand_on(node);
        voting_seen(addresses);
        break;
    case NODE_REVOKE:
        flock_revoke(flock, event->peer.id);
        lease_record_changed(addresses, event->peer.id, "node");
        node_hand_on(node);
        voting_seen(addresses);
        break;
    case NODE_QUARANTINE:
        flock_quarantine(flock, &event->quarantine);
        break;
    case NODE_KEYS:
        flock_keys(flock, &event->keys);
        node->proxy_number++; /* the secrets of its Routes may open now */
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
        flock_host_answered(flock, &event->host);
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
    case NODE_PROXY:
        proxy_publish(addresses, &event->proxy);
        commits_proxy(&node->commits, &event->proxy);
        concern_mark_clients(work);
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
    case NODE_SYSTEM:
        flock_publish_value(flock, VALUE_SYSTEM_KEY, &value_system_codec, &event->system);
        break;
    case NODE_CERTIFICATES:
        flock_publish_value(flock, NODE_CERTIFICATES_KEY, &value_certificates_codec,
                            &event->certificates);
        break;
    case NODE_FOLDER:
        work_folder(work, &event->folder);
        break;
    case NODE_DISKS:
        disks_publish(flock, &event->disks);
        break;
    case NODE_CLAIMS:
        data_stored(&node->data, &event->claims);
        break;
    case NODE_ASSIGN:
        data_assign(&node->data, &event->assign);
        break;
    case NODE_HOLD:
        data_hold(&node->data, &event->hold);
        work->dirty = work->dirty || event->hold.is_stored; /* for its release steps and jobs */
        break;
    case NODE_UPGRADE:
        systems_publish_upgrade(flock, event->hold.instance, event->hold.on);
        break;
    case NODE_POINT:
        points_take_event(work, &event->point);
        break;
    case NODE_COPIES:
        data_publish_copies(&node->data, &event->copies);
        break;
    case NODE_CURRENT:
        current_publish_copy(&node->data, event->current.instance, &event->current.copy);
        break;
    case NODE_WATCHED:
        current_publish_folder(&node->data, event->current.instance, &event->current.folder);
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
    node_hand_on(node);
}
