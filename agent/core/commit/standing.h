/* The standing of apps and workloads: their failed and untried versions. Pure.
 *
 * A failed version stays in Git until somebody repairs it. Whoever loads a later commit calls
 * holds_apply, which takes that version from the commit at which it last worked. The result depends
 * only on the records and the commit, so all nodes come to the same state. */
#ifndef COVEY_CORE_COMMIT_STANDING_H
#define COVEY_CORE_COMMIT_STANDING_H

#include "agent/core/event.h"
#include "agent/core/machine/suspend.h"
#include "proto/record/value_standing.h"

#define STANDINGS_MAX 128 /* apps and workloads that ever had a failed or an untried version */
#define STANDING_NAME_MAX (2 * (NODE_NAME_MAX + 1))

struct standing {
    char name[STANDING_NAME_MAX]; /* "APP" or "APP/WORKLOAD" */
    struct value_standing value;
};

struct standings {          /* {0} is empty */
    struct standing *items; /* sorted by name; malloc */
    size_t count;
};

struct app_source {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT];
};

struct holds {       /* all that may be taken from an earlier commit */
    uint64_t number; /* a hash of it; 0: there is nothing */
    size_t suspended_count, count;
    struct app_source suspended[SUSPEND_MAX];
    struct standing items[HOLDS_MAX];
};

struct holds_loader {
    /* Parses the commit with @count apps from other commits; of two entries for an app, the first
     * counts. NULL: that mixture is invalid, or cannot be read. */
    struct desired *(*parse)(void *context, const struct app_source *apps, size_t count);
    void *context;
    int64_t place; /* of the commit */
    bool is_empty; /* it changes no file, which means "try again" */
};

/* Keeps @value if it outranks what is known of @name. Errors: ERR_EXISTS (it does not),
 * ERR_INVALID, ERR_FULL, ERR_NOMEM. */
int standings_merge(struct standings *all, const char *name, const struct value_standing *value);
const struct standing *standings_find(const struct standings *all, const char *name); /* or NULL */
void standings_free(struct standings *all);

/* Writes the app of @item to @app. Returns its workload, or NULL if it is about the whole app. */
const char *standing_split(const struct standing *item, char app[NODE_NAME_MAX + 1]);
/* Whether @desired, which may be NULL, lacks @w or has another version of it. */
bool standing_differs(const struct desired *desired, const struct desired_workload *w);
/* A hash of @item's subject as it is in @desired, where the app with the hash @culprit has failed.
 * It covers the culprit, what that depends on, and the settings that may be at fault. */
uint64_t standing_hash(const struct standing *item, const struct desired *desired,
                       uint64_t culprit);
/* @item as it applies to the commit at @place, which may rest on the hold before the latest. */
struct standing standing_at(const struct standing *item, int64_t place);
/* Whether @desired, the commit at @place, has a version that is to be held back. */
bool standing_holds(const struct standing *item, const struct desired *desired, int64_t place,
                    bool is_empty);

/* Returns the state to run in place of @pushed, which has the suspended apps already; NULL: that is
 * @pushed itself. Fills @held. */
struct desired *holds_apply(const struct holds *holds, const struct holds_loader *loader,
                            struct desired *pushed, struct held_apps *held);
/* The recipe that holds_apply would give a commit whose states were @desired and @pushed (or NULL)
 * so far; if in doubt, another one. Without @desired, a hash of all of @holds. */
uint64_t holds_hash(const struct holds *holds, const struct desired *desired,
                    const struct desired *pushed, int64_t place);
bool held_apps_contain(const struct held_apps *held, const char *name);

#endif
