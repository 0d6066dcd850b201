/* The sealed copy of a k3s server: its SQLite datastore, and the token that encrypts the
 * certificates in there (docs.k3s.io/datastore/backup-restore). A copy has two files:
 *
 *   datastore.sealed   the files below, in the format of agentctl backup
 *   keys.json          {NODE: its data key, sealed to that member}
 *
 * A new card has a new identity, so it asks the other members for the passphrase. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/keys/seal.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/worker/k3s/job.h"

#define SEALED_FILE "datastore.sealed"
#define KEYS_FILE "keys.json"
#define COPIES_KEPT 7
#define PART_DIR K3S_RESTORE_DIR ".part"

/* Names in the archive, and below K3S_RESTORE_DIR. */
#define DATABASE "server/db/state.db"
#define TOKEN "server/token"
#define PASSWORD "password"

/* ---- backup ---- */

static int add_file(struct backup_writer *writer, const char *name, const char *path,
                    struct err *err)
{
    struct archive_file file = {.mode = 0600};
    uint8_t buffer[BACKUP_PIECE];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat info = {0};
    int rc = fd >= 0 && os_fstat(fd, &info) == 0 ? ERR_NONE
                                                 : err_errno(err, ERR_IO, errno, "open %s", path);

    snprintf(file.path, sizeof file.path, "%s", name);
    file.size = (uint64_t)info.st_size;
    if (rc == ERR_NONE)
        rc = backup_write(writer, buffer, archive_encode_header(&file, buffer), err);
    for (uint64_t left = file.size; left > 0 && rc == ERR_NONE;) {
        size_t size = left < sizeof buffer ? (size_t)left : sizeof buffer;

        rc = os_read_all(fd, buffer, size) == (ssize_t)size
                 ? backup_write(writer, buffer, size, err)
                 : err_set(err, ERR_IO, "%s cannot be read to its end", path);
        left -= size;
    }
    keys_wipe(buffer, sizeof buffer);
    if (fd >= 0)
        close(fd);
    return rc;
}

static int write_sealed(const struct job *job, const char *staged, const char *passphrase,
                        struct err *err)
{
    struct backup_writer writer;
    char database[PATH_MAX], path[PATH_MAX];
    FILE *out;
    int rc = os_path_format(database, err, "%s/state.db", staged);

    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/" SEALED_FILE, job->out);
    if (rc != ERR_NONE)
        return rc;
    out = fopen(path, "we");
    if (out == NULL)
        return err_errno(err, ERR_IO, errno, "create %s", path);
    rc = backup_write_begin(&writer, out, passphrase, strlen(passphrase), err);
    if (rc == ERR_NONE)
        rc = add_file(&writer, DATABASE, database, err);
    if (rc == ERR_NONE)
        rc = add_file(&writer, TOKEN, K3S_TOKEN, err);
    if (rc == ERR_NONE && access(K3S_NODE_PASSWORD, F_OK) == 0)
        rc = add_file(&writer, PASSWORD, K3S_NODE_PASSWORD, err);
    if (rc == ERR_NONE)
        rc = backup_write(&writer, "\0", 2, err); /* the end of the archive */
    if (backup_write_end(&writer, rc == ERR_NONE, err) != ERR_NONE)
        rc = err->code;
    fclose(out); /* backup_write_end has flushed it */
    return rc;
}

static int write_keys(const struct job *job, const uint8_t key[SEAL_KEY], struct err *err)
{
    json_t *members = NULL, *keys = json_object();
    char path[PATH_MAX];
    int rc = client_request(&job->context, "GET", "/v1/secrets/keys", NULL, &members, NULL, err);

    for (struct answer_key member = {0}; answer_next_key(members, &member);) {
        uint8_t public_key[KEYS_PUBLIC];
        char sealed[SEAL_KEY_TEXT];

        if (seal_public_parse(member.key, public_key) != ERR_NONE ||
            seal_key(public_key, key, sealed) != ERR_NONE ||
            json_object_set_new(keys, member.node, json_string(sealed)) != 0)
            rc = err_set(err, ERR_INVALID, "cannot seal the copy to %s", member.node);
    }
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/" KEYS_FILE, job->out);
    if (rc == ERR_NONE && json_dump_file(keys, path, JSON_INDENT(1)) != 0)
        rc = err_errno(err, ERR_IO, errno, "write %s", path);
    json_decref(members);
    json_decref(keys);
    return rc;
}

int datastore_backup(struct job *job, struct err *err)
{
    const struct copy_request snapshot = {.source = K3S_SERVER_DIR "/db",
                                          .live = true,
                                          .kind = COPY_STAGED,
                                          .name = K3S_DATASTORE_NAME};
    struct copy_request request = {
        .kind = COPY_FILES, .name = K3S_DATASTORE_NAME, .keep = COPIES_KEPT};
    char staged[PATH_MAX], passphrase[HMAC_SHA256_TEXT];
    uint8_t key[SEAL_KEY];
    int rc;

    os_storage_datastore_id(request.folder);
    if (!os_storage_has_datastore() || request.folder[0] == '\0')
        return err_set(err, ERR_NOTFOUND,
                       "%s has no SQLite datastore with a token in " K3S_SERVER_DIR, job->node);
    snprintf(request.source, sizeof request.source, "%.1000s", job->out);
    seal_new_key(key);
    seal_passphrase(key, passphrase);
    job_progress("Sealing the datastore");
    rc = job_empty_dir(job->out, 0700, err);
    if (rc == ERR_NONE)
        rc = job_stage(job, job->node, &snapshot, staged, err);
    if (rc == ERR_NONE)
        rc = write_sealed(job, staged, passphrase, err);
    if (rc == ERR_NONE)
        rc = write_keys(job, key, err);
    keys_wipe(key, sizeof key);
    keys_wipe(passphrase, sizeof passphrase);
    (void)os_staged_remove(job->state_dir, K3S_DATASTORE_NAME, NULL);
    return rc == ERR_NONE ? job_send(job, &request, err) : rc;
}

/* ---- restore ---- */

static int ask_passphrase(const struct job *job, const char *staged,
                          char passphrase[HMAC_SHA256_TEXT], struct err *err)
{
    json_t *keys, *answers = NULL;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" KEYS_FILE, staged);

    keys = rc == ERR_NONE ? json_load_file(path, 0, NULL) : NULL;
    if (!json_is_object(keys))
        rc = err_set(err, ERR_CORRUPT, "the copy has no readable " KEYS_FILE);
    else
        rc = client_request(&job->context, "POST", "/v1/k3s/key", keys, &answers, NULL, err);
    snprintf(passphrase, HMAC_SHA256_TEXT, "%s", k3s_decode_passphrase(answers));
    if (rc == ERR_NONE && passphrase[0] == '\0')
        rc = err_set(err, ERR_DENIED,
                     "no reachable Pi can decrypt the copy. It is sealed to the nodes that were "
                     "members when it was created: switch one of them on");
    json_decref(keys);
    json_decref(answers);
    return rc;
}

static int on_file(void *context, const struct archive_file *file, struct err *err)
{
    int *fd = context;
    char path[PATH_MAX];

    if (*fd >= 0)
        close(*fd);
    *fd = -1;
    if (strcmp(file->path, DATABASE) != 0 && strcmp(file->path, TOKEN) != 0 &&
        strcmp(file->path, PASSWORD) != 0)
        return err_set(err, ERR_VERSION,
                       "the copy has a file that this version does not know: %.100s", file->path);
    snprintf(path, sizeof path, PART_DIR "/%s", file->path);
    *fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return *fd >= 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "create %s", path);
}

static int on_content(void *context, const uint8_t *data, size_t len, struct err *err)
{
    return os_write_all(*(const int *)context, data, len)
               ? ERR_NONE
               : err_errno(err, ERR_IO, errno, "write to " PART_DIR);
}

static int unseal(const char *staged, const char *passphrase, struct err *err)
{
    int fd = -1;
    struct archive_reader reader = {.file = on_file, .content = on_content, .context = &fd};
    char path[PATH_MAX];
    FILE *in;
    int rc = os_path_format(path, err, "%s/" SEALED_FILE, staged);

    if (rc != ERR_NONE)
        return rc;
    if (mkdir(PART_DIR "/server", 0700) != 0 || mkdir(PART_DIR "/server/db", 0700) != 0)
        return err_errno(err, ERR_IO, errno, "create " PART_DIR "/server");
    in = fopen(path, "re");
    if (in == NULL)
        return err_errno(err, ERR_CORRUPT, errno, "open the copy's " SEALED_FILE);
    rc = backup_read(in, passphrase, strlen(passphrase), &reader, err);
    fclose(in);
    if (fd >= 0)
        close(fd);
    if (rc == ERR_NONE &&
        (access(PART_DIR "/" DATABASE, F_OK) != 0 || access(PART_DIR "/" TOKEN, F_OK) != 0))
        rc = err_set(err, ERR_CORRUPT, "the copy lacks the datastore or the token");
    return rc;
}

static int unpack_copy(struct job *job, const struct listing_entry *copy, struct err *err)
{
    char staged[PATH_MAX], passphrase[HMAC_SHA256_TEXT];
    int rc = job_fetch(job, copy, staged, err);

    if (rc == ERR_NONE)
        rc = ask_passphrase(job, staged, passphrase, err);
    if (rc == ERR_NONE)
        rc = unseal(staged, passphrase, err);
    keys_wipe(passphrase, sizeof passphrase);
    (void)os_staged_remove(job->state_dir, K3S_DATASTORE_NAME, NULL);
    return rc;
}

/* It is copied, not moved, so that a power cut cannot lose it. */
static int duplicate_aside(const struct listing_entry *aside, struct err *err)
{
    static const char target[] = PART_DIR "/server";
    const char *const argv[] = {"cp", "-a", "-T", "--", aside->path, target, NULL};

    return child_call(argv, "", JOB_LONG_MS, err);
}

int datastore_restore(struct job *job, const struct listing_entry *source, struct err *err)
{
    int rc;

    if (access(K3S_RESTORE_DIR, F_OK) == 0)
        return err_set(err, ERR_BUSY,
                       "a restored datastore is waiting in " K3S_RESTORE_DIR
                       " already: see agentctl status");
    (void)mkdir("/var/lib/rancher", 0755); /* k3s may not be installed yet */
    (void)mkdir(K3S_DIR, 0755);
    rc = job_empty_dir(PART_DIR, 0700, err);
    if (rc == ERR_NONE)
        rc = source->kind == LISTING_ASIDE ? duplicate_aside(source, err)
                                           : unpack_copy(job, source, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(PART_DIR, err);
    if (rc == ERR_NONE && rename(PART_DIR, K3S_RESTORE_DIR) != 0)
        rc = err_errno(err, ERR_IO, errno, "create " K3S_RESTORE_DIR);
    if (rc == ERR_NONE)
        rc = os_file_sync_parent(AT_FDCWD, K3S_RESTORE_DIR, err);
    if (rc == ERR_NONE)
        text_put(&job->done,
                 "The datastore of %s is on %s. k3s starts from it now; agentctl status shows when "
                 "it is ready",
                 source->id, job->node);
    (void)os_folder_remove(PART_DIR, NULL);
    return rc;
}

/* ---- the first start ---- */

int datastore_check_fresh(const struct job *job, struct err *err)
{
    const struct listing_entry *copy = listing_find(&job->list, K3S_DATASTORE_NAME).copies;
    char text[24];

    if (copy != NULL)
        return err_set(err, ERR_CONFLICT,
                       "k3s has no datastore here; %s has a copy, %s old: agentctl restore "
                       "k3s %s. To start empty: agentctl restore k3s --empty",
                       copy->node, age_of(copy->time, text, sizeof text), copy->id);
    for (struct answer_member node = {0}; answer_next_member(job->status, &node);) {
        bool has_answered = node.is_alive && !listing_lacks(&job->list, node.name);

        if ((job_can_hold(job, &node) || node.version[0] == '\0') && !has_answered)
            return err_set(err, ERR_UNREACHABLE,
                           "k3s has no datastore here, and waits for %s, which may have a copy. To "
                           "start empty: agentctl restore k3s --empty",
                           node.name);
    }
    return ERR_NONE;
}
