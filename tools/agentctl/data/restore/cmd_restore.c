/* agentctl restore: reads the order, and passes it to the code of its kind. */
#include <stdio.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/request.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/points/undo.h"
#include "tools/agentctl/data/restore/restore.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/nodes/backup_file.h"

/* ---- orders about the data of this cluster ---- */

static bool lists_an_app(const struct order *order)
{
    return order->kind == ORDER_LIST && order->name != NULL && name_valid(order->name);
}

static int list_choices(const struct restore_call *call)
{
    const struct survey_known known = {call->desired,
                                       lists_an_app(call->order) ? &call->list : NULL};
    const char *name = call->order->name;

    /* Another app may have a workload with the name of a limited key's app. */
    if (route_has_points(&call->facts) || !limited_key_may_read(call->context, name))
        return points_list(call->context, name, known, call->order->is_for_all);
    return data_list(call->context, name);
}

/* The newest backup would usually have the mistake too, so nothing is chosen for the owner. */
static int ask_for_choice(const struct restore_call *call)
{
    int status = call->context->json ? 0 : list_choices(call);

    if (status != 0)
        return status;
    fflush(stdout);
    (void)data_report_doubts(call->context);
    return fail_with(ERR_CONFLICT,
                     "%s has its data, so nothing has changed. To go back, add an id from the "
                     "list%s",
                     call->order->name,
                     route_has_points(&call->facts) ? ", or a time such as --at 16:55" : "");
}

static int restore_point(const struct restore_call *call)
{
    const struct order *order = call->order;
    struct job_order job = {.from = order->name,
                            .point = order->id,
                            .only = order->only,
                            .file = order->file,
                            .keeps_code = order->keeps_code,
                            .is_dry = order->is_dry,
                            .needs_one_moment = order->kind == ORDER_TIME && !order->is_confirmed,
                            .is_forced = order->is_forced};
    struct err err;

    if (!name_valid(order->name))
        return usage("restore", "needs the name of an app for a time or a restore point");
    if (order->kind == ORDER_TIME &&
        point_time_parse(order->time, os_clock_wall_ms() / 1000, &job.time, &err) != ERR_NONE)
        return fail(&err);
    return points_restore(call->context, order->into != NULL ? order->into : order->name, job);
}

/* The check may take half a minute, so the list is read again. Returns the exit status. */
static int give_silent_node_up(struct restore_call *call)
{
    struct err err;

    if (!call->order->is_dry && !confirm_node_is_gone(call->context))
        return err_exit_status(ERR_CONFLICT);
    if (client_get_data(call->context, "/v1/data?all=1", &call->list, &err) != ERR_NONE)
        return fail(&err);
    return 0;
}

static int follow_route(struct restore_call *call)
{
    const struct route *route = &call->route;
    struct err err;
    int status;

    if (route_decide(&call->facts, &call->route, &err) != ERR_NONE)
        return err.code == ERR_USAGE ? usage("restore", "%s", err.text) : fail(&err);
    if (route->kind == ROUTE_ASK)
        return ask_for_choice(call);
    if (route->kind == ROUTE_POINT)
        return restore_point(call);
    status = give_silent_node_up(call);
    if (status != 0)
        return status;
    if (route->kind == ROUTE_LOST)
        return restore_lost(call);
    if (route->kind == ROUTE_RENAME)
        return restore_renamed(call, route->former);
    return restore_folder(call, call->order->name);
}

/* What is started here may be what another app waits for, so the rest is restored afterwards. */
static int restore_everything(struct restore_call *call)
{
    const struct context *context = call->context;
    int promoted = 0, status = give_silent_node_up(call);
    struct err err;

    if (status != 0)
        return status;
    if (call->order->kind == ORDER_ACCEPT_LOSS) {
        promoted = data_promote_waiting(context, call->order->is_dry);
        if (data_fetch_settled(context, NULL, &call->list, &err) != ERR_NONE)
            return fail(&err);
    }
    status = restore_all(call);
    return promoted != 0 ? promoted : status;
}

static int run_with_list(struct restore_call *call)
{
    switch (call->order->kind) {
    case ORDER_LIST:
        return list_choices(call);
    case ORDER_CANCEL:
        return restore_cancel(call);
    case ORDER_VERIFY:
        return data_verify(call->context, &call->list, call->order->name);
    case ORDER_ALL:
    case ORDER_ACCEPT_LOSS:
        return restore_everything(call);
    default:
        return follow_route(call);
    }
}

/* The agent reads the files while the nodes list their data. */
static int read_for_list(struct restore_call *call, struct err *err)
{
    const char *app = call->order->name;
    struct client_call files;

    commit_files_begin_for_app(call->context, app, &files);
    if (data_fetch_settled_with_points(call->context, app, &call->list, err) != ERR_NONE) {
        json_decref(client_end_get(&files, NULL));
        return err->code;
    }
    call->desired = commit_files_end_for_app(call->context, &files, err);
    return call->desired != NULL ? ERR_NONE : err->code;
}

static int read_whole(struct restore_call *call, struct err *err)
{
    const struct order *order = call->order;
    bool chooses_node = order->kind != ORDER_CANCEL && order->kind != ORDER_VERIFY &&
                        order->kind != ORDER_ACCEPT_LOSS;
    int rc = chooses_node ? data_fetch_settled(call->context, NULL, &call->list, err)
                          : client_get_data(call->context, "/v1/data?all=1", &call->list, err);

    if (rc != ERR_NONE)
        return rc;
    call->desired = fetch_desired(call->context, "/v1/files", NULL, err);
    return call->desired != NULL ? ERR_NONE : err->code;
}

static int read_and_run(const struct context *context, const struct order *order)
{
    struct restore_call call = {.context = context, .order = order};
    struct err err;
    int status, rc = data_await_first_commit(context, &err);

    if (rc == ERR_NONE)
        rc = lists_an_app(order) ? read_for_list(&call, &err) : read_whole(&call, &err);
    call.facts = (struct route_facts){order, call.desired, &call.list};
    status = rc == ERR_NONE ? run_with_list(&call) : fail(&err);
    desired_free(call.desired);
    listing_free(&call.list);
    return status;
}

/* No point has the data of a pair, so its undo is the restore of the folder that it had before. */
static int undo(const struct context *context, const struct order *order)
{
    struct undo_folder folder;
    const struct order back = {.kind = ORDER_ID,
                               .name = folder.name,
                               .id = folder.id,
                               .is_dry = order->is_dry,
                               .is_forced = order->is_forced};
    int status = points_undo(context, order->name, order->is_dry, order->is_forced, &folder);

    return folder.name[0] != '\0' ? read_and_run(context, &back) : status;
}

/* ---- the command ---- */

static int read_order(const struct context *context, struct order *order, struct err *err)
{
    const char *first = context->line->argv[0];
    struct stat file;
    bool names_file = first != NULL && os_stat(first, &file) == 0 && !S_ISDIR(file.st_mode);

    return order_parse(context->line, names_file, order, err);
}

bool restore_is_for_app(const struct context *context)
{
    struct order order;
    struct err ignored; /* the Pi says what is wrong */

    return read_order(context, &order, &ignored) != ERR_NONE || order.kind != ORDER_NODE;
}

/* Choosing the parts asks all nodes and the app's databases, which may take seconds. */
static void announce(const struct context *context, const struct order *order)
{
    bool goes_back =
        order->kind == ORDER_ID || order->kind == ORDER_TIME || order->kind == ORDER_UNDO;

    if (goes_back && !context->quiet)
        fprintf(stderr, "Looking at the backups of %s\n", order->name);
}

static int cmd_restore(const struct context *context, int argc, char **argv)
{
    struct order order;
    struct err err;

    if (read_order(context, &order, &err) != ERR_NONE)
        return usage("restore", "%s", err.text);
    announce(context, &order);
    switch (order.kind) {
    case ORDER_NODE:
        return restore_node(context, argc, argv);
    case ORDER_IDENTITY:
        return offsite_restore_identity(context, order.name);
    case ORDER_SHEET:
        return offsite_request_recover(context, order.name);
    case ORDER_LIST:
        return read_and_run(context, &order);
    default:
        break;
    }
    /* These print, and may take several steps, before an agent has all the work. An archive that is
     * cut off does not unpack. */
    os_hangup_ignore();
    switch (order.kind) {
    case ORDER_SNAPSHOT:
        return restore_snapshot(context, &order, order.name);
    case ORDER_UNDO:
        return undo(context, &order);
    case ORDER_ACCEPT_LOSS:
        if (!order.is_for_all)
            return data_promote(context, order.name, order.node, order.is_dry);
        return read_and_run(context, &order);
    default:
        return read_and_run(context, &order);
    }
}

static const struct command_option restore_options[] = {
    {"--at", "TIME", .help = "go back to then: 16:55, yesterday 16:55, 10 minutes ago"},
    {"--list", .help = "only list what it can go back to"},
    {"--undo", .help = "take the last restore or import back"},
    {"--only", "PARTS", .help = "some of files,db,redis,code"},
    {"--file", "PATH", .help = "only this file or directory"},
    {"--into", "APP", .help = "fill that app instead"},
    {"--keep-code", .help = "do not go back to the release that ran then"},
    {"--dry-run", .help = "only say where each part would come from"},
    {"--cancel", .help = "end a restore or a move that is under way"},
    {"--all", .help = "after a dead Pi: all apps with a current copy; with --list: all points"},
    {"--node", "NODE", .help = "after a dead Pi: start it on this one"},
    {"--force", .help = "go on although a silent node is still running, or the\nother Pi cannot "
                        "store what is replaced"},
    {"--empty", .help = "give its data up, and start it on an empty folder"},
    {"--yes", .help = "confirm what a refusal has asked you to confirm"},
    {"--accept-loss", .help = "start a pair or an app that waits for newer data on a Pi\nthat is "
                              "off for good; with --all: everything that waits"},
    {"--verify", .help = "only check the newest copy, in a scratch folder"},
    {"--offsite", .help = "give all that have lost their data the newest snapshot"},
    {"--sheet", .help = "after a fire: all apps, by the recovery sheet on standard input"},
    {"--snapshot", "ID", .help = "take this off-site snapshot instead of the newest"},
    {"--from", "PATH", .help = "an export (- is standard input), or an old card's folder"},
    {"--identity", "REPOSITORY", .help = "make this new card the Pi of an off-site snapshot"},
    {"--password-file", "FILE", .help = "read the off-site repository's password from this file"},
    {"--ssh-key", "FILE", .help = "log in to its SFTP server with this private key"},
    {"--app", .help = "the name is an app's, even if a file has it too"},
    {"--passphrase-file", "FILE", .help = "for a node: read the passphrase from this file"},
    {"--state-dir", "DIR", .help = "for a node: use this directory instead of the agent's"},
    {0},
};

const struct command restore_command = {
    .name = "restore",
    .arguments = "APP [ID] | --all | FILE",
    .summary = "bring an app's data back, after a mistake or a dead Pi",
    .help = "After a dead Pi, restore APP starts the app on the newest data that is left.\n"
            "Otherwise it lists the moments to which the app can go back, with its files,\n"
            "its databases and its code. Name one by its ID, or give a time with --at.\n"
            "What a restore replaces is kept, and --undo brings it back.\n\n"
            "For an app that you have renamed, the ID is its former name.\n\n"
            "With a FILE from agentctl backup, this restores a node instead. With an empty\n"
            "state directory and agentd stopped, this machine becomes that node. A member\n"
            "of the same cluster only gets the cluster key, and can then admit nodes.\n",
    .examples = "  agentctl restore shop\n"
                "  agentctl restore shop --at 16:55 --only db\n"
                "  agentctl restore shop --undo\n"
                "  cat recovery.txt | agentctl restore --sheet\n"
                "  sudo agentctl restore /media/stick/pi1.backup\n",
    .options = restore_options,
    .place = PLACE_PI,
    .run = cmd_restore,
};
