/* Restores a database server that has lost its folder before its first dump, from the restore
 * points of its apps. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/points.h"
#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/data/restore/restore.h"
#include "tools/agentctl/lib/wait.h"

#define DATABASE_MS 60000 /* for a server that is ready to make the databases of its links */
#define POLL_MS 500

struct rescue { /* of one app's database */
    struct survey survey;
    const struct part *part;
    struct restore_source dump; /* without a kind: it has none */
};

static void find_dump(struct rescue *rescue, const struct listing_item *server)
{
    const struct timeline *timeline = &rescue->survey.timeline;
    const struct point now = {.time = os_clock_wall_ms() / 1000};
    struct restore_plan plan;

    timeline_describe(timeline, &now, &plan);
    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct restore_choice *choice = &plan.choices[i];
        const struct part *part = &timeline->parts[i];

        if (!part_is_folder(part) && strcmp(part->item.name, server->name) == 0 &&
            choice->refusal == RESTORE_ACCEPTED && choice->source.kind == RESTORE_FROM_POINT) {
            rescue->part = part;
            rescue->dump = choice->source;
        }
    }
}

static bool is_first_of_app(const struct desired *desired, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (strcmp(desired->workloads[i].app, desired->workloads[index].app) == 0)
            return false;
    return true;
}

/* @rescues has one for each workload. */
static int find_dumps(const struct restore_call *call, const struct listing_item *item,
                      struct rescue *rescues, size_t *count, struct err *err)
{
    const struct desired *desired = call->desired;
    const struct desired_workload *server = desired_workload(desired, item->workload);

    for (size_t i = 0; server != NULL && i < desired->workload_count; i++) {
        const char *app = desired->workloads[i].app;

        if (!is_first_of_app(desired, i) || !points_include_server(desired, app, server))
            continue;
        if (survey_read(call->context, app, &rescues[i].survey, err) != ERR_NONE)
            return err->code;
        find_dump(&rescues[i], item);
        *count += rescues[i].part != NULL;
    }
    return ERR_NONE;
}

static void announce(const struct restore_call *call, const struct listing_item *item,
                     const struct rescue *rescues)
{
    char time[POINT_TIME_TEXT];

    fprintf(stderr,
            "%s has no dump. It starts anew, and gets these databases from the restore points of "
            "their apps:\n",
            item->name);
    for (const struct rescue *r = rescues; r < rescues + call->desired->workload_count; r++)
        if (r->part != NULL)
            fprintf(stderr, "  %s as of %s (agentctl restore %s %s --only %s --keep-code)\n",
                    r->survey.app, point_time_format(r->dump.time, time), r->survey.app,
                    r->dump.point, r->part->name);
}

static enum wait_state check_database(struct wait *wait, struct err *err)
{
    const struct app_link *link = *(const struct app_link **)wait->subject;
    bool exists = link->shared[0] != '\0' || link->has_own_server;

    if (exists || (db_check_exists(wait->context, link, &exists) == 0 && exists))
        return WAIT_DONE;
    return wait_pending(err, "%s has not made the database of %s", link->server, link->app);
}

static int load_dump(const struct restore_call *call, const struct rescue *rescue, struct err *err)
{
    const struct app_link *link = &rescue->part->link;
    struct wait wait = {call->context, (void *)&link, wait_deadline(DATABASE_MS),
                        .interval_ms = POLL_MS};
    struct job_order order = {.from = rescue->survey.app,
                              .point = rescue->dump.point,
                              .only = rescue->part->name,
                              .keeps_code = true,
                              .is_forced = true}; /* what it replaces is empty */
    struct context aside = *call->context;
    json_t *result = NULL;
    int rc = wait_until(&wait, check_database, err);

    aside.json = true; /* standard output has the server's result */
    if (rc == ERR_NONE)
        rc = points_submit(&aside, order.from, &order, &result, err);
    json_decref(result);
    return rc == ERR_NONE ? rc : err_wrap(err, "the database of %s is still empty", order.from);
}

static int start_anew(const struct restore_call *call, const struct listing_item *item,
                      struct err *err)
{
    struct folder_plan plan;
    int rc = folder_check_replaceable(call, item, err);

    if (rc == ERR_NONE)
        rc = folder_plan_empty(call, item, &plan, err);
    return rc == ERR_NONE ? folder_carry_out(call, &plan, err) : rc;
}

/* One failure does not keep the other apps from their databases. */
static int carry_out(const struct restore_call *call, const struct listing_item *item,
                     const struct rescue *rescues)
{
    struct err err;
    int status = 0;

    announce(call, item, rescues);
    if (start_anew(call, item, &err) != ERR_NONE)
        return fail(&err);
    for (const struct rescue *r = rescues; r < rescues + call->desired->workload_count; r++)
        if (r->part != NULL && !call->order->is_dry && load_dump(call, r, &err) != ERR_NONE)
            status = fail(&err);
    return status;
}

int restore_server_from_points(const struct restore_call *call, const struct listing_item *item)
{
    size_t room = call->desired->workload_count, count = 0;
    struct rescue *rescues = calloc(room + 1, sizeof *rescues);
    struct err err;
    int status = -1;

    if (rescues == NULL)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (find_dumps(call, item, rescues, &count, &err) != ERR_NONE)
        status = fail(&err);
    else if (count > 0)
        status = carry_out(call, item, rescues);
    for (size_t i = 0; i < room; i++)
        survey_free(&rescues[i].survey);
    free(rescues);
    return status;
}
