/* The overview page: apps, addresses and nodes on one tablet screen, each linked to its details. */
#include "agent/daemon/web/page_parts.h"

#include <string.h>

#include "agent/core/health/outage.h"
#include "agent/daemon/web/workload_state.h"

#define NODES_SHOWN 8
#define APPS_SHOWN 18
#define EVENTS_SHOWN 3

/* ---- apps: one tile for all workloads of an app ---- */

struct tile {
    const char *app;
    unsigned ready, desired;
    size_t workloads; /* that are not switched off */
    const struct status_app *cron;
    const struct status_app *backed_up; /* the workload with the oldest last backup, or NULL */
    bool suspended;
    const char *outage;   /* of its first workload that has one, even for a deployment; or NULL */
    const char *database; /* a linked server, or NULL */
    enum workload_state state;
};

/* Returns the app that follows @previous by name; NULL stands before the first and after the last.
 */
static const char *find_next_app(const struct status *status, const char *previous)
{
    const char *next = NULL;

    for (size_t i = 0; i < status->app_count; i++) {
        const char *app = status->apps[i].app;
        if ((previous == NULL || strcmp(app, previous) > 0) &&
            (next == NULL || strcmp(app, next) < 0))
            next = app;
    }
    return next;
}

static struct tile make_tile(const struct status *status, const char *app)
{
    struct tile tile = {.app = app, .state = WORKLOAD_HEALTHY};

    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *a = &status->apps[i];
        enum workload_state state;

        if (a->off || strcmp(a->app, tile.app) != 0)
            continue;
        tile.workloads++;
        tile.ready += workload_state_count_ready(a);
        tile.desired += a->desired;
        tile.suspended = tile.suspended || a->suspended != NULL;
        if (tile.outage == NULL)
            tile.outage = workload_state_describe_outage(status, a);
        if (a->schedule != NULL)
            tile.cron = a;
        if (tile.database == NULL)
            tile.database = a->database;
        if (a->has_backups &&
            (tile.backed_up == NULL || a->last_backup < tile.backed_up->last_backup))
            tile.backed_up = a;
        state = workload_state_find(status, a);
        if (state < tile.state)
            tile.state = state;
    }
    return tile;
}

static void put_link(struct html *html, const char *url, const char *name)
{
    html_put(html, "<a class=\"open\" rel=\"noreferrer\" href=\"%s\">%s</a>", url, name);
}

/* Writes one link per workload: its first route that a browser can open. Routes with host names
 * come first, and show their URL. The view of an app has room for all of those. */
void page_app_links(struct html *html, const struct page *page, const char *app)
{
    const json_t *routes = json_object_get(page->routes, "items");

    for (size_t i = 0; i < page->status->app_count; i++) {
        const struct status_app *a = &page->status->apps[i];
        char url[PAGE_URL_MAX];
        const json_t *route;
        bool has_link = false;
        size_t k;
        if (strcmp(a->app, app) != 0 || a->off)
            continue;
        for (k = a->first; a->ready > 0 && k < a->first + a->count; k++) {
            const struct status_instance *instance = &page->status->instances[k];
            if (instance->node_alive && strncmp(instance->value.reason, "https://", 8) == 0)
                put_link(html, instance->value.reason, "From the internet");
        }
        json_array_foreach(routes, k, route)
        {
            bool has_host;

            if (strcmp(page_json_text(route, "workload"), a->name) != 0 ||
                !page_route_url(page->status, route, url))
                continue;
            has_host = strcmp(url, page_json_text(route, "at")) == 0;
            if (has_link && (page->app == NULL || !has_host))
                break;
            if (outage_is_total(outage_find(page->status, a)))
                html_put(html, "<span class=\"quiet what\">%s</span>", url);
            else
                put_link(html, url, has_host ? url : a->name);
            has_link = true;
        }
    }
}

static void put_release(struct html *html, const struct status *status, const struct tile *tile)
{
    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *r = &status->revisions[i];

        if (strcmp(r->app, tile->app) != 0 || r->revision[0] == '\0')
            continue;
        html_put(html, "<p class=\"quiet\">Release <code>%.10s</code> ", r->revision);
        if (r->count > 0 && r->candidates[0].has_failed) {
            html_put(html, "</p><p class=\"quiet\">Last push <code>%.10s</code> ",
                     r->candidates[0].commit);
            html_badge(html, "warn", "warn", "failed");
        } else if (r->count > 0 && r->candidates[0].is_open) {
            html_badge(html, "busy", "busy", "deploying");
        }
        html_raw(html, "</p>");
    }
}

void page_last_backup(struct html *html, const struct status *status, const struct status_app *app)
{
    /* The backup of a folder that has not changed since has the present time, whatever its age. */
    bool lacks_nothing = app->last_backup != 0 && app->last_backup == status->now;

    html_raw(html, "Last backup: ");
    if (lacks_nothing)
        html_raw(html, "up to date");
    else
        html_time(html, status->now, app->last_backup,
                  app->is_backup_unknown ? "unknown" : "none yet");
}

static void put_backups(struct html *html, const struct status *status, const struct tile *tile)
{
    const struct status_app *oldest = tile->backed_up;

    if (oldest != NULL) {
        html_raw(html, "<p class=\"quiet\">");
        page_last_backup(html, status, oldest);
        html_raw(html, "</p>");
    }
    if (tile->database != NULL)
        html_put(html, "<p class=\"quiet\">Database backup: see %s</p>", tile->database);
}

static const char *const tones[] = {[WORKLOAD_HEALTHY] = "ok",
                                    [WORKLOAD_DEGRADED] = "warn",
                                    [WORKLOAD_DOWN] = "bad",
                                    [WORKLOAD_DEPLOYING] = "busy"};

static void put_facts(struct html *html, const struct page *page, const struct tile *tile)
{
    html_put(html,
             "<p class=\"state\"><svg class=\"i\" aria-hidden=\"true\"><use href=\"#i-%s\"/></svg>",
             tones[tile->state]);
    if (tile->desired > 0) {
        html_put(html, "%u of %u ready%s", tile->ready, tile->desired,
                 tile->outage != NULL ? tile->outage : "");
    } else if (tile->cron != NULL) {
        html_raw(html, "<span>next run ");
        html_time(html, page->status->now, tile->cron->next_run, "never");
        html_raw(html, "</span>");
    }
    html_raw(html, tile->suspended ? ", suspended</p>" : "</p>");
    if (tile->outage == NULL) /* until its next sample, it would still say "100.0 % up" */
        page_availability(html, page, tile->app);
    put_release(html, page->status, tile);
    put_backups(html, page->status, tile);
    html_raw(html, "<p class=\"links\">");
    page_app_links(html, page, tile->app);
    html_raw(html, "</p>");
}

static void put_tile(struct html *html, const struct page *page, const struct tile *tile)
{
    html_put(html, "<li class=\"tile %s\" data-key=\"app-%s\"><h3>", tones[tile->state], tile->app);
    page_app_link(html, page->status, tile->app);
    html_raw(html, "</h3>");
    put_facts(html, page, tile);
    html_raw(html, "</li>\n");
}

void page_app_glance(struct html *html, const struct page *page, const char *app)
{
    const struct tile tile = make_tile(page->status, app);

    if (tile.workloads == 0)
        return;
    html_put(html, "<div class=\"facts %s\">", tones[tile.state]);
    put_facts(html, page, &tile);
    html_raw(html, "</div>");
}

/* A repository often keeps manifests that it does not run, and those get no tile. */
static bool is_stopped(const struct status *status, const char *app)
{
    return make_tile(status, app).workloads == 0 && page_app_has_settings(status, app);
}

static void put_stopped_tile(struct html *html, const struct page *page, const char *app)
{
    html_put(html, "<li class=\"tile idle\" data-key=\"app-%s\"><h3>", app);
    page_app_link(html, page->status, app);
    html_raw(html, "</h3><p class=\"state\"><svg class=\"i\" aria-hidden=\"true\">"
                   "<use href=\"#i-idle\"/></svg>stopped</p>");
    page_app_start(html, page, app);
    html_raw(html, "</li>\n");
}

static void put_apps(struct html *html, const struct page *page)
{
    const struct status *status = page->status;
    size_t shown = 0;

    html_raw(html, "<section aria-labelledby=\"apps\"><h2 id=\"apps\">Apps</h2>");
    if (status->app_count == 0)
        html_raw(html, "<p class=\"empty\">Nothing to run yet. A workload is a file below "
                       "<code>apps/</code> in the repository.</p>");
    else
        html_raw(html, "<ul class=\"plain tiles\">\n");
    for (enum workload_state state = WORKLOAD_DOWN; state <= WORKLOAD_HEALTHY; state++)
        for (const char *app = NULL; (app = find_next_app(status, app)) != NULL;) {
            struct tile tile = make_tile(status, app);
            if (tile.workloads == 0 || tile.state != state)
                continue;
            if (shown++ < APPS_SHOWN)
                put_tile(html, page, &tile);
        }
    for (const char *app = NULL; (app = find_next_app(status, app)) != NULL;)
        if (is_stopped(status, app) && shown++ < APPS_SHOWN)
            put_stopped_tile(html, page, app);
    html_raw(html, status->app_count == 0 ? "" : "</ul>");
    if (shown > APPS_SHOWN)
        html_put(html, "<p><a href=\"/apps\">%zu more</a></p>", shown - APPS_SHOWN);
    html_raw(html, "</section>\n");
}

/* ---- nodes ---- */

static void put_node(struct html *html, const struct page *page, const struct status_node *n)
{
    struct page_look style = page_look_node(n->state);

    for (size_t i = 0; n->state == STATUS_ALIVE && i < page->status->trouble_count; i++) {
        const struct status_trouble *trouble = &page->status->troubles[i];

        if (strcmp(trouble->node_name, n->name) == 0 && strcmp(trouble->subject, "disk") == 0)
            style = (struct page_look){"warn", "warn", "disk problem"};
    }
    html_put(
        html,
        "<li class=\"tile %s\" data-key=\"node-%s\"><h3><a href=\"/nodes#node-%s\">%s</a></h3>"
        "<p class=\"state\"><svg class=\"i\" aria-hidden=\"true\"><use href=\"#i-%s\"/></svg>%s"
        "</p>",
        style.tone, n->name, n->name, n->name, style.symbol, style.word);
    if (n->state == STATUS_ALIVE) {
        page_trend(html, page, HISTORY_CPU, n->name);
        page_trend(html, page, HISTORY_MEMORY, n->name);
        page_trend(html, page, HISTORY_TEMPERATURE, n->name);
    }
    html_raw(html, "</li>\n");
}

static void put_nodes(struct html *html, const struct page *page)
{
    const struct status *status = page->status;
    size_t shown = 0;

    html_raw(html, "<section aria-labelledby=\"nodes\"><h2 id=\"nodes\">Nodes</h2>"
                   "<ul class=\"plain tiles\">\n");
    for (int alive = 0; alive < 2; alive++)
        for (size_t i = 0; i < status->node_count; i++)
            if ((status->nodes[i].state == STATUS_ALIVE) == (alive == 1) &&
                status->nodes[i].state != STATUS_LEFT && shown++ < NODES_SHOWN)
                put_node(html, page, &status->nodes[i]);
    html_raw(html, "</ul>");
    if (shown > NODES_SHOWN)
        html_put(html, "<p><a href=\"/nodes\">%zu more</a></p>", shown - NODES_SHOWN);
    html_raw(html, "</section>\n");
}

/* ---- addresses ---- */

static void put_address(struct html *html, const struct page *page, const struct status_vip *v)
{
    bool held = v->owner.v != 0;
    bool healthy = held && v->unreached[0] == '\0' && !v->foreign;

    html_put(html, "<li class=\"tile %s\" data-key=\"vip-%s\"><h3><a href=\"/addresses#vip-%s\">",
             healthy ? "ok" : "bad", v->name, v->name);
    if (v->address.family != 0)
        html_ip(html, &v->address);
    else
        html_put(html, "%s", v->name);
    html_put(html,
             "</a></h3><p class=\"state\"><svg class=\"i\" aria-hidden=\"true\">"
             "<use href=\"#i-%s\"/></svg>%s%s</p>",
             healthy ? "ok" : "bad", held ? "at " : "held by nobody", held ? v->owner_name : "");
    if (v->since != 0) {
        html_put(html, "<p class=\"quiet\">%s ", held ? "taken" : "lost");
        html_time(html, page->status->now, v->since, "");
        html_raw(html, "</p>");
    }
    html_raw(html, "</li>\n");
}

static void put_addresses(struct html *html, const struct page *page)
{
    const struct status *status = page->status;

    if (status->vip_count == 0)
        return;
    html_raw(html, "<section aria-labelledby=\"vips\"><h2 id=\"vips\">Virtual IPs</h2><ul "
                   "class=\"plain tiles\">\n");
    for (size_t i = 0; i < status->vip_count && i < NODES_SHOWN; i++)
        put_address(html, page, &status->vips[i]);
    html_raw(html, "</ul>");
    if (status->vip_count > NODES_SHOWN)
        html_put(html, "<p><a href=\"/addresses\">%zu more</a></p>",
                 status->vip_count - NODES_SHOWN);
    html_raw(html, "</section>\n");
}

/* ---- the applied commit ---- */

static void put_commit(struct html *html, const struct status *status)
{
    const struct status_node *self = page_find_node(status, status->self);
    size_t agents = 0, applied = 0;

    if (self == NULL || self->commit.commit[0] == '\0')
        return;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];

        if (n->role == VALUE_ROLE_WITNESS || n->state == STATUS_LEFT)
            continue;
        agents++;
        applied += status_is_present(n) && strcmp(n->commit.commit, self->commit.commit) == 0;
    }
    html_put(html,
             "<p class=\"pushed\">Commit <code>%.10s</code> <a "
             "href=\"/deployments\">“<bdi>%s</bdi>”</a> "
             "<span class=\"quiet\">runs on %zu of %zu node%s; applied here ",
             self->commit.commit, self->commit.subject, applied, agents, agents == 1 ? "" : "s");
    html_time(html, status->now, self->commit.applied, "never");
    html_raw(html, "</span> ");
    if (status_find_push(status, PUSH_WAITING) != NULL)
        html_badge(html, "busy", "busy", "a newer commit is on its way");
    else if (status_find_push(status, PUSH_CHECKING) != NULL)
        html_badge(html, "busy", "busy", "checking");
    html_raw(html, "</p>\n");
}

void page_overview(struct html *html, const struct page *page)
{
    page_alerts(html, page);
    put_commit(html, page->status);
    page_precautions(html, page);
    html_raw(html, "<div class=\"glance\">\n");
    put_apps(html, page);
    html_raw(html, "<div class=\"side\">");
    put_addresses(html, page);
    put_nodes(html, page);
    html_raw(html, "</div></div>\n");
    page_events(html, page, EVENTS_SHOWN);
}
