/* Takes back the last restore or import of an app, whichever command has made it. Each of them
 * first stores a point with what it replaces, and the newest such point says what to take back. */
#ifndef COVEY_AGENTCTL_POINTS_UNDO_H
#define COVEY_AGENTCTL_POINTS_UNDO_H

#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/label.h"

struct undo_folder { /* .name is "" unless the caller is to restore that folder of a pair */
    char name[INSTANCE_MAX], id[LABEL_ID_TEXT + NODE_NAME_MAX + 1];
};

/* undo.c: takes back the newest restore, import or undo. Returns the exit status. */
int points_undo(const struct context *context, const char *app, bool is_dry, bool is_forced,
                struct undo_folder *folder);

/* ---- undo_point.c: for a command that has the server exchange a database, while the app runs ----
 */

struct undo_point {
    char app[NODE_NAME_MAX + 1], node[NODE_NAME_MAX + 1];
    char id[LABEL_ID_TEXT]; /* "": there is none */
};

/* Stores the point for the command @by, such as "db import". What can have no point is no
 * error. After an error, nothing may be replaced. */
int undo_point_keep_database(const struct context *context, const struct app_link *link,
                             const char *by, struct undo_point *point, struct err *err);

/* Notes in the point that its command has taken effect, or else removes it. */
void undo_point_settle(const struct context *context, const struct undo_point *point,
                       bool succeeded);

#endif
