/* agentctl data: lists, moves, backs up, exports and removes the data folders of workloads. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/k3s.h"
#include "agent/sys/os_clock.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/file_versions.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/os_hangup.h"

struct call {
    const struct context *context;
    const struct listing *list;
    const struct listing_item *item;
    const char *name;     /* of its instance */
    const char *argument; /* after NAME, or NULL */
};

/* ---- the verbs ---- */

static int run_move(const struct call *call, struct err *err)
{
    const struct listing_item *item = call->item;

    if (text_equals(item->standby, call->argument) &&
        data_pair_is_whole(call->context, item->workload))
        return data_switch_over(call->context, item->workload, err);
    return data_move(call->context, item, call->argument, err);
}

/* An app without files may have all its data in a linked database. */
static void point_to_database(const struct call *call, struct err *err)
{
    json_t *status = client_get(call->context, "/v1/status", NULL);
    const struct answer_workload workload = answer_find_workload(status, call->item->workload);

    if (workload.database[0] != '\0')
        err_set(err, err->code,
                "%s has no files to back up yet. To back up its database: agentctl data backup %s "
                "--with-db",
                call->name, workload.app);
    json_decref(status);
}

static int run_backup(const struct call *call, struct err *err)
{
    json_t *operation;
    int rc;

    if (call->item->backup == LISTING_BACKUP_NONE)
        return err_set(err, ERR_CONFLICT,
                       "%s has no backup, because %s. See docs/reference/data.md", call->name,
                       call->item->backup_suspended       ? "its manifest has backup.suspend"
                       : call->item->data != LISTING_KEEP ? "its data is not kept"
                                                          : "its Pi is not upgraded yet");
    if (listing_lacks(call->list, call->item->node))
        return err_set(err, ERR_CONFLICT,
                       "the folder of %s is on %s, which does not answer. See: agentctl status",
                       call->name, call->item->node);
    if (call->item->state != LISTING_IN_USE)
        return err_set(err, ERR_CONFLICT, "the folder of %s is not in use: see agentctl data",
                       call->name);
    rc = data_back_up(call->context, call->item, &operation, err);
    if (rc != ERR_NONE && !call->item->claim.exists && call->item->empty)
        point_to_database(call, err);
    else
        data_note_database(call->context, call->item->workload, true);
    if (rc == ERR_NONE && call->context->json)
        print_json(call->context, operation);
    else if (rc == ERR_NONE && !call->context->quiet)
        printf("%s has a new copy, %s.\n", call->name, answer_read_operation(operation).copy_id);
    json_decref(operation);
    if (rc == ERR_NONE && call->item->backup == LISTING_BACKUP_DUMP)
        rc = data_check_new_dump(call->context, call->name, err);
    return rc;
}

/* Whether @item has stopped because this card was replaced. No backup of it can be made then. */
static bool has_stopped_for_good(const struct context *context, const struct listing_item *item)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool stopped = answer_read_self(status).is_replaced &&
                   !answer_find_instance(status, item->name, NULL).has_process;

    json_decref(status);
    return stopped;
}

/* Whether an export reads the folder itself, and no copy of it. */
static bool exports_folder(const struct call *call)
{
    const struct listing_item *item = call->item;
    bool must_stop = item->backup == LISTING_BACKUP_DUMP || item->backup == LISTING_BACKUP_STOP;

    if (call->argument != NULL || item->state != LISTING_IN_USE || k3s_is_data_name(call->name))
        return false;
    /* The files of a database that needs a dump or a stop are not consistent while it runs. */
    return !must_stop || has_stopped_for_good(call->context, item);
}

static int run_export(const struct call *call, struct err *err)
{
    const char *to = option_value(call->context, "--to");
    bool is_k3s = k3s_is_data_name(call->name);
    bool live = exports_folder(call);
    char path[DATA_PATH_MAX], command[SOURCE_COMMAND_TEXT], text[24];
    const struct listing_entry folder = data_own_folder(call->item, path), *source;
    const struct source_query query = {call->list,       call->item, call->argument,
                                       SOURCE_TO_EXPORT, command,    live ? &folder : NULL};
    struct restore_choice choice;

    snprintf(command, sizeof command, "sudo agentctl data export %s", call->name);
    data_note_database(call->context, call->item->workload, false);
    if ((is_k3s ? source_choose_own : source_choose)(&query, &choice, err) != ERR_NONE)
        return err->code;
    data_warn_of_choice(&choice);
    source = choice.source.origin;
    if (!live && !call->context->quiet)
        fprintf(stderr, "Exporting %s, which is %s old\n", source->id,
                age_of(source->time, text, sizeof text));
    return data_export(call->context, call->item, source, text_equals(to, "-") ? NULL : to, err);
}

static int remove_entry(const struct call *call, const char *node, const char *path,
                        struct err *err)
{
    json_t *request = data_make_request(call->item, "remove", node);

    json_object_set_new(request, "source", json_string(path));
    return data_perform(call->context, request, NULL, err);
}

/* @only is the entry to delete; NULL: all are. */
static bool confirm_removal(const struct call *call, const struct listing_entry *only,
                            struct err *err)
{
    char size[SIZE_TEXT];

    if (option_given(call->context, "--yes"))
        return true;
    for (const struct listing_entry *entry = listing_next(call->item, NULL); entry != NULL;
         entry = listing_next(call->item, entry)) {
        if (only == NULL || entry == only)
            fprintf(stderr, "%s of %s on %s (%s)\n", entry->id, call->name, entry->node,
                    size_format((uint64_t)entry->size.bytes, size));
    }
    err_set(err, ERR_USAGE, "nothing was deleted. Add --yes to delete without being asked");
    return confirm("Delete permanently?");
}

static int remove_entries(const struct call *call, const struct listing_entry *only,
                          struct err *err)
{
    int rc = ERR_NONE;

    if (!confirm_removal(call, only, err))
        return err->code;
    os_hangup_ignore();
    for (const struct listing_entry *entry = listing_next(call->item, NULL); entry != NULL;
         entry = listing_next(call->item, entry)) {
        if (only == NULL || entry == only)
            rc = entry->path[0] == '/' ? data_k3s_remove(call->context, entry, err)
                                       : remove_entry(call, entry->node, entry->path, err);
        if (rc != ERR_NONE)
            return rc;
    }
    if (call->argument == NULL)
        data_note_points(call->context, call->name);
    if (call->argument == NULL)
        rc = client_post(call->context, "/v1/data/forget", json_pack("{s:s}", "name", call->name),
                         NULL, err);
    if (rc == ERR_NONE && call->context->json)
        print_member(call->context, "DataRemove", "name", call->name);
    else if (rc == ERR_NONE && !call->context->quiet)
        printf("%s of %s was deleted.\n", call->argument != NULL ? call->argument : "The data",
               call->name);
    return rc;
}

static int run_remove(const struct call *call, struct err *err)
{
    const struct listing_entry *entry = NULL;

    if (call->argument == NULL && call->item->state != LISTING_ORPHANED)
        return err_set(err, ERR_CONFLICT,
                       "%s still has an owner, so name what to delete: agentctl data remove %s "
                       "COPY. agentctl data list %s shows its copies",
                       call->name, call->name, call->name);
    if (call->argument == NULL && call->list->problems != NULL)
        return err_set(
            err, ERR_CONFLICT,
            "nothing was deleted, because %s may have a part of that data: %s. Repeat this "
            "when it answers, or name one copy from: agentctl data list %s",
            call->list->problems->node, call->list->problems->problem, call->name);
    if (call->item->needed &&
        (call->argument == NULL || text_starts_with(call->argument, LISTING_FOLDER_ON)))
        return err_set(err, ERR_CONFLICT, "nothing was deleted. %s: %s", call->name,
                       call->item->note);
    if (call->argument != NULL)
        entry = source_find_entry(call->item, call->argument, err);
    if (call->argument != NULL && entry == NULL)
        return err->code;
    return remove_entries(call, entry, err);
}

/* ---- the command ---- */

static const struct verb {
    const char *name;
    const char *needs;
    int arguments_min, arguments_max; /* with NAME */
    int (*run)(const struct call *call, struct err *err);
} verbs[] = {
    {"move", "a workload and a node", 2, 2, run_move},
    {"backup", "one workload", 1, 1, run_backup},
    {"export", "a workload, and at most one copy", 1, 2, run_export},
    {"remove", "a name, and at most one copy", 1, 2, run_remove},
};

static int run_verb(const struct context *context, const struct verb *verb, char **argv)
{
    struct call call = {.context = context, .argument = argv[1]};
    bool is_for_k3s =
        k3s_is_data_name(argv[0]) && verb->run != run_export && verb->run != run_remove;
    struct listing list = {0};
    struct err err;
    int rc;

    if (verb->run != run_export && data_await_first_commit(context, &err) != ERR_NONE)
        return fail(&err);
    rc = client_get_data(context, "/v1/data?all=1", &list, &err);
    call.list = &list;
    if (rc == ERR_NONE && is_for_k3s) {
        rc = data_k3s(context, &list, verb->name, argv[0], argv[1], &err);
        listing_free(&list);
        return rc == ERR_NONE ? 0 : fail(&err);
    }
    if (rc == ERR_NONE && verb->run == run_remove) /* the user may mean a former replica */
        call.item = choose_sole_item(&list, argv[0], &err);
    else if (rc == ERR_NONE)
        call.item = choose_item(&list, argv[0], &err);
    if (call.item == NULL) {
        data_warn_incomplete(&list);
        rc = err.code;
    } else {
        call.name = call.item->name;
        rc = call.item->operation != NULL ? data_refuse_busy(call.item, &err)
                                          : verb->run(&call, &err);
    }
    listing_free(&list);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* With --host, an export runs on that Pi, as root. */
static int run_archive(const struct context *context, const struct verb *verb, char **argv)
{
    const char *to = option_value(context, "--to");

    if (to == NULL && isatty(STDOUT_FILENO))
        return usage("data", "export needs --to PATH, or its output redirected to a file");
    if (context->host == NULL)
        return run_verb(context, verb, argv);
    return to == NULL ? remote_run(context) : usage("data", "with --host, use export NAME > FILE");
}

/* Without a node, the data goes to the one with the newest system. */
static int move_and_convert(const struct context *context, int argc, char **argv)
{
    int names = option_given(context, "--all") ? 0 : 1;

    if (argc < names || argc > names + 1)
        return usage("data", "move --convert needs a workload or --all, and at most one node");
    return data_upgrade(context, names > 0 ? argv[0] : NULL, argv[names]);
}

static int cmd_data(const struct context *context, int argc, char **argv)
{
    bool has_file = option_given(context, "--file");

    if (!has_file && file_versions_has_option(context))
        return usage("data", "reads the off-site snapshots only with --file");
    if (!has_file && (argc == 0 || (strcmp(argv[0], "list") == 0 && argc <= 2)))
        return data_list(context, argc == 2 ? argv[1] : NULL);
    if (context->watch)
        return usage("data", "can only watch its list of folders: remove -w");
    if (has_file)
        return context->host != NULL ? remote_run(context) : file_versions_run(context, argc, argv);
    if (option_given(context, "--with-db"))
        return argc == 2 && name_valid(argv[1]) ? points_create(context, argv[1])
                                                : usage("data", "backup --with-db needs one app");
    if (option_given(context, "--points"))
        return (argc == 2 || argc == 3) && name_valid(argv[1])
                   ? data_remove_points_if_confirmed(context, argv[1], argv[2])
                   : usage("data", "remove --points needs an app, and at most one id");
    if (strcmp(argv[0], "move") == 0 && option_given(context, "--convert"))
        return move_and_convert(context, argc - 1, argv + 1);
    if (strcmp(argv[0], "move") == 0 && option_given(context, "--all"))
        return argc == 2 ? data_move_all(context, argv[1])
                         : usage("data", "move --all needs one node");
    for (const struct verb *verb = verbs; verb < verbs + sizeof verbs / sizeof verbs[0]; verb++) {
        if (strcmp(argv[0], verb->name) != 0)
            continue;
        if (argc - 1 < verb->arguments_min || argc - 1 > verb->arguments_max)
            return usage("data", "%s needs %s", verb->name, verb->needs);
        return (verb->run == run_export ? run_archive : run_verb)(context, verb, argv + 1);
    }
    return usage("data", "needs a verb: list, backup, move, export or remove. To get data back: "
                         "agentctl restore APP");
}

static const struct command_option data_options[] = {
    {"--all", .help = "move the data of all workloads to NODE", .verb = "move"},
    {"--convert",
     .help = "to a newer Debian, by default the newest. A server\nthat cannot open its old files "
             "there gets an export of them",
     .verb = "move"},
    {"--with-db", .help = "make a restore point of an app, with its databases", .verb = "backup"},
    {"--points", .help = "the dumps in an app's restore points, or in one", .verb = "remove"},
    {"--to", "PATH", .help = "the file or directory to write to; - is standard output",
     .verb = "export"},
    {"--file", "PATH", .help = "list, export: the versions of this file or directory; needs root"},
    {"--from", "REPOSITORY", .help = "with --file: the off-site repository is here now"},
    {"--password-file", "FILE", .help = "with --file: read its password from this file"},
    {"--ssh-key", "FILE", .help = "with --file: log in to its SFTP server with this key"},
    {"--yes", .help = "delete without asking", .verb = "remove"},
    {0},
};

const struct command data_command = {
    .name = "data",
    .arguments = "[list [NAME] | backup NAME | move NAME [NODE] | move --all [NODE] | "
                 "export NAME [COPY] | remove NAME [COPY]]",
    .summary = "list, back up and move the data folders of workloads",
    .help = "NAME is a workload, or an instance such as notes.1. All verbs work on any Pi.\n"
            "The datastore of k3s is called k3s, and a local-path volume NAMESPACE_CLAIM.\n"
            "\n"
            "  list    every folder, its node, size and copies; with NAME, each copy\n"
            "  backup  make a copy or a dump now\n"
            "  move    move the folder and the workload to NODE, and back if its program\n"
            "          does not start there. For a pair, the standby becomes the primary\n"
            "  export  write a .tar.gz to keep outside the cluster; needs root\n"
            "  remove  delete one copy, or all data of a name that no workload owns\n"
            "\n"
            "export writes to standard output. With --file, it writes the newest version\n"
            "on the Pis or off-site, or that of COPY, into the current directory.\n"
            "\n"
            "Only remove deletes anything. A move waits until the workload is ready;\n"
            "--timeout N bounds that (300 s). agentctl restore brings data back.\n",
    .examples = "  agentctl data\n"
                "  agentctl data backup shop --with-db\n"
                "  agentctl data move postgres pi2\n"
                "  agentctl data move --all --convert\n"
                "  sudo agentctl data export postgres --to /media/usb\n"
                "  sudo agentctl data list notes --file todo.txt\n"
                "  sudo agentctl data export notes 20260131T090000Z --file todo.txt\n"
                "  agentctl --host pi1 data export postgres > postgres.tar.gz\n",
    .options = data_options,
    .watch = WATCH_REPEAT,
    .run = cmd_data,
};
