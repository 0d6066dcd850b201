/* agentctl node replace: revokes a node and creates a token with which a new SD card takes its
 * name. */
#include <stdio.h>

#include "tools/agentctl/admin/new_key.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/os_hangup.h"

#define TOKEN_S 86400 /* one day: writing a card takes a while */

/* Returns the agent's error, except that a node that is already revoked counts as success. */
static int revoke_node(const struct context *context, const char *node, struct err *err)
{
    int rc = client_post(context, "/v1/nodes/revoke", json_pack("{s:s}", "node", node), NULL, err);
    json_t *nodes = rc != ERR_NONE ? client_get(context, "/v1/nodes", NULL) : NULL;
    bool was_revoked = false, is_member = false;
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(nodes, "items"), i, item)
    {
        was_revoked |= member_is(item, "name", node) && member_is(item, "state", "revoked");
        is_member |= member_is(item, "name", node) && !member_is(item, "state", "revoked");
    }
    json_decref(nodes);
    return was_revoked && !is_member ? ERR_NONE : rc;
}

int node_replace(const struct context *context, const char *node)
{
    json_t *body, *token = NULL, *status;
    struct err err = {0};
    int rc;

    if (!confirm_revocation(context, node, true))
        return err_exit_status(ERR_CONFLICT);
    os_hangup_ignore();
    body = json_pack("{s:i, s:i, s:s}", "ttlSeconds", TOKEN_S, "uses", 1, "replaces", node);
    status = client_get(context, "/v1/status", NULL);
    rc = new_key_create_if_lost(context, node, &err);
    if (rc == ERR_NONE)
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
