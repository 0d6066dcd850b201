/* agentctl offsite: its verbs, and the list of snapshots. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/request.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/login/os_login.h"

static void add_row(struct table *table, const struct answer_snapshot *snapshot)
{
    struct text data = {0};
    char text[AGE_TEXT];
    const json_t *name;
    size_t i;

    json_array_foreach(snapshot->names, i, name)
    {
        text_put(&data, "%s%s", i > 0 ? " " : "", json_string_value(name));
    }
    table_cell(table, TABLE_PLAIN, "%s", snapshot->id);
    table_cell(table, TABLE_PLAIN, "%.19sZ", snapshot->utc);
    table_cell(table, TABLE_PLAIN, "%s", age_of(snapshot->utc, text, sizeof text));
    table_cell(table, TABLE_PLAIN, "%s", snapshot->cluster);
    table_cell(table, TABLE_PLAIN, "%s", data.size > 0 ? data.data : "-");
    text_free(&data);
}

void offsite_print_snapshots(const struct offsite *offsite, json_t *snapshots)
{
    static const char *const columns[] = {"SNAPSHOT", "TIME", "AGE", "CLUSTER", "DATA", NULL};
    const struct context *context = offsite->context;
    struct table *table;

    if (context->json) {
        print_document(
            context, "SnapshotList",
            json_pack("{s:s, s:O}", "repository", offsite->repository, "items", snapshots));
    } else if (json_array_size(snapshots) == 0) {
        printf("%s has no snapshot yet.\n", offsite->repository);
    } else {
        table = table_new(context, columns);
        for (struct answer_snapshot snapshot = {0}; answer_next_snapshot(snapshots, &snapshot);)
            add_row(table, &snapshot);
        table_print(table);
    }
}

static int list_snapshots(struct offsite *offsite, struct err *err)
{
    json_t *snapshots;
    int rc;

    if (offsite->settings.problem[0] != '\0')
        offsite_say(offsite, "The last %s", offsite->settings.problem);
    rc = offsite_list(offsite, &snapshots, err);
    if (rc != ERR_NONE)
        return rc;
    offsite_print_snapshots(offsite, snapshots);
    json_decref(snapshots);
    return ERR_NONE;
}

int offsite_back_up_and_record(struct offsite *offsite, const struct context *context, bool repairs,
                               struct err *err)
{
    int rc = offsite_open(offsite, context, err);

    if (rc == ERR_NONE)
        rc = offsite_backup(offsite, repairs, err);
    if (offsite->settings.makes_backups)
        (void)os_offsite_write_problem(offsite->state_dir, rc == ERR_NONE ? "" : err->text,
                                       OS_DURABLE, NULL);
    return rc;
}

/* The agent shows the result in the status. A message may quote any file name, or end within a
 * character, and JSON needs UTF-8. */
int offsite_back_up_and_report(struct offsite *offsite, const struct context *context, bool repairs,
                               struct err *err)
{
    int rc = offsite_back_up_and_record(offsite, context, repairs, err);
    char problem[ERR_TEXT_MAX];

    snprintf(problem, sizeof problem, "%s", rc == ERR_NONE ? "" : err->text);
    if (offsite->settings.makes_backups || option_given(context, "--scheduled"))
        (void)client_post(context, "/v1/offsite",
                          json_pack("{s:s}", "problem", utf8_repair(problem)), NULL, NULL);
    return rc;
}

static int run_backup(struct offsite *offsite, const struct context *context, bool repairs,
                      struct err *err)
{
    int rc = offsite_back_up_and_report(offsite, context, repairs, err);

    if (rc == ERR_NONE && context->json)
        print_member(context, "OffsiteBackup", "repository", offsite->repository);
    else if (rc == ERR_NONE && !context->quiet)
        printf("The cluster is backed up to %s.\n", offsite->repository);
    return rc;
}

static int run_remove(struct offsite *offsite, const struct context *context, const char *id,
                      struct err *err)
{
    int rc = offsite_open(offsite, context, err);

    if (rc == ERR_NONE)
        rc = offsite_forget(offsite, id, err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "OffsiteForget", "snapshot", id);
    return rc;
}

static int run_as_root(const struct context *context, int argc, char **argv)
{
    const char *verb = argc > 0 ? argv[0] : "list";
    const char *argument = argc > 1 ? argv[1] : NULL;
    struct offsite offsite = {.lock = -1};
    bool backs_up = strcmp(verb, "backup") == 0;
    struct err err;
    int rc;

    if ((backs_up || strcmp(verb, "remove") == 0) &&
        (option_given(context, "--password-file") || option_given(context, "--ssh-key")))
        fprintf(stderr,
                "agentctl: warning: offsite %s ignores --password-file and --ssh-key. To change "
                "the credentials, seal the new ones and push\n",
                verb);
    if (strcmp(verb, "list") != 0)
        os_hangup_ignore();
    if (strcmp(verb, "list") == 0 && argc <= 2) {
        rc = argument != NULL ? offsite_open_bare(&offsite, context, argument, &err)
                              : offsite_open_to_read(&offsite, context, &err);
        rc = rc == ERR_NONE ? list_snapshots(&offsite, &err) : rc;
    } else if (backs_up && argc == 1) {
        rc = run_backup(&offsite, context, option_given(context, "--repair"), &err);
    } else if (strcmp(verb, "remove") == 0 && argc == 2) {
        rc = run_remove(&offsite, context, argument, &err);
    } else if (strcmp(verb, "get") == 0 && argc == 2 && option_given(context, "--to")) {
        rc = offsite_open_to_read(&offsite, context, &err);
        offsite.snapshot = option_value(context, "--snapshot");
        if (rc == ERR_NONE)
            rc = host_folders_get(&offsite, argument, option_value(context, "--to"), &err);
    } else if (strcmp(verb, "get") == 0) {
        return usage("offsite", "get needs a path of the setting folders, and --to NEW-NAME");
    } else {
        return usage(
            "offsite",
            "needs list, backup or remove SNAPSHOT. To get data back: agentctl help restore");
    }
    offsite_close(&offsite);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static int cmd_offsite(const struct context *context, int argc, char **argv)
{
    bool is_login = getenv(LOGIN_VARIABLE) != NULL;
    bool names_repository = argc > 1 && text_equals(argv[0], "list");

    if (is_login && names_repository)
        return usage("offsite", "lists another destination with: restore --sheet --dry-run");
    if (text_equals(argv[0], "get") && (is_login || geteuid() != 0))
        return fail_with(ERR_DENIED,
                         "offsite get writes a file as root: run it on the Pi, with sudo");
    if (is_login || (geteuid() != 0 && !names_repository))
        return offsite_request_command(context);
    return run_as_root(context, argc, argv);
}

static const struct command_option offsite_options[] = {
    {"--password-file", "FILE",
     .help = "read the password from this file, instead of the sealed one"},
    {"--ssh-key", "FILE",
     .help = "log in to SFTP with this private key, instead of the sealed one"},
    {"--new", .help = "create the repository again, as on a new disk", .verb = "backup"},
    {"--unlock", .help = "first remove the repository's locks; no other restic may be using it",
     .verb = "backup"},
    {"--repair", .help = "also read the whole repository, and replace what is damaged",
     .verb = "backup"},
    {"--scheduled", .help = "as on schedule: at idle priority, from the existing dumps and copies",
     .verb = "backup"},
    {"--snapshot", "ID", .help = "use this snapshot instead of the newest", .verb = "get"},
    {"--to", "NEW-NAME", .help = "write it there", .verb = "get"},
    {0},
};

const struct command offsite_command = {
    .name = "offsite",
    .arguments = "[list [REPOSITORY] | backup | remove SNAPSHOT | get PATH]",
    .summary = "back the cluster up with restic, outside the house",
    .help = "add offsite sets the backups up. A REPOSITORY or a FILE here needs sudo.\n"
            "\n"
            "  list    the snapshots; with REPOSITORY, it needs no cluster\n"
            "  backup  make a snapshot now, with new dumps\n"
            "  remove  delete one snapshot, or with \"damaged\" all that lack files\n"
            "  get     fetch a folder of the setting folders, or a part of it; needs sudo\n"
            "\n"
            "agentctl restore brings an app back from a snapshot, or all after a fire.\n"
            "list and restore prefer AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the\n"
            "environment to the sealed ones.\n",
    .examples = "  agentctl offsite backup\n"
                "  agentctl offsite list\n",
    .options = offsite_options,
    .place = PLACE_PI,
    .run = cmd_offsite,
};
