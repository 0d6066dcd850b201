/* Brings back the data folders of a recovery, each as soon as its app is applied and has its host
 * folders. */
#include <string.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/branch/branch.h"

#define CLAIM_MS 60000     /* for all members to store a claim */
#define START_MS 600000    /* for an app that has its data, and that another Pi checks */
#define ATTEMPT_MS 3600000 /* for the apps to be built and checked, after the last folder */

struct filling {
    const struct recovery *recovery;
    const json_t *folders;
    struct desired *desired; /* has the host folders. It is of the branch, so the owner gives one up
                                by taking :offsite from it */
    json_t *parts;    /* the set of the apps, and cluster.yaml, which has the backups' settings */
    json_t *failures; /* by a folder's name or path: why this attempt has given it up */
    json_t *shown;    /* by app: the state that was printed last */
    mono_t moved_at;  /* when something was last under way */
    mono_t ends_at;

    /* These are of one round. */
    json_t *status;
    json_t *stuck;   /* by app: why its data does not come */
    json_t *lacking; /* the set of the apps that wait for a host folder */
    size_t missing;  /* folders of both kinds */
    bool is_moving;  /* something is under way that will end by itself */
    bool is_starting;
    bool is_open; /* an app has no verdict */
    bool has_failed;
};

/* ---- claims ---- */

static enum wait_state check_claim(struct wait *wait, struct err *err)
{
    const struct recovery_folder *folder = wait->subject;
    json_t *answer = NULL;
    bool is_stored;

    if (client_request(wait->context, "POST", "/v1/offsite/claims", folder->json, &answer, NULL,
                       err) != ERR_NONE)
        return WAIT_FAILED;
    is_stored = offsite_decode_is_stored(answer);
    json_decref(answer);
    return is_stored
               ? WAIT_DONE
               : wait_pending(err, "not every Pi has stored that %s has data: see agentctl status",
                              folder->name);
}

int recovery_claim_folders(const struct recovery *recovery, struct err *err)
{
    const json_t *folders = recovery_decode_plan(recovery->plan).folders;

    for (struct recovery_folder folder = {0}; recovery_next_folder(folders, &folder);) {
        struct wait wait = {recovery->context, &folder, wait_deadline(CLAIM_MS),
                            .interval_ms = RECOVERY_POLL_MS};

        if (wait_until(&wait, check_claim, err) != ERR_NONE)
            return err->code;
    }
    return ERR_NONE;
}

/* Any other claim means that this recovery or the owner has given the instance a folder. */
static bool is_missing(const struct recovery_folder *folder, const struct listing_item *item)
{
    return item->claim.exists && text_equals(folder->node_id, item->claim.node_id);
}

/* The agent keeps a claim whose workload exists. That one then waits for the owner's choice. */
void recovery_release_folders(const struct recovery *recovery)
{
    const json_t *folders = recovery_decode_plan(recovery->plan).folders;
    struct listing list = {0};
    struct err ignored;

    (void)client_get_data(recovery->context, "/v1/data?all=1", &list, &ignored);
    for (struct recovery_folder folder = {0}; recovery_next_folder(folders, &folder);) {
        struct listing_item item = listing_find(&list, folder.name);

        if (is_missing(&folder, &item))
            (void)client_post(recovery->context, "/v1/data/forget",
                              json_pack("{s:s}", "name", item.name), NULL, NULL);
    }
    listing_free(&list);
}

/* ---- one folder ---- */

static int store_plan(const struct recovery *recovery, struct err *err)
{
    return offsite_store(recovery->offsite, OFFSITE_REQUEST, recovery->request, err);
}

static int refuse_damaged(const struct recovery_folder *folder, struct err *err)
{
    return err_set(err, ERR_CORRUPT,
                   "%s is damaged in the backup. To take its intact files, and to be shown an "
                   "earlier snapshot: restore %s --snapshot %s",
                   folder->name, folder->name, folder->snapshot);
}

static int fetch_folder(const struct recovery *recovery, const struct recovery_folder *folder,
                        const struct listing_item *item, struct err *err)
{
    const char *id = folder->snapshot;
    struct download download = {.offsite = recovery->offsite,
                                .snapshot = snapshot_find(recovery->snapshots, id, NULL, NULL),
                                .name = item->name,
                                .is_dump = folder->is_dump};
    struct listing_entry copy;
    int rc;

    if (download.snapshot.json == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no snapshot has %s. To start it empty: restore %s --empty", item->name,
                       item->name);
    if (folder->is_damaged)
        return refuse_damaged(folder, err);
    offsite_say(recovery->offsite, "Fetching %s from snapshot %s", item->name, id);
    rc = data_import(recovery->context, item, download_unpack_whole, &download, "the snapshot",
                     &copy, err);
    json_decref(download.damaged);
    if (rc == ERR_NONE)
        json_object_update_new(folder->json,
                               json_pack("{s:O, s:b, s:s}", "copy", copy.json, "empty",
                                         download.entries == 0, "time", download.time));
    json_decref(copy.json);
    if (rc == ERR_CORRUPT)
        json_object_set_new(folder->json, "damaged", json_true());
    return rc == ERR_NONE || rc == ERR_CORRUPT ? store_plan(recovery, err) : rc;
}

static int install_folder(const struct recovery *recovery, const struct recovery_folder *folder,
                          const struct listing_item *item, const char *node, struct err *err)
{
    const struct listing_entry copy = listing_read_entry(folder->copy);
    const struct job_order order = {
        .by = "restore",
        .of = "the snapshot",
        .folder = folder_order_make(item, folder->is_empty ? NULL : &copy, node)};
    int rc;

    json_object_set_new(recovery->plan, "retries", json_true());
    rc = store_plan(recovery, err);
    if (rc == ERR_NONE)
        rc = data_replace_folder(recovery->context, item, order, NULL, err);
    if (rc == ERR_NONE)
        offsite_say(recovery->offsite, "%s is on %s, with its data of %.19sZ", item->name, node,
                    folder->utc);
    return rc;
}

static void note_stuck(struct filling *f, const char *app, const char *why)
{
    json_object_set_new(f->stuck, app, json_string_nocheck(why));
}

/* Takes the next step for the missing @folder. True: it has, so the list is outdated. */
static bool advance_folder(struct filling *f, const struct recovery_folder *folder,
                           const struct listing_item *item)
{
    const char *app = folder->app, *node;
    struct err err;
    int rc;

    if (map_has(f->failures, item->name)) {
        note_stuck(f, app, map_get_text(f->failures, item->name));
        return false;
    }
    if (item->operation != NULL) { /* of an attempt that was interrupted */
        f->is_moving = true;
        return false;
    }
    if (folder->copy == NULL) {
        rc = fetch_folder(f->recovery, folder, item, &err);
    } else if (item->workload[0] == '\0' || map_has(f->lacking, app)) {
        /* Its app is still at a gate, or would start on an empty host folder. */
        return false;
    } else {
        node = choose_node(item, NULL, folder->new_node, &err);
        if (node == NULL) {
            note_stuck(f, app, err.text);
            return false;
        }
        rc = install_folder(f->recovery, folder, item, node, &err);
    }
    if (rc != ERR_NONE)
        json_object_set_new(f->failures, item->name, json_string_nocheck(err.text));
    return true;
}

/* ---- host folders ---- */

static int restore_host_folder(const struct recovery *recovery, const char *path, struct err *err)
{
    const struct answer_snapshot snapshot = snapshot_find(
        recovery->snapshots, recovery_decode_plan(recovery->plan).snapshot, NULL, NULL);
    int rc =
        host_folder_restore(recovery->offsite, recovery->snapshots, snapshot, path, false, err);
    json_t *change = json_pack("{s:b, s:{s:b}}", "retries", true, "hostFolders", path, true);

    if (rc == ERR_NONE && json_object_update_recursive(recovery->plan, change) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(change);
    return rc == ERR_NONE ? store_plan(recovery, err) : rc;
}

static bool is_back(const struct filling *f, const struct saved_folder *folder)
{
    return map_has(recovery_decode_plan(f->recovery->plan).host_folders, folder->path);
}

static void note_host_folder(struct filling *f, const struct saved_folder *folder)
{
    if (is_back(f, folder))
        return;
    f->missing++;
    json_object_set_new(f->lacking, folder->workload->app, json_true());
}

/* As advance_folder. */
static bool advance_host_folder(struct filling *f, const struct saved_folder *folder)
{
    const char *path = folder->path, *app = folder->workload->app;
    const struct answer_disk disk = answer_find_disk(f->status, folder->disk);
    struct err err;

    if (is_back(f, folder))
        return false;
    if (map_has(f->failures, path)) {
        note_stuck(f, app, map_get_text(f->failures, path));
        return false;
    }
    if (host_folder_check_mounted(f->recovery->offsite, folder, &err) != ERR_NONE) {
        note_stuck(f, app, err.text);
        f->is_moving = f->is_moving || disk.is_mounting;
        return false;
    }
    if (restore_host_folder(f->recovery, path, &err) == ERR_NONE)
        return true;
    if (err.code == ERR_IO && disk.cannot_hold_data)
        err_wrap(&err, "exFAT and NTFS cannot hold every name, link and owner, so try ext4");
    json_object_set_new(f->failures, path, json_string_nocheck(err.text));
    return true;
}

/* ---- the apps ---- */

static bool has_completed(const struct answer_workload *workload)
{
    for (struct answer_instance instance = {0}; answer_next_instance(workload, &instance);)
        if (instance.has_completed)
            return true;
    return false;
}

/* The state of the app's candidate, or "ready" once it has none and its replicas are. */
static const char *find_state(const struct filling *f, const char *app)
{
    const char *state = answer_find_candidate(f->status, app).state;

    if (state[0] != '\0')
        return state;
    for (struct answer_workload w = {0}; answer_next_workload(f->status, &w);)
        if (strcmp(w.app, app) == 0 && w.is_service && w.is_down && !has_completed(&w))
            return "starting";
    return "ready";
}

static void view_app(struct filling *f, const char *app)
{
    static const char *const moving[] = {"building", "checking", NULL};
    static const char *const news[] = {"building", "ready", "failed", NULL};
    const char *state = find_state(f, app);

    /* An app that waits for its data has not started, whatever its state is called. */
    if (!text_equals(map_get_text(f->shown, app), state) && text_list_has(news, state)) {
        offsite_say(f->recovery->offsite, "  %s: %s", app, state);
        json_object_set_new(f->shown, app, json_string(state));
    }
    if (text_equals(state, "failed"))
        f->has_failed = true;
    else if (!text_equals(state, "ready"))
        f->is_open = true;
    if (map_has(f->stuck, app))
        return;
    f->is_moving = f->is_moving || text_list_has(moving, state);
    f->is_starting = f->is_starting || text_equals(state, "starting");
}

static int run_round(struct filling *f, struct err *err)
{
    const struct recovery *recovery = f->recovery;
    struct listing list = {0};
    bool has_advanced = false;
    const char *app;
    json_t *value;
    int rc;

    json_decref(f->status);
    f->status = client_get(recovery->context, "/v1/status", err);
    rc = f->status != NULL ? client_get_data(recovery->context, "/v1/data?all=1", &list, err)
                           : err->code;
    if (rc != ERR_NONE)
        return rc;
    json_object_clear(f->stuck);
    json_object_clear(f->lacking);
    f->missing = 0;
    f->is_moving = f->is_starting = f->is_open = f->has_failed = false;
    /* A large host folder takes hours, so the apps without one get their data first. */
    for (struct saved_folder folder = {0}; host_folders_next(f->desired, &folder);)
        note_host_folder(f, &folder);
    for (struct recovery_folder folder = {0};
         !has_advanced && recovery_next_folder(f->folders, &folder);) {
        struct listing_item item = listing_find(&list, folder.name);

        if (!is_missing(&folder, &item))
            continue;
        f->missing++;
        has_advanced = advance_folder(f, &folder, &item);
    }
    for (struct saved_folder folder = {0}; !has_advanced && host_folders_next(f->desired, &folder);)
        has_advanced = advance_host_folder(f, &folder);
    listing_free(&list);
    json_object_foreach(f->parts, app, value) view_app(f, app);
    if (has_advanced) {
        f->is_moving = true;
        f->ends_at = mono_add(os_clock_now(), ATTEMPT_MS);
    }
    return ERR_NONE;
}

/* An app may have run out of time while it waited for data. */
static int retry_failed(struct filling *f, struct err *err)
{
    int rc = recovery_retry_apps(f->recovery, err);

    f->is_moving = true;
    json_object_del(f->recovery->plan, "retries");
    return rc == ERR_NONE ? store_plan(f->recovery, err) : rc;
}

static enum wait_state check_round(struct wait *wait, struct err *err)
{
    struct filling *f = wait->subject;
    int rc = run_round(f, err);
    bool may_retry = f->has_failed && recovery_decode_plan(f->recovery->plan).retries;
    mono_t rests_at;

    if (rc == ERR_NONE && may_retry && !f->is_moving)
        rc = retry_failed(f, err);
    if (rc != ERR_NONE)
        return WAIT_FAILED;
    if (f->is_moving)
        f->moved_at = os_clock_now();
    else if (!f->is_open && f->missing == 0)
        return WAIT_DONE;
    rests_at = mono_add(f->moved_at, f->is_starting ? START_MS : DATA_SETTLE_MS);
    return mono_reached(os_clock_now(), mono_min(rests_at, f->ends_at)) ? WAIT_DONE : WAIT_PENDING;
}

static int run_rounds(struct filling *f, struct err *err)
{
    struct wait wait = {NULL, f, MONO_NEVER, .interval_ms = RECOVERY_POLL_MS};

    f->moved_at = os_clock_now();
    return wait_until(&wait, check_round, err);
}

static int report_apps(const struct filling *f, struct err *err)
{
    json_t *value;
    const char *app;
    size_t count = 0, total = json_array_size(f->folders);

    json_object_foreach(f->parts, app, value)
    {
        const char *why = map_get_text(f->stuck, app), *state = find_state(f, app);

        if (why[0] == '\0' && text_equals(state, "ready"))
            continue;
        if (why[0] == '\0')
            why = answer_find_candidate(f->status, app).cause;
        offsite_note(f->recovery->offsite, "%s is not back: %s", app, why[0] != '\0' ? why : state);
        count++;
    }
    if (count == 0 && f->missing == 0)
        return data_check_restored(f->recovery->context, NULL, err);
    for (struct saved_folder folder = {0}; host_folders_next(f->desired, &folder);)
        total++;
    return err_set(err, ERR_DEGRADED,
                   "not all apps run, and %zu of %zu data folders are missing: see agentctl status",
                   f->missing, total);
}

static int read_branch(struct filling *f, struct err *err)
{
    json_t *files = NULL;

    f->desired = branch_read_for_change(f->recovery->context, &files, err);
    json_decref(files);
    return f->desired != NULL ? ERR_NONE : err->code;
}

int recovery_fill_folders(const struct recovery *recovery, struct err *err)
{
    struct filling f = {.recovery = recovery,
                        .folders = recovery_decode_plan(recovery->plan).folders,
                        .parts = json_copy(recovery_decode_plan(recovery->plan).apps),
                        .failures = json_object(),
                        .shown = json_object(),
                        .stuck = json_object(),
                        .lacking = json_object(),
                        .ends_at = mono_add(os_clock_now(), ATTEMPT_MS)};
    bool has_memory = f.failures != NULL && f.stuck != NULL && f.lacking != NULL &&
                      json_object_set_new(f.parts, "cluster.yaml", json_true()) == 0;
    int rc = has_memory ? read_branch(&f, err) : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    if (rc == ERR_NONE)
        rc = run_rounds(&f, err);
    if (rc == ERR_NONE && f.missing == 0)
        rc = offsite_discard(recovery->offsite, OFFSITE_REQUEST, err);
    if (rc == ERR_NONE)
        rc = report_apps(&f, err);
    json_decref(f.parts);
    json_decref(f.failures);
    json_decref(f.shown);
    json_decref(f.stuck);
    json_decref(f.lacking);
    desired_free(f.desired);
    json_decref(f.status);
    return rc;
}
