/* The job that looks for newer images, and in the owner's window takes them, for
 * agent/daemon/image_watch.h. Each member of its result is a problem: the subject, and an array of
 * the sentence, the advice and the command. */
#include <stdio.h>

#include "proto/base/quote.h"
#include "proto/base/trouble_subjects.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/image/newer.h"
#include "tools/agentctl/lib/jobs/work.h"

#define SUBJECT_MAX (sizeof TROUBLE_IMAGE_NOT_UPDATED + NODE_NAME_MAX)
#define DETAIL_MAX 150 /* bytes; with them, a sentence about any app fits into a problem */

/* Releases @what and @command. */
static void report(const char *prefix, const char *name, json_t *what, const char *advice,
                   json_t *command)
{
    char subject[SUBJECT_MAX];

    snprintf(subject, sizeof subject, "%s%s", prefix, name);
    job_report_result(json_pack("{s:[o, s, o]}", subject, what, advice, command));
}

/* ---- newer images ---- */

static void report_image(const struct used_images *images, const struct used_image *image)
{
    const char *name = image->workload->name, *kind = image->is_base ? "base image" : "image";
    json_t *command;

    if (image->has_moved)
        report(TROUBLE_NEWER_IMAGE, name,
               json_sprintf("%s has a newer %s under its tag %s", name, kind, image->name.tag),
               "To take it, run {}.", used_image_advise_update(images, image));
    if (image->newer_tag[0] == '\0')
        return;
    command = used_image_advise_version(images, image);
    report(TROUBLE_NEWER_VERSION, name,
           json_sprintf("%s uses version %.40s of its %s, and version %.40s is available", name,
                        image->name.tag, kind, image->newer_tag),
           command != NULL ? "Read its notes on upgrading. To take it, run {}."
                           : "Read its notes on upgrading. To see how to take it, run {}.",
           command != NULL ? command : json_string("agentctl image check"));
}

static int check_images(const struct context *context, bool asks_all, struct err *err)
{
    struct used_images images = {0};
    int rc = used_images_list(context, &images, err);

    if (rc == ERR_NONE)
        rc = used_images_ask_daily(context, &images, asks_all, err);
    for (const struct used_image *image = images.first; image != NULL; image = image->next)
        report_image(&images, image);
    used_images_free(&images);
    return rc;
}

/* ---- updates ---- */

/* Everybody at home can read the status page. So the problem is quoted, which that page hides. */
static void report_update(void *context, const char *app, const char *problem)
{
    char line[JOBS_TEXT_MAX], quote[DETAIL_MAX];

    (void)context;
    if (problem == NULL) {
        report(TROUBLE_IMAGE_UPDATED, app, json_sprintf("the schedule has updated %s", app),
               "If it does not work as before, run {}.", json_sprintf("agentctl rollback %s", app));
        return;
    }
    snprintf(line, sizeof line, "%s", problem);
    quote_format(quote, sizeof quote, utf8_repair(harmless(line)));
    report(TROUBLE_IMAGE_NOT_UPDATED, app,
           json_sprintf("the schedule has not updated %s: %s", app, quote), "See {}.",
           json_sprintf("agentctl releases %s", app));
}

int images_work(const struct context *context, const char *id, json_t *order)
{
    json_int_t until = 0;
    struct err err;
    int asks_all = 0, rc = ERR_NONE;

    (void)id;
    (void)json_unpack(order, "{s:b, s:I}", "asksAll", &asks_all, "updatesUntil", &until);
    if (until != 0)
        rc = image_update_apps(context, until, report_update, NULL, &err);
    /* The stored answers do not know of a tag that the updates have just found moved. */
    if (rc == ERR_NONE)
        rc = check_images(context, asks_all || until != 0, &err);
    return job_report_end(rc, &err);
}
