/* The label of a stored point, which timeline.h describes, as a struct. Pure. */
#ifndef COVEY_AGENTCTL_POINTS_LABEL_H
#define COVEY_AGENTCTL_POINTS_LABEL_H

#include "agent/data/listing.h"

struct point_label { /* borrows its texts from .json. One that is missing is NULL */
    json_t *json;    /* NULL: there is no label, and all else is zero */
    const char *id;
    int64_t time;
    bool is_of_restore; /* it has what a restore, an import or an undo has replaced */
    bool is_settled;    /* that command is known to have taken effect */
    const char *by;     /* what to call that command. NULL: it has restored a point */
    const char *of;     /* what it has gone back to */
    const char *part;   /* the one that it has replaced by itself, while the app ran */
    const char *former; /* the app whose data it has taken over */
    const char *node;   /* of .part, if that is a folder */
    bool has_epochs;
};

/* The label of @copy, which the caller releases with json_decref(label.json). */
struct point_label label_read(const struct listing_entry *copy);

bool label_has_dump(const struct point_label *label, const char *database);
bool label_has_files(const struct point_label *label, const char *instance, const char *id);

/* Whether the claim of @item has changed since the label's command ended. */
bool label_has_other_epoch(const struct point_label *label, const struct listing_item *item);

/* The folder of @item that the command which replaced .part has set aside; or NULL. */
const struct listing_entry *label_find_aside(const struct point_label *label,
                                             const struct listing_item *item);

/* The first folder of @item that was set aside after a job had noted @folder; or NULL. */
const struct listing_entry *label_find_aside_after(const json_t *folder,
                                                   const struct listing_item *item);

#endif
