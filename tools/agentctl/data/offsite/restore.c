/* restore --identity, which makes a new SD card the node of a snapshot, and restore --offsite,
 * which gives the workloads their data. Neither overwrites any. */
#include <stdio.h>
#include <string.h>

#include "agent/data/os_offsite.h"
#include "agent/desired/desired.h"
#include "agent/k3s/k3s.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/nodes/backup_file.h"

#define DEFAULT_STATE_DIR "/var/lib/covey"

/* ---- the node ---- */

static int choose_node_snapshot(const struct offsite *offsite, const json_t *snapshots,
                                struct answer_snapshot *found, struct err *err)
{
    const char *id = option_value(offsite->context, "--snapshot");

    *found = snapshot_find(snapshots, id, NULL, NULL);
    if (found->json == NULL)
        return err_set(err, ERR_NOTFOUND, "%s has no snapshot %s", offsite->repository,
                       id != NULL ? id : "of a cluster");
    for (struct answer_snapshot other = {0}; answer_next_snapshot(snapshots, &other);)
        if (id == NULL && strcmp(other.cluster, found->cluster) != 0)
            return err_set(
                err, ERR_CONFLICT,
                "the repository has snapshots of several clusters. Choose one with --snapshot ID: "
                "sudo agentctl offsite list %s",
                offsite->repository);
    return ERR_NONE;
}

int offsite_open_archive(const struct offsite *offsite, const json_t *snapshots,
                         const struct answer_snapshot *snapshot, FILE **archive, struct err *err)
{
    const char *const args[] = {"dump", "--no-lock", snapshot->id, ("/" OFFSITE_ARCHIVE), NULL};
    const struct answer_snapshot older = snapshot_find_older(snapshots, snapshot, NULL);
    int rc = restic_open_output(offsite, args, 0, archive, err);

    if (*archive == NULL && older.json != NULL)
        return err_wrap(
            err,
            "the snapshot cannot be read. To use the one before it, add --snapshot %s. The cause",
            older.id);
    return rc;
}

static int recover_from(const struct offsite *offsite, const json_t *snapshots,
                        const struct answer_snapshot *snapshot, struct err *err)
{
    const char *state_dir = option_value(offsite->context, "--state-dir");
    char text[AGE_TEXT];
    FILE *archive;
    int rc = offsite_open_archive(offsite, snapshots, snapshot, &archive, err);

    if (archive == NULL)
        return rc;
    rc = restore_node_plain(offsite->context, archive, err);
    (void)fclose(archive);
    if (rc == ERR_NONE)
        rc = os_offsite_write_recovered(state_dir != NULL ? state_dir : DEFAULT_STATE_DIR,
                                        offsite->repository, err);
    if (rc == ERR_NONE && offsite->context->json)
        print_member(offsite->context, "OffsiteRecover", "snapshot", snapshot->id);
    else if (rc == ERR_NONE && !offsite->context->quiet)
        printf("This card is the node of snapshot %s, which is %s old. Next:\n\n"
               "  1. sudo systemctl start agentd\n"
               "  2. for each other Pi that has a new card:\n"
               "     sudo agentctl -q node replace NAME | ssh NAME sudo agentctl join -\n"
               "  3. sudo agentctl restore --offsite\n",
               snapshot->id, age_of(snapshot->utc, text, sizeof text));
    return rc;
}

static int recover_node(struct offsite *offsite, struct err *err)
{
    json_t *snapshots = NULL;
    struct answer_snapshot snapshot;
    int rc = restic_snapshots(offsite, &snapshots, err);

    if (rc == ERR_NONE)
        rc = choose_node_snapshot(offsite, snapshots, &snapshot, err);
    if (rc == ERR_NONE)
        rc = recover_from(offsite, snapshots, &snapshot, err);
    json_decref(snapshots);
    return rc;
}

int offsite_restore_identity(const struct context *context, const char *repository)
{
    struct offsite offsite = {.lock = -1};
    struct err err;
    int rc;

    os_hangup_ignore();
    /* A card that is in a cluster is refused before the password is asked for. */
    rc = restore_node_plain(context, NULL, &err);
    if (rc == ERR_NONE)
        rc = offsite_open_bare(&offsite, context, repository, &err);
    if (rc == ERR_NONE)
        rc = recover_node(&offsite, &err);
    offsite_close(&offsite);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* ---- one data folder ---- */

static void offer_older(const json_t *snapshots, const struct download *download)
{
    const struct answer_snapshot older =
        snapshot_find_older(snapshots, &download->snapshot, download->name);
    char text[AGE_TEXT];

    if (older.json != NULL)
        fprintf(stderr,
                "For one file of an earlier snapshot, add --file PATH to an id from: agentctl "
                "restore %s --list\n"
                "To restore the snapshot before it (%s old): agentctl restore %s "
                "--snapshot %s\n",
                download->name, age_of(older.utc, text, sizeof text), download->name, older.id);
}

/* A database that lacks a file may start and be wrong, so its intact files only become a copy. */
static int install_download(const struct listing_item *item, const struct listing_entry *copy,
                            const char *node, const struct download *download, struct err *err)
{
    const struct context *context = download->offsite->context;
    const char *name = download->name, *id = download->snapshot.id;
    size_t damaged = json_object_size(download->damaged);
    bool is_k3s = k3s_is_data_name(name);
    char text[AGE_TEXT], of[SOURCE_COMMAND_TEXT];
    const struct job_order order = {
        .by = "restore",
        .of = of,
        .folder = folder_order_make(item, download->entries > 0 ? copy : NULL, node),
        .is_forced = download->offsite->is_forced};

    if (damaged > 0 &&
        (is_k3s || copy->kind == LISTING_DUMP || item->backup == LISTING_BACKUP_STOP))
        return err_set(err, ERR_CORRUPT,
                       "%s was not restored, because %zu of its files are damaged. To use the "
                       "others all the same: agentctl restore %s %s",
                       name, damaged, name, copy->id);
    snprintf(of, sizeof of, "the snapshot %s", id);
    if (!is_k3s && data_replace_folder(context, item, order, NULL, err) != ERR_NONE)
        return err->code;
    if (damaged > 0)
        return err_set(
            err, ERR_CORRUPT,
            "%s was restored on %s from snapshot %s, but without the damaged files (%zu)", name,
            node, id, damaged);
    age_of(download->snapshot.utc, text, sizeof text);
    if (!context->quiet && !context->json && is_k3s)
        printf("%s has a copy from snapshot %s (%s old). To use it: agentctl restore %s %s "
               "--node NODE\n",
               name, id, text, name, copy->id);
    else if (!context->quiet && !context->json)
        printf("%s was restored on %s from snapshot %s (%s old).\n", name, node, id, text);
    return ERR_NONE;
}

static int restore_item(const struct offsite *offsite, const struct listing_item *item,
                        const json_t *snapshots, const struct answer_snapshot *snapshot,
                        struct err *err)
{
    const struct context *context = offsite->context;
    const char *name = item->name;
    struct download download = {offsite, *snapshot, name,
                                .is_dump = item->backup == LISTING_BACKUP_DUMP};
    const char *node = k3s_is_data_name(name) ? "" : choose_node(item, offsite->node, NULL, err);
    struct listing_entry copy;
    int rc;

    if (node == NULL)
        return err->code;
    if (offsite->is_dry) {
        offsite_say(offsite, "%s would be restored from snapshot %s, of %.19sZ", name, snapshot->id,
                    snapshot->utc);
        return ERR_NONE;
    }
    offsite_say(offsite, "Reading %s from snapshot %s", name, snapshot->id);
    rc = data_import(context, item, download_unpack, &download, "the snapshot", &copy, err);
    if (rc == ERR_NONE)
        rc = install_download(item, &copy, node, &download, err);
    else
        err_wrap(err, "%s was not restored", name);
    if (rc == ERR_CORRUPT)
        offer_older(snapshots, &download);
    json_decref(download.damaged);
    json_decref(copy.json);
    return rc;
}

/* ---- which ones ---- */

/* After a fire, the snapshots of the former cluster count until this one has its own. */
static void add_snapshots(const struct offsite *offsite, const json_t *snapshots, const char *name,
                          struct restore_sources *sources)
{
    bool has_own = snapshot_find(snapshots, NULL, offsite->host, name).json != NULL;
    json_t *index = NULL;

    (void)offsite_load(offsite, OFFSITE_INDEX, &index, NULL);
    for (struct answer_snapshot snapshot = {0}; answer_next_snapshot(snapshots, &snapshot);) {
        struct restore_source source = sources_describe_snapshot(snapshot.json);

        source.needs_name = has_own ? strcmp(snapshot.cluster, offsite->host) != 0
                                    : snapshot_find(index, source.id, NULL, NULL).json == NULL;
        if (listing_has_name(snapshot.names, name))
            restore_sources_add(sources, source);
    }
    json_decref(index);
}

static int refuse_snapshot(const struct offsite *offsite, const struct listing_item *item,
                           const struct restore_choice *choice, struct err *err)
{
    const char *name = item->name, *id = choice->source.id;

    switch (choice->refusal) {
    case RESTORE_NO_SUCH_ID:
        return err_set(err, ERR_NOTFOUND, "no snapshot %s has the data of %s: see agentctl offsite",
                       offsite->snapshot, name);
    case RESTORE_NO_SOURCE:
        return err_set(err, ERR_NOTFOUND,
                       "no snapshot of this cluster has the data of %s: see agentctl offsite. For "
                       "a folder with :offsite, leave the app's name out",
                       name);
    case RESTORE_NOT_LOST:
        return err_set(err, ERR_CONFLICT,
                       "%s has its data. To set that aside and go back to the newest snapshot: "
                       "agentctl restore %s --snapshot %s",
                       name, name, id);
    case RESTORE_PI_IS_SILENT:
        return err_set(err, ERR_CONFLICT,
                       "the data of %s is on %s, which does not answer. Start that Pi, or if "
                       "its card is gone: agentctl node replace %s",
                       name, item->node, item->node);
    case RESTORE_PIS_HAVE_DATA:
        return err_set(err, ERR_CONFLICT,
                       "the cluster has data of %s, which may be newer: agentctl restore %s. "
                       "For the snapshot: agentctl restore %s --snapshot %s",
                       name, name, name, id);
    default:
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
}

/* A user who names both the data and the snapshot gets them, whatever the cluster has. The data of
 * k3s only becomes a copy. Whether a snapshot lacks files of this item shows when it is read. */
static int restore_chosen(const struct offsite *offsite, const struct listing *list,
                          const struct listing_item *item, const json_t *snapshots, bool is_named,
                          struct err *err)
{
    bool is_k3s = k3s_is_data_name(item->name);
    const struct sources_scope scope = {.has_current = true};
    struct restore_sources sources = {0};
    struct restore_request request = {.sources = &sources,
                                      .parts = {sources_add_item(&sources, item, scope)},
                                      .part_count = 1,
                                      .wants_snapshot = true,
                                      .only_if_lost = !is_k3s && !(is_named && offsite->snapshot)};
    struct answer_snapshot chosen;
    struct restore_plan plan;

    request.parts[0].id = offsite->snapshot;
    request.parts[0].is_on_silent_pi = listing_lacks(list, item->node);
    add_snapshots(offsite, snapshots, item->name, &sources);
    restore_plan_make(&request, &plan);
    restore_sources_free(&sources);
    if (plan.choices[0].source.origin != NULL && !is_k3s &&
        (item->data != LISTING_KEEP || item->workload[0] == '\0'))
        return err_set(err, ERR_CONFLICT, "no workload with data: keep owns %s", item->name);
    if (plan.refusal != RESTORE_ACCEPTED)
        return refuse_snapshot(offsite, item, &plan.choices[0], err);
    chosen = answer_read_snapshot(plan.choices[0].source.origin);
    return restore_item(offsite, item, snapshots, &chosen, err);
}

/* One failure does not keep the other workloads down. Returns the number of failures. */
static size_t try_restore(const struct offsite *offsite, const struct listing *list,
                          const struct listing_item *item, const json_t *snapshots)
{
    struct err err;

    if (restore_chosen(offsite, list, item, snapshots, false, &err) == ERR_NONE)
        return 0;
    (void)fail(&err);
    return 1;
}

/* They come first, so that no app starts on an empty one. Adds the workload of each that is not
 * back to the array @lacking, and returns how many there are in all. */
static size_t restore_host_folders(const struct offsite *offsite, const json_t *snapshots,
                                   json_t *lacking)
{
    const char *host = offsite->snapshot == NULL ? offsite->host : NULL;
    const struct answer_snapshot snapshot = snapshot_find(snapshots, offsite->snapshot, host, NULL);
    struct desired *desired = fetch_desired(offsite->context, "/v1/files", NULL, NULL);
    struct saved_folder folder = {0};
    size_t count = 0;
    struct err err;

    for (; desired != NULL && host_folders_next(desired, &folder); count++) {
        const char *path = folder.path;

        if (!offsite->settings.makes_backups) { /* only that Pi has the folder */
            offsite_say(offsite, "If %s is lost, run this on %s too", path,
                        offsite->settings.maker);
        } else if (offsite->is_dry) {
            offsite_say(offsite, "%s would be restored if it has none of its files", path);
        } else if (host_folder_check_mounted(offsite, &folder, &err) != ERR_NONE ||
                   host_folder_restore(offsite, snapshots, snapshot, path, true, &err) !=
                       ERR_NONE) {
            (void)fail(&err);
            json_array_append_new(lacking, json_string(folder.workload->name));
        }
    }
    desired_free(desired);
    return count;
}

/* k3s' data has no claim, so the newest snapshot says what there was. */
static int restore_all(const struct offsite *offsite, const struct listing *list,
                       const json_t *snapshots, struct err *err)
{
    const json_t *names = snapshot_find(snapshots, NULL, offsite->host, NULL).names, *name;
    json_t *lacking = json_array();
    size_t host_count = restore_host_folders(offsite, snapshots, lacking);
    size_t i, failures = json_array_size(lacking), count = 0;

    for (i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];
        bool lacks_folder = listing_has_name(lacking, item->workload);

        if (item->state == LISTING_WAITING && !lacks_folder) {
            failures += try_restore(offsite, list, item, snapshots);
            count++;
        }
    }
    json_decref(lacking);
    json_array_foreach(names, i, name)
    {
        struct listing_item item = listing_find(list, json_string_value(name));

        if (k3s_is_data_name(item.name) && item.copies == NULL) {
            failures += try_restore(offsite, list, &item, snapshots);
            count++;
        }
    }
    if (failures > 0)
        return err_set(err, ERR_IO, "%zu of %zu data folders were not restored completely",
                       failures, count + host_count);
    if (!offsite->context->quiet && !offsite->context->json && !offsite->is_dry)
        puts(count > 0        ? "The workloads are starting: agentctl --timeout 300 wait healthy"
             : host_count > 0 ? "No workload waits for a data folder."
                              : "No workload waits for its data, so nothing was restored.");
    return ERR_NONE;
}

/* A failure is the owner's to decide, unless a Pi or its agent has gone away meanwhile. */
static int finish_stored(const struct offsite *offsite, const struct listing *list,
                         const json_t *snapshots, struct err *err)
{
    struct listing after = {0};
    struct err ignored;
    int rc = restore_all(offsite, list, snapshots, err);
    bool was_interrupted = false;

    if (rc != ERR_NONE) {
        (void)client_get_data(offsite->context, "/v1/data", &after, &ignored);
        was_interrupted = json_array_size(after.nodes) < json_array_size(list->nodes);
        listing_free(&after);
    }
    if (!was_interrupted)
        (void)offsite_discard(offsite, OFFSITE_REQUEST, NULL); /* else the next attempt does */
    return rc;
}

/* Each folder takes effect by itself, so agentd must finish the list after an interruption. An
 * unfinished recovery has a stored request already. */
static int store_and_restore_all(const struct offsite *offsite, const struct listing *list,
                                 const json_t *snapshots, struct err *err)
{
    json_t *request;
    int rc;

    if (offsite->is_dry || os_offsite_has_request(offsite->state_dir))
        return restore_all(offsite, list, snapshots, err);
    request = json_pack("{s:s, s:s*, s:s*}", "verb", "restore", "snapshot", offsite->snapshot,
                        "node", offsite->node);
    rc = json_object_update_new(request, offsite_read_sheet(offsite)) == 0
             ? offsite_store(offsite, OFFSITE_REQUEST, request, err)
             : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(request);
    return rc == ERR_NONE ? finish_stored(offsite, list, snapshots, err) : rc;
}

int offsite_resume_restore(struct offsite *offsite, const json_t *stored, struct err *err)
{
    struct listing list = {0};
    json_t *snapshots = NULL;
    int rc = offsite_use_sheet(offsite, stored, err);

    offsite->snapshot = offsite_decode_request(stored).snapshot;
    offsite->node = offsite_decode_request(stored).node;
    if (rc == ERR_NONE)
        rc = restic_snapshots(offsite, &snapshots, err);
    if (rc == ERR_NONE)
        rc = data_fetch_settled(offsite->context, NULL, &list, err);
    if (rc == ERR_NONE && list.problems != NULL)
        rc = err_set(err, ERR_UNREACHABLE, "%s does not answer", list.problems->node);
    if (rc == ERR_NONE)
        rc = finish_stored(offsite, &list, snapshots, err);
    listing_free(&list);
    json_decref(snapshots);
    return rc;
}

static int restore_data(struct offsite *offsite, const char *name, struct err *err)
{
    struct listing list = {0};
    json_t *snapshots = NULL;
    const struct listing_item *item;
    int rc = offsite_lock(offsite, err);

    if (rc == ERR_NONE)
        rc = offsite_list(offsite, &snapshots, err);
    if (rc == ERR_NONE)
        rc = data_fetch_settled(offsite->context, NULL, &list, err);
    if (rc == ERR_NONE && name == NULL) {
        rc = store_and_restore_all(offsite, &list, snapshots, err);
    } else if (rc == ERR_NONE) {
        item = choose_item(&list, name, err);
        rc = item != NULL ? restore_chosen(offsite, &list, item, snapshots, true, err) : err->code;
    }
    listing_free(&list);
    json_decref(snapshots);
    return rc;
}

int offsite_restore(const struct context *context, const struct snapshot_order *order)
{
    struct offsite offsite = {.lock = -1};
    struct err err;
    int rc;

    os_hangup_ignore();
    rc = offsite_open_to_read(&offsite, context, &err);
    offsite.snapshot = order->snapshot;
    offsite.node = order->node;
    offsite.is_dry = order->is_dry;
    offsite.is_forced = order->is_forced;
    if (rc == ERR_NONE)
        rc = restore_data(&offsite, order->name, &err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "OffsiteRestore", "repository", offsite.repository);
    else if (rc == ERR_NONE && order->is_dry && !context->quiet)
        puts(DATA_DRY_RUN);
    offsite_close(&offsite);
    return rc == ERR_NONE ? 0 : fail(&err);
}
