/* agentctl init, token, join, drain, undrain: who belongs to the flock. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/nodes/new_key.h"

#define TYPED_MAX 2048
#define VOTERS_WAIT_MS 4000 /* a new node has heard of every live voter by then */
#define VOTERS_POLL_MS 50

static int cmd_init(const struct context *context, int argc, char **argv)
{
    (void)argv;
    if (argc > 0)
        return usage("init", "takes no argument");
    return post(context, "/v1/init", NULL, "message");
}

/* "30s", "10m", "24h", "7d" or seconds; 0 if it is none of them. */
json_int_t duration(const char *text)
{
    char *end;
    json_int_t value = strtoll(text, &end, 10);
    json_int_t unit = 1;

    if (end == text || value <= 0 || value > 1000000)
        return 0;
    if (*end == 'm')
        unit = 60;
    else if (*end == 'h')
        unit = 3600;
    else if (*end == 'd')
        unit = 86400;
    else if (*end != 's' && *end != '\0')
        return 0;
    return *end != '\0' && end[1] != '\0' ? 0 : value * unit;
}

static void warn_of_absent_nodes(const struct context *context)
{
    json_t *members = client_get(context, "/v1/members", NULL);
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(members, "items"), i, node)
    {
        const char *name = member_string(node, "name");

        if (member_is(node, "state", "alive"))
            continue;
        fprintf(stderr,
                "agentctl: warning: %s is not responding. A node that joins now may get no "
                "virtual IP until %s is back. Only if the SD card of %s has failed, use: "
                "agentctl node replace %s\n",
                name, name, name, name);
    }
    json_decref(members);
}

static int token_create(const struct context *context, int argc, char **argv)
{
    const char *ttl_text = option_value(context, "--ttl");
    const char *uses_text = option_value(context, "--uses");
    json_int_t ttl = ttl_text != NULL ? duration(ttl_text) : 3600;
    long uses = uses_text != NULL ? strtol(uses_text, NULL, 10) : 1;
    json_t *body;
    int status;

    if (argc > 0)
        return usage("token", "does not understand \"%s\"", argv[0]);
    if (ttl <= 0 || uses < 1 || uses > 1000)
        return usage("token", "--ttl expects a time like 1h, --uses a number from 1 to 1000");
    body = json_pack("{s:I, s:I}", "ttlSeconds", ttl, "uses", (json_int_t)uses);
    status = post(context, "/v1/tokens", body, "token");
    if (status == 0)
        warn_of_absent_nodes(context);
    return status;
}

static void print_tokens(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"ID", "STATE", "EXPIRES", "USES LEFT", "USED", NULL};
    struct table *table = table_new(context, columns);
    size_t i;
    const json_t *token;

    json_array_foreach(json_object_get(document, "items"), i, token)
    {
        const char *state = member_string(token, "state");

        table_cell(table, TABLE_PLAIN, "%s", member_string(token, "id"));
        table_cell(table, strcmp(state, "valid") == 0 ? TABLE_GOOD : TABLE_PLAIN, "%s", state);
        table_cell(table, TABLE_PLAIN, "%s", member_string(token, "expires"));
        table_cell(table, TABLE_PLAIN, "%lld", member_integer(token, "usesLeft"));
        table_cell(table, TABLE_PLAIN, "%lld", member_integer(token, "used"));
    }
    table_print(table);
}

/* A token is a secret: "-" reads it from standard input, so that it stands in no history. That is
 * the first line with text, because a person who pastes it sends no end of file. A token is ASCII
 * and has a checksum, so blanks, quotes, a byte order mark and the zeros of UTF-16 can be dropped.
 */
static const char *read_token(const char *argument, char *buffer, size_t size)
{
    size_t len = 0;

    if (strcmp(argument, "-") != 0)
        return argument;
    for (int c; len + 1 < size && (c = getchar()) != EOF;) {
        if (len > 0 && (c == '\r' || c == '\n'))
            break;
        if (c > ' ' && c <= '~' && c != '"')
            buffer[len++] = (char)c;
    }
    buffer[len] = '\0';
    return buffer;
}

/* One that was made beforehand, with the flock's key: for 30 days, once. */
static int token_add(const struct context *context, const char *argument)
{
    char buffer[TYPED_MAX];
    json_t *body = json_pack("{s:s, s:i}", "token", read_token(argument, buffer, sizeof buffer),
                             "ttlSeconds", 30 * 86400);

    return post(context, "/v1/tokens", body, "id");
}

static int cmd_token(const struct context *context, int argc, char **argv)
{
    const char *verb = argc > 0 ? argv[0] : "";

    if (strcmp(verb, "create") == 0)
        return token_create(context, argc - 1, argv + 1);
    if (strcmp(verb, "list") == 0 && argc == 1)
        return show(context, "/v1/tokens", print_tokens);
    if (strcmp(verb, "add") == 0 && argc == 2)
        return token_add(context, argv[1]);
    if (strcmp(verb, "revoke") != 0)
        return usage("token", "needs a verb: create, add, list or revoke");
    if (argc != 2)
        return usage("token", "revoke needs the id of one token");
    return post(context, "/v1/tokens/revoke", json_pack("{s:s}", "id", argv[1]), "message");
}

static enum wait_state check_voters(struct wait *wait, struct err *err)
{
    json_t *members = client_get(wait->context, "/v1/members", NULL); /* NULL: not approved yet */
    bool absent = json_is_false(json_object_get(members, "votersAlive"));

    json_decref(members);
    return absent ? wait_pending(err, "a voter is absent") : WAIT_DONE;
}

/* A node that has just joined knows only the one that admitted it. False: a voter stays absent. */
static bool await_voters(const struct context *context)
{
    struct wait wait = {context, NULL, wait_deadline(VOTERS_WAIT_MS),
                        .interval_ms = VOTERS_POLL_MS};

    return wait_until(&wait, check_voters, NULL) == ERR_NONE;
}

static int cmd_join(const struct context *context, int argc, char **argv)
{
    struct context patient = *context;
    char buffer[TYPED_MAX];
    char moved[TOKEN_TEXT_MAX];
    const char *token;
    const char *host = option_value(context, "--at");
    bool new_key = option_given(context, "--new-key");
    struct err err;
    json_t *body;
    int status;

    if (argc != 1)
        return usage("join", "needs the token, - to read it from standard input, or an address");
    if (patient.timeout_s < 30)
        patient.timeout_s = 30; /* the agent itself gives up earlier, and says why */
    if (!context->quiet && isatty(STDERR_FILENO))
        fprintf(stderr, "Asking to be admitted …\n");
    token = read_token(argv[0], buffer, sizeof buffer);
    if (host != NULL && token_at(host, token, moved, &err) != ERR_NONE)
        return fail(&err);
    body = json_pack("{s:s, s:b}", "token", host != NULL ? moved : token, "newKey", (int)new_key);
    os_hangup_ignore(); /* a new key must also be activated */
    status = post(&patient, "/v1/join", body, "message");
    fflush(stdout);
    if (status == 0 && new_key)
        return new_key_activate(context, &err) == ERR_NONE ? 0 : fail(&err);
    if (status == 0 && !await_voters(context))
        warn_of_absent_nodes(context);
    /* An earlier release admits any node, and does not say its version until then. */
    if (status == 0 && cluster_check_ages(context, &err) != ERR_NONE)
        fprintf(stderr, "agentctl: warning: %s\n", err.text);
    if (status == 0)
        data_warn_of_system(context);
    return status;
}

static int set_drain(const struct context *context, const char *name, int argc, char **argv,
                     bool drain)
{
    json_t *body;

    if (argc > 1)
        return usage(name,
                     "takes at most one node; the default is the node that agentctl talks to");
    body = json_pack("{s:b, s:s*}", "drain", (int)drain, "node", argc == 1 ? argv[0] : NULL);
    if (body == NULL)
        return usage(name, "\"%s\" is not a valid node name", argv[0]);
    return post(context, "/v1/drain", body, "message");
}

static int cmd_drain(const struct context *context, int argc, char **argv)
{
    return set_drain(context, "drain", argc, argv, true);
}

static int cmd_undrain(const struct context *context, int argc, char **argv)
{
    return set_drain(context, "undrain", argc, argv, false);
}

const struct command init_command = {
    .name = "init",
    .arguments = "",
    .summary = "create a new cluster with this node as its first member",
    .help = "Creates the cluster key on this node, which then admits the other nodes.\n",
    .examples = "  agentctl init\n",
    .run = cmd_init,
};

static const struct command_option token_options[] = {
    {"--ttl", "TIME", .verb = "create", .help = "how long the token is valid (1h)"},
    {"--uses", "N", .verb = "create", .help = "how many nodes may join with it (1)"},
    {0},
};

const struct command token_command = {
    .name = "token",
    .arguments = "create [--ttl TIME] [--uses N] | add - | list | revoke ID",
    .summary = "manage the tokens with which other nodes join",
    .help = "A token identifies this cluster's key and addresses. Keep it secret until it is\n"
            "used. add registers a token that was created in advance with the cluster key, as\n"
            "provisioning/card.py does.\n",
    .examples = "  agentctl token create\n"
                "  agentctl token create --ttl 24h --uses 3\n"
                "  agentctl token list\n"
                "  agentctl token revoke 8ea1f4870c31b6d2\n",
    .options = token_options,
    .run = cmd_token,
};

static const struct command_option join_options[] = {
    {"--at", "HOST", .help = "contact this host instead of the address in the token"},
    {"--new-key", .help = "on a member: accept the key that has replaced a lost cluster key"},
    {0},
};

const struct command join_command = {
    .name = "join",
    .arguments = "[--at HOST] TOKEN | - | ADDRESS",
    .summary = "join a cluster, with a token or by approval",
    .help = "Without a token, give the address of the node that holds the cluster key. This\n"
            "node then waits until you approve its fingerprint there with agentctl node\n"
            "approve. --at contacts HOST instead of the address in the token.\n",
    .examples = "  agentctl join covey1-…\n"
                "  ssh pi1 agentctl token create | agentctl join -\n"
                "  agentctl join 192.168.1.11\n",
    .options = join_options,
    .run = cmd_join,
};

const struct command drain_command = {
    .name = "drain",
    .arguments = "[NODE]",
    .summary = "move a node's virtual IPs and workloads to the other nodes",
    .help = "The default NODE is the node that agentctl talks to.\n",
    .examples = "  agentctl drain\n"
                "  agentctl drain pi2\n",
    .run = cmd_drain,
};

const struct command undrain_command = {
    .name = "undrain",
    .arguments = "[NODE]",
    .summary = "let a drained node take virtual IPs and workloads again",
    .examples = "  agentctl undrain pi2\n",
    .run = cmd_undrain,
};
