#include "tools/agentctl/lib/app_workloads.h"

#include "proto/base/text.h"

void app_workloads_suggest(const struct context *context, const char *name, struct err *err)
{
    json_t *document = err->code == ERR_NOTFOUND ? client_get(context, "/v1/apps", NULL) : NULL;
    const json_t *workloads = json_object_get(document, "items"), *workload;
    char names[ERR_TEXT_MAX] = "";
    size_t i;

    json_array_foreach(workloads, i, workload)
    {
        if (member_is(workload, "app", name))
            text_join(names, sizeof names, ", ", "%s", member_string(workload, "name"));
    }
    if (names[0] != '\0' && member_find(workloads, "name", name) == NULL)
        err_set(err, ERR_NOTFOUND, "%s is an app. Name one of its workloads: %s", name, names);
    json_decref(document);
}
