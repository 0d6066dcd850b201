/* Workloads with their instances, documents that wait for k3s, events. */
#include "agent/daemon/web/page_parts.h"
#include "agent/daemon/web/status_json.h"
#include "agent/daemon/web/workload_state.h"
#include "agent/desired/results.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/health/outage.h"
#include "agent/core/health/summary.h"
#include "proto/base/earlier.h"
#include "proto/base/encoding.h"

struct page_look page_look_instance(const struct status_instance *i)
{
    static const struct page_look looks[] = {
        [VALUE_WAITING] = {"idle", "busy", "waiting"},
        [VALUE_STARTING] = {"busy", "busy", "starting"},
        [VALUE_RUNNING] = {"busy", "busy", "running"},
        [VALUE_READY] = {"ok", "ok", "ready"},
        [VALUE_STOPPING] = {"idle", "idle", "stopping"},
        [VALUE_BACKOFF] = {"warn", "warn", "backing off"},
        [VALUE_FAILED] = {"bad", "bad", "failed"},
        [VALUE_COMPLETED] = {"ok", "ok", "completed"},
    };
    if (!i->node_alive && i->value.state != VALUE_COMPLETED)
        return (struct page_look){"bad", "bad", "lost with its node"};
    if (i->value.state < VALUE_WAITING || i->value.state > VALUE_COMPLETED)
        return (struct page_look){"idle", "idle", "unknown"};
    return looks[i->value.state];
}

/* Whether a browser in the network can use the ports of @instance. Behind a Route, a program
 * may expect its host name, so that is the link. */
static bool is_reachable(const struct status *status, const struct status_app *app,
                         const struct status_instance *instance)
{
    const struct desired *desired = status->desired;
    const struct desired_workload *w =
        desired != NULL ? desired_workload(desired, app->name) : NULL;
    bool is_closed = w != NULL && (w->image != NULL || w->listen == DESIRED_LISTEN_LOCAL ||
                                   desired_is_restricted(desired, w));

    for (size_t i = 0; desired != NULL && i < desired->route_count; i++)
        if (strcmp(desired->routes[i].workload, app->name) == 0)
            return false;
    return instance->node_alive && instance->value.state == VALUE_READY && !is_closed;
}

/* An address to look at, where the name of the port says that it speaks HTTP. */
static void put_port(struct html *html, const struct status_node *node,
                     const struct value_port *port)
{
    bool link = node != NULL && node->addr.family != 0 && strncmp(port->name, "http", 4) == 0;

    if (link) {
        html_put(html, "<a rel=\"noreferrer\" href=\"%s://",
                 strcmp(port->name, "https") == 0 ? "https" : "http");
        html_raw(html, node->addr.family == 6 ? "[" : "");
        html_ip(html, &node->addr);
        html_put(html, "%s:%u/\">", node->addr.family == 6 ? "]" : "", (unsigned)port->port);
    }
    html_raw(html, link ? "" : "<span>");
    html_put(html, "<span class=\"quiet\">%s</span> <span class=\"mono\">%u</span>", port->name,
             (unsigned)port->port);
    html_raw(html, link ? "</a> " : "</span> ");
}

/* Adds the member @name of the instance's processes, of which an update has two. -1: not known. */
static json_int_t sum_usage(const struct page *page, const struct status_instance *i,
                            const char *name)
{
    const json_t *processes = i->node_alive ? json_object_get(page->usage, i->node_name) : NULL;
    char second[INSTANCE_MAX + 1];
    const json_t *a, *b;

    snprintf(second, sizeof second, "%s_", i->name);
    a = json_object_get(json_object_get(processes, i->name), name);
    b = json_object_get(json_object_get(processes, second), name);
    return json_is_integer(a) || json_is_integer(b) ? json_integer_value(a) + json_integer_value(b)
                                                    : -1;
}

/* That a figure is known is news; its changes are not. */
static void put_usage(struct html *html, const struct page *page, const struct status_instance *i)
{
    json_int_t cpu = sum_usage(page, i, "cpuPermille"), memory = sum_usage(page, i, "memoryBytes");
    json_int_t limit = sum_usage(page, i, "memoryLimitBytes");
    char size[SIZE_TEXT];

    html_raw(html, "<td role=\"cell\" data-label=\"CPU\" class=\"number\" data-calm>");
    if (cpu >= 0) {
        html->calm = true;
        html_put(html, "%u.%u", (unsigned)(cpu / 10), (unsigned)(cpu % 10));
        html->calm = false;
        html_raw(html, " %");
    } else if (sum_usage(page, i, "cpuMicros") >= 0) { /* a share needs a second sample */
        html_raw(html, "<span class=\"quiet\">measuring</span>");
    }
    html_raw(html, "</td><td role=\"cell\" data-label=\"Memory\" class=\"number\" data-calm>");
    if (memory >= 0) {
        html_raw(html, "<span>");
        html->calm = true;
        html_put(html, "%s", size_format((uint64_t)memory, size));
        html->calm = false;
        if (limit > 0)
            html_put(html, " <span class=\"quiet limit\">of %s</span>",
                     size_format((uint64_t)limit, size));
        html_raw(html, "</span>");
    }
    html_raw(html, "</td>");
}

/* An instance is lost since its node was last heard, whatever state it had before. */
static void put_since(struct html *html, const struct status *status,
                      const struct status_instance *i)
{
    const struct status_node *node = page_find_node(status, i->node);

    if (i->node_alive || i->value.state == VALUE_COMPLETED) {
        html_time(html, status->now, i->value.since, "");
    } else if (node != NULL && node->heard_ms > 0) {
        html->calm = true; /* rounding moves it by a second */
        html_time(html, status->now, status->now - node->heard_ms / 1000, "");
        html->calm = false;
    }
}

static void put_instance(struct html *html, const struct page *page, const struct status_app *app,
                         const struct status_instance *i)
{
    const struct status *status = page->status;
    struct page_look look = page_look_instance(i);
    const struct status_node *node =
        is_reachable(status, app, i) ? page_find_node(status, i->node) : NULL;

    html_put(html, "<tr role=\"row\" data-key=\"on-%s-%s\" class=\"%s\">", i->name, i->node_name,
             i->node_alive ? "" : "dim");
    html_put(html,
             "<th role=\"rowheader\" scope=\"row\">%s</th>"
             "<td role=\"cell\" data-label=\"Node\">%s</td>"
             "<td role=\"cell\" data-label=\"State\">",
             i->name, i->node_name);
    html_badge(html, look.tone, look.symbol, look.word);
    html_raw(html, " ");
    put_since(html, status, i);
    if (strncmp(i->value.reason, "https://", 8) == 0)
        html_put(html, "<p><a href=\"%s\">%s</a></p>", i->value.reason, i->value.reason);
    else if (i->value.reason[0] != '\0')
        html_put(html, "<p class=\"reason\">%s</p>", i->value.reason);
    html_raw(html, "</td>");
    put_usage(html, page, i);
    html_put(html, "<td role=\"cell\" data-label=\"Restarts\" class=\"number\">%u",
             (unsigned)i->value.restarts);
    if (i->value.exit_code > 0)
        html_put(html, " <span class=\"quiet\">exit %d</span>", (int)i->value.exit_code);
    html_raw(html, "</td><td role=\"cell\" data-label=\"Ports\">");
    for (uint8_t p = 0; p < i->value.port_count; p++)
        put_port(html, node, &i->value.ports[p]);
    if (i->value.port_count == 0)
        html_raw(html, "<span class=\"quiet\">none</span>");
    html_raw(html, "</td></tr>\n");
}

static void put_readiness(struct html *html, const struct status *status,
                          const struct status_app *a)
{
    const char *tone = outage_is_down(status, a) ? "bad" : a->ready < a->desired ? "warn" : "ok";

    if (a->schedule != NULL) {
        html_put(html, "<p class=\"ready busy\"><code title=\"schedule\">%s</code> next run ",
                 a->schedule);
        html_time(html, status->now, a->next_run, "never");
        html_raw(html, "</p>");
        return;
    }
    html_put(html,
             "<p class=\"ready %s\"><svg class=\"i\" aria-hidden=\"true\"><use "
             "href=\"#i-%s\"/></svg><b>%u of %u</b> ready</p>",
             tone, tone, workload_state_count_ready(a), (unsigned)a->desired);
    if (a->ready > a->desired)
        html_put(html, "<p class=\"quiet\">and %u more, which will stop</p>",
                 (unsigned)(a->ready - a->desired));
}

/* That commits do not reach it shall not be forgotten. */
static void put_suspended(struct html *html, const struct status *status,
                          const struct value_suspend *s)
{
    if (s == NULL)
        return;
    html_raw(html, "<p class=\"reason\">");
    html_badge(html, "warn", "warn", "suspended");
    html_raw(html, " ");
    html_time(html, status->now, s->stamp / 1000, "");
    html_put(html, " by %s", s->by);
    if (s->until != 0) {
        html_raw(html, ", ends ");
        html_time(html, status->now, s->until, "");
    }
    html_put(html, ": %s</p>", s->reason);
}

/* The words of agentctl apps. */
static void put_unplaced(struct html *html, const struct status_app *a)
{
    if (a->pending == NULL && (a->count > 0 || a->schedule != NULL))
        return;
    html_raw(html, "<p class=\"reason\">");
    html_badge(html, "warn", "warn", "not placed");
    html_put(html, " %s</p>", a->pending != NULL ? a->pending : "");
}

/* What runs in k3s, and each of its pods. */
static void put_object(struct html *html, const struct page *page, const struct status_app *a)
{
    const json_t *pod;
    size_t i;

    if (a->pending != NULL)
        html_put(html, "<p class=\"reason\">%s</p>", a->pending);
    html_put(html, "<p class=\"empty\">%s in k3s",
             status_instance_state_name(a->object->value.state));
    if (a->object->space[0] != '\0')
        html_put(html, ", namespace <code>%s</code>", a->object->space);
    html_raw(html, ", ");
    html_time(html, page->status->now, a->object->value.since, "");
    html_raw(html, "</p><ul class=\"plain\">\n");
    json_array_foreach(page->pods, i, pod)
    {
        long long restarts = json_integer_value(json_object_get(pod, "restarts"));
        if (!status_json_owns(a->kind, a->object->space, a->name, pod))
            continue;
        html_put(html, "<li data-key=\"pod-%s\"><b>%s</b> on %s: %s", page_json_text(pod, "name"),
                 page_json_text(pod, "name"), page_json_text(pod, "node"),
                 page_json_text(pod, "state"));
        if (restarts > 0)
            html_put(html, ", restarts: %u", (unsigned)restarts);
        html_put(html, " <span class=\"quiet\">%s</span></li>\n", page_json_text(pod, "reason"));
    }
    html_raw(html, "</ul></div></article>\n");
}

static void put_image(struct html *html, const struct status *status, const struct status_app *a)
{
    bool is_workload = status->desired != NULL && a->object == NULL;
    const struct desired_workload *w =
        is_workload ? desired_workload(status->desired, a->name) : NULL;

    if (w == NULL || w->image == NULL || w->image->name == NULL)
        return;
    html_put(html, "<p class=\"quiet source\">Runs %s", w->image->name);
    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++)
        if (port->published != 0)
            html_put(html, " · %s port %u is published as %u", port->udp ? "UDP" : "TCP",
                     (unsigned)port->inside, (unsigned)port->published);
    html_raw(html, "</p>");
}

void page_workload(struct html *html, const struct page *page, const struct status_app *a)
{
    static const struct html_column columns[] = {
        {"Instance", ""},        {"Node", ""},
        {"State", ""},           {"CPU", HTML_NUMBER " title=\"of one core\""},
        {"Memory", HTML_NUMBER}, {"Restarts", HTML_NUMBER},
        {"Ports", ""},           {0}};
    const struct status *status = page->status;
    char key[3 * RECORD_KEY_MAX + 4]; /* objects of k3s may share their name */

    snprintf(key, sizeof key, "app-%s%s%s", a->name, a->object != NULL ? a->kind : "",
             a->object != NULL ? a->object->space : "");
    html_put(html,
             "<article class=\"app\" data-key=\"%s\" aria-labelledby=\"%s\">"
             "<header><h3 id=\"%s\">%s</h3>",
             key, key, key, a->name);
    put_readiness(html, status, a);
    html_put(html, "<p class=\"quiet source\">%s · app ", a->kind);
    page_app_link(html, status, a->app);
    html_put(html, "<code>%s</code></p>", a->file);
    put_image(html, status, a);
    if (page->logs && page->app == NULL)
        html_put(html, "<p><a href=\"/log?name=%s\">Last lines of its log</a></p>", a->name);
    page_trend(html, page, HISTORY_RESTARTS, a->name);
    html_raw(html, "</header><div>"); /* the grid has two cells, whatever follows */
    put_suspended(html, status, a->suspended);
    if (a->object != NULL) {
        put_object(html, page, a);
        return;
    }
    put_unplaced(html, a);
    if (a->count == 0) {
        html_raw(html, a->schedule != NULL
                           ? "<p class=\"empty\">It has not run yet.</p></div></article>\n"
                           : "</div></article>\n");
        return;
    }
    html_table(html, key, columns);
    for (size_t i = 0; i < a->count; i++)
        put_instance(html, page, a, &status->instances[a->first + i]);
    html_raw(html, "</tbody></table></div></article>\n");
}

/* One line each: a repository often keeps more than it runs. */
static void put_switched_off(struct html *html, const struct status *status)
{
    bool any = false;

    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *a = &status->apps[i];
        if (!a->off)
            continue;
        if (!any)
            html_raw(html, "<div class=\"off\"><h3>Off <span class=\"quiet\">replicas: 0 or "
                           "suspend: true</span></h3>"
                           "<ul class=\"plain\">\n");
        any = true;
        html_put(html, "<li data-key=\"app-%s\"><b>%s</b> <code>%s</code> · app ", a->name, a->name,
                 a->file);
        page_app_link(html, status, a->app);
        html_raw(html, "</li>\n");
    }
    html_raw(html, any ? "</ul></div>" : "");
}

void page_workloads(struct html *html, const struct page *page)
{
    const struct status *status = page->status;

    html_card(html, "workloads", "Workloads");
    html_raw(html, "<div class=\"apps\">\n");
    if (status->app_count == 0)
        html_raw(html, "<p class=\"empty\">Nothing to run yet. A workload is a file below "
                       "<code>apps/</code> in the repository.</p>");
    for (size_t i = 0; i < status->app_count; i++)
        if (!status->apps[i].off)
            page_workload(html, page, &status->apps[i]);
    html_raw(html, "</div>");
    put_switched_off(html, status);
    html_raw(html, "</section>\n");
}

/* The index of the first trouble that says the same as trouble @i and is not in the @summary; or
 * SIZE_MAX. */
static size_t find_first_alike(const struct status *status, const struct summary *summary, size_t i)
{
    for (size_t first = 0; first <= i; first++)
        if (!summary_covers(summary, &status->troubles[first]) &&
            strcmp(status->troubles[first].value.what, status->troubles[i].value.what) == 0)
            return first;
    return SIZE_MAX;
}

/* Nodes that have the same trouble share one entry. */
static void put_troubles(struct html *html, const struct status *status,
                         const struct summary *summary)
{
    if (status->trouble_count == summary->covered_count)
        return;
    html_card(html, "troubles", "Troubles");
    html_raw(html, "<ul class=\"plain\">\n");
    for (size_t i = 0; i < status->trouble_count; i++) {
        const struct status_trouble *t = &status->troubles[i];
        if (find_first_alike(status, summary, i) != i)
            continue;
        html_put(html, "<li data-key=\"trouble-%s-%s\">", t->subject, t->node_name);
        html_badge(html, "warn", "warn", "trouble");
        for (size_t k = i; k < status->trouble_count; k++) {
            const struct status_trouble *alike = &status->troubles[k];
            if (strcmp(alike->value.what, t->value.what) != 0)
                continue;
            html_put(html, "%s <b>%s</b> ", k > i ? "," : "", alike->node_name);
            html_time(html, status->now, alike->value.since, "");
        }
        html_put(html, "<p class=\"reason\">%s</p></li>\n", t->value.what);
    }
    html_raw(html, "</ul></section>\n");
}

/* The first of them, @number 0, opens their section. The next step follows, and end_alert. */
static void begin_alert(struct html *html, const struct page *page, size_t number,
                        const char *severity, const char *summary, int64_t since)
{
    const char *tone = strcmp(severity, "critical") == 0 ? "bad" : "warn";
    bool info = strcmp(severity, "info") == 0;

    if (number == 0)
        html_raw(html, "<section class=\"card\" aria-labelledby=\"alerts\"><h2 id=\"alerts\">"
                       "Alerts</h2><ul class=\"plain\">\n");
    html_put(html, "<li data-key=\"alert-%zu\">", number);
    html_badge(html, info ? "idle" : tone, info ? "info" : tone, severity);
    html_put(html, " <b>%s</b> ", summary);
    html_time(html, page->status->now, since, "");
    html_raw(html, "<p class=\"reason\">");
}

static void end_alert(struct html *html)
{
    html_raw(html, "</p></li>\n");
}

static bool agents_tell(const struct alerts *alerts, const char *summary)
{
    for (size_t i = 0; alerts != NULL && i < alerts->count; i++)
        if (alerts->list[i].fires && strcmp(alerts->list[i].summary, summary) == 0)
            return true;
    return false;
}

void page_alerts(struct html *html, const struct page *page)
{
    size_t own = 0, all;
    struct advice next;

    for (size_t i = 0; page->alerts != NULL && i < page->alerts->count; i++) {
        const struct alert *a = &page->alerts->list[i];
        if (!a->fires || !alerts_is_active(page->alerts, a))
            continue;
        begin_alert(html, page, own++, a->condition->critical ? "critical" : "warning", a->summary,
                    a->since);
        next_step_make(a->condition, &a->names, &next);
        page_advice(html, page->status, &next);
        end_alert(html);
    }
    all = own;
    for (size_t i = 0; i < json_array_size(page->firing); i++) {
        const json_t *a = json_array_get(page->firing, i);
        const char *summary = page_json_text(a, "summary");

        if (agents_tell(page->alerts, summary))
            continue;
        begin_alert(html, page, all++, page_json_text(a, "severity"), summary,
                    json_integer_value(json_object_get(a, "since")));
        if (earlier_read_advice(page_json_text(a, "next"), &next))
            page_advice(html, page->status, &next);
        else
            html_put(html, "%s", page_json_text(a, "next"));
        end_alert(html);
    }
    if (all > 0)
        html_raw(html, "</ul></section>\n");
    if (own == 0)
        put_troubles(html, page->status, page->summary);
}

void page_drift(struct html *html, const struct status *status)
{
    if (status->drift_count == 0)
        return;
    html_card(html, "drift", "Drift");
    html_raw(html, "<p class=\"quiet\">Manual changes that were kept: "
                   "<code>drift: warn</code></p><ul class=\"plain\">\n");
    for (size_t i = 0; i < status->drift_count; i++) {
        const struct status_drift *d = &status->drifts[i];
        html_put(html, "<li data-key=\"drift-%s-%s\">", d->subject, d->node_name);
        html_badge(html, "warn", "warn", "drift");
        html_put(html, " <b>%s</b> on %s %s ", d->subject, d->node_name, d->value.what);
        html_time(html, status->now, d->value.since, "");
        html_raw(html, "</li>\n");
    }
    html_raw(html, "</ul></section>\n");
}

void page_waiting(struct html *html, const struct status *status)
{
    if (status->foreign_count == 0)
        return;
    html_card(html, "waiting", "Waiting");
    html_raw(html, "<ul class=\"plain waiting\">\n");
    for (size_t i = 0; i < status->foreign_count; i++) {
        const struct desired_foreign *f = &status->foreign[i];
        html_put(html, "<li><b>%s %s</b> <code>%s:%d</code> ", f->kind, f->name, f->file, f->line);
        html_badge(html, "idle", "busy", "waiting for k3s");
        html_raw(html, "</li>\n");
    }
    html_raw(html, "</ul></section>\n");
}

/* ---- events ---- */

static struct page_look look_severity(const char *severity)
{
    if (strcmp(severity, "error") == 0)
        return (struct page_look){"bad", "bad", "error"};
    if (strcmp(severity, "warning") == 0)
        return (struct page_look){"warn", "warn", "warning"};
    return (struct page_look){"idle", "info", "info"};
}

void page_events(struct html *html, const struct page *page, size_t most)
{
    const struct page_event *events = page->events;
    size_t count = page->event_count < most ? page->event_count : most;
    int64_t now = page->status != NULL ? page->status->now : 0;

    html_card(html, "events", "Events");
    if (count == 0) {
        html_raw(html, "<p class=\"empty\">No events since this agent started.</p></section>\n");
        return;
    }
    html_raw(html, "<ol class=\"plain events\">\n");
    for (size_t i = 0; i < count; i++) {
        const struct page_event *e = &events[i];
        struct page_look look = look_severity(e->severity);
        char moment[24];
        snprintf(moment, sizeof moment, "%" PRId64, e->time_ms);
        html_put(html, "<li class=\"%s\" data-key=\"%s %s %s\">", look.tone, moment, e->subject,
                 e->text);
        html_badge(html, look.tone, look.symbol, look.word);
        html_raw(html, " <span class=\"when\">");
        html_time(html, now, e->time_ms / 1000, "");
        html_put(html, "</span> <b>%s</b> <span class=\"what\">%s", e->subject, e->text);
        if (e->node != NULL)
            html_put(html, " <span class=\"quiet\">on %s</span>", e->node);
        html_raw(html, "</span></li>\n");
    }
    html_raw(html, "</ol></section>\n");
}
