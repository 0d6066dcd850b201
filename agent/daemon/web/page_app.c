/* The view of one app: its state, its scheduled jobs and its log, and the order of its parts. */
#include <string.h>

#include "agent/daemon/web/page_parts.h"
#include "agent/daemon/web/status_json.h"
#include "agent/desired/policy/policy.h"

#define RUNS_SHOWN 3

bool page_has_app(const struct status *status, const char *app)
{
    for (size_t i = 0; i < status->app_count; i++)
        if (strcmp(status->apps[i].app, app) == 0)
            return name_valid(app);
    /* An app whose first push has failed has no workload. */
    for (size_t i = 0; i < status->revision_count; i++)
        if (status->revisions[i].is_app && strcmp(status->revisions[i].app, app) == 0)
            return name_valid(app);
    return false;
}

const struct status_app *page_next_workload(const struct page *page,
                                            const struct status_app *previous)
{
    const struct status *status = page->status;

    for (size_t i = previous != NULL ? (size_t)(previous - status->apps) + 1 : 0;
         i < status->app_count; i++)
        if (strcmp(status->apps[i].app, page->app->name) == 0)
            return &status->apps[i];
    return NULL;
}

/* Any workload of @app, or NULL. */
static const struct desired_workload *find_workload(const struct status *status, const char *app)
{
    for (size_t i = 0; status->desired != NULL && i < status->desired->workload_count; i++)
        if (text_equals(status->desired->workloads[i].app, app))
            return &status->desired->workloads[i];
    return NULL;
}

bool page_app_has_settings(const struct status *status, const char *app)
{
    const struct desired_workload *w = find_workload(status, app);

    return w != NULL && (w->links->is_pushed || w->links->is_stopped || w->image != NULL);
}

void page_app_start(struct html *html, const struct page *page, const char *app)
{
    const struct desired_workload *w = find_workload(page->status, app);

    if (w != NULL && w->links->is_stopped)
        page_command(html, page, "Start it", "start %s", app);
    else if (page_app_has_settings(page->status, app))
        page_command(html, page, "It has no replicas. See its settings", "settings %s", app);
}

/* ---- the state ---- */

static bool has_failed_push(const struct status *status, const char *app)
{
    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *r = &status->revisions[i];

        if (strcmp(r->app, app) == 0)
            return r->count > 0 && r->candidates[0].has_failed;
    }
    return false;
}

static void put_state(struct html *html, const struct page *page)
{
    const char *app = page->app->name;
    size_t running = 0, off = 0;

    html_put(
        html,
        "<section class=\"card\" aria-labelledby=\"app\"><h2 id=\"app\" class=\"name\">%s</h2>",
        app);
    html_raw(html,
             "<nav class=\"facts\" aria-label=\"Parts\"><a href=\"#failure\">If a Pi fails</a>"
             "<a href=\"#jobs\">Jobs</a><a href=\"#releases\">Releases</a>"
             "<a href=\"#points\">Restore points</a><a href=\"#log\">Log</a></nav>");
    page_app_glance(html, page, app);
    html_raw(html, "<div class=\"apps\">");
    for (const struct status_app *w = NULL; (w = page_next_workload(page, w)) != NULL;) {
        off += w->off;
        running += !w->off;
        if (!w->off && w->schedule == NULL)
            page_workload(html, page, w);
    }
    html_raw(html, "</div>");
    if (running == 0)
        html_put(html, "<p class=\"empty\">%s</p>",
                 off > 0 ? "It is stopped." : "No release of it runs.");
    if (running + off == 0 && has_failed_push(page->status, app))
        page_command(html, page, "Push a fix, or give it up", "destroy %s", app);
    else if (running + off == 0)
        html_raw(html, "<p class=\"reason\">If you have removed it, any files that it has left are "
                       "under <a href=\"/data#unused\">Data</a>.</p>");
    /* A device has these buttons in the next card. */
    if (running == 0 && page->reader == NULL)
        page_app_start(html, page, app);
    if (running > 0 && page_app_has_settings(page->status, app) && page->reader == NULL) {
        page_command(html, page, "Restart it", "restart %s", app);
        page_command(html, page, "Show its settings", "settings %s", app);
    }
    html_raw(html, "</section>\n");
}

/* ---- scheduled jobs ---- */

static void put_run(struct html *html, const struct status *status, const struct status_run *run)
{
    bool has_ended = !run->unknown && run->value.state == VALUE_RUN_ENDED;
    bool has_failed = has_ended && run->value.exit_code != 0;
    const char *tone = has_failed ? "bad" : has_ended ? "ok" : run->unknown ? "warn" : "busy";

    html_raw(html, "<p class=\"run\">");
    html_badge(html, tone, tone, status_json_run_state(run));
    html_raw(html, " ");
    html_time(html, status->now, run->value.started != 0 ? run->value.started : run->value.tick,
              "");
    html_put(html, " on %s", run->node_name);
    if (has_failed)
        html_put(html, ", with exit code %d", (int)run->value.exit_code);
    html_raw(html, "</p>");
}

static void put_job(struct html *html, const struct page *page, const struct status_app *job)
{
    const struct status *status = page->status;
    const struct desired_workload *w = desired_workload(status->desired, job->name);

    html_put(html,
             "<li data-key=\"job-%s\"><p><b>%s</b> <code>%s</code> <span class=\"quiet\">%s, ",
             job->name, job->name, job->schedule,
             w != NULL && w->schedule.time_zone != NULL ? w->schedule.time_zone : "UTC");
    html_raw(html, job->next_run != 0 ? "next run " : "");
    html_time(html, status->now, job->next_run, "not scheduled");
    html_raw(html, "</span></p>");
    if (job->pending != NULL && !job->off)
        page_command(html, page, "It cannot run now. See why", "cron %s", job->name);
    for (size_t i = 0; i < job->run_count && i < RUNS_SHOWN; i++)
        put_run(html, status, &job->runs[i]);
    if (job->run_count == 0)
        html_raw(html, "<p class=\"empty\">No run is recorded.</p>");
    if (!job->off && job->pending == NULL)
        page_command(html, page, "Run it now", "cron run %s --wait", job->name);
    html_raw(html, "</li>\n");
}

static void put_jobs(struct html *html, const struct page *page)
{
    size_t count = 0;

    html_card(html, "jobs", "Scheduled jobs");
    html_raw(html, "<ul class=\"plain entries\">\n");
    for (const struct status_app *w = NULL; (w = page_next_workload(page, w)) != NULL;) {
        if (w->schedule == NULL)
            continue;
        put_job(html, page, w);
        count++;
    }
    html_raw(html, count > 0 ? "</ul>" : "</ul><p class=\"empty\">It has none.</p>");
    if (count == 0 && page_app_has_settings(page->status, page->app->name))
        page_command(html, page, "Add one, with your own command",
                     "settings %s set jobs.nightly.schedule=@daily jobs.nightly.command=date",
                     page->app->name);
    html_raw(html, "</section>\n");
}

/* ---- the log ---- */

static void put_log(struct html *html, const struct page *page)
{
    const struct status_app *first = page_next_workload(page, NULL);
    const char *name = first != NULL ? first->name : page->app->name;

    if (page->logs) {
        page_log_of_app(html, page, name);
    } else {
        html_card(html, "log", "Log");
        html_put(html, "<p class=\"empty\">%s</p>",
                 page->reader != NULL
                     ? "The key that has signed this device in may not read this log."
                     : "Everybody in your network can open this page, so it hides what your "
                       "programs print.");
        page_command(html, page, "Print a link that signs you in", "page %s", page->app->name);
    }
    page_command(html, page, "Follow it in a terminal", "logs %s -f", name);
    html_raw(html, "</section>\n");
}

void page_app(struct html *html, const struct page *page)
{
    put_state(html, page);
    page_app_actions(html, page);
    html_raw(html, "<div class=\"halves\">");
    page_app_failure(html, page);
    put_jobs(html, page);
    page_app_releases(html, page);
    page_app_points(html, page);
    html_raw(html, "</div>");
    put_log(html, page);
}
