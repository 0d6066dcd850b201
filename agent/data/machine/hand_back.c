/* Hands a folder back when a rename is undone. The user gave it to the new name, so the old name
 * gets it again without being asked: rule 7 of docs/design/data.md. */
#include <string.h>

#include "agent/core/data/lineage.h"
#include "agent/data/machine/inside.h"

#define RETRY_MS 600000 /* after a failure; each attempt copies the folder */

static bool has_folder(const struct data_machine *machine, const struct data_claim *claim)
{
    return claim->state == DATA_KEPT && node_id_equal(claim->node, machine->id) &&
           node_folder(machine->node, claim->instance).id == claim->folder;
}

/* Whether the workload of @instance is removed, and has saved all that it will. */
static bool is_gone(const struct data_machine *machine, const char *instance)
{
    return data_owning_workload(machine->node, instance) == NULL &&
           node_is_stopped(machine->node, instance);
}

/* The claim of the folder on this node that the instance of @waiting had before, or NULL. */
static const struct data_claim *find_former(const struct data_machine *machine,
                                            const struct data_claim *waiting)
{
    size_t count;
    const struct data_claim *claims = node_claims(machine->node, &count);

    if (waiting->state != DATA_RENAMED || !lineage_is_from(waiting->folder, waiting->instance) ||
        data_owning_workload(machine->node, waiting->instance) == NULL)
        return NULL;
    for (const struct data_claim *claim = claims; claim < claims + count; claim++)
        if (claim->folder == waiting->folder && has_folder(machine, claim) &&
            is_gone(machine, claim->instance))
            return claim;
    return NULL;
}

static bool has_just_failed(const struct data_machine *machine, const char *instance)
{
    for (const struct data_job *job = machine->jobs; job != NULL; job = job->next)
        if (strcmp(job->name, instance) == 0)
            return job->operation.failed && data_now(machine).ms - job->began_ms < RETRY_MS;
    return false;
}

void data_hand_back(struct data_machine *machine)
{
    size_t count = 0;
    const struct data_claim *claims = node_claims(machine->node, &count);

    for (size_t i = 0; i < count; i++) {
        const struct data_claim *former = find_former(machine, &claims[i]);
        json_t *request, *answer;
        struct err err;

        if (former == NULL || has_just_failed(machine, claims[i].instance))
            continue;
        request = json_pack("{s:s, s:s, s:s, s:I, s:s, s:s+}", "verb", "start", "type", "restore",
                            "name", claims[i].instance, "epoch", (json_int_t)claims[i].epoch,
                            "sourceNode", machine->name, "source", "instances/", former->instance);
        answer = data_machine_answer(machine, request, &err); /* if refused, the status says how */
        json_decref(request);
        json_decref(answer);
        if (answer != NULL)
            return; /* the claims may have moved */
    }
}
