/* agentctl image update --all, which is also what the schedule runs. It follows tags, and never
 * takes another one. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/sys/os_clock.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/apps/image/newer.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define INSTEAD "Change the digests in a clone of the cluster's repository, and push that."

static bool is_of(const struct used_image *image, const char *app)
{
    return strcmp(image->workload->app, app) == 0;
}

/* An update on top of a failed change would try that again, and it may be another version. */
static int check_app(const struct context *context, const struct used_images *images,
                     const struct used_image *moved, struct err *err)
{
    const struct desired_workload *w = moved->workload;
    json_t *repository = NULL, *status = client_get(context, "/v1/status", err);
    const json_t *candidate = json_object_get(app_revisions_find(status, w->app), "candidate");
    int rc = status != NULL ? ERR_NONE : err->code;

    if (rc == ERR_NONE)
        rc =
            apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, err);
    if (rc == ERR_NONE && member_is(candidate, "state", "failed"))
        rc = err_set(err, ERR_CONFLICT,
                     "its last change has failed. First take that back: rollback %s", w->app);
    else if (rc == ERR_NONE && json_is_object(candidate) &&
             !member_is(candidate, "state", "untried"))
        rc = err_set(err, ERR_CONFLICT, "its last change has no result yet");
    else if (rc == ERR_NONE && !moved->is_base && apps_find_generated(images->files, w) == NULL)
        rc = err_set(err, ERR_CONFLICT, "%s is your own manifest, so change it there", w->file);
    json_decref(repository);
    json_decref(status);
    return rc;
}

/* An update copies the files by itself, unless a setting prevents that. A point has the linked
 * databases too. */
static int make_point(const struct context *context, const char *app, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err);
    struct survey survey = {0};
    bool has_data = false;
    int rc = status != NULL ? survey_read(context, app, &survey, err) : err->code;

    for (size_t i = 0; i < survey.timeline.part_count; i++)
        has_data = has_data || !part_is_empty(&survey.timeline.parts[i]);
    if (rc == ERR_NONE && has_data)
        rc = points_run_job(context, app, answer_read_self(status).name,
                            json_pack("{s:s}", "type", "create"), NULL, err);
    survey_free(&survey);
    json_decref(status);
    return rc == ERR_NONE ? rc : err_wrap(err, "no restore point could be made");
}

/* The app's other services are pinned by the same commit, and its other bases by the same build. */
static bool is_taken_with_earlier(const struct used_images *images, const struct used_image *image)
{
    for (const struct used_image *other = images->first; other != image; other = other->next)
        if (other->has_moved && is_of(other, image->workload->app) &&
            (image->is_base ? other->workload == image->workload : !other->is_base))
            return true;
    return false;
}

static bool still_has(const struct context *context, const struct used_image *image)
{
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, image->workload->name);
    bool has = w == NULL || text_equals(w->spec->image, image->workload->spec->image);

    desired_free(desired);
    return has;
}

/* Errors: ERR_TIMEOUT (the update is still under way), and others. */
static int take_image(const struct context *context, const struct used_image *image,
                      struct err *err)
{
    const struct desired_workload *w = image->workload;
    int status = image->is_base ? apps_rebuild(context, w->name, true)
                                : image_change(context, IMAGE_UPDATE, w->app, NULL, NULL);

    if (status == err_exit_status(ERR_TIMEOUT))
        return err_set(err, ERR_TIMEOUT, "its update has no result yet");
    if (status == err_exit_status(ERR_DEGRADED))
        return err_set(err, ERR_DEGRADED, "the newer image has failed. See: releases %s", w->app);
    if (status != 0 || (!image->is_base && still_has(context, image)))
        return err_set(err, ERR_IO, "the newer image could not be taken. To see why: %s %s%s",
                       image->is_base ? "rebuild" : "image update", w->name,
                       image->is_base ? " --no-cache" : "");
    return ERR_NONE;
}

/* @first is the app's first image that has moved. */
static int update_app(const struct context *context, const struct used_images *images,
                      const struct used_image *first, struct err *err)
{
    const char *app = first->workload->app;
    int rc = check_app(context, images, first, err);

    if (rc == ERR_NONE) {
        fprintf(stderr, VERDICT_PREFIX "updating %s\n", app);
        rc = make_point(context, app, err);
    }
    for (const struct used_image *image = first; image != NULL && rc == ERR_NONE;
         image = image->next)
        if (image->has_moved && is_of(image, app) && !is_taken_with_earlier(images, image))
            rc = take_image(context, image, err);
    return rc;
}

/* The first image of @app that has moved, or else that could not be checked; or NULL. */
static const struct used_image *find_news(const struct used_images *images, const char *app)
{
    const struct used_image *unknown = NULL;

    for (const struct used_image *image = images->first; image != NULL; image = image->next) {
        /* A stopped app would get no health check. */
        if (!is_of(image, app) || image->workload->replicas == 0)
            continue;
        if (image->has_moved)
            return image;
        if (unknown == NULL && image->err.code != ERR_NONE)
            unknown = image;
    }
    return unknown;
}

int image_update_apps(const struct context *context, int64_t until, image_update_report *report,
                      void *report_context, struct err *err)
{
    struct used_images images = {0};
    int rc = used_images_list(context, &images, err);
    bool is_busy = false;

    if (rc == ERR_NONE)
        used_images_ask_all(context, &images, false);
    for (const struct used_image *image = images.first; rc == ERR_NONE && image != NULL;
         image = image->next) {
        const char *app = image->workload->app;
        struct err problem = image->err;

        if (find_news(&images, app) != image)
            continue;
        if (!image->has_moved)
            err_wrap(&problem, "its tag could not be checked");
        else if (is_busy)
            err_set(&problem, ERR_BUSY, "the update of another app has no result yet");
        else if (os_clock_wall_ms() / 1000 >= until)
            err_set(&problem, ERR_BUSY, "the window had ended before its turn");
        else
            problem.code = update_app(context, &images, image, &problem);
        is_busy = is_busy || (image->has_moved && problem.code == ERR_TIMEOUT);
        report(report_context, app, problem.code != ERR_NONE ? problem.text : NULL);
    }
    used_images_free(&images);
    return rc;
}

/* ---- the command ---- */

static void add_item(void *items, const char *app, const char *problem)
{
    json_array_append_new(items, json_pack("{s:s, s:b, s:s*}", "app", app, "updated",
                                           problem == NULL, "problem", problem));
}

int image_update_all(const struct context *context)
{
    struct context plain = *context;
    json_t *items = json_array(), *item;
    struct err err;
    int status = 0;
    size_t i;

    plain.quiet = plain.quiet || plain.json;
    plain.json = false;
    if (image_update_apps(&plain, INT64_MAX, add_item, items, &err) != ERR_NONE) {
        json_decref(items);
        return fail(&err);
    }
    json_array_foreach(items, i, item)
    {
        if (!member_true(item, "updated"))
            status = err_exit_status(ERR_DEGRADED);
        if (!context->json && member_true(item, "updated"))
            printf("%s is updated.\n", member_string(item, "app"));
        else if (!context->json)
            printf("%s is not updated: %s\n", member_string(item, "app"),
                   member_string(item, "problem"));
    }
    if (context->json)
        print_document(context, "ImageUpdate", json_pack("{s:O}", "items", items));
    else if (json_array_size(items) == 0)
        printf("No tag of a running app has moved. For newer versions, see: image check\n");
    json_decref(items);
    return status;
}
