#include "agent/sys/os_child.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/sys/os_child_inside.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

#define OUTPUT_FIRST 4096 /* bytes that stdout's buffer begins with; doubled when full */
#define QUOTE_MAX 240     /* bytes of stderr in an error's text */
#define FIRST_SIGNAL 128  /* added to a signal's number in a status, as shells do */

static bool is_input_complete(const struct child *child)
{
    return child->written == child->spec->input_size;
}

static void feed_input(struct child *child)
{
    const char *input = child->spec->input;
    size_t left = child->spec->input_size - child->written;
    ssize_t n = left > 0 ? write(child->in, input + child->written, left) : 0;

    if (n > 0)
        child->written += (size_t)n;
    if (is_input_complete(child) && child->question == NULL)
        child_close_fd(&child->in);
    else if (n < 0 && errno != EAGAIN && errno != EINTR)
        child_close_fd(&child->in); /* the program reads no more */
}

static bool is_answered(const struct child *child)
{
    const struct child_question *question = child->question;

    return question != NULL && is_input_complete(child) &&
           question->is_answered(question->context, child->output, child->size);
}

static int grow_output(struct child *child, struct err *err)
{
    size_t most = child->spec->output_max + 1; /* one byte more tells that there is too much */
    size_t capacity = child->capacity == 0 ? OUTPUT_FIRST : child->capacity * 2;
    char *output;

    if (capacity > most)
        capacity = most;
    output = realloc(child->output, capacity + 1);
    if (output == NULL)
        return err_set(err, ERR_NOMEM, "cannot read what %s prints: out of memory",
                       child->spec->argv[0]);
    child->output = output;
    child->capacity = capacity;
    return ERR_NONE;
}

static void filter_output(struct child *child)
{
    size_t at = child->filtered;
    const char *end;

    while ((end = memchr(child->output + at, '\0', child->size - at)) != NULL) {
        size_t size = (size_t)(end - child->output) + 1 - at;

        if (child->spec->keep(child->spec->context, child->output + at)) {
            memmove(child->output + child->filtered, child->output + at, size);
            child->filtered += size;
        }
        at += size;
    }
    memmove(child->output + child->filtered, child->output + at, child->size - at);
    child->size -= at - child->filtered;
}

static int take_output(struct child *child, struct err *err)
{
    ssize_t n;

    if (child->size == child->capacity) {
        int rc = grow_output(child, err);
        if (rc != ERR_NONE)
            return rc;
    }
    n = read(child->out, child->output + child->size, child->capacity - child->size);
    if (n > 0)
        child->size += (size_t)n;
    else if (n == 0 || (errno != EAGAIN && errno != EINTR))
        child_close_fd(&child->out);
    if (child->spec->keep != NULL)
        filter_output(child);
    if (child->size > child->spec->output_max)
        return err_set(err, ERR_LIMIT, "%s printed more than %zu bytes", child->spec->argv[0],
                       child->spec->output_max);
    return ERR_NONE;
}

static void take_errors(struct child *child)
{
    char rest[1024];
    size_t left = CHILD_ERRORS_MAX - 1 - child->errors_size;
    ssize_t n;

    if (left > 0)
        n = read(child->errors, child->result->errors + child->errors_size, left);
    else
        n = read(child->errors, rest, sizeof rest); /* nobody reads it, but it must not block */
    if (n > 0 && left > 0)
        child->errors_size += (size_t)n;
    else if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        child_close_fd(&child->errors);
}

/* Whether the child has ended, without reaping it: its process group stays its own until then. */
static bool has_ended(const struct child *child)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)child->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid == child->pid;
}

/* Moves bytes until the child has answered its question, or has ended and its pipes are drained, or
 * the time is up. A descendant that keeps the pipes open does not hold up the end. */
static int pump(struct child *child, int64_t deadline, struct err *err)
{
    while (!is_answered(child)) {
        bool awaits_answer = child->question != NULL && is_input_complete(child);
        struct pollfd fds[4] = {{.fd = awaits_answer ? -1 : child->in, .events = POLLOUT},
                                {.fd = child->out, .events = POLLIN},
                                {.fd = child->errors, .events = POLLIN},
                                {.fd = child->pidfd, .events = POLLIN}};
        int64_t left = deadline - os_clock_now().ms;
        bool ended = has_ended(child);
        int ready, rc;

        if (ended && child->out < 0 && child->errors < 0)
            return ERR_NONE;
        if (left <= 0)
            return ended ? ERR_NONE
                         : err_set(err, ERR_TIMEOUT, "%s did not end within %d ms; it was stopped",
                                   child->spec->argv[0], child->spec->timeout_ms);
        if (!ended && child->spec->cancel != NULL && *child->spec->cancel)
            return err_set(err, ERR_TIMEOUT, "%s was cancelled", child->spec->argv[0]);
        /* Without a pidfd (Linux before 5.3) the end of a child that closed its pipes is looked for
         * now and then, and so is a cancellation. */
        if ((child->pidfd < 0 || child->spec->cancel != NULL) && left > 50)
            left = 50;
        ready = poll(fds, 4, ended ? 0 : (int)left);
        if (ready < 0 && errno != EINTR)
            return err_errno(err, ERR_IO, errno, "cannot wait for %s", child->spec->argv[0]);
        if (ready <= 0) {
            if (ended)
                return ERR_NONE;
            continue;
        }
        if (fds[0].revents != 0)
            feed_input(child);
        rc = fds[1].revents != 0 ? take_output(child, err) : ERR_NONE;
        if (rc != ERR_NONE)
            return rc;
        if (fds[2].revents != 0)
            take_errors(child);
        if (ended && fds[1].revents == 0 && fds[2].revents == 0)
            return ERR_NONE;
    }
    return ERR_NONE;
}

/* False: the child still runs after @timeout_ms. */
static bool await_end(const struct child *child, int timeout_ms)
{
    int64_t until = os_clock_now().ms + timeout_ms;

    while (!has_ended(child)) {
        struct pollfd end = {.fd = child->pidfd, .events = POLLIN};
        int64_t left = until - os_clock_now().ms;

        if (left <= 0)
            return false;
        (void)poll(&end, 1, child->pidfd < 0 && left > 50 ? 50 : (int)left);
    }
    return true;
}

/* SIGTERM, and SIGKILL after the grace: git removes its lock files when it is asked to end. */
static void stop(struct child *child)
{
    (void)kill(-child->pid, SIGTERM);
    (void)await_end(child, CHILD_GRACE_MS);
}

/* Writing to a program that ended must not end this one; the signal is taken from this thread. */
static bool block_sigpipe(sigset_t *before)
{
    sigset_t pipe_only, pending;

    sigemptyset(&pipe_only);
    sigaddset(&pipe_only, SIGPIPE);
    (void)sigpending(&pending);
    (void)pthread_sigmask(SIG_BLOCK, &pipe_only, before);
    return sigismember(&pending, SIGPIPE) == 1;
}

static void unblock_sigpipe(const sigset_t *before, bool was_pending)
{
    const struct timespec at_once = {0};
    sigset_t pipe_only;

    sigemptyset(&pipe_only);
    sigaddset(&pipe_only, SIGPIPE);
    if (!was_pending)
        while (sigtimedwait(&pipe_only, NULL, &at_once) < 0 && errno == EINTR)
            ;
    (void)pthread_sigmask(SIG_SETMASK, before, NULL);
}

/* Kills what is left of the child, and returns its status as struct child_result has it. */
static int finish(struct child *child)
{
    int status = 0;

    /* The child is not reaped yet, so its process group is still its own. */
    (void)kill(-child->pid, SIGKILL);
    child_reap(child, &status);
    child->pid = 0;
    child_close_fd(&child->pidfd);
    child_close_fd(&child->in);
    child_close_fd(&child->out);
    child_close_fd(&child->errors);
    return WIFSIGNALED(status) ? FIRST_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
}

int child_run(const struct child_spec *spec, struct child_result *result, struct err *err)
{
    int64_t deadline = os_clock_now().ms + spec->timeout_ms;
    struct child_result found = {0};
    struct child child = {
        .spec = spec, .pidfd = -1, .in = -1, .out = -1, .errors = -1, .result = &found};
    sigset_t before;
    bool was_pending = block_sigpipe(&before);
    int rc = grow_output(&child, err);

    if (rc == ERR_NONE)
        rc = child_start(&child, err);
    if (rc != ERR_NONE)
        goto err_before_start;
    rc = pump(&child, deadline, err);
    if (rc != ERR_NONE)
        stop(&child);
    found.status = finish(&child);
err_before_start:
    unblock_sigpipe(&before, was_pending);
    if (rc != ERR_NONE) {
        free(child.output);
        return rc;
    }
    child.output[child.size] = '\0';
    found.output = child.output;
    found.output_size = child.size;
    *result = found;
    return ERR_NONE;
}

void child_result_free(struct child_result *result)
{
    free(result->output);
    result->output = NULL;
}

int child_failed(const struct child_result *result, int code, struct err *err, const char *what)
{
    char quote[QUOTE_MAX] = "";
    size_t used = 0;

    /* The cause comes first and advice after it, so only the line that does not fit is shortened.
     * Line ends become "; ", other control characters spaces: the text may stand in a table. */
    for (const char *p = result->errors; *p != '\0' && used + 4 < sizeof quote;) {
        size_t len = strcspn(p, "\n");

        shorten_format(quote + used, sizeof quote - used, "%s%.*s", p > result->errors ? "; " : "",
                       (int)len, p);
        used = strlen(quote);
        p += len + (p[len] != '\0');
    }
    for (char *p = quote; *p != '\0'; p++)
        *p = (unsigned char)*p < ' ' || *p == 127 ? ' ' : *p;
    if (result->status > FIRST_SIGNAL)
        return err_set(err, code, "%s: killed by signal %d (%s): %s", what,
                       result->status - FIRST_SIGNAL, strsignal(result->status - FIRST_SIGNAL),
                       quote);
    return err_set(err, code, "%s: exit code %d: %s", what, result->status,
                   used > 0 ? quote : "no output");
}

struct child_dialogue {
    struct child child;
    struct child_spec spec;
    const char *name[2];
    struct child_result result; /* collects stderr */
};

int child_dialogue_begin(const struct child_spec *spec, struct child_dialogue **dialogue,
                         struct err *err)
{
    struct child_dialogue *made = calloc(1, sizeof *made);
    int rc;

    if (made == NULL)
        return err_set(err, ERR_NOMEM, "cannot run %s: out of memory", spec->argv[0]);
    made->child = (struct child){.spec = spec, .result = &made->result};
    rc = child_start(&made->child, err);
    if (rc != ERR_NONE) {
        free(made);
        return rc;
    }
    made->name[0] = spec->argv[0];
    made->spec = (struct child_spec){
        .argv = made->name, .timeout_ms = spec->timeout_ms, .cancel = spec->cancel};
    made->child.spec = &made->spec;
    *dialogue = made;
    return ERR_NONE;
}

int child_dialogue_ask(struct child_dialogue *dialogue, const struct child_question *question,
                       struct child_result *result, struct err *err)
{
    struct child *child = &dialogue->child;
    sigset_t before;
    bool was_pending = block_sigpipe(&before);
    int rc;

    dialogue->spec.input = question->input;
    dialogue->spec.input_size = question->input_size;
    dialogue->spec.output_max = question->output_max;
    child->question = question;
    child->output = NULL;
    child->written = child->size = child->capacity = 0;
    rc = grow_output(child, err);
    if (rc == ERR_NONE)
        rc = pump(child, os_clock_now().ms + dialogue->spec.timeout_ms, err);
    unblock_sigpipe(&before, was_pending);
    if (rc == ERR_NONE && !is_answered(child)) {
        dialogue->result.status = finish(child);
        if (dialogue->result.status == 0)
            rc = err_set(err, ERR_IO, "%s has ended without an answer", dialogue->name[0]);
    }
    if (rc != ERR_NONE) {
        free(child->output);
        return rc;
    }
    child->output[child->size] = '\0';
    *result = dialogue->result;
    result->output = child->output;
    result->output_size = child->size;
    return ERR_NONE;
}

void child_dialogue_end(struct child_dialogue *dialogue)
{
    if (dialogue != NULL && dialogue->child.pid > 0)
        (void)finish(&dialogue->child);
    free(dialogue);
}

/* Files in memory stand in for pipes: the child cannot block on them while nobody reads. */
static int open_memory_file(const char *content)
{
    int fd = child_raise_fd(memfd_create("covey-child", MFD_CLOEXEC));

    if (fd >= 0 && (!os_write_all(fd, content, strlen(content)) || lseek(fd, 0, SEEK_SET) < 0))
        child_close_fd(&fd);
    return fd;
}

int child_begin(const char *const argv[], const char *input, struct child_call *call,
                struct err *err)
{
    const struct child_spec spec = {.argv = argv, .env = (const char *const *)environ};
    struct child child = {.spec = &spec, .inherit = true};
    int in = open_memory_file(input);
    int out = in >= 0 ? open_memory_file("") : -1;
    int rc = out >= 0 ? child_spawn(&child, (const int[]){in, out, out}, err)
                      : err_errno(err, ERR_IO, errno, "prepare the input of %s", argv[0]);

    child_close_fd(&in);
    if (rc != ERR_NONE)
        child_close_fd(&out);
    if (rc == ERR_DENIED && err != NULL)
        err->code = ERR_IO;
    *call = (struct child_call){.name = argv[0], .pid = child.pid, .output = out};
    return rc == ERR_DENIED ? ERR_IO : rc;
}

/* Quotes the first line of the output, after the notices in which HAProxy prints its version. */
static int call_failed(const struct child_call *call, int status, struct err *err)
{
    char output[1024];
    ssize_t n = pread(call->output, output, sizeof output - 1, 0);
    const char *line = output;

    output[n > 0 ? n : 0] = '\0';
    while (strncmp(line, "[NOTICE]", strlen("[NOTICE]")) == 0 && strchr(line, '\n') != NULL)
        line = strchr(line, '\n') + 1;
    return err_set(err, ERR_IO, "%s ended with status %d: %.*s", call->name, status,
                   (int)strcspn(line, "\n"), line);
}

int child_end(struct child_call *call, int timeout_ms, struct err *err)
{
    struct child child = {.pid = call->pid, .pidfd = (int)syscall(SYS_pidfd_open, call->pid, 0)};
    bool ended = await_end(&child, timeout_ms);
    int status = 0;
    int rc = ERR_NONE;

    if (!ended)
        (void)kill(child.pid, SIGKILL);
    child_reap(&child, &status);
    if (!ended)
        rc = err_set(err, ERR_TIMEOUT, "%s was killed: not done after %d ms", call->name,
                     timeout_ms);
    else if (!WIFEXITED(status))
        rc = err_set(err, ERR_IO, "%s was killed by signal %d", call->name, WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        rc = call_failed(call, WEXITSTATUS(status), err);
    child_close_fd(&child.pidfd);
    child_close_fd(&call->output);
    return rc;
}

int child_call(const char *const argv[], const char *input, int timeout_ms, struct err *err)
{
    struct child_call call;
    int rc = child_begin(argv, input, &call, err);

    return rc == ERR_NONE ? child_end(&call, timeout_ms, err) : rc;
}
