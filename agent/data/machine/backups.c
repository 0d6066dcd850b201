/* Makes the backups of spec.backup: copies the folders that are kept on this node to another one,
 * and stores each dump that a backup job has written here as a copy.
 * agent/desired/backup.h decides when one is due and where it goes, and the job queue when a
 * scheduled one starts. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node.h"
#include "agent/core/node_troubles.h"
#include "agent/data/machine/backup_task.h"
#include "proto/base/shorten.h"

#define STOP_POLL_MS 100

/* ---- the list ---- */

struct backup_task *backups_find(const struct data_machine *machine, const char *source)
{
    struct backup_task *b = machine->backups;

    while (b != NULL && strcmp(b->source, source) != 0)
        b = b->next;
    return b;
}

struct backup_task *backups_add(struct data_machine *machine, const char *source)
{
    struct backup_task *b = backups_find(machine, source);

    if (b != NULL)
        return b;
    b = calloc(1, sizeof *b);
    if (b == NULL)
        return NULL;
    *b = (struct backup_task){.machine = machine, .next = machine->backups};
    snprintf(b->source, sizeof b->source, "%s", source);
    memcpy(b->instance, b->source, sizeof b->instance);
    machine->backups = b;
    return b;
}

/* @reason NULL: the backup works, or is no longer wanted. */
static void report_trouble(const struct backup_task *b, const char *reason)
{
    char subject[DATA_INSTANCE_MAX + 8], what[ERR_TEXT_MAX];

    snprintf(subject, sizeof subject, "backup/%s", b->source);
    shorten_format(what, sizeof what, "the backup of %s failed: %s", b->instance,
                   reason != NULL ? reason : "");
    b->machine->io->submit(b->machine->context,
                           &(struct node_event){.type = NODE_TROUBLE,
                                                .trouble = {.subject = subject,
                                                            .what = reason != NULL ? what : NULL}});
}

uint64_t backups_find_folder(const struct data_machine *machine, const char *instance)
{
    const struct data_claim *claim = node_claim(machine->node, instance);

    return claim != NULL && claim->state == DATA_KEPT ? claim->folder : 0;
}

/* The same, if this node has that folder. */
static uint64_t find_own_folder(const struct data_machine *machine, const char *instance)
{
    const struct node *node = machine->node;
    uint64_t folder = backups_find_folder(machine, instance);

    return folder != 0 && node_id_equal(node_claim(node, instance)->node, machine->id) &&
                   node_folder(node, instance).id == folder
               ? folder
               : 0;
}

const struct desired_backup *backups_find_settings(const struct backup_task *b)
{
    const struct desired_workload *w = node_workload_of(b->machine->node, b->instance);
    const struct desired_workload *job =
        b->is_dump ? node_workload_of(b->machine->node, b->source) : NULL;

    if (w == NULL || w->backup.schedule == NULL || b->folder == 0)
        return NULL;
    if (b->is_dump)
        return job != NULL && job->apart_from != NULL &&
                       backups_find_folder(b->machine, b->instance) == b->folder
                   ? &w->backup
                   : NULL;
    return w->backup.folder && find_own_folder(b->machine, b->instance) == b->folder ? &w->backup
                                                                                     : NULL;
}

/* ---- one attempt ---- */

static void release_instance(void *context)
{
    struct backup_task *b = context;

    if (!b->held)
        return;
    b->held = false;
    data_set_held(b->machine, b->instance, false);
}

static void on_progress(void *context, uint64_t bytes, uint64_t total)
{
    const struct backup_task *b = context;

    if (b->watcher.progress != NULL)
        b->watcher.progress(b->watcher.context, bytes, total);
}

void backups_report_success(const struct backup_task *b, node_id holder,
                            const struct copy_result *result)
{
    const struct value_head *head = node_peer(b->machine->node, holder);
    char subject[DATA_INSTANCE_MAX + 8];

    snprintf(subject, sizeof subject, "app/%s", b->instance);
    data_report(b->machine, EFFECT_INFO, subject, "%s is backed up: %s %s on %s, %" PRIu64 " KiB",
                b->instance, b->is_dump ? "dump" : "copy", result->id,
                head != NULL ? head->name : b->machine->name, result->bytes / 1024);
}

void backups_tell_watcher(struct backup_task *b, const struct copy_result *result)
{
    const struct copy_watcher watcher = b->watcher;

    b->watcher = (struct copy_watcher){0};
    b->spares_copies = false;
    if (watcher.done != NULL)
        watcher.done(watcher.context, result);
}

void backups_end_attempt(struct backup_task *b, bool succeeded)
{
    backup_end(&b->schedule, &b->plan, succeeded, data_now(b->machine));
    job_queue_end(b->machine->queue, &b->queued);
}

/* The dump is stored on this node next, whatever the result. That attempt answers the watcher. */
static void end_sending(struct backup_task *b, const struct copy_result *result)
{
    char subject[DATA_INSTANCE_MAX + 8];

    snprintf(subject, sizeof subject, "app/%s", b->instance);
    b->job = NULL;
    if (b->state == BACKUP_COPYING)
        b->state = BACKUP_DUMPED;
    backups_end_attempt(b, true);
    b->schedule.retry_at = MONO_ZERO;
    if (result->err.code == ERR_NONE)
        backups_report_success(b, b->schedule.target, result);
    else
        data_report(b->machine, EFFECT_WARNING, subject,
                    "the dump of %s has not reached another node: %s", b->instance,
                    result->err.text);
    data_wake(b->machine, 0);
}

static void on_done(void *context, const struct copy_result *result)
{
    struct backup_task *b = context;
    const struct desired_backup *settings = backups_find_settings(b);
    /* A job without backup.restore may dump elsewhere. */
    bool needs_files = b->is_dump && settings != NULL && settings->restore.command != NULL;
    bool is_empty = result->err.code == ERR_TRUNCATED && !needs_files;
    bool failed = result->err.code != ERR_NONE && !is_empty;
    bool was_requested = b->queued.kind == JOB_COPY_NOW;

    if (b->is_dump && !node_id_equal(b->schedule.target, b->machine->id)) {
        end_sending(b, result);
        return;
    }
    b->job = NULL;
    b->lacks_instant = result->err.code == ERR_TIMEOUT;
    if (b->state == BACKUP_COPYING) /* else the next dump has begun */
        b->state = failed && b->is_dump ? BACKUP_DUMPED : BACKUP_IDLE;
    backups_end_attempt(b, !failed);
    if (result->err.code == ERR_NONE) {
        backups_report_success(b, b->schedule.target, result);
        currents_note_backup(b->machine, b->instance, was_requested);
    }
    release_instance(b);
    report_trouble(b, failed && settings != NULL ? result->err.text : NULL);
    if (b->state != BACKUP_DUMPING)
        backups_tell_watcher(b, result);
    data_wake(b->machine, 0); /* to look for its record */
}

struct copy_request backups_make_request(const struct backup_task *b,
                                         const struct desired_backup *settings)
{
    struct copy_request request = {.kind = b->is_dump ? COPY_DUMP : COPY_FILES};
    struct value_copy_before before = node_copy_before(b->machine->node, b->instance);

    snprintf(request.name, sizeof request.name, "%s", b->instance);
    data_folder_format(b->folder, request.folder);
    request.keep = b->spares_copies ? COPY_KEEP_MAX : settings->keep;
    request.keep_daily = settings->keep_daily;
    request.keep_weekly = settings->keep_weekly;
    /* Copies of what a failed version has left must not displace those from before it. */
    request.pinned[0] = (uint32_t)before.first;
    request.pinned[1] = (uint32_t)before.latest;
    request.max_bytes = b->spares_copies ? INT64_MAX : settings->max_bytes;
    request.max_rate = b->is_dump ? 0 : settings->max_rate;
    return request;
}

static void start_copy(struct backup_task *b)
{
    const struct copy_watcher watcher = {on_progress, release_instance, on_done, b};
    const struct desired_backup *settings = backups_find_settings(b);
    struct copy_request request;
    struct copy_result failure = {0};

    /* Such a copy looks for no instant. */
    assert(!b->stops || node_is_stopped(b->machine->node, b->instance));
    b->state = BACKUP_COPYING;
    if (settings == NULL) {
        err_set(&failure.err, ERR_CONFLICT, "its folder or its spec.backup has changed");
        on_done(b, &failure);
        return;
    }
    request = backups_make_request(b, settings);
    request.live = !b->is_dump && !b->stops;
    snprintf(request.source, sizeof request.source, "instances/%s", b->source);
    if (b->machine->io->copy(b->machine->context, b->machine->id, b->schedule.target, &request,
                             &watcher, &b->job, &failure.err) != ERR_NONE)
        on_done(b, &failure);
}

/* The copy starts from the timer, when the instance has stopped if it must. */
static void begin_attempt(struct backup_task *b, enum job_kind kind, node_id target, bool stops)
{
    assert(!node_id_none(target));
    job_queue_begin(b->machine->queue, &b->queued, kind, data_now(b->machine));
    b->state = BACKUP_STOPPING;
    backup_begin(&b->schedule, target, data_wall(b->machine));
    b->held = b->stops = stops;
    if (stops)
        data_set_held(b->machine, b->instance, true);
    data_wake(b->machine, 0);
}

/* ---- folders ---- */

/* Returns the node that gets a copy of @b's folder now, or NODE_NONE. The first copy is made at
 * once, unless that would stop its workload out of hours. */
static node_id choose_target(struct backup_task *b, const struct desired_backup *settings,
                             bool if_due)
{
    const struct node *node = b->machine->node;
    mono_t now = data_now(b->machine);
    size_t count;
    struct backup_holder *holders = node_backup_holders(node, b->folder, now, &count);
    node_id target;
    int chosen;

    if (holders == NULL)
        return NODE_NONE;
    b->plan = node_backup_plan(node, settings->schedule, settings->time_zone, b->folder);
    b->plan.since = node_claim(node, b->instance)->since;
    b->plan.stops = b->plan.waits = settings->stop;
    /* After a move or a restore, the newest copy may be on this card. Older ones do not count. */
    for (size_t i = 0; !settings->stop && i < count; i++)
        if (holders[i].newest < node_newest_copy(node, b->machine->id, b->folder))
            holders[i].newest = 0;
    if (if_due && alone_check(b, holders, count, settings->stop)) {
        holders[0] = alone_describe_self(b);
        count = 1;
    }
    /* Another copy of a folder that has not changed would only be written to the card. */
    for (size_t i = 0; if_due && i < count; i++)
        holders[i].newest = node_extend_backup(node, b->instance, holders[i].newest);
    chosen = if_due
                 ? backup_step(&b->schedule, &b->plan, holders, count, now, data_wall(b->machine))
                 : backup_choose(&b->schedule, &b->plan, holders, count);
    target = chosen >= 0 ? holders[chosen].id : NODE_NONE;
    free(holders);
    return target;
}

static void queue_if_due(struct backup_task *b, const struct desired_backup *settings)
{
    bool waits = b->state != BACKUP_IDLE || alone_hand_over(b, choose_target(b, settings, false));
    /* A copy of an outdated folder would count as the newest backup. */
    bool may_be_outdated = node_may_be_replaced(b->machine->node, b->instance);
    bool is_due = !waits && !may_be_outdated && !node_id_none(choose_target(b, settings, true));
    bool awaits_record = b->schedule.copied != 0 && !b->schedule.is_published;
    mono_t now = data_now(b->machine);

    job_queue_set_due(b->machine->queue, &b->queued, JOB_COPY, is_due, now);
    /* The scheduler notices the loss of a copy only if it has seen that copy in a record. */
    if (!is_due && awaits_record && mono_diff(now, b->schedule.retry_at) < RECORD_WAIT_MS)
        data_wake(b->machine, STOP_POLL_MS);
}

/* A workload that is switched off never becomes ready, so it would never get its first backup, and
 * a failed one would stay so. */
static bool may_copy(const struct backup_task *b)
{
    bool is_off = node_workload_of(b->machine->node, b->instance)->replicas == 0;
    const struct data_folder folder = node_folder(b->machine->node, b->instance);

    if (data_folder_check(&folder, b->folder) == DATA_FLAG_EMPTIED)
        return false;
    return (is_off && (b->schedule.failures > 0 || !b->schedule.had_copy)) ||
           data_is_ready(b->machine, b->instance, b->machine->id);
}

void data_machine_start_copy(void *machine, struct queued_job *job)
{
    struct backup_task *b = (struct backup_task *)job;
    const struct desired_backup *settings = backups_find_settings(b);
    node_id target = settings != NULL ? choose_target(b, settings, true) : NODE_NONE;

    (void)machine;
    if (settings != NULL && !node_id_none(target) && may_copy(b))
        begin_attempt(b, JOB_COPY, target, settings->stop);
    else
        job_queue_end(b->machine->queue, job);
}

/* Returns the backup of the folder of @instance, or NULL if this node has no such kept folder. */
static struct backup_task *track_folder(struct data_machine *machine, const char *instance)
{
    uint64_t folder = find_own_folder(machine, instance);
    struct backup_task *b = folder != 0 ? backups_add(machine, instance) : NULL;

    /* After a restore or an empty start, the history of the previous folder does not count. Only an
     * attempt ends a reported failure, so that is made at once. */
    if (b != NULL && b->folder != folder && b->state == BACKUP_IDLE) {
        b->folder = folder;
        b->schedule = (struct backup){.failures = b->schedule.failures};
        b->hand_over = (struct backup_hand_over){0};
    }
    return b;
}

static int request_copy(struct data_machine *machine, const struct desired_workload *w,
                        const char *instance, enum backup_purpose purpose,
                        const struct copy_watcher *watcher, struct err *err)
{
    struct backup_task *b = track_folder(machine, instance);
    const struct data_folder folder = node_folder(machine->node, instance);
    bool is_unwritten =
        w->data == DESIRED_DATA_ONCE_WRITTEN && node_claim(machine->node, instance) == NULL;
    node_id target;

    if (is_unwritten)
        return err_set(
            err, ERR_NOTFOUND,
            "%.100s has no data to back up yet. Its backups begin soon after it has written a file",
            instance);
    if (b == NULL)
        return err_set(err, ERR_NOTFOUND, "the folder of %.100s is not on %s", instance,
                       machine->name);
    if (data_folder_check(&folder, b->folder) == DATA_FLAG_EMPTIED)
        return err_set(err, ERR_CONFLICT,
                       "the folder of %.100s was emptied, so its earlier copies are kept",
                       instance);
    if (b->state != BACKUP_IDLE)
        return err_set(err, ERR_BUSY, "a backup of %.100s is running already", instance);
    target = choose_target(b, &w->backup, false);
    if (node_id_none(target) && purpose == BACKUP_FOR_POINT)
        target = machine->id;
    if (node_id_none(target))
        return err_set(err, ERR_UNREACHABLE, "no other node is reachable. See agentctl members");
    b->watcher = *watcher;
    b->spares_copies = purpose == BACKUP_FOR_UNDO;
    backup_note_request(&b->schedule);
    begin_attempt(b, JOB_COPY_NOW, target, w->backup.stop);
    return ERR_NONE;
}

/* ---- the schedule ---- */

int backups_start(struct data_machine *machine, const char *instance, enum backup_purpose purpose,
                  const struct copy_watcher *watcher, struct err *err)
{
    const struct desired_workload *w = node_workload_of(machine->node, instance);

    if (w == NULL || w->backup.schedule == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "%.100s has no backups, because it has backup.suspend or keeps no data",
                       instance);
    return w->backup.folder ? request_copy(machine, w, instance, purpose, watcher, err)
                            : dumps_request(machine, w, watcher, err);
}

/* Starts the copy that an update of @instance waits for, if its folder is here. If no other node is
 * in reach or can store it, a copy on the same card still protects the data from the new version.
 * A program whose folder is empty may save as it stops, so it is stopped for the copy. So is one
 * whose folder was never whole. */
static void copy_for_update(struct data_machine *machine, const struct desired_workload *w,
                            const char *instance, int64_t older)
{
    struct backup_task *b = backups_find(machine, instance);
    bool is_repeated, has_failed_elsewhere, was_sent_away;
    node_id target;

    if (!node_id_equal(node_claim(machine->node, instance)->node, machine->id))
        return;
    if (b == NULL) /* the id of a new folder is still being written */
        data_wake(machine, STOP_POLL_MS);
    if (b == NULL || b->state != BACKUP_IDLE || backups_find_settings(b) == NULL)
        return;
    is_repeated = b->answered == older;
    was_sent_away = is_repeated && !node_id_equal(b->schedule.target, machine->id);
    /* For want of an instant the copy would fail on any node. */
    has_failed_elsewhere = was_sent_away && b->schedule.failures > 0 && !b->lacks_instant;
    if (is_repeated && !has_failed_elsewhere &&
        !mono_reached(data_now(machine), mono_add(b->schedule.retry_at, RECORD_WAIT_MS)))
        return;
    b->answered = older;
    target = choose_target(b, &w->backup, false);
    if (node_id_none(target) || has_failed_elsewhere)
        target = machine->id;
    begin_attempt(b, JOB_COPY_NOW, target,
                  w->backup.stop || b->lacks_instant ||
                      !node_folder(machine->node, instance).has_files);
}

static void back_up_for_update(struct data_machine *machine, const struct desired_workload *w,
                               const char *instance)
{
    int64_t older = node_wanted_copy(machine->node, instance);

    if (older != 0 && w->backup.folder)
        copy_for_update(machine, w, instance, older);
    else if (older != 0)
        dumps_start_for_update(machine, w, instance, older);
}

/* A dump that had to be made beside its server, for want of a node with the same system, goes to
 * another card first. It is stored here too, because only this node can verify it. */
static node_id choose_dump_target(struct backup_task *b, const struct desired_backup *settings)
{
    const struct data_machine *machine = b->machine;
    bool is_beside_server = node_workload_of(machine->node, b->instance)->data_format != NULL &&
                            find_own_folder(machine, b->instance) != 0;
    node_id other = is_beside_server && !b->is_sent ? choose_target(b, settings, false) : NODE_NONE;

    b->is_sent = true;
    return node_id_none(other) ? machine->id : other;
}

/* A changed manifest may be the remedy, such as a larger backup.maxSize. */
static void follow_manifest(struct backup_task *b)
{
    uint64_t digest = node_workload_of(b->machine->node, b->instance)->digest;

    if (digest != b->digest && b->schedule.failures > 0)
        b->schedule.retry_at = mono_min(b->schedule.retry_at, data_now(b->machine));
    b->digest = digest;
}

/* False: @b is no longer needed. */
static bool advance_backup(struct backup_task *b)
{
    const struct desired_backup *settings;

    if (b->is_dump && b->folder == 0) /* an earlier agent has started the job */
        b->folder = backups_find_folder(b->machine, b->instance);
    settings = backups_find_settings(b);
    if (settings != NULL && !b->schedule.running)
        follow_manifest(b);
    dumps_expire_request(b, settings != NULL);
    if (b->state == BACKUP_STOPPING) {
        if (!b->stops || node_is_stopped(b->machine->node, b->instance))
            start_copy(b);
        else
            data_wake(b->machine, STOP_POLL_MS);
    } else if (b->job != NULL) {
        if (settings == NULL)
            b->machine->io->cancel(b->job);
    } else if (settings == NULL) {
        return b->state == BACKUP_DUMPING || b->state == BACKUP_HANDING_OVER;
    } else if (b->state == BACKUP_DUMPED &&
               backup_may_begin(&b->schedule, node_obstacles(b->machine->node),
                                data_now(b->machine))) {
        begin_attempt(b, JOB_COPY_NOW, choose_dump_target(b, settings), false);
    } else if (!b->is_dump) {
        queue_if_due(b, settings);
    }
    return true;
}

void backups_check(struct data_machine *machine)
{
    const struct data_claim *claims;
    size_t count;

    if (node_desired(machine->node) == NULL)
        return;
    claims = node_claims(machine->node, &count);
    for (size_t i = 0; i < count; i++) {
        const struct desired_workload *w = node_workload_of(machine->node, claims[i].instance);
        if (w != NULL && w->backup.folder)
            (void)track_folder(machine, claims[i].instance);
    }
    for (size_t i = 0; i < count; i++) {
        char instance[DATA_INSTANCE_MAX]; /* a step of the node may move the claims */
        const struct desired_workload *w = node_workload_of(machine->node, claims[i].instance);

        memcpy(instance, claims[i].instance, sizeof instance);
        if (w != NULL && w->backup.before_update)
            back_up_for_update(machine, w, instance);
        if (w != NULL && w->backup.restore.command != NULL &&
            find_own_folder(machine, instance) != 0)
            dumps_start_alone(machine, w);
        claims = node_claims(machine->node, &count);
    }
    for (struct backup_task **at = &machine->backups, *b; (b = *at) != NULL;) {
        if (advance_backup(b)) {
            at = &b->next;
            continue;
        }
        *at = b->next;
        job_queue_end(machine->queue, &b->queued);
        report_trouble(b, NULL);
        free(b);
    }
}

int64_t backups_last_begun(const struct data_machine *machine, const char *instance)
{
    const struct backup_task *b = backups_find(machine, instance);

    return b != NULL ? b->schedule.copied : 0;
}

void backups_free(struct data_machine *machine)
{
    while (machine->backups != NULL) {
        struct backup_task *b = machine->backups;
        machine->backups = b->next;
        job_queue_remove(machine->queue, &b->queued);
        free(b);
    }
}
