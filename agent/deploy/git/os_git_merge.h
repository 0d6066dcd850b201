/* Merges two histories by the rules of merge.h, and finds the versions that merges have set aside.
 * Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_OS_GIT_MERGE_H
#define COVEY_GIT_OS_GIT_MERGE_H

#include "agent/deploy/git/merge.h"
#include "agent/deploy/git/os_git.h"

#define GIT_SET_ASIDE_TRAILER "Set-Aside" /* of a merge; its value is "APP COMMIT KIND" */
#define GIT_SET_ASIDE_CODE "code"         /* the kinds; 0.6 writes none */
#define GIT_SET_ASIDE_SETTINGS "settings"
#define GIT_DISMISSES_TRAILER "Dismisses" /* the app whose set-aside versions are not wanted */
#define GIT_FAILED_TRAILER "Failed"       /* of a merge: the app whose taken version has failed */
#define GIT_CONFLICT_TROUBLE "conflict/"  /* and the app: the subject of its report */
#define GIT_CONFLICTS_MAX 16              /* set-aside versions that are reported at a time */

struct git_failed_versions {
    const uint64_t *hashes; /* hash64_string of their commits */
    size_t count;
};

/* Writes the commit that merges @ours and @theirs, of which neither descends from the other. It
 * depends only on those two, in either order, and on @failed. No branch moves. Errors: ERR_CONFLICT
 * (a person must merge them; @err says why). */
int git_merge(const struct git_repo *repo, const char *ours, const char *theirs,
              struct git_failed_versions failed, char merged[COMMIT_TEXT], struct err *err);

/* Counts the merge bases of two commits, and sets @base if there is only one. */
int git_count_bases(const struct git_repo *repo, const char *one, const char *other, size_t *count,
                    char base[COMMIT_TEXT], struct err *err);

/* Sets .commit and .time of @version to the commit that gave @path its content in @head. */
int git_find_version(const struct git_repo *repo, const char *head, const char *path,
                     struct merge_version *version, struct err *err);

/* ---- os_git_conflicts.c ---- */

struct git_conflict {
    char app[NODE_NAME_MAX + 1];
    char set_aside[COMMIT_TEXT];
    char kind[sizeof GIT_SET_ASIDE_SETTINGS];
    char merge[COMMIT_TEXT]; /* that has set it aside */
    char taken[COMMIT_TEXT]; /* the app's version in the head */
};

struct git_conflicts {      /* starts as {0} */
    char head[COMMIT_TEXT]; /* for which the list is true */
    size_t count;
    struct git_conflict items[GIT_CONFLICTS_MAX];
};

/* Brings @conflicts up to @head, reading only the commits since the last call. A conflict is
 * settled by a commit on top of the merge that dismisses it. Set-aside code is also settled by
 * newer code, and by a commit that deploys the app again unchanged. */
int git_update_conflicts(const struct git_repo *repo, const char *head,
                         struct git_conflicts *conflicts, struct err *err);

/* Whether @app has a conflict in the branch. False also if Git fails. */
bool git_has_conflict(const struct git_repo *repo, const char *app);

#endif
