/* Asks the agent which members run an older Covey. */
#include "agent/desired/versions.h"
#include "tools/agentctl/lib/agentctl.h"

void read_outdated(const json_t *network, struct outdated_members *members)
{
    const json_t *schema = json_object_get(network, "schema");
    const json_t *item;
    size_t i;

    *members = (struct outdated_members){0};
    if (network == NULL)
        versions_add_member(members, "", "", SCHEMA_0_1);
    else /* a package may have replaced agentctl while the old agent still runs */
        versions_add_member(members, "this Pi's agent", "not yet upgraded",
                            schema != NULL ? (unsigned)json_integer_value(schema) : SCHEMA_0_1);
    json_array_foreach(json_object_get(network, "outdated"), i, item)
    {
        versions_add_member(members, member_string(item, "name"), member_string(item, "version"),
                            (unsigned)json_integer_value(json_object_get(item, "schema")));
    }
}

bool cluster_knows(const struct context *context, unsigned schema)
{
    struct outdated_members members;
    json_t *network = client_get(context, "/v1/network", NULL);
    bool knows = true;

    read_outdated(network, &members);
    json_decref(network);
    for (size_t i = 0; i < members.count; i++)
        knows = knows && members.items[i].schema >= schema;
    return knows;
}

int cluster_check_ages(const struct context *context, struct err *err)
{
    json_t *members = client_get(context, "/v1/members", NULL);
    const json_t *nodes = json_object_get(members, "items");
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        rc = versions_check_age(member_string(node, "name"), member_string(node, "version"), err);
    }
    json_decref(members);
    return rc;
}
