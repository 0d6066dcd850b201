/* The log of a workload, with a search. assets/log.js asks for the lines that follow. */
#include "agent/daemon/web/page_parts.h"

#include <stdio.h>
#include <string.h>

/* Returns the first match in the text of @line, or NULL. A form sends a space as "+". */
static const char *find_match(const json_t *line, const char *search)
{
    const char *text = page_json_text(line, "text"), *match = strcasestr(text, search);
    char spaced[PAGE_SEARCH_MAX];

    snprintf(spaced, sizeof spaced, "%s", search);
    for (char *plus = spaced; (plus = strchr(plus, '+')) != NULL;)
        *plus = ' ';
    return match != NULL ? match : strcasestr(text, spaced);
}

/* Returns the last PAGE_LOG_LINES matching lines, and in *@end the line that ends the page. */
static json_t *select_lines(const struct page_log *log, json_t **end)
{
    json_t *selected = json_array();

    for (const char *at = log->lines != NULL ? log->lines : ""; *at != '\0';) {
        size_t len = strcspn(at, "\n");
        json_t *line = json_loadb(at, len, JSON_ALLOW_NUL, NULL);

        if (*end == NULL && json_object_get(line, "cursor") != NULL)
            *end = json_incref(line);
        else if (line != NULL && find_match(line, log->search) != NULL)
            json_array_append(selected, line);
        if (json_array_size(selected) > PAGE_LOG_LINES)
            json_array_remove(selected, 0);
        json_decref(line);
        at += len + (at[len] == '\n');
    }
    return selected;
}

static void put_line(struct html *html, const json_t *line, const char *search)
{
    const char *match = find_match(line, search);
    const char *level = page_json_text(line, "level");
    const char *time = page_json_text(line, "time");
    bool loud = strcmp(level, "error") == 0 || strcmp(level, "fatal") == 0;

    html_put(html, "<li class=\"%s\"><span class=\"quiet\">%.10s %.8s %s</span> ",
             loud ? "loud" : "", time, strlen(time) > 10 ? time + 11 : "",
             page_json_text(line, "instance"));
    html_highlight(html, page_json_text(line, "text"), match, strnlen(match, strlen(search)));
    html_raw(html, "</li>\n");
}

static const char *explain_no_lines(const struct page_log *log, bool is_complete)
{
    if (log->lines == NULL)
        return log->problem;
    if (log->search[0] != '\0')
        return "No recent line contains that.";
    return is_complete ? "It has logged nothing yet." : "Its log cannot be read now.";
}

/* @problem is "NODE: TEXT". */
static void put_problem(struct html *html, const char *problem)
{
    char node[NODE_NAME_MAX + 1];

    if (!text_ends_with(problem, ": is dead")) {
        html_put(html, "%s. ", problem);
        return;
    }
    snprintf(node, sizeof node, "%.*s", (int)strcspn(problem, ":"), problem);
    html_put(html, "%s is off or cannot be reached, so the lines that it has are missing. ", node);
}

void page_log_lines(struct html *html, const struct page_log *log)
{
    json_t *end = NULL;
    json_t *lines = select_lines(log, &end);
    const json_t *problems = json_object_get(end, "problems");
    /* Without a cursor the browser starts again at the end, so it keeps up with any log. */
    bool resumable = json_is_true(json_object_get(end, "resumable")) &&
                     !json_is_true(json_object_get(end, "more"));

    html_put(html,
             "<ol class=\"plain log\" id=\"lines\" tabindex=\"0\" aria-label=\"Lines\" "
             "data-cursor=\"%s\">",
             resumable ? page_json_text(end, "cursor") : "");
    for (size_t i = 0; i < json_array_size(lines); i++)
        put_line(html, json_array_get(lines, i), log->search);
    html_put(html, "</ol><p class=\"empty\" id=\"none\">%s</p><p class=\"reason\" id=\"problems\">",
             explain_no_lines(log, json_array_size(problems) == 0));
    for (size_t i = 0; i < json_array_size(problems); i++)
        put_problem(html, json_string_value(json_array_get(problems, i)));
    html_raw(html, "</p>");
    json_decref(lines);
    json_decref(end);
}

#define FORM_BEGIN "<form class=\"search\" id=\"search\" role=\"search\" action=\"/log\">"
#define SCRIPT "<script src=\"/log.js\" defer></script>"

static void end_form(struct html *html, const char *search)
{
    html_put(html,
             "<input type=\"search\" name=\"search\" value=\"%s\" maxlength=\"100\" "
             "aria-label=\"Text to search for\" placeholder=\"Search the last %d lines\">"
             "<button>Search</button><span class=\"age\" id=\"following\" role=\"status\" hidden>"
             "</span></form>",
             search, PAGE_LOG_SEARCHED);
}

/* data-own keeps app.js from replacing what log.js has filled in. */
void page_log_of_app(struct html *html, const struct page *page, const char *name)
{
    const struct page_log log = {.name = name, .search = "", .problem = "Search shows its lines."};

    html_raw(html, "<section class=\"card\" data-key=\"log\" data-own aria-labelledby=\"log\">"
                   "<h2 id=\"log\">Log</h2>" FORM_BEGIN);
    html_put(html, "<select name=\"name\" aria-label=\"Workload\"><option>%s</option>", name);
    for (const struct status_app *w = NULL; (w = page_next_workload(page, w)) != NULL;)
        if (strcmp(w->name, name) != 0)
            html_put(html, "<option>%s</option>", w->name);
    html_raw(html, "</select>");
    end_form(html, "");
    page_log_lines(html, &log);
    html_raw(html, SCRIPT);
}

void page_log_card(struct html *html, const struct page_log *log)
{
    html_put(html,
             "<section class=\"card\"><h1>Log of %s</h1>" FORM_BEGIN
             "<input type=\"hidden\" name=\"name\" value=\"%s\">",
             log->name, log->name);
    end_form(html, log->search);
    page_log_lines(html, log);
    html_put(html,
             "<p class=\"reason\">The lines of all nodes, with times in UTC. <code>agentctl logs "
             "%s -n all</code> prints the whole log.</p></section>" SCRIPT,
             log->name);
}
