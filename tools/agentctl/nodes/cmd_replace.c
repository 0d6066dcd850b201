/* agentctl node replace: revokes a node and creates a token with which a new SD card takes its
 * name. */
#include <stdio.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/os_hangup.h"
#include "tools/agentctl/nodes/new_key.h"

#define TOKEN_S 86400 /* one day: writing a card takes a while */

/* The member that @wanted names, or else a revoked node whose name no member has taken. */
static const json_t *find_card(const json_t *nodes, const char *wanted)
{
    const json_t *items = json_object_get(nodes, "items"), *card;
    size_t i;

    json_array_foreach(items, i, card)
    {
        bool is_named = member_is(card, "name", wanted) || member_is(card, "id", wanted) ||
                        member_is(card, "fingerprint", wanted);
        /* The members are listed first. */
        const json_t *first = member_find(items, "name", member_string(card, "name"));
        bool is_vacant =
            member_is(card, "state", "revoked") && !member_is(first, "state", "admitted");

        if (is_named && (member_is(card, "state", "admitted") || is_vacant))
            return card;
    }
    return NULL;
}

/* The first request that changes something decides. Each names the card by its id, which its
 * successor does not share. */
static int replace_card(const struct context *context, const json_t *card, json_t **token,
                        struct err *err)
{
    const char *id = member_string(card, "id");
    bool revoked = false;
    int rc = new_key_create_if_lost(context, id, true, &revoked, err);
    json_t *body;

    if (rc != ERR_NONE)
        return rc;
    body = json_pack("{s:i, s:i, s:s, s:s}", "ttlSeconds", TOKEN_S, "uses", 1, "replaces",
                     member_string(card, "name"), "revokes", id);
    rc = client_post(context, "/v1/tokens", body, token, err);
    if (rc != ERR_NONE && revoked)
        return err_wrap(err, "the node is revoked. Repeat this command to get a token");
    return rc;
}

static void print_steps(const struct context *context, const char *node, const json_t *token)
{
    if (context->json)
        print_json(context, token);
    else if (context->quiet)
        printf("%s\n", member_string(token, "token"));
    else
        printf("The old %s is no longer a member: keep it switched off. On the new card:\n\n"
               "  1. install covey, with \"node: %s\" in /etc/covey/agent.yaml, or that host name\n"
               "  2. within a day: echo '%s' | sudo agentctl join -\n"
               "  3. for each workload whose data was on the old card: agentctl restore NAME\n"
               "  4. here: agentctl --timeout 60 wait healthy\n\n"
               "Secrets that name %s are sealed to the new card when it has joined.\n",
               node, node, member_string(token, "token"), node);
}

int node_replace(const struct context *context, const char *node)
{
    json_t *nodes, *status, *token = NULL;
    const json_t *card;
    struct err err;
    int rc;

    if (!confirm_revocation(context, node, true))
        return err_exit_status(ERR_CONFLICT);
    os_hangup_ignore();
    nodes = client_get(context, "/v1/nodes", &err);
    if (nodes == NULL)
        return fail(&err);
    status = client_get(context, "/v1/status", NULL);
    card = find_card(nodes, node);
    if (card != NULL)
        rc = replace_card(context, card, &token, &err);
    else
        rc = err_set(&err, ERR_NOTFOUND,
                     "there is no node %.64s in the cluster. See agentctl node list", node);
    if (rc == ERR_NONE) {
        const char *name = member_string(card, "name");

        data_k3s_delete_node(context, status, name);
        data_warn_only_on(context, name);
        print_steps(context, name, token);
    }
    json_decref(token);
    json_decref(status);
    json_decref(nodes);
    return rc == ERR_NONE ? 0 : fail(&err);
}
