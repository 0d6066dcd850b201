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
static void begin_row(struct html *html, const char *name, const char *node,
                      struct listing_size size)
{
    char text[SIZE_TEXT];

    html_put(html,
             "<tr role=\"row\" data-key=\"data-%s-%s\"><th role=\"rowheader\" scope=\"row\">%s"
             "</th><td role=\"cell\" data-label=\"Node\">%s",
             name, node, name, node);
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

static const struct status_data *find_folder(const struct status *status, const char *instance)
{
    for (size_t i = 0; i < status->data_count; i++)
        if (strcmp(status->data[i].claim->instance, instance) == 0)
            return &status->data[i];
    return NULL;
}

static bool is_out_of_reach(const struct status_data *folder)
{
    return folder->problem == STATUS_DATA_WAITS || folder->problem == STATUS_DATA_GONE;
}

static bool is_absent(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, name) == 0 && status_is_present(&status->nodes[i]))
            return false;
    return true;
}

uint64_t page_data_digest(const struct status *status)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < status->node_count; i++)
        digest = hash64_mix(digest, status_is_present(&status->nodes[i]));
    for (size_t i = 0; i < status->data_count; i++)
        digest = hash64_mix(digest, is_out_of_reach(&status->data[i]));
    return digest;
}

/* The list is some seconds old, and the headline is not. So what the status knows comes first. */
static struct listing_item update_item(const struct status *status, struct listing_item item)
{
    const struct status_data *folder = find_folder(status, item.name);
    bool is_lost = is_absent(status, item.node) || (folder != NULL && is_out_of_reach(folder));

    if (item.state == LISTING_IN_USE && is_lost) {
        item.state = LISTING_WAITING;
        item.note =
            folder != NULL && folder->text[0] != '\0' ? folder->text : "its Pi does not respond";
    }
    if (folder != NULL) {
        item.current.node = folder->current.node_name;
        item.current.behind_s = folder->current.behind_s;
    }
    return item;
}

static void put_item(struct html *html, const struct status *status,
                     const struct listing_item *item)
{
    const struct listing_entry *newest = listing_newest_copy(item, NULL);
    const char *tone = item->state == LISTING_IN_USE    ? "ok"
                       : item->state == LISTING_WAITING ? "bad"
                                                        : "idle";
    char behind[LISTING_BEHIND_TEXT];

    begin_row(html, item->name, item->node, item->size);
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
        html_put(html, "<br>current copy on %s: <span data-calm>%s</span>", item->current.node,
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

static void put_contents(struct html *html, const struct status *status,
                         const struct listing_item *item, const struct listing_entry *folder)
{
    if (folder->kind == LISTING_ASIDE) {
        html_raw(html, "The files that it had until a restore or a move replaced them, ");
        put_time(html, status, folder->time);
        html_raw(html, ".");
    } else if (item->state == LISTING_ORPHANED) {
        html_raw(html, "The files of a workload that was removed.");
    } else {
        html_put(html, "The files from when it ran on %s. They may have changes that it lacks now.",
                 folder->node);
    }
    if (folder->empty || (folder->size.known && folder->size.bytes == 0)) {
        html_raw(html, " The folder is empty.");
        return;
    }
    html_raw(html, " Last change: ");
    put_time(html, status, listing_data_time(folder));
    html_raw(html, ".");
}

static void put_other(struct html *html, const struct page *page, const struct listing_item *item,
                      const struct listing_entry *folder)
{
    char size[SIZE_TEXT];

    html_put(html, "<li data-key=\"data-%s-%s-%s\"><p><b>%s</b> on %s", folder->name, folder->node,
             folder->id, folder->name, folder->node);
    if (folder->size.known)
        html_put(html, ", %s%s", folder->size.partial ? "over " : "",
                 size_format((uint64_t)folder->size.bytes, size));
    html_raw(html, "</p><p class=\"cause\">");
    put_contents(html, page->status, item, folder);
    html_raw(html, "</p>");
    if (is_absent(page->status, folder->node)) {
        html_put(html, "<p class=\"reason\">%s does not respond.</p></li>\n", folder->node);
        return;
    }
    if (item->workload[0] != '\0')
        page_command(html, page, "Go back to these files", "restore %s %s", folder->name,
                     folder->id);
    if (!folder->needed)
        page_command(html, page, "If you miss none of them, free their space", "data remove %s %s",
                     folder->name, folder->id);
    html_raw(html, "</li>\n");
}

static void put_others(struct html *html, const struct page *page, const struct listing *list)
{
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];

        for (const struct listing_entry *other = item->others; other != NULL; other = other->next) {
            if (count++ == 0) {
                html_card(html, "unused", "Folders that are not in use");
                html_raw(html, "<ul class=\"plain entries\">\n");
            }
            put_other(html, page, item, other);
        }
    }
    if (count > 0)
        html_raw(html, "</ul></section>\n");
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
        for (size_t i = 0; i < list.count; i++) {
            const struct listing_item item = update_item(page->status, list.items[i]);

            put_item(html, page->status, &item);
        }
        html_raw(html, "</tbody></table>");
    }
    for (const struct listing_entry *silent = list.problems; silent != NULL; silent = silent->next)
        html_put(html, "<p>The folders and copies on %s are not listed: %s.</p>", silent->node,
                 silent->problem);
    if (page->reader != NULL && list.count > 0)
        page_command(html, page, "List the backups", "data list");
    html_raw(html, "</section>\n");
    put_others(html, page, &list);
    listing_free(&list);
}
