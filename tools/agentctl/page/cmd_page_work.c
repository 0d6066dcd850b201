/* agentctl page-work: lists an app's releases and restore points for its view on the status page.
 * struct page_app in agent/web/page.h describes the lines. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text.h"
#include "tools/agentctl/apps/releases.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/points/points.h"

#define RELEASES_SHOWN 8
#define POINTS_SHOWN 3 /* for each reason */

/* Takes @line over. */
static void print_line(const char *list, json_t *line)
{
    json_object_set_new(line, "list", json_string(list));
    json_dumpf(line, stdout, JSON_COMPACT);
    putchar('\n');
    json_decref(line);
}

/* A rollback brings back code and keeps the settings, so the same code would change nothing. */
static bool can_return_to(const struct timeline *timeline, const json_t *release)
{
    const json_t *running = timeline_flagged_release(timeline, "running");

    return member_is(release, "result", "ready") && !member_is(release, "code", "") &&
           !member_is(release, "code", member_string(running, "code"));
}

static void print_release(const struct timeline *timeline, const json_t *release)
{
    static const char *const members[] = {"commit", "time",    "subject", "result",
                                          "reason", "running", NULL};
    const json_t *push = releases_find_push(timeline->releases, release);
    json_t *line = json_pack("{s:s, s:b}", "source", member_string(push, "sourceCommit"),
                             "canReturn", can_return_to(timeline, release));

    for (const char *const *name = members; *name != NULL; name++)
        json_object_set(line, *name, json_object_get(release, *name));
    print_line("releases", line);
}

/* Many failed pushes must not hide the release that runs. */
static void print_releases(const struct timeline *timeline)
{
    for (size_t i = 0; i < json_array_size(timeline->releases); i++) {
        const json_t *release = json_array_get(timeline->releases, i);

        if (i < RELEASES_SHOWN || member_true(release, "running"))
            print_release(timeline, release);
    }
}

static bool lacks_part(const struct timeline *timeline, const struct point *point)
{
    struct restore_plan plan;

    timeline_describe(timeline, point, &plan);
    return plan.refusal != RESTORE_ACCEPTED;
}

static void print_points(const struct survey *survey)
{
    const struct timeline *timeline = &survey->timeline;

    for (size_t i = 0; i < timeline->count; i++) {
        json_t *line;

        if (points_count_newer_of_kind(timeline, i) >= POINTS_SHOWN)
            continue;
        line = points_describe(timeline, &timeline->points[i]);
        if (json_object_get(line, "file") != NULL) /* its name is the app's data */
            json_object_set_new(line, "file", json_true());
        json_object_set_new(line, "lacksPart",
                            json_boolean(lacks_part(timeline, &timeline->points[i])));
        json_object_set_new(line, "made",
                            json_string(points_describe_reason(timeline->points[i].reason)));
        print_line("points", line);
    }
    if (survey->list.problems != NULL)
        print_line("points",
                   json_pack("{s:s+}", "problem", survey->list.problems->node, " does not answer"));
}

/* The log archive is not asked, because that would run a script of its server. */
static int cmd_page_work(const struct context *context, int argc, char **argv)
{
    struct survey survey = {0};
    struct err err;
    int rc;

    if (argc < 1 || !name_valid(argv[0]))
        return usage("page-work", "needs the name of an app");
    /* With this variable, the agent hides what its messages quote. */
    if (!text_equals(argv[1], "output") && setenv(LIMITED_KEY_VARIABLE, argv[0], 1) != 0)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = survey_read(context, argv[0], &survey, &err);
    print_releases(&survey.timeline);
    if (rc != ERR_NONE && survey.timeline.releases == NULL)
        print_line("releases", json_pack("{s:s}", "problem", err.text));
    if (rc != ERR_NONE)
        print_line("points", json_pack("{s:s}", "problem", err.text));
    else
        print_points(&survey);
    survey_free(&survey);
    return 0;
}

const struct command page_work_command = {
    .name = "page-work",
    .arguments = "APP [output]",
    .summary = "list an app's releases and restore points for the status page",
    .help = "For internal use: the agent runs it.\n",
    .hidden = true,
    .run = cmd_page_work,
};
