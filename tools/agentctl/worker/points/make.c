/* Makes and stores a restore point. timeline.h describes its label. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/desired/points.h"
#include "agent/sys/os_clock.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/stored_points.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/points/job.h"

#define NUMBER_TEXT 24
#define CLAIM_MS 30000 /* for the agent to notice an app's first file */

/* ---- the label ---- */

/* An id has the form of a copy's, and is that of no other stored point. */
static json_t *choose_id(const struct timeline *timeline, int64_t time)
{
    for (;; time++) {
        char t[RFC3339_TEXT], id[RFC3339_TEXT];

        rfc3339_format(time * RFC3339_SECOND, 0, t);
        snprintf(id, sizeof id, "%.4s%.2s%.5s%.2s%.3s", t, t + 5, t + 8, t + 14, t + 17);
        if (timeline_find(timeline, id) == NULL)
            return json_string(id);
    }
}

json_t *make_label(const struct job *job, const char *reason)
{
    const struct timeline *timeline = &job->survey.timeline;
    json_int_t now = os_clock_wall_ms() / 1000;

    return json_pack("{s:o, s:I, s:s, s:s, s:{}, s:{}}", "id", choose_id(timeline, now), "time",
                     now, "reason", reason, "release",
                     member_string(timeline_flagged_release(timeline, "running"), "commit"),
                     "files", "dumps");
}

void make_note_files(json_t *label, const struct part *part, const char *id, int64_t time)
{
    json_object_set_new(json_object_get(label, "files"), part->name,
                        json_pack("{s:s, s:I}", "id", id, "time", (json_int_t)time));
}

int make_label_copy(const struct job *job, const struct listing_entry *copy, const char *label,
                    struct err *err)
{
    return points_ask(
        job->context, "label", job->app,
        json_pack("{s:s, s:s, s:s}", "node", copy->node, "copy", copy->path, "label", label), NULL,
        err);
}

int make_relabel(const struct job *job, const json_t *label, struct err *err)
{
    const struct listing_entry *copy = job->survey.timeline.stored.copies;
    char text[POINTS_LABEL_MAX] = "";
    size_t count = 0;
    int rc = ERR_NONE;

    if (json_dumpb(label, text, sizeof text - 1, JSON_COMPACT) >= sizeof text)
        return err_set(err, ERR_LIMIT, "the description of the point is too long");
    for (; copy != NULL && rc == ERR_NONE; copy = copy->next) {
        json_t *old = stored_point_label(copy);

        if (member_is(old, "id", member_string(label, "id"))) {
            rc = make_label_copy(job, copy, text, err);
            count++;
        }
        json_decref(old);
    }
    return count > 0 ? rc : make_store(job, label, err);
}

/* ---- storing ---- */

static int store_on(const struct job *job, const char *node, const json_t *label, struct err *err)
{
    char folder[NODE_ID_TEXT];
    json_t *operation = NULL;
    int rc = job_write_json(POINTS_NEW "/" POINTS_FIRST_LABEL, label, err);

    node_id_format((node_id){points_folder(job->survey.desired, job->app)}, folder);
    if (rc == ERR_NONE)
        rc = data_perform(job->context,
                          json_pack("{s:s, s:b, s:s, s:s, s:s}", "type", "import", "forPoint", true,
                                    "name", job->survey.stored_name, "folder", folder, "to", node),
                          &operation, err);
    json_decref(operation);
    return rc;
}

int make_store(const struct job *job, const json_t *label, struct err *err)
{
    return store_on(job, job->node, label, err);
}

int make_store_elsewhere(const struct job *job, const json_t *label)
{
    json_t *states, *state;
    int rc = ERR_UNREACHABLE;
    const char *node;
    struct err err;

    (void)points_ask(job->context, "state", job->app, json_object(), &states, &err);
    json_object_foreach(states, node, state)
    {
        if (rc == ERR_NONE || strcmp(node, job->node) == 0)
            continue;
        rc = store_on(job, node, label, &err) == ERR_NONE ? ERR_NONE : ERR_IO;
        if (rc != ERR_NONE)
            job_say("%s cannot store the point %s too: %s", node, member_string(label, "id"),
                    err.text);
    }
    json_decref(states);
    return rc;
}

/* ---- the parts ---- */

int make_dump(const struct job *job, const struct part *part, json_t *label, struct err *err)
{
    json_object_set_new(json_object_get(label, "dumps"), part->name,
                        json_integer(os_clock_wall_ms() / 1000));
    return job_dump(job, part, 0, POINTS_NEW, err);
}

int make_copy(const struct job *job, const struct part *part, struct err *err)
{
    const struct listing_item *item = &part->item;
    json_t *operation;
    int rc = data_perform(job->context,
                          json_pack("{s:s, s:b, s:s, s:s}", "type", "backup", "forPoint", true,
                                    "name", item->name, "node",
                                    item->dump_node != NULL ? item->dump_node : item->node),
                          &operation, err);

    json_decref(operation);
    return rc;
}

static bool has_files_to_copy(const struct part *part)
{
    return part_is_folder(part) && !part_is_empty(part) && part->item.backup != LISTING_BACKUP_NONE;
}

static enum wait_state check_claims(struct wait *wait, struct err *err)
{
    struct survey *survey = wait->subject;

    if (wait->checks > 0 && survey_read_data(wait->context, survey, err) != ERR_NONE)
        return WAIT_FAILED;
    for (size_t i = 0; i < survey->timeline.part_count; i++) {
        const struct part *part = &survey->timeline.parts[i];

        if (has_files_to_copy(part) && !part->item.claim.exists)
            return WAIT_PENDING;
    }
    return WAIT_DONE;
}

/* Only a user's request stops a workload for its copy, or fails without one. */
static int copy_folders(struct job *job, bool is_requested, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    struct wait wait = {job->context, &job->survey, wait_deadline(CLAIM_MS),
                        .interval_ms = 5 * POINTS_POLL_MS};

    if (wait_until(&wait, check_claims, err) != ERR_NONE)
        return err->code;
    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct part *part = &timeline->parts[i];

        if (!has_files_to_copy(part) ||
            (!is_requested && part->item.backup != LISTING_BACKUP_FILES))
            continue;
        if (make_copy(job, part, err) != ERR_NONE && is_requested)
            return err->code;
    }
    return survey_read_data(job->context, &job->survey, err);
}

static int add_parts(const struct job *job, json_t *label, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    int rc = ERR_NONE;

    for (size_t i = 0; i < timeline->part_count && rc == ERR_NONE; i++) {
        const struct part *part = &timeline->parts[i];
        const struct listing_entry *copy = listing_newest_copy(&part->item, NULL);

        if (!part_is_folder(part))
            rc = make_dump(job, part, label, err);
        else if (part_is_empty(part))
            make_note_files(label, part, "", member_integer(label, "time"));
        else if (copy != NULL)
            make_note_files(label, part, copy->id, copy->time_us / RFC3339_SECOND);
        else
            job_say("The files of %s are left out, because they have no backup", part->name);
    }
    return rc;
}

/* A copy without the label is kept only as long as any other. */
static void keep_copies(const struct job *job, json_t *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    struct err ignored;

    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct listing_entry *copy = timeline_find_files(label, &timeline->parts[i]);

        if (copy != NULL)
            (void)make_label_copy(job, copy, member_string(label, "id"), &ignored);
    }
}

/* ---- before a release step ---- */

/* Sets *@lead_ms to no more than the lead of the server's clock on this one, so that a time which
 * is converted with it cannot come to lie after the release step's first change. */
static bool measure_lead(const struct job *job, const struct part *part, int64_t *lead_ms)
{
    static const char *const argv[] = {"date", "+%s%3N", NULL};
    struct one_off command = {.workload = part->link.server, .argv = argv, .input = -1};
    char text[NUMBER_TEXT] = "";
    struct err ignored; /* the point then has only its dump */
    int status = -1;
    bool is_known;

    *lead_ms = 0;
    if (strcmp(part->item.node, job->node) == 0)
        return true;
    command.output = memfd_create("time", MFD_CLOEXEC);
    if (command.output < 0)
        return false;
    is_known = one_off_run(job->context, &command, &status, &ignored) == ERR_NONE && status == 0 &&
               pread(command.output, text, sizeof text - 1, 0) > 0;
    *lead_ms = strtoll(text, NULL, 10) - os_clock_wall_ms();
    close(command.output);
    return is_known;
}

/* An app that is stopped for its step gets one more copy, which has its last writes. */
static void note_last_copy(json_t *label, const struct part *part)
{
    const json_t *known = json_object_get(json_object_get(label, "files"), part->name);
    int64_t time = part->item.copy_before;

    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next)
        if (copy->time_us / RFC3339_SECOND == time && time >= member_integer(known, "time")) {
            make_note_files(label, part, copy->id, time);
            return;
        }
}

/* Lets the step begin, and returns when it has. *@began_ms is 0 if it will not. */
static json_t *await_step(const struct job *job, int64_t *began_ms)
{
    const struct timeline *timeline = &job->survey.timeline;
    json_t *times = json_object(), *time;
    char line[NUMBER_TEXT];
    const char *name;

    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct part *part = &timeline->parts[i];
        int64_t lead_ms;

        if (!part_is_folder(part) && !part->link.has_own_server &&
            measure_lead(job, part, &lead_ms))
            json_object_set_new(times, part->name, json_integer(lead_ms));
    }
    dprintf(STDOUT_FILENO, POINTS_STORED "\n");
    *began_ms = fgets(line, sizeof line, stdin) != NULL ? strtoll(line, NULL, 10) : 0;
    json_object_foreach(times, name, time)
    {
        json_integer_set(time, *began_ms + json_integer_value(time));
    }
    return times;
}

static int note_step(struct job *job, json_t *label, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    int64_t began_ms;
    json_t *times = await_step(job, &began_ms);

    if (began_ms == 0) {
        json_decref(times);
        return ERR_NONE;
    }
    json_object_set_new(label, "steps", times);
    json_object_set_new(label, "time", json_integer(began_ms / 1000));
    if (survey_read_data(job->context, &job->survey, err) != ERR_NONE)
        return err->code;
    for (size_t i = 0; i < timeline->part_count && part_is_folder(&timeline->parts[i]); i++)
        note_last_copy(label, &timeline->parts[i]);
    return make_relabel(job, label, err);
}

/* ---- a new point ---- */

/* The agent may not have heard of it yet. */
static bool has_first_point(const struct job *job)
{
    struct listing_item stored = job->survey.timeline.stored;
    char folder[NODE_ID_TEXT];

    node_id_format((node_id){points_folder(job->survey.desired, job->app)}, folder);
    stored.folder = folder;
    return listing_newest_copy(&stored, NULL) != NULL;
}

int make_point(struct job *job, struct err *err)
{
    const char *reason = member_string(job->order, "type");
    bool is_push = strcmp(reason, "push") == 0, is_requested = strcmp(reason, "create") == 0;
    json_t *label;
    int rc;

    if (is_requested && job->survey.timeline.part_count == 0)
        return err_set(err, ERR_NOTFOUND, POINTS_NO_PARTS, job->app);
    if (!is_requested && !is_push && has_first_point(job))
        return ERR_NONE;
    if (!is_push && copy_folders(job, is_requested, err) != ERR_NONE) /* a push has copied them */
        return err->code;
    label = make_label(job, reason);
    if (is_push)
        json_object_set(
            label, "before",
            json_object_get(json_array_get(job->survey.timeline.releases, 0), "commit"));
    rc = add_parts(job, label, err);
    if (rc == ERR_NONE)
        rc = make_store(job, label, err);
    if (rc == ERR_NONE) /* later, it would slow down the step, for which clients may wait */
        (void)make_store_elsewhere(job, label);
    if (rc == ERR_NONE && is_push)
        rc = note_step(job, label, err);
    if (rc == ERR_NONE) {
        const char *id = member_string(label, "id");

        keep_copies(job, label);
        json_object_set_new(job->result, "id", json_string(id));
        json_object_set_new(job->result, "message",
                            json_sprintf("%s has a new restore point, %s", job->app, id));
        job_say("%s.", member_string(job->result, "message"));
        rc = verify_point(job, err);
    }
    json_decref(label);
    return rc;
}
