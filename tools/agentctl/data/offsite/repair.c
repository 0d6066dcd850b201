/* Repairs a repository with the commands that restic 0.14 has. docs/design/copies.md explains the
 * steps. A damaged file is never deleted: it is renamed to "damaged-ID" at the repository's top. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/offsite/messages.h"
#include "tools/agentctl/data/offsite/offsite.h"

#define SALVAGE "%s/salvage"
#define SALVAGE_TAG "covey-salvage"
#define UNATTENDED_MAX 100 /* damaged packs that a scheduled backup repairs */
#define NAME_MAX_TEXT (RESTIC_ID_LEN + 16)
#define HASH_TIMEOUT_MS 600000

struct mending {
    const struct offsite *offsite;
    const char *fresh;         /* the snapshot whose files the Pis have; "": none */
    json_t *packs, *snapshots; /* the sets of damaged files */
    json_t *blobs;             /* of those packs: true if @fresh has it, else false */
};

/* ---- the damaged files ---- */

/* A cached index would hide the damaged one. */
static int rebuild_index(const struct offsite *offsite, struct err *err)
{
    static const char *const args[] = {"rebuild-index", NULL};

    return restic_run(offsite, &(struct restic_call){.args = args, .ignores_cache = true}, err);
}

/* restic checks nothing else while an index is damaged. */
static int find_damage(struct mending *mending, struct err *err)
{
    static const char *const args[] = {"check", "--read-data", NULL};
    struct text messages = {0};
    const struct restic_call check = {.args = args, .messages = &messages};
    int rc = restic_run(mending->offsite, &check, err);

    if (rc == ERR_CORRUPT && strstr(messages.data, "error loading index") != NULL) {
        rc = rebuild_index(mending->offsite, err);
        rc = rc == ERR_NONE ? restic_run(mending->offsite, &check, err) : rc;
    }
    if (rc == ERR_CORRUPT && messages.data != NULL)
        rc = messages_find_damaged(messages.data, mending->packs, mending->snapshots, err);
    text_free(&messages);
    return rc;
}

/* Moves the file @id of the repository's folder @kind aside, or back. It may be missing. */
static int move_file(const struct offsite *offsite, const char *kind, const char *id, bool aside,
                     struct err *err)
{
    char own[NAME_MAX_TEXT], other[NAME_MAX_TEXT];
    int rc;

    restic_name_file(own, sizeof own, kind, id);
    snprintf(other, sizeof other, "damaged-%.64s", id);
    rc = destination_place(offsite, aside ? own : other, aside ? other : own, err);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

static int move_packs(const struct mending *mending, bool aside, struct err *err)
{
    const json_t *value;
    const char *id;

    json_object_foreach(mending->packs, id, value)
    {
        if (move_file(mending->offsite, "data", id, aside, err) != ERR_NONE)
            return err->code;
    }
    return ERR_NONE;
}

/* A file's name is the SHA-256 of its content. */
static bool is_intact(const char *path, const char *id)
{
    const char *const argv[] = {"sha256sum", "--zero", "--", path, NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = (size_t)2 * PATH_MAX, .timeout_ms = HASH_TIMEOUT_MS};
    struct child_result result;
    struct err err;
    bool matches;

    if (child_run(&spec, &result, &err) != ERR_NONE)
        return false;
    matches = strncmp(result.output, id, RESTIC_ID_LEN) == 0;
    child_result_free(&result);
    return matches;
}

/* Sets the file aside. restic's cache on this Pi has the snapshots and the packs with directories,
 * so those are written again. Errors: ERR_NOTFOUND (the cache has no intact copy). */
static int replace_from_cache(const struct offsite *offsite, const char *kind, const char *id,
                              struct err *err)
{
    char pattern[PATH_MAX], name[NAME_MAX_TEXT];
    glob_t found;
    int rc = move_file(offsite, kind, id, true, err);

    if (rc != ERR_NONE)
        return rc;
    snprintf(pattern, sizeof pattern, "cache/*/%s/%.2s/%.64s", kind, id, id);
    restic_name_file(name, sizeof name, kind, id);
    rc = os_folder_glob(offsite->folder, pattern, 0, &found, err);
    if (rc == ERR_NONE)
        rc = found.gl_pathc > 0 && is_intact(found.gl_pathv[0], id)
                 ? destination_place(offsite, found.gl_pathv[0], name, err)
                 : ERR_NOTFOUND;
    globfree(&found);
    return rc;
}

static int replace_snapshots(const struct mending *mending, struct err *err)
{
    static const char *const args[] = {"list", "snapshots", "--no-lock", NULL};
    char id[RESTIC_ID_LEN + 2], start[sizeof "0123456789"];
    FILE *list = NULL;
    int rc = restic_open_output(mending->offsite, args, 0, &list, err);

    while (rc == ERR_NONE && fgets(id, sizeof id, list) != NULL) {
        snprintf(start, sizeof start, "%.10s", id);
        if (!map_has(mending->snapshots, start))
            continue;
        id[RESTIC_ID_LEN] = '\0';
        rc = replace_from_cache(mending->offsite, "snapshots", id, err);
        if (rc == ERR_NOTFOUND)
            offsite_note(mending->offsite, "the snapshot %.8s cannot be read, and was set aside",
                         id);
        rc = rc == ERR_NOTFOUND ? ERR_NONE : rc;
    }
    if (list != NULL)
        (void)fclose(list);
    return rc;
}

/* Leaves in the set those packs that the cache could not replace. */
static int replace_packs(const struct mending *mending, struct err *err)
{
    const json_t *value;
    const char *id;
    void *next;

    json_object_foreach_safe(mending->packs, next, id, value)
    {
        int rc = replace_from_cache(mending->offsite, "data", id, err);

        if (rc == ERR_NONE)
            json_object_del(mending->packs, id);
        else if (rc != ERR_NOTFOUND)
            return rc;
    }
    return ERR_NONE;
}

/* ---- the intact blobs of a damaged pack ---- */

static void note_blob(void *context, const json_t *json)
{
    const struct restic_found found = restic_decode_found(json);
    struct mending *mending = context;
    bool is_fresh = mending->fresh[0] != '\0' && text_starts_with(found.snapshot, mending->fresh);

    if (found.is_blob && strlen(found.id) == RESTIC_ID_LEN &&
        (is_fresh || !map_has(mending->blobs, found.id)))
        json_object_set_new(mending->blobs, found.id, json_boolean(is_fresh));
}

/* Writes the blob @id to a file of that name. A damaged one is left out. */
static int salvage_blob(const struct offsite *offsite, const char *id, struct err *err)
{
    const char *const args[] = {"cat", "--no-lock", "blob", id, NULL};
    struct os_replacement file;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, SALVAGE "/%s", offsite->folder, id);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(path, 0700, true, err);
    if (rc == ERR_NONE)
        rc = os_file_begin(&file, AT_FDCWD, path, 0600, err);
    if (rc != ERR_NONE)
        return rc;
    rc = restic_run(offsite,
                    &(struct restic_call){.args = args,
                                          .output = file.fd,
                                          .timeout_s = RESTIC_READ_TIMEOUT_S,
                                          .is_one_read = true},
                    err);
    if (rc == ERR_NONE)
        return os_file_commit(&file, OS_DURABLE, err);
    os_file_abort(&file);
    return rc == ERR_CORRUPT ? ERR_NONE : rc;
}

/* Saves what only earlier snapshots need. The packs are aside before and after. restic then takes
 * their contents from the index, and not from their own headers, which may be damaged. */
static int salvage_packs(struct mending *mending, struct err *err)
{
    static const char *const find[] = {"find", "--no-lock", "--json", "--pack", NULL};
    const char **args = restic_add_arguments(find, mending->packs);
    bool is_back = false;
    const json_t *value;
    const char *id;
    int rc = restic_read_objects(mending->offsite, args, note_blob, mending, err);

    free((void *)args);
    json_object_foreach(mending->blobs, id, value)
    {
        if (rc != ERR_NONE || json_is_true(value))
            continue;
        rc = is_back ? ERR_NONE : move_packs(mending, false, err);
        is_back = true;
        rc = rc == ERR_NONE ? salvage_blob(mending->offsite, id, err) : rc;
    }
    return rc == ERR_NONE && is_back ? move_packs(mending, true, err) : rc;
}

/* A file that consists of one blob is stored as that same blob. Earlier snapshots refer to it, so
 * it outlives the snapshot that carries it. */
static int store_salvage(const struct offsite *offsite, struct err *err)
{
    static const char *const save[] = {"backup", "--force", "--tag", SALVAGE_TAG, ".", NULL};
    char path[PATH_MAX];
    int rc = os_path_format(path, err, SALVAGE, offsite->folder);

    if (rc != ERR_NONE || access(path, F_OK) != 0 || rmdir(path) == 0)
        return rc;
    rc = restic_run(offsite, &(struct restic_call){.args = save, .cwd = path}, err);
    if (rc == ERR_NONE)
        rc = restic_forget_tagged(offsite, SALVAGE_TAG, err);
    return rc == ERR_NONE ? os_folder_remove(path, err) : rc;
}

/* ---- the steps ---- */

static int mend_files(struct mending *mending, struct err *err)
{
    const struct offsite *offsite = mending->offsite;
    size_t count = json_object_size(mending->packs) + json_object_size(mending->snapshots);
    int rc;

    if (count > UNATTENDED_MAX && option_given(offsite->context, "--scheduled"))
        return err_set(
            err, ERR_CORRUPT,
            "%zu files are damaged. Replace the disk, or: agentctl offsite backup --repair", count);
    offsite_note(offsite, "repairing the off-site repository, in which %zu files are damaged",
                 count);
    rc = os_offsite_write_damage(offsite->state_dir, OFFSITE_MENDING, err);
    if (rc == ERR_NONE && json_object_size(mending->snapshots) > 0)
        rc = replace_snapshots(mending, err);
    if (rc == ERR_NONE)
        rc = replace_packs(mending, err);
    if (rc != ERR_NONE || json_object_size(mending->packs) == 0)
        return rc;
    rc = salvage_packs(mending, err);
    return rc == ERR_NONE ? rebuild_index(offsite, err) : rc;
}

int repair_mend(const struct offsite *offsite, bool is_saved, struct err *err)
{
    struct mending mending = {offsite, "", json_object(), json_object(), json_object()};
    json_t *snapshots = NULL;
    int rc = mending.packs != NULL && mending.snapshots != NULL && mending.blobs != NULL
                 ? ERR_NONE
                 : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    offsite_say(offsite, "Reading the whole repository");
    if (rc == ERR_NONE)
        rc = find_damage(&mending, err);
    if (rc == ERR_NONE && is_saved && json_object_size(mending.packs) > 0)
        rc = restic_snapshots(offsite, &snapshots, err);
    mending.fresh = snapshot_find(snapshots, NULL, offsite->host, NULL).id;
    if (rc == ERR_NONE && json_object_size(mending.packs) + json_object_size(mending.snapshots) > 0)
        rc = mend_files(&mending, err);
    json_decref(snapshots);
    json_decref(mending.packs);
    json_decref(mending.snapshots);
    json_decref(mending.blobs);
    return rc;
}

/* "restic stats" looks up each blob of a snapshot. */
static int list_lacking(const struct offsite *offsite, json_t *ids, struct err *err)
{
    json_t *snapshots = NULL;
    int rc = restic_snapshots(offsite, &snapshots, err);

    for (struct answer_snapshot snapshot = {0}; answer_next_snapshot(snapshots, &snapshot);) {
        const char *const args[] = {"stats", "--no-lock", "--mode", "raw-data", snapshot.id, NULL};

        if (rc == ERR_NONE)
            rc = restic_run(offsite, &(struct restic_call){.args = args}, err);
        if (rc == ERR_CORRUPT && json_array_append_new(ids, json_string(snapshot.id)) == 0)
            rc = ERR_NONE;
    }
    json_decref(snapshots);
    return rc;
}

int repair_assess(const struct offsite *offsite, json_t *lacking, struct err *err)
{
    static const char *const args[] = {"check", NULL};
    struct err finding;
    int rc = store_salvage(offsite, err);

    if (rc != ERR_NONE)
        return err->code = rc == ERR_CORRUPT ? ERR_IO : rc;
    rc = restic_run(offsite, &(struct restic_call){.args = args}, err);
    if (rc != ERR_CORRUPT)
        return rc == ERR_NONE ? os_offsite_write_damage(offsite->state_dir, OFFSITE_WHOLE, err)
                              : rc;
    finding = *err;
    if (list_lacking(offsite, lacking, err) != ERR_NONE)
        return err->code = err->code == ERR_CORRUPT ? ERR_IO : err->code;
    if (json_array_size(lacking) == 0)
        return err_set(err, ERR_IO, "the repository fails its check: %s", finding.text);
    if (os_offsite_write_damage(offsite->state_dir, OFFSITE_LACKING, err) != ERR_NONE)
        return err->code;
    return err_set(err, ERR_CORRUPT, "%zu snapshots lack files", json_array_size(lacking));
}
