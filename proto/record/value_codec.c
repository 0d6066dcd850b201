#include "proto/record/value_codec.h"

#include <string.h>

#include "proto/record/fields.h"

/* ---- the node ---- */

static const struct field head_fields[] = {
    {FIELD(value_head, public_key)},
    {FIELD(value_head, name), .form = TEXT_NAME},
    {FIELD(value_head, role), .min = VALUE_ROLE_AGENT, .max = VALUE_ROLE_WITNESS},
    {FIELD(value_head, serial)},
    {FIELD(value_head, admission)},
    {FIELD(value_head, addr)},
    {FIELD(value_head, version)},
};
FIELDS_CODEC(value_head, head_fields, NULL, value_head_encode, value_head_decode);

void value_head_admission(const struct value_head *head, struct keys_admission *admission)
{
    memset(admission, 0, sizeof *admission);
    memcpy(admission->public_key, head->public_key, KEYS_PUBLIC);
    memcpy(admission->name, head->name, sizeof admission->name);
    admission->role = head->role;
    admission->serial = head->serial;
    memcpy(admission->signature, head->admission, KEYS_SIGNATURE);
}

void value_head_admit(struct value_head *head, const struct keys_admission *admission)
{
    memcpy(head->public_key, admission->public_key, KEYS_PUBLIC);
    memcpy(head->name, admission->name, sizeof head->name);
    head->role = admission->role;
    head->serial = admission->serial;
    memcpy(head->admission, admission->signature, KEYS_SIGNATURE);
}

static const struct field node_fields[] = {
    {FIELD(value_node, facts.started), .min = INT64_MIN},
    {FIELD(value_node, facts.cpus)},
    {FIELD(value_node, facts.memory_mib)},
    {FIELD(value_node, facts.draining)},
    {FIELD(value_node, facts.gateway)},
    {FIELD_ARRAY(value_node, labels, label_count), .kind = FIELD_LIST},
    {FIELD(value_node, labels[0].key), .form = TEXT_EXACT},
    {FIELD(value_node, labels[0].value), .form = TEXT_EXACT},
};
FIELDS_CODEC(value_node, node_fields, NULL, value_node_encode, value_node_decode);

static const struct field keys_fields[] = {
    {FIELD(value_keys, epoch)},
    {FIELD(value_keys, holder)},
};
FIELDS_CODEC(value_keys, keys_fields, NULL, value_keys_encode, value_keys_decode);

static const struct field load_fields[] = {
    {FIELD(value_load, cpu_pct)},
    {FIELD(value_load, memory_pct)},
    {FIELD(value_load, disk_pct)},
    {FIELD(value_load, temperature)},
};
FIELDS_CODEC(value_load, load_fields, NULL, value_load_encode, value_load_decode);

static const struct field trouble_fields[] = {
    {FIELD(value_trouble, since)},
    {FIELD(value_trouble, what), .min = 1},
};
FIELDS_CODEC(value_trouble, trouble_fields, NULL, value_trouble_encode, value_trouble_decode);

static bool paths_ascend(const void *value)
{
    const struct value_paths *v = value;

    for (size_t i = 1; i < v->count; i++)
        if (v->paths[i - 1].from.v >= v->paths[i].from.v)
            return false;
    return true;
}

static const struct field paths_fields[] = {
    {FIELD_ARRAY(value_paths, paths, count), .kind = FIELD_LIST, .bare = true},
    {FIELD(value_paths, paths[0].from.v), .min = 1},
    {FIELD(value_paths, paths[0].hears)},
    {FIELD(value_paths, paths[0].rtt_ms)},
    {FIELD(value_paths, paths[0].loss_pct), .max = 100},
};
FIELDS_CODEC(value_paths, paths_fields, paths_ascend, value_paths_encode, value_paths_decode);

/* ---- commits ---- */

static const struct field commit_fields[] = {
    {FIELD(value_commit, commit), .form = TEXT_COMMIT},
    {FIELD(value_commit, state), .max = VALUE_COMMIT_DIVERGED},
    {FIELD(value_commit, health), .max = VALUE_HEALTH_HELD},
    {FIELD(value_commit, bad), .form = TEXT_COMMIT},
    {FIELD(value_commit, next), .form = TEXT_COMMIT},
    {FIELD(value_commit, applied), .min = INT64_MIN},
    {FIELD(value_commit, subject)},
    {FIELD(value_commit, reason)},
};
FIELDS_CODEC(value_commit, commit_fields, NULL, value_commit_encode, value_commit_decode);

static const struct field suspend_fields[] = {
    {FIELD(value_suspend, on)},
    {FIELD(value_suspend, stamp)},
    {FIELD(value_suspend, until)},
    {FIELD(value_suspend, commit), .form = TEXT_COMMIT},
    {FIELD(value_suspend, by), .form = TEXT_NAME},
    {FIELD(value_suspend, reason)},
};
FIELDS_CODEC(value_suspend, suspend_fields, NULL, value_suspend_encode, value_suspend_decode);

static const struct field drift_fields[] = {
    {FIELD(value_drift, since)},
    {FIELD(value_drift, app)},
    {FIELD(value_drift, what), .min = 1},
};
FIELDS_CODEC(value_drift, drift_fields, NULL, value_drift_encode, value_drift_decode);

/* ---- addresses ---- */

static const struct field vip_fields[] = {
    {FIELD(value_vip, holding)},
    {FIELD(value_vip, epoch)},
    {FIELD(value_vip, since), .min = INT64_MIN},
    {FIELD(value_vip, reason)},
    {FIELD(value_vip, before.v)},
    /* A list of one MAC address or none. */
    {FIELD_AT(value_vip, foreign_mac), .kind = FIELD_PACKED, .max = 1,
     .count_offset = offsetof(struct value_vip, foreign)},
    {FIELD(value_vip, foreign_mac)},
};
FIELDS_CODEC(value_vip, vip_fields, NULL, value_vip_encode, value_vip_decode);

static const struct field clients_fields[] = {
    {FIELD_ARRAY(value_clients, clients, count), .kind = FIELD_PACKED},
    {FIELD(value_clients, clients[0].ip)},
    {FIELD(value_clients, clients[0].mac)},
};
FIELDS_CODEC(value_clients, clients_fields, NULL, value_clients_encode, value_clients_decode);

static const struct field voters_fields[] = {
    {FIELD(value_voters, number)},
    {FIELD_ARRAY(value_voters, voters, count), .kind = FIELD_LIST},
    {FIELD(value_voters, voters[0].v), .min = 1},
};
FIELDS_CODEC(value_voters, voters_fields, NULL, value_voters_encode, value_voters_decode);

static const struct field adopted_fields[] = {
    {FIELD(value_adopted, number)},
};
FIELDS_CODEC(value_adopted, adopted_fields, NULL, value_adopted_encode, value_adopted_decode);

static const struct field stage_fields[] = {
    {FIELD(value_stage, number)},
    {FIELD(value_stage, joint)},
};
FIELDS_CODEC(value_stage, stage_fields, NULL, value_stage_encode, value_stage_decode);

static const struct field register_fields[] = {
    {FIELD(value_register, kept)},
};
FIELDS_CODEC(value_register, register_fields, NULL, value_register_encode, value_register_decode);

static const struct field door_fields[] = {
    {FIELD(value_door, open)},
};
FIELDS_CODEC(value_door, door_fields, NULL, value_door_encode, value_door_decode);

static const struct field pool_fields[] = {
    {FIELD(value_pool, ip)},
    {FIELD(value_pool, number), .min = 1, .max = INT64_MAX},
    {FIELD(value_pool, stamp)},
};
FIELDS_CODEC(value_pool, pool_fields, NULL, value_pool_encode, value_pool_decode);

/* ---- work ---- */

static const struct field instance_fields[] = {
    {FIELD(value_instance, state), .min = VALUE_WAITING, .max = VALUE_COMPLETED},
    {FIELD(value_instance, generation)},
    {FIELD(value_instance, pid)},
    {FIELD(value_instance, restarts)},
    {FIELD(value_instance, since), .min = INT64_MIN},
    {FIELD(value_instance, exit_code), .min = INT32_MIN},
    {FIELD_ARRAY(value_instance, ports, port_count), .kind = FIELD_LIST},
    {FIELD(value_instance, ports[0].name), .form = TEXT_EXACT},
    {FIELD(value_instance, ports[0].port)},
    {FIELD(value_instance, reason)},
};
FIELDS_CODEC(value_instance, instance_fields, NULL, value_instance_encode, value_instance_decode);

static bool turn_valid(const void *value)
{
    const struct value_turn *v = value;

    if ((v->number != 0) != (v->count > 0) || (v->inside && v->number == 0))
        return false;
    for (size_t i = 1; i < v->count; i++)
        if (v->replicas[i - 1] >= v->replicas[i])
            return false;
    for (size_t i = 1; i < v->seen_count; i++)
        if (v->seen[i - 1].node.v >= v->seen[i].node.v)
            return false;
    return true;
}

static const struct field turn_fields[] = {
    {FIELD(value_turn, number)},
    {FIELD(value_turn, inside)},
    {FIELD_ARRAY(value_turn, replicas, count), .kind = FIELD_LIST},
    {FIELD(value_turn, replicas[0])},
    {FIELD_ARRAY(value_turn, seen, seen_count), .kind = FIELD_LIST},
    {FIELD(value_turn, seen[0].node.v), .min = 1},
    {FIELD(value_turn, seen[0].number), .min = 1},
};
FIELDS_CODEC(value_turn, turn_fields, turn_valid, value_turn_encode, value_turn_decode);

/* The accepted claim is complete, or there is none. */
static bool cron_valid(const void *value)
{
    const struct value_claim *a = &((const struct value_cron *)value)->accepted;
    bool any = a->tick != 0;

    return (a->node.v != 0) == any && (a->number != 0) == any && (a->attempt != 0) == any;
}

static const struct field cron_fields[] = {
    {FIELD(value_cron, accepted.tick)},
    {FIELD(value_cron, accepted.node.v)},
    {FIELD(value_cron, accepted.number)},
    {FIELD(value_cron, accepted.attempt)},
    {FIELD_ARRAY(value_cron, runs, count), .kind = FIELD_LIST},
    {FIELD(value_cron, runs[0].tick), .min = 1},
    {FIELD(value_cron, runs[0].number), .min = 1},
    {FIELD(value_cron, runs[0].state), .min = VALUE_RUN_CLAIMED, .max = VALUE_RUN_UNKNOWN},
    {FIELD(value_cron, runs[0].attempt), .min = 1},
    {FIELD(value_cron, runs[0].exit_code), .min = -1, .max = 255},
    {FIELD(value_cron, runs[0].started)},
    {FIELD(value_cron, runs[0].ended)},
    {FIELD(value_cron, runs[0].process), .max = VALUE_RUN_PROCESSES_MAX - 1, .optional = true},
};
FIELDS_CODEC(value_cron, cron_fields, cron_valid, value_cron_encode, value_cron_decode);

/* ---- k3s ---- */

static const struct field k3s_fields[] = {
    {FIELD(value_k3s, commit)},
    {FIELD(value_k3s, state), .min = VALUE_K3S_AWAY, .max = VALUE_K3S_FAILED},
    {FIELD(value_k3s, ready)},
    {FIELD(value_k3s, objects)},
    {FIELD(value_k3s, why)},
};
FIELDS_CODEC(value_k3s, k3s_fields, NULL, value_k3s_encode, value_k3s_decode);

static const struct field object_fields[] = {
    {FIELD(value_object, state), .min = VALUE_WAITING, .max = VALUE_COMPLETED},
    {FIELD(value_object, ready)},
    {FIELD(value_object, wanted)},
    {FIELD(value_object, since)},
    {FIELD(value_object, app)},
    {FIELD(value_object, why)},
};
FIELDS_CODEC(value_object, object_fields, NULL, value_object_encode, value_object_decode);

static const struct field services_fields[] = {
    {FIELD(value_services, since)},
    {FIELD(value_services, services)},
    {FIELD_ARRAY(value_services, nodes, count), .kind = FIELD_LIST},
    {FIELD(value_services, nodes[0].v), .min = 1},
};
FIELDS_CODEC(value_services, services_fields, NULL, value_services_encode, value_services_decode);

static bool pods_valid(const void *value)
{
    const struct value_service *v = value;

    for (size_t i = 0; i < v->pod_count; i++)
        if (v->pods[i].port_index >= v->port_count ||
            (v->pods[i].node >= v->node_count && v->pods[i].node != VALUE_POD_STRANGE))
            return false;
    return true;
}

static const struct field service_fields[] = {
    {FIELD(value_service, wanted)},
    {FIELD(value_service, outside)},
    {FIELD(value_service, local)},
    {FIELD_ARRAY(value_service, ports, port_count), .kind = FIELD_LIST},
    {FIELD(value_service, ports[0].udp)},
    {FIELD(value_service, ports[0].port)},
    {FIELD_ARRAY(value_service, nodes, node_count), .kind = FIELD_LIST},
    {FIELD(value_service, nodes[0].v), .min = 1},
    {FIELD_ARRAY(value_service, pods, pod_count), .kind = FIELD_PACKED},
    {FIELD(value_service, pods[0].ip)},
    {FIELD(value_service, pods[0].port)},
    {FIELD(value_service, pods[0].port_index)},
    {FIELD(value_service, pods[0].node)},
};
FIELDS_CODEC(value_service, service_fields, pods_valid, value_service_encode, value_service_decode);
