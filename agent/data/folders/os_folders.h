/* The data folders on the disk. Every call blocks. Below the state directory:
 *
 *   instances/INSTANCE/             the folder, which is the program's $HOME
 *   data/ids/INSTANCE               its identity: the id, and " used" once it has had files, or
 *                                   " idle" once its program has emptied it
 *   data/sole/INSTANCE              exists while no other node can take over from a copy
 *   data/aside/INSTANCE/SECONDS/    a folder that was set aside, with SECONDS.id beside it
 *   data/replaced/INSTANCE          the SECONDS of the folder that the last install set aside
 *   data/marks/INSTANCE             the role of a pair's copy (os_marks.h); it goes with the folder
 *   data/claims                     the cluster's claims (claims.h)
 *
 * A workload on a disk has its folder, its identity and what was set aside in its data root
 * (sys/os_data_root.h).
 *
 * Instance names must have passed data_instance_parse. Only one thread may write at a time. */
#ifndef COVEY_FOLDERS_OS_FOLDERS_H
#define COVEY_FOLDERS_OS_FOLDERS_H

#include "agent/core/machine/claims.h"

#define FOLDERS_MAX 2048               /* that are listed */
#define FOLDERS_ENTRIES_MAX 256        /* a folder with more directories counts as having files */
#define FOLDERS_LAYER_ENTRIES_MAX 4096 /* the same for the layers of a writable build */

/* Reads the state of the folder of @instance. A directory that may not be read has files. */
void os_folders_read(const char *state_dir, const char *instance, struct data_folder *folder);

/* As os_folders_read, and records in the identity that the folder has had files. */
void os_folders_scan(const char *state_dir, const char *instance, struct data_folder *folder);

/* Adds the instances that have a folder to the *@count in *@list (malloc, or NULL), unless they are
 * there; only .instance is set. After a failure some are missing. The first lists the card. */
void os_folders_list(const char *state_dir, struct data_folder **list, size_t *count);
void os_folders_list_disks(const char *state_dir, struct data_folder **list, size_t *count);

/* Makes the folder if there is none, and gives it the identity @id, durably. Does nothing unless
 * its present id is @previous. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_folders_identify(const char *state_dir, const char *instance, uint64_t id, uint64_t previous,
                        struct err *err);

/* Both are durable, and do nothing unless the folder's id is @id. Errors: as above. */
int os_folders_allow_empty(const char *state_dir, const char *instance, uint64_t id,
                           struct err *err);
int os_folders_set_sole(const char *state_dir, const char *instance, uint64_t id, bool is_sole,
                        struct err *err);

/* Moves the folder to data/aside, durably. A folder without entries is removed instead, and a
 * missing one is no error. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_folders_set_aside(const char *state_dir, const char *instance, struct err *err);

/* Likewise moves the directory @path there, as a folder of @instance with the identity @id. */
int os_folders_put_aside(const char *state_dir, const char *instance, const char *path, uint64_t id,
                         struct err *err);

/* The highest SECONDS below data/aside/@instance; 0: there is none. */
int64_t os_folders_last_aside(const char *state_dir, const char *instance);

/* The id of data/aside/@instance/@name; 0: it had none. */
uint64_t os_folders_aside_id(const char *state_dir, const char *instance, const char *name);

/* Sets the present folder aside and renames @staged to be the folder, with the identity @id.
 * @staged is a complete, synced directory on the same file system; NULL makes an empty folder.
 * After a power cut, the instance has the old folder, the new one or none; nothing is lost. Errors:
 * ERR_NOTFOUND (@staged; nothing has changed), ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_folders_install(const char *state_dir, const char *instance, const char *staged, uint64_t id,
                       struct err *err);

/* Puts the folder with the id @claimed back, if an install has set it aside and was interrupted
 * before it took effect. Errors: ERR_NOTFOUND (there is nothing to undo; no message), ERR_IO,
 * ERR_NOSPACE, ERR_LIMIT. */
int os_folders_undo_install(const char *state_dir, const char *instance, uint64_t claimed,
                            struct err *err);

/* Replaces the file @path durably, and makes its directories if need be. */
int os_folders_write_file(const char *path, const void *bytes, size_t size, struct err *err);

/* Errors, after which @claims is empty: ERR_NOTFOUND, ERR_CORRUPT, ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int os_folders_load_claims(const char *state_dir, struct claims *claims, bool *synced,
                           struct err *err);
/* Writes what claims_encode made, durably. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_folders_save_claims(const char *state_dir, const void *file, size_t size, struct err *err);

#endif
