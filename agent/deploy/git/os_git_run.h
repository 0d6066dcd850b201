/* Inside of os_git: one run of git on a repository. */
#ifndef COVEY_GIT_OS_GIT_RUN_H
#define COVEY_GIT_OS_GIT_RUN_H

#include "agent/deploy/git/os_git.h"
#include "agent/sys/os_child.h"

#define GIT_ARGS_MAX 30
#define GIT_SMALL_OUTPUT 4096 /* bytes that a command which answers in a line may print */
#define GIT_FETCHED_REF "refs/covey/remote" /* the commit that a remote had at the last fetch */
#define GIT_ZERO_ID "0000000000000000000000000000000000000000"
#define GIT_EMPTY_TREE "4b825dc642cb6eb9a060e54bf8d69288fbee4904" /* every repository has it */

struct git_call {
    const char *args[GIT_ARGS_MAX]; /* behind "git --git-dir=PATH"; NULL-terminated */
    const char *commits[2];         /* the ids among them that callers gave: they are checked */
    bool no_repository;             /* leave out --git-dir */
    bool bytes;                     /* patterns match bytes, also in text that is not UTF-8 */
    bool may_deny;                  /* git_read: the exit code 1 is an answer too */
    bool (*keep)(const void *context, const char *record); /* as in child_spec */
    const void *context;
    const void *input;
    size_t input_size;
    size_t output_max;          /* 0: GIT_SMALL_OUTPUT */
    int timeout_ms;             /* 0: GIT_TIMEOUT_MS */
    const _Atomic bool *cancel; /* as in child_spec */
};

/* Runs git to its end; its exit code is the caller's to judge. Never ERR_NOTFOUND. */
int git_run(const struct git_repo *repo, const struct git_call *call, struct child_result *result,
            struct err *err);

/* As git_read, for a git that answers one question after another. It is started with @call while
 * *@dialogue is NULL. The caller ends that, also after an error. */
int git_ask(const struct git_repo *repo, const struct git_call *call,
            struct child_dialogue **dialogue, const struct child_question *question,
            struct child_result *result, struct err *err, const char *what);

/* The error of a run whose exit code is not what it should be; ERR_NOSPACE where git says so. */
int git_failed(const struct child_result *result, int code, struct err *err, const char *what);

/* git_run for commands that must exit with 0. After an error there is nothing to free. It is
 * ERR_NOTFOUND if git has failed because one of call->commits is missing. */
int git_read(const struct git_repo *repo, const struct git_call *call, struct child_result *result,
             struct err *err, const char *what);

/* git_read for a search of the history: sets *@found to whether it prints anything. */
int git_finds_any(const struct git_repo *repo, const struct git_call *call, bool *found,
                  struct err *err);

/* git_run for commands that must exit with 0 and whose output nobody needs. */
int git_do(const struct git_repo *repo, const struct git_call *call, int code, struct err *err,
           const char *what);

/* Runs a command that prints the id of one object. @code is the error if it does not. */
int git_do_for_id(const struct git_repo *repo, const struct git_call *call, char id[COMMIT_TEXT],
                  int code, struct err *err, const char *what);

/* Copies a line without control characters, which would reach terminals and pages; cut at a whole
 * character where it is too long. Gives the beginning of the next line. */
const char *git_take_line(const char *line, char *text, size_t size);

/* ERR_INVALID unless @commit is 40 lower-case hexadecimal digits. */
int git_check_commit(const char *commit, struct err *err);

/* ERR_INVALID unless the branch is a plain name: letters, digits, and ".", "_", "-", "/" inside. */
int git_check_branch(const struct git_repo *repo, struct err *err);

#endif
