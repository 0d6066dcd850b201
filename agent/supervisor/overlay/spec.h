/* What the start of a program with a writable build is given, and what it reports. */
#ifndef COVEY_OVERLAY_SPEC_H
#define COVEY_OVERLAY_SPEC_H

#include "agent/supervisor/overlay/rules.h"

#define STACK_LAYERS_MAX 256 /* of an image (os_stack.h) */

/* Pointers are borrowed. */
struct overlay_spec {
    const char *build;          /* STATE/builds/results/ID; NULL: there is no overlay */
    const char *home;           /* STATE/instances/INSTANCE */
    const char *place;          /* of its layers in that folder (rules.h); NULL: "" */
    const char *caches, *code;  /* patterns for overlay_matches */
    bool is_job;                /* it is stopped if it keeps another version from starting */
    const char *volumes;        /* of an image, one on each line; NULL: the build is no image */
    bool resets;                /* each mount discards the changes to the image's own files */
    const char *reset_revision; /* of an image (os_reset.h); may be NULL */
};

static inline const char *overlay_place(const struct overlay_spec *spec)
{
    return spec->place != NULL ? spec->place : "";
}

static inline bool overlay_is_of_image(const struct overlay_spec *spec)
{
    return spec->volumes != NULL;
}

/* How the events about conflicts begin. A list of files follows. */
#define OVERLAY_KEPT_TEXT "the app and a push have changed the same files; the app's stay in use: "
#define OVERLAY_REPLACED_TEXT                                                                      \
    "newer files have replaced the app's, which are now in $HOME/" OVERLAY_REPLACED ": "
#define OVERLAY_RETURNED_TEXT "pushed files that the app had deleted are back: "
#define OVERLAY_EDITED_TEXT "the app has changed pushed code, and runs its own version of: "

/* Lists of paths for people, which end with "..." if there are more. "": none. */
struct overlay_conflicts {
    char kept[OVERLAY_NAMES_MAX];
    char replaced[OVERLAY_NAMES_MAX];
    char returned[OVERLAY_NAMES_MAX];
    char edited[OVERLAY_NAMES_MAX];
};

#endif
