/* Says whether all databases of a server load, after its backup and after its restore. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/backup.h"
#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"

#define NAMES_TEXT 128

static bool is_verified_on_schedule(const struct context *context, const char *workload)
{
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, workload);
    bool is_verified = w != NULL && w->backup.verify_schedule != NULL;

    desired_free(desired);
    return is_verified;
}

static void print_verified(const struct context *context, const struct listing_item *item,
                           const struct listing_entry *copy, const char *id)
{
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, item->workload);
    char checks[BACKUP_CHECKS_TEXT];

    backup_describe_checks(w != NULL ? &w->backup : NULL, copy->kind == LISTING_DUMP, checks);
    printf("The copy %s of %s restores.\nChecked: %s.\n", id, item->name, checks);
    desired_free(desired);
}

static int verify_item(const struct context *context, const struct listing_item *item,
                       struct err *err)
{
    const struct listing_entry *copy = choose_verified_copy(item);
    json_t *operation;
    int rc;

    if (item->operation != NULL)
        return data_refuse_busy(item, err);
    if (copy == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no reachable Pi has a copy of %s. To make one: agentctl data backup %s",
                       item->name, item->name);
    rc = data_perform(context, data_make_request(item, "verify", copy->node), &operation, err);
    if (rc == ERR_NONE && context->json)
        print_json(context, operation);
    else if (rc == ERR_NONE && !context->quiet)
        print_verified(context, item, copy, answer_read_operation(operation).copy_id);
    json_decref(operation);
    return rc;
}

int data_verify(const struct context *context, const struct listing *list, const char *name)
{
    struct err err;
    const struct listing_item *item = choose_item(list, name, &err);

    if (item == NULL)
        data_warn_incomplete(list);
    return item != NULL && verify_item(context, item, &err) == ERR_NONE ? 0 : fail(&err);
}

int data_check_new_dump(const struct context *context, const char *name, struct err *err)
{
    struct listing list = {0};
    int rc = client_get_data(context, "/v1/data?all=1", &list, err);
    const struct listing_item *item = choose_item(&list, name, NULL);
    const struct listing_entry *copy = item != NULL ? choose_verified_copy(item) : NULL;

    fflush(stdout);
    if (copy != NULL && copy->awaits_verification &&
        is_verified_on_schedule(context, item->workload))
        rc = data_perform(
            context,
            json_pack("{s:s, s:s, s:s}", "type", "verify", "name", name, "node", copy->node), NULL,
            err);
    listing_free(&list);
    if (rc == ERR_NONE)
        return rc;
    err->code = ERR_DEGRADED;
    return err_wrap(err, "the copy is stored, but has not passed its verification");
}

static void join_names(const json_t *names, char text[NAMES_TEXT])
{
    for (size_t i = 0; json_is_string(json_array_get(names, i)); i++)
        text_join(text, NAMES_TEXT, ", ", "%s", json_string_value(json_array_get(names, i)));
}

int data_check_restored(const struct context *context, const char *name, struct err *err)
{
    struct listing list = {0};
    char apps[NAMES_TEXT] = "";

    if (client_get_data(context, "/v1/data?all=1", &list, err) != ERR_NONE)
        return err_wrap(err, "the data is restored, but its databases cannot be listed");
    for (size_t i = 0; i < list.count; i++)
        if (name == NULL || strcmp(list.items[i].name, name) == 0)
            join_names(list.items[i].unloaded, apps);
    listing_free(&list);
    fflush(stdout);
    if (apps[0] == '\0')
        return ERR_NONE;
    return err_set(err, ERR_DEGRADED,
                   "the database of %s did not load, and is closed. The others are restored. For "
                   "the next step, see: agentctl status",
                   apps);
}

bool data_has_disk_failure(const struct context *context, const char *node)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool found = answer_has_disk_failure(status, node);

    json_decref(status);
    return found;
}

bool data_move_needs_check(const struct context *context, const struct listing_item *item)
{
    bool can_dump = item->backup == LISTING_BACKUP_DUMP && !item->off;

    return can_dump && data_has_disk_failure(context, item->node);
}

int data_check_moved(const struct context *context, const struct listing_item *item,
                     struct err *err)
{
    struct listing list = {0};
    int rc = client_get_data(context, "/v1/data?all=1", &list, err);
    const struct listing_item *moved = rc == ERR_NONE ? choose_item(&list, item->name, err) : NULL;

    fflush(stdout);
    if (!context->quiet)
        fprintf(stderr, "Checking the data from the card of %s with a backup\n", item->node);
    rc = moved != NULL ? data_back_up(context, moved, NULL, err) : err->code;
    /* The first dump may connect while the server's address is still arriving. Damage fails both.
     */
    if (moved != NULL && rc != ERR_NONE)
        rc = data_back_up(context, moved, NULL, err);
    listing_free(&list);
    if (rc == ERR_NONE)
        rc = data_check_new_dump(context, item->name, err);
    if (rc == ERR_NONE)
        return rc;
    fprintf(stderr, "The card may have damaged it. For the earlier copies: agentctl data list %s\n",
            item->name);
    err->code = ERR_DEGRADED;
    return err_wrap(err, "%s was moved, but its check has failed", item->name);
}
