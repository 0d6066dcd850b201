/* agentctl files: copies a file or a folder out of an app or into it, by a one-off command. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"
#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/apps/one_off/os_app_transfer.h"
#include "tools/agentctl/lib/app_workloads.h"
#include "tools/agentctl/lib/suggest.h"

#define OPERATION_SIZE 96
#define IF_UNCHANGED "if-unchanged" /* the word of files-work before a checksum */

static bool is_verb(const char *word)
{
    static const char *const verbs[] = {"list", "get", "put", "remove", NULL};

    return text_list_has(verbs, word);
}

/* Whether @path, as the user has typed it, is FILES_REPLACED or one of its folders. */
static bool is_kept_folder(const char *path)
{
    static const char all[] = "~/" FILES_REPLACED;
    const char *rest;

    if (!text_starts_with(path, all))
        return false;
    rest = path + strlen(all);
    if (*rest == '/')
        rest += 1 + strcspn(rest + 1, "./"); /* a name of mkdtemp has no dot */
    return strcmp(rest, "") == 0 || strcmp(rest, "/") == 0;
}

static int run_transfer(const struct context *context, const char *app, const char *verb,
                        const char *path)
{
    bool is_put = strcmp(verb, "put") == 0;
    char self[PATH_MAX], operation[OPERATION_SIZE];
    const char *words[] = {self, "files-work", "--", verb, path, NULL, NULL, NULL, NULL};
    const char *checksum = option_value(context, "--if-unchanged");
    const char *size_text = option_value(context, "--size");
    const uint64_t size = size_text != NULL ? strtoull(size_text, NULL, 10) : 0;
    /* As an operation, it does not take a lost connection for the end of its input. */
    const struct one_off command = {.workload = app,
                                    .argv = words,
                                    .input = is_put ? STDIN_FILENO : -1,
                                    .input_size = size_text != NULL ? &size : NULL,
                                    .output = STDOUT_FILENO,
                                    .operation = is_put ? operation : NULL,
                                    .is_direct = !is_put || text_ends_with(path, "/"),
                                    .is_beside_image = true};
    struct err err;
    int status = 0;

    if (size_text != NULL && (!is_put || size_text[strspn(size_text, "0123456789")] != '\0'))
        return usage("files", "takes --size only with put, and with a number of bytes");
    /* An older files-work ignores the checksum. Without "force", it then replaces nothing. */
    if (option_given(context, "--force")) {
        words[text_list_count(words)] = "force";
    } else if (checksum != NULL) {
        words[text_list_count(words)] = IF_UNCHANGED;
        words[text_list_count(words)] = checksum;
    }
    if (option_given(context, "--no-same-owner"))
        words[text_list_count(words)] = "no-same-owner";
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
        return usage("files", "needs an app, and then list PATH, get PATH or put PATH");
    is_put = strcmp(argv[1], "put") == 0;
    is_removal = strcmp(argv[1], "remove") == 0;
    if (!is_put && (option_given(context, "--force") || option_given(context, "--no-same-owner")))
        return usage("files", "takes --force and --no-same-owner only with put");
    if (option_given(context, "--if-unchanged") && (!is_put || text_ends_with(argv[2], "/")))
        return usage("files", "takes --if-unchanged only with put of one file");
    if (is_removal && !is_kept_folder(argv[2]))
        return usage("files", "removes only \"~/" FILES_REPLACED "\" or one of its folders. "
                              "For other files, run rm in the app");
    if ((is_put || strcmp(argv[1], "get") == 0) && isatty(is_put ? STDIN_FILENO : STDOUT_FILENO))
        return usage("files", "%s",
                     is_put ? "put reads standard input: add < FILE, in PowerShell inside cmd /c"
                            : "get writes to standard output: add > FILE");
    return run_transfer(context, argv[0], argv[1], argv[2]);
}

/* ---- in the app's sandbox ---- */

static bool is_in_home(const char *path)
{
    return strcmp(path, "~") == 0 || text_starts_with(path, "~/");
}

static int open_image_view(struct view *view, struct app_transfer *transfer, bool is_put,
                           char inside[PATH_MAX], struct err *err)
{
    const struct view_sources sources = {getenv(IMAGE_MOUNTS_VARIABLE), transfer->home,
                                         getenv(IMAGE_FILES_VARIABLE), .includes_missing = is_put};
    const char *root = is_in_home(transfer->name) ? transfer->home : getenv(IMAGE_ROOT_VARIABLE);

    if (realpath(root, view->root) == NULL)
        return err_errno(err, ERR_IO, errno, "open the files of the image");
    if (is_in_home(transfer->name)) {
        transfer->volumes = getenv(IMAGE_VOLUMES_VARIABLE);
        return view_resolve(view, transfer->name + strlen("~"), inside, err);
    }
    if (view_add_volumes(view, err) != ERR_NONE ||
        (sources.mounts != NULL && view_add_mounts(view, &sources, err) != ERR_NONE))
        return err->code;
    return view_resolve(view, transfer->name, inside, err);
}

/* A pushed app sees what this process sees. */
static int open_own_view(const struct view *view, const struct app_transfer *transfer,
                         char inside[PATH_MAX], struct err *err)
{
    const char *name = transfer->name;
    char start[PATH_MAX] = "", path[PATH_MAX];
    int rc;

    if (is_in_home(name))
        snprintf(start, sizeof start, "%s", transfer->home);
    else if (name[0] != '/' && getcwd(start, sizeof start) == NULL)
        return err_errno(err, ERR_IO, errno, "open the app's folder");
    rc = os_path_format(path, err, "%s/%s", start, name + is_in_home(name));
    return rc == ERR_NONE ? view_resolve(view, path, inside, err) : rc;
}

/* A command of an image cannot do this, because it does not see the data folder. */
static int remove_kept(const struct app_transfer *transfer, struct err *err)
{
    char path[PATH_MAX];
    struct stat info;
    int rc = os_path_format(path, err, "%s%s", transfer->home, transfer->name + strlen("~"));

    if (rc == ERR_NONE && os_lstat(path, &info) != 0 && errno == ENOENT)
        return err_set(err, ERR_NOTFOUND, "the app has no folder %.200s", transfer->name);
    return rc == ERR_NONE ? os_folder_remove(path, err) : rc;
}

static int transfer_files(struct app_transfer transfer, const char *verb, struct err *err)
{
    bool is_put = strcmp(verb, "put") == 0;
    struct view *view = calloc(1, sizeof *view);
    char inside[PATH_MAX];
    int rc;

    if (view == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    transfer.view = view;
    transfer.path = inside;
    transfer.stream = is_put ? STDIN_FILENO : STDOUT_FILENO;
    rc = getenv(IMAGE_ROOT_VARIABLE) != NULL ? open_image_view(view, &transfer, is_put, inside, err)
                                             : open_own_view(view, &transfer, inside, err);
    if (rc == ERR_NONE && strcmp(verb, "list") == 0)
        rc = app_transfer_list(&transfer, err);
    else if (rc == ERR_NONE)
        rc = is_put ? app_transfer_put(&transfer, err) : app_transfer_get(&transfer, err);
    free(view);
    return rc;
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
    const char *const *words = (const char *const *)argv, *given = getenv("HOME");
    char home[PATH_MAX];
    struct app_transfer transfer = {.home = home};
    struct err err;
    bool is_put;
    int rc;

    (void)context;
    if (argc < 2 || !is_verb(argv[0]) || given == NULL || realpath(given, home) == NULL)
        return fail_with(ERR_IO, "files-work is run by the command files, and needs $HOME");
    is_put = strcmp(argv[0], "put") == 0;
    transfer.name = argv[1];
    transfer.checksum = argc > 3 && strcmp(argv[2], IF_UNCHANGED) == 0 ? argv[3] : NULL;
    transfer.may_replace = transfer.checksum != NULL || text_list_has(words + 2, "force");
    transfer.keeps_modes = !text_list_has(words + 2, "no-same-owner");
    transfer.keeps_owners = transfer.keeps_modes && getenv(IMAGE_ROOT_VARIABLE) != NULL &&
                            text_ends_with(transfer.name, "/");
    rc = strcmp(argv[0], "remove") == 0 ? remove_kept(&transfer, &err)
                                        : transfer_files(transfer, argv[0], &err);
    if (rc != ERR_NONE && is_put && !is_in_home(transfer.name))
        advise_if_read_only();
    /* The status of a usage error is left to an agentctl that lacks this command. */
    if (rc != ERR_NONE && err_exit_status(rc) == err_exit_status(ERR_USAGE))
        err.code = ERR_IO;
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option files_options[] = {
    {"--force", .help = "with put: replace what exists, and keep it in ~/files-replaced"},
    {"--if-unchanged", "SUM",
     .help = "for the page's editor: put replaces only the file it has opened"},
    {"--size", "BYTES", .help = "with put: change nothing unless the input has that size"},
    {"--no-same-owner", .help = "with put: an archive's files get the owner of their folder"},
    {0},
};

const struct command files_command = {
    .name = "files",
    .arguments = "APP list PATH | APP get PATH | APP put PATH [--force] | APP remove PATH",
    .summary = "copy a file or a folder out of an app, or into it",
    .help = "get writes to standard output, and put reads standard input. PATH begins in the\n"
            "app's folder, or with ~/ in its $HOME. A folder travels as a tar archive; for\n"
            "put, end its PATH with a slash. It keeps modes, times, links and holes, and in\n"
            "a container the owners. For an image, PATH begins at its root, and leads into\n"
            "its mounts. ~/volumes/NAME/ is a volume, and ~/volumes/ takes an archive of\n"
            "several from Docker.\n"
            "list prints the entries of a folder.\n"
            "remove deletes only what put --force has kept, in ~/files-replaced.\n\n"
            "The app may keep running. get gives its files as they were at one instant, or\n"
            "fails. A SQLite database is replaced in one transaction. The command \"file\"\n"
            "reads from a backup instead.\n\n"
            "PowerShell alters binary data, so there write: cmd /c \"ssh ... > FILE\"\n",
    .examples = "  agentctl files shop get db.sqlite3 > db.sqlite3\n"
                "  agentctl files shop put db.sqlite3 --force < db.sqlite3\n"
                "  tar -C uploads -cf - . | agentctl files shop put uploads/\n"
                "  agentctl files wiki put '~/volumes/' < volumes.tar.gz\n",
    .options = files_options,
    .place = PLACE_PI,
    .run = cmd_files,
};

const struct command files_work_command = {
    .name = "files-work",
    .arguments = "get PATH | put PATH [force | if-unchanged SUM] [no-same-owner] | remove PATH",
    .summary = "copy files in an app's sandbox",
    .help = "For internal use: the command files runs it as a one-off command.\n",
    .place = PLACE_HERE,
    .hidden = true,
    .run = cmd_files_work,
};
