/* Deletes the Node of a card that was replaced. k3s keeps a hash of each node's password, and an
 * etcd member for each server, and refuses a new card of that name until the Node is deleted. */
#include <string.h>

#include "tools/agentctl/worker/k3s/job.h"

#define NAMES_BYTES 240 /* of volumes in the job's message */

static const json_t *member_at(const json_t *object, const char *first, const char *second)
{
    return json_object_get(json_object_get(object, first), second);
}

/* local-path pins each volume by one term with one expression. */
static bool is_pinned_to(const json_t *spec, const char *node)
{
    const json_t *terms =
        json_object_get(member_at(spec, "nodeAffinity", "required"), "nodeSelectorTerms");
    const json_t *expression =
        json_array_get(json_object_get(json_array_get(terms, 0), "matchExpressions"), 0);
    const char *value = json_string_value(json_array_get(json_object_get(expression, "values"), 0));

    return value != NULL && strcmp(value, node) == 0;
}

static void name_volumes(struct job *job, const json_t *volumes, const char *node)
{
    const json_t *volume;
    size_t i, named = 0, others = 0, limit = job->done.size + NAMES_BYTES;

    json_array_foreach(json_object_get(volumes, "items"), i, volume)
    {
        const json_t *claim = member_at(volume, "spec", "claimRef");
        char name[INSTANCE_MAX];

        if (claim == NULL || !is_pinned_to(json_object_get(volume, "spec"), node))
            continue;
        storage_volume_name(member_string(claim, "namespace"), member_string(claim, "name"), name);
        if (job->done.size + strlen(name) > limit)
            others++;
        else
            text_put(&job->done, "%s%s", named++ == 0 ? ". Volumes on the old card: " : ", ", name);
    }
    if (others > 0)
        text_put(&job->done, " and %zu more", others);
    if (named > 0)
        text_put(&job->done, ". Their pods find no data until: agentctl restore NAME");
}

int node_delete(struct job *job, const char *node, struct err *err)
{
    const struct kubectl_call list = {.words = {"get", "persistentvolumes", "-o", "json"}};
    const struct kubectl_call removal = {
        .words = {"delete", "node", "--ignore-not-found", "--", node}};
    json_t *volumes = NULL;
    int rc = kubectl_run(job, &list, &volumes, err);

    if (rc == ERR_NONE)
        rc = kubectl_run(job, &removal, NULL, err);
    if (rc == ERR_NONE) {
        text_put(&job->done, "The Node %s is deleted from k3s, so that the new card can join",
                 node);
        name_volumes(job, volumes, node);
    }
    json_decref(volumes);
    return rc;
}
