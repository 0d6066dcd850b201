/* What the off-site commands read from the agent, from restic and from their own files, as structs.
 * Pure. They follow the rules of tools/agentctl/data/answers.h. */
#ifndef COVEY_AGENTCTL_OFFSITE_DECODE_H
#define COVEY_AGENTCTL_OFFSITE_DECODE_H

#include "tools/agentctl/data/answers.h"

#define OFFSITE_RESTORE_DATA "restore-data" /* the verb of a request */

/* ---- the agent ---- */

struct offsite_settings { /* GET /v1/offsite */
    json_t *json;         /* NULL: the card is in no cluster */
    const char *repository, *state_dir, *cluster, *digest;
    const char *problem; /* of the last backup */
    const char *node;    /* this one */
    const char *maker;   /* of the backups */
    const char *key_holder;
    json_t *secret;
    int64_t max_rate; /* bytes a second */
    bool makes_backups;
};

enum offsite_verb {
    OFFSITE_VERB_OTHER,
    OFFSITE_VERB_ADD,
    OFFSITE_VERB_RECOVER,
    OFFSITE_VERB_RESUME,
    OFFSITE_VERB_RESTORE, /* of all folders; it is only stored */
    OFFSITE_VERB_RESTORE_DATA,
    OFFSITE_VERB_COMMAND,
};

struct offsite_request { /* of request.c, or the stored one. It begins with a sheet (sheet.h) */
    enum offsite_verb verb;
    const char *repository;
    json_t *secret;
    const char *snapshot, *node; /* NULL: none is named */
    const json_t *words;
    json_t *plan; /* of a recovery that has taken effect; or NULL */
    int64_t form;
    bool is_dry, is_quiet;
};

struct offsite_progress { /* of a request's job */
    const char *id;
    const char *output, *messages; /* their next parts, in Base64 */
    int status;
    bool is_accepted, is_running;
};

struct offsite_settings offsite_decode_settings(json_t *settings);
struct offsite_request offsite_decode_request(const json_t *request);
struct offsite_progress offsite_decode_progress(const json_t *progress);
bool offsite_decode_is_stored(const json_t *claim);     /* POST /v1/offsite/claims */
const char *offsite_decode_commit(const json_t *moved); /* as from branch_move */

/* ---- files ---- */

struct export_description { /* DATA_DESCRIPTION */
    const char *utc;
    int64_t time; /* the same in Unix seconds */
    bool is_dump, has_munged_links;
};

struct file_version { /* of one path, in a copy or a snapshot */
    size_t next;
    const char *id, *place, *utc;
    const char *type, *modified;
    uint64_t bytes;
    bool is_file, is_damaged, is_set_aside;
};

struct export_description offsite_decode_description(const json_t *description);
bool offsite_next_version(const json_t *versions, struct file_version *version);

/* ---- restic ---- */

struct restic_snapshot {
    const char *id, *host;
    int64_t time_us;
    const json_t *tags;
};

struct restic_lock {
    const char *host;
    int64_t pid, time_us;
    bool is_exclusive;
};

struct restic_found {      /* by restic find: a blob, or the matches of a pattern in one snapshot */
    const char *snapshot;  /* its whole id */
    const char *id, *path; /* of the blob */
    const json_t *matches;
    bool is_blob;
};

struct restic_entry { /* a line of restic ls, or one of those matches */
    size_t next;
    const char *path, *type;
    uint64_t size;
    int64_t modified_us;
    uint32_t uid, gid, permissions;
    bool is_file, is_directory;
};

struct restic_snapshot restic_decode_snapshot(const json_t *snapshot);
struct restic_lock restic_decode_lock(const json_t *lock);
struct restic_found restic_decode_found(const json_t *found);
struct restic_entry restic_decode_entry(const json_t *entry);
bool restic_next_match(const struct restic_found *found, struct restic_entry *match);

/* ---- the stored plan of a recovery (recovery/recovery.h) ---- */

struct recovery_plan {
    const char *snapshot, *cluster;
    const char *base;    /* the tree of this cluster's branch when the plan was made */
    const char *tree;    /* that replaces it */
    const char *history; /* the lost cluster's last commit; "" if its history is left out */
    json_t *apps;        /* the set of those that have workloads */
    json_t *folders;
    const json_t *host_folders; /* the set of the paths that are back */
    bool retries;               /* data has arrived since the apps were last tried */
};

struct recovery_folder {
    json_t *json;
    size_t next;
    const char *name, *node, *node_id; /* of its lost claim */
    const char *app, *snapshot, *new_node;
    bool is_dump;
    /* The result of fetching it. */
    json_t *copy; /* an entry of the listing; NULL: it is not fetched */
    const char *utc;
    bool is_empty, is_damaged;
};

struct recovery_plan recovery_decode_plan(const json_t *plan);
bool recovery_next_folder(const json_t *folders, struct recovery_folder *folder);

#endif
