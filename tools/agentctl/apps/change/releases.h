/* Which release a rollback of an app brings back. Pure. @releases are the items of GET
 * /v1/releases, the newest first, each with the "result" that this node knows. */
#ifndef COVEY_AGENTCTL_APPS_RELEASES_H
#define COVEY_AGENTCTL_APPS_RELEASES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

#define RELEASE_UNKNOWN "unknown" /* the result of a release of which this node has no record */

/* Flags that rollback_images.h adds to a release. */
#define RELEASE_OTHER_IMAGES "otherImages"      /* it has the code that runs, but other images */
#define RELEASE_PINS_BY_SETTING "pinsBySetting" /* only a variable has changed its code */

struct release_choice {
    const json_t *release;
    const json_t *push;  /* that has brought its code, or NULL; the caller sets it */
    bool withdraws;      /* it runs, and the rollback takes back a newer change that does not */
    bool with_settings;  /* that change is one of the settings */
    bool may_unconvert;  /* no setting has followed the first change that is taken back */
    bool has_same_code;  /* as the branch */
    bool is_for_setting; /* a new setting follows, which is meant for the code that runs */
    bool is_removed;     /* the branch has no code of the app */
};

/* The index of the release that has @flag, or the number of releases. */
size_t releases_find_flag(const json_t *releases, const char *flag);

/* The commit of @app whose build every node waits for, and that a newer one drops; or NULL. */
const char *releases_find_unbuilt(const json_t *status, const char *app);

/* The release that runs, if a newer change has failed or is pending. Otherwise the last one before
 * it that has other code or images, and was ready. Errors: ERR_NOTFOUND, ERR_CONFLICT (the owner
 * must say). */
int releases_choose(const json_t *releases, const char *app, struct release_choice *choice,
                    struct err *err);

/* The last ready release before the branch's. Errors: ERR_NOTFOUND (the code has
 * changed since). */
int releases_choose_settings(const json_t *releases, const char *app, struct release_choice *choice,
                             struct err *err);

/* The release that runs, if the app is a pushed one and the branch has another. */
bool releases_choose_for_setting(const json_t *releases, struct release_choice *choice);

/* The push that has brought the code of @release, which may be a setting or a rollback. NULL: the
 * app is not a pushed one, or that push is no longer listed. */
const json_t *releases_find_push(const json_t *releases, const json_t *release);

/* The release whose commit, in the cluster's or the app's repository, begins with @prefix.
 * Errors: ERR_NOTFOUND, ERR_INVALID (it is too short, or fits different code). */
int releases_find(const json_t *releases, const char *app, const char *prefix,
                  struct release_choice *choice, struct err *err);

/* Whether one of the @releases has come by a push of the app's own repository. */
bool releases_have_push(const json_t *releases);

#endif
