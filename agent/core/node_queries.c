/* The queries of node.h, except those about data folders and runs. */
#include "agent/core/flock/obstacles.h"
#include "agent/core/node_parts.h"
#include "agent/core/node_secrets.h"
#include "agent/core/node_troubles.h"
#include "agent/core/status_parts.h"
#include "agent/core/work/builds.h"
#include "agent/core/work/trial/requests.h"
#include "agent/desired/kinds.h"
#include "proto/base/filler.h"

bool node_needed(const struct node *node, mono_t now)
{
    return leases_needed(node->addresses.leases, now);
}

bool node_is_handing_over(const struct node *node)
{
    return node->work.shutdown.phase == SHUTDOWN_HANDING_OVER;
}

bool node_has_shut_down(const struct node *node)
{
    return node->work.shutdown.phase == SHUTDOWN_DONE;
}

void node_export(const struct node *node, mono_t now, struct node_saved *saved)
{
    addresses_export(&node->addresses, now, saved);
}

int node_status(const struct node *node, mono_t now, int64_t wall, struct status **status)
{
    return status_make(&node->work, now, wall, status);
}

int64_t node_seek_ms(const struct node *node)
{
    return flock_seek_ms(&node->flock);
}

const struct value_head *node_peer(const struct node *node, node_id id)
{
    const struct peer *peer = flock_find(&node->flock, id);

    return peer != NULL && peer->head.name[0] != '\0' ? &peer->head : NULL;
}

size_t node_own(const struct node *node, struct value_client *list, size_t max)
{
    return addresses_peer_hosts(&node->addresses, list, max);
}

size_t node_clients(const struct node *node, struct value_client *clients, size_t max)
{
    return addresses_clients(&node->addresses, clients, max);
}

int node_may_move(const struct node *node, mono_t now, const struct addr *address, node_id to,
                  node_id *owner, struct err *err)
{
    return addresses_may_move(&node->addresses, now, address, to, owner, err);
}

const struct suspension *node_suspended(const struct node *node, const char *app)
{
    return commits_suspended(&node->commits, app);
}

size_t node_addresses(const struct node *node, struct addr *addresses, size_t max)
{
    return addresses_list(&node->addresses, addresses, max);
}

const struct addr *node_vip_address(const struct node *node, const struct desired_vip *vip)
{
    return addresses_of(&node->addresses, vip);
}

const struct ingress_hosts *node_ingress_hosts(const struct node *node)
{
    return &node->addresses.ingress_hosts;
}

const char *node_find_unreadable_secret(const struct node *node,
                                        const struct desired_workload *workload,
                                        const struct status_node *member)
{
    for (const char *const *name = workload->secrets; name != NULL && *name != NULL; name++) {
        const struct desired_secret *secret = desired_secret(node_desired(node), *name);
        bool is_meant;

        if (secret == NULL)
            continue;
        is_meant = secret->spec->scope == SECRET_SCOPE_CLUSTER;
        for (size_t i = 0; i < secret->recipient_count; i++)
            is_meant = is_meant || strcmp(secret->recipients[i].node, member->name) == 0;
        if (!is_meant || sealed_unreadable(&node->work, secret, member->id))
            return secret->name;
    }
    return NULL;
}

bool node_may_run(const struct node *node, const struct desired_workload *workload, node_id id)
{
    return work_may_run(&node->work, workload, id);
}

int node_replicas(const struct node *node, struct replica **list, size_t *count)
{
    return work_replicas(&node->work, true, list, count);
}

size_t node_locked_ports(const struct node *node, struct locked_port *ports, size_t max)
{
    return work_locked_ports(&node->work, ports, max);
}

size_t node_machines(const struct node *node, struct addr *addresses, size_t max)
{
    return addresses_machines(&node->addresses, addresses, max);
}

int node_service_ports(const struct node *node, struct service_port **list, size_t *count)
{
    return addresses_service_ports(&node->addresses, list, count);
}

uint64_t node_records_hash(const struct node *node)
{
    return records_root(node->flock.records);
}

uint64_t node_number(const struct node *node)
{
    return node->number + node->flock.published;
}

uint64_t node_processes_number(const struct node *node)
{
    return node->work.processes_number;
}

uint64_t node_proxy_number(const struct node *node)
{
    return node->proxy_number + node->work.endpoints_number;
}

uint64_t node_policy_number(const struct node *node)
{
    uint64_t number = node_proxy_number(node) + node->policy_number;

    /* The builds and release steps of a group at its gates have rules too. */
    for (const struct group *group = node->commits.groups; group != NULL; group = group->next)
        if (builds_find_plan(group) != NULL)
            number = hash64_mix(number, group->gate.plan->recipe->key);
    return number;
}

bool node_held(const struct node *node, const char **commit, const char **canary)
{
    const struct group *next = commits_next(&node->commits);

    if (next == NULL || next->place < node->commits.place)
        return false;
    *commit = next->commit;
    *canary = next->gate.canary;
    return true;
}

const struct recipe *node_recipe(const struct node *node)
{
    return node->commits.running != NULL ? node->commits.running->recipe : NULL;
}

const struct commits *node_commits(const struct node *node)
{
    return &node->commits;
}

const struct desired *node_desired(const struct node *node)
{
    return node->desired;
}

const struct desired *node_state_at(const struct node *node, size_t index)
{
    if (node->desired != NULL && index-- == 0)
        return node->desired;
    for (const struct group *group = node->commits.groups; group != NULL; group = group->next)
        if (builds_find_plan(group) != NULL && index-- == 0)
            return builds_find_plan(group);
    return NULL;
}

const struct desired *node_newest_state(const struct node *node, const char *app)
{
    const struct group *newest = NULL;

    for (const struct group *group = node->commits.groups; group != NULL; group = group->next) {
        bool brings_app = builds_find_plan(group) != NULL && group_has(&node->commits, group, app);

        if (brings_app && (newest == NULL || group->place > newest->place))
            newest = group;
    }
    return newest != NULL ? builds_find_plan(newest) : node->desired;
}

int node_remote_processes(const struct node *node, struct replica **list, size_t *count)
{
    return work_remote_processes(&node->work, list, count);
}

bool node_voters_alive(const struct node *node)
{
    const struct voter_set *set = &node->addresses.adopted;

    for (int i = 0; i < set->count; i++) {
        const struct peer *peer = flock_find(&node->flock, set->voters[i]);

        if (peer == NULL || peer->state != MEMBER_ALIVE)
            return false;
    }
    return set->number != 0;
}

int node_unready_replicas(const struct node *node, struct replica **list, size_t *count)
{
    return work_replicas(&node->work, false, list, count);
}

bool node_awaits_node(const struct node *node, const struct desired_workload *w)
{
    return work_awaits_node(&node->work, w);
}

bool node_compares_requests(const struct node *node)
{
    return requests_are_urgent(&node->work);
}

uint8_t node_disk_problem(const struct node *node)
{
    return node->flock.disk_problem;
}

bool node_has_trouble(const struct node *node, const char *subject)
{
    return flock_troubled(&node->flock, flock_self(&node->flock), subject);
}

struct records_walk node_walk_troubles(const struct node *node, const char *key)
{
    return records_walk(node->flock.records, flock_self(&node->flock)->id, key);
}

unsigned node_obstacles(const struct node *node)
{
    return obstacles_measure(&node->flock);
}

struct records_walk node_walk_database_fillers(const struct node *node)
{
    return records_walk(node->flock.records, NODE_NONE, FILLER_KEY FILLER_DATABASE);
}

const char *node_next_peer_filler(const struct node *node, struct records_walk *walk)
{
    while (records_next(walk)) {
        const struct peer *peer = flock_find(&node->flock, walk->record.author);

        if (peer != NULL && !peer->self && flock_present(peer))
            return walk->record.key + strlen(FILLER_KEY);
    }
    return NULL;
}
