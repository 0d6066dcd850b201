/* The standing of each app: its failed and its untried versions. Pure.
 *
 * A failed version stays in Git until somebody repairs it. Whoever loads a later commit asks
 * standing_holds, and takes such an app from the commit at which it last worked. The answer depends
 * only on the record and the commit, so all nodes come to the same state. */
#ifndef COVEY_CORE_COMMIT_STANDING_H
#define COVEY_CORE_COMMIT_STANDING_H

#include "agent/core/event.h"
#include "agent/desired/desired.h"
#include "proto/record/value_standing.h"

#define STANDINGS_MAX 64 /* apps that ever had a failed or an untried version */

struct standing {
    char app[NODE_NAME_MAX + 1];
    struct value_standing value;
};

struct standings {          /* {0} is empty */
    struct standing *items; /* sorted by app; malloc */
    size_t count;
};

struct holds {       /* the standings that can hold an app back */
    uint64_t number; /* a hash of them; 0: there are none */
    size_t count;
    struct standing items[HOLDS_MAX];
};

/* Keeps @value if it outranks what is known of @app. Errors: ERR_EXISTS (it does not), ERR_FULL,
 * ERR_NOMEM. */
int standings_merge(struct standings *all, const char *app, const struct value_standing *value);
const struct standing *standings_find(const struct standings *all, const char *app); /* or NULL */
void standings_list_holds(const struct standings *all, struct holds *holds);
void standings_free(struct standings *all);

/* A hash of the workloads of @app. */
uint64_t standing_digest(const struct desired *desired, const char *app);
/* The entry that stands for @app as it is in @desired, where the app @culprit has failed. It covers
 * both apps, what the culprit depends on, and the settings of cluster.yaml that may be at fault. */
struct value_failed standing_describe(const struct desired *desired, const char *app,
                                      uint64_t culprit);
/* Whether @desired has a version of the app that is known to fail. */
bool standing_has_failed(const struct standing *standing, const struct desired *desired);
/* Whether the app is to be taken from .held_at, and not from the commit @desired. @is_empty: that
 * commit changes no file, which means "try again". */
bool standing_holds(const struct standing *standing, const struct desired *desired, bool is_empty);

/* Lists in @held the apps of @holds that differ between a commit as it was @pushed and the @mixed
 * state that is loaded in its place. False: there is none. */
bool holds_compare(const struct holds *holds, const struct desired *pushed,
                   const struct desired *mixed, struct held_apps *held);
bool held_apps_contain(const struct held_apps *held, const char *app);

#endif
