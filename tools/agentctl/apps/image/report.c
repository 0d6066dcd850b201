#include <limits.h>
#include <stdio.h>

#include "proto/base/encoding.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/apps/push/conflicts.h"
#include "tools/agentctl/apps/push/summary.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/repository/progress/verdict.h"

/* Prints and frees @lines. */
static void say(struct text *lines)
{
    print_prefixed(VERDICT_PREFIX, lines->data);
    text_free(lines);
}

/* ---- before the commit ---- */

static void describe_volumes(const json_t *config, struct text *out)
{
    json_t *volumes = json_object_get(config, "Volumes"), *unused;
    const char *path;

    json_object_foreach(volumes, path, unused)
    {
        char shown[PATH_MAX];

        snprintf(shown, sizeof shown, "%s", path);
        text_put(out, "it has the volume %s%s\n", harmless(shown),
                 image_is_temporary(path) ? ", whose files are temporary, and are not kept" : "");
    }
}

static void describe_new_app(const struct image_report *report, struct text *out)
{
    const char *replicas = option_value(report->context, "--replicas");
    struct listing list = {0};

    describe_volumes(json_object_get(report->description, "config"), out);
    if (replicas != NULL && !text_equals(replicas, "1"))
        text_put(out, "what its replicas write is neither copied nor moved\n");
    if (client_get_data(report->context, "/v1/data", &list, NULL) == ERR_NONE)
        summary_describe_leftovers(report->app, &list, out);
    listing_free(&list);
}

void image_report_choice(const struct image_report *report)
{
    const json_t *config = json_object_get(report->description, "config");
    const struct image_release *release = report->release;
    uint16_t likely = image_choose_web_port(config);
    char name[IMAGE_NAME_MAX], size[SIZE_TEXT];
    struct text lines = {0};

    text_put(&lines, "%s is %.19s, a download of up to %s\n",
             image_name_format_tagged(&release->name, name), release->name.digest,
             size_format((uint64_t)member_integer(report->description, "bytes"), size));
    if (release->web_port != 0 && likely != 0 && !image_exposes(config, release->web_port))
        text_put(&lines, "warning: the web port is %u, but the image exposes %u\n",
                 (unsigned)release->web_port, (unsigned)likely);
    if (report->verb == IMAGE_ADD)
        describe_new_app(report, &lines);
    say(&lines);
}

/* ---- after the verdict ---- */

static void describe_ports(const struct image_report *report, const struct desired_workload *w,
                           struct text *out)
{
    json_t *vips = client_get(report->context, "/v1/vips", NULL);
    const json_t *front = member_find(json_object_get(vips, "items"), "name", "front");
    const char *address = member_string(front, "address");
    bool is_reachable = report->release->web_port != 0;

    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++) {
        if (port->published == 0)
            continue;
        is_reachable = true;
        text_put(out, "%s is published at %s, %s port %u. Covey asks for no password there\n",
                 w->name, address[0] != '\0' ? address : "the virtual IP",
                 port->udp ? "UDP" : "TCP", (unsigned)port->published);
    }
    json_decref(vips);
    if (!is_reachable && !option_given(report->context, "--port"))
        text_put(
            out,
            "%s has no address, because its image names no web port. For a web page: image set "
            "%s --port N. For another protocol: image set %s --publish N\n",
            w->name, w->name, w->name);
}

/* The last restore point that the newest release has caused before its start, or NULL. */
static const struct point *find_point_before(const struct timeline *timeline, int64_t began_ms)
{
    for (size_t i = 0; i < timeline->count && timeline->points[i].time >= began_ms / 1000; i++) {
        const struct answer_release *release = timeline_release(timeline, &timeline->points[i]);

        if (release != NULL && release != timeline->releases.items)
            return &timeline->points[i];
    }
    return NULL;
}

/* A new version may convert its files, so that the previous one cannot read them. */
static void describe_way_back(const struct image_report *report, struct text *out)
{
    struct survey survey = {0};
    const struct point *point = NULL;
    struct err err;

    if (survey_read(report->context, report->app, &survey, &err) == ERR_NONE)
        point = find_point_before(&survey.timeline, report->began_ms);
    text_put(out, "to go back to the previous image: rollback %s\n", report->app);
    if (point != NULL)
        text_put(out, "to take its files back as well: restore %s %s\n", report->app, point->id);
    survey_free(&survey);
}

void image_report_success(const struct image_report *report)
{
    struct desired *desired = fetch_desired(report->context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, report->app);
    json_t *events = client_get(report->context, CONFLICTS_EVENTS_PATH, NULL);
    struct text lines = {0};

    conflicts_describe_for_image(events, report->app, report->began_ms, &lines);
    if (w != NULL && w->replicas == 0)
        text_put(&lines, "%s is stopped, so its image is pulled and checked only by: start %s\n",
                 w->name, w->name);
    else if (report->verb == IMAGE_UPDATE)
        describe_way_back(report, &lines);
    else if (w != NULL)
        describe_ports(report, w, &lines);
    say(&lines);
    json_decref(events);
    desired_free(desired);
}

void image_report_failure(const struct image_report *report)
{
    const char *app = report->app;

    if (report->verb == IMAGE_ADD)
        fprintf(stderr,
                VERDICT_PREFIX "to try again, change a variable with \"config %s\" or an option "
                               "with \"image set %s\", or repeat \"image add\" with another image. "
                               "To give it up: destroy %s\n",
                app, app, app);
    else
        fprintf(stderr,
                VERDICT_PREFIX
                "to take this change back, which leaves the files as they are: rollback %s\n",
                app);
}
