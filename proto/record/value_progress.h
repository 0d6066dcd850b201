/* The record "progress": what "commit" and "revisions" say, and "revision/APP" of the apps that
 * have one open candidate. These change together, and one record needs one signature and names each
 * commit once. A node publishes it in their place. */
#ifndef COVEY_RECORD_VALUE_PROGRESS_H
#define COVEY_RECORD_VALUE_PROGRESS_H

#include "proto/record/value_revision.h"

#define VALUE_PROGRESS_KEY "progress"
#define VALUE_OPEN_APPS 16 /* in this record; further ones have records of their own */

struct open_app {
    char name[NODE_NAME_MAX + 1];
    char good[COMMIT_TEXT]; /* as in struct value_revision */
    uint32_t good_place;
    struct candidate candidate;
};

struct value_progress {
    struct value_commit commit;
    struct value_revisions revisions;
    uint8_t count;
    struct open_app apps[VALUE_OPEN_APPS];
};

/* False: @app has more to say than an open candidate, or there is no room. The room does not depend
 * on .commit and .revisions, so an app does not change records when they change. */
bool value_progress_add(struct value_progress *v, const char *name,
                        const struct value_revision *app);
/* NULL: none of the @count @apps has that @name. */
const struct open_app *open_app_find(const struct open_app *apps, size_t count, const char *name);
struct value_revision open_app_expand(const struct open_app *app);

/* Errors are as in value_codec.h. */
int value_progress_encode(const struct value_progress *v, uint8_t *out, size_t cap, size_t *len);
int value_progress_decode(const uint8_t *data, size_t len, struct value_progress *v);

#endif
