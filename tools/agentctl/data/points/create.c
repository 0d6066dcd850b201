/* agentctl data backup APP --with-db. */
#include <stdio.h>

#include "tools/agentctl/data/points/points.h"

int points_create(const struct context *context, const char *app)
{
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err), *result = NULL;
    const char *self = answer_read_self(status).name;
    int rc = status != NULL ? ERR_NONE : err.code;

    if (rc == ERR_NONE && !context->quiet)
        fprintf(stderr, "Making a restore point of %s\n", app);
    if (rc == ERR_NONE)
        rc =
            points_run_job(context, app, self, json_pack("{s:s}", "type", "create"), &result, &err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "RestorePoint", "id", answer_read_result(result).point);
    json_decref(result);
    json_decref(status);
    return rc == ERR_NONE ? 0 : fail(&err);
}
