#include "tools/agentctl/data/answers.h"

#include <string.h>

#include "proto/base/advice.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/app_revisions.h"

unsigned answer_read_choice(const json_t *json, const char *member, const char *const *names)
{
    for (unsigned i = 0; names[i] != NULL; i++)
        if (member_is(json, member, names[i]))
            return i;
    return 0;
}

bool map_has(const json_t *map, const char *key)
{
    return json_object_get(map, key) != NULL;
}

const char *map_get_text(const json_t *map, const char *key)
{
    return member_string(map, key);
}

static int64_t read_seconds(const json_t *json, const char *member)
{
    return member_time(json, member) / RFC3339_SECOND;
}

/* A code that only a newer agent knows is an error all the same. */
static int read_code(const json_t *json)
{
    long long code = member_integer(json, "code");

    return code >= ERR_NONE && code < ERR_CODES ? (int)code : ERR_IO;
}

/* ---- the status ---- */

struct answer_self answer_read_self(const json_t *status)
{
    const json_t *self = json_object_get(status, "self");
    const json_t *machine = json_object_get(status, "machine");

    return (struct answer_self){member_string(self, "name"), member_string(self, "id"),
                                member_string(machine, "stateDir"),
                                member_string(machine, "runDir"), member_true(self, "replaced")};
}

struct answer_workload answer_read_workload(const json_t *workload)
{
    bool should_run =
        member_is(workload, "schedule", "") && member_integer(workload, "desired") > 0;
    bool has_ready = member_integer(workload, "ready") > 0;

    return (struct answer_workload){.json = workload,
                                    .name = member_string(workload, "name"),
                                    .app = member_string(workload, "app"),
                                    .database = member_string(workload, "database"),
                                    .is_service = member_is(workload, "kind", "Workload"),
                                    .has_ready = has_ready,
                                    .is_down = should_run && !has_ready};
}

bool answer_next_workload(const json_t *status, struct answer_workload *workload)
{
    const json_t *list = json_object_get(status, "apps");
    size_t at = workload->next;

    *workload = answer_read_workload(
        json_array_get(list != NULL ? list : json_object_get(status, "items"), at));
    workload->next = at + 1;
    return workload->json != NULL;
}

struct answer_workload answer_find_workload(const json_t *status, const char *name)
{
    struct answer_workload workload = {0};

    while (answer_next_workload(status, &workload) && strcmp(workload.name, name) != 0)
        continue;
    return workload;
}

bool answer_next_instance(const struct answer_workload *workload, struct answer_instance *instance)
{
    const json_t *json =
        json_array_get(json_object_get(workload->json, "instances"), instance->next);

    *instance = (struct answer_instance){.json = json,
                                         .next = instance->next + 1,
                                         .name = member_string(json, "name"),
                                         .node = member_string(json, "node"),
                                         .state = member_string(json, "state"),
                                         .reason = member_string(json, "reason"),
                                         .restarts = member_integer(json, "restarts"),
                                         .is_node_alive = member_true(json, "nodeAlive"),
                                         .has_process = member_integer(json, "pid") != 0,
                                         .is_ready = member_is(json, "state", "ready"),
                                         .has_completed = member_is(json, "state", "completed"),
                                         .backs_off = member_is(json, "state", "backoff"),
                                         .has_failed = member_is(json, "state", "failed")};
    return json != NULL;
}

struct answer_instance answer_find_instance(const json_t *status, const char *name,
                                            const char *node)
{
    struct answer_instance found = {.name = "", .node = "", .state = "", .reason = ""};

    for (struct answer_workload workload = {0}; answer_next_workload(status, &workload);)
        for (struct answer_instance i = {0}; answer_next_instance(&workload, &i);)
            if (strcmp(i.name, name) == 0 &&
                (node == NULL || (strcmp(i.node, node) == 0 && i.is_node_alive)))
                return i;
    return found;
}

bool answer_next_pair(const json_t *status, struct answer_pair *pair)
{
    static const char *const states[] = {"",         "paired",  "alone", "copying",
                                         "starting", "waiting", "split", NULL};
    json_t *json = json_array_get(json_object_get(status, "pairs"), pair->next);

    *pair = (struct answer_pair){.json = json,
                                 .next = pair->next + 1,
                                 .state = answer_read_choice(json, "state", states),
                                 .name = member_string(json, "name"),
                                 .state_name = member_string(json, "state"),
                                 .primary = member_string(json, "primary"),
                                 .standby = member_string(json, "standby"),
                                 .address = member_string(json, "address"),
                                 .message = member_string(json, "message"),
                                 .term = member_integer(json, "term"),
                                 .is_serving = member_true(json, "serving")};
    return json != NULL;
}

struct answer_pair answer_find_pair(const json_t *status, const char *name)
{
    struct answer_pair pair = {0};

    while (answer_next_pair(status, &pair) && strcmp(pair.name, name) != 0)
        continue;
    return pair;
}

static enum answer_offsite read_offsite(const json_t *folder)
{
    static const char *const states[] = {"", "none", "included", "elsewhere", "failing", NULL};

    return answer_read_choice(folder, "offsite", states);
}

bool answer_next_folder(const json_t *status, struct answer_folder *folder)
{
    const json_t *json = json_array_get(json_object_get(status, "data"), folder->next);

    *folder = (struct answer_folder){folder->next + 1,
                                     member_string(json, "instance"),
                                     member_string(json, "node"),
                                     member_string(json, "disk"),
                                     read_offsite(json),
                                     member_true(json, "mayBeReplaced")};
    return json != NULL;
}

struct answer_folder answer_find_folder(const json_t *status, const char *instance)
{
    struct answer_folder folder = {0};

    while (answer_next_folder(status, &folder) && strcmp(folder.instance, instance) != 0)
        continue;
    return folder;
}

bool answer_next_host_folder(const struct answer_workload *workload,
                             struct answer_host_folder *folder)
{
    const json_t *json = json_array_get(json_object_get(workload->json, "folders"), folder->next);

    *folder = (struct answer_host_folder){folder->next + 1, member_string(json, "path"),
                                          read_offsite(json), member_true(json, "writable")};
    return json != NULL;
}

struct answer_disk answer_read_disk(const json_t *disk)
{
    bool is_ready = member_is(disk, "state", "ready");

    return (struct answer_disk){.json = disk,
                                .name = member_string(disk, "name"),
                                .node = member_string(disk, "node"),
                                .state = member_string(disk, "state"),
                                .type = member_string(disk, "type"),
                                .path = member_string(disk, "path"),
                                .workloads = json_object_get(disk, "workloads"),
                                .size = (uint64_t)member_integer(disk, "sizeMiB") << 20,
                                .free = (uint64_t)member_integer(disk, "freeMiB") << 20,
                                .is_ready = is_ready,
                                .is_readable = is_ready || member_is(disk, "state", "read-only"),
                                .is_mounting = member_is(disk, "state", "mounting"),
                                .can_hold_data = member_true(disk, "canHoldData"),
                                .cannot_hold_data =
                                    json_is_false(json_object_get(disk, "canHoldData"))};
}

bool answer_next_disk(const json_t *status, struct answer_disk *disk)
{
    size_t at = disk->next;

    *disk = answer_read_disk(json_array_get(json_object_get(status, "disks"), at));
    disk->next = at + 1;
    return disk->json != NULL;
}

struct answer_disk answer_find_disk(const json_t *status, const char *name)
{
    return answer_read_disk(member_find(json_object_get(status, "disks"), "name", name));
}

struct answer_candidate answer_find_candidate(const json_t *status, const char *app)
{
    const json_t *json = json_object_get(app_revisions_find(status, app), "candidate");

    return (struct answer_candidate){
        member_is(json, "state", "untried") ? "" : member_string(json, "state"),
        member_string(json, "cause")};
}

const char *answer_find_trouble(const json_t *status, const char *subject)
{
    const json_t *trouble = member_find(json_object_get(status, "troubles"), "subject", subject);

    return trouble != NULL ? member_string(trouble, "what") : NULL;
}

bool answer_lacks_first_commit(const json_t *status)
{
    bool has_own = false, has_any = false;
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        bool has_commit = member_string(json_object_get(node, "commit"), "commit")[0] != '\0';

        if (member_true(node, "self"))
            has_own = has_commit || member_is(node, "role", "witness");
        has_any = has_any || has_commit;
    }
    return has_any && !has_own;
}

bool answer_has_disk_failure(const json_t *status, const char *node)
{
    const json_t *trouble;
    size_t i;

    json_array_foreach(json_object_get(status, "troubles"), i, trouble)
    {
        if (member_is(trouble, "node", node) && member_is(trouble, "subject", "disk"))
            return !member_is(trouble, "code", problem_code_name(PROBLEM_DISK_FULL));
    }
    return false;
}

/* ---- objects ---- */

bool answer_next_object(const json_t *objects, struct answer_object *object)
{
    const json_t *json = json_array_get(json_object_get(objects, "items"), object->next);

    *object = (struct answer_object){.next = object->next + 1,
                                     .name = member_string(json, "name"),
                                     .is_off = member_integer(json, "replicas") == 0,
                                     .files = json_object_get(json, "files")};
    return json != NULL;
}

/* ---- members ---- */

static struct debian read_system(const json_t *owner)
{
    const json_t *system = json_object_get(owner, "debian");

    return (struct debian){(uint16_t)member_integer(system, "release"),
                           (uint16_t)member_integer(system, "bits")};
}

bool answer_next_member(const json_t *members, struct answer_member *member)
{
    const json_t *list = json_object_get(members, "items");
    const json_t *json =
        json_array_get(list != NULL ? list : json_object_get(members, "nodes"), member->next);

    *member = (struct answer_member){.json = json,
                                     .next = member->next + 1,
                                     .name = member_string(json, "name"),
                                     .version = member_string(json, "version"),
                                     .system = read_system(json),
                                     .is_self = member_true(json, "self"),
                                     .is_alive = member_is(json, "state", "alive"),
                                     .is_witness = member_is(json, "role", "witness")};
    return json != NULL;
}

struct answer_member answer_find_member(const json_t *members, const char *name)
{
    struct answer_member member = {0};

    while (answer_next_member(members, &member) && !text_equals(name, member.name))
        continue;
    return member;
}

struct answer_format answer_read_format(const json_t *data_format)
{
    return (struct answer_format){read_system(data_format), member_true(data_format, "converts")};
}

/* ---- operations and jobs ---- */

struct answer_operation answer_read_operation(const json_t *operation)
{
    const json_t *undo = json_object_get(operation, "undo");
    json_t *copy = json_object_get(operation, "copy");

    return (struct answer_operation){
        .id = member_string(operation, "id"),
        .name = member_string(operation, "name"),
        .node = member_string(operation, "node"),
        .step = member_string(operation, "step"),
        .doing = member_string(operation, "doing"),
        .error = member_string(operation, "error"),
        .code = read_code(operation),
        .bytes = member_integer(operation, "bytes"),
        .total = member_integer(operation, "totalBytes"),
        .copy = copy,
        .copy_id = member_string(copy, "id"),
        .is_restore = text_starts_with(member_string(operation, "type"), "restore"),
        .is_done = member_is(operation, "step", "done"),
        .is_offered = member_is(operation, "step", "offer"),
        .keeps_copy = member_true(operation, "keepsCopy"),
        .is_undone = undo != NULL,
        .undo_node = member_string(undo, "node"),
        .undo_cause = member_string(undo, "cause")};
}

/* The state of a job that has failed has a code too, but also its id. */
bool answer_next_reply(const json_t *document, struct answer_reply *reply)
{
    const json_t *json = json_array_get(json_object_get(document, "items"), reply->next);
    json_t *answer = json_object_get(json, "answer");

    *reply = (struct answer_reply){
        .next = reply->next + 1,
        .node = member_string(json, "node"),
        .problem = member_string(json, "problem"),
        .answer = answer,
        .refusal = json_object_get(answer, "id") == NULL ? read_code(answer) : ERR_NONE,
        .error = member_string(answer, "error")};
    return json != NULL;
}

struct answer_state answer_find_state(const json_t *states, const char *node)
{
    const json_t *json = json_object_get(states, node);

    return (struct answer_state){.node = json != NULL ? node : NULL,
                                 .job = member_string(json, "job"),
                                 .hold = member_string(json, "hold"),
                                 .digest = member_string(json, "digest"),
                                 .last_error = member_string(json, "lastError"),
                                 .has_stopped = member_true(json, "stopped"),
                                 .takes_folders = member_true(json, "takesFolders")};
}

bool answer_next_state(json_t *states, struct answer_state *state)
{
    void *at = state->node == NULL ? json_object_iter(states) : state->next;

    if (at == NULL)
        return false;
    *state = answer_find_state(states, json_object_iter_key(at));
    state->next = json_object_iter_next(states, at);
    return true;
}

struct answer_job answer_read_job(const json_t *states, const char *node)
{
    const json_t *json = json_object_get(states, node);

    return (struct answer_job){member_string(json, "id"),    member_string(json, "output"),
                               member_string(json, "error"), read_code(json),
                               member_true(json, "done"),    json_object_get(json, "result")};
}

struct answer_result answer_read_result(const json_t *result)
{
    struct answer_result read = {member_string(result, "id"), member_string(result, "commit"),
                                 json_object_get(result, "operation"), INT64_MAX};
    json_t *parts = json_object_get(result, "parts"), *time;
    const char *name;

    json_object_foreach(parts, name, time)
    {
        if (read_seconds(parts, name) < read.oldest_part)
            read.oldest_part = read_seconds(parts, name);
    }
    return read;
}

/* ---- snapshots ---- */

struct answer_index answer_read_index(const json_t *index)
{
    return (struct answer_index){member_string(index, "node"), json_object_get(index, "items")};
}

struct answer_snapshot answer_read_snapshot(const json_t *snapshot)
{
    return (struct answer_snapshot){.json = snapshot,
                                    .id = member_string(snapshot, "id"),
                                    .cluster = member_string(snapshot, "cluster"),
                                    .utc = member_string(snapshot, "time"),
                                    .time = read_seconds(snapshot, "time"),
                                    .names = json_object_get(snapshot, "data")};
}

bool answer_next_snapshot(const json_t *snapshots, struct answer_snapshot *snapshot)
{
    size_t at = snapshot->next;

    *snapshot = answer_read_snapshot(json_array_get(snapshots, at));
    snapshot->next = at + 1;
    return snapshot->json != NULL;
}

int64_t answer_find_saved_time(const json_t *snapshot, const char *name)
{
    return read_seconds(json_object_get(snapshot, "data"), name);
}

/* ---- others ---- */

struct answer_repository answer_read_repository(const json_t *repository)
{
    return (struct answer_repository){member_string(repository, "path"),
                                      member_string(repository, "branch"),
                                      member_true(repository, "mustBeSigned")};
}

bool answer_next_key(const json_t *keys, struct answer_key *key)
{
    const json_t *json = json_array_get(json_object_get(keys, "items"), key->next);

    *key =
        (struct answer_key){key->next + 1, member_string(json, "node"), member_string(json, "key")};
    return json != NULL;
}

const char *answer_find_file(const json_t *files, const char *path)
{
    return json_string_value(json_object_get(json_object_get(files, "files"), path));
}

const char *answer_read_node(const json_t *answer)
{
    return member_string(answer, "node");
}

int64_t answer_read_time(const json_t *json)
{
    return read_seconds(json, "time");
}
