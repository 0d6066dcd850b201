#include "tools/agentctl/data/job_order.h"

#include <assert.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"
#include "proto/wire/points.h"

struct folder_order folder_order_make(const struct listing_item *item,
                                      const struct listing_entry *source, const char *node)
{
    struct folder_order folder = {"new", item->name, node, .has_claim = item->claim.exists,
                                  .epoch = item->claim.epoch};

    if (source == NULL)
        return folder;
    folder.type = source->kind == LISTING_DUMP ? "restore-dump" : "restore";
    folder.source_node = source->node;
    folder.source = source->path;
    /* The folder keeps its identity, and with it its copies. Another instance's gets a new one. */
    if (strcmp(source->name, item->name) == 0)
        folder.identity = source->folder;
    return folder;
}

json_t *folder_order_encode(const struct folder_order *folder)
{
    return json_pack("{s:s, s:s, s:s, s:s*, s:s*, s:s*, s:o*}", "type", folder->type, "name",
                     folder->name, "node", folder->node, "sourceNode", folder->source_node,
                     "source", folder->source, "folder", folder->identity, "epoch",
                     folder->has_claim ? json_integer(folder->epoch) : NULL);
}

int folder_order_decode(json_t *json, struct folder_order *folder, struct err *err)
{
    static const char *const types[] = {"restore", "restore-dump", "new", NULL};
    json_int_t epoch = -1;
    json_error_t error;

    *folder = (struct folder_order){0};
    if (json_unpack_ex(json, &error, 0, "{s:s, s:s, s:s, s?s, s?s, s?s, s?I}", "type",
                       &folder->type, "name", &folder->name, "node", &folder->node, "sourceNode",
                       &folder->source_node, "source", &folder->source, "folder", &folder->identity,
                       "epoch", &epoch) != 0)
        return err_set(err, ERR_INVALID, "the order's folder is not valid: %s", error.text);
    if (!text_list_has(types, folder->type))
        return err_set(err, ERR_INVALID, "a restore cannot perform \"%.32s\"", folder->type);
    if ((folder->source == NULL) != (folder->source_node == NULL))
        return err_set(err, ERR_INVALID, "the order's source needs a path and a node");
    folder->has_claim = epoch >= 0;
    folder->epoch = folder->has_claim ? epoch : 0;
    return ERR_NONE;
}

static bool is_consistent(const struct job_order *order)
{
    bool has_folder = order->folder.name != NULL;

    if (order->from != NULL)
        return name_valid(order->from) && order->by == NULL && order->former == NULL &&
               !has_folder && !order->is_alone;
    if (order->by == NULL || order->of == NULL || order->is_dry)
        return false;
    if (order->former == NULL)
        return has_folder;
    return name_valid(order->former) && !order->is_alone && (has_folder || order->only != NULL);
}

bool job_order_add_text(json_t *json, const char *name, const char *text)
{
    return text == NULL || json_object_set_new(json, name, json_string(text)) == 0;
}

json_t *job_order_encode(const struct job_order *order)
{
    json_t *json = json_pack("{s:s, s:I, s:b, s:b, s:b, s:b, s:b}", "type", "restore", "at",
                             (json_int_t)order->time, "keepCode", order->keeps_code, "dryRun",
                             order->is_dry, "needsOneMoment", order->needs_one_moment, "isAlone",
                             order->is_alone, "force", order->is_forced);
    bool is_whole = job_order_add_text(json, "from", order->from) &&
                    job_order_add_text(json, "point", order->point) &&
                    job_order_add_text(json, "only", order->only) &&
                    job_order_add_text(json, "file", order->file) &&
                    job_order_add_text(json, "by", order->by) &&
                    job_order_add_text(json, "of", order->of) &&
                    job_order_add_text(json, "former", order->former);

    assert(is_consistent(order));
    /* It is in an array, because the agent takes an object for one value for each node. */
    if (is_whole && order->folder.name != NULL)
        is_whole = json_object_set_new(json, "folders",
                                       json_pack("[o]", folder_order_encode(&order->folder))) == 0;
    if (is_whole)
        return json;
    json_decref(json);
    return NULL;
}

int job_order_decode(json_t *json, struct job_order *order, struct err *err)
{
    int keeps_code = 0, is_dry = 0, needs_one_moment = 0, is_alone = 0, is_forced = 0;
    json_t *folder = NULL;
    json_int_t time = 0;
    json_error_t error;

    *order = (struct job_order){0};
    if (json_unpack_ex(json, &error, 0,
                       "{s?s, s?s, s?I, s?s, s?s, s?b, s?b, s?b, s?s, s?s, s?[o!], s?s, s?b, s?b}",
                       "from", &order->from, "point", &order->point, "at", &time, "only",
                       &order->only, "file", &order->file, "keepCode", &keeps_code, "dryRun",
                       &is_dry, "needsOneMoment", &needs_one_moment, "by", &order->by, "of",
                       &order->of, "folders", &folder, "former", &order->former, "isAlone",
                       &is_alone, "force", &is_forced) != 0)
        return err_set(err, ERR_INVALID, "the order is not valid: %s", error.text);
    if (folder != NULL && folder_order_decode(folder, &order->folder, err) != ERR_NONE)
        return ERR_INVALID;
    if (text_equals(order->point, "")) /* Covey 0.7 sends that beside a time */
        order->point = NULL;
    order->time = time;
    order->keeps_code = keeps_code;
    order->is_dry = is_dry;
    order->needs_one_moment = needs_one_moment;
    order->is_alone = is_alone;
    order->is_forced = is_forced;
    if (!is_consistent(order))
        return err_set(err, ERR_INVALID, "the order names neither an app's points nor a folder");
    return ERR_NONE;
}

static bool is_complete(const struct job_task *task)
{
    if (task->type == JOB_FETCH)
        return task->point != NULL;
    if (task->type == JOB_RESUME)
        return task->resumed != NULL;
    if (task->type == JOB_ROLL_BACK)
        return task->part != NULL && task->copy_time > 0;
    if (task->type != JOB_KEEP || task->point != NULL)
        return true;
    return task->by != NULL && (task->left != NULL ? task->of != NULL : task->part != NULL);
}

int job_task_decode(json_t *json, struct job_task *task, struct err *err)
{
    static const char *const types[] = {"first",   "create", "push",           "fetch", "keep",
                                        "restore", "resume", POINTS_ROLL_BACK, NULL};
    int is_forced = 0, has_succeeded = 0, was_away = 0;
    json_error_t error;
    json_int_t left_after = -1, copy_time = 0;
    const char *type;
    unsigned index = 0;

    *task = (struct job_task){0};
    if (json_unpack_ex(json, &error, 0,
                       "{s:s, s?s, s?s, s?s, s?s, s?s, s?s, s?s, s?s, s?b, s?b, s?b, s?I, s?I}",
                       "type", &type, "app", &task->app, "point", &task->point, "part", &task->part,
                       "left", &task->left, "leftOn", &task->left_on, "by", &task->by, "of",
                       &task->of, "restore", &task->resumed, "force", &is_forced, "succeeded",
                       &has_succeeded, "wasAway", &was_away, "leftAfter", &left_after, "copyTime",
                       &copy_time) != 0)
        return err_set(err, ERR_INVALID, "the order is not valid: %s", error.text);
    while (types[index] != NULL && strcmp(types[index], type) != 0)
        index++;
    task->type = index;
    task->copy_time = copy_time;
    if (types[index] == NULL || !is_complete(task))
        return err_set(err, ERR_INVALID, "the order has an unknown type, or lacks a member");
    task->is_forced = is_forced;
    task->has_succeeded = has_succeeded;
    task->was_away = was_away;
    task->left_after_us = left_after;
    return task->type == JOB_RESTORE ? job_order_decode(json, &task->restore, err) : ERR_NONE;
}
