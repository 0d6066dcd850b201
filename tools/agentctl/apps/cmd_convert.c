/* agentctl config APP convert: splits an edited manifest into a generated one and settings. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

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

static int commit(const struct context *context, json_t *before, const char *app,
                  const struct import_changes *changes)
{
    json_t *files = json_pack("{s:s, s:s}", changes->manifest_path, changes->manifest.data,
                              changes->settings_path, changes->settings.data);
    char subject[GIT_SUBJECT_MAX];
    int status;

    snprintf(subject, sizeof subject, "Configure %s: convert its manifest", app);
    status = apps_commit_files(context, before, files, subject, app);
    json_decref(files);
    return status;
}

int apps_convert(const struct context *context, json_t *before, const char *app, bool is_dry_run)
{
    struct import import = {.name = app, .converts = true};
    json_t *architectures = apps_read_platform(context, &import.platform), *repository = NULL;
    struct import_changes changes = {0};
    struct err err;
    int status = 0, rc = manifest_check_name(app, &err);

    if (rc == ERR_NONE)
        rc = apps_get_repository(context, is_dry_run || option_given(context, "--key"), INSTEAD,
                                 &repository, &err);
    if (rc == ERR_NONE)
        rc = plan(repository, member_string(before, "commit"), &import, &changes, &err);
    if (rc != ERR_NONE) {
        status = fail(&err);
    } else if (!changes.is_converted) {
        printf("Nothing has changed: %s is generated already, and settings belong in %s.\n",
               changes.manifest_path, changes.settings_path);
    } else {
        printf("\n%s\n%s", changes.settings.data,
               is_dry_run ? "Nothing has changed, because of --dry-run.\n" : "");
        fflush(stdout);
        status = is_dry_run ? 0 : commit(context, before, app, &changes);
    }
    import_changes_free(&changes);
    json_decref(architectures);
    json_decref(repository);
    return status;
}
