/* Makes and stores a restore point. */
#include <assert.h>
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
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/points/job.h"

#define NUMBER_TEXT 24
#define CLAIM_MS 30000 /* for the agent to notice an app's first file */

/* ---- the label ---- */

/* An id has the form of a copy's, and is that of no other stored point. */
static void choose_id(const struct timeline *timeline, struct point_label *label)
{
    for (int64_t time = label->time;; time++) {
        char t[RFC3339_TEXT];

        rfc3339_format(time * RFC3339_SECOND, 0, t);
        snprintf(label->id, sizeof label->id, "%.4s%.2s%.5s%.2s%.3s", t, t + 5, t + 8, t + 14,
                 t + 17);
        if (timeline_find(timeline, label->id) == NULL)
            return;
    }
}

void make_label(const struct job *job, enum point_reason reason, struct point_label *label)
{
    const struct answer_release *running = answer_find_running(&job->survey.timeline.releases);

    *label = (struct point_label){
        .time = os_clock_wall_ms() / 1000, .reason = reason, .has_release = true};
    (void)LABEL_COPY(label->release, running != NULL ? running->commit : NULL);
    choose_id(&job->survey.timeline, label);
}

void make_note_files(struct point_label *label, const struct part *part, const char *id,
                     int64_t time)
{
    struct label_files *files = &label_add_part(label, part->name)->files;

    *files = (struct label_files){.exists = true, .time = time};
    (void)LABEL_COPY(files->id, id);
}

int make_label_copy(const struct job *job, const struct listing_entry *copy, const char *label,
                    struct err *err)
{
    return points_ask(job->context, "label", job->app, copy->node,
                      json_pack("{s:s, s:s}", "copy", copy->path, "label", label), NULL, err);
}

int make_relabel(const struct job *job, const struct point_label *label, struct err *err)
{
    const struct listing_entry *copy = job->survey.timeline.stored.copies;
    json_t *json = label_encode(label);
    char text[POINTS_LABEL_MAX] = "";
    size_t count = 0, size = json_dumpb(json, text, sizeof text - 1, JSON_COMPACT);
    struct point_label old;
    int rc = ERR_NONE;

    json_decref(json);
    if (size == 0 || size >= sizeof text)
        return err_set(err, ERR_LIMIT, "the description of the point is too long");
    for (; copy != NULL && rc == ERR_NONE; copy = copy->next) {
        if (label_read(copy, &old) && strcmp(old.id, label->id) == 0) {
            rc = make_label_copy(job, copy, text, err);
            count++;
        }
    }
    return count > 0 ? rc : make_store(job, label, err);
}

/* ---- storing ---- */

static int store_on(const struct job *job, const char *node, const struct point_label *label,
                    struct err *err)
{
    char folder[NODE_ID_TEXT];
    int rc = job_write_json(POINTS_NEW "/" POINTS_FIRST_LABEL, label_encode(label), err);

    node_id_format((node_id){points_folder(job->survey.desired, job->app)}, folder);
    if (rc == ERR_NONE)
        rc = data_perform(job->context,
                          json_pack("{s:s, s:b, s:s, s:s, s:s}", "type", "import", "forPoint", true,
                                    "name", job->survey.stored_name, "folder", folder, "to", node),
                          NULL, err);
    return rc;
}

int make_store(const struct job *job, const struct point_label *label, struct err *err)
{
    return store_on(job, job->node, label, err);
}

int make_store_elsewhere(const struct job *job, const struct point_label *label)
{
    json_t *states = points_ask_states(job->context, job->app, NULL);
    int rc = ERR_UNREACHABLE;
    struct err err;

    for (struct answer_state state = {0}; rc != ERR_NONE && answer_next_state(states, &state);) {
        if (strcmp(state.node, job->node) == 0)
            continue;
        rc = store_on(job, state.node, label, &err) == ERR_NONE ? ERR_NONE : ERR_IO;
        if (rc != ERR_NONE)
            job_say("%s cannot store the point %s too: %s", state.node, label->id, err.text);
    }
    json_decref(states);
    return rc;
}

/* ---- the parts ---- */

int make_dump(const struct job *job, const struct part *part, struct point_label *label,
              struct err *err)
{
    label_add_part(label, part->name)->dumped = os_clock_wall_ms() / 1000;
    return job_dump(job, part, 0, POINTS_NEW, err);
}

int make_copy(const struct job *job, const struct part *part, struct err *err)
{
    const struct listing_item *item = &part->item;

    return data_perform(job->context,
                        json_pack("{s:s, s:b, s:s, s:s}", "type", "backup", "forPoint", true,
                                  "name", item->name, "node",
                                  item->dump_node != NULL ? item->dump_node : item->node),
                        NULL, err);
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

static int add_parts(const struct job *job, struct point_label *label, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    int rc = ERR_NONE;

    for (size_t i = 0; i < timeline->part_count && rc == ERR_NONE; i++) {
        const struct part *part = &timeline->parts[i];
        const struct listing_entry *copy = listing_newest_copy(&part->item, NULL);

        if (!part_is_folder(part))
            rc = make_dump(job, part, label, err);
        else if (part_is_empty(part))
            make_note_files(label, part, "", label->time);
        else if (copy != NULL)
            make_note_files(label, part, copy->id, copy->time_us / RFC3339_SECOND);
        else
            job_say("The files of %s are left out, because they have no backup", part->name);
    }
    return rc;
}

/* A copy without the label is kept only as long as any other. */
static void keep_copies(const struct job *job, const struct point_label *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    struct err ignored;

    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct listing_entry *copy = label_find_files(label, &timeline->parts[i].item);

        if (copy != NULL)
            (void)make_label_copy(job, copy, label->id, &ignored);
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
static void note_last_copy(struct point_label *label, const struct part *part)
{
    int64_t known = label_find_part(label, part->name)->files.time;
    int64_t time = part->item.copy_before;

    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next)
        if (copy->time_us / RFC3339_SECOND == time && time >= known) {
            make_note_files(label, part, copy->id, time);
            return;
        }
}

/* Lets the step begin, and notes when it has. False: it will not. */
static bool await_step(const struct job *job, struct point_label *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    bool is_measured[PARTS_MAX] = {false};
    int64_t began_ms, leads_ms[PARTS_MAX];
    char line[NUMBER_TEXT];

    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct part *part = &timeline->parts[i];

        if (!part_is_folder(part) && !part->link.has_own_server)
            is_measured[i] = measure_lead(job, part, &leads_ms[i]);
    }
    dprintf(STDOUT_FILENO, POINTS_STORED "\n");
    began_ms = fgets(line, sizeof line, stdin) != NULL ? strtoll(line, NULL, 10) : 0;
    if (began_ms == 0)
        return false;
    label->has_steps = true;
    label->time = began_ms / 1000;
    for (size_t i = 0; i < timeline->part_count; i++)
        if (is_measured[i])
            label_add_part(label, timeline->parts[i].name)->step_ms = began_ms + leads_ms[i];
    return true;
}

static int note_step(struct job *job, struct point_label *label, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;

    if (!await_step(job, label))
        return ERR_NONE;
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
    static const enum point_reason reasons[] = {
        [JOB_FIRST] = POINT_FIRST, [JOB_CREATE] = POINT_CREATE, [JOB_PUSH] = POINT_PUSH};
    const struct answer_releases *releases = &job->survey.timeline.releases;
    bool is_push = job->task.type == JOB_PUSH, is_requested = job->task.type == JOB_CREATE;
    struct point_label label;
    int rc;

    assert(job->task.type <= JOB_PUSH);
    if (is_requested && job->survey.timeline.part_count == 0)
        return err_set(err, ERR_NOTFOUND, POINTS_NO_PARTS, job->app);
    if (!is_requested && !is_push && has_first_point(job))
        return ERR_NONE;
    if (!is_push && copy_folders(job, is_requested, err) != ERR_NONE) /* a push has copied them */
        return err->code;
    make_label(job, reasons[job->task.type], &label);
    if (is_push && releases->count > 0)
        (void)LABEL_COPY(label.before, releases->items[0].commit);
    rc = add_parts(job, &label, err);
    if (rc == ERR_NONE)
        rc = make_store(job, &label, err);
    if (rc == ERR_NONE) /* later, it would slow down the step, for which clients may wait */
        (void)make_store_elsewhere(job, &label);
    if (rc == ERR_NONE && is_push)
        rc = note_step(job, &label, err);
    if (rc != ERR_NONE)
        return rc;
    keep_copies(job, &label);
    json_object_set_new(job->result, "id", json_string(label.id));
    json_object_set_new(job->result, "message",
                        json_sprintf("%s has a new restore point, %s", job->app, label.id));
    job_say("%s has a new restore point, %s.", job->app, label.id);
    return verify_point(job, label.id, err);
}
