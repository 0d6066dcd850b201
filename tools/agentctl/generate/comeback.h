/* Gives an app that was removed its password, its allowed networks and its network policy again,
 * because it also gets its data again. Pure. */
#ifndef COVEY_AGENTCTL_GENERATE_COMEBACK_H
#define COVEY_AGENTCTL_GENERATE_COMEBACK_H

#include <jansson.h>

#include "agent/desired/settings/settings.h"

struct comeback {
    const char *app;
    json_t *earlier; /* the texts of the last commit that had the app, by path */
    /* The text of its settings since the removal. What the owner has set there stays. */
    const char *since;
};

/* Adds those settings to @file, the text of the app's settings.yaml, which may be empty. Errors:
 * those of settings_file_set. */
int comeback_restore(const struct comeback *comeback, struct text *file, struct err *err);

/* Takes those out of @file again whose workload or Route the app's new @manifest lacks. Adds the
 * names of the secrets that the passwords need to the set @secrets, and appends
 * @lines for the owner. Errors: those of settings_file_unset. */
int comeback_finish(const struct comeback *comeback, const char *manifest, struct text *file,
                    json_t *secrets, struct text *lines, struct err *err);

#endif
