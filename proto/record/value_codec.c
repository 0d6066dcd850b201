#include "proto/record/value_codec.h"

#include <string.h>

/* ---- the node ---- */

FIELDS_CODEC(value_head, NULL, value_head_encode, value_head_decode);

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

FIELDS_CODEC(value_node, NULL, value_node_encode, value_node_decode);
FIELDS_CODEC(value_keys, NULL, value_keys_encode, value_keys_decode);
FIELDS_CODEC(value_load, NULL, value_load_encode, value_load_decode);
FIELDS_CODEC(value_trouble, NULL, value_trouble_encode, value_trouble_decode);

static bool paths_ascend(const void *value)
{
    const struct value_paths *v = value;

    for (size_t i = 1; i < v->count; i++)
        if (v->paths[i - 1].from.v >= v->paths[i].from.v)
            return false;
    return true;
}

FIELDS_CODEC(value_paths, paths_ascend, value_paths_encode, value_paths_decode);

/* ---- commits ---- */

FIELDS_CODEC(value_suspend, NULL, value_suspend_encode, value_suspend_decode);
FIELDS_CODEC(value_drift, NULL, value_drift_encode, value_drift_decode);

/* ---- addresses ---- */

FIELDS_CODEC(value_vip, NULL, value_vip_encode, value_vip_decode);
FIELDS_CODEC(value_clients, NULL, value_clients_encode, value_clients_decode);
FIELDS_CODEC(value_voters, NULL, value_voters_encode, value_voters_decode);
FIELDS_CODEC(value_adopted, NULL, value_adopted_encode, value_adopted_decode);
FIELDS_CODEC(value_stage, NULL, value_stage_encode, value_stage_decode);
FIELDS_CODEC(value_register, NULL, value_register_encode, value_register_decode);
FIELDS_CODEC(value_proxy, NULL, value_proxy_encode, value_proxy_decode);
FIELDS_CODEC(value_pool, NULL, value_pool_encode, value_pool_decode);

/* ---- work ---- */

FIELDS_CODEC(value_instance, NULL, value_instance_encode, value_instance_decode);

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

FIELDS_CODEC(value_turn, turn_valid, value_turn_encode, value_turn_decode);

/* The accepted claim is complete, or there is none. */
static bool cron_valid(const void *value)
{
    const struct value_claim *a = &((const struct value_cron *)value)->accepted;
    bool any = a->tick != 0;

    return (a->node.v != 0) == any && (a->number != 0) == any && (a->attempt != 0) == any;
}

FIELDS_CODEC(value_cron, cron_valid, value_cron_encode, value_cron_decode);

/* ---- k3s ---- */

FIELDS_CODEC(value_k3s, NULL, value_k3s_encode, value_k3s_decode);
FIELDS_CODEC(value_object, NULL, value_object_encode, value_object_decode);
FIELDS_CODEC(value_services, NULL, value_services_encode, value_services_decode);

static bool pods_valid(const void *value)
{
    const struct value_service *v = value;

    for (size_t i = 0; i < v->pod_count; i++)
        if (v->pods[i].port_index >= v->port_count ||
            (v->pods[i].node >= v->node_count && v->pods[i].node != VALUE_POD_STRANGE))
            return false;
    return true;
}

FIELDS_CODEC(value_service, pods_valid, value_service_encode, value_service_decode);
