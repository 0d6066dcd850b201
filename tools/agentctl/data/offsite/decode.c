#include "tools/agentctl/data/offsite/decode.h"

#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/agentctl.h"

#define EXACT_MAX 0x1p53 /* of the integers that a double can hold */

/* ---- the agent ---- */

struct offsite_settings offsite_decode_settings(json_t *settings)
{
    return (struct offsite_settings){.json = settings,
                                     .repository = member_string(settings, "repository"),
                                     .state_dir = member_string(settings, "stateDir"),
                                     .cluster = member_string(settings, "cluster"),
                                     .digest = member_string(settings, "digest"),
                                     .problem = member_string(settings, "problem"),
                                     .node = member_string(settings, "node"),
                                     .maker = member_string(settings, "madeBy"),
                                     .key_holder = member_string(settings, "keyHolder"),
                                     .secret = json_object_get(settings, "secret"),
                                     .max_rate = member_integer(settings, "maxRate"),
                                     .makes_backups = member_true(settings, "makesBackups")};
}

struct offsite_request offsite_decode_request(const json_t *request)
{
    static const char *const verbs[] = {
        "", "add", "recover", "resume", "restore", OFFSITE_RESTORE_DATA, "command", NULL};

    return (struct offsite_request){.verb = answer_read_choice(request, "verb", verbs),
                                    .repository = member_string(request, "repository"),
                                    .secret = json_object_get(request, "secret"),
                                    .snapshot =
                                        json_string_value(json_object_get(request, "snapshot")),
                                    .node = json_string_value(json_object_get(request, "node")),
                                    .words = json_object_get(request, "words"),
                                    .plan = json_object_get(request, "plan"),
                                    .form = member_integer(request, "form"),
                                    .is_dry = member_true(request, "dryRun"),
                                    .is_quiet = member_true(request, "quiet")};
}

struct offsite_progress offsite_decode_progress(const json_t *progress)
{
    return (struct offsite_progress){
        member_string(progress, "id"),       member_string(progress, "output"),
        member_string(progress, "messages"), (int)member_integer(progress, "status"),
        member_true(progress, "accepted"),   member_true(progress, "running")};
}

bool offsite_decode_is_stored(const json_t *claim)
{
    return member_true(claim, "stored");
}

const char *offsite_decode_commit(const json_t *moved)
{
    return member_string(moved, "commit");
}

/* ---- files ---- */

struct export_description offsite_decode_description(const json_t *description)
{
    return (struct export_description){
        member_string(description, "time"), answer_read_time(description),
        member_true(description, "dump"), member_true(description, "mungedLinks")};
}

bool offsite_next_version(const json_t *versions, struct file_version *version)
{
    const json_t *json = json_array_get(versions, version->next);

    *version = (struct file_version){.next = version->next + 1,
                                     .id = member_string(json, "id"),
                                     .place = member_string(json, "place"),
                                     .utc = member_string(json, "time"),
                                     .type = member_string(json, "type"),
                                     .modified = member_string(json, "modified"),
                                     .bytes = (uint64_t)member_integer(json, "bytes"),
                                     .is_file = member_is(json, "type", "file"),
                                     .is_damaged = member_true(json, "damaged"),
                                     .is_set_aside = member_true(json, "setAside")};
    return json != NULL;
}

/* ---- restic ---- */

/* restic_read_objects reads each number as a double, because an inode may not fit in 63 bits. */
static uint64_t read_number(const json_t *object, const char *name)
{
    double number = json_number_value(json_object_get(object, name));

    return number > 0 && number <= EXACT_MAX ? (uint64_t)number : 0;
}

struct restic_snapshot restic_decode_snapshot(const json_t *snapshot)
{
    return (struct restic_snapshot){
        member_string(snapshot, "short_id"), member_string(snapshot, "hostname"),
        member_time(snapshot, "time"), json_object_get(snapshot, "tags")};
}

struct restic_lock restic_decode_lock(const json_t *lock)
{
    return (struct restic_lock){member_string(lock, "hostname"), member_integer(lock, "pid"),
                                member_time(lock, "time"), member_true(lock, "exclusive")};
}

struct restic_found restic_decode_found(const json_t *found)
{
    return (struct restic_found){member_string(found, "snapshot"), member_string(found, "id"),
                                 member_string(found, "path"), json_object_get(found, "matches"),
                                 member_is(found, "object_type", "blob")};
}

struct restic_entry restic_decode_entry(const json_t *entry)
{
    return (struct restic_entry){.path = member_string(entry, "path"),
                                 .type = member_string(entry, "type"),
                                 .size = read_number(entry, "size"),
                                 .modified_us = member_time(entry, "mtime"),
                                 .uid = (uint32_t)read_number(entry, "uid"),
                                 .gid = (uint32_t)read_number(entry, "gid"),
                                 .permissions = (uint32_t)(read_number(entry, "mode") & 0777),
                                 .is_file = member_is(entry, "type", "file"),
                                 .is_directory = member_is(entry, "type", "dir")};
}

bool restic_next_match(const struct restic_found *found, struct restic_entry *match)
{
    size_t at = match->next;

    *match = restic_decode_entry(json_array_get(found->matches, at));
    match->next = at + 1;
    return at < json_array_size(found->matches);
}

/* ---- the plan of a recovery ---- */

struct recovery_plan recovery_decode_plan(const json_t *plan)
{
    return (struct recovery_plan){.snapshot = member_string(plan, "snapshot"),
                                  .cluster = member_string(plan, "cluster"),
                                  .base = member_string(plan, "base"),
                                  .tree = member_string(plan, "tree"),
                                  .history = member_string(plan, "history"),
                                  .apps = json_object_get(plan, "apps"),
                                  .folders = json_object_get(plan, "folders"),
                                  .host_folders = json_object_get(plan, "hostFolders"),
                                  .retries = member_true(plan, "retries")};
}

bool recovery_next_folder(const json_t *folders, struct recovery_folder *folder)
{
    json_t *json = json_array_get(folders, folder->next);

    *folder = (struct recovery_folder){.json = json,
                                       .next = folder->next + 1,
                                       .name = member_string(json, "name"),
                                       .node = member_string(json, "node"),
                                       .node_id = member_string(json, "nodeId"),
                                       .app = member_string(json, "app"),
                                       .snapshot = member_string(json, "snapshot"),
                                       .new_node = member_string(json, "newNode"),
                                       .is_dump = member_true(json, "dump"),
                                       .copy = json_object_get(json, "copy"),
                                       .utc = member_string(json, "time"),
                                       .is_empty = member_true(json, "empty"),
                                       .is_damaged = member_true(json, "damaged")};
    return json != NULL;
}
