/* Stores an app's part of an off-site snapshot on the Pis, as a point with the snapshot's id. */
#include <stdio.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/index.h"
#include "tools/agentctl/worker/points/job.h"

struct download {
    const struct job *job;
    const char *snapshot;
    const struct part *part;
    int64_t time;
    struct point_label *label;
};

/* After a fire, the index has only the snapshot's time, and a dump in it may be much older. */
static void read_time(struct download *d, const char *folder)
{
    json_t *description = NULL;
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%s/" DATA_DESCRIPTION, folder) == ERR_NONE)
        description = json_load_file(path, 0, NULL);
    if (answer_read_time(description) > 0)
        d->time = answer_read_time(description);
    json_decref(description);
}

static int unpack_folder(void *context, const char *folder, struct err *err)
{
    struct download *d = context;
    int rc = offsite_fetch_export(d->job->context, d->snapshot, d->part->name, NULL, folder, err);

    read_time(d, folder);
    return rc;
}

static int fetch_folder(struct download *d, struct err *err)
{
    struct listing_entry copy;
    int rc =
        data_import(d->job->context, &d->part->item, unpack_folder, d, "the snapshot", &copy, err);

    if (rc == ERR_NONE)
        rc = make_label_copy(d->job, &copy, POINT_FETCHED, err);
    make_note_files(d->label, d->part, copy.id, d->time);
    json_decref(copy.json);
    return rc;
}

/* It fetches the whole backup of the server, because a path that is missing counts as damage. */
static int fetch_dump(struct download *d, struct err *err)
{
    const struct app_link *link = &d->part->link;
    struct text path = {0};
    char folder[PATH_MAX];
    bool is_fetched;
    int rc = os_path_format(folder, err, "%s/" POINTS_AREA "/%s/" JOB_SCRATCH, d->job->state_dir,
                            d->job->app);

    app_link_expand(link, tree_text(link->spec, "dump"), &path);
    if (path.data == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = os_folder_remove(folder, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(folder, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = offsite_fetch_export(d->job->context, d->snapshot, d->part->item.name, NULL, folder,
                                  err);
    is_fetched = rc == ERR_NONE;
    if (is_fetched)
        read_time(d, folder);
    if (rc == ERR_NONE)
        rc = job_take_dump(JOB_SCRATCH "/files", path.data, d->part, POINTS_NEW, err);
    if (rc == ERR_NONE)
        label_add_part(d->label, d->part->name)->dumped = d->time;
    text_free(&path);
    return is_fetched && rc == ERR_NOTFOUND ? ERR_NONE : rc; /* the app was linked later */
}

/* A failure must not keep the owner from the data. Only a pushed app goes back to such a release,
 * because another would get secrets that may be sealed to lost Pis. */
static void note_release(const struct job *job, const json_t *snapshot, struct point_label *label)
{
    const struct answer_release *release;
    struct answer_releases then;
    char commit[COMMIT_TEXT];
    struct err err;

    if (offsite_fetch_revision(job->context, snapshot, job->app, commit, &err) != ERR_NONE) {
        job_say("The snapshot's release cannot be read: %s", err.text);
        return;
    }
    if (commit[0] == '\0')
        return;
    (void)survey_read_releases(job->context, job->app, commit, &then, &err);
    release = answer_find_running(&then);
    if (release != NULL && release->source[0] != '\0')
        label->has_release = LABEL_COPY(label->release, release->commit);
    answer_free_releases(&then);
}

int make_from_snapshot(struct job *job, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    const struct point *point = timeline_find(timeline, job->task.point);
    struct restore_plan plan;
    struct point_label label = {.reason = POINT_OFFSITE};
    int rc = ERR_NONE;

    if (point == NULL)
        return err_set(err, ERR_NOTFOUND, "that snapshot is gone. See: agentctl restore %s --list",
                       job->app);
    if (point->snapshot == NULL)
        return ERR_NONE;
    timeline_describe(timeline, point, &plan);
    if (plan.refusal == RESTORE_NO_MEMORY)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    job_say("Fetching %s from the off-site snapshot %s", job->app, point->id);
    (void)LABEL_COPY(label.id, point->id);
    label.time = point->time;
    if (timeline_release(timeline, point) == NULL)
        note_release(job, point->snapshot, &label);
    /* The folders come last, because a later failure would leave their copies behind. */
    for (size_t i = timeline->part_count; i-- > 0 && rc == ERR_NONE;) {
        const struct part *part = &timeline->parts[i];
        const struct restore_source *source = &plan.choices[i].source;
        struct download download = {job, point->id, part, source->time, &label};

        if (source->kind == RESTORE_FROM_SNAPSHOT)
            rc = part_is_folder(part) ? fetch_folder(&download, err) : fetch_dump(&download, err);
    }
    if (rc == ERR_NONE)
        rc = make_store(job, &label, err);
    return rc == ERR_NONE ? rc : err_wrap(err, "nothing was restored");
}
