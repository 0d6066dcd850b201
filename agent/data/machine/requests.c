/* Accepts the requests of agentctl data, and reports on the operations that they have started. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/current.h"
#include "agent/core/data/lineage.h"
#include "agent/core/status_disk.h"
#include "agent/data/machine/inside.h"
#include "proto/base/text.h"
#include "proto/wire/points.h"

static bool is_running(const struct data_job *job)
{
    return job->operation.step != OPERATION_DONE;
}

/* ---- the state of an operation ---- */

static json_t *describe_step(const struct data_job *job)
{
    const char *self = job->machine->name;

    switch (job->operation.step) {
    case OPERATION_COPY:
        return strcmp(job->source_name, self) == 0
                   ? json_sprintf("Copying on %s", self)
                   : json_sprintf("Copying from %s to %s", job->source_name, self);
    case OPERATION_AWAIT:
        return json_sprintf("Waiting for the packages and builds on %s (%s)", self, job->awaited);
    case OPERATION_INITIALIZE:
        return json_sprintf("Preparing a new folder on %s", self);
    case OPERATION_UNPAIR:
        return json_string("Stopping its standby");
    case OPERATION_DUMP:
        return json_sprintf("Exporting its data on %s", job->owner_name);
    case OPERATION_LOAD_DUMP:
        if (job->operation.type == OPERATION_UPGRADE)
            return json_sprintf("Importing it on %s", self);
        return json_sprintf("Running backup.restore on %s", self);
    case OPERATION_STOP:
        return json_sprintf("Stopping %s on %s", job->name, job->owner_name);
    case OPERATION_COPY_AGAIN:
        return json_string(job->operation.type == OPERATION_UPGRADE
                               ? "Copying the export"
                               : "Copying what has changed meanwhile");
    case OPERATION_SEND:
        return json_sprintf("Copying %s", job->name);
    case OPERATION_TEST:
        return json_sprintf("Restoring the newest copy into a scratch folder on %s", self);
    case OPERATION_STORE:
        return json_sprintf("Storing it as a copy on %s", self);
    default:
        return json_string("");
    }
}

static json_t *describe_copy(const struct data_job *job)
{
    struct listing_copy copy = {.name = job->name,
                                .from = "",
                                .kind = copy_kind_name(job->dump ? COPY_DUMP : COPY_FILES),
                                .id = job->copy,
                                .time = data_wall(job->machine),
                                .bytes = job->total};
    char folder[DATA_FOLDER_TEXT];
    json_t *entry;

    if (job->copy[0] == '\0')
        return NULL;
    if (job->operation.type != OPERATION_IMPORT) /* the copy is on another node */
        return json_pack("{s:s}", "id", job->copy);
    data_folder_format(job->folder, folder);
    copy.folder = folder;
    entry = listing_copy_entry(&copy);
    json_object_set_new(entry, "node", json_string(job->machine->name));
    return entry;
}

/* NULL unless the operation is being taken back. */
static json_t *describe_undo(const struct data_job *job)
{
    if (job->undo.state != UNDO_BEGUN)
        return NULL;
    return json_pack("{s:s, s:s}", "node", job->owner_name, "cause", job->undo.cause);
}

static json_t *describe_job(const struct data_job *job)
{
    return json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:I, s:I, s:o*, s:o*, s:o*, s:o, s:o*}",
        "apiVersion", "covey.dev/v1", "kind", "DataOperation", "id", job->id, "type",
        operation_type_name(job->operation.type), "name", job->name, "node", job->machine->name,
        "step", operation_step_name(job->operation.step), "doing", describe_step(job), "bytes",
        (json_int_t)job->bytes, "totalBytes", (json_int_t)job->total, "copy", describe_copy(job),
        "keepsCopy", data_job_keeps_copy(job) ? json_true() : NULL, "undo", describe_undo(job),
        "error", json_string(job->operation.failed ? job->err.text : ""), "code",
        job->operation.failed ? json_integer(job->err.code) : NULL);
}

json_t *data_machine_operations(const struct data_machine *machine)
{
    json_t *list = json_array();

    for (const struct data_job *job = machine->jobs; job != NULL; job = job->next)
        if (is_running(job) && job->operation.step != OPERATION_CLEAN)
            json_array_append_new(list, describe_job(job));
    return list;
}

static struct data_job *find_job(struct data_machine *machine, const json_t *request,
                                 struct err *err)
{
    for (struct data_job *job = machine->jobs; job != NULL; job = job->next)
        if (strcmp(job->id, listing_text(request, "id")) == 0)
            return job;
    err_set(err, ERR_NOTFOUND, "the agent of %s was restarted", machine->name);
    return NULL;
}

static json_t *verb_progress(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_job *job = find_job(machine, request, err);

    if (job == NULL)
        return NULL;
    job->polled_ms = data_now(machine).ms;
    return describe_job(job);
}

static json_t *verb_cancel(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_job *job = find_job(machine, request, err);

    return job != NULL && data_job_cancel(job, err) == ERR_NONE ? describe_job(job) : NULL;
}

/* ---- starting an operation ---- */

static int read_type(const json_t *request, struct data_job *job, struct err *err)
{
    for (enum operation_type type = 0; type < OPERATION_TYPES; type++)
        if (strcmp(listing_text(request, "type"), operation_type_name(type)) == 0) {
            job->operation = operation_begin(type);
            return ERR_NONE;
        }
    return err_set(err, ERR_INVALID, "there is no data operation \"%.32s\"",
                   listing_text(request, "type"));
}

static int read_source(const json_t *request, struct data_job *job, struct err *err)
{
    snprintf(job->source, sizeof job->source, "%s", listing_text(request, "source"));
    if (!copy_source_shared(job->source))
        return err_set(err, ERR_INVALID, "\"%.100s\" is neither a data folder nor a copy",
                       job->source);
    job->source_node = job->machine->id;
    if (job->operation.type == OPERATION_REMOVE)
        return ERR_NONE;
    snprintf(job->source_name, sizeof job->source_name, "%s", listing_text(request, "sourceNode"));
    return data_find_node(job->machine, job->source_name, &job->source_node, err);
}

/* The node of the claim stops the instance and changes the claim. If it is dead or revoked, this
 * node changes the claim. */
static void choose_owner(struct data_job *job, const struct data_claim *claim)
{
    const struct data_machine *machine = job->machine;
    node_id found = NODE_NONE;
    bool alive = claim != NULL &&
                 data_find_node(machine, claim->node_name, &found, NULL) == ERR_NONE &&
                 node_id_equal(found, claim->node);

    job->owner = alive ? found : machine->id;
    snprintf(job->owner_name, sizeof job->owner_name, "%s",
             alive ? claim->node_name : machine->name);
}

static int read_move(struct data_job *job, const struct data_claim *claim, struct err *err)
{
    if (claim == NULL || claim->state != DATA_KEPT || node_id_equal(job->owner, job->machine->id))
        return err_set(err, ERR_CONFLICT, "%s has no folder on another node that is alive",
                       job->name);
    job->folder = claim->folder;
    job->uses_current = node_wants_current(job->machine->node, job->name);
    if (job->is_automatic && !job->uses_current)
        return err_set(err, ERR_CONFLICT, "%s has no current copy on %s", job->name,
                       job->machine->name);
    job->source_node = job->owner;
    memcpy(job->source_name, job->owner_name, sizeof job->source_name);
    snprintf(job->source, sizeof job->source, "instances/%s", job->name);
    return ERR_NONE;
}

/* Only a primary that has had no standby to take over moves like a folder: one that cannot store,
 * or one that cannot run since its node was upgraded in place. */
static int check_pair_move(const struct data_job *job, const char *workload, struct err *err)
{
    struct status *status = data_status(job->machine);
    const struct node *node = job->machine->node;
    bool has_lost_server =
        debian_differs(node_folder_system(node, job->name), node_system(node, job->owner));
    bool is_stranded = false;

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < status->pair_count; i++) {
        const struct status_pair *pair = &status->pairs[i];
        bool cannot_store, cannot_run;

        if (strcmp(pair->name, workload) != 0 || strcmp(pair->primary, job->owner_name) != 0)
            continue;
        cannot_store = status_disk_problem(status, job->owner) == PROBLEM_DISK_READ_ONLY;
        cannot_run = has_lost_server && !pair->serves;
        is_stranded = pair->state != PAIR_PAIRED && (cannot_store || cannot_run);
    }
    status_free(status);
    if (is_stranded)
        return ERR_NONE;
    return err_set(
        err, ERR_CONFLICT,
        "%s is a pair, and can move only to a standby that has all its data. See: agentctl status",
        workload);
}

/* The new folder's identity records whose folder it was, so that a rollback can hand it back. */
static void note_takeover(struct data_job *job)
{
    const char *from = data_job_source(job);

    job->takes_over = from != NULL && strcmp(from, job->name) != 0 &&
                      data_owning_workload(job->machine->node, from) == NULL;
    if (job->takes_over)
        job->folder = lineage_mark(job->folder, from);
}

/* A restore from this node's current copy renames it. */
static void note_current(struct data_job *job)
{
    const struct data_machine *machine = job->machine;
    struct status *status;

    job->uses_current = copy_source_is_current(job->source) &&
                        node_id_equal(job->source_node, machine->id) &&
                        strcmp(strrchr(job->source, '/') + 1, job->name) == 0;
    status = job->uses_current ? data_status(machine) : NULL;
    for (size_t i = 0; status != NULL && i < status->data_count; i++)
        if (strcmp(status->data[i].claim->instance, job->name) == 0)
            job->missing_s = status->data[i].current.behind_s;
    status_free(status);
    /* The lease has stopped the workload long before a failover begins. */
    if (job->is_automatic && job->missing_s > CURRENT_LOSS_MAX_S)
        job->missing_s = CURRENT_LOSS_MAX_S;
}

/* A folder that has come with its disk may fill most of that, so it is not copied. */
static void note_in_place(struct data_job *job)
{
    const struct data_machine *machine = job->machine;
    bool is_own_folder = node_id_equal(job->source_node, machine->id) &&
                         text_equals(data_job_source(job), job->name);

    job->is_in_place = job->operation.type == OPERATION_RESTORE && is_own_folder &&
                       node_is_on_disk(machine->node, job->name);
}

/* Reads the request of an operation that gives the instance a folder on this node. */
static int read_install(const json_t *request, struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const struct desired_workload *workload = data_owning_workload(machine->node, job->name);
    const struct data_claim *claim = data_kept_claim(machine->node, job->name);
    const json_t *epoch = json_object_get(request, "epoch");
    bool lacks_claim;
    node_id folder;

    job->epoch = data_epoch(machine->node, job->name);
    lacks_claim = epoch != NULL && (claim == NULL || json_integer_value(epoch) > job->epoch);
    /* A card that has just joined needs a few seconds to catch up, and agentctl retries. */
    if (workload == NULL || lacks_claim)
        return err_set(err, ERR_UNREACHABLE, "%s does not know %s yet: see agentctl status",
                       machine->name, job->name);
    if (!node_may_run(machine->node, workload, machine->id) &&
        (claim == NULL || !node_id_equal(claim->node, machine->id)))
        return err_set(
            err, ERR_UNREACHABLE, "%s lacks %s that %s needs: see agentctl status", machine->name,
            workload->storage != NULL ? "a disk, a label or a secret" : "a label or a secret",
            workload->name);
    if (!node_can_store(machine->node, workload))
        return err_set(err, ERR_UNREACHABLE,
                       "%s has no disk that is ready for %s: see agentctl disk", machine->name,
                       workload->name);
    if (json_integer_value(epoch) != job->epoch)
        return err_set(err, ERR_CONFLICT, "the folder of %s has just changed. Run this again",
                       job->name);
    if (job->operation.type == OPERATION_RESTORE_DUMP && workload->backup.restore.command == NULL)
        return err_set(err, ERR_CONFLICT,
                       "that copy is a dump, and %s has no command to load one. Add backup.restore "
                       "to its spec: agentctl explain Workload.spec.backup.restore",
                       workload->name);
    if (job->is_automatic && !node_can_inherit(machine->node, workload))
        return err_set(err, ERR_CONFLICT,
                       "%s is drained, or does not have its commit, build and packages yet",
                       machine->name);
    snprintf(job->staged, sizeof job->staged, "%s", job->name);
    choose_owner(job, claim);
    if (job->operation.type == OPERATION_UPGRADE)
        return upgrade_read(job, claim, err);
    if (job->operation.type == OPERATION_MOVE && upgrade_check_files(job, err) != ERR_NONE)
        return err->code;
    if (job->operation.type == OPERATION_MOVE && workload->pair != NULL &&
        check_pair_move(job, workload->name, err) != ERR_NONE)
        return err->code;
    if (job->operation.type == OPERATION_MOVE)
        return read_move(job, claim, err);
    if (job->operation.type == OPERATION_NEW)
        return ERR_NONE;
    if (node_id_parse(listing_text(request, "folder"), &folder) == ERR_NONE && folder.v != 0)
        job->folder = folder.v;
    if (read_source(request, job, err) != ERR_NONE)
        return err->code;
    if (copy_source_is_current(job->source) && upgrade_check_files(job, err) != ERR_NONE)
        return err->code;
    note_takeover(job);
    note_current(job);
    note_in_place(job);
    return ERR_NONE;
}

static int read_point(const json_t *request, struct data_job *job, struct err *err)
{
    node_id folder;

    if (!text_ends_with(job->name, POINTS_SUFFIX) ||
        node_id_parse(listing_text(request, "folder"), &folder) != ERR_NONE)
        return err_set(err, ERR_INVALID, "expected the name and the folder of an app's points");
    job->folder = folder.v;
    return data_find_node(job->machine, listing_text(request, "to"), &job->target, err);
}

static int read_request(const json_t *request, struct data_job *job, struct err *err)
{
    const char *name = listing_text(request, "name");
    const struct data_machine *machine = job->machine;

    if (read_type(request, job, err) != ERR_NONE)
        return err->code;
    if (!copy_name_valid(name) ||
        snprintf(job->staged, sizeof job->staged, "%s_%s", operation_type_name(job->operation.type),
                 name) >= (int)sizeof job->staged)
        return err_set(err, ERR_INVALID, "\"%.100s\" is not the name of an instance", name);
    snprintf(job->name, sizeof job->name, "%s", name);
    node_id_format((node_id){machine->io->draw(machine->context)}, job->id);
    while (job->folder == 0)
        job->folder = machine->io->draw(machine->context);
    job->dump = json_is_true(json_object_get(request, "dump"));
    if (json_is_true(json_object_get(request, "forPoint")))
        job->purpose = BACKUP_FOR_POINT;
    else if (json_is_true(json_object_get(request, "forUndo")))
        job->purpose = BACKUP_FOR_UNDO;
    job->is_automatic = json_is_true(json_object_get(request, "automatic"));
    job->undoes = json_is_true(json_object_get(request, "undoes"));
    switch (job->operation.type) {
    case OPERATION_IMPORT:
        return job->purpose == BACKUP_FOR_POINT ? read_point(request, job, err) : ERR_NONE;
    case OPERATION_BACKUP:
    case OPERATION_VERIFY:
        return ERR_NONE;
    case OPERATION_EXPORT:
        if (snprintf(job->only, sizeof job->only, "%s", listing_text(request, "only")) >=
            (int)sizeof job->only)
            return err_set(err, ERR_INVALID, "the path is too long");
        return read_source(request, job, err);
    case OPERATION_REMOVE:
        return read_source(request, job, err);
    default:
        return read_install(request, job, err);
    }
}

/* To start a helper program from a disk that hangs would block the event loop of that node. */
static int check_disks(const struct data_job *job, struct err *err)
{
    char hung[NODE_NAME_MAX + 1];
    int rc = data_job_find_disk(job, PROBLEM_DISK_HANGS, hung);

    if (rc == ERR_NOTFOUND)
        return ERR_NONE;
    if (rc != ERR_NONE)
        return err_set(err, rc, "%s", err_text(rc));
    return err_set(err, ERR_CONFLICT,
                   "the SD card of %s hangs, so nothing can be read from it or written to it. For "
                   "the next step, run: agentctl status",
                   hung);
}

/* Checks that @job can run beside the others, and forgets the oldest finished one if need be. */
static int make_room(struct data_machine *machine, const struct data_job *job, struct err *err)
{
    struct data_job **oldest = NULL;
    struct data_job *finished;
    size_t count = 0;

    for (struct data_job **at = &machine->jobs; *at != NULL; at = &(*at)->next, count++) {
        /* A cleanup frees the staged name before the next job's first step. */
        if ((*at)->operation.step < OPERATION_CLEAN && strcmp((*at)->name, job->name) == 0)
            return err_set(err, ERR_BUSY, "another operation on %s is running: see agentctl data",
                           job->name);
        if (!is_running(*at) && !(*at)->renewing && (*at)->undo.state != UNDO_ASKING)
            oldest = at;
    }
    if (count < DATA_OPERATIONS_MAX)
        return ERR_NONE;
    if (oldest == NULL)
        return err_set(err, ERR_BUSY, "%s runs %d data operations already", machine->name,
                       DATA_OPERATIONS_MAX);
    finished = *oldest;
    *oldest = finished->next;
    free(finished);
    return ERR_NONE;
}

static json_t *verb_start(struct data_machine *machine, const json_t *request, struct err *err)
{
    struct data_job *job = calloc(1, sizeof *job);

    if (job == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    job->machine = machine;
    job->began_ms = data_now(machine).ms;
    if (read_request(request, job, err) != ERR_NONE || check_disks(job, err) != ERR_NONE ||
        data_check_root(machine, job->name, err) != ERR_NONE ||
        make_room(machine, job, err) != ERR_NONE) {
        free(job);
        return NULL;
    }
    job->next = machine->jobs;
    machine->jobs = job;
    undo_prepare(job);
    data_wake(machine, DATA_TICK_MS);
    data_job_run(job);
    return describe_job(job);
}

json_t *data_machine_answer(struct data_machine *machine, const json_t *request, struct err *err)
{
    static const struct {
        const char *name;
        data_verb *answer;
    } verbs[] = {{"start", verb_start},          {"progress", verb_progress},
                 {"cancel", verb_cancel},        {"hold", data_verb_hold},
                 {"export", data_verb_export},   {"switch", data_verb_switch},
                 {"release", data_verb_release}, {"confirm", data_verb_confirm},
                 {"retire", data_verb_retire},   {"forget", data_verb_forget},
                 {"promote", data_verb_promote}, {"switchover", data_verb_switchover}};

    if (*machine->stopping) {
        err_set(err, ERR_UNREACHABLE, "the agent of %s is stopping", machine->name);
        return NULL;
    }
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strcmp(verbs[i].name, listing_text(request, "verb")) == 0)
            return verbs[i].answer(machine, request, err);
    err_set(err, ERR_INVALID, "this agent does not know that data request");
    return NULL;
}
