/* The part of a push that chooses the app's way, and plans a Compose file or a Dockerfile. */
#ifndef COVEY_AGENTCTL_APPS_CONTAINERS_OS_CONTAINERS_H
#define COVEY_AGENTCTL_APPS_CONTAINERS_OS_CONTAINERS_H

#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/generate/compose/way.h"

struct container_push {
    const struct git_repo *repo;
    const char *head;
    const struct import *import;
    const char *manifest;                      /* that the app has; "": it is new */
    const char *settings_text;                 /* "": it has none */
    const struct tree_node *settings;          /* of that text, or NULL */
    const struct tree_node *deployed_settings; /* before a command changes them, or NULL */
    const struct recipe_platform *platform;
    const struct recipe_plan *recipe; /* NULL: no recipe can run the app */
    const char *removed_manifest;     /* the one that it had before its removal, or "" */

    /* The results, which the caller frees. */
    enum way way;
    bool has_dockerfile;
    struct text generated; /* the manifest, unless the way is the language's */
};

/* Prints the way and the notes on it. For a container, it may also change changes->tree, .pins,
 * .clear_variables and .notice, .settings, .secret and .login.
 * Errors: those of compose_plan and of Git. */
int containers_plan(struct container_push *push, struct import_changes *changes, struct err *err);

/* Lists the files of the last three, once the rest of the plan is made. */
void containers_add_files(struct import_changes *changes);

#endif
