/* What is particular to the operation that takes a folder to a newer system, and the refusal of a
 * move that would need it. docs/design/data-formats.md says why no acknowledged write is lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/machine/inside.h"

#define UNPAIR_WAIT_MS 60000 /* for a primary to go on without its standby, which takes it 6 s */

/* ---- the request ---- */

static const char *name_workload(const struct data_job *job)
{
    return data_owning_workload(job->machine->node, job->name)->name;
}

int upgrade_check_files(const struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    struct debian own = node_system(machine->node, machine->id);
    struct debian needed = node_folder_system(machine->node, job->name);
    char own_text[DEBIAN_TEXT], needed_text[DEBIAN_TEXT];

    if (job->undoes || node_can_open(machine->node, job->name, machine->id))
        return ERR_NONE;
    if (data_owning_workload(machine->node, job->name)->image != NULL)
        return err_set(
            err, ERR_CONFLICT,
            "the data of %s is from images with %u bits, and %s would run those with %u. "
            "Nothing has changed. To keep its word size on every Pi, first run: agentctl "
            "settings %s set imageBits=%u",
            name_workload(job), needed.bits, machine->name, own.bits, name_workload(job),
            needed.bits);
    debian_describe(own, needed, own_text);
    debian_describe(needed, own, needed_text);
    if (own.release < needed.release)
        return err_set(err, ERR_CONFLICT,
                       "the data of %s is from %s, and the %s of %s cannot open it. Nothing has "
                       "changed. Write %s to a new card for %s, or choose another Pi",
                       name_workload(job), needed_text, own_text, machine->name, needed_text,
                       machine->name);
    return err_set(err, ERR_CONFLICT,
                   "the data of %s is from %s, and the %s of %s cannot open it. Nothing has "
                   "changed. To convert it, run: agentctl data move %s %s --convert",
                   name_workload(job), needed_text, own_text, machine->name, name_workload(job),
                   machine->name);
}

int upgrade_read(struct data_job *job, const struct data_claim *claim, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const struct desired_data_format *format =
        data_owning_workload(machine->node, job->name)->data_format;
    struct debian own = node_system(machine->node, machine->id);

    if (format == NULL || format->export.command == NULL)
        return err_set(err, ERR_CONFLICT,
                       "%s has no command that exports its data: agentctl explain "
                       "Workload.spec.dataFormat",
                       name_workload(job));
    if (claim == NULL || claim->state != DATA_KEPT || !node_id_equal(claim->node, job->owner))
        return err_set(err, ERR_CONFLICT, "%s has no folder on a node that is alive", job->name);
    if (own.release < node_folder_system(machine->node, job->name).release)
        return upgrade_check_files(job, err);
    job->folder = claim->folder; /* so it keeps its backups */
    job->source_node = job->owner;
    memcpy(job->source_name, job->owner_name, sizeof job->source_name);
    snprintf(job->source, sizeof job->source, "instances/%s" COPY_EXPORT_SUFFIX, job->name);
    return ERR_NONE;
}

bool upgrade_has_preparation(const struct data_job *job)
{
    const struct desired_workload *workload = data_owning_workload(job->machine->node, job->name);

    return workload != NULL && workload->data_format != NULL &&
           workload->data_format->prepare.command != NULL;
}

void upgrade_announce(struct data_job *job)
{
    enum operation_step step = job->operation.step;
    bool is_running = job->operation.type == OPERATION_UPGRADE && step < OPERATION_CLEAN;
    struct node_event event = {.type = NODE_UPGRADE, .hold.on = is_running};

    if (is_running == job->is_announced)
        return;
    job->is_announced = is_running;
    snprintf(event.hold.instance, sizeof event.hold.instance, "%.*s", DATA_INSTANCE_MAX - 1,
             job->name);
    job->machine->io->submit(job->machine->context, &event);
}

/* ---- the standby of a pair ---- */

struct pair_facts {
    bool is_pair;
    bool is_alone; /* the job's owner is the primary, and no standby may take over from it */
    char standby[NODE_NAME_MAX + 1];
};

static int read_pair(const struct data_job *job, struct pair_facts *facts, struct err *err)
{
    const struct desired_workload *workload = data_owning_workload(job->machine->node, job->name);
    struct status *status = data_status(job->machine);

    *facts = (struct pair_facts){0};
    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; workload != NULL && i < status->pair_count; i++) {
        const struct status_pair *pair = &status->pairs[i];

        if (strcmp(pair->name, workload->name) != 0)
            continue;
        facts->is_pair = true;
        facts->is_alone = strcmp(pair->primary, job->owner_name) == 0 &&
                          (pair->state == PAIR_ALONE || pair->state == PAIR_COPYING);
        snprintf(facts->standby, sizeof facts->standby, "%s", pair->standby);
    }
    status_free(status);
    return ERR_NONE;
}

static void on_standby_held(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct data_job *job = context;
    struct err err;

    data_ignore_answer(job, code, data, size, reason);
    job->asking = false;
    job->standby.is_held = code == ERR_NONE;
    if (code != ERR_NONE)
        data_job_finish_step(job, err_set(&err, code, "its standby did not stop: %s", reason),
                             &err);
}

int upgrade_unpair(struct data_job *job, struct err *err)
{
    int64_t now = data_now(job->machine).ms;
    struct pair_facts pair;

    if (job->operation.cancelled)
        return err_set(err, ERR_CONFLICT, "it was cancelled");
    if (read_pair(job, &pair, err) != ERR_NONE)
        return err->code;
    if (pair.standby[0] != '\0' && node_id_none(job->standby.node)) {
        if (data_find_node(job->machine, pair.standby, &job->standby.node, err) != ERR_NONE)
            return err->code;
        job->asking = true;
        job->standby.renewed_ms = now;
        data_job_send(job, job->standby.node, "hold", job->name, false, on_standby_held, job);
    } else if (!pair.is_pair || pair.is_alone) {
        data_job_finish_step(job, ERR_NONE, NULL);
    } else if (now - job->began_ms >= UNPAIR_WAIT_MS) {
        return err_set(err, ERR_TIMEOUT, "it has no working primary on %s", job->owner_name);
    }
    return ERR_NONE;
}

/* A lost renewal only lets the standby start again, which a stopped primary never vouches for. */
void upgrade_keep_standby(struct data_job *job)
{
    int64_t now = data_now(job->machine).ms;
    bool is_over = job->operation.step >= OPERATION_RELEASE;

    if (!job->standby.is_held || (!is_over && now - job->standby.renewed_ms < DATA_RENEW_MS))
        return;
    job->standby.renewed_ms = now;
    job->standby.is_held = !is_over;
    data_job_send(job, job->standby.node, is_over ? "release" : "hold", job->name, true,
                  data_ignore_answer, NULL);
}
