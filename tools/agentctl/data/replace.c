/* Submits the restore of one folder to the agent that is to run its job. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"

struct submission {
    char app[NODE_NAME_MAX + 1], node[NODE_NAME_MAX + 1];
};

/* The job runs on @wanted, unless that is NULL or has Covey 0.7. It then runs on this node. */
static int place_job(const struct context *context, const char *name, const char *wanted,
                     struct submission *to, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err), *states;
    const char *node = answer_read_self(status).name;
    struct answer_workload workload;

    if (status == NULL)
        return err->code;
    snprintf(to->app, sizeof to->app, "%.*s", (int)strcspn(name, "."), name);
    workload = answer_find_workload(status, to->app);
    if (workload.json != NULL)
        snprintf(to->app, sizeof to->app, "%s", workload.app);
    states = points_ask_states(context, to->app, NULL);
    if (wanted != NULL && answer_find_state(states, wanted).takes_folders)
        node = wanted;
    snprintf(to->node, sizeof to->node, "%s", node);
    json_decref(states);
    json_decref(status);
    return ERR_NONE;
}

/* A pair's folders are set aside on both of its Pis. A restore must not need a card that has
 * failed. */
static bool can_have_point(const struct context *context, const struct listing_item *item,
                           const char *job_node)
{
    return item->state == LISTING_IN_USE && item->standby == NULL &&
           !data_has_disk_failure(context, item->node) && !data_has_disk_failure(context, job_node);
}

/* Standard output belongs to the command, so the job's lines go to standard error. */
static int submit(const struct context *context, const struct submission *to,
                  const struct job_order *order, json_t **operation, struct err *err)
{
    struct context aside = *context;
    json_t *result;
    int rc;

    aside.json = true;
    rc = points_run_job(&aside, to->app, to->node, job_order_encode(order), &result, err);
    if (operation != NULL)
        *operation = json_incref(answer_read_result(result).operation);
    json_decref(result);
    return rc;
}

/* A folder that has got no point beforehand gets one afterwards, which only names it. */
static int submit_alone(const struct context *context, const struct submission *to,
                        const struct listing_item *item, struct job_order order, json_t **operation,
                        struct err *err)
{
    bool has_only_standby = item->state != LISTING_IN_USE && item->standby_size.known;
    const struct left_folder left = {
        item->name, order.folder.node, has_only_standby ? item->standby : item->node,
        order.by,   order.of,          item};

    order.is_alone = true;
    if (submit(context, to, &order, operation, err) != ERR_NONE)
        return err->code;
    if (item->state == LISTING_IN_USE || has_only_standby)
        data_note_left_folder(context, &left);
    return ERR_NONE;
}

int data_replace_folder(const struct context *context, const struct listing_item *item,
                        struct job_order order, json_t **operation, struct err *err)
{
    bool is_empty = text_equals(order.folder.type, "new");
    char warning[ERR_TEXT_MAX];
    struct submission to;
    int rc;

    if (operation != NULL)
        *operation = NULL;
    /* The job runs where the folder arrives, because it cannot end without that node anyway. One
     * that reads databases stays here: a Pi that needs signatures dumps none for another. */
    if (place_job(context, item->name, order.only == NULL ? order.folder.node : NULL, &to, err) !=
        ERR_NONE)
        return err->code;
    if (order.folder.name != NULL &&
        data_find_warning(item->name, is_empty ? "new" : "restore", warning))
        fprintf(stderr, "warning: %s\n", warning);
    if (order.former == NULL && !can_have_point(context, item, to.node))
        return submit_alone(context, &to, item, order, operation, err);
    rc = submit(context, &to, &order, operation, err);
    if ((rc != ERR_NOSPACE && rc != ERR_LIMIT) || order.former != NULL)
        return rc;
    if (!order.is_forced) {
        if (strstr(err->text, "--force") == NULL)
            text_join(err->text, sizeof err->text, ". ",
                      "To go on without a point for an undo, add --force");
        return rc;
    }
    fprintf(stderr, "No point has what this replaces: %s\n", err->text);
    return submit_alone(context, &to, item, order, operation, err);
}

/* By the clock of that Pi, which may differ from this one's. -1: it is not known. */
static int64_t find_last_aside(const struct left_folder *left)
{
    if (left->before == NULL)
        return -1;
    for (const struct listing_entry *other = left->before->others; other != NULL;
         other = other->next)
        if (other->kind == LISTING_ASIDE && text_equals(other->node, left->left_on))
            return other->time_us;
    return 0;
}

void data_note_left_folder(const struct context *context, const struct left_folder *left)
{
    struct context silent = *context;
    char instance[INSTANCE_MAX];
    struct submission to;
    struct err ignored;

    silent.quiet = true;
    snprintf(instance, sizeof instance, "%s%s", left->name,
             strchr(left->name, '.') == NULL ? ".0" : "");
    if (place_job(context, instance, left->node, &to, &ignored) == ERR_NONE)
        (void)points_run_job(&silent, to.app, to.node,
                             json_pack("{s:s, s:s, s:s*, s:I, s:s, s:s}", "type", "keep", "left",
                                       instance, "leftOn", left->left_on, "leftAfter",
                                       (json_int_t)find_last_aside(left), "by", left->by, "of",
                                       left->of),
                             NULL, &ignored);
}
