/* Finds out what Covey once wrote for a manifest without a checksum. Release 0.4 left no other
 * record than the text, so that is written again with its recipes, for each platform it knew. */
#ifndef COVEY_AGENTCTL_APPS_OS_ORIGIN_H
#define COVEY_AGENTCTL_APPS_OS_ORIGIN_H

#include "tools/agentctl/apps/push/os_import.h"

struct origin {
    struct text original, advised; /* as in settings_file.h; both are empty if no recipe fits */
    struct text release;           /* the release command that Covey wrote */
    bool is_unedited;              /* it is 0.4's .original, apart from its variables */
};

/* @manifest is that of @app in the commit @head. Free @origin, also after an error. */
int origin_find(const struct git_repo *repo, const char *head, const char *app,
                const char *manifest, struct origin *origin, struct err *err);
void origin_free(struct origin *origin);

#endif
