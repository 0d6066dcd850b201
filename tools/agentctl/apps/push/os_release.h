/* How the files of a push relate to the releases that the app has had. */
#ifndef COVEY_AGENTCTL_APPS_OS_RELEASE_H
#define COVEY_AGENTCTL_APPS_OS_RELEASE_H

#include "tools/agentctl/apps/push/os_import.h"

/* Whether the folder of @app runs as it is in @head, which may have failed for another app. After
 * a conflict, the same files need a commit all the same, which settles it. */
bool release_is_running(const struct context *context, const struct git_repo *cluster,
                        const char *head, const char *app);

/* Says in the message of @changes that they replace a release which was never built, or that they
 * try the same files again. */
void release_add_trailers(const struct context *context, const char *app,
                          struct import_changes *changes);

#endif
