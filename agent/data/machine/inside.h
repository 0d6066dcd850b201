/* Declarations private to the data machine. */
#ifndef COVEY_DATA_MACHINE_INSIDE_H
#define COVEY_DATA_MACHINE_INSIDE_H

#include "agent/data/listing.h"
#include "agent/data/machine/hold.h"
#include "agent/data/machine/operation.h"

#define DATA_TICK_MS 250
#define DATA_RENEW_MS 2000    /* between renewals of a hold */
#define DATA_QUICK_TICK_MS 40 /* while clients wait for a stopped instance */

enum undo_state {
    UNDO_NEVER,    /* the operation stands, whether or not its program starts */
    UNDO_POSSIBLE, /* it is taken back if its program does not start */
    UNDO_ASKING,
    UNDO_BEGUN,
};

enum backup_purpose {
    BACKUP_FOR_USER,
    BACKUP_FOR_POINT, /* the copy may stay on this node */
    BACKUP_FOR_UNDO,  /* it displaces no older copy, because a restore is about to read one */
};

struct data_job { /* an operation that runs on this node */
    struct data_job *next;
    struct data_machine *machine;
    struct operation operation;
    struct err err; /* why it has failed */
    char id[NODE_ID_TEXT];
    char name[INSTANCE_MAX];
    char staged[INSTANCE_MAX];
    uint32_t epoch;  /* of the claim when it began; 0: there was none */
    uint64_t folder; /* the identity that the folder gets */
    node_id owner;   /* stops the instance and changes its claim */
    char owner_name[NODE_NAME_MAX + 1];
    node_id source_node;
    char source_name[NODE_NAME_MAX + 1];
    char source[COPY_PATH_MAX];
    char only[COPY_ONLY_MAX];    /* the path that an export is limited to; "": none */
    bool dump;                   /* an import is the output of backup.exec */
    enum backup_purpose purpose; /* also of an import, which then stores a restore point */
    node_id target;              /* stores that point */
    bool takes_over;   /* the source is the folder of a workload that was renamed or removed */
    bool is_in_place;  /* the folder that came with a disk becomes the folder, and nothing is staged
                        */
    bool uses_current; /* this node's current copy becomes the folder, and nothing is staged */
    bool is_automatic; /* a drain or a failover has started it, and no user */
    int64_t missing_s; /* what the copy of a failover may lack */

    struct copy_job *transfer; /* while one runs */
    uint64_t bytes, total;
    char copy[COPY_TIME_TEXT]; /* the id of the copy that it has made */
    bool asking;               /* the step's request is not answered yet */
    bool renewing;             /* likewise the renewal of the hold */
    bool held;                 /* the owner has granted the hold */
    unsigned attempts;         /* of this step */
    int64_t began_ms;          /* likewise */
    int64_t renewed_ms, polled_ms;

    bool stops_service;             /* the instance runs on another node until OPERATION_STOP */
    char awaited[VALUE_REASON_MAX]; /* what this node lacks for it */

    bool is_announced; /* the status says that it upgrades the data */
    struct {           /* of a pair that is upgraded; it is held like the primary */
        node_id node;  /* NODE_NONE: there is none, or it was released */
        bool is_held;
        int64_t renewed_ms;
    } standby;

    bool undoes; /* it takes another operation back */
    struct {
        enum undo_state state;
        int64_t aside_time; /* names the previous folder on the owner; 0: not known */
        int64_t since_ms;
        char cause[VALUE_REASON_MAX];
    } undo;
};

/* machine.c */
mono_t data_now(const struct data_machine *machine);
int64_t data_wall(const struct data_machine *machine);
struct status *data_status(const struct data_machine *machine); /* status_free; NULL: no memory */
uint32_t data_epoch(const struct node *node, const char *instance); /* of its kept claim, or 0 */
void data_wake(struct data_machine *machine, int64_t ms); /* asks for a tick within that time */
void data_report(const struct data_machine *machine, enum effect_severity severity,
                 const char *subject, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Errors: ERR_BUSY, while the data root of @name is changing. */
int data_check_root(const struct data_machine *machine, const char *name, struct err *err);
/* For this node's own work: stops @instance until each such call is taken back, or agentd ends.
 * node_is_stopped says when its processes are gone. */
void data_set_held(const struct data_machine *machine, const char *instance, bool on);
bool data_is_ready(const struct data_machine *machine, const char *instance, node_id node);

/* steps.c */
void data_job_run(struct data_job *job);             /* begins the current step */
void data_job_tick(struct data_job *job);            /* at least every DATA_TICK_MS */
bool data_job_is_urgent(const struct data_job *job); /* it needs DATA_QUICK_TICK_MS */
int data_job_cancel(struct data_job *job, struct err *err);
/* The instance whose folder is the source, or NULL if that is a copy or was set aside. */
const char *data_job_source(const struct data_job *job);
/* Names a node that takes part in @job, and whose disk has the enum problem_code @problem. Errors:
 * ERR_NOTFOUND, ERR_NOMEM. */
int data_job_find_disk(const struct data_job *job, uint8_t problem, char name[NODE_NAME_MAX + 1]);

data_done data_job_finish_step; /* takes the job */
/* Sends @verb about the instance @name to @node. @renews: that node has granted the job a hold. */
void data_job_send(const struct data_job *job, node_id node, const char *verb, const char *name,
                   bool renews, data_answered *done, void *context);
data_answered data_ignore_answer;
static inline bool data_job_keeps_copy(const struct data_job *job)
{
    return job->uses_current && job->operation.type == OPERATION_MOVE;
}

/* target.c */
int target_await(struct data_job *job, struct err *err); /* begins or repeats that step */

/* upgrade.c */
/* Refuses the files of the instance if this node's program cannot open them. */
int upgrade_check_files(const struct data_job *job, struct err *err);
int upgrade_read(struct data_job *job, const struct data_claim *claim, struct err *err);
bool upgrade_has_preparation(const struct data_job *job);
void upgrade_announce(struct data_job *job); /* after each step; tells the status of all nodes */
int upgrade_unpair(struct data_job *job, struct err *err); /* begins or repeats that step */
void upgrade_keep_standby(struct data_job *job); /* renews its hold, or ends it with the job */

/* undo.c */
void undo_prepare(struct data_job *job); /* when the job is accepted */
bool undo_watch(struct data_job *job);   /* at each tick; returns whether it needs another */

/* owner.c */
typedef json_t *data_verb(struct data_machine *machine, const json_t *request, struct err *err);
data_verb data_verb_hold, data_verb_export, data_verb_switch, data_verb_release, data_verb_confirm,
    data_verb_retire, data_verb_forget;
data_done data_report_failure;                        /* takes the machine */
bool data_holds_expire(struct data_machine *machine); /* returns whether it needs another tick */

/* pair.c */
data_verb data_verb_switchover, data_verb_promote;

/* hand_back.c */
void data_hand_back(struct data_machine *machine);

/* current.c */
void currents_check(struct data_machine *machine);
/* A backup follows each update, so the copy then follows too: an older one may not fit the code. */
void currents_note_backup(struct data_machine *machine, const char *instance, bool was_requested);
void currents_free(struct data_machine *machine);

/* current_moves.c */
/* Makes this node's folder of @instance the current copy, after its claim has left. */
int current_keep_folder(struct data_machine *machine, const char *instance, int64_t time,
                        struct err *err);

/* backups.c */
void backups_check(struct data_machine *machine); /* queues, starts and stops what is due */
/* Backs up @instance without waiting for its schedule. Its folder, or its backup job if it has one,
 * must be on this node. Errors: ERR_NOTFOUND, ERR_CONFLICT, ERR_BUSY, ERR_UNREACHABLE. */
int backups_start(struct data_machine *machine, const char *instance, enum backup_purpose purpose,
                  const struct copy_watcher *watcher, struct err *err);
/* When the last backup of the folder of @instance began, if it has succeeded; else 0. */
int64_t backups_last_begun(const struct data_machine *machine, const char *instance);
void backups_free(struct data_machine *machine);

#endif
