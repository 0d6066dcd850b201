/* The job that lists an app's releases and restore points for its view on the status page.
 * struct page_app in agent/daemon/web/page.h describes the lines of its output, a JSON array. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/data/points/decide_code.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/lib/limited_key.h"

#define RELEASES_SHOWN 8
#define POINTS_SHOWN 3 /* for each reason */

/* Takes @line over. */
static void add_line(json_t *lines, const char *list, json_t *line)
{
    json_object_set_new(line, "list", json_string(list));
    json_array_append_new(lines, line);
}

/* A rollback brings back code and keeps the settings, so the same code would change nothing. */
static bool can_return_to(const struct timeline *timeline, const struct answer_release *release)
{
    const struct answer_release *running = answer_find_running(&timeline->releases);

    return release->outcome == ANSWER_RELEASE_READY && release->code[0] != '\0' &&
           (running == NULL || strcmp(release->code, running->code) != 0);
}

static void add_release(json_t *lines, const struct timeline *timeline,
                        const struct answer_release *release)
{
    json_t *line = json_pack("{s:s, s:b}", "source", release->source, "canReturn",
                             can_return_to(timeline, release));

    answer_copy_summary(release, line);
    add_line(lines, "releases", line);
}

/* Many failed pushes must not hide the release that runs. */
static void add_releases(json_t *lines, const struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->releases.count; i++)
        if (i < RELEASES_SHOWN || timeline->releases.items[i].is_running)
            add_release(lines, timeline, &timeline->releases.items[i]);
}

static bool lacks_part(const struct timeline *timeline, const struct point *point)
{
    struct restore_plan plan;

    timeline_describe(timeline, point, &plan);
    return plan.refusal != RESTORE_ACCEPTED;
}

/* Names the release that a restore of @point brings back, unless that has the present code. */
static void add_code(json_t *line, const struct timeline *timeline, const struct point *point)
{
    bool is_one_file = point_find_file(point) != NULL;
    const struct code_facts facts = {.then = timeline_release(timeline, point),
                                     .now = answer_find_running(&timeline->releases),
                                     .is_one_file = is_one_file,
                                     .is_left_out = is_one_file};

    if (code_decide(&facts).kind == CODE_GOES_BACK)
        json_object_set_new(line, "returnsTo", json_string(facts.then->subject));
}

static void add_points(json_t *lines, const struct survey *survey)
{
    const struct timeline *timeline = &survey->timeline;

    for (size_t i = 0; i < timeline->count; i++) {
        char time[POINT_TIME_TEXT];
        json_t *line;

        if (points_count_newer_of_kind(timeline, i) >= POINTS_SHOWN)
            continue;
        line = points_describe(timeline, &timeline->points[i]);
        if (point_find_file(&timeline->points[i]) != NULL) /* its name is the app's data */
            json_object_set_new(line, "file", json_true());
        json_object_set_new(line, "lacksPart",
                            json_boolean(lacks_part(timeline, &timeline->points[i])));
        json_object_set_new(line, "made",
                            json_string(points_describe_reason(timeline, &timeline->points[i])));
        json_object_set_new(line, "when",
                            json_string(point_time_format(timeline->points[i].time, time)));
        add_code(line, timeline, &timeline->points[i]);
        add_line(lines, "points", line);
    }
    if (survey->list.problems != NULL)
        add_line(lines, "points",
                 json_pack("{s:s+}", "problem", survey->list.problems->node, " does not answer"));
}

/* The log archive is not asked, because that would run a script of its server. */
int page_work(const struct context *context, const char *id, json_t *order)
{
    const char *app = "";
    int shows_output = 0;
    struct survey survey = {0};
    struct desired *part;
    struct err err;
    json_t *lines;
    int rc;

    (void)id;
    if (json_unpack(order, "{s:s, s?b}", "app", &app, "output", &shows_output) != 0 ||
        !name_valid(app))
        return usage(JOBS_COMMAND, "needs the name of an app");
    /* With this variable, the agent hides what its messages quote. */
    if (!shows_output && setenv(LIMITED_KEY_VARIABLE, app, 1) != 0)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    lines = json_array();
    part = commit_files_fetch_for_app(context, app, NULL);
    survey_begin(context, app, (struct survey_known){.running = part}, &survey);
    rc = survey_end(context, &survey, &err);
    desired_free(part);
    add_releases(lines, &survey.timeline);
    if (rc != ERR_NONE && survey.timeline.releases.json == NULL)
        add_line(lines, "releases", json_pack("{s:s}", "problem", err.text));
    if (rc != ERR_NONE)
        add_line(lines, "points", json_pack("{s:s}", "problem", err.text));
    else
        add_points(lines, &survey);
    survey_free(&survey);
    rc = json_dumpfd(lines, JOBS_OUTPUT_FD, JSON_COMPACT) == 0 ? ERR_NONE : ERR_IO;
    json_decref(lines);
    return err_exit_status(rc);
}
