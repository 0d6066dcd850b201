/* Gives restic its repository and its credentials. They are in this process' environment and in a
 * private tmpfs, and never in a command line. */
#include <errno.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/desired/offsite.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "agent/sys/os_mounts.h"
#include "proto/base/shorten.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/login/ssh_keys.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define CREDENTIAL_MAX 65536 /* bytes of a password's or an SSH key's file */

/* restic 0.14 has no option for ssh's arguments, so it finds this script as ssh. The data is
 * encrypted, so the first host key is accepted; a changed one is refused. */
#define SSH_SCRIPT                                                                                 \
    "#!/bin/sh\n"                                                                                  \
    "exec /usr/bin/ssh -i " OFFSITE_MEMORY "/key -o IdentitiesOnly=yes -o BatchMode=yes \\\n"      \
    "  -o ConnectTimeout=30 -o ServerAliveInterval=30 -o ServerAliveCountMax=10 \\\n"              \
    "  -o LogLevel=ERROR -o StrictHostKeyChecking=accept-new \\\n"                                 \
    "  -o \"UserKnownHostsFile=\\\"$COVEY_KNOWN_HOSTS\\\"\" \"$@\"\n"

void offsite_say(const struct offsite *offsite, const char *format, ...)
{
    va_list args;

    if (offsite->context->quiet)
        return;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
}

void offsite_note(const struct offsite *offsite, const char *format, ...)
{
    char text[ERR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    shorten_vformat(text, sizeof text, format, args);
    va_end(args);
    offsite_say(offsite, "Warning: %s", text);
    (void)client_post(offsite->context, "/v1/offsite",
                      json_pack("{s:s}", "warning", utf8_repair(text)), NULL, NULL);
}

static int set_variable(const char *name, const char *value, size_t len, struct err *err)
{
    char *copy = strndup(value, len);
    bool is_set = copy != NULL && setenv(name, copy, 1) == 0;

    secret_free(copy, copy != NULL ? strlen(copy) : 0);
    return is_set ? ERR_NONE : err_errno(err, ERR_INVALID, errno, "set %s", name);
}

/* A value that was sealed from a file has that file's line ending, and perhaps its BOM. */
static int set_credential(const char *name, const char *value, struct err *err)
{
    size_t len;

    value += utf8_bom_length(value, strlen(value));
    len = strcspn(value, "\r\n");
    if (len == 0 || value[len + strspn(value + len, "\r\n")] != '\0')
        return err_set(err, ERR_INVALID, "%s must be one line of text",
                       strcmp(name, "RESTIC_PASSWORD") == 0 ? "the password" : name);
    return set_variable(name, value, len, err);
}

/* ssh refuses a key with a BOM, with CR, with blanks at a line's end or without a final newline. */
static int write_ssh_key(const char *key, struct err *err)
{
    size_t size = strlen(key) + sizeof "\n", len = 0;
    char *text = malloc(size);
    int rc;

    if (text == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    key += utf8_bom_length(key, strlen(key));
    snprintf(text, size, "%s\n", key + strspn(key, " \t\r\n"));
    (void)newline_convert(text, strlen(text), NEWLINE_ANY_CR);
    for (const char *at = text; *at != '\0'; at++)
        if (*at == '\n' || at[strspn(at, " \t")] != '\n')
            text[len++] = *at;
    text[len] = '\0';
    rc = ssh_keys_check_private(text, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, OFFSITE_MEMORY "/key", text, len, 0600, OS_VOLATILE, err);
    secret_free(text, size);
    return rc;
}

static int use_ssh_key(const struct offsite *offsite, const char *key, struct err *err)
{
    static const char path[] = OFFSITE_MEMORY ":" CHILD_PATH;
    char hosts[PATH_MAX];
    int rc = write_ssh_key(key, err);

    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, OFFSITE_MEMORY "/ssh", SSH_SCRIPT, strlen(SSH_SCRIPT), 0700,
                             OS_VOLATILE, err);
    if (rc == ERR_NONE)
        rc = os_path_format(hosts, err, "%s/known_hosts", offsite->folder);
    if (rc == ERR_NONE)
        rc = set_variable("COVEY_KNOWN_HOSTS", hosts, strlen(hosts), err);
    return rc == ERR_NONE ? set_variable("PATH", path, strlen(path), err) : rc;
}

static int open_outer_view(struct offsite *offsite, struct err *err)
{
    offsite->outer_root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (offsite->outer_root < 0)
        return err_errno(err, ERR_IO, errno, "open /");
    offsite->outer_mounts = fopen(MOUNT_TABLE, "re");
    if (offsite->outer_mounts != NULL)
        return ERR_NONE;
    err_errno(err, ERR_IO, errno, "open " MOUNT_TABLE);
    close(offsite->outer_root);
    return ERR_IO;
}

/* In a private mount namespace, a disk that is unmounted during the backup stays mounted, so restic
 * never writes into the folder below it. */
static int begin_session(struct offsite *offsite, struct err *err)
{
    static const char *const unwanted[] = {"RESTIC_REPOSITORY_FILE", "RESTIC_PASSWORD_FILE",
                                           "RESTIC_PASSWORD_COMMAND"};
    int rc = os_folder_make(OFFSITE_MEMORY, 0700, 0755, err);

    if (rc == ERR_NONE && offsite->outer_mounts == NULL)
        rc = open_outer_view(offsite, err);
    if (rc != ERR_NONE)
        return rc;
    if (access(OFFSITE_RESTIC, X_OK) != 0)
        return err_set(err, ERR_IO, "restic is not installed: sudo apt install restic");
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("tmpfs", OFFSITE_MEMORY, "tmpfs", MS_NOSUID | MS_NODEV, "mode=700") != 0)
        return err_errno(err, ERR_IO, errno, "mount a private tmpfs at " OFFSITE_MEMORY);
    for (size_t i = 0; i < sizeof unwanted / sizeof unwanted[0]; i++)
        unsetenv(unwanted[i]);
    if (machine_mount_disk(offsite, err) != ERR_NONE)
        return err->code;
    return set_variable("RESTIC_REPOSITORY", offsite->repository, strlen(offsite->repository), err);
}

/* The user's own key must not be mixed with parts of the sealed one. */
static bool is_given(const char *variable, bool has_key)
{
    return getenv(variable) != NULL || (has_key && strcmp(variable, "AWS_SESSION_TOKEN") == 0);
}

static int use_secret(const struct offsite *offsite, json_t *secret, bool user_wins,
                      struct err *err)
{
    bool has_key = getenv("AWS_ACCESS_KEY_ID") != NULL;
    const json_t *value;
    const char *key;
    int rc = ERR_NONE;

    json_object_foreach(secret, key, value)
    {
        if (rc != ERR_NONE || !json_is_string(value))
            continue;
        if (strcmp(key, OFFSITE_PASSWORD) == 0)
            rc = set_credential("RESTIC_PASSWORD", json_string_value(value), err);
        else if (strcmp(key, OFFSITE_SSH_KEY) == 0)
            rc = use_ssh_key(offsite, json_string_value(value), err);
        else if (strncmp(key, OFFSITE_ENV_PREFIX, strlen(OFFSITE_ENV_PREFIX)) == 0 &&
                 !(user_wins && is_given(key, has_key)))
            rc = set_credential(key, json_string_value(value), err);
    }
    return rc;
}

static int fetch_settings(struct offsite *offsite, const struct context *context, const char *path,
                          struct err *err)
{
    json_t *answer = NULL;
    int rc = client_request(context, "GET", path, NULL, &answer, NULL, err);

    *offsite = (struct offsite){context, offsite_decode_settings(answer), .lock = -1};
    if (rc != ERR_NONE)
        return rc;
    offsite->repository = offsite->settings.repository;
    offsite->state_dir = offsite->settings.state_dir;
    snprintf(offsite->host, sizeof offsite->host, "covey-%s", offsite->settings.cluster);
    rc = os_path_format(offsite->folder, err, "%s/" OFFSITE_FOLDER, offsite->state_dir);
    return rc == ERR_NONE ? os_folder_make(offsite->folder, 0700, 0700, err) : rc;
}

/* Only the Pi that makes the backups is sure to have restic and the disk. */
static int begin_member_session(struct offsite *offsite, struct err *err)
{
    const char *maker = offsite->settings.maker;
    int rc = machine_install_restic(offsite, err);

    if (rc == ERR_NONE)
        rc = begin_session(offsite, err);
    if (rc != ERR_NONE && maker[0] != '\0' && !offsite->settings.makes_backups)
        return err_wrap(err, "run this on %s, which makes the off-site backups. On this Pi", maker);
    return rc;
}

int offsite_open(struct offsite *offsite, const struct context *context, struct err *err)
{
    int rc = fetch_settings(offsite, context, "/v1/offsite", err);

    if (rc == ERR_NONE)
        rc = begin_member_session(offsite, err);
    return rc == ERR_NONE ? use_secret(offsite, offsite->settings.secret, false, err) : rc;
}

int offsite_open_settings(struct offsite *offsite, const struct context *context, struct err *err)
{
    return fetch_settings(offsite, context, "/v1/offsite?optional=1", err);
}

int offsite_use_sheet(struct offsite *offsite, const json_t *sheet, struct err *err)
{
    const struct offsite_request given = offsite_decode_request(sheet);
    int rc = machine_install_restic(offsite, err);

    offsite->repository = given.repository;
    if (rc == ERR_NONE)
        rc = begin_session(offsite, err);
    return rc == ERR_NONE ? use_secret(offsite, given.secret, false, err) : rc;
}

json_t *offsite_read_sheet(const struct offsite *offsite)
{
    json_t *secret = json_pack("{s:s*}", OFFSITE_PASSWORD, getenv("RESTIC_PASSWORD"));
    struct text key = {0};

    for (char **variable = environ; *variable != NULL; variable++) {
        size_t len = strcspn(*variable, "=");

        if (text_starts_with(*variable, OFFSITE_ENV_PREFIX) && (*variable)[len] == '=')
            json_object_setn_new(secret, *variable, len, json_string(*variable + len + 1));
    }
    if (os_file_read(AT_FDCWD, OFFSITE_MEMORY "/key", 0, CREDENTIAL_MAX, &key, NULL) == ERR_NONE) {
        json_object_set_new(secret, OFFSITE_SSH_KEY, json_string(key.data));
        secret_free(key.data, key.size);
    }
    return json_pack("{s:s, s:o}", "repository", offsite->repository, "secret", secret);
}

void offsite_allow_oom_kill(void)
{
    (void)os_file_set(AT_FDCWD, "/proc/self/oom_score_adj", "500");
}

static int ask_password(const struct context *context, struct err *err)
{
    const char *file = option_value(context, "--password-file");
    char line[BACKUP_PASSPHRASE_MAX + 2];
    char *text = NULL;
    size_t len = 0;
    int rc = file == NULL && isatty(STDIN_FILENO)
                 ? passphrase_prompt("Password of the off-site backup", line, err)
                 : secret_file_read_text(file != NULL ? file : "-", CREDENTIAL_MAX, &text, &len,
                                         NULL, err);

    if (rc == ERR_NONE)
        rc = set_credential("RESTIC_PASSWORD", text != NULL ? text : line, err);
    explicit_bzero(line, sizeof line);
    secret_free(text, len);
    return rc;
}

static int use_options(struct offsite *offsite, bool needs_password, struct err *err)
{
    const char *key_file = option_value(offsite->context, "--ssh-key");
    char *key = NULL;
    size_t len = 0;
    int rc = key_file != NULL
                 ? secret_file_read_text(key_file, CREDENTIAL_MAX, &key, &len, NULL, err)
                 : ERR_NONE;

    if (rc == ERR_NONE && key != NULL)
        rc = use_ssh_key(offsite, key, err);
    secret_free(key, len);
    offsite->may_ask = !needs_password && !option_given(offsite->context, "--password-file");
    return rc == ERR_NONE && !offsite->may_ask ? ask_password(offsite->context, err) : rc;
}

int offsite_open_bare(struct offsite *offsite, const struct context *context,
                      const char *repository, struct err *err)
{
    int rc;

    *offsite = (struct offsite){context, offsite_decode_settings(NULL), .repository = repository,
                                .folder = OFFSITE_MEMORY, .lock = -1};
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "only root may use the off-site backup: use sudo");
    rc = begin_session(offsite, err);
    return rc == ERR_NONE ? use_options(offsite, true, err) : rc;
}

int offsite_open_to_read(struct offsite *offsite, const struct context *context, struct err *err)
{
    char recovered[OFFSITE_REPOSITORY_MAX + 1];
    int rc = offsite_open_settings(offsite, context, err);

    if (rc != ERR_NONE)
        return rc;
    if (os_offsite_read_recovered(offsite->state_dir, recovered, sizeof recovered)) {
        json_object_set_new(offsite->settings.json, "repository", json_string(recovered));
        offsite->settings = offsite_decode_settings(offsite->settings.json);
    }
    offsite->repository = option_given(context, "--from") ? option_value(context, "--from")
                                                          : offsite->settings.repository;
    if (offsite->repository[0] == '\0')
        return err_set(err, ERR_NOTFOUND,
                       "the applied cluster.yaml has no spec.offsite. After a fire, pipe the "
                       "recovery sheet into agentctl restore --sheet. To set backups up, see: "
                       "agentctl help offsite");
    rc = begin_member_session(offsite, err);
    if (rc == ERR_NONE)
        rc = use_secret(offsite, offsite->settings.secret, true, err);
    if (rc == ERR_NONE)
        rc = use_options(offsite, json_object_size(offsite->settings.secret) == 0, err);
    return rc;
}

int offsite_list(struct offsite *offsite, json_t **snapshots, struct err *err)
{
    int rc = restic_snapshots(offsite, snapshots, err);

    if (rc == ERR_IO && offsite->settings.json != NULL && offsite->repository[0] != '/')
        offsite_say(offsite, "If the sealed key is outdated, give the present one with --ssh-key, "
                             "or in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.");
    if (rc != ERR_AUTH || !offsite->may_ask)
        return rc;
    offsite->may_ask = false;
    offsite_say(offsite, "The sealed password is outdated. Seal the present one for the backups.");
    if (ask_password(offsite->context, err) != ERR_NONE)
        return err_set(err, ERR_AUTH,
                       "the password does not open %s. Give the present one with --password-file",
                       offsite->repository);
    return restic_snapshots(offsite, snapshots, err);
}

int offsite_lock(struct offsite *offsite, struct err *err)
{
    offsite->lock = open(offsite->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (offsite->lock >= 0 && flock(offsite->lock, LOCK_EX | LOCK_NB) == 0)
        return ERR_NONE;
    offsite_say(offsite, "Waiting for the off-site backup or restore that is running");
    if (offsite->lock < 0 || flock(offsite->lock, LOCK_EX) != 0)
        return err_errno(err, ERR_IO, errno, "lock %s", offsite->folder);
    return ERR_NONE;
}

void offsite_close(struct offsite *offsite)
{
    machine_unmount_disk(offsite);
    if (offsite->lock >= 0)
        close(offsite->lock);
    if (offsite->outer_mounts != NULL) {
        (void)fclose(offsite->outer_mounts);
        close(offsite->outer_root);
    }
    json_decref(offsite->settings.json);
}
