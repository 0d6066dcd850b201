/* The agents' answers as structs, so that a mistyped name cannot read as "absent". Pure.
 *
 * A struct borrows from its JSON, which may be NULL. A text that is missing is "". A function
 * answer_next_X replaces a struct that begins as {0} by the next one; false: there is none. */
#ifndef COVEY_AGENTCTL_DATA_ANSWERS_H
#define COVEY_AGENTCTL_DATA_ANSWERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/wire/debian.h"

/* ---- GET /v1/status; the workloads also of GET /v1/apps, and the pairs of GET /v1/data ---- */

struct answer_self {
    const char *name, *id, *state_dir, *run_dir;
    bool is_replaced;
};

struct answer_workload {
    const json_t *json; /* NULL: there is none */
    size_t next;
    const char *name, *app;
    const char *database; /* the server that it is linked to */
    bool is_service;      /* it is no CronWorkload */
    bool has_ready;
    bool is_down; /* it should run, and has no ready replica */
};

struct answer_instance {
    const json_t *json; /* likewise */
    size_t next;
    const char *name, *node, *state, *reason;
    int64_t restarts;
    bool is_node_alive, has_process;
    bool is_ready, has_completed, backs_off, has_failed;
};

enum answer_pair_state {
    ANSWER_PAIR_OTHER,
    ANSWER_PAIR_PAIRED,
    ANSWER_PAIR_ALONE,
    ANSWER_PAIR_COPYING,
    ANSWER_PAIR_STARTING,
    ANSWER_PAIR_WAITING,
    ANSWER_PAIR_SPLIT,
};

struct answer_pair {
    json_t *json; /* likewise */
    size_t next;
    enum answer_pair_state state;
    const char *name, *state_name, *primary, *standby, *address, *message;
    int64_t term;
    bool is_serving;
};

enum answer_offsite { /* whether the off-site backup has a folder */
                      ANSWER_OFFSITE_OTHER,
                      ANSWER_OFFSITE_NONE,
                      ANSWER_OFFSITE_INCLUDED,
                      ANSWER_OFFSITE_ELSEWHERE, /* the Pi that makes it lacks the disk */
                      ANSWER_OFFSITE_FAILING,
};

struct answer_folder {
    size_t next;
    const char *instance, *node, *disk;
    enum answer_offsite offsite;
    bool may_be_replaced; /* by newer data on a Pi that is absent */
};

struct answer_host_folder { /* of a workload's spec.folders */
    size_t next;
    const char *path;
    enum answer_offsite offsite;
    bool is_writable;
};

struct answer_disk {
    const json_t *json; /* NULL: there is none */
    size_t next;
    const char *name, *node, *state, *type, *path;
    const json_t *workloads; /* the names of those whose data or copies it has */
    uint64_t size, free;     /* bytes; known if it is readable */
    bool is_ready, is_readable, is_mounting;
    bool can_hold_data, cannot_hold_data; /* neither: its file system is not known */
};

struct answer_candidate { /* an app's newest revision, unless that has passed or is untried */
    const char *state, *cause;
};

struct answer_self answer_read_self(const json_t *status);
struct answer_workload answer_read_workload(const json_t *workload);
bool answer_next_workload(const json_t *status, struct answer_workload *workload);
struct answer_workload answer_find_workload(const json_t *status, const char *name);
bool answer_next_instance(const struct answer_workload *workload, struct answer_instance *instance);
/* With @node, only one on that node counts, and it must be alive. */
struct answer_instance answer_find_instance(const json_t *status, const char *name,
                                            const char *node);
bool answer_next_pair(const json_t *status, struct answer_pair *pair);
struct answer_pair answer_find_pair(const json_t *status, const char *name);
bool answer_next_folder(const json_t *status, struct answer_folder *folder);
struct answer_folder answer_find_folder(const json_t *status, const char *instance);
bool answer_next_host_folder(const struct answer_workload *workload,
                             struct answer_host_folder *folder);
struct answer_disk answer_read_disk(const json_t *disk);
bool answer_next_disk(const json_t *status, struct answer_disk *disk);
struct answer_disk answer_find_disk(const json_t *status, const char *name);
struct answer_candidate answer_find_candidate(const json_t *status, const char *app);
const char *answer_find_trouble(const json_t *status, const char *subject); /* its text, or NULL */

/* Whether another member runs a commit, and this one none yet. */
bool answer_lacks_first_commit(const json_t *status);
/* Whether the card of @node has a problem other than being full. */
bool answer_has_disk_failure(const json_t *status, const char *node);

/* ---- GET /v1/objects?kind=Workload ---- */

struct answer_object {
    size_t next;
    const char *name;
    bool is_off;
    const json_t *files; /* their paths; NULL: the agent does not say */
};

bool answer_next_object(const json_t *objects, struct answer_object *object);

/* ---- GET /v1/members or the nodes of the status, and the .data_format of a listing's item ---- */

struct answer_member {
    const json_t *json; /* NULL: there is none */
    size_t next;
    const char *name, *version;
    struct debian system;
    bool is_self, is_alive, is_witness;
};

struct answer_format {
    struct debian system; /* that has written the folder */
    bool converts;
};

bool answer_next_member(const json_t *members, struct answer_member *member);
struct answer_member answer_find_member(const json_t *members, const char *name);
struct answer_format answer_read_format(const json_t *data_format);

/* ---- a DataOperation ---- */

struct answer_operation {
    const char *id, *name, *node, *step, *doing;
    const char *error; /* "": it has not failed */
    int code;
    int64_t bytes, total;
    json_t *copy; /* the entry that it has made, or NULL */
    const char *copy_id;
    bool is_restore, is_done, is_offered, keeps_copy;
    bool is_undone; /* because its program does not start */
    const char *undo_node, *undo_cause;
};

struct answer_operation answer_read_operation(const json_t *operation);

/* ---- POST /v1/points (proto/wire/points.h) ---- */

struct answer_reply { /* of one node */
    size_t next;
    const char *node, *problem;
    json_t *answer; /* NULL: it has given none, because of .problem */
    int refusal;    /* an enum err_code */
    const char *error;
};

struct answer_state { /* of an app on one node */
    void *next;
    const char *node; /* NULL: that node has not answered */
    const char *job, *hold, *digest, *last_error;
    bool has_stopped, takes_folders;
};

struct answer_job {
    const char *id, *output, *error;
    int code;
    bool is_done;
    json_t *result; /* may be NULL */
};

struct answer_result { /* of a job */
    const char *point; /* that it has stored */
    const char *commit;
    json_t *operation;   /* that it waits for, or that has replaced a folder; or NULL */
    int64_t oldest_part; /* Unix seconds; INT64_MAX: it has restored none */
};

bool answer_next_reply(const json_t *document, struct answer_reply *reply);
/* @states has the answer of each node, by its name. */
bool answer_next_state(json_t *states, struct answer_state *state);
struct answer_state answer_find_state(const json_t *states, const char *node);
struct answer_job answer_read_job(const json_t *states, const char *node);
struct answer_result answer_read_result(const json_t *result);

/* ---- off-site snapshots (offsite/history.h), and their index (offsite/index.h) ---- */

struct answer_snapshot {
    const json_t *json; /* NULL: there is none */
    size_t next;
    const char *id, *cluster;
    const char *utc;     /* its time. Those of one list compare as text */
    int64_t time;        /* Unix seconds */
    const json_t *names; /* of its data; an array, except in the index */
};

struct answer_index {
    const char *node; /* that makes the snapshots */
    const json_t *snapshots;
};

struct answer_index answer_read_index(const json_t *index);
struct answer_snapshot answer_read_snapshot(const json_t *snapshot);
bool answer_next_snapshot(const json_t *snapshots, struct answer_snapshot *snapshot);
/* When the data of the instance @name in @snapshot was saved; 0: it has none. */
int64_t answer_find_saved_time(const json_t *snapshot, const char *name);

/* ---- others ---- */

struct answer_repository { /* GET /v1/repository */
    const char *path, *branch;
    bool needs_signatures;
};

struct answer_key { /* GET /v1/secrets/keys */
    size_t next;
    const char *node, *key;
};

struct answer_repository answer_read_repository(const json_t *repository);
bool answer_next_key(const json_t *keys, struct answer_key *key);
const char *answer_find_file(const json_t *files, const char *path); /* of GET /v1/files; or NULL */
const char *answer_read_node(const json_t *answer); /* that has performed a request */
int64_t answer_read_time(const json_t *json);       /* such as an export's; 0: it has none */

/* For an object whose keys are data, such as paths. The text of a key that it lacks is "". */
bool map_has(const json_t *map, const char *key);
const char *map_get_text(const json_t *map, const char *key);

/* The index of @member in @names, whose first one stands for what this version does not know. */
unsigned answer_read_choice(const json_t *json, const char *member, const char *const *names);

#endif
