/* The buttons and forms of a device that has signed in. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/summary.h"
#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/page_parts.h"
#include "agent/desired/policy/precautions.h"

#define SSH_START "ssh covey@"

static bool may_act(const struct page_reader *reader)
{
    return reader != NULL && !reader->needs_signatures;
}

bool page_may_read_logs(const struct page_reader *reader, const char *app)
{
    if (reader == NULL ||
        !access_allows(&reader->rights, reader->needs_signatures, access_first_row("logs")))
        return false;
    return reader->rights.app[0] == '\0' || text_equals(reader->rights.app, app);
}

/* ---- commands that a view or the status names ---- */

/* An example has a word in capitals or an assignment, which its reader must replace. A word of the
 * advice for another shell has quotes. */
static bool is_complete(const char *line)
{
    for (const char *word = line; *word != '\0'; word += strspn(word, " ")) {
        size_t length = strcspn(word, " ");

        if (strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_.") == length)
            return false;
        word += length;
    }
    return strpbrk(line, "='\"|<>{") == NULL;
}

const char *page_offered_line(const struct page_reader *reader, const char *command)
{
    const char *line = strchr(command, ' ');

    if (text_starts_with(command, SSH_START))
        line = strchr(command + strlen(SSH_START), ' ');
    else if (!text_starts_with(command, "agentctl ") || advice_find_login(command) != LOGIN_COVEY)
        return NULL;
    if (line == NULL || !may_act(reader) || !is_complete(++line))
        return NULL;
    /* A device cannot sign another one in. */
    if (text_starts_with(line, "page") && !text_starts_with(line, "page --"))
        return NULL;
    return action_is_offered(&reader->rights, line) ? line : NULL;
}

/* A paragraph cannot hold a form, so these buttons belong to the one in the footer. */
void page_line_button(struct html *html, const char *look, const char *line, const char *label)
{
    html_put(html,
             "<button class=\"%s\" form=\"run\" name=\"" ACTION_LINE_FIELD
             "\" value=\"%s\">%s</button>",
             look, line, label);
}

void page_rescue(struct html *html, const struct page *page, const struct summary *summary)
{
    const struct action *best = NULL;
    const char *best_line = NULL;

    for (size_t i = 0; i < (size_t)SUMMARY_STEPS * ADVICE_COMMANDS; i++) {
        const char *command = summary->next[i / ADVICE_COMMANDS].commands[i % ADVICE_COMMANDS];
        const char *line = page_offered_line(page->reader, command);
        const struct action *action = line != NULL ? action_match(line, NULL) : NULL;

        if (action != NULL && action->is_rescue && (best == NULL || action < best)) {
            best = action;
            best_line = line;
        }
    }
    if (best == NULL)
        return;
    html_raw(html, "<p class=\"rescue\" data-key=\"rescue\">");
    page_line_button(html, "primary", best_line, best->label);
    html_raw(html, "<span>It first shows what would be lost.</span></p>");
}

/* ---- forms ---- */

static void put_nodes(struct html *html, const struct status *status, const char *name)
{
    html_put(html, "<select name=\"%s\">", name);
    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (n->role != VALUE_ROLE_WITNESS)
            html_put(html, "<option>%s</option>", n->name);
    html_raw(html, "</select>");
}

static void put_field(struct html *html, const struct page *page, const struct action_field *field)
{
    const char *required = field->is_optional ? "" : " required";

    if (field->label == NULL)
        return;
    if (field->type == ACTION_CHECKBOX) {
        html_put(html,
                 "<label class=\"choice\"><input type=\"checkbox\" name=\"%s\" value=\"yes\">"
                 "<span>%s</span></label>",
                 field->name, field->label);
        return;
    }
    html_put(html, "<label>%s", field->label);
    if (field->type == ACTION_NODE)
        put_nodes(html, page->status, field->name);
    else if (field->type == ACTION_UPLOAD)
        html_raw(html, "<input type=\"file\" required>");
    else if (field->type == ACTION_TEXT_AREA)
        html_put(html,
                 "<textarea name=\"%s\" placeholder=\"%s\" rows=\"6\" " PAGE_PLAIN_TEXT
                 "%s></textarea>",
                 field->name, field->example, required);
    else
        html_put(
            html,
            "<input name=\"%s\" type=\"%s\" placeholder=\"%s\" autocomplete=\"%s\" " PAGE_PLAIN_TEXT
            "%s>",
            field->name, field->type == ACTION_SECRET ? "password" : "text", field->example,
            field->type == ACTION_SECRET ? "new-password" : "off", required);
    html_raw(html, "</label>");
}

void page_form_begin(struct html *html, const struct action *action, const json_t *hidden)
{
    const char *name;
    const json_t *value;

    html_put(html,
             "<form class=\"act\" method=\"post\" action=\"" PAGE_RUN_PATH "\" data-action=\"%s\">"
             "<input type=\"hidden\" name=\"action\" value=\"%s\">",
             action->id, action->id);
    json_object_foreach((json_t *)hidden, name, value)
    {
        html_put(html, "<input type=\"hidden\" name=\"%s\" value=\"%s\">", name,
                 json_string_value(value));
    }
}

struct offer {
    const struct page *page;
    const json_t *hidden; /* the app, or NULL */
    unsigned facts;       /* a set of enum action_need */
};

static bool is_offered(const struct offer *offer, const struct action *action,
                       enum action_group group)
{
    char line[ACTION_LINE_MAX];

    if (action->group != group || (action->needs & ~offer->facts) != 0)
        return false;
    action_fill(action->words, offer->hidden, line, sizeof line);
    return action_is_offered(&offer->page->reader->rights, line);
}

static bool has_offer(const struct offer *offer, enum action_group group)
{
    for (size_t i = 0; action_at(i) != NULL; i++)
        if (is_offered(offer, action_at(i), group))
            return true;
    return false;
}

/* @workload is named on the button, unless it is NULL. */
static void put_form(struct html *html, const struct page *page, const struct action *action,
                     const json_t *hidden, const char *workload)
{
    page_form_begin(html, action, hidden);
    for (const struct action_field *field = action->fields; field->name != NULL; field++)
        put_field(html, page, field);
    html_put(html, "<button>%s%s%s</button></form>", action->label, workload != NULL ? ": " : "",
             workload);
}

/* The next workload of the app that is neither a job nor of k3s. */
static const struct status_app *next_service(const struct page *page,
                                             const struct status_app *previous)
{
    do
        previous = page_next_workload(page, previous);
    while (previous != NULL && (previous->schedule != NULL || previous->object != NULL));
    return previous;
}

static void put_workload_forms(struct html *html, const struct page *page,
                               const struct action *action)
{
    const struct status_app *first = next_service(page, NULL);
    bool has_several = first != NULL && next_service(page, first) != NULL;

    for (const struct status_app *w = first; w != NULL; w = next_service(page, w)) {
        json_t *hidden = json_pack("{s:s}", "app", w->name);

        if (!w->off || (action->needs & ACTION_IF_RUNNING) == 0)
            put_form(html, page, action, hidden, has_several ? w->name : NULL);
        json_decref(hidden);
    }
}

static void put_forms(struct html *html, const struct offer *offer, enum action_group group)
{
    for (size_t i = 0; action_at(i) != NULL; i++) {
        const struct action *action = action_at(i);

        if (!is_offered(offer, action, group))
            continue;
        if (action->is_per_workload)
            put_workload_forms(html, offer->page, action);
        else
            put_form(html, offer->page, action, offer->hidden, NULL);
    }
}

static const struct status_node *find_key_holder(const struct status *status)
{
    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (n->keys.holder)
            return n;
    return NULL;
}

/* A form runs its command on the Pi that serves the page, which is the one with the virtual IP. */
static void put_way_to_key_holder(struct html *html, const struct status *status)
{
    const struct status_node *holder = find_key_holder(status);
    const char *name = holder != NULL ? holder->name : "PI";

    html_put(html,
             "<p>Only the Pi with the cluster key can set them up, and another one serves this "
             "page. Run <code>" SSH_START "%s.local add offsite DESTINATION</code></p>",
             name);
}

/* data-own keeps app.js from closing it, and from touching what the reader types. */
static void put_group(struct html *html, const struct offer *offer, enum action_group group)
{
    if (!has_offer(offer, group))
        return;
    html_put(html, "<details data-own data-key=\"group-%u-%u\"><summary>%s</summary>",
             (unsigned)group, offer->facts & (ACTION_IF_IMAGE | ACTION_IF_CLUSTER_KEY),
             action_group_title(group));
    if (group == ACTION_OFFSITE && (offer->facts & ACTION_IF_CLUSTER_KEY) == 0)
        put_way_to_key_holder(html, offer->page->status);
    put_forms(html, offer, group);
    html_raw(html, "</details>");
}

static unsigned find_facts(const struct page *page)
{
    unsigned facts = 0;

    for (const struct status_app *own = NULL; (own = page_next_workload(page, own)) != NULL;) {
        const struct desired_workload *w = desired_workload(page->status->desired, own->name);

        facts |= own->off ? ACTION_IF_STOPPED : ACTION_IF_RUNNING;
        if (w != NULL && w->image != NULL)
            facts |= ACTION_IF_IMAGE;
        if (w != NULL && w->container != NULL)
            facts |= ACTION_IF_COMPOSE;
    }
    return (facts & ACTION_IF_RUNNING) != 0 ? facts & ~(unsigned)ACTION_IF_STOPPED : facts;
}

void page_app_actions(struct html *html, const struct page *page)
{
    json_t *hidden;
    struct offer offer = {page, .facts = find_facts(page)};
    size_t start;

    if (page->reader == NULL)
        return;
    html_raw(html, "<section class=\"card\" data-key=\"manage\" aria-labelledby=\"manage\">"
                   "<h2 id=\"manage\">Manage</h2>");
    if (!may_act(page->reader)) {
        html_put(html, "<p class=\"empty\">%s</p></section>\n", PAGE_NEEDS_SIGNATURES);
        return;
    }
    offer.hidden = hidden = json_pack("{s:s}", "app", page->app->name);
    start = html->text.size;
    if (has_offer(&offer, ACTION_DAILY)) {
        html_put(html, "<div class=\"buttons\" data-key=\"daily-%u\">", offer.facts);
        put_forms(html, &offer, ACTION_DAILY);
        html_raw(html, "</div>");
    }
    for (enum action_group group = ACTION_VARIABLES; group <= ACTION_REMOVAL; group++)
        put_group(html, &offer, group);
    if (html->text.size == start)
        html_raw(html, "<p class=\"empty\">The key that has signed this device in may not change "
                       "this app.</p>");
    html_raw(html, "</section>\n");
    json_decref(hidden);
}

void page_new_app(struct html *html, const struct page *page)
{
    const struct offer offer = {.page = page};

    if (!may_act(page->reader) || !has_offer(&offer, ACTION_NEW_APP))
        return;
    html_raw(html, "<section class=\"card slim\" data-key=\"new-app\" aria-label=\"New app\">");
    put_group(html, &offer, ACTION_NEW_APP);
    html_raw(html, "</section>\n");
}

void page_precautions(struct html *html, const struct page *page)
{
    const struct desired *desired = page->status->desired;
    const struct precautions missing =
        desired != NULL ? precautions_missing(desired) : (struct precautions){0};
    const struct status_node *holder = find_key_holder(page->status);
    const struct offer offer = {
        page, .facts = holder != NULL && holder->self ? ACTION_IF_CLUSTER_KEY : 0};
    const char *line = precautions_describe(missing);

    if (line == NULL)
        return;
    if (!may_act(page->reader) || !has_offer(&offer, ACTION_ALERTS)) {
        html_put(html, "<p class=\"pushed\"><span class=\"quiet\">%s</span></p>\n", line);
        return;
    }
    html_raw(html,
             "<section class=\"card slim\" data-key=\"precautions\" aria-label=\"Precautions\">");
    if (missing.alerts)
        put_group(html, &offer, ACTION_ALERTS);
    if (missing.offsite)
        put_group(html, &offer, ACTION_OFFSITE);
    html_raw(html, "</section>\n");
}
