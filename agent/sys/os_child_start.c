/* A program from fork to execve, and the pipes to it. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <grp.h>

#include "agent/sys/os_child_inside.h"

/* What the child could not do before it became the program. */
enum step { STEP_CHDIR, STEP_IDS, STEP_FILES, STEP_EXEC };

struct failure {
    enum step step;
    int errnum;
};

void child_close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* Finds argv[0] as execvp would, before the fork: afterwards nothing may allocate. */
static int find_program(const char *name, const char *search, char path[PATH_MAX], struct err *err)
{
    const char *part = search;

    if (strchr(name, '/') != NULL) {
        if (snprintf(path, PATH_MAX, "%s", name) >= PATH_MAX)
            return err_set(err, ERR_LIMIT, "cannot run a program: its path is too long");
        return ERR_NONE;
    }
    while (*part != '\0') {
        size_t length = strcspn(part, ":");

        if (snprintf(path, PATH_MAX, "%.*s/%s", (int)length, part, name) < PATH_MAX &&
            access(path, X_OK) == 0)
            return ERR_NONE;
        part += length;
        part += *part == ':';
    }
    return err_set(err, ERR_NOTFOUND, "cannot run %s: no such program in %s; is it installed?",
                   name, search);
}

/* ---- In the child: only system calls, because it shares the memory of the other threads ---- */

__attribute__((noreturn)) static void give_up(int report, enum step step)
{
    struct failure failure = {.step = step, .errnum = errno};
    ssize_t n = write(report, &failure, sizeof failure);

    (void)n; /* the parent takes an empty report for an unknown failure */
    _exit(127);
}

static void reset_signals(void)
{
    struct sigaction action = {.sa_handler = SIG_DFL};
    sigset_t none;

    for (int number = 1; number < _NSIG; number++)
        (void)sigaction(number, &action, NULL); /* SIGKILL and SIGSTOP refuse, as they should */
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* On 32-bit ARM the calls without a suffix take ids of 16 bits. */
#ifdef SYS_setresuid32
enum { SETGROUPS = SYS_setgroups32, SETRESGID = SYS_setresgid32, SETRESUID = SYS_setresuid32 };
#else
enum { SETGROUPS = SYS_setgroups, SETRESGID = SYS_setresgid, SETRESUID = SYS_setresuid };
#endif

static int become_user(const struct child_spec *spec)
{
    gid_t gid = spec->gid;

    /* The raw calls: glibc's would have every thread of this process follow, which after a fork are
     * not there. */
    if (syscall(SETGROUPS, 1, &gid) != 0 || syscall(SETRESGID, gid, gid, gid) != 0)
        return -1;
    return (int)syscall(SETRESUID, spec->uid, spec->uid, spec->uid);
}

/* Puts the three descriptors in place; each is above 2, so none is overwritten before its turn. */
static int place_files(const int files[3])
{
    for (int i = 0; i < 3; i++) {
        if (dup2(files[i], i) < 0)
            return -1;
    }
    return 0;
}

/* Descriptors that were opened without O_CLOEXEC. Kernels before 5.9 lack the call. */
static void close_others(int report)
{
    if (report > 3)
        (void)syscall(SYS_close_range, 3u, (unsigned)report - 1u, 0u);
    (void)syscall(SYS_close_range, (unsigned)report + 1u, ~0u, 0u);
}

__attribute__((noreturn)) static void run_child(const struct child *child, const char *path,
                                                const char *const *env, const int files[3],
                                                int report)
{
    const struct child_spec *spec = child->spec;

    if (!child->inherit)
        (void)setpgid(0, 0);
    reset_signals();
    if (place_files(files) != 0)
        give_up(report, STEP_FILES);
    if (!child->inherit)
        close_others(report);
    if (spec->cwd != NULL && chdir(spec->cwd) != 0)
        give_up(report, STEP_CHDIR);
    if (spec->set_ids && become_user(spec) != 0)
        give_up(report, STEP_IDS);
    /* The child must not outlive the agent; SIGTERM lets git remove its lock files. After the
     * change of user, which clears it. */
    if (!child->inherit)
        (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    execve(path, (char *const *)(uintptr_t)spec->argv, (char *const *)(uintptr_t)env);
    give_up(report, STEP_EXEC);
}

/* ---- In the parent ----------------------------------------------------------------------------
 */

static int step_error(const struct child_spec *spec, const struct failure *failure, struct err *err)
{
    const char *name = spec->argv[0];

    switch (failure->step) {
    case STEP_CHDIR:
        return err_errno(err, ERR_IO, failure->errnum, "cannot run %s in %s", name, spec->cwd);
    case STEP_IDS:
        return err_errno(err, ERR_DENIED, failure->errnum, "cannot run %s as user %lu", name,
                         (unsigned long)spec->uid);
    case STEP_EXEC:
        return err_errno(err,
                         failure->errnum == ENOENT   ? ERR_NOTFOUND
                         : failure->errnum == EACCES ? ERR_DENIED
                                                     : ERR_IO,
                         failure->errnum, "cannot run %s", name);
    case STEP_FILES:
    default:
        return err_errno(err, ERR_IO, failure->errnum, "cannot prepare files for %s", name);
    }
}

int child_raise_fd(int fd)
{
    int raised;

    if (fd < 0 || fd > 2)
        return fd;
    raised = fcntl(fd, F_DUPFD_CLOEXEC, 3);
    close(fd);
    return raised;
}

/* A pipe whose ends are above 2 and closed by exec. */
static int make_pipe(int ends[2])
{
    int low[2];

    if (pipe2(low, O_CLOEXEC) != 0)
        return -1;
    ends[0] = child_raise_fd(low[0]);
    ends[1] = child_raise_fd(low[1]);
    if (ends[0] >= 0 && ends[1] >= 0)
        return 0;
    child_close_fd(&ends[0]);
    child_close_fd(&ends[1]);
    return -1;
}

enum { PIPE_IN, PIPE_OUT, PIPE_ERRORS, PIPES };

static void close_pipes(int pipes[PIPES][2])
{
    for (int i = 0; i < PIPES; i++) {
        child_close_fd(&pipes[i][0]);
        child_close_fd(&pipes[i][1]);
    }
}

static int make_pipes(int pipes[PIPES][2])
{
    for (int i = 0; i < PIPES; i++)
        pipes[i][0] = pipes[i][1] = -1;
    for (int i = 0; i < PIPES; i++) {
        if (make_pipe(pipes[i]) != 0) {
            int errnum = errno;
            close_pipes(pipes);
            errno = errnum;
            return -1;
        }
    }
    return 0;
}

/* Reads the report pipe, which ends without a word when the program runs. */
static int await_exec(struct child *child, int report, struct err *err)
{
    struct failure failure;
    ssize_t n;

    do
        n = read(report, &failure, sizeof failure);
    while (n < 0 && errno == EINTR);
    if (n == 0)
        return ERR_NONE;
    if (n != (ssize_t)sizeof failure)
        return err_set(err, ERR_IO, "cannot run %s: no word from the child", child->spec->argv[0]);
    return step_error(child->spec, &failure, err);
}

void child_reap(struct child *child, int *status)
{
    while (waitpid(child->pid, status, 0) < 0 && errno == EINTR)
        ;
}

/* fork would copy the page tables, which stops every thread, and each page that one of them writes
 * afterwards would fault. The child of vfork shares the memory, so no handler may run in it before
 * it has reset them. When it changes its user, the kernel denies that user ptrace on this memory.
 * Returns -1 and errno after a failure. */
static pid_t create_child(const struct child *child, const char *path, const char *const *env,
                          const int files[3], int report)
{
    sigset_t all, before;
    pid_t pid;

    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    /* NOLINTBEGIN(*vfork,*Vfork): posix_spawn can set neither the user nor the death signal */
    pid = vfork();
    if (pid == 0)
        run_child(child, path, env, files, report);
    /* NOLINTEND(*vfork,*Vfork) */
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return pid;
}

int child_spawn(struct child *child, const int files[3], struct err *err)
{
    static const char *const plain[] = {("PATH=" CHILD_PATH), "LC_ALL=C.UTF-8", NULL};
    const struct child_spec *spec = child->spec;
    const char *search = child->inherit ? getenv("PATH") : NULL;
    char path[PATH_MAX];
    int report[2];
    int status;
    int rc = find_program(spec->argv[0], search != NULL ? search : CHILD_PATH, path, err);

    if (rc != ERR_NONE)
        return rc;
    if (make_pipe(report) != 0)
        return err_errno(err, ERR_IO, errno, "cannot run %s: no pipe", spec->argv[0]);
    child->pid = create_child(child, path, spec->env != NULL ? spec->env : plain, files, report[1]);
    if (child->pid < 0)
        rc = err_errno(err, ERR_IO, errno, "cannot run %s", spec->argv[0]);
    close(report[1]);
    if (rc == ERR_NONE)
        rc = await_exec(child, report[0], err);
    close(report[0]);
    if (rc != ERR_NONE && child->pid > 0)
        child_reap(child, &status);
    return rc;
}

int child_start(struct child *child, struct err *err)
{
    int pipes[PIPES][2];
    int rc;

    if (make_pipes(pipes) != 0)
        return err_errno(err, ERR_IO, errno, "cannot run %s: no pipe", child->spec->argv[0]);
    rc = child_spawn(
        child, (const int[]){pipes[PIPE_IN][0], pipes[PIPE_OUT][1], pipes[PIPE_ERRORS][1]}, err);
    if (rc != ERR_NONE) {
        close_pipes(pipes);
        return rc;
    }
    child->in = pipes[PIPE_IN][1];
    child->out = pipes[PIPE_OUT][0];
    child->errors = pipes[PIPE_ERRORS][0];
    pipes[PIPE_IN][1] = pipes[PIPE_OUT][0] = pipes[PIPE_ERRORS][0] = -1;
    close_pipes(pipes);
    (void)fcntl(child->in, F_SETFL, O_NONBLOCK);
    (void)fcntl(child->out, F_SETFL, O_NONBLOCK);
    (void)fcntl(child->errors, F_SETFL, O_NONBLOCK);
    child->pidfd = (int)syscall(SYS_pidfd_open, child->pid, 0);
    return ERR_NONE;
}
