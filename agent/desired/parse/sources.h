/* Finds the source folders of a commit before its other files are read, so that what they hold is
 * neither taken for manifests nor counted against their limits.
 *
 * In place of a source folder's files, desired_parse gets one marker file with Git's id of the
 * folder. Its path, "apps/APP//FOLDER/", is no path of a real file, and belongs to the app that
 * builds the folder, so that a suspended app keeps its sources wherever they are.
 *
 * A folder apps/APP/src that a push of an app has ever written is a source folder even if no
 * manifest names it, because a key that is limited to that app chose its files. The history says
 * so, which also covers the apps of release 0.4 and cannot be deleted with a manifest. Pure. */
#ifndef COVEY_DESIRED_PARSE_SOURCES_H
#define COVEY_DESIRED_PARSE_SOURCES_H

#include "agent/desired/desired.h"

#define SOURCES_MAX 256 /* of one commit */
#define SOURCES_DEFAULT "src"
#define SOURCES_TRAILER "Source-Commit" /* of a commit that brings an app's pushed files */

/* Arguments of git, before "COMMIT -- FOLDER". It prints an id if a push has written the folder. */
#define SOURCES_FIND_PUSH "rev-list", "-1", "--full-history", ("--grep=^" SOURCES_TRAILER ": ")

struct source {
    char *folder;           /* from the repository's root */
    char *marker;           /* the path of its marker file */
    char tree[COMMIT_TEXT]; /* set by the caller; "": there is no such folder */
    bool is_built;          /* a manifest names it */
};

struct sources { /* starts as {0} */
    struct source *items;
    size_t count, room;
    /* The first manifest that could not be parsed. It explains any later error about a file, which
     * may belong to a source folder of that manifest. */
    struct err unreadable;
};

/* Whether the file @path may be a manifest that names a source folder. */
bool sources_may_name(const struct sources *sources, const char *path);

/* Adds the folders that the manifests in @file name. Pass the files of a commit in the order of
 * their depth. What is invalid is left for desired_parse. Errors: ERR_LIMIT, ERR_NOMEM. */
int sources_scan(struct sources *sources, const struct desired_file *file, struct err *err);

/* Whether @path is a source folder or lies in one. */
bool sources_contain(const struct sources *sources, const char *path);

/* Whether a manifest builds @path, or a folder around it. */
bool sources_is_built(const struct sources *sources, const char *path);

/* Whether @folder is an apps/APP/src that is no source folder so far. Before it scans a file in
 * there, the caller must ask Git (SOURCES_FIND_PUSH), and add the folder if it was pushed. */
bool sources_is_unclaimed(const struct sources *sources, const char *folder);
int sources_add_pushed(struct sources *sources, const char *folder, struct err *err);

void sources_free(struct sources *sources);

/* Resolves spec.build.source, as @written in the manifest @file below apps/APP/. Returns NULL, or
 * the reason why it is not allowed. */
const char *sources_resolve(const char *file, const char *written, char folder[DESIRED_PATH_MAX],
                            char marker[DESIRED_PATH_MAX]);

bool sources_is_marker(const char *path);

/* Whether the file @path lies in the folder src of an app, and of which @app. */
bool sources_is_in_default(const char *path, char app[NODE_NAME_MAX + 1]);

#endif
