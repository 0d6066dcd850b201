/* The k3s Services that have their own address, and which nodes may hold it.
 *
 * The node that applies to k3s publishes a record "lb/NAMESPACE/NAME" for each Service, and the
 * record "lb" to mark the list as complete. If that node goes silent, stops or restarts, its list
 * stays in use until a node publishes a new one. So addresses and pods do not need the API
 * server. */
#include <stdio.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define KEY "lb"

/* ---- what this node publishes ---- */

static size_t count_own_services(const struct addresses *addresses)
{
    return records_count(addresses->flock->records, addresses->core->config.self, KEY "/");
}

/* Publishes "lb" after the Services' records, so that a peer that has it has them too. */
static void publish_complete(struct addresses *addresses)
{
    struct value_services *own = &addresses->services_published;

    if (own->since == 0)
        return;
    own->services = (uint8_t)count_own_services(addresses);
    flock_publish_value(addresses->flock, KEY, &value_services_codec, own);
}

void services_publish(struct addresses *addresses, const struct node_event_service *event)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, KEY "/%s", event->name);
    if (event->gone)
        flock_unpublish(addresses->flock, key);
    else
        flock_publish_value(addresses->flock, key, &value_service_codec, &event->value);
    publish_complete(addresses);
    services_refresh(addresses);
}

void services_publish_complete(struct addresses *addresses, const struct value_services *event)
{
    int64_t since = addresses->services_published.since;

    addresses->services_published = *event;
    if (event->since == 0) {
        flock_unpublish(addresses->flock, KEY);
        return;
    }
    addresses->services_published.since = since != 0 ? since : event->since;
    publish_complete(addresses);
    services_refresh(addresses);
}

/* ---- the list in use ---- */

/* Whether @a is a better source than @b: present members come first, then the newer list. */
static bool is_better_source(const struct peer *a, const struct value_services *a_list,
                             const struct peer *b, const struct value_services *b_list)
{
    bool here = a->self || flock_present(a);

    if (b == NULL || here != (b->self || flock_present(b)))
        return b == NULL || here;
    return a_list->since != b_list->since ? a_list->since > b_list->since : a->id.v > b->id.v;
}

static const struct peer *find_author(const struct addresses *addresses,
                                      struct value_services *summary)
{
    const struct flock *flock = addresses->flock;
    const struct peer *best = NULL;

    for (size_t i = 0; i < flock->peer_count; i++) {
        struct value_services value;
        if (!flock_read(flock, flock->peers[i].id, KEY, &value_services_codec, &value) ||
            !is_better_source(&flock->peers[i], &value, best, summary))
            continue;
        best = &flock->peers[i];
        *summary = value;
    }
    /* An absent member's list is ignored if it is older than the one in use. */
    return best != NULL && (best->self || flock_present(best) ||
                            summary->since >= addresses->services.since)
               ? best
               : NULL;
}

static bool collect_service(void *context, const struct record_view *record)
{
    struct services *services = context;
    struct service *service = &services->list[services->count];
    const char *name = record->key + strlen(KEY "/");

    services->hash = hash64_mix(services->hash, hash64_string(name));
    services->hash = hash64_mix(services->hash, hash64(record->value, record->value_len));
    if (pool_name_valid(name) &&
        value_service_decode(record->value, record->value_len, &service->value) == ERR_NONE) {
        snprintf(service->name, sizeof service->name, "%s", name);
        services->count++;
    }
    return services->count < SERVICES_MAX;
}

void services_refresh(struct addresses *addresses)
{
    struct services *now = &addresses->services_next, *old = &addresses->services;
    struct value_services summary = {0};
    const struct peer *author = find_author(addresses, &summary);

    if (author == NULL || records_count(addresses->flock->records, author->id, KEY "/") !=
                              summary.services) /* some of its records have not arrived yet */
        return;
    if (ingress_hosts_read(addresses, author->id))
        addresses->services_changed = true;
    memset(now, 0, sizeof *now);
    now->since = summary.since;
    now->node_count = summary.count;
    memcpy(now->nodes, summary.nodes, sizeof now->nodes);
    now->hash = hash64(summary.nodes, summary.count * sizeof summary.nodes[0]);
    records_each(addresses->flock->records, author->id, KEY "/", collect_service, now);
    for (size_t i = 0; i < now->count; i++) {
        const struct service *had = services_find(addresses, now->list[i].name);
        if (had != NULL)
            now->list[i].address = had->address;
    }
    if (now->hash == old->hash && now->since == old->since)
        return;
    *old = *now;
    addresses->services_changed = true;
}

void services_resume(struct addresses *addresses, const struct services *services)
{
    addresses->services = *services;
    addresses->services_changed = services->count > 0;
}

const struct service *services_find(const struct addresses *addresses, const char *name)
{
    for (size_t i = 0; i < addresses->services.count; i++)
        if (strcmp(addresses->services.list[i].name, name) == 0)
            return &addresses->services.list[i];
    return NULL;
}

/* ---- who may hold their addresses ---- */

static bool runs_k3s(const struct services *services, node_id node)
{
    for (uint8_t i = 0; i < services->node_count; i++)
        if (node_id_equal(services->nodes[i], node))
            return true;
    return services->node_count == 0;
}

/* Whether @node has a ready pod. *@any: whether any present member has one. */
static bool has_pod(const struct addresses *addresses, const struct value_service *service,
                    node_id node, bool *any)
{
    bool has = false;

    *any = false;
    for (uint8_t i = 0; i < service->pod_count; i++) {
        uint8_t at = service->pods[i].node;
        const struct peer *peer =
            at < service->node_count ? flock_find(addresses->flock, service->nodes[at]) : NULL;
        if (peer == NULL || (!peer->self && !flock_present(peer)))
            continue;
        *any = true;
        has = has || node_id_equal(peer->id, node);
    }
    return has;
}

bool services_may_hold(const struct addresses *addresses, const struct held_vip *vip, node_id node)
{
    const struct service *service = services_find(addresses, vip->name);
    bool any;

    if (service == NULL)
        return true;
    if (!runs_k3s(&addresses->services, node))
        return false;
    return !service->value.local || has_pod(addresses, &service->value, node, &any) || !any;
}
