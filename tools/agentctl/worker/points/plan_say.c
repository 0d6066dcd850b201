/* Says what decide_plan.c has decided. */
#include <stdio.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/worker/points/plan_inside.h"

#define MOMENTS_TEXT 256

static const char *title_of(const struct decision *d, size_t index)
{
    const struct part *part = &d->from->parts[index];

    return part_is_folder(part) && index == 0 ? "files" : part->name;
}

void plan_say_source(const struct plan *plan, size_t index)
{
    const struct decision *d = &plan->decision;
    const struct part *part = &d->from->parts[index];
    const struct restore_choice *choice = &d->chosen.choices[index];
    const struct listing_entry *entry = choice->source.origin;
    const char *title = d->file != NULL ? d->file : title_of(d, index);
    int64_t time = choice->moment_ms / 1000;
    long long minutes = (d->point.time - time) / 60;
    char text[POINT_TIME_TEXT], gap[POINT_TIME_TEXT] = "", warning[ERR_TEXT_MAX];

    point_time_format(time, text);
    if (minutes >= 2)
        snprintf(gap, sizeof gap, " (%lld %s earlier)", minutes < 120 ? minutes : minutes / 60,
                 minutes < 120 ? "minutes" : "hours");
    if (choice->source.kind == RESTORE_FROM_ARCHIVE)
        job_say(ROW "as of %s, from the log archive", title, text);
    else if (choice->source.kind == RESTORE_FROM_EMPTY)
        job_say(ROW "as of %s%s, when there were none", title, text, gap);
    else if (choice->source.kind == RESTORE_FROM_SNAPSHOT)
        job_say(ROW "as of %s%s, from the snapshot", title, text, gap);
    else
        job_say(ROW "as of %s%s, from a %s on %s", title, text, gap,
                part_is_folder(part) ? "copy" : "dump", entry->node);
    if (source_format_warning(choice, warning))
        job_say(ROW "%s", "", warning);
    if (part_is_folder(part) && data_find_warning(part->name, "restore", warning))
        job_say(ROW "%s", "", warning);
    json_object_set_new(plan->times, part->name, listing_time(time));
}

static void say_no_target(const struct decision *d, const char *title, const struct part *part)
{
    const char *app = d->app;

    if (part_is_folder(part))
        job_say(ROW "left out: %s has no data folder before its first push", title, app);
    else
        job_say(ROW "left out. To give %s one: agentctl add %s --for %s", title, app, part->name,
                app);
}

/* An app that was removed or unlinked lacks parts that the filled app has. */
static void say_other_parts(const struct decision *d)
{
    const struct timeline *own = d->own;

    for (size_t i = 0; i < own->part_count; i++) {
        const struct part *part = &own->parts[i];
        bool has_source = false;

        for (size_t k = 0; k < d->from->part_count; k++)
            has_source = has_source || plan_find_target(d, k) == part;
        if (!has_source)
            job_say(ROW "left as it is now: %s has no such part now",
                    part_is_folder(part) && i == 0 ? "files" : part->name, d->from_app);
    }
}

static void say_heading(const struct decision *d)
{
    const char *app = d->from_app;
    char time[POINT_TIME_TEXT];

    point_time_format(d->chosen.moment != 0 ? d->chosen.moment : d->point.time, time);
    if (!d->chosen.is_one_moment && plan_fills_other(d))
        job_say("Filling %s with data that %s had at different moments:", d->app, app);
    else if (!d->chosen.is_one_moment)
        job_say("Taking the parts of %s back to different moments:", app);
    else if (plan_fills_other(d))
        job_say("Filling %s with the data that %s had at %s:", d->app, app, time);
    else
        job_say("Taking %s back to %s:", app, time);
}

void plan_say_parts(const struct plan *plan)
{
    const struct decision *d = &plan->decision;

    say_heading(d);
    for (size_t i = 0; i < d->from->part_count; i++) {
        if (d->fates[i] == PART_UNWANTED)
            job_say(ROW "left as it is now", title_of(d, i));
        else if (d->fates[i] == PART_NO_TARGET)
            say_no_target(d, title_of(d, i), &d->from->parts[i]);
        else if (d->fates[i] == PART_NOT_IN_POINT)
            job_say(ROW "left as it is now: this point was made without it", title_of(d, i));
        else
            plan_say_source(plan, i);
    }
    if (plan_fills_other(d))
        say_other_parts(d);
}

/* The journal's "of" is what the result says that the app has gone back to. */
void plan_note_moments(const struct plan *plan)
{
    const struct decision *d = &plan->decision;
    const struct restore_plan *chosen = &d->chosen;
    char time[POINT_TIME_TEXT], moments[MOMENTS_TEXT] = "", command[SOURCE_COMMAND_TEXT];
    json_t *result = plan->job->result;
    int64_t common;

    json_object_set_new(result, "oneMoment", json_boolean(chosen->is_one_moment));
    if (chosen->is_one_moment) {
        (void)LABEL_COPY(plan->journal->of, point_time_format(chosen->moment, time));
        return;
    }
    for (size_t i = 0; i < d->request.part_count; i++)
        if (chosen->choices[i].source.kind != RESTORE_FROM_NOTHING)
            text_join(moments, sizeof moments, ", ", "%s as of %s", title_of(d, i),
                      point_time_format(chosen->choices[i].moment_ms / 1000, time));
    snprintf(plan->journal->of, sizeof plan->journal->of, "different moments (%s)", moments);
    common = restore_find_common_moment(&d->request, chosen->moment);
    if (common == 0) {
        job_say("These parts may not fit together, and no earlier backup has all of them from one "
                "moment. To make one that has, before a risky change: agentctl data backup %s "
                "--with-db",
                d->from_app);
        return;
    }
    job_say("These parts may not fit together. For all of them as of %s: %s",
            point_time_format(common, time), plan_format_command(d, NULL, common, command));
    json_object_set_new(result, "commonMoment",
                        json_pack("{s:o, s:s}", "time", listing_time(common), "command", command));
}

void plan_say_other_pasts(const struct decision *d)
{
    for (size_t i = 0; i < d->from->part_count; i++) {
        const struct listing_entry *other = plan_find_other_past(d, i);
        const char *server = d->from->parts[i].item.workload;

        if (other != NULL)
            job_say("%s has also run on the folder %s of %s. What was written only there is not in "
                    "the log archive. To see that folder: agentctl data list %s",
                    server, other->id, other->node, server);
    }
}
