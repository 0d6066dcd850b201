/* The state of the backups of one folder or dump, for backups.c and dumps.c. */
#ifndef COVEY_DATA_MACHINE_BACKUP_TASK_H
#define COVEY_DATA_MACHINE_BACKUP_TASK_H

#include "agent/core/node.h"
#include "agent/data/machine/inside.h"

enum backup_state {
    BACKUP_IDLE,
    BACKUP_DUMPING, /* the backup job is running */
    BACKUP_DUMPED,  /* it has succeeded, and its dump is not a copy yet */
    BACKUP_STOPPING,
    BACKUP_COPYING,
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
};

/* ---- backups.c ---- */
struct backup_task *backups_find(const struct data_machine *machine, const char *source);
/* Finds it or adds it. Returns NULL without memory. */
struct backup_task *backups_add(struct data_machine *machine, const char *source);
/* The id of the kept folder of @instance, wherever it is; 0: it has none. */
uint64_t backups_find_folder(const struct data_machine *machine, const char *instance);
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

#endif
