/* Publishes the time of this node's newest copy of each folder, and its current copies. */
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/os_current.h"
#include "agent/data/copy/uv_copier_inside.h"
#include "agent/runtime/task.h"

struct listing {
    struct copier *copier;
    struct value_copies newest;
    struct newest_copy *list;
    size_t count;
    int rc;
};

static struct worker *choose_worker(const struct copier *copier)
{
    return self_choose_worker(copier->self, NULL, DISK_WORK_SHORT, copier->wire->git);
}

/* When the record is full, the copy replaces the oldest entry if it is newer. */
static void add_copy(struct value_copies *newest, uint64_t folder, int64_t time)
{
    size_t at = 0, oldest = 0;

    for (; at < newest->count && newest->copies[at].folder != folder; at++)
        if (newest->copies[at].time < newest->copies[oldest].time)
            oldest = at;
    if (at == VALUE_COPIES_MAX)
        at = oldest;
    else if (at == newest->count)
        newest->count++;
    if (time > newest->copies[at].time) {
        newest->copies[at].folder = folder;
        newest->copies[at].time = time;
    }
}

static void list_copies(void *value, struct store *store)
{
    struct listing *listing = value;
    struct copy_info *list = NULL;
    const char *state_dir = listing->copier->self->config->state_dir;
    size_t count = 0, folders = 0;
    node_id folder; /* a folder id is written as a node id is */

    (void)store;
    listing->rc = os_copies_list(state_dir, NULL, &list, &count, NULL);
    for (size_t i = 0; i < count; i++)
        if (!list[i].damaged && node_id_parse(list[i].folder, &folder) == ERR_NONE)
            add_copy(&listing->newest, folder.v, list[i].time);
    for (size_t i = 0; i < count; i++)
        folders += list[i].is_newest;
    listing->list = calloc(folders + 1, sizeof *listing->list);
    for (size_t i = 0; listing->list != NULL && i < count; i++) {
        if (list[i].is_newest)
            listing->list[listing->count++] =
                (struct newest_copy){list[i], os_copies_verdict(state_dir, &list[i]),
                                     .asks_for_test = os_copies_asks_for_test(state_dir, &list[i])};
        if ((i + 1 == count || list[i + 1].is_newest) && os_copies_are_short(state_dir, &list[i]))
            listing->list[listing->count - 1].short_since = list[i].time;
    }
    free(list);
}

static void on_listed(void *value)
{
    const struct listing *listing = value;
    struct copier *copier = listing->copier;

    copier->listings--;
    if (copier->jobs == NULL) /* a verification that has waited takes the new copy */
        job_queue_end(&copier->background->queue, &copier->transfers);
    if (listing->rc == ERR_NONE)
        queue_submit(copier->queue,
                     &(struct node_event){.type = NODE_COPIES, .copies = listing->newest});
    if (listing->rc == ERR_NONE && listing->list != NULL && copier->instances != NULL)
        verifier_update(copier, listing->list, listing->count);
    free(listing->list);
}

void copier_publish(struct copier *copier)
{
    struct listing listing = {.copier = copier};
    struct err err;

    if (task_start(choose_worker(copier), list_copies, on_listed, &listing, sizeof listing, &err) ==
        ERR_NONE)
        copier->listings++;
    copier_publish_current(copier);
}

/* ---- current copies ---- */

struct current_listing {
    struct copier *copier;
    struct current_entry *list;
    size_t count;
    int rc;
};

static void list_current(void *value, struct store *store)
{
    struct current_listing *listing = value;

    (void)store;
    listing->rc = os_current_list(listing->copier->self->config->state_dir, &listing->list,
                                  &listing->count, NULL);
}

static void publish_current(struct copier *copier, const char *instance,
                            const struct value_current *copy)
{
    const struct value_current known =
        node_current_on(copier->self->node, copier->self->identity.id, instance);
    struct node_event event = {.type = NODE_CURRENT, .current.copy = *copy};

    if (known.folder == copy->folder && known.epoch == copy->epoch && known.time == copy->time &&
        known.fingerprint == copy->fingerprint && known.is_used == copy->is_used)
        return;
    memcpy(event.current.instance, instance, strlen(instance));
    queue_submit(copier->queue, &event);
}

static bool is_listed(const struct current_listing *listing, const char *instance)
{
    for (size_t i = 0; i < listing->count; i++)
        if (strcmp(listing->list[i].instance, instance) == 0)
            return true;
    return false;
}

static void on_current_listed(void *value)
{
    const struct current_listing *listing = value;
    struct copier *copier = listing->copier;
    bool is_valid = listing->rc == ERR_NONE && copier->instances != NULL;
    char instance[DATA_INSTANCE_MAX] = "";

    while (is_valid && node_next_current(copier->self->node, instance))
        if (!is_listed(listing, instance))
            publish_current(copier, instance, &(struct value_current){0});
    for (size_t i = 0; is_valid && i < listing->count; i++)
        publish_current(copier, listing->list[i].instance, &listing->list[i].copy);
    if (copier->jobs == NULL && copier->listings == 0)
        job_queue_end(&copier->background->queue, &copier->transfers);
    free(listing->list);
}

void copier_publish_current(struct copier *copier)
{
    const struct current_listing listing = {.copier = copier};

    (void)task_start(choose_worker(copier), list_current, on_current_listed, &listing,
                     sizeof listing, NULL);
}
