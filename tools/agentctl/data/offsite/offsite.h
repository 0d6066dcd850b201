/* agentctl offsite: backs the cluster up with restic, and restores it. One snapshot holds
 *
 *   /node.archive                  this node's keys, repository, store and claims (keys/archive.h)
 *   /data/NAME/files               one data folder or dump, as in an export
 *   /data/NAME/covey-export.json
 *   /folders/PATH                  a folder of spec.folders, if it has ":offsite"
 *
 * Its host name identifies the cluster. Its tags are OFFSITE_TAG and each NAME. */
#ifndef COVEY_AGENTCTL_OFFSITE_OFFSITE_H
#define COVEY_AGENTCTL_OFFSITE_OFFSITE_H

#include <limits.h>
#include <stdio.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/offsite/decode.h"
#include "tools/agentctl/data/offsite/history.h"
#include "tools/agentctl/lib/agentctl.h"

#define AGE_TEXT 24
#define OFFSITE_TAG "covey"
#define OFFSITE_ARCHIVE "node.archive"
#define OFFSITE_FOLDERS "folders"
#define OFFSITE_MEMORY "/run/covey-offsite"     /* a tmpfs that only this process and restic see */
#define OFFSITE_TREE OFFSITE_MEMORY "/snapshot" /* what restic reads */

struct snapshot_order { /* each text may be NULL */
    const char *name;   /* NULL: all that have lost their data */
    const char *snapshot, *node;
    bool is_dry, is_forced;
};

struct offsite {
    const struct context *context;
    struct offsite_settings settings; /* owns its JSON */
    const char *repository;           /* borrowed */
    const char *state_dir;            /* NULL on a card that is in no cluster */
    char host[32];                    /* of this cluster's snapshots; "" on such a card */
    char folder[PATH_MAX];            /* STATE/OFFSITE_FOLDER */
    char disk[PATH_MAX];              /* where this process has mounted a USB disk, or "" */
    int lock;
    /* These two see the disks that are mounted after this process has got a mount namespace. */
    FILE *outer_mounts;          /* NULL before that */
    int outer_root;              /* is open with .outer_mounts */
    const char *snapshot, *node; /* that a restore is to use; borrowed, or NULL */
    bool is_dry, is_forced;      /* of a restore */
    bool may_ask;                /* for the password, because the user has given none */
};

/* ---- session.c: each needs root; call offsite_close in either case ---- */

/* Prepares restic with the settings and the secret of the applied commit. */
int offsite_open(struct offsite *offsite, const struct context *context, struct err *err);

/* The same, but what the user gives wins: --from, --password-file, --ssh-key and the AWS variables.
 * Errors: ERR_NOTFOUND (no repository is known; .state_dir is set). */
int offsite_open_to_read(struct offsite *offsite, const struct context *context, struct err *err);

/* As restic_snapshots, but asks for the password if the sealed one is refused. */
int offsite_list(struct offsite *offsite, json_t **snapshots, struct err *err);

/* Prepares restic with the password and the SSH key that the user gives. It needs no agent. */
int offsite_open_bare(struct offsite *offsite, const struct context *context,
                      const char *repository, struct err *err);

/* The first only reads the settings, which may have no repository. The second then prepares restic
 * with @sheet (sheet.h), which it borrows, and installs restic if need be. */
int offsite_open_settings(struct offsite *offsite, const struct context *context, struct err *err);
int offsite_use_sheet(struct offsite *offsite, const json_t *sheet, struct err *err);

/* The sheet of what restic uses now, whoever has given it. NULL: out of memory. */
json_t *offsite_read_sheet(const struct offsite *offsite);
void offsite_close(struct offsite *offsite);

/* agentd's protection from the OOM killer must not pass to restic. */
void offsite_allow_oom_kill(void);

/* Waits until no other backup or restore runs on this node. */
int offsite_lock(struct offsite *offsite, struct err *err);

/* Prints a line of progress to standard error, except with -q. */
void offsite_say(const struct offsite *offsite, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same, and adds the line to agentctl events as a warning. */
void offsite_note(const struct offsite *offsite, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- machine.c ---- */

int machine_install_restic(const struct offsite *offsite, struct err *err); /* unless it is there */

/* Mounts the disk of a destination usb:LABEL, in the private mount namespace. */
int machine_mount_disk(struct offsite *offsite, struct err *err);
void machine_unmount_disk(const struct offsite *offsite);

/* ---- stored.c: @file is below the state directory, and each change is durable ---- */

/* *@value is NULL if there is no such file. */
int offsite_load(const struct offsite *offsite, const char *file, json_t **value, struct err *err);
int offsite_store(const struct offsite *offsite, const char *file, const json_t *value,
                  struct err *err);
int offsite_discard(const struct offsite *offsite, const char *file, struct err *err);

/* ---- index.c ---- */

/* Renews the index of index.h, or warns. The snapshots of the cluster @former, which may be NULL,
 * join it. With @has_saved, the newest one is of OFFSITE_TREE. */
void index_update(const struct offsite *offsite, const char *former, bool has_saved);

/* Adds the new snapshot @id of OFFSITE_TREE, which has the data @names, without a run of restic.
 * False: the index needs index_update. */
bool index_add(const struct offsite *offsite, const char *id, json_t *names);

/* ---- setup.c ---- */

int offsite_set_up(struct offsite *offsite, const json_t *request, struct err *err);

/* As apps_get_repository, and ERR_CONFLICT on a Pi without the cluster key. */
int offsite_check_may_commit(const struct offsite *offsite, json_t **repository, struct err *err);

/* Changes spec.offsite.@key in the text of cluster.yaml. Errors: ERR_INVALID. */
int offsite_replace_setting(struct text *file, const char *key, const char *from, const char *to,
                            struct err *err);

/* ---- restic.c ---- */

#define RESTIC_READ_TIMEOUT_S 600

struct restic_call {
    const char *const *args; /* the command and its arguments, NULL-terminated; NULL: no memory */
    const char *cwd;         /* NULL: this process' */
    int output;              /* gets standard output; 0: it is discarded */
    bool shows_progress;     /* on a terminal */
    int timeout_s;           /* 0: none */
    bool prints_summary;
    bool ignores_cache;
    bool is_one_read;      /* see messages_classify */
    struct text *messages; /* gets standard error after a failure; may be NULL */
};

/* Runs restic. Files that vanish during a backup are no error. Errors: ERR_NOTFOUND (there is no
 * repository), ERR_AUTH (the password), ERR_DENIED, ERR_TIMEOUT, and those of messages_classify. */
int restic_run(const struct offsite *offsite, const struct restic_call *call, struct err *err);
/* The same, but a lock that is in the way stays, and the error is ERR_BUSY. */
int restic_run_once(const struct offsite *offsite, const struct restic_call *call, struct err *err);

/* Returns @args and then the strings of the array @more, or the keys of that object. The caller
 * frees the array, whose strings are borrowed. NULL: out of memory. */
const char **restic_add_arguments(const char *const *args, json_t *more);

/* Runs restic, and opens what it has printed. The caller closes *@output after a success. */
int restic_open_output(const struct offsite *offsite, const char *const *args, int timeout_s,
                       FILE **output, struct err *err);

/* Runs restic, and passes each of the outermost JSON objects that it prints to @visit. */
int restic_read_objects(const struct offsite *offsite, const char *const *args,
                        void (*visit)(void *context, const json_t *object), void *context,
                        struct err *err);

/* The same for one object, which the caller frees. NULL: it cannot be read. */
json_t *restic_read_object(const struct offsite *offsite, const char *const *args);

/* Runs restic find for exactly @path, as restic_read_objects does. */
int restic_find_path(const struct offsite *offsite, const char *path,
                     void (*visit)(void *context, const json_t *found), void *context,
                     struct err *err);

/* Appends the pattern that matches exactly @path. */
void restic_put_pattern(struct text *pattern, const char *path);

/* Writes the path of the file @id below the repository. @kind is "data" or "snapshots". */
void restic_name_file(char *name, size_t size, const char *kind, const char *id);

/* Sets *@snapshots to Covey's snapshots, in the form of history.h. */
int restic_snapshots(const struct offsite *offsite, json_t **snapshots, struct err *err);

/* These remove the snapshots with the array @ids, or with @tag. Their data stays until a prune. */
int restic_forget(const struct offsite *offsite, json_t *ids, struct err *err);
int restic_forget_tagged(const struct offsite *offsite, const char *tag, struct err *err);

/* ---- destination.c ---- */

/* Renames the repository's file @from to @to, or uploads @from if it is an absolute path. Errors:
 * ERR_NOTFOUND (@from), ERR_IO. */
int destination_place(const struct offsite *offsite, const char *from, const char *to,
                      struct err *err);

/* ---- repair.c ---- */

/* ROUTINE_MEND. With @is_saved, the newest snapshot has the files that the next one will have. */
int repair_mend(const struct offsite *offsite, bool is_saved, struct err *err);

/* ROUTINE_ASSESS. With ERR_CORRUPT, it has added the snapshots' ids to the array @lacking. */
int repair_assess(const struct offsite *offsite, json_t *lacking, struct err *err);

/* ---- download.c ---- */

/* The suffixes of the files without which a SQLite database is incomplete. They come with .only. */
#define DOWNLOAD_LOGS 2
extern const char *const download_logs[DOWNLOAD_LOGS];

struct download {
    const struct offsite *offsite;
    struct answer_snapshot snapshot;
    const char *name;
    const char *only; /* the path that is needed, below the folder; NULL: all are */
    bool is_dump;     /* is assumed if the snapshot's description is damaged */
    /* The results. */
    char time[RFC3339_TEXT]; /* of the data, which may be older than the snapshot */
    size_t entries, files;   /* that are intact; a directory is no file */
    json_t *damaged;         /* the set of the other paths, which the caller frees */
};

/* A data_unpacker that takes a struct download. It prints the damaged paths to standard error,
 * and has the next backup repair the repository.
 * Errors: ERR_CORRUPT (no file is intact), and those of restic_run. */
int download_unpack(void *download, const char *folder, struct err *err);

/* The same, but one damaged file is ERR_CORRUPT. */
int download_unpack_whole(void *download, const char *folder, struct err *err);

/* ---- the verbs ---- */

/* cmd_offsite.c. The first opens @offsite, and tells the agent the result. */
int offsite_back_up_and_report(struct offsite *offsite, const struct context *context, bool repairs,
                               struct err *err);
/* The same for a job, which reports by itself: this only stores the result on the card. */
int offsite_back_up_and_record(struct offsite *offsite, const struct context *context, bool repairs,
                               struct err *err);
void offsite_print_snapshots(const struct offsite *offsite, json_t *snapshots);

/* backup.c. Errors: ERR_NOTFOUND (it can be reached, and has no repository), and restic_run's. */
int offsite_probe(const struct offsite *offsite, struct err *err);

/* restore.c: opens OFFSITE_ARCHIVE of @snapshot, one of @snapshots. *@archive is NULL on failure.
 */
int offsite_open_archive(const struct offsite *offsite, const json_t *snapshots,
                         const struct answer_snapshot *snapshot, FILE **archive, struct err *err);
int offsite_resume_restore(struct offsite *offsite, const json_t *stored, struct err *err);

int offsite_backup(struct offsite *offsite, bool repairs, struct err *err);   /* backup.c */
int offsite_forget(struct offsite *offsite, const char *id, struct err *err); /* or "damaged" */
/* restore.c: needs root, and returns the exit status. */
int offsite_restore(const struct context *context, const struct snapshot_order *order);
/* restore.c: makes this card the node of a snapshot in @repository. Returns the exit status. */
int offsite_restore_identity(const struct context *context, const char *repository);

/* ---- gather.c ---- */

struct gathering {
    json_t *names;     /* of the data in OFFSITE_TREE */
    json_t *snapshots; /* that the repository has; NULL until they are needed */
    json_t *status;    /* of the cluster, when it began */
    bool has_host_folders, lacks_host_folder;
    struct err missing; /* about the first data that could not be added; ERR_NONE: all is there */
};

/* Makes OFFSITE_TREE. It lasts until this process ends. Call gather_clean afterwards, in
 * either case. */
int gather_all(const struct offsite *offsite, struct gathering *gathering, struct err *err);
void gather_clean(const struct offsite *offsite, struct gathering *gathering);

/* For host_folders.c. */
int gather_mount(const char *source, const char *target, struct err *err); /* read-only */
void gather_note_missing(struct gathering *gathering, const struct err *why);

/* ---- host_folders.c ---- */

void host_folders_gather(const struct offsite *offsite, struct gathering *gathering);

/* Writes @path, which is a host folder or in one, to the new name @to. Errors: ERR_EXISTS,
 * ERR_NOTFOUND, and those of restic_run. */
int host_folders_get(struct offsite *offsite, const char *path, const char *to, struct err *err);

struct saved_folder { /* a folder of spec.folders that has ":offsite" */
    size_t workload_index, next;
    const struct desired_workload *workload;
    const char *path, *disk;
};

/* Replaces @folder, which begins as {0}, by the next one of @desired; false: there is none. */
bool host_folders_next(const struct desired *desired, struct saved_folder *folder);

/* ---- os_host_folders_restore.c ---- */

/* Errors: ERR_UNREACHABLE, with what the owner must do. */
int host_folder_check_mounted(const struct offsite *offsite, const struct saved_folder *folder,
                              struct err *err);

/* Gives the mounted folder @path the files that it lacks, from @snapshot or the newest earlier one
 * of @snapshots that has it. With @only_if_lost, a folder that has any of them is left as it is.
 * Errors: ERR_NOSPACE, ERR_IO, and those of restic_run. */
int host_folder_restore(const struct offsite *offsite, const json_t *snapshots,
                        struct answer_snapshot snapshot, const char *path, bool only_if_lost,
                        struct err *err);

/* ---- locks.c ---- */

/* Removes the repository's locks whose process is known to have ended. */
int locks_remove_stale(const struct offsite *offsite, struct err *err);
/* Removes all, on the owner's word. Errors: ERR_BUSY (a restic on this Pi holds one). */
int locks_remove_all(const struct offsite *offsite, struct err *err);
/* Sets @err to ERR_BUSY, with who has a lock and the next command. */
int locks_explain(const struct offsite *offsite, struct err *err);

#endif
