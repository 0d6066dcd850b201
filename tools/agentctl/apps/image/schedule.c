/* agentctl image schedule: shows or sets spec.imageUpdates of cluster.yaml. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/cron.h"
#include "agent/desired/kinds.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/repository/branch/branch.h"

#define WEEKLY "0 4 * * sat" /* a day before the manual's window for Debian's updates */
#define ZONES "/zoneinfo/"
#define UTC "Etc/UTC"

/* The name of this machine's time zone. It is borrowed from @link. */
static const char *find_time_zone(char link[PATH_MAX])
{
    ssize_t length = readlink("/etc/localtime", link, PATH_MAX - 1);
    const char *zones;

    link[length > 0 ? length : 0] = '\0';
    zones = strstr(link, ZONES);
    return zones != NULL ? zones + strlen(ZONES) : UTC;
}

static void print_window(const struct context *context, const struct kind_update_window *window)
{
    const char *zone = window != NULL && window->time_zone != NULL ? window->time_zone : UTC;

    if (context->json)
        print_document(context, "ImageSchedule",
                       json_pack("{s:s?, s:s}", "schedule",
                                 window != NULL ? window->schedule : NULL, "timeZone", zone));
    else if (window == NULL)
        printf("Images are updated only by your command. To change that: image schedule weekly\n");
    else
        printf("Apps get the images that their tags have moved to at \"%s\" (%s).\n",
               window->schedule, zone);
}

static int commit_window(const struct context *context, json_t *before,
                         const struct kind_update_window *present, const char *when)
{
    static const char *const keys[] = {"spec", "imageUpdates", NULL};
    struct cluster_edit edit = {"Update images only by command", .keys = keys};
    struct kind_update_window window = {.schedule = strcmp(when, "weekly") == 0 ? WEEKLY : when};
    char link[PATH_MAX], yaml[CRON_TEXT_MAX + PATH_MAX + 64];
    bool is_off = strcmp(when, "off") == 0;
    struct cron_schedule parsed;
    struct err err;
    int status = 0;

    if (!is_off && cron_parse(window.schedule, &parsed, &err) != ERR_NONE)
        return usage("image", "schedule takes weekly, off, or five cron fields in quotes: %s",
                     err.text);
    window.time_zone =
        present != NULL && present->time_zone != NULL ? present->time_zone : find_time_zone(link);
    if (!is_off) {
        snprintf(yaml, sizeof yaml, "{schedule: \"%s\", timeZone: \"%s\"}", window.schedule,
                 window.time_zone);
        edit = (struct cluster_edit){"Update images on a schedule", keys, yaml};
    }
    if (!is_off || present != NULL)
        status = cluster_edit_commit(context, before, &edit);
    if (status == 0)
        print_window(context, is_off ? NULL : &window);
    return status;
}

int image_schedule(const struct context *context, const char *schedule)
{
    json_t *before = NULL;
    struct err err;
    struct desired *desired = branch_read_for_change(context, &before, &err);
    const struct kind_update_window *present =
        desired != NULL && desired->spec != NULL ? desired->spec->image_updates : NULL;
    int status = 0;

    if (desired == NULL)
        status = fail(&err);
    else if (schedule != NULL)
        status = commit_window(context, before, present, schedule);
    else
        print_window(context, present);
    desired_free(desired);
    json_decref(before);
    return status;
}
