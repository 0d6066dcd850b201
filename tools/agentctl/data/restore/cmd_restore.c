/* agentctl restore: finds out which kind of restore an app needs, and hands it over. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/points.h"
#include "agent/k3s/k3s.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/points/undo.h"
#include "tools/agentctl/data/restore/restore.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/nodes/backup_file.h"

struct call {
    const struct context *context;
    const char *name;  /* an app, a workload, an instance or a name of k3s */
    char *const *rest; /* the arguments after it */
    struct desired *desired;
    struct listing list;
};

static int delegate(const struct call *call, const char *command, const char *verb,
                    const char *name)
{
    const char *const words[] = {command, verb, name, NULL};

    return restore_delegate(call->context, words, true, call->rest);
}

/* ---- what the name stands for ---- */

static bool is_app(const struct desired *desired, const char *name)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (text_equals(desired->workloads[i].app, name))
            return true;
    return false;
}

static bool is_named(const struct call *call, const struct listing_item *item)
{
    const struct desired_workload *w = desired_workload(call->desired, item->workload);

    return strcmp(item->name, call->name) == 0 || strcmp(item->workload, call->name) == 0 ||
           (w != NULL && text_equals(w->app, call->name));
}

/* Whether the app needs the folder of @item, which is out of reach. It may be a server's. */
static bool is_lost(const struct call *call, const struct listing_item *item)
{
    const struct desired_workload *w = desired_workload(call->desired, item->workload);
    bool is_needed =
        is_named(call, item) || (w != NULL && points_include_server(call->desired, call->name, w));
    /* Nothing claims a volume of k3s, or a folder whose claim was lost with the cluster. */
    bool has_only_copies = item->state == LISTING_UNUSED && item->copies != NULL;

    return is_needed &&
           (item->state == LISTING_WAITING || item->current.is_newest_data || has_only_copies);
}

/* A point has an app's plain files and linked databases. Other data only has copies. */
static bool has_points(const struct call *call)
{
    for (size_t i = 0; i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];

        if (is_named(call, item) && (item->backup == LISTING_BACKUP_DUMP || item->standby != NULL))
            return false;
    }
    return is_app(call->desired, call->name);
}

static size_t count_lost(const struct call *call)
{
    size_t count = 0;

    for (size_t i = 0; i < call->list.count; i++)
        count += is_lost(call, &call->list.items[i]);
    return count;
}

/* Whether @id names a folder, such as one that was set aside, rather than a point. */
static bool is_folder_id(const struct call *call, const char *id)
{
    for (size_t i = 0; i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];

        if (strcmp(item->name, id) == 0 || strcmp(item->folder, id) == 0)
            return true;
        for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
            if (is_named(call, item) && text_starts_with(id, other->id)) /* or ID@NODE */
                return true;
    }
    return strcmp(id, LISTING_CURRENT) == 0;
}

static bool is_copy_id(const struct call *call, const char *id)
{
    for (size_t i = 0; i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];

        for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next)
            if (is_named(call, item) && text_starts_with(id, copy->id)) /* or ID@NODE */
                return true;
    }
    return false;
}

/* A copy of the files is a point too. But a point is restored in place, and has no server's dump.
 */
static bool is_point_id(const struct call *call, const char *id)
{
    bool is_in_place = count_lost(call) == 0 && !option_given(call->context, "--node");

    if (is_copy_id(call, id))
        return has_points(call) && is_in_place && strchr(id, '@') == NULL;
    return is_app(call->desired, call->name);
}

static bool has_folder(const struct call *call, const char *workload)
{
    for (size_t i = 0; i < call->list.count; i++) {
        const char *instance = call->list.items[i].name;

        if (text_starts_with(instance, workload) && instance[strlen(workload)] == '.')
            return true;
    }
    return false;
}

/* Sets @former to the removed workload whose data the app waits for, or that @id names. @id may be
 * NULL. False: there is none. */
static bool find_former(const struct call *call, const char *id, char former[NODE_NAME_MAX + 1])
{
    /* The id of a point begins with a digit, or is a snapshot's and so hexadecimal. */
    bool is_name = id != NULL && name_valid(id) && id[strspn(id, "0123456789abcdef")] != '\0' &&
                   !is_folder_id(call, id);
    const char *name = is_name ? id : NULL;

    for (size_t i = 0; i < call->list.count && name == NULL; i++) {
        const struct listing_item *item = &call->list.items[i];
        const struct listing_item heir =
            listing_find(&call->list, item->awaited_by != NULL ? item->awaited_by : "");

        if (heir.json != NULL && is_named(call, &heir) &&
            (id == NULL || strcmp(id, item->folder) == 0))
            name = item->name;
    }
    if (name != NULL)
        snprintf(former, NODE_NAME_MAX + 1, "%.*s", (int)strcspn(name, "."), name);
    return name != NULL;
}

/* ---- the kinds of restore ---- */

/* After a dead Pi: each folder that is out of reach gets the newest data that there is of it. */
static int restore_lost(const struct call *call)
{
    int status = 0;

    /* The servers come first, because the app may not start without them. */
    for (int is_own = 0; is_own <= 1; is_own++) {
        for (size_t i = 0; i < call->list.count && status == 0; i++) {
            const struct listing_item *item = &call->list.items[i];
            bool is_on_no_pi = item->copies == NULL && item->others == NULL &&
                               item->current.node == NULL && item->standby == NULL;

            if (is_lost(call, item) && is_named(call, item) == is_own)
                status = delegate(call, is_on_no_pi && item->offsite ? "offsite" : "data",
                                  "restore", item->name);
        }
    }
    return status;
}

static bool has_option_of_points(const struct context *context)
{
    return option_given(context, "--dry-run") || option_given(context, "--only") ||
           option_given(context, "--file") || option_given(context, "--into");
}

static int check_former_files(const struct call *call, struct err *err)
{
    const struct source_query query = {&call->list, choose_item(&call->list, call->name, err),
                                       call->rest[0], .use = SOURCE_TO_RESTORE};
    struct restore_choice choice;

    return query.item != NULL ? source_choose(&query, &choice, err) : err->code;
}

/* The databases come first, because the app may not start without them. They are not replaced if
 * the files would then be refused. */
static int restore_renamed(const struct call *call, const char *former)
{
    unsigned databases = 0;
    struct err err;
    int status = 0;

    if (desired_workload(call->desired, former) != NULL)
        return fail_with(ERR_CONFLICT,
                         "%s still exists, so it is not a former name of %s. To copy its data "
                         "there: agentctl restore %s ID --into %s",
                         former, call->name, former, call->name);
    if (has_option_of_points(call->context))
        return usage("restore",
                     "knows no id %s. If that is the app's former name, remove the options",
                     former);
    if (has_folder(call, former) && check_former_files(call, &err) != ERR_NONE)
        return fail(&err);
    if (!is_app(call->desired, former))
        status = restore_databases_of(call->context, call->desired, former, call->name, &databases);
    if (status != 0 || (databases > 0 && !has_folder(call, former)))
        return status;
    status = delegate(call, "data", "restore", call->name);
    if (status == 0 && databases > 0 && !call->context->quiet)
        fprintf(stderr,
                "The files came last, so restore %s --undo now takes back only those. The backups "
                "from before the rename stay under the name %s.\n",
                call->name, former);
    return status;
}

/* A pair would take the empty folder for its newest data, and set both good ones aside. */
static int start_empty(const struct call *call)
{
    for (size_t i = 0; i < call->list.count && !option_given(call->context, "--yes"); i++) {
        const struct listing_item *item = &call->list.items[i];

        if (is_named(call, item) && item->standby != NULL && item->standby_size.known)
            return fail_with(ERR_CONFLICT,
                             "%s still has its data on %s, so nothing has changed. To use that: "
                             "agentctl restore %s --accept-loss. To start empty all the "
                             "same, add --yes",
                             item->name, item->standby, item->workload);
    }
    return delegate(call, "data", "new", call->name);
}

static int list_choices(const struct call *call)
{
    /* Another app may have a workload with the name of a limited key's app. */
    if (has_points(call) || !limited_key_may_read(call->context, call->name))
        return points_list(call->context, call->name);
    return data_list(call->context, call->name);
}

/* The newest backup would usually have the mistake too, so nothing is chosen for the owner. */
static int ask_for_choice(const struct call *call)
{
    int status = call->context->json ? 0 : list_choices(call);

    if (status != 0)
        return status;
    fflush(stdout);
    return fail_with(ERR_CONFLICT,
                     "%s has its data, so nothing has changed. To go back, add an id from the "
                     "list%s",
                     call->name, has_points(call) ? ", or a time such as --at 16:55" : "");
}

static int choose_restore(const struct call *call)
{
    const struct context *context = call->context;
    const char *id = call->rest[0];
    char former[NODE_NAME_MAX + 1];

    if (option_given(context, "--list"))
        return list_choices(call);
    if (option_given(context, "--empty"))
        return start_empty(call);
    if (option_given(context, "--at"))
        return delegate(call, "points", "restore", call->name);
    if (is_app(call->desired, call->name) && find_former(call, id, former))
        return restore_renamed(call, former);
    if (id == NULL)
        return count_lost(call) > 0 ? restore_lost(call) : ask_for_choice(call);
    if (is_folder_id(call, id))
        return delegate(call, "data", "restore", call->name);
    return delegate(call, is_point_id(call, id) ? "points" : "data", "restore", call->name);
}

/* A folder's own operation is cancelled by its name, and anything else by the app's. */
static int cancel(const struct call *call)
{
    for (size_t i = 0; i < call->list.count; i++) {
        const struct listing_item *item = &call->list.items[i];

        if (is_named(call, item) && item->operation != NULL && !has_points(call))
            return delegate(call, "data", "cancel", item->name);
    }
    return delegate(call, "points", "cancel", call->name);
}

static int restore_app(struct call *call)
{
    const struct context *context = call->context;
    struct err err;
    int status;

    if (option_given(context, "--undo"))
        return points_undo(context, call->name);
    if (option_given(context, "--from"))
        return delegate(call, "data", "restore", call->name);
    if (data_await_first_commit(context, &err) == ERR_NONE &&
        data_fetch_settled(context, NULL, &call->list, &err) == ERR_NONE)
        call->desired = fetch_desired(context, "/v1/files", NULL, &err);
    if (call->desired == NULL)
        status = fail(&err);
    else
        status = option_given(context, "--cancel") ? cancel(call) : choose_restore(call);
    desired_free(call->desired);
    listing_free(&call->list);
    return status;
}

/* ---- the command ---- */

static int count_modes(const struct context *context)
{
    static const char *const modes[] = {"--at",     "--list", "--undo",
                                        "--cancel", "--from", "--empty"};
    int count = 0;

    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++)
        count += option_given(context, modes[i]);
    return count;
}

/* The argument may be a node's backup file, whatever its name. The login covey adds --app. */
bool restore_is_for_app(const struct context *context)
{
    const char *name = context->line->argv[0];
    char workload[NODE_NAME_MAX + 1];
    const char *replica;
    struct stat file;

    if (option_given(context, "--passphrase-file") || option_given(context, "--state-dir"))
        return false;
    if (option_given(context, "--app") || name == NULL || context->line->argc > 1 ||
        count_modes(context) > 0)
        return true;
    if (os_stat(name, &file) == 0 && !S_ISDIR(file.st_mode))
        return false;
    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    replica = name + strlen(workload) + (name[strlen(workload)] == '.');
    return (name_valid(workload) && replica[strspn(replica, "0123456789")] == '\0') ||
           (k3s_is_data_name(name) && strchr(name, '/') == NULL);
}

static int cmd_restore(const struct context *context, int argc, char **argv)
{
    struct call call = {.context = context, .name = argv[0], .rest = argv + (argc > 0)};
    int modes = count_modes(context);
    bool has_time = option_given(context, "--at");

    if (option_given(context, "--identity"))
        return argc == 0 && modes == 0
                   ? offsite_restore_identity(context, option_value(context, "--identity"))
                   : usage("restore", "--identity restores this Pi, and takes no app");
    if (argc == 0 && (modes > 0 || !option_given(context, "--all")))
        return usage("restore", "needs an app, or a file from agentctl backup");
    if (!restore_is_for_app(context))
        return restore_node(context, argc, argv);
    if (modes + (argc > 1 && !has_time) > 1 || (argc > 2 && !has_time))
        return usage("restore", "takes one app, and then one id or one of --at, --list, --undo, "
                                "--cancel, --from and --empty");
    if (option_given(context, "--all") && !option_given(context, "--list"))
        return delegate(&call, "data", "restore", call.name);
    if (option_given(context, "--undo") && has_option_of_points(context))
        return usage("restore", "takes the whole last restore back, so --undo has no options");
    return restore_app(&call);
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
    {"--cancel", .help = "end a restore that is under way"},
    {"--all", .help = "after a dead Pi: all apps with a current copy; with --list: all points"},
    {"--node", "NODE", .help = "after a dead Pi: start it on this one"},
    {"--force", .help = "go on although a silent node is still running"},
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
