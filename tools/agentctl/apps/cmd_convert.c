/* agentctl config APP convert: splits an edited manifest into a generated one and settings. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/os_import.h"

#define INSTEAD                                                                                    \
    "Run agentctl import DIR --convert in a clone of the cluster's repository, and push that."

int apps_plan_conversion(const struct context *context, const json_t *before, const char *app,
                         json_t *files, struct err *err)
{
    const char *head = member_string(before, "commit");
    struct import import = {.name = app, .converts = true};
    struct import_changes changes = {0};
    int rc = manifest_check_name(app, err);

    if (rc == ERR_NONE)
        rc = apps_plan_push(context, head, head, &import, &changes, err);
    if (rc == ERR_NONE && changes.is_converted)
        rc = import_changes_add_texts(&changes, files, err);
    import_changes_free(&changes);
    return rc;
}

int apps_convert(const struct context *context, json_t *before, const char *app, bool is_dry_run)
{
    char manifest[DESIRED_PATH_MAX], settings[DESIRED_PATH_MAX], subject[GIT_SUBJECT_MAX];
    bool can_sign = is_dry_run || option_given(context, "--key");
    json_t *files = json_object(), *repository = NULL;
    struct err err;
    int status = 0, rc = apps_get_repository(context, can_sign, INSTEAD, &repository, &err);

    generated_path(app, manifest);
    settings_path(app, settings);
    snprintf(subject, sizeof subject, "Configure %s: convert its manifest", app);
    if (rc == ERR_NONE)
        rc = apps_plan_conversion(context, before, app, files, &err);
    if (rc != ERR_NONE) {
        status = fail(&err);
    } else if (json_object_size(files) == 0) {
        printf("Nothing has changed: %s is generated already, and settings belong in %s.\n",
               manifest, settings);
    } else {
        printf("\n%s\n%s", member_string(files, settings),
               is_dry_run ? "Nothing has changed, because of --dry-run.\n" : "");
        fflush(stdout);
        status = is_dry_run ? 0 : apps_commit_files(context, before, files, subject, app);
    }
    json_decref(files);
    json_decref(repository);
    return status;
}
