/* Performs the steps of an operation. Each step ends in exactly one call of data_job_finish_step.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node.h"
#include "agent/core/status_disk.h"
#include "agent/data/machine/inside.h"
#include "proto/base/unicode.h"
#include "proto/wire/points.h"

#define QUERY_MAX (INSTANCE_MAX + 256)
#define OFFER_MS 30000        /* an export is removed when agentctl has not asked for so long */
#define URGENT_MS 10000       /* of a step, after which DATA_TICK_MS adds little to it */
#define SWITCH_FAILURES_MAX 3 /* requests without an answer; repeating one is safe */

const char *data_job_source(const struct data_job *job)
{
    return copy_source_instance(job->source);
}

int data_job_find_disk(const struct data_job *job, uint8_t problem, char name[NODE_NAME_MAX + 1])
{
    struct status *status = data_status(job->machine);
    int rc = ERR_NOTFOUND;

    if (status == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool takes_part = node->self || node_id_equal(node->id, job->source_node) ||
                          node_id_equal(node->id, job->target);

        if (takes_part && node->disk_problem == problem) {
            snprintf(name, NODE_NAME_MAX + 1, "%s", node->name);
            rc = ERR_NONE;
        }
    }
    status_free(status);
    return rc;
}

bool data_job_is_urgent(const struct data_job *job)
{
    return job->operation.stopped && job->operation.step < OPERATION_RELEASE &&
           data_now(job->machine).ms - job->began_ms < URGENT_MS;
}

/* ---- the end of a step ---- */

/* Says what has failed and what that means for the data. @cause is NULL after a cancellation. */
static void explain_failure(struct data_job *job, enum operation_step step, const struct err *cause)
{
    const char *outcome = "Nothing has changed";
    char node[NODE_NAME_MAX + 1], card[NODE_NAME_MAX + 64] = "";

    if (step == OPERATION_INSTALL || step == OPERATION_SWITCH)
        outcome = "No data is lost. agentctl data shows every folder; then run this again";
    else if (cause != NULL && cause->code == ERR_NOSPACE && job->operation.type == OPERATION_EXPORT)
        outcome = "Nothing has changed. If this Pi's card is full, export it on another Pi";
    else if (cause != NULL && cause->code == ERR_NOSPACE)
        outcome = "Nothing has changed. agentctl data shows what could be removed";
    else if (job->operation.type == OPERATION_UPGRADE)
        outcome = "It keeps its old folder, and no data is lost";
    else if (cause != NULL && cause->code == ERR_CORRUPT && data_job_source(job) != NULL)
        outcome = "Nothing has changed. agentctl restore goes back to a copy";
    else if (cause != NULL && node_yields(job->machine->node) &&
             job->operation.type == OPERATION_EXPORT)
        outcome = "Nothing has changed. This Pi's card has failed, so export it on another Pi";
    /* Such a card fails a step in many ways, such as by a helper that ends its connection. */
    if (cause != NULL && data_job_find_disk(job, PROBLEM_DISK_ERRORS, node) == ERR_NONE)
        snprintf(card, sizeof card, ". The SD card of %s gives errors: see agentctl status", node);
    err_set(&job->err, cause != NULL ? cause->code : ERR_IO, "%.*s of %s: %s. %s%s",
            (int)strcspn(operation_type_name(job->operation.type), "-"),
            operation_type_name(job->operation.type), job->name,
            cause != NULL ? cause->text : "it was cancelled", outcome, card);
    utf8_repair(job->err.text); /* it goes into JSON, and may quote any file name */
}

static void report_outcome(const struct data_job *job)
{
    const struct data_machine *machine = job->machine;
    enum operation_type type = job->operation.type;

    if (job->operation.failed)
        data_report(machine, EFFECT_WARNING, job->name, "%s", job->err.text);
    else if (type == OPERATION_MOVE)
        data_report(machine, EFFECT_INFO, job->name, "its data was moved from %s to %s",
                    job->source_name, job->machine->name);
    else if (type == OPERATION_UPGRADE)
        data_report(machine, EFFECT_INFO, job->name,
                    "its data was upgraded to the system of %s, and the old folder is kept on %s",
                    machine->name, job->source_name);
    else if (type == OPERATION_RESTORE && job->is_automatic)
        data_report(machine, EFFECT_WARNING, job->name,
                    "%s starts from its current copy on %s, because its own node stays off. The "
                    "writes of its last %lld s there may be missing",
                    job->name, machine->name, (long long)job->missing_s);
    else if (type == OPERATION_RESTORE || type == OPERATION_RESTORE_DUMP)
        data_report(machine, EFFECT_INFO, job->name, "its data was restored from %s on %s",
                    job->source, job->source_name);
    else if (type == OPERATION_NEW)
        data_report(machine, EFFECT_INFO, job->name, "the owner gave it an empty folder");
    else if (type == OPERATION_REMOVE)
        data_report(machine, EFFECT_INFO, job->name, "agentctl data remove has deleted %s",
                    job->source);
}

/* @err is read only if @rc is an error. */
void data_job_finish_step(void *context, int rc, const struct err *err)
{
    struct data_job *job = context;
    struct operation before = job->operation;

    if (*job->machine->stopping)
        return;
    operation_advance(&job->operation, rc == ERR_NONE);
    if (job->operation.failed && !before.failed)
        explain_failure(job, before.step, before.cancelled ? NULL : err);
    /* This node's own hold keeps the instance from starting while its folder is replaced. */
    if (job->operation.stopped && !before.stopped)
        data_set_held(job->machine, job->name, true);
    job->began_ms = data_now(job->machine).ms;
    if (data_job_is_urgent(job))
        data_wake(job->machine, DATA_QUICK_TICK_MS);
    if (before.step == OPERATION_RELEASE)
        data_set_held(job->machine, job->name, false);
    upgrade_keep_standby(job);
    upgrade_announce(job);
    job->bytes = job->total = job->attempts = 0;
    if (job->operation.step == OPERATION_DONE)
        report_outcome(job);
    else
        data_job_run(job);
}

/* ---- steps on the disk ---- */

/* @path NULL: the staged directory. */
static int start_discard(struct data_job *job, const char *path, struct err *err)
{
    return job->machine->io->discard(job->machine->context, path, job->staged, data_job_finish_step,
                                     job, err);
}

/* Whether this node's folder of @instance is open, or a workload may start on it. */
static bool is_folder_in_use(const struct data_machine *machine, const char *instance)
{
    const struct data_claim *claim = data_kept_claim(machine->node, instance);
    bool is_claimed_here = claim != NULL && node_id_equal(claim->node, machine->id);

    return !node_is_stopped(machine->node, instance) ||
           (is_claimed_here && data_owning_workload(machine->node, instance) != NULL);
}

static int start_delete(struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const char *instance = data_job_source(job);

    if (instance != NULL && is_folder_in_use(machine, instance))
        return err_set(err, ERR_CONFLICT, "the folder of %s on %s is in use", instance,
                       machine->name);
    return start_discard(job, job->source, err);
}

static int start_install(struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const char *staged = job->is_in_place ? DATA_OWN_FOLDER : job->staged;

    assert(job->operation.stopped && job->held);
    if (data_epoch(machine->node, job->name) != job->epoch)
        return err_set(err, ERR_CONFLICT, "another operation has changed its folder meanwhile");
    if (job->takes_over && data_owning_workload(machine->node, data_job_source(job)) != NULL)
        return err_set(err, ERR_CONFLICT, "%s is in the repository again", data_job_source(job));
    /* The rules of a failover must still hold now: the lease may have been lost meanwhile. */
    if (job->is_automatic && job->operation.type == OPERATION_RESTORE &&
        !node_failover_is_due(machine->node, job->name))
        return err_set(err, ERR_CONFLICT, "its own node may run it again");
    if (job->uses_current)
        return machine->io->use_current(
            machine->context, job->name,
            &(struct value_current){.folder = job->folder, .epoch = job->epoch},
            data_job_finish_step, job, err);
    return machine->io->install(machine->context, job->name,
                                job->operation.type == OPERATION_NEW ? NULL : staged, job->folder,
                                data_job_finish_step, job, err);
}

/* ---- steps that agent-data performs ---- */

static void on_progress(void *context, uint64_t bytes, uint64_t total)
{
    struct data_job *job = context;

    job->bytes = bytes;
    job->total = total;
}

/* Returns whether the first pass of a move to the current copy is dealt with, although it has
 * failed with @code. */
static bool go_on_without_round(struct data_job *job, int code)
{
    bool lacks_copy = code == ERR_LIMIT || code == ERR_NOSPACE || code == ERR_CONFLICT;

    /* A folder without a good instant is copied once its program has stopped. */
    if (code == ERR_TIMEOUT) {
        data_job_finish_step(job, ERR_NONE, NULL);
        return true;
    }
    if (!lacks_copy || job->is_automatic)
        return false;
    job->uses_current = false;
    data_job_run(job);
    return true;
}

static void on_copied(void *context, const struct copy_result *result)
{
    struct data_job *job = context;
    bool is_first_pass = job->operation.type == OPERATION_MOVE &&
                         job->operation.step == OPERATION_COPY && job->attempts == 0;
    bool goes_on = !job->operation.cancelled && !*job->machine->stopping;
    bool may_recover = is_first_pass && goes_on;

    job->transfer = NULL;
    if (may_recover && job->uses_current && go_on_without_round(job, result->err.code))
        return;
    memcpy(job->copy, result->id, sizeof job->copy);
    data_job_finish_step(job, result->err.code, &result->err);
}

static struct copy_watcher watcher_of(struct data_job *job)
{
    return (struct copy_watcher){.progress = on_progress, .done = on_copied, .context = job};
}

/* Whether a program may be using the source. The first pass of a move need not be consistent, but
 * files may vanish during it. */
static bool is_source_live(const struct data_job *job)
{
    enum operation_type type = job->operation.type;

    if (job->operation.step != OPERATION_COPY || job->attempts > 0 || data_job_source(job) == NULL)
        return false;
    return type == OPERATION_MOVE || type == OPERATION_EXPORT;
}

static int start_copy(struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const struct desired_workload *workload = data_owning_workload(machine->node, job->name);
    const struct copy_watcher watcher = watcher_of(job);
    struct copy_request request = {.kind = COPY_STAGED,
                                   .live = is_source_live(job),
                                   .max_rate = workload != NULL ? workload->backup.max_rate : 0};

    /* The last pass looks for no instant, so it is whole only while the instance is held. */
    assert(job->operation.step == OPERATION_COPY || job->held);
    if (job->uses_current) {
        request.kind = COPY_CURRENT;
        request.epoch = job->epoch;
        request.origin = job->source_node;
        data_folder_format(job->folder, request.folder);
    }
    memcpy(request.source, job->source, sizeof request.source);
    memcpy(request.only, job->only, sizeof request.only);
    memcpy(request.name, job->staged, sizeof request.name);
    return job->machine->io->copy(job->machine->context, job->source_node, machine->id, &request,
                                  &watcher, &job->transfer, err);
}

/* The current copy is here already. And the first pass of a move only shortens the stop, which
 * gains nothing for a program that cannot write. */
static bool needs_first_pass(const struct data_job *job)
{
    struct status *status;
    bool can_write;

    if (!job->uses_current || job->operation.type != OPERATION_MOVE)
        return !job->uses_current && !job->is_in_place;
    status = data_status(job->machine);
    can_write =
        status == NULL || !problem_is_disk_failure(status_disk_problem(status, job->source_node));
    status_free(status);
    return can_write;
}

/* While a scheduled copy or verification is running, each tick tries again. */
static int start_backup(struct data_job *job, struct err *err)
{
    const struct copy_watcher watcher = watcher_of(job);
    int rc = job->operation.step == OPERATION_TEST
                 ? job->machine->io->verify(job->machine->context, job->name, &watcher, err)
                 : backups_start(job->machine, job->name, job->purpose, &watcher, err);

    job->asking = rc == ERR_NONE;
    return rc == ERR_BUSY ? ERR_NONE : rc;
}

/* The copy has a new folder id, so it pushes out no other copy. */
static int start_store(struct data_job *job, struct err *err)
{
    const struct copy_watcher watcher = watcher_of(job);
    node_id self = job->machine->id;
    struct copy_request request = {
        .kind = job->dump ? COPY_DUMP : COPY_FILES, .keep = 1, .max_bytes = INT64_MAX};

    if (snprintf(request.source, sizeof request.source, "%s/data/staging/%s/files",
                 job->machine->state_dir, job->staged) >= (int)sizeof request.source)
        return err_set(err, ERR_LIMIT, "the path of the state directory is too long");
    memcpy(request.name, job->name, sizeof request.name);
    data_folder_format(job->folder, request.folder);
    return job->machine->io->copy(job->machine->context, self, self, &request, &watcher,
                                  &job->transfer, err);
}

static int start_store_point(struct data_job *job, struct err *err)
{
    const struct data_machine *machine = job->machine;
    const struct copy_watcher watcher = watcher_of(job);
    struct copy_request request = {.kind = COPY_FILES, .keep = POINTS_KEEP};

    if (snprintf(request.source, sizeof request.source, "%s/" POINTS_AREA "/%.*s/" POINTS_NEW,
                 machine->state_dir, (int)strcspn(job->name, "."),
                 job->name) >= (int)sizeof request.source)
        return err_set(err, ERR_LIMIT, "the path of the state directory is too long");
    memcpy(request.name, job->name, sizeof request.name);
    data_folder_format(job->folder, request.folder);
    return machine->io->copy(machine->context, machine->id, job->target, &request, &watcher,
                             &job->transfer, err);
}

static int start_hook(struct data_job *job, enum copy_hook hook, struct err *err)
{
    const struct copy_watcher watcher = watcher_of(job);

    return job->machine->io->run_hook(job->machine->context, hook, job->name, &watcher, err);
}

/* ---- steps that another node, or this one, performs on request ---- */

/* The folder that a move leaves becomes the current copy. By this node's clock, it has each file
 * that has not changed since the time that this returns. 0: the operation leaves no such folder. */
static int64_t choose_copy_time(const struct data_job *job)
{
    return data_job_keeps_copy(job) ? data_wall(job->machine) - 1
                                    : 0; /* the clock of files may lag */
}

void data_job_send(const struct data_job *job, node_id node, const char *verb, const char *name,
                   bool renews, data_answered *done, void *context)
{
    char folder[DATA_FOLDER_TEXT], self[NODE_ID_TEXT], line[QUERY_MAX];

    data_folder_format(job->folder, folder);
    node_id_format(job->machine->id, self);
    /* copy_name_valid has left nothing in the name that JSON would escape. */
    snprintf(line, sizeof line,
             "data {\"verb\":\"%s\",\"name\":\"%s\",\"id\":\"%s\",\"epoch\":%u,\"renew\":%s,"
             "\"nodeId\":\"%s\",\"folder\":\"%s\",\"copyTime\":%lld}",
             verb, name, job->id, (unsigned)job->epoch, renews ? "true" : "false", self, folder,
             (long long)choose_copy_time(job));
    job->machine->io->ask(job->machine->context, node, line, done, context);
}

static void send_request(struct data_job *job, node_id node, const char *verb, const char *name,
                         data_answered *done)
{
    data_job_send(job, node, verb, name, job->held, done, job);
}

void data_ignore_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    (void)context;
    (void)code;
    (void)size;
    (void)reason;
    free(data);
}

static void on_renewed(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct data_job *job = context;

    /* If the hold has ended, the owner refuses OPERATION_SWITCH. */
    data_ignore_answer(job, code, data, size, reason);
    job->renewing = false;
}

/* An answer without "done" makes the next tick repeat the request. */
static void on_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct data_job *job = context;
    json_t *answer = code == ERR_NONE ? json_loadb((char *)data, size, 0, NULL) : NULL;
    bool done = json_is_true(json_object_get(answer, "done"));
    enum operation_step step = job->operation.step;
    /* Without a refusal, the owner may have changed the claim although its answer is missing. */
    bool is_switch_open = step == OPERATION_SWITCH && code != ERR_NONE && code != ERR_CONFLICT;
    struct err err;

    if (step == OPERATION_SWITCH && !node_id_equal(job->owner, job->machine->id))
        job->undo.aside_time = json_integer_value(json_object_get(answer, "asideTime"));
    json_decref(answer);
    free(data);
    job->asking = false;
    if (*job->machine->stopping)
        return;
    job->held = job->held || (step == OPERATION_STOP && code == ERR_NONE);
    if (step == OPERATION_STOP && !node_is_stopped(job->machine->node, job->name))
        done = false;
    if (is_switch_open && ++job->attempts < SWITCH_FAILURES_MAX)
        return;
    if (code != ERR_NONE)
        data_job_finish_step(job, err_set(&err, code, "%s: %s", job->owner_name, reason), &err);
    else if (done || job->operation.cancelled)
        data_job_finish_step(job, ERR_NONE, NULL);
}

static void ask_for_step(struct data_job *job)
{
    static const char *const owner_verbs[OPERATION_DONE + 1] = {
        [OPERATION_STOP] = "hold",
        [OPERATION_DUMP] = "export",
        [OPERATION_SWITCH] = "switch",
        [OPERATION_RELEASE] = "release",
    };
    enum operation_step step = job->operation.step;

    assert(step == OPERATION_RETIRE || owner_verbs[step] != NULL);
    /* Rule 9 of docs/design/data.md: the claim changes while the instance is held. */
    assert(step != OPERATION_SWITCH || job->held);
    job->asking = true;
    job->renewed_ms = data_now(job->machine).ms;
    if (step == OPERATION_RETIRE)
        send_request(job, job->source_node, "retire", data_job_source(job), on_answer);
    else
        send_request(job, job->owner, owner_verbs[step], job->name, on_answer);
}

static void on_confirmed(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct data_job *job = context;
    struct err err;

    (void)size;
    free(data);
    if (code == ERR_NONE)
        data_job_finish_step(job, ERR_NONE, NULL);
    else
        data_job_finish_step(job,
                             err_set(&err, code,
                                     "%s must confirm that it has the current folder: %s",
                                     job->owner_name, reason),
                             &err);
}

/* An interrupted move leaves a folder with the claim's id. Its last request may still arrive, or
 * may have changed the claim without this node knowing. */
static void start_confirm(struct data_job *job)
{
    const struct node *node = job->machine->node;
    const char *instance = data_job_source(job);
    const struct data_claim *claim = instance != NULL ? data_kept_claim(node, instance) : NULL;

    if (claim == NULL || node_folder(node, instance).id != claim->folder ||
        node_peer(node, claim->node) == NULL) {
        data_job_finish_step(job, ERR_NONE, NULL);
        return;
    }
    job->epoch = claim->epoch;
    memcpy(job->owner_name, claim->node_name, sizeof job->owner_name);
    send_request(job, claim->node, "confirm", instance, on_confirmed);
}

/* Whether the source is a folder that would otherwise stay where an instance could start on it. */
static bool needs_retiring(const struct data_job *job)
{
    const char *instance = data_job_source(job);

    if (job->operation.type == OPERATION_REMOVE) /* its node then drops the folder's identity */
        return instance != NULL;
    return instance != NULL &&
           (strcmp(instance, job->name) != 0 || !node_id_equal(job->source_node, job->machine->id));
}

/* ---- all steps ---- */

/* Returns an error if the step could not begin. */
static int begin_step(struct data_job *job, struct err *err)
{
    switch (job->operation.step) {
    case OPERATION_PREPARE:
    case OPERATION_CLEAN:
        return start_discard(job, NULL, err);
    case OPERATION_AWAIT:
        return target_await(job, err);
    case OPERATION_CONFIRM:
        start_confirm(job);
        return ERR_NONE;
    case OPERATION_DELETE:
        return start_delete(job, err);
    case OPERATION_COPY:
        if (needs_first_pass(job))
            return start_copy(job, err);
        data_job_finish_step(job, ERR_NONE, NULL);
        return ERR_NONE;
    case OPERATION_COPY_AGAIN:
        return start_copy(job, err);
    case OPERATION_STORE:
        return job->purpose == BACKUP_FOR_POINT ? start_store_point(job, err)
                                                : start_store(job, err);
    case OPERATION_INITIALIZE:
        if (upgrade_has_preparation(job))
            return start_hook(job, COPY_HOOK_PREPARE, err);
        data_job_finish_step(job, ERR_NONE, NULL);
        return ERR_NONE;
    case OPERATION_UNPAIR:
        return upgrade_unpair(job, err);
    case OPERATION_LOAD_DUMP:
        return start_hook(
            job, job->operation.type == OPERATION_UPGRADE ? COPY_HOOK_IMPORT : COPY_HOOK_RESTORE,
            err);
    case OPERATION_SEND:
    case OPERATION_TEST:
        return start_backup(job, err);
    case OPERATION_INSTALL:
        return start_install(job, err);
    case OPERATION_OFFER:
        job->polled_ms = data_now(job->machine).ms;
        return ERR_NONE;
    default:
        if (job->operation.step == OPERATION_RETIRE && !needs_retiring(job))
            return err_set(err, ERR_NOTFOUND, "there is no folder to retire");
        ask_for_step(job);
        return ERR_NONE;
    }
}

void data_job_run(struct data_job *job)
{
    struct err err;

    if (begin_step(job, &err) != ERR_NONE)
        data_job_finish_step(job, err.code, &err);
}

void data_job_tick(struct data_job *job)
{
    enum operation_step step = job->operation.step;
    int64_t now = data_now(job->machine).ms;
    bool polls_owner = step == OPERATION_STOP || step == OPERATION_DUMP || step == OPERATION_SWITCH;
    bool awaits_state = step == OPERATION_AWAIT || step == OPERATION_UNPAIR;
    bool awaits_backups = step == OPERATION_SEND || step == OPERATION_TEST;
    bool is_repeated = polls_owner || awaits_state || awaits_backups;
    bool works_here =
        step == OPERATION_COPY_AGAIN || step == OPERATION_LOAD_DUMP || step == OPERATION_INSTALL;
    /* The other steps under a hold renew it with their own requests. */
    bool needs_renewal = job->held && works_here;

    upgrade_keep_standby(job);
    if (is_repeated && !job->asking) {
        data_job_run(job);
    } else if (needs_renewal && !job->renewing && now - job->renewed_ms >= DATA_RENEW_MS) {
        job->renewing = true;
        job->renewed_ms = now;
        send_request(job, job->owner, "hold", job->name, on_renewed);
    } else if (step == OPERATION_OFFER && now - job->polled_ms >= OFFER_MS) {
        data_job_finish_step(job, ERR_NONE, NULL);
    }
}

int data_job_cancel(struct data_job *job, struct err *err)
{
    if (job->operation.step == OPERATION_OFFER)
        data_job_finish_step(job, ERR_NONE, NULL);
    else if (!operation_cancel(&job->operation))
        return err_set(err, ERR_CONFLICT,
                       "it is too late to cancel the operation on %s. It will finish or fail by "
                       "itself, which agentctl data list shows",
                       job->name);
    else if (job->transfer != NULL)
        job->machine->io->cancel(job->transfer);
    return ERR_NONE;
}
