#include "tools/agentctl/data/source.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/k3s.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/choose.h"
#include "tools/agentctl/data/sources.h"

/* ---- the words that all commands share ---- */

const char *source_format_command(const char *prefix, const struct restore_source *source,
                                  char text[SOURCE_COMMAND_TEXT])
{
    bool has_place = source->kind == RESTORE_FROM_BACKUP && source->place != NULL;

    snprintf(text, SOURCE_COMMAND_TEXT, "%s%s%s%s", prefix, source->id != NULL ? source->id : "",
             has_place ? "@" : "", has_place ? source->place : "");
    return text;
}

int source_refuse_unsound(const struct restore_choice *choice, const char *name, const char *before,
                          struct err *err)
{
    const char *id = choice->source.id;

    if (choice->refusal == RESTORE_NO_MEMORY)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (choice->refusal == RESTORE_FAILED_TEST)
        return err_set(err, ERR_CONFLICT,
                       "the newest copy, %s, has failed its verification, so name the one to "
                       "take. For the one before it: %s. See agentctl data list %s",
                       id, before, name);
    if (choice->before.kind != RESTORE_FROM_NOTHING)
        return err_set(err, ERR_CORRUPT, "the copy %s of %s is damaged. For the one before it: %s",
                       id, name, before);
    return err_set(err, ERR_CORRUPT,
                   "the copy %s of %s is damaged, and no earlier one is sound. See: agentctl data "
                   "list %s",
                   id, name, name);
}

bool source_format_warning(const struct restore_choice *choice, char text[ERR_TEXT_MAX])
{
    const struct restore_source *source = &choice->source;

    text[0] = '\0';
    if (choice->skipped.kind != RESTORE_FROM_NOTHING)
        text_join(text, ERR_TEXT_MAX, " ", "The newer copy %s is damaged, so it is passed over.",
                  choice->skipped.id);
    if (source->is_damaged)
        text_join(text, ERR_TEXT_MAX, " ", "Warning: the copy %s is damaged.", source->id);
    else if (source->has_failed)
        text_join(text, ERR_TEXT_MAX, " ", "Warning: the copy %s has failed its verification: %s",
                  source->id, ((const struct listing_entry *)source->origin)->problem);
    return text[0] != '\0';
}

/* ---- the refusals for one instance. @prefix is what to type before an id ---- */

static int refuse_without_copy(const struct source_query *query, const char *prefix,
                               const struct restore_source *folder, struct err *err)
{
    const struct listing_entry *silent = query->list != NULL ? query->list->problems : NULL;
    bool is_in_use = query->item->state == LISTING_IN_USE;
    const char *name = query->item->name;

    if (folder->kind != RESTORE_FROM_NOTHING)
        return err_set(err, ERR_NOTFOUND, "%s has no copy, but a folder that is not in use: %s%s",
                       name, prefix, folder->id);
    if (silent != NULL && (is_in_use || query->use != SOURCE_TO_RESTORE))
        return err_set(err, ERR_NOTFOUND,
                       "no responding node has a copy of %s. %s may have one: run this again when "
                       "it is back",
                       name, silent->node);
    if (k3s_is_data_name(name))
        return err_set(err, ERR_NOTFOUND, "no reachable Pi has a copy of %s", name);
    if (query->use == SOURCE_TO_EXPORT && is_in_use)
        return err_set(err, ERR_NOTFOUND,
                       "%s has no copy to export yet. To make one: agentctl data backup %s", name,
                       name);
    if (silent != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "no copy of %s was found, but %s did not answer (%s). To start without the "
                       "data: agentctl restore %s --empty",
                       name, silent->node, silent->problem, name);
    return err_set(err, ERR_NOTFOUND,
                   "%s has no copy. Restore an export with --from FILE, or start without the data: "
                   "agentctl restore %s --empty",
                   name, name);
}

static int refuse_id(const struct source_query *query, struct err *err)
{
    bool may_be_renamed = query->list != NULL && query->use == SOURCE_TO_RESTORE;
    const struct listing_item *other =
        may_be_renamed ? choose_by_folder(query->list, query->id) : NULL;
    const char *name = query->item->name;

    if (other != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "%s has no folder %s, but %s has. If that is its former name: agentctl "
                       "restore %s %.*s",
                       name, query->id, other->name, query->item->workload,
                       (int)strcspn(other->name, "."), other->name);
    if (query->use == SOURCE_TO_RESTORE && text_equals(query->id, LISTING_CURRENT))
        return err_set(err, ERR_NOTFOUND,
                       "no responding Pi has a current copy of %s. agentctl data list %s shows its "
                       "other copies",
                       name, name);
    return err_set(err, ERR_NOTFOUND, "%s has no copy %s. agentctl data list %s shows its copies",
                   name, query->id, name);
}

static int refuse(const struct source_query *query, const char *prefix,
                  const struct restore_choice *choice, struct err *err)
{
    const struct restore_source *source = &choice->source, *other = &choice->other;
    char first[SOURCE_COMMAND_TEXT], second[SOURCE_COMMAND_TEXT];
    const char *name = query->item->name;

    source_format_command(prefix, source, first);
    source_format_command(prefix, other, second);
    switch (choice->refusal) {
    case RESTORE_NO_SOURCE:
        return refuse_without_copy(query, prefix, other, err);
    case RESTORE_NO_SUCH_ID:
        return refuse_id(query, err);
    case RESTORE_AMBIGUOUS:
        if (query->id == NULL)
            return err_set(err, ERR_CONFLICT, "%s has several folders. Name one, such as %s/%s",
                           name, name, other->id);
        return err_set(err, ERR_INVALID, "%s is on several nodes. Name one, such as %s@%s or %s@%s",
                       source->id, source->id, source->place, other->id, other->place);
    case RESTORE_EARLIER_FOLDER:
        if (source->kind == RESTORE_FROM_NOTHING)
            return err_set(err, ERR_CONFLICT,
                           "%s has copies of an earlier folder, so name the one to take. For the "
                           "earlier folder: %s. agentctl data list %s shows all",
                           name, second, name);
        return err_set(err, ERR_CONFLICT,
                       "%s also has copies of an earlier folder. For the present one: %s. For the "
                       "earlier folder: %s. agentctl data list %s shows all",
                       name, first, second, name);
    case RESTORE_NEWER_STANDBY:
        if (source->kind == RESTORE_FROM_NOTHING)
            return err_set(err, ERR_CONFLICT,
                           "%s has no backup here, but its standby's folder is on %s. If the other "
                           "Pi is off for good: agentctl restore %s --accept-loss",
                           name, other->place, query->item->workload);
        return err_set(err, ERR_CONFLICT,
                       "the standby's folder on %s may be newer than every backup. To use it: "
                       "agentctl restore %s --accept-loss. To use the backup instead: %s",
                       other->place, query->item->workload, first);
    case RESTORE_NEWER_FOLDER:
        return err_set(err, ERR_CONFLICT,
                       "a folder on %s is newer than every copy of %s. To use it: %s. To use the "
                       "copy instead: %s",
                       other->place, name, second, first);
    case RESTORE_REPEATED:
        return err_set(err, ERR_CONFLICT,
                       "%s has its data from its current copy already, and is on %s. Nothing has "
                       "changed. To go back to a backup, name one from: agentctl data list %s",
                       name, query->item->node, name);
    default:
        return source_refuse_unsound(choice, name,
                                     source_format_command(prefix, &choice->before, first), err);
    }
}

/* ---- the request ---- */

enum reach {
    REACH_OWN,
    REACH_FOREIGN,  /* the data of another name, as after a workload was renamed */
    REACH_IDENTITY, /* the copies of one folder, under whatever name */
};

/* Chooses among the data of @item, which need not be that of @query. */
static int plan_item(const struct source_query *query, const struct listing_item *item,
                     const char *id, enum reach reach, struct restore_choice *choice,
                     struct err *err)
{
    const struct source_query asked = {query->list, item, id, .use = query->use};
    bool takes_current = query->use == SOURCE_TO_RESTORE && reach == REACH_OWN;
    bool reads_present = query->use == SOURCE_TO_EXPORT && item->state == LISTING_IN_USE &&
                         !k3s_is_data_name(item->name);
    struct restore_sources sources = {0};
    struct restore_request request = {
        .sources = &sources,
        .part_count = 1,
        .only_reads = query->use == SOURCE_TO_EXPORT || query->use == SOURCE_TO_UPLOAD,
        .accepts_failed = query->use == SOURCE_TO_UPLOAD,
        .wants_present_folder = reads_present || reach == REACH_IDENTITY};
    char prefix[SOURCE_COMMAND_TEXT] = "";
    struct restore_plan plan;

    if (query->live != NULL)
        restore_sources_add(&sources,
                            (struct restore_source){RESTORE_FROM_FOLDER, .origin = query->live});
    request.parts[0] =
        sources_add_item(&sources, item,
                         (struct sources_scope){.has_current = takes_current,
                                                .offers_folder = reach == REACH_FOREIGN});
    request.parts[0].id = id;
    request.parts[0].is_repeated = takes_current && item->current.is_restored &&
                                   item->state == LISTING_IN_USE &&
                                   (id == NULL || text_equals(id, LISTING_CURRENT));
    restore_plan_make(&request, &plan);
    restore_sources_free(&sources);
    *choice = plan.choices[0];
    if (choice->refusal == RESTORE_ACCEPTED)
        return ERR_NONE;
    if (query->command != NULL)
        text_join(prefix, sizeof prefix, "", "%s ", query->command);
    else
        text_join(prefix, sizeof prefix, "", "agentctl restore %s ", query->item->name);
    if (query->item != item)
        text_join(prefix, sizeof prefix, "", "%s/", item->name);
    return refuse(&asked, prefix, choice, err);
}

int source_choose_own(const struct source_query *query, struct restore_choice *choice,
                      struct err *err)
{
    bool is_former_name = query->use == SOURCE_TO_EXPORT && query->id == NULL &&
                          query->item->state == LISTING_ORPHANED &&
                          !k3s_is_data_name(query->item->name);

    return plan_item(query, query->item, query->id, is_former_name ? REACH_FOREIGN : REACH_OWN,
                     choice, err);
}

const struct listing_entry *source_find_entry(const struct listing_item *item, const char *id,
                                              struct err *err)
{
    const struct source_query query = {.item = item, .id = id, .use = SOURCE_TO_EXPORT};
    struct restore_choice choice;

    return source_choose_own(&query, &choice, err) == ERR_NONE ? choice.source.origin : NULL;
}

/* The item that has the folder with the identity @id, which is then *@folder; or else one with a
 * copy of that folder; or NULL. */
static const struct listing_item *find_identity(const struct listing *list, const char *id,
                                                const struct listing_entry **folder)
{
    const struct listing_item *copied = NULL;

    for (const struct listing_item *item = list->items; item < list->items + list->count; item++) {
        bool has_identity = strcmp(item->folder, id) == 0;
        bool is_former_name = has_identity && item->workload[0] == '\0';

        for (*folder = item->others; *folder != NULL; *folder = (*folder)->next)
            if ((*folder)->kind == LISTING_FOLDER && strcmp((*folder)->folder, id) == 0 &&
                !(is_former_name && sources_is_outdated(item, *folder)))
                return item;
        if (has_identity && copied == NULL && listing_newest_copy(item, NULL) != NULL)
            copied = item;
    }
    return copied;
}

int source_choose(const struct source_query *query, struct restore_choice *choice, struct err *err)
{
    const struct listing_item *item = query->item, *other = NULL;
    const char *id = query->id, *slash = id != NULL ? strchr(id, '/') : NULL;
    bool is_renamed = id == NULL && item->claim.renamed && query->live == NULL &&
                      item->state != LISTING_ORPHANED && !item->current.is_newest_data;
    const struct listing_entry *folder = NULL;
    char name[INSTANCE_MAX];

    *choice = (struct restore_choice){.refusal = RESTORE_NO_SUCH_ID};
    if (is_renamed || (id != NULL && id[0] != '\0'))
        other = find_identity(query->list, is_renamed ? item->folder : id, &folder);
    if (other != NULL)
        return plan_item(query, other, folder != NULL ? folder->id : NULL, REACH_IDENTITY, choice,
                         err);
    if (id == NULL || (item->current.is_wanted && text_equals(id, LISTING_CURRENT)))
        return source_choose_own(query, choice, err);
    snprintf(name, sizeof name, "%.*s", (int)strcspn(id, "/"), id);
    other = choose_item(query->list, name, err);
    if (other != NULL && (slash != NULL || other != item))
        return plan_item(query, other, slash != NULL ? slash + 1 : NULL, REACH_FOREIGN, choice,
                         err);
    return slash != NULL ? err->code : source_choose_own(query, choice, err);
}
