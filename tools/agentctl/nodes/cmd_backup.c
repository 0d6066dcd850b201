/* agentctl backup: writes what a node needs after its SD card fails to one encrypted file. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_backup_age.h"
#include "agent/sys/os_file.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define PATH_SIZE 4096
#define DEPTH_MAX 12 /* of folders in the repository */

struct backup_job {
    struct backup_writer writer;
    const char *state_dir;
    const char *store;      /* file name of the database snapshot that the agent made */
    const char *passphrase; /* NULL: the archive is plain, and has the claims of the data folders */
    size_t passphrase_len;
    struct err *err;
};

/* ---- one file ---- */

static int add_content(struct backup_job *s, int fd, const struct archive_file *file)
{
    uint8_t bytes[16384];
    uint64_t left = file->size;
    int rc = ERR_NONE;

    while (left > 0 && rc == ERR_NONE) {
        ssize_t n = read(fd, bytes, left < sizeof bytes ? (size_t)left : sizeof bytes);
        if (n <= 0)
            return err_set(s->err, ERR_BUSY, "%s changed during the backup: try again", file->path);
        rc = backup_write(&s->writer, bytes, (size_t)n, s->err);
        left -= (uint64_t)n;
    }
    keys_wipe(bytes, sizeof bytes);
    return rc;
}

/* Adds the file @from of the state directory to the backup under the name @to. */
static int add_file(struct backup_job *s, const char *from, const char *to)
{
    struct archive_file file = {0};
    uint8_t head[ARCHIVE_HEAD_MAX];
    char path[PATH_SIZE];
    struct stat st;
    size_t len = 0;
    int rc = ERR_NONE;
    int fd;

    snprintf(path, sizeof path, "%s/%s", s->state_dir, from);
    fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return err_set(s->err, ERR_BUSY, "%s was removed during the backup: try again", path);
    if (fd < 0)
        return err_errno(s->err, errno == EACCES ? ERR_DENIED : ERR_IO, errno, "read %s", path);
    if (os_fstat(fd, &st) == 0 && strlen(to) < sizeof file.path) {
        memcpy(file.path, to, strlen(to));
        file.mode = st.st_mode & 0777;
        file.size = (uint64_t)st.st_size;
        len = archive_encode_header(&file, head);
    }
    if (len == 0)
        rc = err_set(s->err, ERR_LIMIT, "cannot back up %s: its name or size is not supported",
                     path);
    if (rc == ERR_NONE)
        rc = backup_write(&s->writer, head, len, s->err);
    if (rc == ERR_NONE)
        rc = add_content(s, fd, &file);
    close(fd);
    return rc;
}

/* ---- folders ---- */

/* Whether a file at the top of the state directory is backed up: keys, peers, revocations and users
 * are. Left out are the live database (its snapshot is used), the voter set, which a restored node
 * must learn again (docs/design/leases.md, rule 11), and the disk reserve
 * (agent/sys/os_disk_reserve.h). */
static bool is_backed_up(const char *name)
{
    return strncmp(name, "covey.db", strlen("covey.db")) != 0 && strcmp(name, "voters") != 0 &&
           strncmp(name, "spare.", strlen("spare.")) != 0 && strcmp(name, "restored") != 0 &&
           strcmp(name, BACKUP_MARK) != 0;
}

static int add_folder(struct backup_job *s, const char *folder, int depth);

static int add_entry(struct backup_job *s, const char *folder, const char *name, int depth)
{
    char inner[PATH_SIZE];
    char path[PATH_SIZE];
    struct stat st;

    if (snprintf(inner, sizeof inner, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", name) >=
            (int)sizeof inner ||
        snprintf(path, sizeof path, "%s/%s", s->state_dir, inner) >= (int)sizeof path)
        return err_set(s->err, ERR_LIMIT, "%s: the path is too long", name);
    if (os_lstat(path, &st) != 0)
        return ERR_NONE; /* a temporary file was removed meanwhile */
    if (S_ISREG(st.st_mode))
        return folder[0] != '\0' || is_backed_up(name) ? add_file(s, inner, inner) : ERR_NONE;
    if (!S_ISDIR(st.st_mode) || folder[0] == '\0' || depth == DEPTH_MAX)
        return ERR_NONE;
    return add_folder(s, inner, depth + 1);
}

static int add_folder(struct backup_job *s, const char *folder, int depth)
{
    char path[PATH_SIZE];
    const struct dirent *entry;
    DIR *dir;
    int rc = ERR_NONE;

    snprintf(path, sizeof path, "%s/%s", s->state_dir, folder);
    dir = opendir(path);
    if (dir == NULL)
        return err_errno(s->err, errno == EACCES ? ERR_DENIED : ERR_IO, errno, "read %s", path);
    while (rc == ERR_NONE && (entry = readdir(dir)) != NULL) {
        bool objects = strcmp(folder, "flock.git") == 0 && strcmp(entry->d_name, "objects") == 0;
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 && !objects)
            rc = add_entry(s, folder, entry->d_name, depth);
    }
    closedir(dir);
    return rc;
}

/* The repository's refs are read before its objects: a concurrent push only adds objects. */
static int add_state(struct backup_job *s)
{
    /* The resealed keys of secrets, and the nodes that may ask for such keys (trust/reseal.c). */
    static const char *const reseal_folders[] = {"resealed", "replaced"};
    int rc = add_folder(s, "", 0);

    for (size_t i = 0; i < sizeof reseal_folders / sizeof reseal_folders[0]; i++) {
        char path[PATH_SIZE];
        snprintf(path, sizeof path, "%s/%s", s->state_dir, reseal_folders[i]);
        if (rc == ERR_NONE && access(path, F_OK) == 0)
            rc = add_folder(s, reseal_folders[i], 1);
    }
    if (rc == ERR_NONE)
        rc = add_entry(s, BACKUP_PUSHERS, "authorized_keys", 1);
    if (rc == ERR_NONE && s->passphrase == NULL)
        rc = add_entry(s, "data", "claims", 1);
    if (rc == ERR_NONE)
        rc = add_file(s, s->store, "covey.db");
    if (rc == ERR_NONE)
        rc = add_folder(s, "flock.git", 1);
    if (rc == ERR_NONE)
        rc = add_folder(s, "flock.git/objects", 2);
    return rc == ERR_NONE ? backup_write(&s->writer, "\0", 2, s->err) : rc;
}

/* ---- the command ---- */

static int write_backup(struct backup_job *s, FILE *out)
{
    int rc = backup_write_begin(&s->writer, out, s->passphrase, s->passphrase_len, s->err);
    int end;

    if (rc == ERR_NONE)
        rc = add_state(s);
    end = backup_write_end(&s->writer, rc == ERR_NONE, s->err);
    return rc == ERR_NONE ? end : rc;
}

/* Makes the user who ran sudo the file's owner, so that they can copy it off the Pi. That fails on
 * a file system without owners, such as FAT. */
static bool chown_to_sudo_user(int fd)
{
    const char *text = getenv("SUDO_UID");
    char *end = NULL;
    unsigned long uid = text != NULL ? strtoul(text, &end, 10) : 0;

    return uid != 0 && *end == '\0' && fchown(fd, (uid_t)uid, (gid_t)-1) == 0;
}

/* Writes to a duplicate of @fd, which bypasses the output filter of stdout. */
static int write_backup_to(struct backup_job *s, int fd, const char *name)
{
    FILE *out = fdopen(dup(fd), "w");
    int rc =
        out != NULL ? write_backup(s, out) : err_errno(s->err, ERR_IO, errno, "write %s", name);

    if (out != NULL && fclose(out) != 0 && rc == ERR_NONE)
        rc = err_errno(s->err, ERR_IO, errno, "write %s", name);
    return rc;
}

/* Replaces @path atomically; "-" is standard output. */
static int write_backup_file(struct backup_job *s, const char *path)
{
    struct os_replacement file;
    int rc;

    if (strcmp(path, "-") == 0)
        return write_backup_to(s, STDOUT_FILENO, "the output");
    rc = os_file_begin(&file, AT_FDCWD, path, 0600, s->err);
    if (rc != ERR_NONE)
        return rc;
    if (s->passphrase != NULL)
        (void)chown_to_sudo_user(file.fd);
    rc = write_backup_to(s, file.fd, path);
    if (rc == ERR_NONE)
        return os_file_commit(&file, OS_DURABLE, s->err);
    os_file_abort(&file);
    return rc;
}

void backup_note(const char *state_dir)
{
    char path[PATH_SIZE];
    int fd;

    snprintf(path, sizeof path, "%s/" BACKUP_MARK, state_dir);
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return;
    (void)futimens(fd, NULL);
    close(fd);
}

static int back_up_node(const struct context *context, const char *path, const char *passphrase,
                        size_t len, struct err *err)
{
    struct backup_job s = {.passphrase = passphrase, .passphrase_len = len, .err = err};
    json_t *answer = NULL;
    char copy[PATH_SIZE];
    int rc = client_post(context, "/v1/backup", NULL, &answer, err);

    if (rc != ERR_NONE)
        return rc;
    s.state_dir = member_string(answer, "stateDir");
    s.store = member_string(answer, "store");
    rc = write_backup_file(&s, path);
    snprintf(copy, sizeof copy, "%s/%s", s.state_dir, s.store);
    unlink(copy);
    if (rc == ERR_NONE && passphrase != NULL) {
        backup_note(s.state_dir);
        if (!context->quiet)
            fprintf(stderr,
                    "%s is backed up%s. Keep the file off this Pi, and the passphrase elsewhere: "
                    "anyone with both can impersonate this node\n",
                    member_string(answer, "node"),
                    member_true(answer, "holder") ? ", cluster key included" : "");
    }
    json_decref(answer);
    return rc;
}

int backup_node_plain(const struct context *context, const char *path, struct err *err)
{
    return back_up_node(context, path, NULL, 0, err);
}

static int cmd_backup(const struct context *context, int argc, char **argv)
{
    const char *file = option_value(context, "--passphrase-file");
    char *passphrase = NULL;
    struct err err;
    size_t len = 0;
    int rc;

    if (argc != 1)
        return usage("backup", "needs the file to write, or - for standard output. To back up an "
                               "app's data instead: agentctl data backup APP");
    rc = keys_start(&err);
    if (rc == ERR_NONE)
        rc = passphrase_read(file, true, &passphrase, &len, &err);
    if (rc == ERR_NONE)
        rc = back_up_node(context, argv[0], passphrase, len, &err);
    secret_free(passphrase, len);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option backup_options[] = {
    {"--passphrase-file", "FILE", .help = "read the passphrase from this file"},
    {0},
};

const struct command backup_command = {
    .name = "backup",
    .arguments = "FILE [--passphrase-file FILE]",
    .summary = "back up this node's identity (for an app's data, see: data backup)",
    .help = "For the data of apps, see agentctl data (copies on another Pi) and agentctl\n"
            "offsite (copies elsewhere). This backup restores a node on a new SD card.\n\n"
            "The backup contains the node's identity, the cluster key if this node holds it,\n"
            "the list of whom it trusts, the repository and the store. It is encrypted with a\n"
            "passphrase, read from the terminal or from one line of standard input. Workload\n"
            "data is not included. Keep the file off this Pi. - is standard output.\n",
    .examples = "  sudo agentctl backup /media/stick/pi1.backup\n",
    .options = backup_options,
    .place = PLACE_PI,
    .run = cmd_backup,
};
