/* The order of a recovery's steps, and what refuses it. */
#include "tools/agentctl/data/offsite/recovery/recovery.h"

#include <errno.h>
#include <string.h>

#include "agent/data/os_offsite.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/repository/branch/branch.h"

/* ---- the snapshot ---- */

static int list_other_clusters(struct recovery *recovery, struct err *err)
{
    struct offsite *offsite = recovery->offsite;
    int rc = sheet_check(recovery->request, err);

    if (rc == ERR_NONE)
        rc = offsite_use_sheet(offsite, recovery->request, err);
    if (rc == ERR_NONE)
        rc = restic_snapshots(offsite, &recovery->snapshots, err);
    if (offsite_decode_request(recovery->request)
            .is_dry) /* it also tests a sheet on its own cluster */
        return rc;
    for (size_t i = json_array_size(recovery->snapshots); i-- > 0;)
        if (text_equals(answer_read_snapshot(json_array_get(recovery->snapshots, i)).cluster,
                        offsite->host))
            json_array_remove(recovery->snapshots, i);
    return rc;
}

static int choose_snapshot(const struct recovery *recovery, struct answer_snapshot *snapshot,
                           struct err *err)
{
    const char *id = offsite_decode_request(recovery->request).snapshot;

    *snapshot = snapshot_find(recovery->snapshots, id, NULL, NULL);
    if (snapshot->json == NULL && id != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no other cluster has a snapshot %s. --dry-run lists them", id);
    if (snapshot->json == NULL)
        return err_set(
            err, ERR_NOTFOUND,
            "the destination has no snapshot of another cluster. For this cluster's own data: "
            "restore --offsite");
    if (id != NULL || history_is_one_line(recovery->snapshots))
        return ERR_NONE;
    offsite_print_snapshots(recovery->offsite, recovery->snapshots);
    return err_set(
        err, ERR_CONFLICT,
        "the destination has snapshots of several clusters. Choose one with --snapshot ID");
}

/* ---- this cluster ---- */

/* Git runs as the repository's owner, who must be able to push afterwards. */
static int open_repository(struct recovery *recovery, const json_t *repository, struct err *err)
{
    const char *path = answer_read_repository(repository).path;
    struct stat info;

    if (os_stat(path, &info) != 0)
        return err_errno(err, ERR_IO, errno, "read %s", path);
    recovery->repo = (struct git_repo){.path = path,
                                       .branch = answer_read_repository(repository).branch,
                                       .set_ids = info.st_uid != 0,
                                       .uid = info.st_uid,
                                       .gid = info.st_gid};
    return ERR_NONE;
}

/* The first commit has no other apps than these. Its files stay in the history. */
static int check_has_no_apps(const struct desired *current, struct err *err)
{
    static const char *const first_apps[] = {"front", "welcome", "offsite", NULL};

    for (size_t i = 0; i < current->folder_count; i++) {
        const struct desired_folder *folder = &current->folders[i];

        if (!text_list_has(first_apps, folder->app) || folder->source != NULL)
            return err_set(err, ERR_EXISTS,
                           "this cluster has the app %s, and only a cluster without apps can be "
                           "recovered into. Use new cards, or remove it: destroy %s",
                           folder->app, folder->app);
    }
    if (current->foreign_count > 0)
        return err_set(err, ERR_EXISTS, "this cluster has objects for k3s. Use new cards");
    return ERR_NONE;
}

static int check_has_no_data(const struct recovery *recovery, struct err *err)
{
    struct listing list = {0};
    int rc = client_get_data(recovery->context, "/v1/data", &list, err);

    if (rc == ERR_NONE && list.problems != NULL)
        rc = err_set(err, ERR_UNREACHABLE, "%s does not answer, and may have data. Start it",
                     list.problems->node);
    for (size_t i = 0; rc == ERR_NONE && i < list.count; i++)
        if (list.items[i].claim.exists)
            rc = err_set(err, ERR_EXISTS,
                         "this cluster has data of %s. Use new cards, or delete it: data remove %s",
                         list.items[i].name, list.items[i].name);
    listing_free(&list);
    return rc;
}

/* ---- the steps ---- */

/* The recovery takes effect when its plan is stored. */
static int store_new_plan(struct recovery *recovery, const struct answer_snapshot *snapshot,
                          struct err *err)
{
    char head[COMMIT_TEXT], tree[COMMIT_TEXT], text[AGE_TEXT];
    struct desired *current = NULL;
    int rc = recovery_read_head(recovery, head, tree, err);

    if (rc == ERR_NOTFOUND)
        err_set(err, rc, "this cluster has no commit yet. On a Pi, run: agentctl bootstrap --yes");
    if (rc == ERR_NONE)
        rc = git_parse_commit(&recovery->repo, head, &current, err);
    if (current == NULL)
        return rc;
    recovery->plan = json_pack("{s:s, s:s, s:s, s:{}, s:[]}", "snapshot", snapshot->id, "cluster",
                               snapshot->cluster, "base", tree, "apps", "folders");
    rc = json_object_set_new(recovery->request, "plan", recovery->plan) == 0
             ? check_has_no_apps(current, err)
             : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = check_has_no_data(recovery, err);
    if (rc == ERR_NONE) {
        offsite_say(recovery->offsite, "Reading snapshot %s, which is %s old", snapshot->id,
                    age_of(snapshot->utc, text, sizeof text));
        rc = recovery_make_plan(recovery, snapshot, current, err);
    }
    desired_free(current);
    if (rc != ERR_NONE)
        return rc;
    return offsite_store(recovery->offsite, OFFSITE_REQUEST, recovery->request, err);
}

/* The present credentials replace the stored ones. */
static int take_stored_plan(struct recovery *recovery, json_t *plan, struct err *err)
{
    const char *id = recovery_decode_plan(plan).snapshot;
    const char *wanted = offsite_decode_request(recovery->request).snapshot;
    bool wants_other = wanted != NULL && wanted[0] != '\0' && strcmp(wanted, id) != 0;

    if (wants_other || snapshot_find(recovery->snapshots, id, NULL, NULL).json == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the recovery of snapshot %s is unfinished. For one app's data from another "
                       "snapshot: restore APP --snapshot ID",
                       id);
    if (json_object_set(recovery->request, "plan", plan) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    recovery->plan = plan;
    offsite_say(recovery->offsite, "Going on with the recovery of snapshot %s", id);
    return offsite_store(recovery->offsite, OFFSITE_REQUEST, recovery->request, err);
}

static void print_result(const struct recovery *recovery, const char *id, const char *sentence)
{
    if (recovery->context->json)
        print_member(recovery->context, "OffsiteRecover", "snapshot", id);
    else if (!recovery->context->quiet)
        puts(sentence);
}

/* It leaves .plan NULL if there is nothing to do. */
static int find_plan(struct recovery *recovery, struct err *err)
{
    struct answer_snapshot snapshot;
    json_t *stored = NULL;
    bool is_done = false;
    int rc = offsite_load(recovery->offsite, OFFSITE_REQUEST, &stored, err);

    if (offsite_decode_request(stored).plan != NULL)
        rc = take_stored_plan(recovery, offsite_decode_request(stored).plan, err);
    json_decref(stored);
    if (rc != ERR_NONE || recovery->plan != NULL)
        return rc;
    if (choose_snapshot(recovery, &snapshot, err) != ERR_NONE ||
        recovery_is_committed(recovery, snapshot.id, &is_done, err) != ERR_NONE)
        return err->code;
    if (!is_done)
        return store_new_plan(recovery, &snapshot, err);
    print_result(recovery, snapshot.id,
                 "This cluster has been recovered from that backup, so nothing is left to do. See "
                 "agentctl status.");
    return ERR_NONE;
}

static void print_urls(const struct recovery *recovery)
{
    struct desired *desired = fetch_desired(recovery->context, "/v1/files", NULL, NULL);
    json_t *apps = recovery_decode_plan(recovery->plan).apps, *value;
    const char *app;

    json_object_foreach(apps, app, value) apps_print_urls(recovery->context, desired, app, false);
    desired_free(desired);
    offsite_say(recovery->offsite,
                "For HTTPS, install the new cluster's CA on each device: "
                "http://%s.local:8800/ca.crt",
                recovery->offsite->settings.node);
    offsite_say(recovery->offsite, "If your router or your DNS names a virtual IP, compare it with "
                                   "the new one: agentctl vip");
}

static int carry_out(const struct recovery *recovery, struct err *err)
{
    const struct offsite *offsite = recovery->offsite;
    const char *id = recovery_decode_plan(recovery->plan).snapshot;
    bool is_committed = false;
    int rc = recovery_is_committed(recovery, id, &is_committed, err);

    if (rc == ERR_NONE)
        rc = is_committed ? branch_await_load(recovery->context, err)
                          : recovery_commit(recovery, err);
    if (rc == ERR_EXISTS) {
        recovery_release_folders(recovery);
        (void)offsite_discard(offsite, OFFSITE_REQUEST, NULL); /* else the next attempt does */
        return err_wrap(err, "no app was recovered");
    }
    if (rc == ERR_NONE) {
        index_update(offsite, recovery_decode_plan(recovery->plan).cluster, false);
        rc = recovery_fill_folders(recovery, err);
    }
    if (rc != ERR_NONE && os_offsite_has_request(offsite->state_dir))
        return err_wrap(err, "the recovery is unfinished, and the Pi tries again by itself");
    if (rc != ERR_NONE)
        return rc;
    if (!recovery->context->quiet)
        print_urls(recovery);
    print_result(recovery, id,
                 "Every app is back. The off-site backups go on, with the same recovery sheet.");
    return ERR_NONE;
}

int recovery_run(struct offsite *offsite, json_t *request, struct err *err)
{
    struct recovery recovery = {
        .offsite = offsite, .context = offsite->context, .request = request};
    json_t *repository = NULL;
    int rc = offsite_check_may_commit(offsite, &repository, err);

    if (rc == ERR_NONE)
        rc = os_path_format(recovery.card, err, "%s/staged", offsite->folder);
    if (rc == ERR_NONE)
        rc = open_repository(&recovery, repository, err);
    if (rc == ERR_NONE)
        rc = list_other_clusters(&recovery, err);
    if (rc == ERR_NONE && offsite_decode_request(request).is_dry)
        offsite_print_snapshots(offsite, recovery.snapshots);
    else if (rc == ERR_NONE)
        rc = find_plan(&recovery, err);
    if (rc != ERR_NONE)
        err_wrap(err, "nothing was changed");
    else if (recovery.plan != NULL)
        rc = carry_out(&recovery, err);
    json_decref(recovery.snapshots);
    json_decref(repository);
    return rc;
}
