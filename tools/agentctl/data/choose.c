#include "tools/agentctl/data/choose.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/lib/agentctl.h"

bool item_has_name(const struct listing_item *item, const char *name)
{
    const char *own = item->name;
    size_t len = strlen(name);

    return strncmp(own, name, len) == 0 && (own[len] == '\0' || own[len] == '.');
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
        err_set(
            err, ERR_NOTFOUND,
            "no data of %s was found. agentctl data lists all folders. A linked database is in the "
            "folder of its server, such as postgres",
            name);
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

const struct listing_entry *choose_entry(const struct listing_item *item, const char *id,
                                         struct err *err)
{
    const char *name = item->name;
    size_t len = strcspn(id, "@");
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *entry = listing_next(item, NULL); entry != NULL;
         entry = listing_next(item, entry)) {
        const char *own = entry->id;
        if (strncmp(own, id, len) != 0 || own[len] != '\0' ||
            (id[len] == '@' && strcmp(entry->node, id + len + 1) != 0))
            continue;
        if (found != NULL) {
            err_set(err, ERR_INVALID, "%s is on several nodes. Name one, such as %s@%s or %s@%s",
                    own, own, found->node, own, entry->node);
            return NULL;
        }
        found = entry;
    }
    if (found == NULL)
        err_set(err, ERR_NOTFOUND, "%s has no copy %s. agentctl data list %s shows its copies",
                name, id, name);
    return found;
}

/* The copies are sorted newest first. Returns the newest one of the last folder that was in use
 * before the present one had any copy, or NULL. */
static const struct listing_entry *find_earlier_folder(const struct listing_item *item)
{
    const struct listing_entry *earlier = NULL;

    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, item->folder) == 0)
            earlier = NULL;
        else if (earlier == NULL)
            earlier = copy;
    }
    /* That folder may have been restored since, and have newer copies. */
    for (const struct listing_entry *copy = item->copies; earlier != NULL && copy != NULL;
         copy = copy->next)
        if (strcmp(copy->folder, earlier->folder) == 0)
            return copy;
    return NULL;
}

/* Whether @item's claim names another folder than @entry. A restore and a move keep the identity,
 * so a card that has returned, or the target of an interrupted move, has an outdated folder with
 * the same one. */
static bool is_outdated(const struct listing_item *item, const struct listing_entry *entry)
{
    return item->claim.exists &&
           (strcmp(entry->node, item->node) != 0 ||
            (strcmp(entry->folder, item->folder) != 0 && entry->folder[0] != '\0'));
}

/* The folder whose identity is @id, under whatever name; or else its newest copy; or NULL. */
static const struct listing_entry *find_by_identity(const struct listing *list, const char *id)
{
    const struct listing_entry *copy = NULL;

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];

        for (const struct listing_entry *entry = item->others; entry != NULL; entry = entry->next) {
            if (entry->kind == LISTING_FOLDER && strcmp(entry->folder, id) == 0 &&
                !(strcmp(item->folder, id) == 0 && item->workload[0] == '\0' &&
                  is_outdated(item, entry)))
                return entry;
        }
        if (strcmp(item->folder, id) == 0 && copy == NULL)
            copy = listing_newest_copy(item, NULL);
    }
    return copy;
}

static const struct listing_entry *choose_newest(const struct listing *list,
                                                 const struct listing_item *item, struct err *err)
{
    const struct listing_entry *silent = list->problems;
    const struct listing_entry *earlier = find_earlier_folder(item);
    const struct listing_entry *newest = listing_newest_copy(item, NULL);
    const struct listing_entry *newer = listing_newer_folder(item);
    const char *name = item->name;
    bool waits = item->state == LISTING_WAITING;

    if (earlier != NULL && newest != NULL)
        err_set(err, ERR_CONFLICT,
                "%s also has copies of an earlier folder. For the present one: agentctl data "
                "restore %s %s@%s. For the earlier folder: agentctl data restore %s %s@%s. "
                "agentctl data list %s shows all",
                name, name, newest->id, newest->node, name, earlier->id, earlier->node, name);
    else if (earlier != NULL)
        err_set(err, ERR_CONFLICT,
                "%s has copies of an earlier folder, so name the one to restore. For the earlier "
                "folder: agentctl data restore %s %s@%s. agentctl data list %s shows all",
                name, name, earlier->id, earlier->node, name);
    else if (waits && newest != NULL && item->standby != NULL && item->standby_size.known)
        err_set(err, ERR_CONFLICT,
                "the standby's folder on %s may be newer than every backup. To use it: agentctl "
                "data promote %s --accept-loss. To use the backup instead: agentctl data restore "
                "%s %s",
                item->standby, item->workload, name, newest->id);
    else if (waits && newest != NULL && newer != NULL)
        err_set(err, ERR_CONFLICT,
                "a folder on %s is newer than every copy of %s. To use it: agentctl data restore "
                "%s %s. To use the copy instead: agentctl data restore %s %s",
                newer->node, name, name, newer->id, name, newest->id);
    else if (newest != NULL)
        return newest;
    else if (item->copies != NULL)
        err_set(err, ERR_CORRUPT, "every copy of %s is damaged: agentctl data list %s", name, name);
    else if (item->others != NULL)
        err_set(err, ERR_NOTFOUND,
                "%s has no copy, but a folder that is not in use: agentctl data restore %s %s",
                name, name, item->others->id);
    else if (silent != NULL && item->state == LISTING_IN_USE)
        err_set(err, ERR_NOTFOUND,
                "no responding node has a copy of %s. %s may have one: run this again when it is "
                "back",
                name, silent->node);
    else if (silent != NULL)
        err_set(err, ERR_NOTFOUND,
                "no copy of %s was found, but %s did not answer (%s). To start without the data: "
                "agentctl data new %s",
                name, silent->node, silent->problem, name);
    else
        err_set(err, ERR_NOTFOUND,
                "%s has no copy. Restore an export with --from FILE, or start without the data: "
                "agentctl data new %s. For a linked database, see agentctl help points",
                name, name);
    return NULL;
}

/* The data of another name, as after a workload was renamed: its folder, or else its newest copy.
 */
static const struct listing_entry *choose_foreign(const struct listing *list,
                                                  const struct listing_item *other, struct err *err)
{
    const struct listing_entry *found = NULL;
    size_t count = 0;

    for (const struct listing_entry *entry = other->others; entry != NULL; entry = entry->next) {
        if (entry->kind != LISTING_FOLDER || is_outdated(other, entry))
            continue;
        if (other->folder[0] != '\0' && strcmp(entry->folder, other->folder) == 0)
            return entry;
        found = entry;
        count++;
    }
    if (count <= 1)
        return found != NULL ? found : choose_newest(list, other, err);
    err_set(err, ERR_CONFLICT, "%s has several folders. Name one, such as %s/%s", other->name,
            other->name, found->id);
    return NULL;
}

const struct listing_entry *choose_source(const struct listing *list,
                                          const struct listing_item *item, const char *id,
                                          struct err *err)
{
    const char *slash = id != NULL ? strchr(id, '/') : NULL;
    const struct listing_entry *found = NULL;
    const struct listing_item *other;
    char name[INSTANCE_MAX];

    if (id == NULL && item->claim.renamed)
        found = find_by_identity(list, item->folder);
    else if (id != NULL && id[0] != '\0')
        found = find_by_identity(list, id);
    if (found != NULL)
        return found;
    if (id == NULL)
        return choose_newest(list, item, err);
    snprintf(name, sizeof name, "%.*s", (int)strcspn(id, "/"), id);
    other = choose_item(list, name, err);
    if (slash != NULL)
        return other != NULL ? choose_entry(other, slash + 1, err) : NULL;
    if (other != NULL && other != item)
        return choose_foreign(list, other, err);
    return item != NULL ? choose_entry(item, id, err) : NULL;
}

bool choose_is_default(const struct listing_item *item, const struct listing_entry *source,
                       struct err *err)
{
    const char *name = item->name;

    if (source->problem[0] == '\0')
        return true;
    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, source->folder) != 0 || copy->damaged || copy->problem[0] != '\0')
            continue;
        err_set(err, ERR_CONFLICT,
                "the newest copy, %s, has failed its verification, so name the one to restore. For "
                "the one before it: agentctl data restore %s %s@%s. See agentctl data list %s",
                source->id, name, copy->id, copy->node, name);
        return false;
    }
    return true;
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
                "secrets again",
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
