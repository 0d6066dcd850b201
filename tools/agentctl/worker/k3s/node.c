/* Deletes the Node of a card that was replaced. k3s keeps a hash of each node's password, and an
 * etcd member for each server, and refuses a new card of that name until the Node is deleted. */
#include <string.h>

#include "tools/agentctl/worker/k3s/job.h"

#define NAMES_BYTES 240 /* of volumes in the job's message */

static void name_volumes(struct job *job, const json_t *volumes, const char *node)
{
    size_t named = 0, others = 0, limit = job->done.size + NAMES_BYTES;

    for (struct local_volume volume = {0}; k3s_next_volume(volumes, &volume);) {
        char name[INSTANCE_MAX];

        if (volume.claim[0] == '\0' || strcmp(volume.node, node) != 0)
            continue;
        storage_volume_name(volume.space, volume.claim, name);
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
