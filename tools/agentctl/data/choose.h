/* Chooses from the list of GET /v1/data (agent/data/listing.h) what a command is about. Pure.
 * Results are borrowed from the list. NULL means that @err says why, and what to type instead. */
#ifndef COVEY_AGENTCTL_DATA_CHOOSE_H
#define COVEY_AGENTCTL_DATA_CHOOSE_H

#include "agent/data/listing.h"
#include "proto/base/err.h"

/* Whether @name is the instance of @item or its workload. */
bool item_has_name(const struct listing_item *item, const char *name);

/* Whether @id, or ID@NODE, names a folder of @item that is out of use. */
bool item_has_folder(const struct listing_item *item, const char *id);

/* The first item without a workload that has such a folder; NULL, without an error: none has. */
const struct listing_item *choose_by_folder(const struct listing *list, const char *id);

/* @source is about to become the folder of @item. If it is a former name's, that name's claim ends,
 * and nothing would report its second folder on a Pi that has returned. Errors: ERR_CONFLICT. */
int item_check_sole_folder(const struct listing *list, const struct listing_item *item,
                           const struct listing_entry *source, struct err *err);

/* The item of the instance @name, or of the workload @name if it has only one. */
const struct listing_item *choose_sole_item(const struct listing *list, const char *name,
                                            struct err *err);

/* The same, but beside a workload's one replica, the data of its former replicas does not count. */
const struct listing_item *choose_item(const struct listing *list, const char *name,
                                       struct err *err);

/* The copy of @item's folder that a verification is about; NULL, without an error: it has none. */
const struct listing_entry *choose_verified_copy(const struct listing_item *item);

/* Whether the choice of a node may be better in a moment: the workload of a new name is not known
 * yet, no node may run it, or the card that has replaced its own may not run it yet. @item may
 * be NULL. */
bool item_is_unsettled(const struct listing *list, const struct listing_item *item);

/* The node on which @item is to run: @wanted if that is not NULL, else its own node or the card
 * that has replaced it, else @preferred (may be NULL), else any that may run it. */
const char *choose_node(const struct listing_item *item, const char *wanted, const char *preferred,
                        struct err *err);

#endif
