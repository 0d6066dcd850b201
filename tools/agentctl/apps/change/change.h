/* Turns the files that a command has edited into one validated commit. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_CHANGE_H
#define COVEY_AGENTCTL_APPS_CHANGE_CHANGE_H

#include "tools/agentctl/repository/branch/branch.h"

struct file_change {
    json_t *before; /* the answer to GET /v1/files that was edited; NULL: there was no commit */
    json_t *files;  /* contents by path; null removes a file or an app's folder */
    const char *subject;
    const char *trailers; /* whole lines; may be NULL */
    const char *app;      /* whose verdict and URLs are printed; "": it is about no single app */
    const char *notice;   /* lines that are printed between the commit and the wait; may be NULL */
    /* It is meant for the code of .app that runs, so the commit also takes a failed push back. */
    bool is_setting;
    bool is_for_routes; /* it cannot correct a failed setting of a workload */
    bool has_manifest;  /* .files has that of .app, generated from the files that come with it */
    bool is_new_app;    /* its URLs are explained */
    /* Fills .files anew for the files of @base. Without it, the change is refused if another commit
     * has touched one of .files. */
    int (*edit)(void *editor, json_t *base, struct err *err);
    void *editor;

    bool is_committed; /* the result: it is durably on the branch */
};

/* Commits @change, follows its health check, and returns the exit status. A setting that the branch
 * has already is followed if it has no verdict yet, and is tried again if it has failed. */
int change_deploy(const struct context *context, struct file_change *change);

/* Commits @change without following it. *@done: the agent's answer, which the caller releases.
 * Errors: those of branch_move and branch_await_start, ERR_INVALID. */
int change_commit(const struct context *context, struct file_change *change, json_t **done,
                  struct err *err);

/* For a command that is typed again: if the last change of @app has no verdict yet, follows it and
 * sets *@was_open. Returns the exit status. */
int change_await_open(const struct context *context, const char *app, bool *was_open);

#endif
