#include "tools/agentctl/apps/push/registry.h"

#include <string.h>

#include "tools/agentctl/repository/branch/branch.h"

static bool is_concerned(const struct image_query *query, const json_t *member)
{
    const char *name = member_string(member, "name");
    const struct desired_node *listed =
        query->desired != NULL ? desired_node(query->desired, name) : NULL;

    if (member_is(member, "architecture", "") || member_is(member, "role", "witness"))
        return false;
    if (query->node != NULL)
        return strcmp(name, query->node) == 0;
    return query->workload == NULL ||
           desired_selects(query->workload, name, listed != NULL ? &listed->labels : NULL);
}

/* Maps each architecture to one of the Pis that have it. */
static json_t *list_architectures(const struct context *context, const struct image_query *query)
{
    json_t *members = client_get(context, "/v1/members", NULL), *found = json_object(), *member;
    size_t i;

    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        if (is_concerned(query, member))
            json_object_set(found, member_string(member, "architecture"),
                            json_object_get(member, "name"));
    }
    json_decref(members);
    return found;
}

static int check_variants(const struct image_query *query, const json_t *description,
                          const json_t *architectures, struct err *err)
{
    const char *lacking =
        json_string_value(json_array_get(json_object_get(description, "lacks"), 0));
    const char *advice = "Choose another image or tag";

    if (lacking == NULL)
        return ERR_NONE;
    if (json_object_get(description, "config") != NULL)
        advice = query->to_choose_node != NULL ? query->to_choose_node
                                               : "To run it only on a Pi that fits, add --node PI";
    else if (strcmp(lacking, "armhf") == 0 &&
             strstr(member_string(description, "platforms"), "arm64"))
        advice = "It needs the 64-bit Raspberry Pi OS";
    return err_set(
        err, ERR_INVALID, "it has no variant for %s, which %s is; it has %s. %s", lacking,
        member_is(architectures, lacking, "") ? "this Pi" : member_string(architectures, lacking),
        member_string(description, "platforms"), advice);
}

int image_describe(const struct context *context, const struct image_query *query,
                   json_t **description, struct err *err)
{
    const struct context patient = branch_extend_timeout(context);
    json_t *architectures = list_architectures(context, query), *names = json_array(), *unused;
    char name[IMAGE_NAME_MAX];
    const char *architecture;
    int rc;

    json_object_foreach(architectures, architecture, unused)
        json_array_append_new(names, json_string(architecture));
    if (query->node != NULL && json_array_size(names) == 0) {
        json_decref(names);
        json_decref(architectures);
        return err_set(err, ERR_NOTFOUND, "there is no Pi %.64s. See agentctl members",
                       query->node);
    }
    rc = client_post(&patient, "/v1/images/describe",
                     json_pack("{s:s, s:o, s:s*, s:s*}", "image",
                               image_name_format(query->name, name), "architectures", names,
                               "login", query->login, "workload",
                               query->workload != NULL ? query->workload->name : NULL),
                     description, err);
    if (rc == ERR_NONE)
        rc = check_variants(query, *description, architectures, err);
    json_decref(architectures);
    return rc == ERR_NONE ? rc
                          : err_wrap(err, "%.100s", image_name_format_tagged(query->name, name));
}
