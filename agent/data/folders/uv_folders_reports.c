#include "agent/data/folders/uv_folders_reports.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/node_troubles.h"
#include "agent/supervisor/query_limits/server_files.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "proto/base/trouble_subjects.h"
#include "proto/record/value_finding.h"

#define SUBJECT "unloaded"

static void read_file(struct app_reports *reports, const char *state_dir, const char *instance,
                      const char *name, bool removes)
{
    char path[PATH_MAX];
    struct text lines;

    if (os_data_path(path, NULL, state_dir, "instances/%s/%s", instance, name) != ERR_NONE ||
        os_file_read(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, SERVER_FILE_MAX, &lines, NULL) !=
            ERR_NONE)
        return;
    /* What cannot be removed would be reported at each reading. */
    if (!removes || unlink(path) == 0)
        app_reports_parse(reports, instance, lines.data);
    text_free(&lines);
}

void app_reports_read(struct app_reports *reports, const char *state_dir, const char *instance)
{
    read_file(reports, state_dir, instance, SERVER_DATABASES, false);
    read_file(reports, state_dir, instance, SERVER_REFUSALS, true);
}

static void report_refusals(struct journal *journal, const struct app_report_list *reports,
                            const char *resource, const char *remedy)
{
    for (const struct app_report *r = reports->list; r < reports->list + reports->count; r++) {
        char subject[sizeof "app/" + NODE_NAME_MAX];

        snprintf(subject, sizeof subject, "app/%.*s", NODE_NAME_MAX, r->app);
        journal_report(journal, EFFECT_WARNING, subject,
                       "a query of %s was refused more %s in %s, whose log shows it. Make the "
                       "query smaller, or %s",
                       r->app, resource, r->server, remedy);
    }
}

static void report_unloaded(struct queue *queue, const struct app_report_list *reports)
{
    const struct app_report *first = &reports->list[0];
    struct problem problem = {0};

    if (reports->count > 0) {
        problem_describe(&problem, "the database of %s%s is closed, because its dump did not load",
                         first->app, reports->count > 1 ? ", among others," : "");
        advice_set(&problem.next,
                   "Restore an earlier one, or repair what {} writes and import it.");
        advice_add_command(&problem.next, "agentctl db export %s", first->app);
    }
    if (reports->count > 0 || node_has_trouble(queue->node, SUBJECT))
        queue_problem(queue, SUBJECT, &problem);
}

static bool has_report(const struct app_report_list *reports, const char *app)
{
    for (size_t i = 0; i < reports->count; i++)
        if (strcmp(reports->list[i].app, app) == 0)
            return true;
    return false;
}

static void end_read_only(struct queue *queue, const struct app_report_list *reports)
{
    struct records_walk walk = node_walk_troubles(queue->node, VALUE_TROUBLE_KEY TROUBLE_READ_ONLY);
    char subject[RECORD_KEY_MAX] = "";

    /* The records must not change during a walk, so one report ends at each reading. */
    while (subject[0] == '\0' && records_next(&walk))
        if (!has_report(reports, walk.record.key + walk.prefix_len))
            snprintf(subject, sizeof subject, "%s", walk.record.key + strlen(VALUE_TROUBLE_KEY));
    if (subject[0] != '\0')
        queue_trouble(queue, subject, "");
}

static void report_read_only(struct queue *queue, const struct app_report_list *reports)
{
    end_read_only(queue, reports);
    for (const struct app_report *r = reports->list; r < reports->list + reports->count; r++) {
        char subject[RECORD_KEY_MAX];
        struct problem problem = {0};

        snprintf(subject, sizeof subject, TROUBLE_READ_ONLY "%.*s", NODE_NAME_MAX, r->app);
        problem_describe(&problem, "the database of %s is read-only", r->app);
        queue_problem(queue, subject, &problem);
    }
}

void app_reports_publish(const struct app_reports *reports, struct queue *queue,
                         struct journal *journal)
{
    report_refusals(journal, &reports->kinds[APP_REPORT_MEMORY], "memory",
                    "raise the server's resources.limits.memory");
    report_refusals(journal, &reports->kinds[APP_REPORT_DISK], "space for temporary files",
                    "make room on the card");
    report_unloaded(queue, &reports->kinds[APP_REPORT_UNLOADED]);
    report_read_only(queue, &reports->kinds[APP_REPORT_READ_ONLY]);
}
