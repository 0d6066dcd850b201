#include "tools/agentctl/lib/downloads.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/results.h"

static bool has_downloads(const struct desired *desired)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        for (size_t k = 0; k < desired->workloads[i].result_count; k++)
            if (desired->workloads[i].results[k].name != NULL)
                return true;
    return false;
}

static int check_member(const struct desired *before, const struct desired *desired,
                        const json_t *member, struct err *err)
{
    const char *node = member_string(member, "name");
    const char *architecture = member_string(member, "architecture");

    if (architecture[0] == '\0' || strcmp(member_string(member, "role"), "witness") == 0)
        return ERR_NONE;
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const struct desired_workload *old =
            before != NULL ? desired_workload(before, w->name) : NULL;
        const struct desired_result *lacking = result_find_lacking(desired, w, node, architecture);
        const struct desired_result *lacked =
            old != NULL ? result_find_lacking(before, old, node, architecture) : NULL;
        struct err gap;

        if (lacking == NULL)
            continue;
        err_set(&gap, ERR_INVALID,
                "%s:%d: %s is %s, and the download %s of %s has no file for that architecture. Add "
                "one, or a nodeSelector that leaves %s out",
                w->file, w->line, node, architecture, lacking->name, w->name, node);
        if (lacked == NULL || lacked->key != lacking->key)
            return err_set(err, ERR_INVALID, "%s", gap.text);
        fprintf(stderr, "covey: warning: %s\n", gap.text);
    }
    return ERR_NONE;
}

int downloads_check(const struct context *context, const struct git_repo *repo, const char *before,
                    const struct desired *desired, struct err *err)
{
    json_t *members = has_downloads(desired) ? client_get(context, "/v1/members", NULL) : NULL;
    const json_t *items = json_object_get(members, "items");
    struct desired *old = members != NULL ? git_load_desired(repo, before) : NULL;
    int rc = ERR_NONE;

    for (size_t i = 0; i < json_array_size(items) && rc == ERR_NONE; i++)
        rc = check_member(old, desired, json_array_get(items, i), err);
    desired_free(old);
    json_decref(members);
    return rc;
}
