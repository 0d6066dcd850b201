#include "tools/agentctl/lib/app_workloads.h"

#include <stdio.h>

#include "proto/base/text.h"

/* Lists the workloads of @app that have another name than the app. */
static void list_others(const json_t *workloads, const char *app, char names[ERR_TEXT_MAX])
{
    const json_t *workload;
    size_t i;

    names[0] = '\0';
    json_array_foreach(workloads, i, workload)
    {
        if (member_is(workload, "app", app) && !member_is(workload, "name", app))
            text_join(names, ERR_TEXT_MAX, ", ", "%s", member_string(workload, "name"));
    }
}

void app_workloads_suggest(const struct context *context, const char *name, struct err *err)
{
    json_t *document = err->code == ERR_NOTFOUND ? client_get(context, "/v1/apps", NULL) : NULL;
    const json_t *workloads = json_object_get(document, "items");
    char names[ERR_TEXT_MAX];

    list_others(workloads, name, names);
    if (names[0] != '\0' && member_find(workloads, "name", name) == NULL)
        err_set(err, ERR_NOTFOUND, "%s is an app. Name one of its workloads: %s", name, names);
    json_decref(document);
}

void app_workloads_name_other_logs(const struct context *context, const char *name)
{
    json_t *document = client_get(context, "/v1/apps", NULL);
    const json_t *workloads = json_object_get(document, "items");
    char names[ERR_TEXT_MAX];

    list_others(workloads, name, names);
    if (names[0] != '\0' && member_find(workloads, "name", name) != NULL)
        fprintf(stderr, "covey: %s has more logs, under these names: %s\n", name, names);
    json_decref(document);
}
