/* The record of each app's releases: one for each commit that has asked for a revision of the app.
 * Pure. The revisions decide, and forget a candidate when it is over. The log remembers.
 *
 *  1. A release whose revision has become good is ready, and stays so.
 *  2. A release that has failed stays failed, unless rule 1 applies.
 *  3. One that ends without a verdict is replaced if it has run, and otherwise dropped.
 *  4. Of two nodes' records, the higher result holds, with the cause that explains more.
 *  5. A release is current while it is a candidate or has the good revision, and is then kept. */
#ifndef COVEY_CORE_REVISION_RELEASE_LOG_H
#define COVEY_CORE_REVISION_RELEASE_LOG_H

#include "agent/core/revision/revisions.h"
#include "proto/record/value_app_release.h"

#define RELEASES_PER_APP_MAX 24 /* records of one app */
#define RELEASES_PAST_MAX 256   /* records of all apps that are not current */

struct app_release {
    struct value_app_release value;

    /* These are not stored. */
    uint64_t group;    /* of its candidate */
    uint64_t asked;    /* identifies the peers that have answered for it; 0: none has */
    bool is_current;   /* rule 5 */
    bool is_withdrawn; /* its commit has not taken the app along after all */
    bool is_stored, is_dirty;
    bool has_just_failed; /* the caller clears it */
};

struct stored_app_release {
    char name[NODE_NAME_MAX + 1 + COMMIT_TEXT]; /* APP/COMMIT */
    struct value_app_release value;
};

struct release_log {            /* {0} is empty */
    struct app_release **items; /* sorted by app, and then the newest first; each from malloc */
    size_t count;
    uint64_t number; /* grows when a record has to be stored */
    bool no_memory;
};

void release_log_free(struct release_log *log);

/* Whatever is not found is NULL. */
struct app_release *release_log_find(const struct release_log *log, const char *app,
                                     const char *commit);
size_t release_log_first(const struct release_log *log, const char *app); /* an index */
/* The record at the index @at, which may be out of range, if it is one of @app. */
struct app_release *release_log_at(const struct release_log *log, const char *app, size_t at);
/* The candidate that stands for @release. @app may be NULL. */
const struct candidate *release_find_candidate(const struct app_release *release,
                                               const struct app *app);

/* Returns the record for the app and commit of @value, and adds @value if there is none. */
struct app_release *release_log_add(struct release_log *log, const struct value_app_release *value);
/* Adds records without a result for a commit from before this node's time. */
void release_log_add_past(struct release_log *log, const struct change *change);
void release_log_follow(struct release_log *log, const struct revisions *all); /* rules 1 to 3 */
/* Takes out a record that is withdrawn or beyond a limit. The caller frees it. */
struct app_release *release_log_take_excess(struct release_log *log);

void release_log_touch(struct release_log *log, struct app_release *release); /* it has changed */
void release_log_offer_cause(struct release_log *log, struct app_release *release,
                             const struct release_cause *cause);
void release_log_add_folder(struct release_log *log, struct app_release *release, const char *name);
void release_log_merge(struct release_log *log, struct app_release *release,
                       const struct value_app_release *theirs); /* rule 4 */

/* Reads the next @name of a record's folders, and advances *@list. False: there is none. */
bool release_next_folder(const char **list, char name[INSTANCE_MAX]);

#endif
