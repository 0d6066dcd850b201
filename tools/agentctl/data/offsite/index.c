#include "tools/agentctl/data/offsite/index.h"

#include "agent/data/os_offsite.h"
#include "agent/sys/os_clock.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"

/* The time of the data @name that this process has backed up, or NULL. */
static json_t *read_gathered_time(const char *name)
{
    json_t *description = NULL, *time;
    char path[PATH_MAX];

    if (os_path_format(path, NULL, OFFSITE_TREE "/data/%s/" DATA_DESCRIPTION, name) == ERR_NONE)
        description = json_load_file(path, 0, NULL);
    time = description != NULL ? json_string(offsite_decode_description(description).utc) : NULL;
    json_decref(description);
    return time;
}

static json_t *describe_snapshot(struct answer_snapshot snapshot, bool is_gathered)
{
    json_t *item = json_deep_copy(snapshot.json), *times = json_object();
    const json_t *name;
    size_t i;

    json_array_foreach(snapshot.names, i, name)
    {
        json_t *time = is_gathered ? read_gathered_time(json_string_value(name)) : NULL;

        json_object_set_new(times, json_string_value(name),
                            time != NULL ? time : json_string(snapshot.utc));
    }
    json_object_set_new(item, "data", times);
    return item;
}

void index_update(const struct offsite *offsite, const char *former, bool has_saved)
{
    json_t *old = NULL, *snapshots = NULL, *index = json_array();
    const json_t *newest;
    struct err err;
    int rc = restic_snapshots(offsite, &snapshots, &err);

    (void)offsite_load(offsite, OFFSITE_INDEX, &old, NULL);
    newest = has_saved ? snapshot_find(snapshots, NULL, offsite->host, NULL).json : NULL;
    for (struct answer_snapshot snapshot = {0}; answer_next_snapshot(snapshots, &snapshot);) {
        const json_t *known = snapshot_find(old, snapshot.id, NULL, NULL).json;
        const char *cluster = snapshot.cluster;

        if (known != NULL)
            json_array_append_new(index, json_deep_copy(known));
        else if (text_equals(cluster, offsite->host) || text_equals(cluster, former))
            json_array_append_new(index, describe_snapshot(snapshot, snapshot.json == newest));
    }
    if (rc != ERR_NONE || offsite_store(offsite, OFFSITE_INDEX, index, &err) != ERR_NONE)
        offsite_note(offsite, "the list of off-site restore points is outdated: %s", err.text);
    json_decref(old);
    json_decref(snapshots);
    json_decref(index);
}

bool index_add(const struct offsite *offsite, const char *id, json_t *names)
{
    json_t *index = NULL, *snapshot;
    char now[RFC3339_TEXT];
    bool is_added;

    rfc3339_format(os_clock_wall_ms() * 1000, 6, now);
    snapshot = json_pack("{s:s, s:s, s:s, s:O}", "id", id, "time", now, "cluster", offsite->host,
                         "data", names);
    is_added = id[0] != '\0' && offsite_load(offsite, OFFSITE_INDEX, &index, NULL) == ERR_NONE &&
               json_array_insert_new(
                   index, 0, describe_snapshot(answer_read_snapshot(snapshot), true)) == 0 &&
               offsite_store(offsite, OFFSITE_INDEX, index, NULL) == ERR_NONE;
    json_decref(snapshot);
    json_decref(index);
    return is_added;
}

json_t *offsite_fetch_index(const struct context *context)
{
    return client_get(context, "/v1/offsite/index", NULL);
}

bool offsite_index_may_have(const struct context *context, const char *name)
{
    json_t *index = offsite_fetch_index(context);
    const json_t *snapshots = answer_read_index(index).snapshots;
    bool found = index == NULL;

    for (struct answer_snapshot s = {0}; !found && answer_next_snapshot(snapshots, &s);)
        found = map_has(s.names, name);
    json_decref(index);
    return found;
}

int offsite_fetch_export(const struct context *context, const char *id, const char *name,
                         const char *only, const char *folder, struct err *err)
{
    struct offsite offsite;
    struct download download = {.offsite = &offsite, .name = name, .only = only};
    json_t *snapshots = NULL;
    int rc = offsite_open(&offsite, context, err);

    if (rc == ERR_NONE)
        rc = offsite_lock(&offsite, err);
    if (rc == ERR_NONE)
        rc = restic_snapshots(&offsite, &snapshots, err);
    download.snapshot = snapshot_find(snapshots, id, NULL, name);
    if (rc == ERR_NONE && download.snapshot.json == NULL)
        rc = err_set(err, ERR_NOTFOUND, "no off-site snapshot %s has the data of %s", id, name);
    if (rc == ERR_NONE)
        rc = download_unpack_whole(&download, folder, err);
    json_decref(download.damaged);
    json_decref(snapshots);
    offsite_close(&offsite);
    return rc;
}

int offsite_fetch_revision(const struct context *context, const json_t *snapshot, const char *app,
                           char commit[COMMIT_TEXT], struct err *err)
{
    struct offsite offsite;
    struct recovery recovery = {.offsite = &offsite};
    const struct answer_snapshot read = answer_read_snapshot(snapshot);
    int rc = offsite_open(&offsite, context, err);

    if (rc == ERR_NONE)
        rc = keys_start(err);
    if (rc == ERR_NONE)
        rc = offsite_lock(&offsite, err);
    if (rc == ERR_NONE)
        rc = os_path_format(recovery.card, err, "%s/staged", offsite.folder);
    if (rc == ERR_NONE)
        rc = recovery_read_revision(&recovery, &read, app, commit, err);
    offsite_close(&offsite);
    return rc;
}
