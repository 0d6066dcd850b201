/* What happens to an app, and to the servers that it uses, if a Pi fails now. */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/web/page_parts.h"
#include "agent/data/listing.h"
#include "agent/desired/policy/policy.h"

static const struct page_look fails_over = {"ok", "ok", "fails over"};
static const struct page_look waits = {"warn", "warn", "waits"};

/* A sentence follows, and end_entry. */
static void begin_entry(struct html *html, const char *name, const struct page_look *look)
{
    html_put(html, "<li data-key=\"failure-%s\"><p>", name);
    html_badge(html, look->tone, look->symbol, look->word);
    html_put(html, " <b>%s</b></p><p class=\"cause\">", name);
}

static void end_entry(struct html *html)
{
    html_raw(html, "</p></li>\n");
}

/* The command is for @survivor, since the Pi that shows this page may be the one that fails. */
static void put_way_out(struct html *html, const char *survivor, const char *words,
                        const char *verb, const char *name)
{
    struct advice advice;

    advice_set(&advice, " %s: {}", words);
    advice_add_command(&advice, "agentctl %s%s", verb, name);
    page_advice_for(html, survivor, &advice);
}

static void put_pair(struct html *html, const struct status_pair *pair)
{
    bool is_paired = pair->state == PAIR_PAIRED;

    begin_entry(html, pair->name, is_paired && pair->automatic ? &fails_over : &waits);
    if (!pair->serves) {
        html_raw(html, "It has no primary that serves now.");
    } else if (!is_paired) {
        html_put(html, "If %s fails, it waits for that Pi, because it has no current standby.",
                 pair->primary);
    } else if (pair->automatic) {
        html_put(html, "If %s fails, its standby on %s takes over.", pair->primary, pair->standby);
    } else {
        html_put(html, "If %s fails, its standby on %s does not take over by itself.",
                 pair->primary, pair->standby);
        put_way_out(html, pair->standby, "To see what you can do then", "status", "");
    }
    end_entry(html);
}

/* Another present node with a sound card on which @item may run, or NULL. */
static const char *find_survivor(const struct status *status, const struct listing_item *item)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool can_run = listing_has_name(item->nodes, node->name) &&
                       !problem_is_disk_failure(node->disk_problem);

        if (can_run && !text_equals(node->name, item->node))
            return node->name;
    }
    return NULL;
}

static void put_with_copy(struct html *html, const struct desired_workload *w,
                          const struct listing_item *item, const char *name)
{
    const char *survivor = item->current.node;
    char behind[LISTING_BEHIND_TEXT];

    begin_entry(html, name, w->backup.failover_s > 0 ? &fails_over : &waits);
    html_put(html, "Its files are on %s, and their copy on %s is <span data-calm>%s</span>. ",
             item->node, survivor, listing_describe_current(&item->current, behind));
    if (listing_has_name(item->nodes, item->node) && w->backup.stays)
        html_raw(html, "It has files outside its folder, so for a reboot or a power cut");
    else if (listing_has_name(item->nodes, item->node))
        html_put(html, "For a reboot it moves to %s, and loses nothing. After a power cut",
                 survivor);
    else
        html_put(html, "%s does not respond, so", item->node);
    if (w->backup.failover_s > 0) {
        html_put(html, " it starts from the copy after %u s.", (unsigned)w->backup.failover_s);
    } else {
        html_raw(html, " it waits for its Pi.");
        put_way_out(html, survivor, "To start it from the copy instead", "restore ", name);
    }
    end_entry(html);
}

static bool has_trouble(const struct status *status, const char *subject)
{
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].subject, subject) == 0)
            return true;
    return false;
}

static bool is_copying_failing(const struct status *status, const struct listing_item *item)
{
    char subject[RECORD_KEY_MAX];

    snprintf(subject, sizeof subject, "backup/current/%.100s", item->name);
    return listing_has_name(item->nodes, item->node) && has_trouble(status, subject);
}

/* A move needs one more round of copying, and a failover needs a recent one. */
static void put_with_old_copy(struct html *html, const struct listing_item *item, const char *name)
{
    char behind[LISTING_BEHIND_TEXT];

    begin_entry(html, name, &waits);
    html_put(html,
             "Its files are on %s, and it waits while that Pi is off. It has no current copy, "
             "because copying fails or is slow. The last copy on %s is <span data-calm>%s</span>.",
             item->node, item->current.node, listing_describe_current(&item->current, behind));
    put_way_out(html, item->current.node, "To see why", "alerts", "");
    end_entry(html);
}

static void put_without_copy(struct html *html, const struct status *status,
                             const struct status_app *workload, const struct listing_item *item,
                             const char *name)
{
    const char *survivor = find_survivor(status, item);

    begin_entry(html, name, &waits);
    html_put(html, "Its data is on %s, and it waits while that Pi is off. ", item->node);
    if (workload->last_backup == 0) {
        html_raw(html, workload->is_backup_unknown ? "No Pi that responds has a backup."
                                                   : "It has no backup.");
    } else {
        page_last_backup(html, status, workload);
        html_raw(html, ".");
    }
    if (workload->last_backup != 0 && survivor != NULL)
        put_way_out(html, survivor, "After a dead card", "restore ", name);
    end_entry(html);
}

static void put_without_data(struct html *html, const struct status_app *workload,
                             const struct listing_item *item)
{
    bool has_spare_node = json_array_size(item->nodes) > 1;

    begin_entry(html, workload->name,
                has_spare_node && workload->no_failover == NULL ? &fails_over : &waits);
    if (!has_spare_node)
        html_raw(html, "No second Pi can run it now.");
    else if (workload->no_failover != NULL)
        html_put(html, "It stops if a Pi fails: %s.", workload->no_failover);
    else if (item->files_on != NULL)
        html_put(html, "It starts on another Pi, but without the files that it has on %s.",
                 item->files_on);
    else if (item->data == LISTING_KEEP)
        html_raw(html, "It has written no file yet, so it starts on another Pi.");
    else
        html_raw(html, "It keeps no data, so it starts on another Pi.");
    end_entry(html);
}

/* Replicas without data are alike, so they share one entry. */
static void put_instances(struct html *html, const struct page *page,
                          const struct status_app *workload, const struct desired_workload *w)
{
    bool has_shared_entry = false;

    for (size_t i = 0; i < json_array_size(page->app->instances); i++) {
        const struct listing_item item = listing_read_item(json_array_get(page->app->instances, i));
        const char *name = w->replicas > 1 ? item.name : w->name;
        bool has_copy = item.claim.exists && listing_has_name(item.nodes, item.current.node);

        if (strcmp(item.workload, w->name) != 0)
            continue;
        if (has_copy && is_copying_failing(page->status, &item)) {
            put_with_old_copy(html, &item, name);
        } else if (has_copy) {
            put_with_copy(html, w, &item, name);
        } else if (item.claim.exists) {
            put_without_copy(html, page->status, workload, &item, name);
        } else if (!has_shared_entry) {
            put_without_data(html, workload, &item);
            has_shared_entry = true;
        }
    }
}

static void put_workload(struct html *html, const struct page *page,
                         const struct status_app *workload)
{
    const struct status *status = page->status;
    const struct desired_workload *w = desired_workload(status->desired, workload->name);

    if (workload->object != NULL || w == NULL) {
        begin_entry(html, workload->name, &(struct page_look){"idle", "info", "in k3s"});
        html_raw(html, "Kubernetes decides where its pods run.");
        end_entry(html);
    } else if (w->data_from != NULL) {
        begin_entry(html, w->name, &(struct page_look){"idle", "info", "follows"});
        html_put(html, "It runs where %s has its data.", w->data_from);
        end_entry(html);
    } else if (w->pair == NULL) {
        put_instances(html, page, workload, w);
    }
    for (size_t i = 0; i < status->pair_count; i++)
        if (strcmp(status->pairs[i].name, workload->name) == 0)
            put_pair(html, &status->pairs[i]);
}

void page_app_failure(struct html *html, const struct page *page)
{
    const struct status *status = page->status;
    const struct desired_links *links = NULL;
    size_t count = 0;

    html_card(html, "failure", "If a Pi fails");
    html_raw(html, "<ul class=\"plain entries\">\n");
    for (const struct status_app *own = NULL; (own = page_next_workload(page, own)) != NULL;) {
        const struct desired_workload *w = desired_workload(status->desired, own->name);

        if (own->off || own->schedule != NULL)
            continue;
        if (w != NULL)
            links = w->links;
        put_workload(html, page, own);
        count++;
    }
    for (size_t i = 0; links != NULL && i < status->app_count; i++)
        if (!status->apps[i].off && text_list_has(links->workloads, status->apps[i].name))
            put_workload(html, page, &status->apps[i]);
    html_raw(html, "</ul>");
    if (count == 0)
        html_raw(html, "<p class=\"empty\">No process of it keeps running, so none fails over. "
                       "Any data stays on its Pi.</p>");
    else if (has_trouble(status, "tie-breaker"))
        html_raw(html, "<p class=\"cause\"><b>The router does not answer. Until it does, no "
                       "virtual IP and no data fails over.</b></p>");
    html_raw(html, "</section>\n");
}
