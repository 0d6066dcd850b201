/* agentctl rebuild: builds unchanged sources again. It takes a commit, because a result never
 * changes: the new one gets a folder, a health check and a rollback of its own. */
#include <stdio.h>

#include "agent/desired/results.h"
#include "agent/sys/os_clock.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/generate/recipes/manifest_build.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/branch/branch.h"

#define INSTEAD                                                                                    \
    "Give spec.build.revision, or cacheRevision, a new value in a clone of the cluster's "         \
    "repository, and push that."

/* The workload that has the spec.build which @name uses. */
static const struct desired_workload *find_owner(const struct desired *desired, const char *name,
                                                 struct err *err)
{
    const struct desired_workload *w = desired_workload(desired, name);
    const struct desired_result *build = w != NULL ? result_find(w, NULL) : NULL;

    if (w == NULL)
        err_set(err, ERR_NOTFOUND, "there is no workload \"%.64s\". See agentctl builds", name);
    else if (build == NULL)
        err_set(err, ERR_NOTFOUND, "%s has no spec.build. To restart it: agentctl restart %s", name,
                name);
    return build != NULL ? desired_workload(desired, build->owner) : NULL;
}

/* Sets spec.build.@field of @w in its manifest, or in its settings if that is generated. */
static int set_revision(const json_t *before, const struct desired_workload *w, const char *field,
                        const char *now, char path[DESIRED_PATH_MAX], struct text *file,
                        struct err *err)
{
    const char *const keys[] = {"spec", "workloads", w->name, "build", field, NULL};
    const char *generated = apps_find_generated(before, w);
    const json_t *texts = json_object_get(before, "files");
    int rc;

    if (generated == NULL) {
        snprintf(path, DESIRED_PATH_MAX, "%s", w->file);
        return manifest_set_build_field(member_string(texts, path), path, w->name, field, now, file,
                                        err);
    }
    settings_path(w->app, path);
    text_put(file, "%s", member_string(texts, path));
    rc = apps_prepare_settings(before, w->app, generated, file, err);
    return rc == ERR_NONE ? settings_file_set(file, path, keys, now, err) : rc;
}

static int commit_revision(const struct context *context, json_t *before,
                           const struct desired_workload *w, bool no_cache)
{
    char now[RFC3339_TEXT], subject[NODE_NAME_MAX + 64], path[DESIRED_PATH_MAX];
    struct text manifest = {0};
    json_t *files;
    struct err err;
    int status, rc = ERR_NONE;

    (void)rfc3339_format(os_clock_wall_ms() * 1000, 3, now);
    snprintf(subject, sizeof subject, "Build %s again%s", w->name,
             no_cache ? ", without its cache" : "");
    if (set_revision(before, w, no_cache ? "cacheRevision" : "revision", now, path, &manifest,
                     &err) != ERR_NONE) {
        text_free(&manifest);
        return fail(&err);
    }
    files = json_pack("{s:s}", path, manifest.data);
    if (no_cache && apps_find_generated(before, w) != NULL &&
        regenerate_has_images(before, w->app)) {
        struct import import = {
            .name = w->app, .settings = manifest.data, .renews_bases_of = w->name};

        rc = regenerate_app(context, before, &import, files, &err);
    }
    status =
        rc == ERR_NONE ? apps_commit_files(context, before, files, subject, w->app) : fail(&err);
    json_decref(files);
    text_free(&manifest);
    return status;
}

int apps_rebuild(const struct context *context, const char *workload, bool no_cache)
{
    json_t *repository = NULL, *before = NULL;
    const struct desired_workload *owner = NULL;
    struct desired *desired = NULL;
    struct err err;
    int status;

    if (apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, &err) ==
        ERR_NONE)
        desired = branch_read_for_change(context, &before, &err);
    if (desired != NULL)
        owner = find_owner(desired, workload, &err);
    status = owner != NULL ? commit_revision(context, before, owner, no_cache) : fail(&err);
    desired_free(desired);
    json_decref(before);
    json_decref(repository);
    return status;
}

static int cmd_rebuild(const struct context *context, int argc, char **argv)
{
    if (argc != 1)
        return usage("rebuild", "needs the name of one workload");
    return apps_rebuild(context, argv[0], option_given(context, "--no-cache"));
}

static const struct command_option rebuild_options[] = {
    {"--no-cache", .help = "start with an empty cache, so that all dependencies are fetched anew"},
    {"--no-wait", .help = "do not wait for the build and the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command rebuild_command = {
    .name = "rebuild",
    .arguments = "WORKLOAD [--no-cache]",
    .summary = "build a workload again from unchanged sources",
    .help = "It commits a new spec.build.revision, or cacheRevision, so every node builds\n"
            "again, and the old version serves until the new one is ready. Pull before your\n"
            "next push to the cluster's repository.\n",
    .examples = "  agentctl rebuild shop\n"
                "  agentctl rebuild shop --no-cache\n",
    .options = rebuild_options,
    .run = cmd_rebuild,
};
