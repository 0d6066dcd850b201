#include "agent/data/folders/uv_folders.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/folders/os_folders.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_disk_reserve.h"

struct folders_waiter {
    struct folders_waiter *next;
    folders_done *done;
    void *context;
};

static const char *state_dir(const struct folders *folders)
{
    return folders->self->config->state_dir;
}

static bool is_same_folder(const struct data_folder *a, const struct data_folder *b)
{
    return a->id == b->id && a->exists == b->exists && a->has_files == b->has_files &&
           a->is_empty == b->is_empty && a->was_used == b->was_used && a->is_sole == b->is_sole &&
           a->system.release == b->system.release && a->system.bits == b->system.bits &&
           a->aside_time == b->aside_time;
}

static void on_timer(uv_timer_t *timer);

static void scan_soon(void *context)
{
    struct folders *folders = context;

    folders->changes++;
    if (uv_is_active((uv_handle_t *)&folders->timer) &&
        uv_timer_get_due_in(&folders->timer) > FOLDERS_URGENT_MS)
        uv_timer_start(&folders->timer, on_timer, FOLDERS_URGENT_MS, 0);
}

static void report_folder(struct folders *folders, const struct data_folder *folder)
{
    struct data_folder known;

    if (folders->queue->node == NULL)
        return;
    known = node_folder(folders->self->node, folder->instance);
    if (folder->exists && !known.exists) /* without its mark, a pair's copy might seem current */
        folders_load_mark(folders, folder->instance);
    if (is_same_folder(&known, folder))
        return;
    queue_submit(folders->queue, &(struct node_event){.type = NODE_FOLDER, .folder = *folder});
    scan_soon(folders); /* it may have to be watched in another way now */
}

/* A full disk fails every retry, so only the first failure is an event. */
static void report_write(struct folders *folders, int rc, const struct err *err)
{
    if (rc != ERR_NONE && !folders->write_failed && !folders->self->stopping)
        journal_report(folders->journal, EFFECT_ERROR, "data",
                       "%s. New kept workloads wait until this node can write", err->text);
    folders->write_failed = rc != ERR_NONE;
}

/* ---- watching ---- */

struct scan {
    struct folders *folders;
    bool all; /* the directory is listed, and .list has the folders that existed before */
    struct data_folder *list;
    size_t count;
    bool lists_card, lists_disks; /* if .all */
    uint32_t changes;             /* of struct folders, when the scan began */
};

static void run_scan(void *value, struct store *store)
{
    struct scan *scan = value;

    (void)store;
    if (scan->all && scan->lists_disks)
        os_folders_list_disks(state_dir(scan->folders), &scan->list, &scan->count);
    if (scan->all && scan->lists_card) /* after a failure the next scan tries again */
        os_folders_list(state_dir(scan->folders), &scan->list, &scan->count);
    for (size_t i = 0; i < scan->count; i++)
        os_folders_scan(state_dir(scan->folders), scan->list[i].instance, &scan->list[i]);
}

static void on_scanned(void *value)
{
    struct scan *scan = value;

    scan->folders->scanning = false;
    scan->folders->scanned_changes = scan->changes;
    for (size_t i = 0; i < scan->count; i++)
        report_folder(scan->folders, &scan->list[i]);
    free(scan->list);
}

static void on_disks_scanned(void *value)
{
    struct scan *scan = value;

    scan->folders->is_scanning_disks = false;
    for (size_t i = 0; i < scan->count; i++)
        if (!scan->folders->self->stopping &&
            node_is_on_disk(scan->folders->self->node, scan->list[i].instance))
            report_folder(scan->folders, &scan->list[i]);
    free(scan->list);
}

/* Takes the folders that are on disks out of the @card's scan, so that no disk can hold it up.
 * While a disk hangs, nothing leads to it, and the card's scan has them all. */
static void scan_disks(struct scan *card)
{
    struct folders *folders = card->folders;
    struct worker *worker = self_choose_worker(folders->self, NULL, DISK_WORK_SHORT, NULL);
    struct scan scan = {folders, card->all, .lists_disks = true};
    size_t kept = 0;

    if (worker == NULL) {
        card->lists_disks = true;
        return;
    }
    scan.list = calloc(card->count + 1, sizeof *scan.list);
    for (size_t i = 0; i < card->count; i++) {
        if (!node_is_on_disk(folders->self->node, card->list[i].instance))
            card->list[kept++] = card->list[i];
        else if (scan.list != NULL)
            scan.list[scan.count++] = card->list[i];
    }
    card->count = kept;
    if (!folders->is_scanning_disks && (scan.count > 0 || scan.all) &&
        task_start(worker, run_scan, on_disks_scanned, &scan, sizeof scan, NULL) == ERR_NONE)
        folders->is_scanning_disks = true;
    else
        free(scan.list);
}

/* Watches the folders that wait for their first file. Returns the time until the next scan. */
static uint64_t watch_folders(struct folders *folders, uint64_t all_due_ms)
{
    bool urgent = false;
    size_t count;
    struct data_folder *list = node_list_folders(folders->self->node, false, &count, &urgent);
    bool watched = uv_empty_watch(&folders->empty, list, count);

    free(list);
    if (watched && !folders->scanning)
        return all_due_ms;
    return urgent ? FOLDERS_URGENT_MS : FOLDERS_WATCH_MS;
}

static void on_timer(uv_timer_t *timer)
{
    struct folders *folders = timer->data;
    uint64_t now = uv_now(timer->loop);
    struct scan scan = {folders, .all = now - folders->scanned_ms >= FOLDERS_SCAN_MS,
                        .lists_card = true};
    uint64_t all_due_ms = FOLDERS_SCAN_MS - (scan.all ? 0 : now - folders->scanned_ms);
    bool urgent;

    uv_timer_start(timer, on_timer, watch_folders(folders, all_due_ms), 0);
    scan.list = node_list_folders(folders->self->node, scan.all, &scan.count, &urgent);
    scan.changes = folders->changes;
    scan_disks(&scan);
    if (scan.count == 0 && !folders->scanning) /* no folder waits for its first file */
        folders->scanned_changes = folders->changes;
    if (folders->scanning || (scan.count == 0 && !scan.all) ||
        task_start(*folders->worker, run_scan, on_scanned, &scan, sizeof scan, NULL) != ERR_NONE) {
        free(scan.list);
        return;
    }
    folders->scanning = true;
    if (scan.all)
        folders->scanned_ms = now;
}

bool folders_await_scan(const struct folders *folders)
{
    return folders->changes != folders->scanned_changes || folders->is_scanning_disks;
}

void folders_scan_all(struct folders *folders)
{
    folders->scanned_ms = uv_now(folders->self->loop) - FOLDERS_SCAN_MS;
    scan_soon(folders);
}

static void undo_interrupted_install(struct folders *folders, const struct data_claim *claim)
{
    struct err err;
    int rc = os_folders_undo_install(state_dir(folders), claim->instance, claim->folder, &err);

    if (rc == ERR_NONE)
        journal_report(
            folders->journal, EFFECT_WARNING, "data",
            "%s has its previous data folder again, because its replacement was interrupted",
            claim->instance);
    else if (rc != ERR_NOTFOUND)
        journal_report(folders->journal, EFFECT_ERROR, "data",
                       "%s. The previous folder of %s stays set aside: see agentctl data", err.text,
                       claim->instance);
}

bool folders_load_claims(struct folders *folders, struct claims *claims)
{
    bool synced = false;
    struct err err;
    int rc = os_folders_load_claims(state_dir(folders), claims, &synced, &err);

    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        journal_report(folders->journal, EFFECT_ERROR, "data",
                       "%s. Kept workloads wait until another node reports where their data is",
                       err.text);
    for (size_t i = 0; i < claims->count; i++) {
        const struct data_claim *claim = &claims->items[i];

        if (claim->state == DATA_KEPT && node_id_equal(claim->node, folders->self->identity.id))
            undo_interrupted_install(folders, claim);
    }
    return rc == ERR_NONE && synced;
}

void folders_open(struct folders *folders)
{
    struct scan scan = {folders, .all = true};

    /* This one scan blocks the loop: no claim of a peer may be stored before it is complete. */
    os_folders_list(state_dir(folders), &scan.list, &scan.count);
    os_folders_list_disks(state_dir(folders), &scan.list, &scan.count);
    for (size_t i = 0; i < scan.count; i++)
        os_folders_read(state_dir(folders), scan.list[i].instance, &scan.list[i]);
    on_scanned(&scan);
    uv_timer_init(folders->self->loop, &folders->timer);
    folders->timer.data = folders;
    folders->empty =
        (struct uv_empty){folders->self->loop, state_dir(folders), scan_soon, folders, NULL};
    folders->scanned_ms = uv_now(folders->self->loop);
    uv_timer_start(&folders->timer, on_timer, FOLDERS_URGENT_MS, 0);
}

static void call_waiters(struct folders *folders, int rc, const struct err *err)
{
    struct folders_waiter *waiter = folders->waiters;

    folders->waiters = NULL;
    while (waiter != NULL) {
        struct folders_waiter *next = waiter->next;

        waiter->done(waiter->context, rc, err);
        free(waiter);
        waiter = next;
    }
}

void folders_close(struct folders *folders)
{
    struct err err;

    if (uv_handle_get_type((uv_handle_t *)&folders->timer) == UV_TIMER)
        uv_close((uv_handle_t *)&folders->timer, NULL);
    uv_empty_clear(&folders->empty);
    call_waiters(folders, err_set(&err, ERR_BUSY, "agentd is stopping"), &err);
}

/* ---- the claims ---- */

struct claims_write {
    struct folders *folders;
    void *file; /* malloc; NULL: nothing is written, and only the waiters are checked */
    size_t size;
    struct node_event_claims result;
    int rc;
    struct err err;
};

static void run_claims_write(void *value, struct store *store)
{
    struct claims_write *write = value;

    (void)store;
    if (write->file != NULL)
        write->rc = os_folders_save_claims(state_dir(write->folders), write->file, write->size,
                                           &write->err);
}

static void report_claims(struct claims_write *write)
{
    struct node_event event = {.type = NODE_CLAIMS, .claims = write->result};

    event.claims.failed = write->rc != ERR_NONE;
    report_write(write->folders, write->rc, &write->err);
    queue_submit(write->folders->queue, &event);
    free(write->file);
}

static void on_claims_written(void *value)
{
    struct claims_write *write = value;
    struct folders *folders = write->folders;

    if (write->file != NULL)
        report_claims(write);
    if (!node_is_assigning(folders->self->node))
        call_waiters(folders, ERR_NONE, NULL);
}

void folders_store_claims(struct folders *folders, const struct effect_claims *effect)
{
    struct claims_write write = {folders, malloc(effect->size), effect->size,
                                 .result = effect->result};

    if (write.file == NULL) {
        write.rc = err_errno(&write.err, ERR_NOMEM, ENOMEM, "store the data claims");
    } else {
        memcpy(write.file, effect->file, effect->size);
        write.rc = task_start(*folders->worker, run_claims_write, on_claims_written, &write,
                              sizeof write, &write.err);
    }
    if (write.rc != ERR_NONE)
        report_claims(&write);
}

static int check_instance(const struct folders *folders, const char *instance, struct err *err)
{
    if (!data_instance_valid(instance))
        return err_set(err, ERR_INVALID, "\"%.80s\" is not the name of an instance", instance);
    if (folders->queue->node == NULL)
        return err_set(err, ERR_BUSY, "agentd is stopping, or is not in a cluster");
    return ERR_NONE;
}

int folders_assign(struct folders *folders, const char *instance, node_id node, uint64_t id,
                   folders_done *done, void *context, struct err *err)
{
    struct node_event event = {.type = NODE_ASSIGN, .assign = {.node = node, .folder = id}};
    struct claims_write check = {.folders = folders};
    struct folders_waiter *waiter;
    int rc = check_instance(folders, instance, err);

    if (rc != ERR_NONE)
        return rc;
    if (!node_id_none(node) && id == 0)
        return err_set(err, ERR_INVALID, "the folder of %s has no id", instance);
    if (!node_id_none(node) && node_peer(folders->self->node, node) == NULL)
        return err_set(err, ERR_NOTFOUND, "the node for %s is not a member", instance);
    waiter = malloc(sizeof *waiter);
    if (waiter == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "claim %s", instance);
    /* This task calls the waiter even if the claim changes nothing, so that nothing is written. */
    rc = task_start(*folders->worker, run_claims_write, on_claims_written, &check, sizeof check,
                    err);
    if (rc != ERR_NONE) {
        free(waiter);
        return rc;
    }
    *waiter = (struct folders_waiter){folders->waiters, done, context};
    folders->waiters = waiter;
    memcpy(event.assign.instance, instance, strlen(instance));
    queue_submit(folders->queue, &event);
    return ERR_NONE;
}

/* ---- changing a folder ---- */

enum change_kind { CHANGE_IDENTIFY, CHANGE_INSTALL, CHANGE_SET_ASIDE };

struct change {
    struct folders *folders;
    enum change_kind kind;
    struct effect_folder what;
    char *staged; /* malloc, or NULL */
    folders_done *done;
    void *context;
    struct data_folder result;
    int rc;
    struct err err;
};

static int store_identity(const char *dir, const struct effect_folder *what, struct err *err)
{
    switch (what->change) {
    case FOLDER_IDENTIFY:
        return os_folders_identify(dir, what->instance, what->id, what->previous, err);
    case FOLDER_ALLOW_EMPTY:
        return os_folders_allow_empty(dir, what->instance, what->previous, err);
    default:
        return os_folders_set_sole(dir, what->instance, what->previous,
                                   what->change == FOLDER_MARK_SOLE, err);
    }
}

static void run_change(void *value, struct store *store)
{
    struct change *c = value;
    const char *dir = state_dir(c->folders);
    int64_t aside_before = os_folders_last_aside(dir, c->what.instance), aside_after;

    (void)store;
    if (c->kind == CHANGE_IDENTIFY)
        c->rc = store_identity(dir, &c->what, &c->err);
    else if (c->kind == CHANGE_INSTALL)
        c->rc = os_folders_install(dir, c->what.instance, c->staged, c->what.id, &c->err);
    else
        do /* a move from a full card ends with this */
            c->rc = os_folders_set_aside(dir, c->what.instance, &c->err);
        while (c->rc == ERR_NOSPACE && os_disk_reserve_take(dir));
    os_folders_scan(dir, c->what.instance, &c->result);
    aside_after = os_folders_last_aside(dir, c->what.instance);
    c->result.aside_time = aside_after > aside_before ? aside_after : 0;
}

static void on_changed(void *value)
{
    struct change *change = value;

    free(change->staged);
    report_folder(change->folders, &change->result);
    if (change->kind != CHANGE_IDENTIFY)
        folders_load_mark(change->folders, change->what.instance);
    if (change->done != NULL)
        change->done(change->context, change->rc, &change->err);
    else if (change->kind == CHANGE_IDENTIFY)
        report_write(change->folders, change->rc, &change->err);
}

struct worker *folders_choose_worker(const struct folders *folders, const char *instance)
{
    return self_choose_worker(folders->self, instance, DISK_WORK_SHORT, *folders->worker);
}

void folders_identify(struct folders *folders, const struct effect_folder *effect)
{
    struct change change = {folders, CHANGE_IDENTIFY, .what = *effect};

    /* The node asks again after a failure. */
    (void)task_start(folders_choose_worker(folders, effect->instance), run_change, on_changed,
                     &change, sizeof change, NULL);
}

static int start_change(struct change *change, const char *instance, const char *staged,
                        struct err *err)
{
    int rc = check_instance(change->folders, instance, err);

    if (rc != ERR_NONE)
        return rc;
    if (!node_is_stopped(change->folders->self->node, instance))
        return err_set(err, ERR_CONFLICT, "%s still runs on this node", instance);
    memcpy(change->what.instance, instance, strlen(instance));
    change->staged = staged != NULL ? strdup(staged) : NULL;
    if (staged != NULL && change->staged == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "change the folder of %s", instance);
    rc = task_start(folders_choose_worker(change->folders, instance), run_change, on_changed,
                    change, sizeof *change, err);
    if (rc != ERR_NONE)
        free(change->staged);
    return rc;
}

int folders_install(struct folders *folders, const char *instance, const char *staged, uint64_t id,
                    folders_done *done, void *context, struct err *err)
{
    struct change change = {folders, CHANGE_INSTALL, .what.id = id, .done = done,
                            .context = context};

    if (id == 0)
        return err_set(err, ERR_INVALID, "the folder of %.80s has no id", instance);
    return start_change(&change, instance, staged, err);
}

int folders_set_aside(struct folders *folders, const char *instance, folders_done *done,
                      void *context, struct err *err)
{
    struct change change = {folders, CHANGE_SET_ASIDE, .done = done, .context = context};

    return start_change(&change, instance, NULL, err);
}

/* ---- starts and exits ---- */

void folders_note_exit(struct folders *folders, const char *process)
{
    char instance[INSTANCE_MAX];
    const struct desired_workload *w = node_workload_of(folders->self->node, process);
    struct data_folder folder;

    (void)effect_base(process, instance);
    if (w != NULL && w->data_from != NULL)
        effect_folder_name(w, process, instance);
    else if (w != NULL && !data_instance_valid(instance)) /* its release step */
        snprintf(instance, sizeof instance, "%s.0", w->name);
    /* The loop must not wait for a card that hangs. */
    if (check_instance(folders, instance, NULL) != ERR_NONE ||
        (node_folder(folders->self->node, instance).has_files && node_yields(folders->self->node)))
        return;
    os_folders_read(state_dir(folders), instance, &folder);
    if (folder.has_files != node_folder(folders->self->node, instance).has_files)
        report_folder(folders, &folder);
}

bool folders_allow_start(struct folders *folders, const struct effect_start *effect)
{
    struct node_event seen = {.type = NODE_FOLDER};
    struct node_event failed = {.type = NODE_EXITED};
    char instance[INSTANCE_MAX];

    if (effect->workload->data == DESIRED_DATA_SCRATCH && effect->workload->data_from == NULL)
        return true;
    effect_folder_name(effect->workload, effect->instance, instance);
    os_folders_read(state_dir(folders), instance, &seen.folder);
    seen.folder.is_before_start = true;
    queue_submit(folders->queue, &seen);
    scan_soon(folders);
    if (effect->folder == 0 || data_folder_check(&seen.folder, effect->folder) == DATA_FLAG_NONE)
        return true;
    failed.instance.instance = effect->instance;
    failed.instance.exit = (struct supervise_exit){SUPERVISE_EXIT_FAILED, ENOENT};
    failed.instance.reason = "its data folder is missing or was emptied";
    queue_submit(folders->queue, &failed);
    return false;
}
