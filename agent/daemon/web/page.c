/* The frame of the status page: head, headline, figures, order of the parts. */
#include "agent/daemon/web/page.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/health/summary.h"
#include "agent/daemon/web/page_parts.h"
#include "proto/base/advice.h"
#include "proto/base/quote.h"

/* Symbols, drawn once and used by reference. Shapes differ, so that colour is never needed. */
static const char sprite[] =
    "<svg hidden><defs>"
    "<symbol id=\"i-ok\" viewBox=\"0 0 16 16\"><path d=\"M3 8.6l3.2 3.2L13 5\"/></symbol>"
    "<symbol id=\"i-warn\" viewBox=\"0 0 16 16\">"
    "<path d=\"M8 1.9L15 14H1zM8 6.2v3.6M8 11.9v.2\"/></symbol>"
    "<symbol id=\"i-bad\" viewBox=\"0 0 16 16\"><path d=\"M4 4l8 8M12 4l-8 8\"/></symbol>"
    "<symbol id=\"i-busy\" viewBox=\"0 0 16 16\">"
    "<path d=\"M8 2a6 6 0 1 1-6 6M8 5v3.3l2.2 1.4\"/></symbol>"
    "<symbol id=\"i-idle\" viewBox=\"0 0 16 16\"><path d=\"M3.5 8h9\"/></symbol>"
    "<symbol id=\"i-info\" viewBox=\"0 0 16 16\">"
    "<path d=\"M8 1.8a6.2 6.2 0 1 0 .1 0M8 7.4v4M8 4.7v.2\"/></symbol>"
    "</defs></svg>";

static const struct page_look looks[] = {[SUMMARY_OK] = {"ok", "ok", "Healthy"},
                                         [SUMMARY_DEPLOYING] = {"busy", "busy", "Deploying"},
                                         [SUMMARY_WARNING] = {"warn", "warn", "Warning"},
                                         [SUMMARY_DEGRADED] = {"warn", "warn", "Degraded"},
                                         [SUMMARY_FAILED] = {"bad", "bad", "Failed"}};

const struct page_asset *page_asset(const char *path)
{
    for (size_t i = 0; i < page_asset_count; i++)
        if (strcmp(page_assets[i].path, path) == 0)
            return &page_assets[i];
    return NULL;
}

const char *const *page_headers(void)
{
    static const char *const headers[] = {
        "Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
        "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
        "Cross-Origin-Opener-Policy",
        "same-origin",
        "Cross-Origin-Resource-Policy",
        "same-origin",
        "Referrer-Policy", /* with no-referrer, a form would be sent with "Origin: null" */
        "same-origin",
        NULL};
    return headers;
}

const struct status_node *page_find_node(const struct status *status, node_id id)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, id))
            return &status->nodes[i];
    return NULL;
}

/* This node, unless it is a witness, which takes no ssh commands. */
static const char *find_login_node(const struct status *status)
{
    const char *name = NULL;

    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (n->state == STATUS_ALIVE && n->role != VALUE_ROLE_WITNESS && (n->self || name == NULL))
            name = n->name;
    return name != NULL ? name : status->self_name;
}

/* The view Data shows what these commands print, and has the buttons for the next step. */
static bool lists_data(const char *line)
{
    return strcmp(line, "data") == 0 || text_starts_with(line, "data list ");
}

/* A view is not run, so the verb before it changes too. */
static void put_data_link(struct html *html)
{
    static const char *const verbs[][2] = {
        {"run: ", "open "}, {"run ", "open "}, {"Run ", "Open "}};

    for (size_t i = 0; html->text.size > 0 && i < sizeof verbs / sizeof verbs[0]; i++) {
        if (!text_ends_with(html->text.data, verbs[i][0]))
            continue;
        text_truncate(&html->text, html->text.size - strlen(verbs[i][0]));
        html_raw(html, verbs[i][1]);
    }
    html_raw(html, "<a class=\"button\" href=\"/data#unused\">Data</a>");
}

static void put_advice_part(void *context, const char *part, bool is_command)
{
    struct html *html = context;
    const char *line = is_command ? page_offered_line(html->reader, part) : NULL;

    if (line != NULL && lists_data(line))
        put_data_link(html);
    else if (line != NULL)
        page_line_button(html, "line", line, line);
    else if (is_command)
        html_put(html, "<code class=\"command\">%s</code>", part);
    else
        html_put(html, "%s", part);
}

void page_advice_for(struct html *html, const char *login_node, const struct advice *advice)
{
    advice_write_parts(advice, login_node, put_advice_part, html);
}

void page_advice(struct html *html, const struct status *status, const struct advice *advice)
{
    page_advice_for(html, find_login_node(status), advice);
}

void page_command(struct html *html, const struct page *page, const char *purpose,
                  const char *format, ...)
{
    char arguments[ADVICE_PART_MAX];
    struct advice advice;
    const char *line;
    va_list args;

    va_start(args, format);
    vsnprintf(arguments, sizeof arguments, format, args);
    va_end(args);
    advice_set(&advice, "%s: {}", purpose);
    advice_add_command(&advice, "agentctl %s", arguments);
    line = page_offered_line(page->reader, advice.commands[0]);
    html_raw(html, "<p class=\"action\">");
    if (line != NULL)
        page_line_button(html, "small", line, purpose);
    else
        page_advice(html, page->status, &advice);
    html_raw(html, "</p>");
}

void page_app_link(struct html *html, const struct status *status, const char *app)
{
    if (page_has_app(status, app))
        html_put(html, "<a href=\"" PAGE_APP_PATH "%s\">%s</a>", app, app);
    else
        html_put(html, "%s", app);
}

/* ---- the frame ---- */

#define OTHERS_SHOWN 8
#define VIEW_POLL_MS 3000
#define TASK_POLL_MS 500

static void nodes(struct html *html, const struct page *page)
{
    page_nodes(html, page);
    page_past(html, page);
    page_topology(html, page->status);
    page_net(html, page->status);
}

static void apps(struct html *html, const struct page *page)
{
    page_new_app(html, page);
    page_workloads(html, page);
    page_drift(html, page->status);
    page_waiting(html, page->status);
}

static void addresses(struct html *html, const struct page *page)
{
    page_vips(html, page);
    page_proxy(html, page);
}

static void events(struct html *html, const struct page *page)
{
    page_events(html, page, PAGE_EVENTS_MAX);
}

static const struct view {
    const char *path;
    const char *name;
    void (*put)(struct html *html, const struct page *page);
} views[] = {{"/", "Overview", page_overview}, {"/deployments", "Deployments", page_deployments},
             {"/apps", "Apps", apps},          {"/data", "Data", page_data},
             {"/nodes", "Nodes", nodes},       {"/addresses", "Addresses", addresses},
             {"/events", "Events", events}};
#define VIEWS (sizeof views / sizeof views[0])

const char *const *page_views(void)
{
    static const char *paths[VIEWS + 1];

    for (size_t i = 0; i < VIEWS; i++)
        paths[i] = views[i].path;
    return paths;
}

static void put_head(struct html *html, const char *title)
{
    html_put(html,
             "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
             "<title>%s</title>"
             "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">"
             "<meta name=\"color-scheme\" content=\"light dark\">"
             "<link rel=\"icon\" href=\"/icon.svg\" type=\"image/svg+xml\">"
             "<link rel=\"stylesheet\" href=\"/style.css\">"
             "<script src=\"/app.js\" defer></script></head>\n<body>",
             title);
    html_raw(html, sprite);
}

static void put_brand(struct html *html, const char *cluster, const char *self)
{
    html_put(html,
             "<header class=\"top\"><img src=\"/icon.svg\" alt=\"\" width=\"40\" height=\"40\">"
             "<div class=\"brand\"><p><b>Covey</b> %s</p><p class=\"seen\">seen from <b>%s</b></p>"
             "</div>",
             cluster, self);
}

/* @path: of the view that is shown, or "". */
static void put_top(struct html *html, const struct page *page, const char *path)
{
    const struct status *status = page->status;

    put_brand(html, status->cluster, status->self_name);
    html_raw(html, "<nav aria-label=\"Views\">");
    for (size_t i = 0; i < VIEWS; i++)
        html_put(html, "<a href=\"%s\" aria-current=\"%s\">%s</a>", views[i].path,
                 strcmp(path, views[i].path) == 0 ? "page" : "false", views[i].name);
    if (page->is_at_own_host)
        html_put(html, "<a href=\"" PAGE_DEVICES_PATH "\" aria-current=\"%s\">%s</a>",
                 strcmp(path, PAGE_DEVICES_PATH) == 0 ? "page" : "false",
                 page->reader != NULL ? "Devices" : "Sign in");
    html_raw(html, "</nav>");
}

/* Their pages say the same: for when this node does not answer. */
static void put_others(struct html *html, const struct page *page)
{
    size_t shown = 0;

    for (size_t i = 0; i < page->status->node_count; i++) {
        const struct status_node *n = &page->status->nodes[i];
        if (n->self || n->state != STATUS_ALIVE || n->addr.family == 0 ||
            n->role == VALUE_ROLE_WITNESS || shown == OTHERS_SHOWN)
            continue;
        html_raw(html, shown++ == 0
                           ? "<p id=\"others\" data-key=\"others\">This page on other nodes: "
                           : ", ");
        html_raw(html, n->addr.family == 6 ? "<a href=\"http://[" : "<a href=\"http://");
        html_ip(html, &n->addr);
        html_put(html, "%s:%u/\">%s</a>", n->addr.family == 6 ? "]" : "", (unsigned)page->port,
                 n->name);
    }
    html_raw(html, shown > 0 ? "</p>" : "");
}

static void put_about(struct html *html, const struct page *page)
{
    html_raw(html, "<p data-key=\"about\">Read-only. To change the cluster, ");
    if (page->own_host != NULL)
        html_put(html, "open <a href=\"https://%s/\">%s</a>, ", page->own_host, page->own_host);
    html_raw(html, "push to its repository or use <code>agentctl</code>. As JSON: <a "
                   "href=\"/v1/status\">/v1/status</a>.</p>");
}

static void put_foot(struct html *html, const struct page *page)
{
    html_raw(html, "</main>\n<footer>");
    if (page->status != NULL)
        put_others(html, page);
    if (page->reader != NULL)
        html_put(html,
                 "<p data-key=\"reader\">Signed in as <b><bdi>%s</bdi></b>.</p><form "
                 "data-key=\"run\" id=\"run\" method=\"post\" action=\"" PAGE_RUN_PATH "\"></form>",
                 page->reader->name);
    else if (page->is_at_own_host)
        html_raw(html, "<p data-key=\"guest\">Read-only until you <a href=\"" PAGE_DEVICES_PATH
                       "\">sign in</a>.</p>");
    else
        put_about(html, page);
    html_raw(html, "</footer></body></html>\n");
}

static void put_summary_line(struct html *html, const char *label, const char *text)
{
    if (text[0] != '\0')
        html_put(html, "<p class=\"summary\"><b>%s</b> <span>%s</span></p>", label, text);
}

static void put_next_steps(struct html *html, const struct page *page,
                           const struct summary *summary)
{
    size_t count = 0;

    for (const struct advice *step = summary->next; step < summary->next + SUMMARY_STEPS; step++) {
        if (!advice_is_given(step) || advice_is_clause(step))
            continue;
        html_raw(html, count++ == 0 ? "<p class=\"summary\"><b>Next:</b> <span>" : " ");
        page_advice(html, page->status, step);
    }
    if (count > 0)
        html_raw(html, "</span></p>");
}

static void put_headline(struct html *html, const struct page *page, const struct page_look *look,
                         const struct summary *summary)
{
    html_put(
        html,
        "<section class=\"headline %s\" id=\"headline\" role=\"status\" aria-live=\"polite\">"
        "<span class=\"seal\"><svg class=\"i\" aria-hidden=\"true\"><use href=\"#i-%s\"/></svg>"
        "</span><div><p class=\"health\">%s</p><h1>%s</h1>",
        look->tone, look->symbol, look->word, summary->cause + summary->state_length);
    put_summary_line(html, "Affected:", summary->affected);
    page_rescue(html, page, summary);
    put_next_steps(html, page, summary);
    put_summary_line(html, "Also:", summary->also);
    html_raw(html, "</div></section>\n");
}

static void put_outside(struct html *html, const struct page *page)
{
    const struct page_look look = {"busy", "busy", "Waiting"};

    put_head(html, "Covey: no cluster yet");
    put_brand(html, "", page->self_name);
    html_raw(html, "</header>\n<main id=\"page\">");
    put_headline(html, page, &look,
                 &(struct summary){.cause = "This node is not in a cluster yet"});
    html_card(html, "begin", "Begin here");
    html_put(html,
             "<dl class=\"steps\"><dt>Create a cluster</dt><dd><code>agentctl init</code> "
             "on %s</dd><dt>Or join one</dt><dd><code>agentctl token create</code> on the first "
             "node, then <code>agentctl join TOKEN</code> on %s</dd></dl></section>\n",
             page->self_name, page->self_name);
    page_events(html, page, PAGE_EVENTS_MAX);
    put_foot(html, page);
}

/* The page hides a program's output, so a sentence that ends with it ends before the colon. */
static void drop_final_quote(char *sentence)
{
    char *colon = strstr(sentence, ": " QUOTE_BEGIN);
    const char *end = colon != NULL ? strstr(colon, QUOTE_END) : NULL;

    if (colon != NULL && (end == NULL || end[QUOTE_MARK_LEN] == '\0'))
        *colon = '\0';
}

/* Ends the header, and opens the part that app.js keeps fresh. @poll_ms says how often it is to
 * fetch the page; with 0 it does not, and with -1 it opens a stream. */
static void open_main(struct html *html, const struct page *page, int poll_ms)
{
    char now[24];

    snprintf(now, sizeof now, "%" PRId64, page->status->now);
    html->calm = true;
    html_put(html, "<p class=\"age\" id=\"age\" data-now=\"%s\">as of ", now);
    html_time(html, page->status->now, page->status->now, "");
    html->calm = false;
    html_raw(html,
             "</p></header>\n<div class=\"lost\" id=\"lost\" role=\"status\" "
             "hidden></div><noscript><p class=\"lost\">Without JavaScript this page does not "
             "update: <a href=\"\">reload</a> to refresh it.</p></noscript>\n<main id=\"page\"");
    if (poll_ms >= 0)
        html_put(html, " data-poll=\"%d\"", poll_ms);
    html_raw(html, ">");
}

static void put_inside(struct html *html, const struct page *page, const struct view *view)
{
    const struct status *status = page->status;
    const struct page_look *look;
    struct page summarized = *page;
    struct summary summary;
    char title[NODE_NAME_MAX + sizeof status->headline];
    /* A stream is the same for all readers of a view. */
    bool has_stream = page->app == NULL && !page->is_at_own_host;

    summary_make(status, find_login_node(status), &summary);
    look = &looks[summary.state];
    snprintf(title, sizeof title, "%.60s: %s", page->app != NULL ? page->app->name : look->word,
             summary.cause + summary.state_length);
    put_head(html, title);
    put_top(html, page, view->path);
    open_main(html, page, has_stream ? -1 : VIEW_POLL_MS);
    drop_final_quote(summary.cause);
    put_headline(html, page, look, &summary);
    page_running_tasks(html, page);
    summarized.summary = &summary;
    view->put(html, &summarized);
    put_foot(html, page);
}

static int finish(struct html *html, char **out, size_t *size)
{
    *size = html->text.size;
    *out = text_take(&html->text);
    return *out != NULL ? ERR_NONE : ERR_NOMEM;
}

int page_render(const struct page *page, const char *path, char **out, size_t *size,
                uint64_t *digest)
{
    static const struct view of_app = {"/apps", .put = page_app};
    const struct view *view = views;
    struct html html = {.reader = page->reader};

    for (size_t i = 0; i < VIEWS; i++)
        if (strcmp(views[i].path, path) == 0)
            view = &views[i];
    if (page->status != NULL)
        put_inside(&html, page, page->app != NULL ? &of_app : view);
    else
        put_outside(&html, page);
    if (digest != NULL)
        *digest = html.digest;
    return finish(&html, out, size);
}

static int choose_poll_ms(const struct page_dialog *dialog)
{
    if (dialog->kind == PAGE_TASK && dialog->task->state == PAGE_TASK_RUNS)
        return TASK_POLL_MS;
    return dialog->kind == PAGE_DEVICES ? VIEW_POLL_MS : 0;
}

int page_render_dialog(const struct page *page, const struct page_dialog *dialog, char **out,
                       size_t *size)
{
    struct html html = {.reader = page->reader};
    bool is_of_devices = dialog->kind == PAGE_DEVICES || dialog->kind == PAGE_SIGN_IN;

    put_head(&html, page_dialog_title(dialog));
    put_top(&html, page, is_of_devices ? PAGE_DEVICES_PATH : "");
    open_main(&html, page, choose_poll_ms(dialog));
    page_dialog(&html, page, dialog);
    put_foot(&html, page);
    return finish(&html, out, size);
}

char *page_message(const char *html)
{
    struct text text = {0};

    text_put(&text, "event: page\n");
    for (const char *line = html; *line != '\0';) {
        size_t len = strcspn(line, "\n");
        text_put(&text, "data: %.*s\n", (int)len, line);
        line += len + (line[len] == '\n');
    }
    text_put(&text, "\n");
    return text_take(&text);
}

int page_log(const struct page *page, const struct page_log *log, char **out, size_t *size)
{
    struct html html = {0};
    char title[INSTANCE_MAX + 32];

    if (page == NULL) {
        page_log_lines(&html, log);
        return finish(&html, out, size);
    }
    snprintf(title, sizeof title, "Log of %.120s", log->name);
    put_head(&html, title);
    put_top(&html, page, "");
    html_raw(&html, "</header>\n<main id=\"page\">");
    page_log_card(&html, log);
    put_foot(&html, page);
    return finish(&html, out, size);
}
