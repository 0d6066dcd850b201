/* agentctl config APP convert: splits an edited manifest into a generated one and settings. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/apps/os_import.h"

#define INSTEAD                                                                                    \
    "Run agentctl import DIR --convert in a clone of the cluster's repository, and push that."

/* Plans a push of the files that the app has in @head. */
static int plan(const json_t *repository, const char *head, struct import *import,
                struct import_changes *changes, struct err *err)
{
    const struct git_repo repo = {.path = member_string(repository, "path")};
    char source[COMMIT_TEXT + IMPORT_PATH_SIZE];
    const struct git_call find = {.args = {"rev-parse", "--verify", source}};

    if (access(repo.path, R_OK | X_OK) != 0)
        return err_set(err, ERR_DENIED,
                       "cannot read the cluster's repository. Run this on a Pi with sudo, or as: "
                       "ssh covey@PI config %s convert",
                       import->name);
    snprintf(source, sizeof source, "%.40s:apps/%s/src", head, import->name);
    if (import_read_id(&repo, &find, "find its files", import->tree, err) != ERR_NONE)
        return err_wrap(err, "only a pushed app can be converted, and %s seems to be none",
                        import->name);
    return import_plan(&repo, head, import, changes, err);
}

int apps_plan_conversion(const struct context *context, const json_t *before, const char *app,
                         json_t *files, struct err *err)
{
    struct import import = {.name = app, .converts = true};
    json_t *architectures = apps_read_platform(context, &import.platform), *repository = NULL;
    struct import_changes changes = {0};
    int rc = manifest_check_name(app, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/repository", NULL, &repository, NULL, err);
    if (rc == ERR_NONE)
        rc = plan(repository, member_string(before, "commit"), &import, &changes, err);
    if (rc == ERR_NONE && changes.is_converted) {
        json_t *converted = json_pack("{s:s, s:s}", changes.manifest_path, changes.manifest.data,
                                      changes.settings_path, changes.settings.data);

        if (json_object_update_new(files, converted) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    import_changes_free(&changes);
    json_decref(architectures);
    json_decref(repository);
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
