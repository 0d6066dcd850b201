/* A rollback keeps an app's settings, but some of them choose its images: a variable in a tag or in
 * an argument of a build, the field image, and the revision of a rebuild. Those go back too. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_ROLLBACK_IMAGES_H
#define COVEY_AGENTCTL_APPS_CHANGE_ROLLBACK_IMAGES_H

#include "proto/base/text.h"
#include "tools/agentctl/apps/change/rollback_manifest.h"

/* As rollback_manifest_propose without the settings, but the proposal has the images of the
 * release. @restored gets a line for each setting that goes back for that. Errors: also
 * ERR_CONFLICT (only more of the settings would bring those images back). */
int rollback_images_propose(const struct context *context, const struct rollback_manifest *manifest,
                            json_t **proposal, struct text *restored, struct err *err);

/* Adds RELEASE_OTHER_IMAGES to the items of @releases, which are those of @app. */
void rollback_images_mark_releases(const struct context *context, const char *app,
                                   const json_t *releases);

/* Adds RELEASE_PINS_BY_SETTING to the @releases that releases_choose_settings may pass. */
void rollback_images_mark_pins(const struct context *context, const char *app,
                               const json_t *releases);

#endif
