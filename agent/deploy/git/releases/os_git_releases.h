/* The releases of one app, and the commit that brings one back. A release is a commit that changed
 * the app's folder or sources, or deployed it again. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_RELEASES_OS_GIT_RELEASES_H
#define COVEY_GIT_RELEASES_OS_GIT_RELEASES_H

#include "agent/deploy/git/objects/os_git_reader.h"
#include "agent/deploy/git/os_git.h"

#define GIT_RELEASES_MAX 100 /* the newest that are listed */
#define GIT_APP_FOLDERS_MAX 16
#define GIT_DROPS_TRAILER "Drops" /* names a release that was still building on every node */

struct git_release {
    char commit[COMMIT_TEXT];
    char source[COMMIT_TEXT]; /* the commit of the app's own repository; "": it was no such push */
    int64_t time;             /* Unix seconds */
    char subject[GIT_SUBJECT_MAX];
    uint64_t code; /* a hash of what a rollback brings back; 0: the app does not exist in it */
    char drops[COMMIT_TEXT]; /* the value of its GIT_DROPS_TRAILER, or "" */
    bool is_set_aside, is_merge;
};

struct git_releases {
    char app[NODE_NAME_MAX + 1];
    char head[COMMIT_TEXT];
    /* The app's folder, and then its source folders outside of that. */
    char folders[GIT_APP_FOLDERS_MAX][DESIRED_PATH_MAX];
    size_t folder_count;
    bool has_objects; /* a workload or a Route in .head; a removed app may have settings there */
    bool
        is_pushed; /* from its own repository: its code is apps/APP/src, and the rest is settings */
    bool has_retry;        /* a listed release has deployed the app again */
    bool is_first_in_head; /* no merge has followed the newest release, so .head has that one */
    size_t count;
    struct git_release items[GIT_RELEASES_MAX]; /* the newest first */
};

/* For a caller whose @desired has @app as the commit @head has it. If the branch stands there,
 * git_list_releases for the same zeroed @releases then reads no files. Pure. */
void git_expect_releases(const char *head, const struct desired *desired, const char *app,
                         struct git_releases *releases);

/* Fills the zeroed @releases from the branch. Errors: ERR_NOTFOUND (it has never had such an app),
 * ERR_INVALID (@app is no name), ERR_LIMIT. */
int git_list_releases(const struct git_repo *repo, const char *app, struct git_releases *releases,
                      struct err *err);

/* Sets *@release to the one that @commit has, or to NULL if that is not listed. */
int git_find_release(const struct git_repo *repo, const struct git_releases *releases,
                     const char *commit, const struct git_release **release, struct err *err);

/* For each of the @objects, sets one of @hashes to the hash64_string of its id, or to 0 if it is
 * missing. Frees @objects. */
int git_identify_objects(const struct git_repo *repo, struct git_objects *objects, uint64_t *hashes,
                         struct err *err);

struct git_rollback {
    const struct git_release *to; /* one of the listed releases */
    bool with_settings;   /* of a pushed app; any other app always gets its whole folder back */
    int64_t now;          /* Unix seconds */
    const char *manifest; /* of a pushed app: generated anew for that code; or NULL */
    const char *settings; /* likewise: with the values that choose its images; or NULL */
};

/* os_git_rollback.c: the text of an unsigned commit on top of releases->head. Errors: ERR_CONFLICT
 * (it would change another app, or weaken the protection of this one), ERR_INVALID. */
int git_rollback_text(const struct git_repo *repo, const struct git_releases *releases,
                      const struct git_rollback *rollback, char *text, size_t size,
                      struct err *err);

#endif
