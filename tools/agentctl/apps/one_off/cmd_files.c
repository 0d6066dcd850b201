/* agentctl files: copies a file or a folder out of an app or into it, by a one-off command. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/image/container.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/os_file.h"
#include "proto/base/id.h"
#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/apps/one_off/os_app_transfer.h"
#include "tools/agentctl/lib/app_workloads.h"
#include "tools/agentctl/lib/suggest.h"

#define OPERATION_SIZE 96

static bool is_verb(const char *word)
{
    return strcmp(word, "get") == 0 || strcmp(word, "put") == 0 || strcmp(word, "remove") == 0;
}

static int run_transfer(const struct context *context, const char *app, const char *verb,
                        const char *path)
{
    bool is_put = strcmp(verb, "put") == 0;
    char self[PATH_MAX], operation[OPERATION_SIZE];
    const char *const words[] = {
        self, "files-work", "--", verb, path, option_given(context, "--force") ? "force" : NULL,
        NULL};
    /* As an operation, it does not take a lost connection for the end of its input. */
    const struct one_off command = {.workload = app,
                                    .argv = words,
                                    .input = is_put ? STDIN_FILENO : -1,
                                    .output = STDOUT_FILENO,
                                    .operation = is_put ? operation : NULL,
                                    .is_beside_image = true};
    struct err err;
    int status = 0;

    snprintf(operation, sizeof operation, "files %.63s put", app);
    if (realpath("/proc/self/exe", self) == NULL) {
        err_errno(&err, ERR_IO, errno, "find agentctl");
        return fail(&err);
    }
    if (one_off_run(context, &command, &status, &err) != ERR_NONE) {
        app_workloads_suggest(context, app, &err);
        return fail(&err);
    }
    if (status == 0 && is_put && !context->quiet)
        printf("%s has %s now.\nIf it reads that only at its start: %s restart %s (or start, if it "
               "does not run)\n",
               app, path, suggest_program(), app);
    if (status == 0 && strcmp(verb, "remove") == 0 && !context->quiet)
        printf("%s no longer has %s.\n", app, path);
    return status;
}

static int cmd_files(const struct context *context, int argc, char **argv)
{
    bool is_put, is_removal;

    if (argc != 3 || !name_valid(argv[0]) || !is_verb(argv[1]) || argv[2][0] == '\0')
        return usage("files", "needs an app, and then get PATH or put PATH. To list files, run ls "
                              "in the app");
    is_put = strcmp(argv[1], "put") == 0;
    is_removal = strcmp(argv[1], "remove") == 0;
    if (!is_put && option_given(context, "--force"))
        return usage("files", "takes --force only with put");
    if (is_removal && !app_transfer_is_kept_folder(argv[2]))
        return usage("files", "removes only \"~/" FILES_REPLACED "\" or one of its folders. "
                              "For other files, run rm in the app");
    if (!is_removal && isatty(is_put ? STDIN_FILENO : STDOUT_FILENO))
        return usage("files", "%s",
                     is_put ? "put reads standard input: add < FILE, in PowerShell inside cmd /c"
                            : "get writes to standard output: add > FILE");
    return run_transfer(context, argv[0], argv[1], argv[2]);
}

/* This program does not see the mounts of a container, so it goes to the source of the innermost
 * one that has @path. */
static int enter_image(const char *home, char path[PATH_MAX], struct err *err)
{
    const char *mounts = getenv(IMAGE_MOUNTS_VARIABLE);
    char line[CONTAINER_MOUNT_LINE_MAX], root[PATH_MAX], wanted[PATH_MAX];
    struct kind_mount mount;
    int rc = os_path_format(wanted, err, "/%s", path + strspn(path, "/"));

    snprintf(root, sizeof root, "%s", getenv(IMAGE_ROOT_VARIABLE));
    while (rc == ERR_NONE && mounts != NULL && container_mount_next(&mounts, line, &mount)) {
        const char *inside =
            text_starts_with(wanted, mount.path) ? wanted + strlen(mount.path) : "-";
        bool is_volume = mount.type == CONTAINER_MOUNT_VOLUME;

        if (strcspn(inside, "/") > 0)
            continue;
        if (mount.type == CONTAINER_MOUNT_IMAGE) {
            snprintf(root, sizeof root, "%s", getenv(IMAGE_ROOT_VARIABLE));
            memcpy(path, wanted, sizeof wanted);
        } else if (is_volume || mount.type == CONTAINER_MOUNT_PROJECT) {
            rc = os_path_format(root, err, "%s/%s", home,
                                is_volume ? CONTAINER_VOLUMES : CONTAINER_PROJECT);
            if (rc == ERR_NONE)
                rc = os_path_format(path, err, "%s%s", mount.source, inside);
        } else if (mount.type == CONTAINER_MOUNT_HOST) {
            rc = err_set(err, ERR_INVALID, "%s belongs to the Pi, and not to the app", mount.path);
        } else if (mount.type == CONTAINER_MOUNT_FOLDER) {
            rc = os_path_format(root, err, "/%s", mount.source);
            if (rc == ERR_NONE)
                rc = os_path_format(path, err, "/%s", inside + strspn(inside, "/"));
        } else {
            rc = err_set(err, ERR_INVALID, "%s exists only in the memory of the running container",
                         mount.path);
        }
    }
    return rc == ERR_NONE ? app_transfer_enter_image(root, path, err) : rc;
}

static void advise_if_read_only(void)
{
    const char *instance = getenv("INSTANCE");

    if (instance != NULL && access(".", W_OK) != 0)
        fprintf(stderr,
                "The app's folder is read-only. If it is a static site, let it keep files, which "
                "ties it to one Pi: settings %.*s set replicas=1 data=onceWritten "
                "\"build.writable={}\"\n",
                (int)strcspn(instance, "."), instance);
}

static int cmd_files_work(const struct context *context, int argc, char **argv)
{
    struct app_transfer transfer = {.home = getenv("HOME"), .may_replace = argc == 3};
    char path[PATH_MAX];
    struct err err;
    bool is_in_home, is_put;
    int rc;

    (void)context;
    if (argc < 2 || argc > 3 || !is_verb(argv[0]) || transfer.home == NULL)
        return fail_with(ERR_IO, "files-work is run by the command files, and needs $HOME");
    is_put = strcmp(argv[0], "put") == 0;
    is_in_home = strcmp(argv[1], "~") == 0 || text_starts_with(argv[1], "~/");
    rc = os_path_format(path, &err, "%s%s", is_in_home ? transfer.home : "", argv[1] + is_in_home);
    if (rc == ERR_NONE && !is_in_home && getenv(IMAGE_ROOT_VARIABLE) != NULL)
        rc = enter_image(transfer.home, path, &err);
    transfer.path = path;
    transfer.stream = is_put ? STDIN_FILENO : STDOUT_FILENO;
    if (rc == ERR_NONE && strcmp(argv[0], "remove") == 0)
        rc = app_transfer_remove(&transfer, &err);
    else if (rc == ERR_NONE)
        rc = is_put ? app_transfer_put(&transfer, &err) : app_transfer_get(&transfer, &err);
    if (rc != ERR_NONE && is_put && !is_in_home)
        advise_if_read_only();
    /* The status of a usage error is left to an agentctl that lacks this command. */
    if (rc != ERR_NONE && err_exit_status(rc) == err_exit_status(ERR_USAGE))
        err.code = ERR_IO;
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option files_options[] = {
    {"--force", .help = "with put: replace what exists, and keep it in ~/files-replaced"},
    {0},
};

const struct command files_command = {
    .name = "files",
    .arguments = "APP get PATH | APP put PATH [--force] | APP remove PATH",
    .summary = "copy a file or a folder out of an app, or into it",
    .help = "get writes to standard output, and put reads standard input. PATH begins in the\n"
            "app's folder, or with ~/ in its $HOME. A folder travels as a tar archive; for\n"
            "put, end its PATH with a slash. For an image, PATH begins at its root.\n"
            "remove deletes only what put --force has kept, in ~/files-replaced.\n\n"
            "The app may keep running. A SQLite database is read as of one moment, and is\n"
            "replaced in one transaction. The command \"file\" reads from a backup instead.\n\n"
            "PowerShell alters binary data, so there write: cmd /c \"ssh ... > FILE\"\n",
    .examples = "  agentctl files shop get db.sqlite3 > db.sqlite3\n"
                "  agentctl files shop put db.sqlite3 --force < db.sqlite3\n"
                "  tar -C uploads -cf - . | agentctl files shop put uploads/\n",
    .options = files_options,
    .place = PLACE_PI,
    .run = cmd_files,
};

const struct command files_work_command = {
    .name = "files-work",
    .arguments = "get PATH | put PATH [force] | remove PATH",
    .summary = "copy files in an app's sandbox",
    .help = "For internal use: the command files runs it as a one-off command.\n",
    .place = PLACE_HERE,
    .hidden = true,
    .run = cmd_files_work,
};
