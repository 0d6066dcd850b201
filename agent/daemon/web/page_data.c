/* The status page's view of data folders and their copies: what agentctl data prints. */
#include "agent/core/machine/pair.h"
#include "agent/daemon/web/page_parts.h"
#include "agent/data/listing.h"
#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"

static void begin_cell(struct html *html, const char *label)
{
    html_put(html, "</td><td role=\"cell\" data-label=\"%s\">", label);
}

/* Writes the name, the node and the size, and leaves the last cell open. */
static void begin_row(struct html *html, const char *name, const char *node, const char *id,
                      struct listing_size size)
{
    char text[SIZE_TEXT];

    html_put(html,
             "<tr role=\"row\" data-key=\"data-%s-%s-%s\"><th role=\"rowheader\" scope=\"row\">%s"
             "</th><td role=\"cell\" data-label=\"Node\">%s",
             name, node, id, name, node);
    begin_cell(html, "Size");
    if (size.known)
        html_put(html, "%s%s", size.partial ? "over " : "",
                 size_format((uint64_t)size.bytes, text));
}

/* @text may be NULL. */
static void put_time(struct html *html, const struct status *status, const char *text)
{
    html_time(html, status->now, rfc3339_read(text) / RFC3339_SECOND, "none");
}

static void put_item(struct html *html, const struct status *status,
                     const struct listing_item *item)
{
    const struct listing_entry *newest = listing_newest_copy(item, NULL);
    const char *tone = item->state == LISTING_IN_USE    ? "ok"
                       : item->state == LISTING_WAITING ? "bad"
                                                        : "idle";
    char behind[LISTING_BEHIND_TEXT];

    begin_row(html, item->name, item->node, "", item->size);
    begin_cell(html, "Data");
    html_put(html, "%s",
             item->kind == LISTING_WORKLOAD ? listing_data_names[item->data] : item->kind_name);
    begin_cell(html, "Copies");
    html_put(html, "%zu", item->copy_count);
    begin_cell(html, "Last backup");
    html_raw(html, "<span>"); /* on a phone, each child of a cell gets its own place in a grid */
    put_time(html, status, newest != NULL ? newest->time : NULL);
    if (newest != NULL)
        html_put(html, " on %s", newest->node);
    if (item->current.node != NULL)
        html_put(html, "<br>current copy on %s: %s", item->current.node,
                 listing_describe_current(&item->current, behind));
    html_raw(html, "</span>");
    begin_cell(html, "Last verified");
    if (item->verification_problem != NULL)
        html_badge(html, "bad", "bad", "failed");
    else
        put_time(html, status, item->last_verified);
    begin_cell(html, "State");
    html_badge(html, tone, tone, listing_state_names[item->state]);
    if (item->note[0] != '\0')
        html_put(html, "<p class=\"quiet\">%s</p>", item->note);
    html_raw(html, "</td></tr>\n");
}

static void put_others(struct html *html, const struct status *status, const struct listing *list)
{
    static const struct html_column columns[] = {{"Name", ""},  {"Node", ""}, {"Size", ""},
                                                 {"Since", ""}, {"Copy", ""}, {0}};
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        for (const struct listing_entry *entry = list->items[i].others; entry != NULL;
             entry = entry->next) {
            if (count++ == 0) {
                html_card(html, "unused", "Folders that are not in use");
                html_table(html, "unused", columns);
            }
            begin_row(html, entry->name, entry->node, entry->id, entry->size);
            begin_cell(html, "Since");
            put_time(html, status, entry->time);
            begin_cell(html, "Copy");
            html_put(html, "<code>%s</code></td></tr>\n", entry->id);
        }
    }
    if (count > 0)
        html_raw(html, "</tbody></table><p class=\"quiet\">To use one: <code>agentctl restore "
                       "NAME COPY</code>. To delete one: <code>agentctl data remove NAME COPY"
                       "</code>.</p></section>\n");
}

static void put_pairs(struct html *html, const struct status *status)
{
    static const struct html_column columns[] = {
        {"Name", ""}, {"Primary", ""}, {"Standby", ""}, {"State", ""}, {0}};

    if (status->pair_count == 0)
        return;
    html_card(html, "pairs", "Pairs");
    html_table(html, "pairs", columns);
    for (size_t i = 0; i < status->pair_count; i++) {
        const struct status_pair *pair = &status->pairs[i];
        const char *tone = pair->state == PAIR_PAIRED ? "ok" : pair->serves ? "warn" : "bad";

        html_put(html,
                 "<tr role=\"row\" data-key=\"pair-%s\"><th role=\"rowheader\" scope=\"row\">%s"
                 "</th><td role=\"cell\" data-label=\"Primary\">%s",
                 pair->name, pair->name, pair->primary[0] != '\0' ? pair->primary : "none");
        begin_cell(html, "Standby");
        html_put(html, "%s", pair->standby[0] != '\0' ? pair->standby : "none");
        begin_cell(html, "State");
        html_badge(html, tone, tone, pair_state_name(pair->state));
        if (pair->text[0] != '\0')
            html_put(html, "<p class=\"quiet\">%s</p>", pair->text);
        html_raw(html, "</td></tr>\n");
    }
    html_raw(html, "</tbody></table></section>\n");
}

void page_data(struct html *html, const struct page *page)
{
    static const struct html_column columns[] = {
        {"Name", ""},        {"Node", ""},          {"Size", ""},  {"Data", ""}, {"Copies", ""},
        {"Last backup", ""}, {"Last verified", ""}, {"State", ""}, {0}};
    struct listing list;
    bool is_known = listing_read((json_t *)page->data, &list) && page->data != NULL;

    put_pairs(html, page->status);
    html_card(html, "data", "Data folders");
    if (list.count == 0) {
        html_put(html, "<p class=\"empty\">%s</p>",
                 is_known ? "No workload has stored any data." : "The folders are being measured.");
    } else {
        html_table(html, "data", columns);
        for (size_t i = 0; i < list.count; i++)
            put_item(html, page->status, &list.items[i]);
        html_raw(html, "</tbody></table>");
    }
    for (const struct listing_entry *silent = list.problems; silent != NULL; silent = silent->next)
        html_put(html, "<p>The folders and copies on %s are not listed: %s.</p>", silent->node,
                 silent->problem);
    html_raw(html, "</section>\n");
    put_others(html, page->status, &list);
    listing_free(&list);
}
