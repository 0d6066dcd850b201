/* The checks of data folders and their backups. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/conditions_inside.h"
#include "proto/wire/points.h"

static void advise_on_unused_folder(const struct status_data *d, struct finding *out)
{
    out->remedy = NULL;
    advice_set(
        &out->next,
        "Both are kept until you restore the unused one or delete it. To list them, run: {}");
    advice_add_command(&out->next, "agentctl data list %s", d->claim->instance);
}

/* Only a workload that waits for its data changes the health and the exit status. */
bool check_data(const struct status *status, size_t i, struct finding *out)
{
    const struct status_data *d = &status->data[i];
    enum status_data_problem problem = d->has_two_folders ? STATUS_DATA_UNUSED : d->problem;

    if (problem != out->condition->data)
        return false;
    out->health = problem == STATUS_DATA_WAITS ? STATUS_FAILED : STATUS_OK;
    describe_problem(out, d->claim->instance, "", d->text, &d->details);
    if (problem == STATUS_DATA_UNUSED)
        advise_on_unused_folder(d, out);
    return true;
}

/* A restore makes nothing worse by itself, but it is why its app is down. */
bool check_restore(const struct status *status, size_t i, struct finding *out)
{
    const char *app = status->troubles[i].subject + strlen(POINTS_TROUBLE);

    for (const struct status_app *a = status->apps; a < status->apps + status->app_count; a++)
        if (a->ready < a->desired && strcmp(a->app, app) == 0)
            return true;
    out->health = STATUS_OK;
    return true;
}

/* Likewise, a recovery from the off-site backup is why workloads wait for their data. */
bool check_recovery(const struct status *status, size_t i, struct finding *out)
{
    (void)i;
    for (size_t k = 0; k < status->data_count; k++)
        if (status->data[k].problem == STATUS_DATA_WAITS)
            return true;
    out->health = STATUS_OK;
    return true;
}

/* One finding, likewise. An app that does not run has a more urgent one. */
bool check_no_point(const struct status *status, size_t i, struct finding *out)
{
    (void)i;
    for (const struct status_app *a = status->apps; a < status->apps + status->app_count; a++) {
        if (!a->lacks_point || (a->ready == 0 && a->schedule == NULL))
            continue;
        out->health = STATUS_OK;
        advice_set(&out->next, "Covey makes one by itself. If this stays, run: {}");
        advice_add_command(&out->next, "agentctl data backup %s --with-db", a->app);
        return describe_finding(out, "", "%s has no restore point yet", a->app);
    }
    return false;
}

static bool has_copy_trouble(const struct status *status, const char *instance)
{
    char subject[RECORD_KEY_MAX];

    snprintf(subject, sizeof subject, "backup/current/%.100s", instance);
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, subject) == 0)
            return true;
    return false;
}

static const char *find_left_node(const struct status *status)
{
    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (n->state == STATUS_LEFT && n->role != VALUE_ROLE_WITNESS)
            return n->name;
    return NULL;
}

/* One finding, likewise. The folder's node names a cause only after it has had time to copy. So
 * this covers the time after a boot, a restore or a shutdown of the other node. */
bool check_late_copy(const struct status *status, size_t i, struct finding *out)
{
    const char *off = find_left_node(status);

    (void)i;
    for (const struct status_data *d = status->data; d < status->data + status->data_count; d++) {
        const char *instance = d->claim->instance;

        if (!d->current.is_late || d->problem != STATUS_DATA_OK ||
            has_copy_trouble(status, instance))
            continue;
        out->health = STATUS_OK;
        if (d->current.node_name != NULL)
            return describe_finding(out, "", "the current copy of %s has not caught up yet",
                                    instance);
        if (off == NULL)
            return describe_finding(out, "", "%s has no current copy yet", instance);
        advice_set(&out->next, "Start %s again.", off);
        return describe_finding(out, "", "%s has no current copy, and %s has shut down", instance,
                                off);
    }
    return false;
}

bool check_backup_age(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    if (a->backup_overdue == 0 || a->schedule == NULL)
        return false;
    out->health = STATUS_OK;
    out->since = a->backup_overdue;
    return describe_finding(out, a->name, "%s has not succeeded on schedule", a->name);
}

bool check_backup_overdue(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];
    long long minutes = (status->now - a->backup_newest) / 60;

    if (a->backup_overdue == 0 || a->schedule != NULL)
        return false;
    out->health = STATUS_OK;
    out->since = a->backup_overdue;
    snprintf(out->summary, sizeof out->summary, "The backup of %s is overdue", a->name);
    advice_set(&out->next, "To see why, run: {}");
    advice_add_command(&out->next, "agentctl data backup %s", a->name);
    if (a->backup_newest == 0)
        return describe_finding(out, a->name, "the backup of %s is overdue: none was found",
                                a->name);
    return describe_finding(out, a->name, "the backup of %s is overdue: the newest is %lld %s old",
                            a->name, minutes < 120 ? minutes : minutes / 60,
                            minutes < 120 ? "minutes" : "hours");
}
