/* agentctl image reset: a new spec.resetRevision (agent/supervisor/overlay/os_reset.h). As a commit
 * it gets a health check, and the files return if that fails. It is made on top of a failed update,
 * which it may cure, and so tries that again. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/sys/os_clock.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define INSTEAD "Give spec.resetRevision a new value in a clone of the repository, and push that."

static int check_workload(const json_t *before, const struct desired_workload *w, const char *name,
                          struct err *err)
{
    if (w == NULL || w->image == NULL || w->cron || w->spec->image_from != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no app or service %s has an image of its own. See agentctl apps", name);
    if (apps_find_generated(before, w) == NULL)
        return err_set(err, ERR_CONFLICT, "%s is your own manifest. " INSTEAD, w->file);
    if (w->replicas == 0)
        return err_set(err, ERR_CONFLICT,
                       "%s is stopped, so nothing would show whether it works without those "
                       "files. First run: start %s",
                       name, w->app);
    return ERR_NONE;
}

static int commit_reset(const struct context *context, json_t *before,
                        const struct desired_workload *w)
{
    const char *const keys[] = {"spec", "workloads", w->name, "resetRevision", NULL};
    char path[DESIRED_PATH_MAX], now[RFC3339_TEXT], subject[2 * NODE_NAME_MAX];
    struct text file = {0};
    json_t *files;
    struct err err;
    int status;

    settings_path(w->app, path);
    text_put(&file, "%s", member_string(json_object_get(before, "files"), path));
    (void)rfc3339_format(os_clock_wall_ms() * 1000, 3, now);
    if (apps_prepare_settings(before, w->app, apps_find_generated(before, w), &file, &err) != 0 ||
        settings_file_set(&file, path, keys, now, &err) != ERR_NONE) {
        text_free(&file);
        return fail(&err);
    }
    snprintf(subject, sizeof subject, "Reset %s outside its volumes", w->name);
    files = json_pack("{s:s}", path, file.data);
    status = apps_commit_files(context, before, files, subject, w->app);
    if (status == 0)
        fprintf(stderr,
                VERDICT_PREFIX "what %s had written outside its volumes is set aside in its data "
                               "folder. To bring it back: rollback %s --settings\n",
                w->name, w->app);
    json_decref(files);
    text_free(&file);
    return status;
}

int image_reset(const struct context *context, const char *name)
{
    json_t *repository = NULL, *before = NULL;
    const struct desired_workload *w;
    struct desired *desired = NULL;
    struct err err;
    int status;

    if (apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, &err) ==
        ERR_NONE)
        desired = branch_read_for_change(context, &before, &err);
    w = desired_workload(desired, name);
    if (desired == NULL || check_workload(before, w, name, &err) != ERR_NONE)
        status = fail(&err);
    else
        status = commit_reset(context, before, w);
    desired_free(desired);
    json_decref(before);
    json_decref(repository);
    return status;
}
