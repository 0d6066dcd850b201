/* The list of all data folders and their copies: GET /v1/data, for agentctl and the status page.
 * listing.c makes it, and listing_json.c reads and writes its JSON. Pure.
 *
 * The structs borrow their texts from their .json, which also keeps the members that only a newer
 * node knows. A text that is missing is "", unless its comment says NULL. Times are RFC 3339. */
#ifndef COVEY_DATA_LISTING_H
#define COVEY_DATA_LISTING_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* The first value of each enum also stands for names that this version does not know. */
enum listing_kind {
    LISTING_OTHER, /* like a volume: a folder in use that belongs to no workload */
    LISTING_VOLUME,
    LISTING_WORKLOAD, /* only of items, like the next */
    LISTING_CRON_WORKLOAD,
    LISTING_FOLDER, /* only of entries, like the rest. It is in STATE/instances */
    LISTING_ASIDE,
    LISTING_FILES, /* a copy, like the next */
    LISTING_DUMP,
};
enum listing_state {
    LISTING_UNKNOWN,
    LISTING_IN_USE,
    LISTING_WAITING,
    LISTING_UNUSED,
    LISTING_ORPHANED,
};
enum listing_data { LISTING_NO_OWNER, LISTING_UNSET, LISTING_KEEP, LISTING_SCRATCH };
enum listing_backup {
    LISTING_BACKUP_OTHER,
    LISTING_BACKUP_NONE,
    LISTING_BACKUP_FILES,
    LISTING_BACKUP_STOP,
    LISTING_BACKUP_DUMP,
};

extern const char *const listing_kind_names[], *const listing_state_names[],
                                                   *const listing_data_names[];

struct listing_size {
    int64_t bytes;
    bool known;
    bool partial; /* it has more bytes */
};

/* A folder or a copy on one node's disk, as that node reports it (os_inventory.h). */
struct listing_entry {
    json_t *json;
    const struct listing_entry *next; /* the next older one */
    enum listing_kind kind;
    const char *kind_name;
    const char *name, *id, *node, *path, *time;
    int64_t time_us;     /* since 1970; 0: it has no time */
    const char *written; /* of a folder that was set aside at .time: its last change */
    const char *folder;  /* the identity of the folder, or of the one that was copied */
    const char *from;    /* of a copy: the node that had the folder */
    const char *label;   /* of a copy: docs/design/restore-points.md */
    const char *release; /* that had run on the folder; only in the list of an app's points */
    struct listing_size size;
    bool damaged;
    bool empty, emptied; /* it has no files; it had some */
    bool needed;         /* it must not be deleted */
    const char *problem; /* of a copy whose test restore has failed */
    struct {
        const char *time, *copy, *problem;
        bool is_partial;      /* the rest restores, so the copy is not passed over */
    } verification;           /* the node's last test restore, on its newest copy of the folder */
    bool awaits_verification; /* a dump that has asked for one at once */
    json_t *unloaded;         /* of a server's folder: the apps whose dumps did not load, or NULL */
    json_t *file; /* {"type", "bytes", "modified"} of the file that was asked for, or NULL */
};

#define LISTING_CURRENT "current"      /* names a current copy in a command */
#define LISTING_FOLDER_ON "folder-on-" /* and a node's name: the id of its folder */
#define LISTING_BEHIND_TEXT 32

struct listing_current { /* the current copy of a folder, as struct status_current describes it */
    bool is_wanted;
    const char *node; /* NULL: no node that answers has one */
    int64_t time, behind_s;
    bool is_newest_data, is_restored, stays;
};

/* All that is known of one instance, or of one name of k3s. */
struct listing_item {
    json_t *json;
    enum listing_kind kind;
    enum listing_state state;
    enum listing_data data;
    enum listing_backup backup;
    const char *kind_name;
    const char *name, *workload;
    const char *node; /* of its claim, or else where it runs */
    const char *folder;
    const char *reason; /* why it does not run; the note replaces it */
    const char *note;   /* what to do */
    struct listing_size size, standby_size;
    struct listing_claim {
        bool exists, renamed;
        bool unpinned; /* the manifest would let it run on another node */
        const char *node_id;
        int64_t epoch;
    } claim;
    struct listing_current current;
    json_t *nodes; /* the names of those where it may run now, or NULL */
    bool off, empty, before_update, backup_overdue, backup_suspended;
    /* Unix seconds, or 0: the newest copy when the last version that has not passed first ran on
     * the folder, and the same for the first such version since one has passed. */
    int64_t copy_before, first_copy_before;
    bool offsite; /* the cluster has off-site backups */
    bool needed;  /* its folders must not be deleted */

    /* Each of these may be NULL. */
    const char *awaited_by;        /* a renamed instance */
    const char *dumps_of;          /* the instance that this job backs up */
    const char *files_on;          /* the node that last had files of an instance without a claim */
    const char *found_on;          /* the node to which its folder has come with a disk */
    const char *standby;           /* of a pair: the node, or "" */
    const char *unreadable_secret; /* one of its secrets that a present node cannot open */
    const char *dump_node;         /* where backup.exec runs */
    const char *last_backup, *last_verified, *verification_problem;
    json_t *unloaded;    /* as in the entry of its folder */
    json_t *data_format; /* {"debian", "converts"} of a workload with spec.dataFormat */
    json_t *operation;   /* the DataOperation that is running on it */
    const struct listing_entry *copies; /* newest first */
    const struct listing_entry *others; /* likewise: the folders that are not in use */

    size_t copy_count;
    const char *operation_type, *operation_node;
};

struct listing {
    json_t *json;
    struct listing_item *items; /* sorted by name */
    size_t count;
    const json_t *nodes;                  /* the names of those that have answered */
    const struct listing_entry *problems; /* the others, with only .node and .problem; or NULL */
};

/* ---- listing_json.c ---- */

const char *listing_text(const json_t *json, const char *name); /* the member, or "" */
bool listing_has_name(const json_t *names, const char *name);   /* @name may be NULL */

/* Reads the list @json, which may be NULL, and keeps a reference to it. False: there is no memory,
 * and @list is empty. */
bool listing_read(json_t *json, struct listing *list);
void listing_free(struct listing *list);                 /* leaves it empty */
void listing_remove(struct listing *list, size_t index); /* also from its JSON */

/* These allocate nothing, so the item has no .copies and .others. @json may be NULL. */
struct listing_entry listing_read_entry(json_t *json);
struct listing_item listing_read_item(json_t *json);

/* An item of which only the name is known. It has no .json yet. */
struct listing_item listing_new_item(const char *name);

/* Adds to the .json of @item what is set or has changed, and returns that; if it has none, a new
 * object. Members stay in the order in which they became known. */
json_t *listing_write_item(const struct listing_item *item);
void listing_write_note(struct listing_item *item, json_t *note); /* takes @note over */

/* The same for what the list adds to a node's entry: .node, .id, .problem and .needed. */
void listing_write_entry(const struct listing_entry *entry);

struct listing_copy {
    const char *name, *from, *kind, *id, *folder;
    int64_t time; /* Unix seconds */
    uint64_t bytes;
    bool damaged;
};

/* The member "currentCopy" of an item, and of a folder in the status. @json may be NULL. */
struct listing_current listing_read_current(const json_t *json);
json_t *listing_current_json(const struct listing_current *current);

/* The entry of a copy, and a time. NULL: out of memory. */
json_t *listing_copy_entry(const struct listing_copy *copy);
json_t *listing_time(int64_t seconds);

/* ---- listing.c ---- */

/* @expected has one item for each instance that the desired state or a claim names. @answers is
 * [{node, answer: {nodeId, entries, operations}} or {node, problem}]. Instances without data are
 * left out unless @all is set. Returns {items, nodes, problems}, or NULL without memory. */
json_t *listing_make(const json_t *expected, const json_t *answers, bool all);

/* The item that is called exactly @name, or else a new one. */
struct listing_item listing_find(const struct listing *list, const char *name);

/* The entry after @entry, or with NULL the first: the copies of @item, then the others. */
const struct listing_entry *listing_next(const struct listing_item *item,
                                         const struct listing_entry *entry);

/* When the data of @entry was last changed, or copied. */
const char *listing_data_time(const struct listing_entry *entry);

/* Writes "35 s" or "12 min", rounded up, and returns @text. */
const char *listing_format_behind(int64_t seconds, char text[LISTING_BEHIND_TEXT]);
/* Writes "at most 35 s behind", "up to date" or "none", and returns @text. */
const char *listing_describe_current(const struct listing_current *current,
                                     char text[LISTING_BEHIND_TEXT]);

/* Whether the folder of @item has come from @former, or @item waits for that. */
bool listing_is_heir(const struct listing_item *item, const struct listing_item *former);

/* Whether the data on @node is missing from @list. */
bool listing_lacks(const struct listing *list, const char *node);

/* The newest undamaged copy of the folder that @item uses, or NULL. Copies on the node @except do
 * not count; it may be NULL. */
const struct listing_entry *listing_newest_copy(const struct listing_item *item,
                                                const char *except);

/* The newest of .others that is a version of @item's folder and is newer than its newest copy; or
 * NULL. */
const struct listing_entry *listing_newer_folder(const struct listing_item *item);

#endif
