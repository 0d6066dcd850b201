/* Works out the commit and the folders of a recovery, in the unpacked state of the lost node. */
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/os_old_card.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/repository/files/secret_text.h"

struct planning {
    struct recovery *recovery;
    char path[PATH_MAX];
    struct git_repo repo;   /* of the lost cluster */
    char head[COMMIT_TEXT]; /* of its branch */
    char tree[COMMIT_TEXT]; /* as far as it is built; at first a commit */
    json_t *revisions;      /* the commit of each app that ran another than the head */
    json_t *claims;
    bool lacks_memory;
};

/* ---- the lost node ---- */

static int unpack_card(const struct recovery *recovery, const struct answer_snapshot *snapshot,
                       struct err *err)
{
    FILE *archive = NULL;
    int rc = os_folder_remove(recovery->card, err);

    if (rc == ERR_NONE)
        rc = offsite_open_archive(recovery->offsite, recovery->snapshots, snapshot, &archive, err);
    if (archive == NULL)
        return rc;
    rc = restore_node_into(recovery->card, archive, err);
    (void)fclose(archive);
    return rc;
}

static void note_revision(void *context, const char *app, const char *commit)
{
    struct planning *p = context;

    if (app == NULL)
        snprintf(p->tree, sizeof p->tree, "%s", commit);
    else if (json_object_set_new(p->revisions, app, json_string(commit)) != 0)
        p->lacks_memory = true;
}

static void note_claim(void *context, const char *instance, const char *node,
                       const char *id_of_node, const char *folder)
{
    struct planning *p = context;
    json_t *claim = json_pack("{s:s, s:s, s:s, s:s}", "name", instance, "node", node, "nodeId",
                              id_of_node, "folder", folder);

    if (json_array_append_new(p->claims, claim) != 0)
        p->lacks_memory = true;
}

/* The archive has no empty folder, and Git needs "refs" also if all references are packed. */
static int read_card(struct planning *p, struct err *err)
{
    const struct old_card_visitor visitor = {note_revision, note_claim, p};
    const struct git_call find = {.args = {"rev-parse", "--verify", "HEAD"}};
    char references[PATH_MAX];
    int rc = os_path_format(p->path, err, "%s/flock.git", p->recovery->card);

    p->repo = (struct git_repo){.path = p->path, .branch = "covey-recovery"};
    if (rc == ERR_NONE)
        rc = os_path_format(references, err, "%s/refs", p->path);
    if (rc == ERR_NONE)
        rc = os_folder_make(references, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = git_do_for_id(&p->repo, &find, p->head, ERR_CORRUPT, err, "find its last commit");
    memcpy(p->tree, p->head, sizeof p->tree);
    if (rc == ERR_NONE)
        rc = old_card_visit(p->recovery->card, &visitor, err);
    if (rc == ERR_NONE && p->lacks_memory)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc == ERR_NONE ? rc : err_wrap(err, "the snapshot cannot be used");
}

static void end_planning(const struct planning *p)
{
    (void)os_folder_remove(p->recovery->card, NULL); /* else the next backup does it */
    json_decref(p->revisions);
    json_decref(p->claims);
}

int recovery_read_revision(struct recovery *recovery, const struct answer_snapshot *snapshot,
                           const char *app, char commit[COMMIT_TEXT], struct err *err)
{
    struct planning p = {.recovery = recovery, .revisions = json_object(), .claims = json_array()};
    int rc = unpack_card(recovery, snapshot, err);

    if (rc == ERR_NONE)
        rc = read_card(&p, err);
    snprintf(commit, COMMIT_TEXT, "%s",
             map_has(p.revisions, app) ? map_get_text(p.revisions, app) : p.tree);
    end_planning(&p);
    return rc;
}

/* ---- the files that ran ---- */

/* With @change NULL, it only turns a commit into its tree. */
static int change_tree(struct planning *p, const struct git_change *change, struct err *err)
{
    char base[COMMIT_TEXT];

    memcpy(base, p->tree, sizeof base);
    return git_change_tree(&p->repo, base, change, change != NULL, p->tree, err);
}

/* Makes @path what it is in @commit, which may be "" or lack it. */
static int take_path(struct planning *p, const char *commit, const char *path, struct err *err)
{
    const struct git_call list = {.args = {"ls-tree", commit, "--", path}, .commits = {commit}};
    char kind[sizeof "040000 tree"] = "", id[COMMIT_TEXT];
    struct git_change change = {.path = path};
    struct child_result entry;

    if (commit[0] != '\0') {
        if (git_read(&p->repo, &list, &entry, err, "read an app's revision") != ERR_NONE)
            return err->code;
        if (sscanf(entry.output, "%11c %40s", kind, id) == 2)
            change = (struct git_change){.path = path, .tree = id, .kind = kind};
        child_result_free(&entry);
    }
    return change_tree(p, &change, err);
}

/* The data fits the revision that ran, and not a later push that has failed. */
static int take_revision(struct planning *p, const char *app, const char *commit, struct err *err)
{
    char folder[DESIRED_PATH_MAX];
    struct desired *then;
    int rc;

    if (text_equals(app, "cluster.yaml"))
        return take_path(p, commit, app, err);
    if (!name_valid(app))
        return ERR_NONE;
    offsite_say(p->recovery->offsite, "The last push of %s had not passed, so %s", app,
                commit[0] != '\0' ? "it gets the release that ran" : "it is left out");
    snprintf(folder, sizeof folder, "apps/%s", app);
    rc = take_path(p, commit, folder, err);
    then = git_load_desired(&p->repo, commit);
    for (size_t i = 0; rc == ERR_NONE && then != NULL && i < then->folder_count; i++)
        if (text_equals(then->folders[i].app, app) && then->folders[i].source != NULL)
            rc = take_path(p, commit, then->folders[i].source, err);
    desired_free(then);
    return rc;
}

static int write_commit(const struct planning *p, const char *parent, char commit[COMMIT_TEXT],
                        struct err *err)
{
    return recovery_write_commit(&p->repo, p->tree, (const char *const[]){parent, ""},
                                 "The recovered files", commit, err);
}

static int parse_tree(const struct planning *p, struct desired **desired, struct err *err)
{
    char commit[COMMIT_TEXT];
    int rc = write_commit(p, "", commit, err);

    if (rc == ERR_NONE && git_parse_commit(&p->repo, commit, desired, err) != ERR_NONE)
        return err_wrap(err, "the snapshot's manifests are not valid here");
    return rc;
}

/* ---- the files for this cluster ---- */

/* What is no text stays as it is. So does a file of SOPS, which has a checksum over its values. */
static void add_manifest(const struct desired_file *file, json_t *files)
{
    struct text copy = {0};

    if (!text_ends_with(file->path, ".yaml") && !text_ends_with(file->path, ".yml"))
        return;
    if (file->size > 0 && text_append(&copy, file->data, file->size) &&
        secret_text_clean(&copy.data, &copy.size) == ERR_NONE && !strstr(copy.data, "\nsops:"))
        json_object_set_new(files, file->path, json_string(copy.data));
    text_free(&copy);
}

static int adapt_tree(struct planning *p, const struct desired *lost, const struct desired *current,
                      struct err *err)
{
    json_t *before = json_object(), *files, *text;
    struct git_tree *tree = NULL;
    const char *path;
    size_t count = 0;
    int rc = git_read_tree(&p->repo, lost->commit, &tree, err);
    const struct desired_file *list = rc == ERR_NONE ? git_tree_files(tree, &count) : NULL;

    for (size_t i = 0; i < count; i++)
        add_manifest(&list[i], before);
    git_tree_free(tree);
    files = json_copy(before);
    if (rc == ERR_NONE)
        rc = recovery_adapt(p->recovery, lost, current, files, err);
    json_object_foreach(files, path, text)
    {
        const struct git_change change = {.path = path, .content = json_string_value(text)};

        if (rc == ERR_NONE && !text_equals(change.content, map_get_text(before, path)))
            rc = change_tree(p, &change, err);
    }
    json_decref(before);
    json_decref(files);
    return rc;
}

/* Gives this cluster's repository the tree, and the history of @parent unless that is "". The other
 * Pis get them as a bundle too, so its limit applies. */
static int transfer(const struct planning *p, const char *parent, struct err *err)
{
    char commit[COMMIT_TEXT], *bundle = NULL;
    const struct git_call branch = {.args = {"branch", "--force", p->repo.branch, commit}};
    json_t *plan = p->recovery->plan;
    size_t size = 0;
    int rc = write_commit(p, parent, commit, err);

    if (rc == ERR_NONE)
        rc = git_do(&p->repo, &branch, ERR_IO, err, "make a branch");
    if (rc == ERR_NONE)
        rc = git_bundle_create(&p->repo, "", commit, (size_t)GIT_BUNDLE_MAX, &bundle, &size, err);
    if (rc == ERR_NONE)
        rc = git_bundle_apply(&p->recovery->repo, bundle, size, commit, err);
    free(bundle);
    if (rc == ERR_NONE &&
        json_object_update_new(plan, json_pack("{s:s, s:s}", "tree", p->tree, "history", parent)))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc == ERR_NONE ? os_folder_sync(p->recovery->repo.path, err) : rc;
}

/* ---- the apps and their folders ---- */

/* The workload that keeps its data in the folder of @instance, or NULL. */
static const struct desired_workload *find_owner(const struct desired *lost, const char *instance)
{
    size_t len = strcspn(instance, ".");
    unsigned long replica = strtoul(instance + len + 1, NULL, 10);
    const struct desired_workload *w;
    char name[NODE_NAME_MAX + 1];

    snprintf(name, sizeof name, "%.*s", (int)len, instance);
    w = desired_workload(lost, name);
    if (w == NULL || w->data == DESIRED_DATA_SCRATCH || w->data_from != NULL)
        return NULL;
    return replica == 0 || replica < w->replicas ? w : NULL;
}

static bool add_folder(const struct recovery *recovery, struct answer_snapshot snapshot,
                       const struct recovery_folder *claim, const struct desired_workload *owner)
{
    json_t *more;

    if (!listing_has_name(snapshot.names, claim->name))
        snapshot = snapshot_find_older(recovery->snapshots, &snapshot, claim->name);
    more = json_pack("{s:s, s:s, s:b}", "app", owner->app, "snapshot", snapshot.id, "dump",
                     owner->backup.restore.command != NULL);
    return json_object_update_new(claim->json, more) == 0 &&
           json_array_append(recovery_decode_plan(recovery->plan).folders, claim->json) == 0;
}

static int list_contents(const struct planning *p, const struct answer_snapshot *snapshot,
                         const struct desired *lost, struct err *err)
{
    json_t *apps = recovery_decode_plan(p->recovery->plan).apps;
    bool is_whole = true;

    for (size_t i = 0; i < lost->workload_count; i++)
        is_whole = is_whole && json_object_set_new(apps, lost->workloads[i].app, json_true()) == 0;
    for (struct recovery_folder claim = {0}; recovery_next_folder(p->claims, &claim);) {
        const struct desired_workload *owner = find_owner(lost, claim.name);

        if (owner != NULL)
            is_whole = is_whole && add_folder(p->recovery, *snapshot, &claim, owner);
    }
    if (lost->k3s_count > 0)
        return err_set(err, ERR_CONFLICT,
                       "the lost cluster ran k3s, whose pods would start without their volumes. "
                       "Recover its first Pi instead: docs/reference/offsite.md");
    return is_whole ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int build_tree(struct planning *p, const struct answer_snapshot *snapshot,
                      const struct desired *current, struct err *err)
{
    struct desired *lost = NULL, *next = NULL;
    const char *app;
    json_t *commit;
    int rc = change_tree(p, NULL, err);

    json_object_foreach(p->revisions, app, commit)
    {
        if (rc == ERR_NONE)
            rc = take_revision(p, app, json_string_value(commit), err);
    }
    if (rc == ERR_NONE)
        rc = parse_tree(p, &lost, err);
    if (lost == NULL)
        return rc;
    rc = list_contents(p, snapshot, lost, err);
    if (rc == ERR_NONE)
        rc = adapt_tree(p, lost, current, err);
    if (rc == ERR_NONE)
        rc = parse_tree(p, &next, err);
    desired_free(lost);
    desired_free(next);
    return rc;
}

int recovery_make_plan(struct recovery *recovery, const struct answer_snapshot *snapshot,
                       const struct desired *current, struct err *err)
{
    struct planning p = {.recovery = recovery, .revisions = json_object(), .claims = json_array()};
    int rc = unpack_card(recovery, snapshot, err);

    if (rc == ERR_NONE)
        rc = read_card(&p, err);
    if (rc == ERR_NONE)
        rc = build_tree(&p, snapshot, current, err);
    if (rc == ERR_NONE) {
        rc = transfer(&p, p.head, err);
        if (rc == ERR_LIMIT || rc == ERR_TIMEOUT) {
            offsite_note(recovery->offsite, "the earlier releases are left out: %s", err->text);
            rc = transfer(&p, "", err);
        }
    }
    end_planning(&p);
    return rc;
}
