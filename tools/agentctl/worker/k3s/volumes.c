/* Copies and restores the volumes of local-path, as the annotations of their claims say. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/install/os_node_name.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/worker/k3s/job.h"

#define DUMP_FILE "dump"
#define COPIES_KEPT 14
#define READY_S 900 /* that the restore of a dump waits for a pod: a new card pulls its image */
#define NEW_DIR K3S_VOLUMES_DIR "/.covey-restore"

struct volume {
    struct claim claim;
    char name[INSTANCE_MAX];
    char path[COPY_PATH_MAX];
    const char *directory; /* the last part of path */
};

static int list_claims(struct job *job, json_t **claims, struct err *err)
{
    const struct kubectl_call call = {.words = {"get", "pvc", "--all-namespaces", "-o", "json"}};

    return kubectl_run(job, &call, claims, err);
}

/* Passes over the claims that have no volume yet. @volume begins as {0}. */
static bool next_volume(const json_t *claims, struct volume *volume)
{
    const struct claim *claim = &volume->claim;

    while (k3s_next_claim(claims, &volume->claim)) {
        storage_volume_name(claim->space, claim->name, volume->name);
        snprintf(volume->path, sizeof volume->path, K3S_VOLUMES_DIR "/%s_%s_%s", claim->volume,
                 claim->space, claim->name);
        volume->directory = volume->path + sizeof K3S_VOLUMES_DIR;
        if (claim->volume[0] != '\0' && strchr(volume->directory, '/') == NULL)
            return true;
    }
    return false;
}

static int find_volume(const json_t *claims, const char *name, struct volume *volume,
                       struct err *err)
{
    for (*volume = (struct volume){0}; next_volume(claims, volume);)
        if (strcmp(volume->name, name) == 0)
            return ERR_NONE;
    err_set(err, ERR_NOTFOUND,
            "k3s has no such PersistentVolumeClaim with a volume. See: kubectl get pvc -A");
    return ERR_NOTFOUND;
}

static int require_command(const char *command, const char *annotation, struct err *err)
{
    if (command[0] == '\0')
        return err_set(err, ERR_INVALID, "a dump needs the annotation %s on its claim", annotation);
    return ERR_NONE;
}

static int set_new_id(const struct job *job, const struct volume *volume, struct err *err)
{
    char id[K3S_ID_TEXT];
    uint64_t random;

    keys_random(&random, sizeof random);
    snprintf(id, sizeof id, "%016llx", (unsigned long long)random);
    return os_storage_set_volume_id(job->state_dir, volume->directory, id, err);
}

/* ---- backups ---- */

static int require_stopped(struct job *job, const struct volume *volume, struct err *err)
{
    json_t *pods;
    int rc = pods_list(job, &volume->claim, &pods, err);

    if (rc == ERR_NONE && k3s_next_pod(pods, &volume->claim, &(struct pod){0}))
        rc = err_set(err, ERR_CONFLICT,
                     "its pod has started again, because it tolerates every taint or names its "
                     "node. Use " K3S_BACKUP_MODE ": dump");
    json_decref(pods);
    return rc;
}

static int send_stopped(struct job *job, const struct volume *volume,
                        const struct copy_request *request, struct err *err)
{
    int rc = pods_delete(job, &volume->claim, true, err);

    if (rc == ERR_NONE)
        rc = pods_block(job, err);
    if (rc == ERR_NONE)
        rc = pods_delete(job, &volume->claim, false, err);
    if (rc == ERR_NONE)
        rc = require_stopped(job, volume, err);
    if (rc == ERR_NONE)
        rc = job_send(job, request, err);
    if (rc == ERR_NONE)
        rc = require_stopped(job, volume, err);
    if (rc == ERR_NONE)
        return pods_unblock(job, err);
    (void)pods_unblock(job, NULL); /* or by the next job */
    return rc;
}

static int send_dump(struct job *job, const struct volume *volume, struct copy_request *request,
                     struct err *err)
{
    char file[PATH_MAX];
    const char *command = volume->claim.backup_command;
    struct stat dump;
    int rc = require_command(command, K3S_BACKUP_COMMAND, err);

    if (rc == ERR_NONE)
        rc = os_path_format(file, err, "%s/" DUMP_FILE, job->out);
    if (rc == ERR_NONE)
        rc = job_empty_dir(job->out, 0700, err);
    if (rc == ERR_NONE)
        rc = pods_exec(job, &volume->claim, &(struct exec_call){.command = command, .output = file},
                       0, err);
    if (rc == ERR_NONE && (os_stat(file, &dump) != 0 || dump.st_size == 0))
        rc = err_set(err, ERR_INVALID,
                     K3S_BACKUP_COMMAND " has written nothing to its standard output");
    request->kind = COPY_DUMP;
    snprintf(request->source, sizeof request->source, "%.1000s", job->out);
    return rc == ERR_NONE ? job_send(job, request, err) : rc;
}

static int backup_volume(struct job *job, const struct volume *volume, bool only_if_due,
                         struct err *err)
{
    const char *mode = volume->claim.mode;
    struct copy_request request = {
        .kind = COPY_FILES, .keep = COPIES_KEPT, .live = strcmp(mode, "files") == 0};

    if (mode[0] == '\0')
        return err_set(
            err, ERR_INVALID,
            "choose a backup method first: kubectl -n %s annotate pvc %s " K3S_BACKUP_MODE
            "=stop (for a database; else =files)",
            volume->claim.space, volume->claim.name);
    snprintf(request.source, sizeof request.source, "%s", volume->path);
    snprintf(request.name, sizeof request.name, "%s", volume->name);
    os_storage_volume_id(job->state_dir, volume->directory, request.folder);
    if (request.folder[0] == '\0' && set_new_id(job, volume, err) != ERR_NONE)
        return err->code;
    os_storage_volume_id(job->state_dir, volume->directory, request.folder);
    if (only_if_due && !job_is_due(job, request.name, request.folder))
        return ERR_NONE;
    if (job_require_holder(job, &request, err) != ERR_NONE)
        return err->code;
    if (strcmp(mode, "files") == 0)
        return job_send(job, &request, err);
    if (strcmp(mode, "stop") == 0)
        return send_stopped(job, volume, &request, err);
    if (strcmp(mode, "dump") == 0)
        return send_dump(job, volume, &request, err);
    return err_set(err, ERR_INVALID, K3S_BACKUP_MODE " is \"%.40s\"; expected files, stop or dump",
                   mode);
}

/* One volume's failure does not keep the others from being copied. */
static int backup_all(struct job *job, const json_t *claims, struct err *err)
{
    int rc = ERR_NONE;

    for (struct volume volume = {0}; next_volume(claims, &volume);) {
        struct err why;

        if (volume.claim.mode[0] != '\0' && access(volume.path, F_OK) == 0 &&
            backup_volume(job, &volume, true, &why) != ERR_NONE)
            rc = err_set(err, why.code, "%s was not copied: %s", volume.name, why.text);
    }
    return rc;
}

int volumes_backup(struct job *job, const char *name, struct err *err)
{
    struct volume volume;
    json_t *claims = NULL;
    int rc = list_claims(job, &claims, err);

    if (rc == ERR_NONE && name == NULL)
        rc = backup_all(job, claims, err);
    else if (rc == ERR_NONE && (rc = find_volume(claims, name, &volume, err)) == ERR_NONE)
        rc = backup_volume(job, &volume, false, err);
    json_decref(claims);
    return rc;
}

/* ---- restores ---- */

/* Puts the directory @from in the volume's place and the present one at @aside; "": there was
 * none. The volume's path never vanishes, and a running pod keeps the directory that it has. */
static int swap_in(const struct volume *volume, const char *from, char aside[PATH_MAX],
                   struct err *err)
{
    int rc = os_folder_sync(from, err);

    aside[0] = '\0';
    if (rc == ERR_NONE && access(volume->path, F_OK) == 0)
        rc = os_storage_aside_path(volume->path, aside, err);
    if (rc != ERR_NONE)
        return rc;
    if (rename(from, aside[0] != '\0' ? aside : volume->path) != 0 ||
        (aside[0] != '\0' &&
         renameat2(AT_FDCWD, aside, AT_FDCWD, volume->path, RENAME_EXCHANGE) != 0))
        return err_errno(err, ERR_IO, errno, "replace %s", volume->path);
    return os_file_sync_parent(AT_FDCWD, volume->path, err);
}

/* The volumes may be on another disk than the state directory. */
static int move_files(const char *staged, struct err *err)
{
    static const char target[] = NEW_DIR;
    const char *const argv[] = {"mv", "-T", "--", staged, target, NULL};
    int rc = os_folder_remove(NEW_DIR, err);

    return rc == ERR_NONE ? child_call(argv, "", JOB_LONG_MS, err) : rc;
}

/* The server rejects a new card under an old node's name until that node's password is deleted. */
static int admit_new_card(struct job *job, struct err *err)
{
    char secret[NODE_NAME_MAX + 32];
    const struct kubectl_call call = {
        .words = {"delete", "secret", secret, "-n", "kube-system", "--ignore-not-found"}};

    snprintf(secret, sizeof secret, "%s.node-password.k3s", job->node);
    return kubectl_run(job, &call, NULL, err);
}

/* If the command fails, the previous directory comes back, or else none is left: the pod must not
 * go on with a database that is empty or half loaded. */
static int load_dump(struct job *job, const struct volume *volume, const char *command,
                     const char *staged, const char *previous, struct err *err)
{
    char file[PATH_MAX], failed[PATH_MAX];
    int rc = os_path_format(file, err, "%s/" DUMP_FILE, staged);

    job_progress("Waiting for a ready pod on the empty volume");
    if (rc == ERR_NONE)
        rc = pods_exec(job, &volume->claim, &(struct exec_call){.command = command, .input = file},
                       READY_S, err);
    if (rc == ERR_NONE)
        return ERR_NONE;
    if (previous[0] != '\0')
        (void)swap_in(volume, previous, failed, NULL);
    else if (os_storage_aside_path(volume->path, failed, NULL) == ERR_NONE)
        (void)rename(volume->path, failed);
    (void)pods_delete(job, &volume->claim, false, NULL);
    return rc;
}

static int restore_volume(struct job *job, const struct volume *volume,
                          const struct listing_entry *source, struct err *err)
{
    bool dump = source->kind == LISTING_DUMP, copy = source->kind != LISTING_ASIDE;
    char staged[PATH_MAX], aside[PATH_MAX];
    const char *command = volume->claim.restore_command;
    int rc = dump ? require_command(command, K3S_RESTORE_COMMAND, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = pods_delete(job, &volume->claim, true, err);
    if (rc == ERR_NONE && copy)
        rc = job_fetch(job, source, staged, err);
    if (rc == ERR_NONE && mkdir(K3S_VOLUMES_DIR, 0700) != 0 && errno != EEXIST)
        rc = err_errno(err, ERR_IO, errno, "create " K3S_VOLUMES_DIR);
    if (rc == ERR_NONE && copy) /* local-path gives a new volume the mode 0777 */
        rc = dump ? job_empty_dir(NEW_DIR, 0777, err) : move_files(staged, err);
    /* Until the restore is complete, a backup must not count as one of the copy's folder. */
    if (rc == ERR_NONE)
        rc = set_new_id(job, volume, err);
    if (rc == ERR_NONE && access(volume->path, F_OK) != 0)
        rc = admit_new_card(job, err);
    if (rc == ERR_NONE)
        rc = swap_in(volume, copy ? NEW_DIR : source->path, aside, err);
    if (rc == ERR_NONE)
        rc = pods_delete(job, &volume->claim, false, err);
    if (rc == ERR_NONE && dump)
        rc = load_dump(job, volume, command, staged, aside, err);
    if (rc == ERR_NONE && copy)
        rc = os_storage_set_volume_id(job->state_dir, volume->directory, source->folder, err);
    if (rc == ERR_NONE)
        text_put(&job->done, "%s was restored on %s from %s%s", volume->name, job->node, source->id,
                 aside[0] != '\0' ? ". Its previous directory is set aside" : "");
    (void)os_staged_remove(job->state_dir, volume->name, NULL);
    return rc;
}

/* A failed restore that leaves the previous directory in place also leaves its id. Otherwise the
 * volume's copies would count as those of an earlier folder. */
static int restore_or_keep_id(struct job *job, const struct volume *volume,
                              const struct listing_entry *source, struct err *err)
{
    char id[K3S_ID_TEXT];
    struct stat before, after;
    bool existed = os_stat(volume->path, &before) == 0;
    int rc;

    os_storage_volume_id(job->state_dir, volume->directory, id);
    rc = restore_volume(job, volume, source, err);
    if (rc != ERR_NONE && existed && os_stat(volume->path, &after) == 0 &&
        after.st_ino == before.st_ino)
        (void)os_storage_set_volume_id(job->state_dir, volume->directory, id, NULL);
    return rc;
}

int volumes_restore(struct job *job, const struct listing_entry *source, struct err *err)
{
    struct volume volume;
    json_t *claims = NULL;
    char own[NODE_NAME_TEXT];
    const char *node;
    int rc = list_claims(job, &claims, err);

    if (rc == ERR_NONE)
        rc = find_volume(claims, source->name, &volume, err);
    node = rc == ERR_NONE ? volume.claim.node : "";
    os_node_name_read(job->node, own);
    if (node[0] != '\0' && strcmp(node, own) != 0)
        rc = err_set(err, ERR_CONFLICT,
                     "its claim is bound to %s: add --node %s. If that Pi is permanently lost, "
                     "delete the claim and its pod, so that k3s creates a new volume",
                     node, node);
    if (rc == ERR_NONE)
        rc = restore_or_keep_id(job, &volume, source, err);
    json_decref(claims);
    return rc;
}
