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
