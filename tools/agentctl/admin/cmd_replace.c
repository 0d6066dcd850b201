/* agentctl node replace: revokes a node and creates a token with which a new SD card takes its
 * name. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"

#define TOKEN_S 86400 /* one day: writing a card takes a while */

/* Returns the agent's error, except that a node that is already revoked counts as success. */
static int revoke_node(const struct context *context, const char *node, struct err *err)
{
    json_t *body = json_pack("{s:s}", "node", node);
    json_t *nodes = NULL;
    const json_t *item;
    size_t i;
    int rc = client_request(context, "POST", "/v1/nodes/revoke", body, NULL, NULL, err);

    json_decref(body);
    if (rc == ERR_NONE ||
        client_request(context, "GET", "/v1/nodes", NULL, &nodes, NULL, NULL) != 0)
        return rc;
    json_array_foreach(json_object_get(nodes, "items"), i, item)
    {
        if (strcmp(member_string(item, "name"), node) != 0)
            continue;
        if (strcmp(member_string(item, "state"), "revoked") != 0) { /* it is still a member */
            json_decref(nodes);
            return rc;
        }
        err->code = ERR_NONE;
    }
    json_decref(nodes);
    return err->code;
}

int node_replace(const struct context *context, const char *node)
{
    json_t *body, *token = NULL, *status = NULL;
    struct err err = {0};
    int rc;

    if (!confirm_revocation(context, node, true))
        return err_exit_status(ERR_CONFLICT);
    body = json_pack("{s:i, s:i, s:s}", "ttlSeconds", TOKEN_S, "uses", 1, "replaces", node);
    (void)client_request(context, "GET", "/v1/status", NULL, &status, NULL, NULL);
    rc = revoke_node(context, node, &err);
    if (rc == ERR_NONE)
        rc = client_request(context, "POST", "/v1/tokens", body, &token, NULL, &err);
    if (rc == ERR_NONE)
        data_k3s_delete_node(context, status, node);
    json_decref(status);
    json_decref(body);
    if (rc != ERR_NONE)
        return fail(&err);
    data_warn_only_on(context, node);
    if (context->json)
        print_json(context, token);
    else if (context->quiet)
        printf("%s\n", member_string(token, "token"));
    else
        printf("The old %s is no longer a member: keep it switched off. On the new card:\n\n"
               "  1. install covey, with \"node: %s\" in /etc/covey/agent.yaml, or that host name\n"
               "  2. within a day: echo '%s' | sudo agentctl join -\n"
               "  3. for each workload whose data was on the old card: agentctl data restore NAME\n"
               "  4. here: agentctl --timeout 60 wait healthy\n\n"
               "Secrets that name %s are sealed to the new card when it has joined.\n",
               node, node, member_string(token, "token"), node);
    json_decref(token);
    return 0;
}
