/* agentctl data backup APP --with-db. */
#include "tools/agentctl/data/points/points.h"

int points_create(const struct context *context, const char *app)
{
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err), *result = NULL;
    const char *self = member_string(json_object_get(status, "self"), "name");
    int rc = status != NULL ? ERR_NONE : err.code;

    if (rc == ERR_NONE)
        rc = points_run_job(context, app, json_pack("{s:s, s:s}", "type", "create", "node", self),
                            &result, &err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "RestorePoint", "id", member_string(result, "id"));
    json_decref(result);
    json_decref(status);
    return rc == ERR_NONE ? 0 : fail(&err);
}
