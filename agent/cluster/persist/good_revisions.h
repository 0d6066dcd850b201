/* The revisions of each app that have been good, to which a rollback can go. The history of commits
 * cannot tell them: a revision may pass with a later commit that takes it along, or on another
 * node, and one commit may be good for one of its apps and never for another. */
#ifndef COVEY_PERSIST_GOOD_REVISIONS_H
#define COVEY_PERSIST_GOOD_REVISIONS_H

#include "agent/core/revision/revisions.h"
#include "store/store.h"

#define GOOD_REVISIONS_MAX 24 /* of one app; older ones are forgotten */

struct good_revisions {
    char commits[GOOD_REVISIONS_MAX][COMMIT_TEXT]; /* the newest first */
    size_t count;
};

/* An unknown @app has none. Errors: those of store_meta_get, but not ERR_NOTFOUND. */
int good_revisions_read(struct store *store, const char *app, struct good_revisions *good,
                        struct err *err);

/* Adds the good revision of each of @apps, and forgets all other apps. Errors: the store's. */
int good_revisions_update(struct store *store, const struct app *apps, size_t count,
                          struct err *err);

#endif
