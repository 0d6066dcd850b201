/* Asks the planner (agent/data/restore/plan.h) which copy or folder of one instance a command
 * takes, and puts its refusals into words. Pure. Results are borrowed from the list. */
#ifndef COVEY_AGENTCTL_DATA_SOURCE_H
#define COVEY_AGENTCTL_DATA_SOURCE_H

#include "agent/data/listing.h"
#include "agent/data/restore/plan.h"
#include "proto/base/err.h"

#define SOURCE_COMMAND_TEXT 256

enum source_use {
    SOURCE_TO_RESTORE, /* it replaces the folder */
    SOURCE_TO_EXPORT,
    SOURCE_TO_UPLOAD, /* by a schedule, which cannot answer a refusal */
};

struct source_query {
    const struct listing *list; /* may be NULL for SOURCE_TO_UPLOAD, or with an id of .item */
    const struct listing_item *item;
    const char *id; /* ID or ID@NODE. NULL: the newest */
    enum source_use use;
    const char *command;              /* what to type before an id. NULL: agentctl restore NAME */
    const struct listing_entry *live; /* the folder in use, if that can be read as it is */
};

/* Chooses among the entries of the item. The .origin of the source is its entry, or NULL for the
 * current copy. After an error, @choice has the refusal. */
int source_choose_own(const struct source_query *query, struct restore_choice *choice,
                      struct err *err);

/* The same, but the id may also be the name of another item, "NAME/ID" or the identity of a folder,
 * and a renamed instance gets the data of its former name. */
int source_choose(const struct source_query *query, struct restore_choice *choice, struct err *err);

/* The copy or unused folder @id of @item, whatever its state; or NULL. */
const struct listing_entry *source_find_entry(const struct listing_item *item, const char *id,
                                              struct err *err);

/* ---- for commands that have other sources too ---- */

/* Writes @prefix and the name of @source, and returns @text. */
const char *source_format_command(const char *prefix, const struct restore_source *source,
                                  char text[SOURCE_COMMAND_TEXT]);

/* The error for RESTORE_DAMAGED, RESTORE_FAILED_TEST or RESTORE_NO_MEMORY, which is the same in
 * every command. @before is the command that takes the source before, if there is one. */
int source_refuse_unsound(const struct restore_choice *choice, const char *name, const char *before,
                          struct err *err);

/* Writes what the owner must know about an accepted @choice. False: there is nothing. */
bool source_format_warning(const struct restore_choice *choice, char text[ERR_TEXT_MAX]);

#endif
