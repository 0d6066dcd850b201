/* Finds the earlier release steps of a pushed app (agent/desired/earlier_steps.h) in the
 * history. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_RELEASES_OS_GIT_STEPS_H
#define COVEY_GIT_RELEASES_OS_GIT_STEPS_H

#include "agent/deploy/git/os_git.h"
#include "agent/desired/earlier_steps.h"

/* The pushed commit is an ancestor of this one, whose files it replaces. The cluster has no app's
 * history, and otherwise takes code to be as old as its first deployment. */
#define GIT_PRECEDES_TRAILER "Source-Precedes"

struct git_steps {
    struct {
        char id[COMMIT_TEXT];
        enum earlier_kind kind; /* EARLIER_SAME_SETTINGS includes EARLIER_SAME_CODE */
    } commits[2 * EARLIER_STEPS_MAX];
    size_t count; /* 0: the code is new */
};

/* False: the @files of a commit give @app no release step, which this tells without a parse. */
bool git_may_have_steps(const struct desired_file *files, size_t count, const char *app);

/* Chooses the commits that matter if @app gets the source folder @tree on top of @head.
 * @is_ancestor: the commit will have the trailer above. */
int git_find_steps(const struct git_repo *repo, const char *head, const char *app, const char *tree,
                   bool is_ancestor, struct git_steps *steps, struct err *err);

/* Appends the content of the app's file for the coming commit @next, if that needs one. */
int git_describe_steps(const struct git_repo *repo, const struct git_steps *steps, const char *app,
                       const struct desired *next, struct text *file, struct err *err);

/* As git_add_text. For each pushed app that @addition changes, the commit has that app's file if
 * it needs one. @is_setting: so it needs one only if the app has gone back, in whatever way. */
int git_add_text_with_steps(const struct git_repo *repo, const struct git_addition *addition,
                            bool is_setting, const char *head, int64_t now, char *text, size_t size,
                            struct err *err);

#endif
