#include "tools/agentctl/data/choose.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/report.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

bool item_has_name(const struct listing_item *item, const char *name)
{
    const char *own = item->name;
    size_t len = strlen(name);

    return strncmp(own, name, len) == 0 && (own[len] == '\0' || own[len] == '.');
}

bool item_has_folder(const struct listing_item *item, const char *id)
{
    size_t len = strcspn(id, "@");

    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (strncmp(other->id, id, len) == 0 && other->id[len] == '\0' &&
            (id[len] == '\0' || text_equals(other->node, id + len + 1)))
            return true;
    return false;
}

const struct listing_item *choose_by_folder(const struct listing *list, const char *id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].workload[0] == '\0' && item_has_folder(&list->items[i], id))
            return &list->items[i];
    return NULL;
}

int item_check_sole_folder(const struct listing *list, const struct listing_item *item,
                           const struct listing_entry *source, struct err *err)
{
    const struct listing_item former = listing_find(list, source->name);
    bool is_pair = item->standby != NULL; /* its second folder is its standby's */

    if (former.workload[0] != '\0' || is_pair || source->kind != LISTING_FOLDER)
        return ERR_NONE;
    for (const struct listing_entry *other = former.others; other != NULL; other = other->next)
        if (other->kind == LISTING_FOLDER && !other->emptied &&
            strcmp(other->node, source->node) != 0)
            return err_set(
                err, ERR_CONFLICT,
                "%s has a second folder on %s, which may have other writes. To take that one: "
                "agentctl restore %s %s/%s. For the one that was in use: agentctl restore %s "
                "%s/%s. Or first run: agentctl data remove %s %s --yes",
                former.name, other->node, item->workload, former.name, other->id, item->workload,
                former.name, source->id, former.name, other->id);
    return ERR_NONE;
}

static void refuse_name(const struct listing *list, const char *name, struct err *err)
{
    const char **workloads = (const char **)calloc(list->count + 1, sizeof *workloads);
    const char *closest = NULL;

    for (size_t i = 0; i < list->count && workloads != NULL; i++)
        workloads[i] = list->items[i].workload;
    if (workloads != NULL)
        closest = report_suggest(name, workloads);
    if (closest != NULL)
        err_set(err, ERR_NOTFOUND,
                "no data of %s was found; did you mean %s? agentctl data lists all folders", name,
                closest);
    else
        err_set(err, ERR_NOTFOUND,
                "no data of %s was found. agentctl data lists all folders. A linked database is in "
                "the folder of its server, such as postgres",
                name);
    free((void *)workloads);
}

const struct listing_item *choose_sole_item(const struct listing *list, const char *name,
                                            struct err *err)
{
    const struct listing_item *found = NULL;

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];

        if (!item_has_name(item, name))
            continue;
        if (found != NULL) {
            err_set(err, ERR_INVALID, "%s has several instances. Name one, such as %s or %s", name,
                    found->name, item->name);
            return NULL;
        }
        found = item;
    }
    if (found == NULL)
        refuse_name(list, name, err);
    return found;
}

const struct listing_item *choose_item(const struct listing *list, const char *name,
                                       struct err *err)
{
    const struct listing_item *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (item_has_name(&list->items[i], name) && list->items[i].state != LISTING_ORPHANED) {
            found = &list->items[i];
            count++;
        }
    }
    return count == 1 ? found : choose_sole_item(list, name, err);
}

bool item_is_unsettled(const struct listing *list, const struct listing_item *item)
{
    if (item == NULL || !item->claim.exists || item->workload[0] == '\0')
        return item != NULL && item->claim.renamed;
    if (listing_has_name(list->nodes, item->node))
        return !listing_has_name(item->nodes, item->node);
    return json_array_size(item->nodes) == 0;
}

const char *choose_node(const struct listing_item *item, const char *wanted, const char *preferred,
                        struct err *err)
{
    const char *any = json_string_value(json_array_get(item->nodes, 0));
    const char *name = item->name;
    const char *own = item->node;
    const char *secret = item->unreadable_secret;

    if (wanted != NULL && !listing_has_name(item->nodes, wanted)) {
        err_set(err, ERR_CONFLICT,
                "%s cannot run on %s. The node must be a live member that matches its nodeSelector "
                "and can decrypt %s%s: see agentctl members",
                name, wanted, secret != NULL ? "the secret " : "its secrets",
                secret != NULL ? secret : "");
        return NULL;
    }
    if (wanted != NULL)
        return wanted;
    if (listing_has_name(item->nodes, own))
        return own;
    if (listing_has_name(item->nodes, preferred))
        return preferred;
    if (any == NULL && secret != NULL)
        err_set(err, ERR_CONFLICT,
                "no live node that may run %s can decrypt the secret %s. Seal its value again "
                "(agentctl secret seal, or config APP seal for a pushed app), then repeat this",
                name, secret);
    else if (any == NULL)
        err_set(err, ERR_CONFLICT,
                "no live node matches the nodeSelector of %s and can decrypt its secrets. Replace "
                "the SD card (agentctl node replace %s), give another node the label, or seal its "
                "secrets again. For an app with devices, see docs/guides/devices.md",
                name, own[0] != '\0' ? own : "NODE");
    return any;
}

/* Only a node with the server's system verifies a dump, and the one that makes them has it. */
const struct listing_entry *choose_verified_copy(const struct listing_item *item)
{
    bool prefers_maker = item->data_format != NULL && item->dump_node != NULL;
    const struct listing_entry *newest = NULL;

    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, item->folder) != 0)
            continue;
        if (!prefers_maker || strcmp(copy->node, item->dump_node) == 0)
            return copy;
        if (newest == NULL)
            newest = copy;
    }
    return newest;
}
