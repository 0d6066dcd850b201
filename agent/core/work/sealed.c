/* Secrets that are meant for a node which cannot decrypt them, because they were sealed before it
 * joined or before its SD card was replaced. Only that node can detect this, so it publishes a
 * record for each such secret. Placement and the status summary use these records. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/disks.h"
#include "agent/core/work/work.h"
#include "agent/desired/kinds.h"

static void format_key(const char *secret, char key[RECORD_KEY_MAX])
{
    snprintf(key, RECORD_KEY_MAX, WORK_UNSEALED "%s", secret);
}

static bool lacks_key(const struct work *work, const struct desired_secret *secret)
{
    const struct node_crypto *crypto = &work->core->config.crypto;
    const char *own = work->core->config.head.name;

    for (size_t i = 0; i < secret->recipient_count; i++)
        if (strcmp(secret->recipients[i].node, own) == 0)
            return crypto->opens != NULL &&
                   !crypto->opens(crypto->context, secret->recipients[i].key);
    return secret->spec->scope == SECRET_SCOPE_CLUSTER &&
           work->core->config.head.role != VALUE_ROLE_WITNESS;
}

void sealed_publish(struct work *work)
{
    static const uint8_t yes[] = {0xc3}; /* msgpack's true; only the record's existence matters */
    const struct desired *desired = work->core->desired;
    struct records_walk start;
    char key[RECORD_KEY_MAX];

    for (size_t i = 0; i < desired->secret_count; i++) {
        format_key(desired->secrets[i].name, key);
        if (!lacks_key(work, &desired->secrets[i]))
            flock_unpublish(work->flock, key);
        else
            flock_publish(work->flock, key, yes, sizeof yes);
    }
    start = records_walk(work->flock->records, work->core->config.self, WORK_UNSEALED);
    for (struct records_walk walk = start; !work->outbox->no_memory && records_next(&walk);) {
        if (desired_secret(desired, walk.record.key + strlen(WORK_UNSEALED)) != NULL)
            continue;
        snprintf(key, sizeof key, "%s", walk.record.key);
        flock_unpublish(work->flock, key);
        walk = start; /* the table has changed */
    }
}

bool sealed_unreadable(const struct work *work, const struct desired_secret *secret, node_id node)
{
    char key[RECORD_KEY_MAX];

    format_key(secret->name, key);
    return flock_has_record(work->flock, node, key);
}

void sealed_exclude_nodes(const struct work *work, const struct desired_workload *workload,
                          struct place_node *nodes, size_t count)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < count; i++) {
        nodes[i].shut_out = false;
        for (const char *const *name = workload->secrets; name != NULL && *name != NULL; name++) {
            const struct desired_secret *secret = desired_secret(desired, *name);
            nodes[i].shut_out |= secret != NULL && sealed_unreadable(work, secret, nodes[i].id);
        }
    }
}

bool work_may_run(const struct work *work, const struct desired_workload *workload, node_id id)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct place_node node = {.id = id, .name = peer->head.name, .labels = peer->labels};
        if (!node_id_equal(peer->id, id) || peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        sealed_exclude_nodes(work, workload, &node, 1);
        return place_eligible(workload, &node) && disks_suit(work->flock, id, workload);
    }
    return false;
}

bool sealed_describe_problem(const struct work *work, struct problem *problem)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->secret_count; i++)
        for (size_t k = 0; k < work->flock->peer_count; k++) {
            const struct desired_secret *secret = &desired->secrets[i];
            const struct peer *peer = &work->flock->peers[k];
            if (!sealed_unreadable(work, secret, peer->id))
                continue;
            if (secret->spec->scope == SECRET_SCOPE_CLUSTER) {
                problem_describe(
                    problem,
                    "%s cannot open the secret %s until a Pi that can has sent it the key. "
                    "If no such Pi is left, seal the value in %s again",
                    peer->head.name, secret->name, secret->file);
                return true;
            }
            problem_describe(problem,
                             "%s cannot open the secret %s, sealed before its SD card was replaced",
                             peer->head.name, secret->name);
            advice_set(&problem->next, ": {}, then commit and push");
            advice_add_command(&problem->next, "agentctl secret rotate %s --keep-values",
                               secret->file);
            return true;
        }
    return false;
}
