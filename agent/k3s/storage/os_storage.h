/* What k3s stores on this node: the server's datastore and the volumes of local-path. The paths are
 * k3s' defaults. These functions block. */
#ifndef COVEY_K3S_STORAGE_OS_STORAGE_H
#define COVEY_K3S_STORAGE_OS_STORAGE_H

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>

#include "agent/k3s/k3s.h"
#include "proto/base/err.h"
#include "proto/base/id.h"

#define K3S_DIR "/var/lib/rancher/k3s"
#define K3S_SERVER_DIR K3S_DIR "/server"
#define K3S_TOKEN K3S_SERVER_DIR "/token"
#define K3S_VOLUMES_DIR K3S_DIR "/storage" /* has PV_NAMESPACE_CLAIM for each volume */
#define K3S_NODE_PASSWORD "/etc/rancher/node/password"

/* A restored datastore that waits for agent-k3s, which stops k3s and puts it in place. It gets this
 * name only when it is complete. It holds "server" and, if there was one, "password". */
#define K3S_RESTORE_DIR K3S_DIR "/covey-restore"

#define K3S_DATA_DIR "data/k3s"   /* below the state directory */
#define K3S_DATASTORE_NAME "k3s"  /* in agentctl data */
#define K3S_ASIDE ".aside-"       /* and Unix seconds: after the name of a replaced directory */
#define K3S_SCHEDULE "30 2 * * *" /* of the backups, in UTC */
#define K3S_TAINTED "tainted"     /* in K3S_DATA_DIR while a job may have tainted this node */
#define K3S_ID_TEXT 17            /* bytes of a folder id, terminating zero included */

/* The name of a volume in agentctl data and in the paths of its copies: "NAMESPACE_CLAIM". One that
 * is too long ends in a hash. */
void storage_volume_name(const char *space, const char *claim, char name[INSTANCE_MAX]);

/* Whether this node is the only server of a cluster, with SQLite. Several servers use etcd. */
bool os_storage_has_datastore(void);

/* The folder id of the datastore: the start of the hash of the cluster's CA, from the token. A new
 * cluster has another one. "": there is no token. */
void os_storage_datastore_id(char id[K3S_ID_TEXT]);

/* Reads and writes the folder id of the volume in the directory @volume of K3S_VOLUMES_DIR. It is
 * stored on this card, so a directory that kubelet creates empty on a new card has another id than
 * the lost one. "": it has none yet. Errors: those of os_file_replace. */
void os_storage_volume_id(const char *state_dir, const char *volume, char id[K3S_ID_TEXT]);
int os_storage_set_volume_id(const char *state_dir, const char *volume, const char *id,
                             struct err *err);

/* Creates K3S_DATA_DIR and writes its path. Errors: ERR_IO, ERR_LIMIT. */
int os_storage_data_dir(const char *state_dir, char path[PATH_MAX], struct err *err);

/* When the nightly job last found or made every copy that was due, or else when it first tried to.
 * 0: nothing on this node needs copies. Errors: those of os_file_replace. */
int64_t os_storage_backup_time(const char *state_dir);
int os_storage_set_backup_time(const char *state_dir, int64_t time, struct err *err);

/* Finds an unused name for setting @path aside. Errors: ERR_LIMIT. */
int os_storage_aside_path(const char *path, char aside[PATH_MAX], struct err *err);

/* Appends the datastore, the volumes and the directories that were set aside to @entries, in the
 * format of agent/data/listing.h. Their "path" is absolute. */
void os_storage_list(const char *state_dir, json_t *entries);

#endif
