/* agentctl node, keys: who is admitted to the flock, and the keys of its traffic. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/nodes/new_key.h"

static void print_nodes(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NAME",    "STATE", "MEMBER", "FINGERPRINT",
                                          "ADDRESS", "ID",    NULL};
    struct table *table = table_new(context, columns);
    bool waiting = false;
    size_t i;
    const json_t *node;

    json_array_foreach(json_object_get(document, "items"), i, node)
    {
        const char *state = member_string(node, "state");
        const char *member = member_string(node, "member");

        table_cell(table, TABLE_PLAIN, "%s%s%s", member_string(node, "name"),
                   member_true(node, "self") ? " *" : "",
                   member_true(node, "holder") ? " (cluster key)" : "");
        table_cell(table,
                   strcmp(state, "revoked") == 0   ? TABLE_BAD
                   : strcmp(state, "pending") == 0 ? TABLE_WARNING
                                                   : TABLE_PLAIN,
                   "%s", state);
        table_cell(table, member[0] != '\0' ? state_color(member) : TABLE_PLAIN, "%s", member);
        /* A fingerprint covers the present cluster key, which a revoked node may never have had. */
        table_cell(table, TABLE_PLAIN, "%s",
                   strcmp(state, "revoked") == 0 ? "" : member_string(node, "fingerprint"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "address"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "id"));
        waiting = waiting || strcmp(state, "pending") == 0;
    }
    table_print(table);
    if (waiting && !context->quiet)
        printf("\nA node waits to be admitted. Compare its fingerprint with what agentctl status "
               "shows there, then: agentctl node approve FINGERPRINT\n");
}

static int revoke_node(const struct context *context, const char *node)
{
    char message[ERR_TEXT_MAX];
    bool revoked = false;
    struct err err;

    if (!confirm_revocation(context, node, false))
        return err_exit_status(ERR_CONFLICT);
    os_hangup_ignore();
    if (new_key_create_if_lost(context, node, false, &revoked, &err) != ERR_NONE)
        return fail(&err);
    if (!revoked)
        return post(context, "/v1/nodes/revoke", json_pack("{s:s}", "node", node), "message");
    snprintf(message, sizeof message, "%.64s is no longer a member", node);
    if (context->json)
        print_member(context, "NodeRevoke", "message", message);
    else if (!context->quiet)
        puts(message);
    return 0;
}

static int cmd_node(const struct context *context, int argc, char **argv)
{
    const char *verb = argc > 0 ? argv[0] : "list";

    if (strcmp(verb, "list") == 0 && argc <= 1)
        return show(context, "/v1/nodes", print_nodes);
    if (strcmp(verb, "approve") == 0)
        return argc == 2 ? post(context, "/v1/nodes/approve",
                                json_pack("{s:s}", "fingerprint", argv[1]), "message")
                         : usage("node", "approve needs the fingerprint of one node");
    if (strcmp(verb, "revoke") == 0)
        return argc == 2 ? revoke_node(context, argv[1])
                         : usage("node", "revoke needs one node: its name, id or fingerprint");
    if (strcmp(verb, "replace") == 0)
        return argc == 2 ? node_replace(context, argv[1])
                         : usage("node", "replace needs the name of one node");
    return usage("node", "needs a verb: list, approve, revoke or replace");
}

static void print_keys(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NODE", "MEMBER", "EPOCH", "CLUSTER KEY", NULL};
    struct table *table;
    size_t i;
    const json_t *node;

    printf("newest epoch %lld; %lld revoked; %s\n\n", member_integer(document, "epoch"),
           member_integer(document, "revoked"),
           member_true(document, "agreed")
               ? "every live node has it"
               : "not every live node has it yet: a node receives it as soon as it is reachable");
    table = table_new(context, columns);
    json_array_foreach(json_object_get(document, "nodes"), i, node)
    {
        const char *member = member_string(node, "member");
        bool current = member_true(node, "current");

        table_cell(table, TABLE_PLAIN, "%s%s", member_string(node, "name"),
                   member_true(node, "self") ? " *" : "");
        table_cell(table, state_color(member), "%s", member);
        table_cell(table, current ? TABLE_GOOD : TABLE_WARNING, "%lld",
                   member_integer(node, "epoch"));
        table_cell(table, TABLE_PLAIN, "%s", member_true(node, "holder") ? "here" : "");
    }
    table_print(table);
}

static int keys_status(const struct context *context)
{
    struct err err;
    json_t *document = client_get(context, "/v1/keys", &err);
    int status = member_true(document, "agreed") ? 0 : err_exit_status(ERR_DEGRADED);

    if (document == NULL)
        return fail(&err);
    if (context->json)
        print_json(context, document);
    else if (!context->quiet)
        print_keys(context, document);
    json_decref(document);
    return status;
}

static int cmd_keys(const struct context *context, int argc, char **argv)
{
    const char *verb = argc > 0 ? argv[0] : "status";

    if (argc > 1)
        return usage("keys", "%s takes no argument", verb);
    if (strcmp(verb, "status") == 0)
        return keys_status(context);
    if (strcmp(verb, "rotate") == 0)
        return post(context, "/v1/keys/rotate", NULL, "message");
    return usage("keys", "needs a verb: status or rotate");
}

static const struct command_option node_options[] = {
    {"--force", .help = "revoke it although it is still running", .verb = "revoke"},
    {"--force", .help = "replace it although it is still running", .verb = "replace"},
    {0},
};

const struct command node_command = {
    .name = "node",
    .arguments = "list | approve FINGERPRINT | revoke NODE | replace NODE",
    .summary = "list, approve, revoke or replace the nodes of the cluster",
    .help = "Revoking a node removes it from the cluster permanently; the other nodes get new\n"
            "traffic keys within seconds. Run approve and revoke on the node that holds the\n"
            "cluster key. revoke first lists the data that exists only on that node.\n"
            "Both revoke and replace refuse a node that is cut off but still running.\n"
            "If the failed node held the cluster key, run them as root on another node, which\n"
            "creates a new key. In a cluster of more than two nodes, that needs --force.\n",
    .examples = "  agentctl node list\n"
                "  agentctl node approve ABCD-EFGH-IJKL-MNOP-QRST\n"
                "  agentctl node revoke pi3\n"
                "  agentctl node replace pi2    # SD card failed: print the steps and a token\n",
    .options = node_options,
    .run = cmd_node,
};

const struct command keys_command = {
    .name = "keys",
    .arguments = "status | rotate",
    .summary = "show or rotate the keys that encrypt traffic between nodes",
    .help = "status exits with code 3 while a live node lacks the newest keys (epoch). rotate\n"
            "creates new keys without interrupting anything. A node that is down receives\n"
            "them when it comes back.\n",
    .examples = "  agentctl keys status\n"
                "  agentctl keys rotate\n",
    .run = cmd_keys,
};
