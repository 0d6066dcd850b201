/* The state of the backups of one folder or dump, for backups.c, dumps.c and alone.c. */
#ifndef COVEY_DATA_MACHINE_BACKUP_TASK_H
#define COVEY_DATA_MACHINE_BACKUP_TASK_H

#include "agent/core/node.h"
#include "agent/data/machine/inside.h"

#define RECORD_WAIT_MS 5000 /* until a new copy is in its holder's record */

enum backup_state {
    BACKUP_IDLE,
    BACKUP_DUMPING, /* the backup job is running */
    BACKUP_DUMPED,  /* it has succeeded, and its dump is not a copy yet */
    BACKUP_STOPPING,
    BACKUP_COPYING,
    BACKUP_HANDING_OVER, /* one copy that this node has stored on itself */
};

struct backup_alone {
    int64_t since; /* Unix seconds; 0: another node can store a copy */
    mono_t began;  /* the same moment */
    bool has_dumped;
};

struct backup_hand_over { /* its times are Unix seconds */
    node_id holder;
    int64_t stored; /* of the holder's newest copy */
    int64_t time;   /* of the copy that is on its way */
    char path[sizeof "data/copies/" + DATA_INSTANCE_MAX + DATA_FOLDER_TEXT + COPY_TIME_TEXT];
    int64_t searched; /* of this node's newest copy, when none was found to hand over */
    bool has_sent;    /* a copy, since then */
    unsigned failures;
    mono_t resume_at;
};

struct backup_task {
    struct queued_job queued; /* runs as long as an attempt does */
    struct data_machine *machine;
    struct backup_task *next;
    char source[DATA_INSTANCE_MAX]; /* the instance whose folder is read: its own, or its job's */
    char instance[DATA_INSTANCE_MAX];
    uint64_t folder; /* 0: not known yet */
    bool is_dump, stops, held;
    bool lacks_instant; /* the last attempt has found the folder being written at each try */
    bool is_sent;       /* the present dump has had its attempt to reach another node */
    bool spares_copies; /* BACKUP_FOR_UNDO; the next backup removes those that are too many */
    enum backup_state state;
    struct copy_job *job;
    struct copy_watcher watcher; /* of backups_start */
    int64_t requested;           /* when that asked for a dump, in Unix seconds */
    int64_t answered;            /* the node_wanted_copy for which the last copy was begun */
    uint64_t digest;             /* of its workload at the last check */
    struct backup_plan plan;     /* of the present or the last attempt */
    struct backup schedule;
    struct backup_alone alone;
    struct backup_hand_over hand_over;
};

/* ---- backups.c ---- */
struct backup_task *backups_find(const struct data_machine *machine, const char *source);
/* Finds it or adds it. Returns NULL without memory. */
struct backup_task *backups_add(struct data_machine *machine, const char *source);
/* The id of the kept folder of @instance, wherever it is; 0: it has none. */
uint64_t backups_find_folder(const struct data_machine *machine, const char *instance);
/* The settings that @b follows. NULL: they, or its folder, are gone. */
const struct desired_backup *backups_find_settings(const struct backup_task *b);
/* A request for a copy of @b, which lacks only its source. */
struct copy_request backups_make_request(const struct backup_task *b,
                                         const struct desired_backup *settings);
void backups_report_success(const struct backup_task *b, node_id holder,
                            const struct copy_result *result);
/* Answers backups_start. */
void backups_tell_watcher(struct backup_task *b, const struct copy_result *result);
void backups_end_attempt(struct backup_task *b, bool succeeded);

/* ---- dumps.c ---- */
int dumps_request(struct data_machine *machine, const struct desired_workload *w,
                  const struct copy_watcher *watcher, struct err *err);
void dumps_expire_request(struct backup_task *b, bool is_wanted);
/* Starts the dump that an update of @instance waits for, if this node makes its dumps. */
void dumps_start_for_update(struct data_machine *machine, const struct desired_workload *w,
                            const char *instance, int64_t older);
/* Starts one dump of @w, which is kept here, when this node has become alone. */
void dumps_start_alone(struct data_machine *machine, const struct desired_workload *w);

/* ---- alone.c ---- */
/* Whether none of the @holders has been present for so long that this node stores the copies. That
 * takes longer if a backup @stops the workload. Call it periodically. */
bool alone_check(struct backup_task *b, const struct backup_holder *holders, size_t count,
                 bool stops);
struct backup_holder alone_describe_self(const struct backup_task *b);
/* Begins to hand the next copy over to @holder, which may be NODE_NONE. @b must be idle. True: no
 * scheduled backup may begin yet, because a holder takes no copy that is older than its newest. */
bool alone_hand_over(struct backup_task *b, node_id holder);

#endif
