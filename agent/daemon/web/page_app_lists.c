/* An app's releases and restore points, from the lines in struct page_app. */
#include <string.h>

#include "agent/daemon/web/page_parts.h"
#include "agent/desired/results.h"
#include "proto/base/rfc3339.h"

typedef void entry_writer(struct html *html, const struct page *page, const json_t *line);

static void put_time(struct html *html, const struct page *page, const json_t *object)
{
    html_time(html, page->status->now,
              rfc3339_read(page_json_text(object, "time")) / RFC3339_SECOND, "");
}

/* Writes the entries of @list, and returns their number. @none is said only of a complete list. */
static size_t put_list(struct html *html, const struct page *page, const char *list,
                       entry_writer *put_entry, const char *none)
{
    const json_t *lines = page->app->lines;
    const char *problem = NULL;
    size_t count = 0;

    html_raw(html, "<ol class=\"plain entries\">\n");
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const json_t *line = json_array_get(lines, i);
        const char *own = page_json_text(line, "list");

        if (own[0] != '\0' && strcmp(own, list) != 0)
            continue;
        if (json_object_get(line, "problem") != NULL) {
            problem = page_json_text(line, "problem");
        } else {
            put_entry(html, page, line);
            count++;
        }
    }
    html_raw(html, "</ol>");
    if (problem != NULL)
        html_put(html, "<p class=\"reason\">This list may be incomplete: %s.</p>", problem);
    else if (count == 0)
        html_put(html, "<p class=\"empty\">%s</p>",
                 lines != NULL ? none : "The list is being read.");
    return count;
}

/* ---- releases ---- */

static void put_release(struct html *html, const struct page *page, const json_t *release)
{
    const char *commit = page_json_text(release, "commit");
    const char *result = page_json_text(release, "result");
    const char *source = page_json_text(release, "source");
    const char *reason = page_json_text(release, "reason");
    bool is_running = json_is_true(json_object_get(release, "running"));
    struct page_look look = page_look_result(result);

    html_put(html, "<li data-key=\"release-%s\"><p>", commit);
    html_badge(html, look.tone, look.symbol, result);
    html_put(html, " <b><bdi>%s</bdi></b>", page_json_text(release, "subject"));
    if (is_running)
        html_raw(html, " <span class=\"tag\">current</span>");
    html_put(html, "</p><p class=\"reason\"><code>%.10s</code>, ", commit);
    put_time(html, page, release);
    if (source[0] != '\0')
        html_put(html, ", from the source <code>%.7s</code>", source);
    html_raw(html, "</p>");
    if (reason[0] != '\0')
        html_put(html, "<p class=\"cause\">%s</p>", reason);
    if (json_is_true(json_object_get(release, "canReturn")))
        page_command(html, page, "Go back to its code", "rollback %s %.10s", page->app->name,
                     commit);
    html_raw(html, "</li>\n");
}

void page_app_releases(struct html *html, const struct page *page)
{
    html_card(html, "releases", "Releases");
    (void)put_list(html, page, "releases", put_release, "It has none.");
    page_command(html, page, "List all", "releases %s", page->app->name);
    html_raw(html, "</section>\n");
}

/* ---- restore points ---- */

/* A part may be older than its point, and its time says what a restore would lose. */
static void put_parts(struct html *html, const struct page *page, json_t *parts)
{
    const char *name, *separator = "";
    json_t *part;

    html_raw(html, "<p class=\"reason\">");
    json_object_foreach(parts, name, part)
    {
        bool is_instance = strchr(name, '.') != NULL;

        html_put(html, "%s%s%s: ", separator, is_instance ? "files of " : "dump of ", name);
        if (json_is_true(json_object_get(part, "empty")))
            html_raw(html, "none");
        else
            put_time(html, page, part);
        separator = "; ";
    }
    html_raw(html, "</p>");
}

/* Whether all that the app runs is pulled, so that it has no code of its own. */
static bool runs_images(const struct page *page)
{
    for (const struct status_app *a = NULL; (a = page_next_workload(page, a)) != NULL;) {
        const struct desired_workload *w = desired_workload(page->status->desired, a->name);

        if (w == NULL || w->image == NULL || w->image->name == NULL)
            return false;
    }
    return true;
}

static void put_point(struct html *html, const struct page *page, const json_t *point)
{
    const json_t *places = json_object_get(point, "on");
    const char *id = page_json_text(point, "id");
    bool is_one_file = json_object_get(point, "file") != NULL;

    html_put(html, "<li data-key=\"point-%s\"><p><b>%s</b> (", id, page_json_text(point, "when"));
    put_time(html, page, point);
    html_put(html, "), made %s", page_json_text(point, "made"));
    for (size_t i = 0; i < json_array_size(places); i++)
        html_put(html, " <span class=\"tag\">%s</span>",
                 json_string_value(json_array_get(places, i)));
    html_raw(html, "</p>");
    put_parts(html, page, json_object_get(point, "parts"));
    if (json_object_get(point, "returnsTo") != NULL)
        html_put(html, "<p class=\"cause\">The %s goes back too, to “<bdi>%s</bdi>”.</p>",
                 runs_images(page) ? "image" : "code", page_json_text(point, "returnsTo"));
    if (json_is_true(json_object_get(point, "lacksPart")))
        html_raw(html, "<p class=\"cause\">A part of it is on no Pi that responds.</p>");
    else
        page_command(html, page, is_one_file ? "Restore its one file" : "Restore it",
                     "restore %s %s", page->app->name, id);
    html_raw(html, "</li>\n");
}

void page_app_points(struct html *html, const struct page *page)
{
    bool has_backups = false, has_database = false;

    for (const struct status_app *w = NULL; (w = page_next_workload(page, w)) != NULL;) {
        has_backups = has_backups || w->has_backups;
        has_database = has_database || w->database != NULL;
    }
    html_card(html, "points", "Restore points");
    if (put_list(html, page, "points", put_point, "It has none.") > 0) {
        if (has_database)
            html_raw(html, "<p class=\"reason\">A database with a log archive goes back to the "
                           "point's own time, even if its dump is older.</p>");
        page_command(html, page, "Make one now", "data backup %s --with-db", page->app->name);
        page_command(html, page, "List all", "restore %s --list --all", page->app->name);
    } else if (has_backups) { /* a database server has dumps, but only its apps have points */
        page_command(html, page, "List the backups", "data list");
    }
    html_raw(html, "</section>\n");
}
