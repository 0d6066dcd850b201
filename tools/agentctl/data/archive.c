/* agentctl data export, and restore --from. An export is a .tar.gz that any tar unpacks: the
 * directory "files", then a description. gzip's checksum detects damage, and the description comes
 * last, so that a truncated archive lacks it. */
#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/wait.h"

#define DESCRIPTION_MAX 4096
#define POLL_MS 200
#define REMOVE_MS 600000
#define COPY_MS 86400000

struct staging {
    char node[NODE_NAME_MAX + 1]; /* this one */
    char path[PATH_MAX];          /* holds "files" */
};

/* Finds the directory in which the agent stages the operation @type of the instance @name. */
static int find_staging(const struct context *context, const char *type, const char *name,
                        struct staging *staging, struct err *err)
{
    json_t *status = NULL;
    struct answer_self self;
    int rc;

    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "only root may read and write data folders: use sudo");
    rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);
    self = answer_read_self(status);
    if (rc == ERR_NONE)
        rc = os_data_check(self.state_dir, name, err);
    if (rc == ERR_NONE)
        rc = os_data_path(staging->path, err, self.state_dir, "data/staging/%s_%s", type, name);
    snprintf(staging->node, sizeof staging->node, "%s", self.name);
    json_decref(status);
    return rc;
}

struct tar {
    pid_t pid;
    int status;
    json_t **operation;
    int refreshed; /* the result of the last data_refresh */
    struct err *err;
};

static enum wait_state check_tar(struct wait *wait, struct err *err)
{
    struct tar *tar = wait->subject;

    (void)err;
    if (waitpid(tar->pid, &tar->status, tar->operation != NULL ? WNOHANG : 0) != 0)
        return WAIT_DONE;
    tar->refreshed = data_refresh(wait->context, tar->operation, tar->err);
    return WAIT_PENDING;
}

/* Runs tar or cp with @fd as its descriptor @as. *@operation, unless @operation is NULL, is kept
 * alive meanwhile. */
static int run_program(const struct context *context, const char *const *argv, int fd, int as,
                       json_t **operation, struct err *err)
{
    posix_spawn_file_actions_t actions;
    struct tar tar = {.operation = operation, .err = err};
    struct wait wait = {context, &tar, MONO_NEVER, .interval_ms = POLL_MS};
    int error = posix_spawn_file_actions_init(&actions);

    if (error != 0)
        return err_errno(err, ERR_IO, error, "run %s", argv[0]);
    error = posix_spawn_file_actions_adddup2(&actions, fd, as);
    if (error == 0)
        error = posix_spawnp(&tar.pid, argv[0], &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error != 0)
        return err_errno(err, ERR_IO, error, "run %s", argv[0]);
    (void)wait_until(&wait, check_tar, NULL);
    if (!WIFEXITED(tar.status) || WEXITSTATUS(tar.status) != 0)
        return err_set(err, ERR_IO, "%s has failed (see above)", argv[0]);
    if (tar.refreshed == ERR_NONE && operation != NULL &&
        !answer_read_operation(*operation).is_offered)
        return err_set(err, ERR_CONFLICT, "the export was cancelled");
    return tar.refreshed;
}

/* ---- export ---- */

struct listing_entry data_own_folder(const struct listing_item *item, char path[DATA_PATH_MAX])
{
    snprintf(path, DATA_PATH_MAX, "instances/%s", item->name);
    return (struct listing_entry){
        .kind = LISTING_FOLDER, .name = item->name, .node = item->node, .path = path, .time = ""};
}

int data_describe_export(const struct listing_entry *source, const char *folder, bool munged,
                         struct err *err)
{
    char path[PATH_MAX], now[RFC3339_TEXT];
    json_t *description;
    int rc = os_path_format(path, err, "%s/" DATA_DESCRIPTION, folder);

    rfc3339_format(os_clock_wall_ms() * 1000, 0, now);
    description =
        json_pack("{s:s, s:s, s:s, s:b, s:s}", "apiVersion", "covey.dev/v1", "kind", "DataExport",
                  "name", source->name, "dump", source->kind == LISTING_DUMP, "time",
                  source->time[0] == '\0' ? now : source->time);
    if (munged)
        json_object_set_new(description, "mungedLinks", json_true());
    if (rc == ERR_NONE && json_dump_file(description, path, JSON_INDENT(2)) != 0)
        rc = err_errno(err, ERR_IO, errno, "write %s", path);
    json_decref(description);
    return rc;
}

static int pack(const struct context *context, const struct staging *staging,
                const struct listing_entry *source, int fd, json_t **operation, struct err *err)
{
    const char *const argv[] = {"tar",
                                "-cf",
                                "-",
                                "--sparse",
                                "--numeric-owner",
                                "--xattrs",
                                "--xattrs-include=user.*",
                                "-I",
                                "gzip -1",
                                "-C",
                                staging->path,
                                "files",
                                DATA_DESCRIPTION,
                                NULL};
    int rc = data_describe_export(source, staging->path, false, err);

    return rc == ERR_NONE ? run_program(context, argv, fd, STDOUT_FILENO, operation, err) : rc;
}

/* Has the agent stage @source, and offer it until *@operation is cancelled. */
static int stage(const struct context *context, const struct staging *staging,
                 const struct listing_item *item, const struct listing_entry *source,
                 const char *only, json_t **operation, struct err *err)
{
    return data_perform(context,
                        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s*}", "type", "export", "name",
                                  item->name, "node", staging->node, "sourceNode", source->node,
                                  "source", source->path, "only", only),
                        operation, err);
}

/* What is staged on a disk must be copied if @to is on the card. */
static int move_files(const struct context *context, const char *files, const char *to,
                      json_t **operation, struct err *err)
{
    const char *const argv[] = {"cp", "-aT", "--", files, to, NULL};

    if (rename(files, to) == 0)
        return ERR_NONE;
    if (errno != EXDEV)
        return err_errno(err, ERR_IO, errno, "rename %s", files);
    return run_program(context, argv, STDERR_FILENO, STDOUT_FILENO, operation, err);
}

int data_export_folder(const struct context *context, const struct listing_item *item,
                       const struct listing_entry *source, const char *only, const char *to,
                       struct err *err)
{
    json_t *operation = NULL;
    struct staging staging;
    char files[PATH_MAX];
    int rc = find_staging(context, "export", item->name, &staging, err);

    if (rc == ERR_NONE)
        rc = os_path_format(files, err, "%s/files", staging.path);
    if (rc == ERR_NONE)
        rc = stage(context, &staging, item, source, only, &operation, err);
    if (rc == ERR_NONE) {
        rc = move_files(context, files, to, &operation, err);
        data_cancel(context, operation, NULL);
    }
    json_decref(operation);
    return rc;
}

static int export_to(const struct context *context, const struct staging *staging,
                     const struct listing_item *item, const struct listing_entry *source, int fd,
                     struct err *err)
{
    json_t *operation;
    int rc = stage(context, staging, item, source, NULL, &operation, err);

    if (rc == ERR_NONE) {
        if (!context->quiet)
            fputs("Writing the archive\n", stderr);
        rc = pack(context, staging, source, fd, &operation, err);
        data_cancel(context, operation, NULL); /* it would expire too */
    }
    json_decref(operation);
    return rc;
}

static int name_file(const char *to, const char *name, char path[PATH_MAX], struct err *err)
{
    char now[RFC3339_TEXT];
    struct stat info;
    int rc;

    rfc3339_format(os_clock_wall_ms() * 1000, 0, now);
    if (os_stat(to, &info) == 0 && S_ISDIR(info.st_mode))
        rc = os_path_format(path, err, "%s/%s-%.10s-%.2s%.2s%.2s.tar.gz", to, name, now, now + 11,
                            now + 14, now + 17);
    else
        rc = os_path_format(path, err, "%s", to);
    if (rc == ERR_NONE && os_lstat(path, &info) == 0)
        return err_set(err, ERR_EXISTS, "%s exists already. Choose another name", path);
    return rc;
}

int data_export(const struct context *context, const struct listing_item *item,
                const struct listing_entry *source, const char *to, struct err *err)
{
    const char *name = item->name;
    char path[PATH_MAX], size[SIZE_TEXT];
    struct os_replacement file;
    struct staging staging;
    off_t bytes;
    int rc = find_staging(context, "export", name, &staging, err);

    if (rc == ERR_NONE && to == NULL)
        return export_to(context, &staging, item, source, STDOUT_FILENO, err);
    if (rc == ERR_NONE)
        rc = name_file(to, name, path, err);
    if (rc == ERR_NONE)
        rc = os_file_begin(&file, AT_FDCWD, path, 0600, err);
    if (rc != ERR_NONE)
        return rc;
    rc = export_to(context, &staging, item, source, file.fd, err);
    if (rc != ERR_NONE) {
        os_file_abort(&file);
        return rc;
    }
    bytes = lseek(file.fd, 0, SEEK_END);
    rc = os_file_commit(&file, OS_DURABLE, err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "DataExport", "file", path);
    else if (rc == ERR_NONE && !context->quiet)
        printf("%s (%s) is written. It is not encrypted.\nTo restore it: sudo agentctl "
               "restore %s --from %s\n",
               path, size_format((uint64_t)bytes, size), name, path);
    return rc;
}

/* ---- import ---- */

/* The parents are root's alone, so nobody else reaches what the archive holds. *@lock keeps a
 * starting agent from removing the directory. */
static int make_staging(const struct staging *staging, int *lock, struct err *err)
{
    const char *const clear[] = {"find", staging->path, "-xdev", "-mindepth", "1", "-delete", NULL};
    int rc = os_folder_make(staging->path, 0700, 0700, err);

    if (rc != ERR_NONE)
        return rc;
    *lock = open(staging->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*lock < 0 || flock(*lock, LOCK_EX | LOCK_NB) != 0)
        return err_errno(err, ERR_BUSY, errno, "lock %s", staging->path);
    return child_call(clear, "", REMOVE_MS, err);
}

/* Only another state directory's folder is taken: the workloads of this one may be running, and any
 * other directory is more likely the place of an export than data. */
static int check_old_folder(const char *from, const char *staged, struct err *err)
{
    char path[PATH_MAX], parent[PATH_MAX], own[PATH_MAX];

    if (os_path_format(path, NULL, "%s/..", from) != ERR_NONE || realpath(path, parent) == NULL ||
        strcmp(strrchr(parent, '/'), "/instances") != 0)
        return err_set(err, ERR_INVALID,
                       "%s is neither an export nor a data folder, such as "
                       "/var/lib/covey.old/instances/NAME.0. Nothing has changed",
                       from);
    if (os_path_format(path, NULL, "%s/../../../instances", staged) == ERR_NONE &&
        realpath(path, own) != NULL && strcmp(own, parent) == 0)
        return err_set(err, ERR_CONFLICT,
                       "%s belongs to this node, and may be in use. Choose among what agentctl "
                       "data list shows. Nothing has changed",
                       from);
    return ERR_NONE;
}

/* Stages the data folder @from of an old card or a purged installation as if it were an export. */
static int copy_old_folder(const struct context *context, const char *from, const char *staged,
                           struct err *err)
{
    const struct listing_entry source = {.kind = LISTING_FOLDER, .name = "", .time = ""};
    char files[PATH_MAX];
    const char *const argv[] = {"cp", "-aHT", "--", from, files, NULL};
    int rc = check_old_folder(from, staged, err);

    if (rc == ERR_NONE)
        rc = os_path_format(files, err, "%s/files", staged);
    if (rc != ERR_NONE)
        return rc;
    if (!context->quiet)
        fputs("Copying the folder\n", stderr);
    if (child_call(argv, "", COPY_MS, err) != ERR_NONE)
        return err_wrap(err, "%s cannot be copied, so nothing has changed", from);
    return data_describe_export(&source, staged, false, err);
}

int data_unpack_archive(void *argument, const char *folder, struct err *err)
{
    const struct context *context = argument;
    const char *from = option_value(context, "--from");
    const char *const argv[] = {
        "tar", "-xzf", "-", "--numeric-owner", "--xattrs", "--xattrs-include=user.*",
        "-C",  folder, NULL};
    bool is_input = strcmp(from, "-") == 0;
    struct stat info;
    int fd, rc;

    if (!is_input && os_stat(from, &info) == 0 && S_ISDIR(info.st_mode))
        return copy_old_folder(context, from, folder, err);
    fd = is_input ? dup(STDIN_FILENO) : open(from, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(err, ERR_NOTFOUND, errno, "open %s", from);
    if (!context->quiet)
        fputs("Unpacking the archive\n", stderr);
    rc = run_program(context, argv, fd, STDIN_FILENO, NULL, err);
    close(fd);
    return rc == ERR_NONE ? rc
                          : err_wrap(err, "%s cannot be unpacked, so nothing has changed", from);
}

static int check_unpacked(const struct staging *staging, const char *from, bool *dump,
                          struct err *err)
{
    char path[PATH_MAX], text[DESCRIPTION_MAX] = "";
    const char *kind = "";
    json_t *description;
    struct stat info;
    int is_dump = 0, rc = ERR_NONE;

    if (os_path_format(path, NULL, "%s/" DATA_DESCRIPTION, staging->path) == ERR_NONE)
        os_file_read_into(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, text, sizeof text);
    description = json_loads(text, 0, NULL);
    (void)json_unpack(description, "{s:s, s?b}", "kind", &kind, "dump", &is_dump);
    *dump = is_dump;
    if (strcmp(kind, "DataExport") != 0 ||
        os_path_format(path, NULL, "%s/files", staging->path) != ERR_NONE ||
        os_lstat(path, &info) != 0 || !S_ISDIR(info.st_mode))
        rc = err_set(err, ERR_INVALID,
                     "%s is not a complete archive of agentctl data export. Nothing has changed",
                     from);
    json_decref(description);
    return rc;
}

int data_import(const struct context *context, const struct listing_item *item,
                data_unpacker *unpack, void *unpack_context, const char *from,
                struct listing_entry *copy, struct err *err)
{
    const char *name = item->name;
    json_t *operation = NULL;
    struct staging staging;
    bool dump = false;
    int lock = -1;
    int rc = find_staging(context, "import", name, &staging, err);

    if (rc == ERR_NONE)
        rc = make_staging(&staging, &lock, err);
    if (rc == ERR_NONE) {
        rc = unpack(unpack_context, staging.path, err);
        rc = rc == ERR_NONE ? check_unpacked(&staging, from, &dump, err) : rc;
        if (rc != ERR_NONE)
            (void)os_folder_remove(staging.path, NULL);
    }
    if (lock >= 0)
        close(lock);
    if (rc == ERR_NONE)
        rc = data_perform(context,
                          json_pack("{s:s, s:s, s:s, s:b}", "type", "import", "name", name, "node",
                                    staging.node, "dump", dump),
                          &operation, err);
    *copy = listing_read_entry(json_incref(answer_read_operation(operation).copy));
    json_decref(operation);
    return rc;
}
