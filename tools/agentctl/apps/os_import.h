/* Turns a commit of an app's own repository into changes of the cluster's: its files go to
 * apps/NAME/src, and a manifest is written unless the owner has one. */
#ifndef COVEY_AGENTCTL_APPS_OS_IMPORT_H
#define COVEY_AGENTCTL_APPS_OS_IMPORT_H

#include "agent/git/os_git_run.h"
#include "tools/agentctl/apps/manifest.h"

#define IMPORT_TRAILER "Source-Commit"
#define IMPORT_PATH_SIZE (2 * APP_NAME_MAX + 16)
#define IMPORT_LISTING_MAX ((size_t)32 << 20) /* bytes of the list of an app's files */

struct import {
    const char *name;
    char commit[COMMIT_TEXT]; /* of the app */
    char tree[COMMIT_TEXT];   /* its files, which the cluster's repository must be able to read */
    struct git_commit info;
    struct recipe_platform platform;
};

struct import_changes {
    struct git_change list[2];
    size_t count;
    bool is_first;     /* the app had no manifest */
    bool is_unchanged; /* the cluster has these files already */
    char message[GIT_SUBJECT_MAX + IMPORT_PATH_SIZE + 2 * COMMIT_TEXT];
    char source[IMPORT_PATH_SIZE], manifest_path[IMPORT_PATH_SIZE];
    struct text manifest;
};

/* Runs Git, which must succeed. Free @result with child_result_free, also after an error. @what
 * completes "cannot …". */
int import_run_git(const struct git_repo *repo, const struct git_call *call, const char *what,
                   struct child_result *result, struct err *err);

/* The same for a call that prints an object's id. */
int import_read_id(const struct git_repo *repo, const struct git_call *call, const char *what,
                   char id[COMMIT_TEXT], struct err *err);

/* Lists the submodules of @tree in @result, as "160000 commit ID\tPATH\0" each. */
int import_list_submodules(const struct git_repo *repo, const char *tree,
                           struct child_result *result, struct err *err);

/* Works out what @import changes in the commit @head of @repo, and prints notes on it to standard
 * error. The caller frees changes->manifest, also after an error. Errors: those of recipe_plan and
 * of Git; ERR_EXISTS (an app of this name is not built from its src). */
int import_plan(const struct git_repo *repo, const char *head, const struct import *import,
                struct import_changes *changes, struct err *err);

#endif
