#include "tools/agentctl/apps/push/summary.h"

#include <string.h>

/* Whether another Pi than its own could run @item now. */
static bool can_move(const struct listing_item *item)
{
    return json_array_size(item->nodes) > (listing_has_name(item->nodes, item->node) ? 1U : 0U);
}

static bool moves_with_data(const struct desired_workload *w, const struct listing_item *item)
{
    return w->backup.current && !w->backup.stays && can_move(item);
}

static void describe_copy(const struct desired_workload *w, const struct listing *list,
                          const struct listing_item *item, struct text *out)
{
    const struct listing_entry *copy = listing_newest_copy(item, item->node);

    if (item->backup == LISTING_BACKUP_NONE)
        text_put(out, "it has no backup%s\n",
                 w->backup.suspend ? ", because of backup.suspend" : " until that Pi is upgraded");
    else if (copy != NULL)
        text_put(out, "its last copy is on %s, from %s\n", copy->node, copy->time);
    else if (list->problems != NULL)
        text_put(out, "%s may have copies, but does not answer\n", list->problems->node);
    else if (json_array_size(list->nodes) < 2)
        text_put(out, "no other Pi is there to take a copy\n");
    else
        text_put(out,
                 "its first copy to another Pi is still to come: see ssh covey@%s.local data\n",
                 item->node);
}

static void describe_failover(const struct listing_item *item, const char *name, struct text *out)
{
    if (can_move(item))
        text_put(out, "if %s is off, %s runs on another Pi", item->node, name);
    else
        text_put(out, "if %s is off, %s is down, because no other Pi can run it now", item->node,
                 name);
}

/* Says what an app with data and a current copy does without its Pi, and names the choice. */
static void describe_choice(const struct desired_workload *w, const char *name, struct text *out)
{
    if (w->backup.failover_s > 0)
        text_put(out, "after a power cut it starts from its copy after %u s\n",
                 (unsigned)w->backup.failover_s);
    else
        text_put(out,
                 "after a power cut it waits for its Pi or for \"restore %s\", unless you set "
                 "backup.failoverAfterSeconds\n",
                 name);
}

static void describe_unwritten(const struct desired_workload *w, const struct listing *list,
                               const struct listing_item *item, const char *name, struct text *out)
{
    bool is_copied = item->backup != LISTING_BACKUP_NONE && json_array_size(list->nodes) > 1;

    text_put(out, "%s has written no files yet; what it writes is kept on %s, %s\n", name,
             item->node, is_copied ? "with a copy on another Pi" : "without a copy on another Pi");
    describe_failover(item, name, out);
    if (!moves_with_data(w, item)) {
        text_put(out, "; once it has data, it waits for its Pi\n");
        return;
    }
    text_put(out, "; once it has data, it moves for a reboot, and ");
    describe_choice(w, name, out);
}

static void describe_wait(const struct desired_workload *w, const struct listing_item *item,
                          const char *name, struct text *out)
{
    if (moves_with_data(w, item)) {
        text_put(out, "%s moves to another Pi for a reboot of %s; ", name, item->node);
        describe_choice(w, name, out);
    } else {
        text_put(out, "if %s is off, %s waits for it; agentctl status then says what you can do\n",
                 item->node, name);
    }
}

static void describe_instance(const struct desired_workload *w, const struct listing *list,
                              const struct listing_item *item, struct text *out)
{
    const char *name = w->replicas > 1 ? item->name : w->name;
    /* The claim follows the first file by a moment. */
    bool has_files = item->size.known && !item->empty;
    bool has_data = item->claim.exists || has_files || w->data == DESIRED_DATA_KEEP;

    if (w->data == DESIRED_DATA_SCRATCH || w->data == DESIRED_DATA_UNSET) {
        text_put(out, "%s keeps no data; ", w->name);
        describe_failover(item, "it", out);
        text_put(out, "\n");
    } else if (!has_data) {
        describe_unwritten(w, list, item, name, out);
    } else {
        text_put(out, "the data of %s is on %s; ", name, item->node);
        describe_copy(w, list, item, out);
        describe_wait(w, item, name, out);
    }
}

void summary_describe_app(const struct desired *desired, const char *app,
                          const struct listing *list, struct text *out)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];
        const struct desired_workload *w = desired_workload(desired, item->workload);
        bool has_own_folder = w != NULL && !w->cron && w->data_from == NULL && w->pair == NULL;

        if (!has_own_folder || strcmp(w->app, app) != 0 || item->state != LISTING_IN_USE)
            continue;
        if (w->data != DESIRED_DATA_SCRATCH || text_ends_with(item->name, ".0"))
            describe_instance(w, list, item, out);
    }
}

void summary_describe_leftovers(const char *app, const struct listing *list, struct text *out)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];
        bool has_name =
            text_starts_with(item->name, app) && strcmp(item->name + strlen(app), ".0") == 0;

        if (has_name && item->state == LISTING_ORPHANED && item->claim.exists)
            text_put(out,
                     "warning: a removed app named %s has left its data on %s, and this app gets "
                     "that folder. To start without it, see docs/reference/logins.md, \"Remove an "
                     "app\"\n",
                     app, item->node);
    }
}
