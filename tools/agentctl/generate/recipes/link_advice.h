/* A recipe knows neither the app's name nor its links. So a note may end with the placeholder
 * "add ENTRY --for APP [--scheme NAME]" (provisioning/languages/README.md). Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_LINK_ADVICE_H
#define COVEY_AGENTCTL_MANIFEST_LINK_ADVICE_H

#include "proto/base/text.h"

/* Appends the lines of @notes with the name of @app, except those that advise a link which
 * @settings, the text of its settings.yaml, has already. */
void link_advice_fill(const char *notes, const char *app, const char *settings, struct text *out);

#define EXAMPLE_HOST "pi1.local" /* as in the manual; for where no Pi can be asked for its name */

/* Appends @notes with @host in "covey@PI", and with @app in "covey@PI:APP" and in "covey@PI COMMAND
 * APP". @host may be empty. */
void link_advice_name_host(const char *notes, const char *host, const char *app, struct text *out);

/* Does both. */
void link_advice_complete(const char *notes, const char *host, const char *app,
                          const char *settings, struct text *out);

#endif
