/* agentctl remote: shows, makes and ends the cluster's connection to a Git remote. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/repository/remote.h"

#define TRANSFER_TIMEOUT_S 900
#define SETTLE_MS 90000 /* for a connection to be applied, and for merges */
#define PAUSE_MS 1000

struct context remote_extend_timeout(const struct context *context)
{
    struct context patient = *context;

    if (!patient.timeout_given)
        patient.timeout_s = TRANSFER_TIMEOUT_S;
    return patient;
}

static void print_connection(const json_t *remote)
{
    const char *next = login_choose_next(remote, member_string(remote, "next"));

    if (member_string(remote, "url")[0] != '\0')
        printf("Remote:  %s, branch %s%s\n", member_string(remote, "url"),
               member_string(remote, "branch"),
               member_true(remote, "withoutHistory") ? ", without the history" : "");
    if (member_is(remote, "state", "InSync"))
        printf("State:   connected. The remote and %s have %scommit %.10s\n",
               member_string(remote, "node"),
               member_true(remote, "withoutHistory") ? "the files of " : "",
               member_string(remote, "commit"));
    else
        printf("State:   %s\n", member_string(remote, "summary"));
    for (const char *line = member_string(remote, "message"); *line != '\0';) {
        int len = (int)strcspn(line, "\n");

        printf("         | %.*s\n", len, line);
        line += len + (line[len] == '\n');
    }
    if (next[0] != '\0')
        printf("Next:    %s\n", next);
}

static int print_remote(const struct context *context, const json_t *remote)
{
    bool is_connected = member_true(remote, "connected");
    bool is_well = member_is(remote, "state", "InSync") || member_is(remote, "state", "Syncing");
    int status = !is_connected || is_well ? 0 : err_exit_status(ERR_DEGRADED);

    if (context->json)
        print_json(context, remote);
    else if (context->quiet)
        return status;
    else if (is_connected)
        print_connection(remote);
    else
        printf("No Git remote is connected%s. To connect one: remote connect "
               "git@github.com:ann/home.git\n",
               member_integer(remote, "readOnlyRemotes") > 0
                   ? ", and this Pi pulls from those of its agent.yaml"
                   : "");
    return status;
}

struct exchange {
    bool is_new;
    json_t *remote; /* NULL after a failure */
};

static enum wait_state check_exchange(struct wait *wait, struct err *err)
{
    const struct context patient = remote_extend_timeout(wait->context);
    struct exchange *exchange = wait->subject;

    json_decref(exchange->remote);
    exchange->remote = NULL;
    if (client_post(&patient, "/v1/sync?remotes=1", NULL, NULL, err) == ERR_NONE)
        exchange->remote = client_get(wait->context, "/v1/remote", err);
    if (exchange->remote == NULL)
        return WAIT_FAILED;
    if (member_is(exchange->remote, "state", "Syncing") ||
        (exchange->is_new && member_is(exchange->remote, "state", "Held")))
        return wait_pending(err, "the exchange has not ended yet. See agentctl remote");
    return WAIT_DONE;
}

int remote_sync(const struct context *context, bool is_new)
{
    struct exchange exchange = {.is_new = is_new};
    struct wait wait = {context, &exchange, wait_deadline(SETTLE_MS), .interval_ms = PAUSE_MS};
    struct err err;
    int rc = wait_until(&wait, check_exchange, &err);
    int status = exchange.remote != NULL ? print_remote(context, exchange.remote) : 0;

    json_decref(exchange.remote);
    return rc == ERR_NONE ? status : fail(&err);
}

int remote_commit(const struct context *context, const json_t *remote, const char *document,
                  struct err *err)
{
    struct file_change change = {.subject = document != NULL ? "Connect a Git remote"
                                                             : "Disconnect the Git remote",
                                 .app = ""};
    char path[DESIRED_PATH_MAX];
    json_t *done = NULL;
    int rc;

    snprintf(path, sizeof path, "apps/%s%s", member_string(remote, "secret"),
             document != NULL ? "/secret.yaml" : "");
    change.before = client_get(context, "/v1/files?rev=branch", err);
    if (change.before == NULL)
        return err->code;
    change.files = json_pack("{s:s?}", path, document);
    rc = change.files != NULL ? change_commit(context, &change, &done, err)
                              : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(done);
    json_decref(change.files);
    json_decref(change.before);
    return rc;
}

static int disconnect(const struct context *context, const json_t *remote)
{
    struct err err;

    if (!member_true(remote, "connected"))
        return print_remote(context, remote);
    if (remote_commit(context, remote, NULL, &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        return show(context, "/v1/remote", NULL);
    if (!context->quiet)
        print_paragraph("The Git remote is disconnected, and gets no further commit. It keeps "
                        "those that it has. Delete the deploy key there.");
    return 0;
}

static int cmd_remote(const struct context *context, int argc, char **argv)
{
    bool connects = (argc == 1 || argc == 2) && strcmp(argv[0], "connect") == 0;
    bool disconnects = argc == 1 && strcmp(argv[0], "disconnect") == 0;
    bool syncs = argc == 1 && strcmp(argv[0], "sync") == 0;
    json_t *remote;
    struct err err;
    int status;

    if (argc > 0 && !connects && !disconnects && !syncs)
        return usage("remote", "takes connect URL, sync or disconnect");
    /* The agent must have read a connection that has just been committed. */
    if (argc > 0 && branch_await_load(context, &err) != ERR_NONE)
        return fail(&err);
    remote = client_get(context, "/v1/remote", &err);
    if (remote == NULL)
        return fail(&err);
    if (connects)
        status = remote_connect(context, remote, argv[1]);
    else if (disconnects)
        status = disconnect(context, remote);
    else
        status = syncs ? remote_sync(context, false) : print_remote(context, remote);
    json_decref(remote);
    return status;
}

static const struct command_option remote_options[] = {
    {"--yes", .verb = "connect", .help = "consent to publishing the cluster's repository there"},
    {"--public", .verb = "connect", .help = "also if anybody can read the remote"},
    {"--with-secrets", .verb = "connect", .help = "also if files look like unsealed secrets"},
    {"--without-history", .verb = "connect",
     .help = "publish today's files, but no earlier commit"},
    {"--branch", "NAME", .verb = "connect", .help = "the remote's branch (default: main)"},
    {"--fingerprint", "SHA256:...", .verb = "connect", .help = "accept only this host key"},
    {"--key", "FILE", .verb = "disconnect",
     .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command remote_command = {
    .name = "remote",
    .arguments = "[connect [URL] | sync | disconnect]",
    .summary = "keep the cluster's repository on GitHub or another Git host",
    .help = "Every Pi then pushes the cluster's commits to the remote, never by force, and\n"
            "deploys the commits that it finds there.\n\n"
            "connect prints the deploy key to add there, the host key's fingerprint, and what\n"
            "would be published. With --yes it waits up to ten minutes for the key to work,\n"
            "and connects. URL is an SSH URL; without it, the connected one is meant.\n"
            "sync exchanges commits now, instead of within 30 s. Without a verb, the command\n"
            "shows the last result. It exits with 3 if commits cannot be exchanged.\n",
    .examples = "  agentctl remote connect git@github.com:ann/home.git\n"
                "  agentctl remote connect git@github.com:ann/home.git --yes\n",
    .options = remote_options,
    .run = cmd_remote,
};
