/* Says whether all databases of a server load, after its backup and after its restore. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"

#define NAMES_TEXT 128

static const struct listing_item *fetch_item(const struct context *context, const char *name,
                                             struct listing *list)
{
    struct err ignored; /* the command has had its effect, and the status reports the same */

    if (client_get_data(context, "/v1/data?all=1", list, &ignored) != ERR_NONE)
        return NULL;
    return choose_item(list, name, &ignored);
}

static bool is_verified_on_schedule(const struct context *context, const char *workload)
{
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, workload);
    bool is_verified = w != NULL && w->backup.verify_schedule != NULL;

    desired_free(desired);
    return is_verified;
}

int data_check_new_dump(const struct context *context, const char *name, struct err *err)
{
    struct listing list = {0};
    const struct listing_item *item = fetch_item(context, name, &list);
    const struct listing_entry *copy = item != NULL ? item->copies : NULL;
    json_t *operation = NULL;
    int rc = ERR_NONE;

    fflush(stdout);
    if (copy != NULL && copy->awaits_verification &&
        is_verified_on_schedule(context, item->workload))
        rc = data_perform(
            context,
            json_pack("{s:s, s:s, s:s}", "type", "verify", "name", name, "node", copy->node),
            &operation, err);
    json_decref(operation);
    listing_free(&list);
    if (rc == ERR_NONE)
        return rc;
    err->code = ERR_DEGRADED;
    return err_wrap(err, "the copy is stored, but has not passed its verification");
}

int data_check_restored(const struct context *context, const char *name, struct err *err)
{
    struct listing list = {0};
    const struct listing_item *item = fetch_item(context, name, &list);
    char apps[NAMES_TEXT] = "";

    for (size_t i = 0; item != NULL && i < json_array_size(item->unloaded); i++) {
        const char *app = json_string_value(json_array_get(item->unloaded, i));

        text_join(apps, sizeof apps, ", ", "%s", app != NULL ? app : "");
    }
    listing_free(&list);
    fflush(stdout);
    if (apps[0] == '\0')
        return ERR_NONE;
    return err_set(err, ERR_DEGRADED,
                   "the database of %s did not load, and is closed. The others are restored. For "
                   "the next step, see: agentctl status",
                   apps);
}
