/* The state of the backups of one folder or dump, for backups.c. */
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
    enum backup_state state;
    struct copy_job *job;
    struct copy_watcher watcher; /* of backups_start */
    int64_t requested;           /* when that asked for a dump, in Unix seconds */
    int64_t answered;            /* the node_wanted_copy for which the last copy was begun */
    struct backup_plan plan;     /* of the present or the last attempt */
    struct backup schedule;
};

#endif
