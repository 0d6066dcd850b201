#include "tools/agentctl/apps/change/first_push.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/desired/settings/settings.h"
#include "agent/desired/yaml/report.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/progress/verdict.h"

/* A limited key learns nothing about the other apps. */
static const char *find_similar(const struct desired *desired, const char *app)
{
    if (getenv(LIMITED_KEY_VARIABLE) != NULL)
        return NULL;
    for (size_t i = 0; i < desired->workload_count; i++) {
        const char *const names[] = {desired->workloads[i].app, NULL};

        if (text_equals(desired->workloads[i].name, app) || report_suggest(app, names) != NULL)
            return names[0];
    }
    return NULL;
}

int first_push_check_app(const json_t *before, const struct desired *desired, const char *app,
                         bool may_begin, struct err *err)
{
    const struct desired_workload *namesake;
    char path[DESIRED_PATH_MAX];

    if (desired == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "there is no app %s, and the cluster has no commit yet. Run agentctl "
                       "bootstrap on a Pi",
                       app);
    settings_path(app, path);
    if (apps_has_workloads(desired, app) ||
        json_object_get(json_object_get(before, "files"), path) != NULL)
        return ERR_NONE;
    namesake = desired_workload(desired, app);
    if (may_begin && namesake == NULL)
        return manifest_check_name(app, err);
    if (find_similar(desired, app) != NULL)
        return err_set(err, ERR_NOTFOUND, "there is no app %s; did you mean %s?", app,
                       namesake != NULL ? namesake->app : find_similar(desired, app));
    return err_set(err, ERR_NOTFOUND, "there is no app %s. See agentctl apps", app);
}

int first_push_check_stop(const json_t *before, const struct desired *desired, const char *app,
                          struct err *err)
{
    const char *similar = find_similar(desired, app);

    if (similar == NULL || first_push_check_app(before, desired, app, false, NULL) == ERR_NONE)
        return ERR_NONE;
    return err_set(err, ERR_NOTFOUND,
                   "there is no app %s; did you mean %s? To stop a new app before its first push: "
                   "settings %s set stopped=true",
                   app, similar, app);
}

void first_push_print_note(const struct desired *desired, const char *app)
{
    if (apps_has_workloads(desired, app))
        return;
    fprintf(stderr, VERDICT_PREFIX "there is no app %s yet, so this waits for its first push\n",
            app);
    if (find_similar(desired, app) != NULL)
        fprintf(stderr, VERDICT_PREFIX "if you meant %s, take it back: destroy %s --yes\n",
                find_similar(desired, app), app);
}
