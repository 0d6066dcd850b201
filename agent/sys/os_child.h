/* Runs a program to its end: bounded time, bounded output, clean environment, no shell.
 *
 * Blocks, so it is called from a worker thread or from a command-line tool. Safe while other
 * threads run. The process must not reap children it does not know (waitpid(-1), SIGCHLD ignored).
 */
#ifndef COVEY_SYS_OS_CHILD_H
#define COVEY_SYS_OS_CHILD_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define CHILD_ERRORS_MAX 4096 /* bytes of stderr that are kept, from its beginning */
#define CHILD_GRACE_MS 2000   /* from SIGTERM to SIGKILL when the time is up */

struct child_spec {
    const char *const *argv; /* NULL-terminated; argv[0] without '/' is looked up in CHILD_PATH */
    const char *const *env;  /* NULL-terminated, the whole environment; NULL: PATH and LC_ALL */
    const char *cwd;         /* NULL: the caller's */
    bool set_ids;            /* become @uid and @gid, no other groups; needs root */
    uid_t uid;
    gid_t gid;
    const void *input; /* @input_size bytes for stdin, which ends behind them */
    size_t input_size;
    size_t output_max; /* bytes of stdout; one more is an error */
    int timeout_ms;    /* wall-clock, > 0 */
    /* For output of zero-terminated records: those that it rejects are dropped as they arrive, and
     * do not count against @output_max. NULL: all output is kept. */
    bool (*keep)(const void *context, const char *record);
    const void *context;
    /* Once another thread sets this, the program is stopped as if its time were up. May be NULL. */
    const _Atomic bool *cancel;
};

#define CHILD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

struct child_result {
    int status;   /* exit code 0..255, or 128 + the signal that ended it */
    char *output; /* stdout, and a zero behind it; never NULL after success */
    size_t output_size;
    char errors[CHILD_ERRORS_MAX]; /* stderr, zero-terminated */
};

/* Success means that the program ran to its end by itself; its status is the caller's to judge. Its
 * process group, where any of it is left, is killed before the call returns. On success @result is
 * freed by child_result_free. Errors: ERR_NOTFOUND (no such program), ERR_DENIED (not executable,
 * or the user could not be changed), ERR_TIMEOUT, ERR_LIMIT (too much output), ERR_IO, ERR_NOMEM.
 */
int child_run(const struct child_spec *spec, struct child_result *result, struct err *err);

void child_result_free(struct child_result *result);

/* Sets @err to "<what>: exit code 128: <first lines of stderr>" and returns @code. */
int child_failed(const struct child_result *result, int code, struct err *err, const char *what);

/* A program that answers one question after another, which saves a start for each. */
struct child_dialogue;

struct child_question {
    const void *input;
    size_t input_size;
    size_t output_max;
    /* Whether the @size bytes that the program has printed so far are the whole answer. */
    bool (*is_answered)(void *context, const char *output, size_t size);
    void *context;
};

/* Starts the program of @spec, without its input and .keep. Its .timeout_ms counts for each answer.
 * Only argv[0] must outlive this call. Errors: as child_run. */
int child_dialogue_begin(const struct child_spec *spec, struct child_dialogue **dialogue,
                         struct err *err);

/* Fills @result as child_run does. Its status is 0 if the program has answered. With another one,
 * or after an error, the dialogue can only be ended. */
int child_dialogue_ask(struct child_dialogue *dialogue, const struct child_question *question,
                       struct child_result *result, struct err *err);

void child_dialogue_end(struct child_dialogue *dialogue); /* kills the program; NULL is allowed */

/* Runs a system tool such as nft or systemctl, of which only success matters. Unlike child_run's
 * program, it inherits the caller's PATH, environment, process group and open descriptors, and
 * processes that it starts may outlive it. It reads @input on stdin and is killed after
 * @timeout_ms. Succeeds when it exits with 0; otherwise the error quotes the first line that it
 * printed. Errors: ERR_NOTFOUND (no such program), ERR_IO (it failed or could not be started),
 * ERR_TIMEOUT. */
int child_call(const char *const argv[], const char *input, int timeout_ms, struct err *err);

/* child_call in two steps, so that the caller can work while the program runs. After a successful
 * child_begin, call child_end once. */
struct child_call {
    const char *name; /* argv[0], borrowed */
    pid_t pid;
    int output; /* a file in memory with its stdout and stderr */
};

int child_begin(const char *const argv[], const char *input, struct child_call *call,
                struct err *err);
int child_end(struct child_call *call, int timeout_ms, struct err *err);

#endif
