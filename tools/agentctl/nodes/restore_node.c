/* agentctl restore FILE: turns a new SD card into the node that was backed up. On a member of the
 * same cluster, it restores only the cluster key. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define PATH_SIZE 4096
#define STATE_DIR "/var/lib/covey"
#define STAGE "restore.new"
#define KEY_FILE_MAX 4096 /* bytes of a key's file */

struct small_file {
    const char *name;
    size_t len;
    char bytes[KEY_FILE_MAX];
};

struct restore_job {
    char state_dir[PATH_SIZE];
    struct small_file key, flock; /* the cluster key, and its public half */
    struct small_file *small;     /* the one of these two that is being read; NULL: neither */
    bool member;                  /* this node is a member: only the key is restored */
    int fd;                       /* the file that is being written; -1: none */
};

/* ---- reading ---- */

static int write_file(struct restore_job *r, const struct archive_file *file, struct err *err)
{
    char path[PATH_SIZE];
    int rc;

    if (snprintf(path, sizeof path, "%s/" STAGE "/%s", r->state_dir, file->path) >=
        (int)sizeof path)
        return err_set(err, ERR_LIMIT, "%s: the path is too long", file->path);
    rc = os_folder_make_parents(path, 0755, false, err);
    if (rc != ERR_NONE)
        return rc;
    if (r->fd >= 0)
        close(r->fd);
    r->fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (r->fd < 0 || fchmod(r->fd, file->mode) != 0)
        return err_errno(err, ERR_IO, errno, "write %s", path);
    return ERR_NONE;
}

static int on_archive_file(void *context, const struct archive_file *file, struct err *err)
{
    struct restore_job *r = context;

    r->small = strcmp(file->path, r->key.name) == 0     ? &r->key
               : strcmp(file->path, r->flock.name) == 0 ? &r->flock
                                                        : NULL;
    if (r->small != NULL && file->size > KEY_FILE_MAX)
        return err_set(err, ERR_CORRUPT, "%s in the backup is not a valid key", file->path);
    return r->member ? ERR_NONE : write_file(r, file, err);
}

static int on_archive_content(void *context, const uint8_t *data, size_t len, struct err *err)
{
    struct restore_job *r = context;

    if (r->small != NULL) {
        memcpy(r->small->bytes + r->small->len, data, len);
        r->small->len += len;
    }
    if (r->member || os_write_all(r->fd, data, len))
        return ERR_NONE;
    return err_errno(err, ERR_IO, errno, "write the restored files");
}

/* ---- a member gets the cluster key ---- */

/* Writes the cluster key atomically, readable only by root. */
static int write_key(const struct restore_job *r, struct err *err)
{
    char path[PATH_SIZE + 16];
    int rc;

    snprintf(path, sizeof path, "%s/%s", r->state_dir, r->key.name);
    rc = os_file_replace(AT_FDCWD, path, r->key.bytes, r->key.len, 0600, OS_DURABLE, err);
    if (rc != ERR_NONE && errno == EACCES)
        return err_errno(err, ERR_DENIED, EACCES, "write %s", path);
    return rc;
}

static int restore_cluster_key(const struct restore_job *r, struct err *err)
{
    char path[PATH_SIZE + 16];
    char *own = NULL;
    size_t len = 0;
    int rc;

    snprintf(path, sizeof path, "%s/%s", r->state_dir, r->flock.name);
    rc = secret_file_read(path, KEY_FILE_MAX, &own, &len, err);
    if (rc != ERR_NONE)
        return rc;
    if (len != r->flock.len || memcmp(own, r->flock.bytes, len) != 0)
        rc = err_set(err, ERR_CONFLICT,
                     "this node and the backup belong to different clusters, or the cluster key "
                     "was replaced after the backup, which is then not needed. To restore a whole "
                     "node, stop agentd and rename its state directory, which may hold data");
    else if (r->key.len == 0)
        rc = err_set(err, ERR_NOTFOUND,
                     "this node is already a member of that cluster, and the backup does not "
                     "contain the cluster key: there is nothing to restore");
    secret_free(own, len);
    return rc == ERR_NONE ? write_key(r, err) : rc;
}

/* ---- a new card becomes the node ---- */

static void remove_tree(const char *state_dir, const char *name)
{
    char path[PATH_SIZE + 256];

    snprintf(path, sizeof path, "%s/%s", state_dir, name);
    (void)os_folder_remove(path, NULL);
}

static int move_staged(const struct restore_job *r, const char *name, struct err *err)
{
    char from[PATH_SIZE + 272];
    char to[PATH_SIZE + 256];

    snprintf(from, sizeof from, "%s/" STAGE "/%s", r->state_dir, name);
    snprintf(to, sizeof to, "%s/%s", r->state_dir, name);
    remove_tree(r->state_dir, name);
    return rename(from, to) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "write %s", to);
}

/* Restores the ssh keys for git push, unless the new card has some: those are newer. */
static int move_ssh_keys(const struct restore_job *r, struct err *err)
{
    char from[PATH_SIZE + 32];
    char to[PATH_SIZE + 16];

    snprintf(from, sizeof from, "%s/" STAGE "/" BACKUP_PUSHERS, r->state_dir);
    snprintf(to, sizeof to, "%s/" BACKUP_PUSHERS, r->state_dir);
    if (rename(from, to) == 0 || errno == ENOENT || errno == ENOTEMPTY || errno == EEXIST)
        return ERR_NONE;
    return err_errno(err, ERR_IO, errno, "write %s", to);
}

/* Moves the staged files into place. The public key comes last, because its presence marks the node
 * as a member of a cluster. */
static int move_all_staged(const struct restore_job *r, struct err *err)
{
    char path[PATH_SIZE + 16];
    const struct dirent *entry;
    int rc = ERR_NONE;
    DIR *dir;
    int fd;

    snprintf(path, sizeof path, "%s/restored", r->state_dir); /* see os_start_restored */
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "write %s", path);
    remove_tree(r->state_dir, "covey.db-wal");
    remove_tree(r->state_dir, "covey.db-shm");
    snprintf(path, sizeof path, "%s/" STAGE, r->state_dir);
    dir = opendir(path);
    while (dir != NULL && rc == ERR_NONE && (entry = readdir(dir)) != NULL)
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, r->flock.name) != 0)
            rc = move_staged(r, entry->d_name, err);
    if (dir != NULL)
        closedir(dir);
    if (rc == ERR_NONE)
        rc = move_ssh_keys(r, err);
    if (rc == ERR_NONE)
        backup_note(r->state_dir); /* the backup that is being restored counts as one */
    if (rc == ERR_NONE && syncfs(fd) != 0)
        rc = err_errno(err, ERR_IO, errno, "write %s", r->state_dir);
    if (rc == ERR_NONE)
        rc = move_staged(r, r->flock.name, err);
    (void)syncfs(fd);
    close(fd);
    return rc;
}

/* ---- the command ---- */

/* Begins @r: finds the state directory and whether it belongs to a member. An agent that uses it
 * and has not joined a cluster must be stopped first. */
static int begin_job(const struct context *context, struct restore_job *r, struct err *err)
{
    const char *dir = option_value(context, "--state-dir");
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *agent_dir = member_string(json_object_get(status, "machine"), "stateDir");
    char path[PATH_SIZE + 16];
    bool runs;

    *r = (struct restore_job){.key.name = "cluster.key", .flock.name = "cluster.pub", .fd = -1};
    if (dir == NULL || dir[0] == '\0')
        dir = status != NULL ? agent_dir : STATE_DIR;
    snprintf(r->state_dir, sizeof r->state_dir, "%s", dir);
    runs = status != NULL && strcmp(agent_dir, r->state_dir) == 0;
    json_decref(status);
    snprintf(path, sizeof path, "%s/%s", r->state_dir, r->flock.name);
    r->member = access(path, F_OK) == 0;
    if (!r->member && runs)
        return err_set(
            err, ERR_BUSY,
            "agentd is running: sudo systemctl stop agentd, then restore, then start it");
    return ERR_NONE;
}

/* Two commands would share the staged files. The other one may also have finished meanwhile. */
static int lock_new_card(const struct restore_job *r, int *lock, struct err *err)
{
    if (mkdir(r->state_dir, 0711) != 0 && errno != EEXIST)
        return err_errno(err, errno == EACCES ? ERR_DENIED : ERR_IO, errno, "create %s",
                         r->state_dir);
    if (os_folder_lock(r->state_dir, lock, err) != ERR_NONE)
        return err->code;
    if (faccessat(*lock, r->flock.name, F_OK, 0) != 0)
        return ERR_NONE;
    close(*lock);
    return err_set(err, ERR_CONFLICT,
                   "another command has just restored %s, so this one has changed nothing",
                   r->state_dir);
}

static int restore_archive(struct restore_job *r, FILE *in, const char *passphrase, size_t len,
                           struct err *err)
{
    struct archive_reader reader = {
        .file = on_archive_file, .content = on_archive_content, .context = r};
    char stage[PATH_SIZE + 16];
    int lock = -1;
    int rc = r->member ? ERR_NONE : lock_new_card(r, &lock, err);

    if (rc != ERR_NONE)
        return rc;
    os_hangup_ignore(); /* a backup that is cut off is not read to its end */
    snprintf(stage, sizeof stage, "%s/" STAGE, r->state_dir);
    if (!r->member) {
        remove_tree(r->state_dir, STAGE);
        if (mkdir(stage, 0700) != 0)
            rc = err_errno(err, errno == EACCES ? ERR_DENIED : ERR_IO, errno, "create %s", stage);
    }
    if (rc == ERR_NONE)
        rc = backup_read(in, passphrase, len, &reader, err);
    if (r->fd >= 0)
        close(r->fd);
    if (rc == ERR_NONE && r->flock.len == 0)
        rc = err_set(err, ERR_INVALID, "this backup is of a node that was not in a cluster");
    if (rc == ERR_NONE)
        rc = r->member ? restore_cluster_key(r, err) : move_all_staged(r, err);
    if (!r->member) {
        remove_tree(r->state_dir, STAGE);
        close(lock);
    }
    return rc;
}

static int restore_from_file(const struct context *context, struct restore_job *r, const char *path,
                             const char *passphrase_file, struct err *err)
{
    FILE *in = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    char *passphrase = NULL;
    size_t len = 0;
    int rc;

    if (in == NULL)
        return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "read %s", path);
    rc = begin_job(context, r, err);
    if (rc == ERR_NONE)
        rc = passphrase_read(passphrase_file, false, &passphrase, &len, err);
    if (rc == ERR_NONE)
        rc = restore_archive(r, in, passphrase, len, err);
    secret_free(passphrase, len);
    if (in != stdin)
        fclose(in);
    if (rc == ERR_NONE && !context->quiet)
        puts(r->member
                 ? "This node has the cluster key as soon as agentd has restarted: sudo "
                   "systemctl restart agentd"
                 : "Restored. Next: sudo systemctl start agentd. Never boot the old SD card "
                   "again: it has the same identity.\nIf this node was revoked or replaced "
                   "after the backup, the cluster will refuse it: see docs/reference/nodes.md");
    return rc;
}

static int check_is_new(const struct restore_job *r, struct err *err)
{
    static const char *const patterns[] = {"instances/*", "data/copies/*", "data/aside/*",
                                           "data/current/*/[ab]"};
    int rc = ERR_NONE;

    if (r->member)
        return err_set(
            err, ERR_CONFLICT,
            "this Pi is in a cluster, so nothing was changed. To restore only data: "
            "agentctl restore --offsite. To bring back the apps of a lost cluster, leave the "
            "repository out and pipe the recovery sheet in");
    for (size_t i = 0; rc == ERR_NONE && i < sizeof patterns / sizeof patterns[0]; i++) {
        glob_t found;

        rc = os_folder_glob(r->state_dir, patterns[i], 0, &found, err);
        if (rc == ERR_NONE && found.gl_pathc > 0)
            rc = err_set(err, ERR_CONFLICT,
                         "%s has data, so nothing was changed. Rename %s first, or use a new card",
                         found.gl_pathv[0], r->state_dir);
        globfree(&found);
    }
    return rc;
}

int restore_node_plain(const struct context *context, FILE *in, struct err *err)
{
    struct restore_job r;
    int rc = begin_job(context, &r, err);

    if (rc == ERR_NONE)
        rc = check_is_new(&r, err);
    if (rc == ERR_NONE && in != NULL)
        rc = restore_archive(&r, in, NULL, 0, err);
    keys_wipe(&r, sizeof r);
    return rc;
}

int restore_node_into(const char *folder, FILE *in, struct err *err)
{
    struct restore_job r = {.key.name = "cluster.key", .flock.name = "cluster.pub", .fd = -1};
    int rc = os_path_format(r.state_dir, err, "%s", folder);

    if (rc == ERR_NONE)
        rc = restore_archive(&r, in, NULL, 0, err);
    keys_wipe(&r, sizeof r);
    return rc;
}

int restore_node(const struct context *context, int argc, char **argv)
{
    const char *passphrase_file = option_value(context, "--passphrase-file");
    struct restore_job r;
    struct err err;
    int rc;

    if (argc != 1 || (strcmp(argv[0], "-") == 0 && passphrase_file == NULL))
        return usage("restore", "needs a file from agentctl backup, or - for standard input "
                                "together with --passphrase-file");
    rc = keys_start(&err);
    if (rc == ERR_NONE)
        rc = restore_from_file(context, &r, argv[0], passphrase_file, &err);
    keys_wipe(&r, sizeof r);
    return rc == ERR_NONE ? 0 : fail(&err);
}
