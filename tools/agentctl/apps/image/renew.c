/* agentctl image update for an app with a Compose file: its images follow their tags. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/repository/progress/verdict.h"

struct renewal {
    const struct context *context;
    const char *app;
    const char *only; /* as import.renews_only */
    json_t *files;
};

/* Fills the files of the struct renewal @editor, on top of @base. */
static int edit_files(void *editor, json_t *base, struct err *err)
{
    const struct renewal *r = editor;
    struct import import = {.name = r->app, .renews_images = true, .renews_only = r->only};
    char path[DESIRED_PATH_MAX];

    settings_path(r->app, path);
    import.settings = member_string(json_object_get(base, "files"), path);
    json_object_clear(r->files);
    return regenerate_app(r->context, base, &import, r->files, err);
}

static void print_built(const struct desired *desired, const char *app)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (strcmp(w->app, app) == 0 && w->spec->build != NULL)
            fprintf(stderr,
                    VERDICT_PREFIX "%s is built. For a newer base image, run: rebuild %s "
                                   "--no-cache\n",
                    w->name, w->name);
    }
}

int image_renew(const struct context *context, json_t *before, const struct desired *desired,
                const char *app, const struct desired_workload *service)
{
    struct renewal r = {context, app, service != NULL ? service->spec->image : NULL, json_object()};
    char subject[2 * NODE_NAME_MAX];
    struct file_change change = {.before = before,
                                 .files = r.files,
                                 .subject = subject,
                                 .app = app,
                                 .is_setting = true,
                                 .edit = edit_files,
                                 .editor = &r};
    struct err err;
    int status;

    if (service != NULL && r.only == NULL) {
        json_decref(r.files);
        return fail_with(ERR_CONFLICT,
                         "%s is built. For a newer base image, run: rebuild %s --no-cache",
                         service->name, service->name);
    }
    snprintf(subject, sizeof subject, "Deploy %s: newer images", app);
    status =
        edit_files(&r, before, &err) == ERR_NONE ? change_deploy(context, &change) : fail(&err);
    if (status == 0 && service == NULL)
        print_built(desired, app);
    json_decref(r.files);
    return status;
}
