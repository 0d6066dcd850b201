/* The start of a run under a new shim. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/supervisor/process/os_shim_inside.h"
#include "agent/sys/os_file.h"

_Static_assert(SHIM_FD_CLIENT == SHIM_FD_SPEC + 1 && SHIM_FD_LISTEN == SHIM_FD_SPEC + 2,
               "spawn numbers them in a row");

/* In memory that only the shim can read: it may hold secrets. */
static int write_spec(const struct shim_spec *spec, int *fd, struct err *err)
{
    char *text = malloc(SHIM_SPEC_MAX);
    size_t len = 0;
    int rc;

    if (text == NULL)
        return err_set(err, ERR_NOMEM, "start %s: out of memory", spec->instance);
    rc = shim_spec_encode(spec, text, SHIM_SPEC_MAX, &len, err);
    if (rc == ERR_NONE && (*fd = memfd_create("covey-spec", MFD_CLOEXEC)) < 0) {
        rc = err_errno(err, ERR_IO, errno, "start %s: create its specification", spec->instance);
    } else if (rc == ERR_NONE && !os_write_all(*fd, text, len)) {
        rc = err_errno(err, ERR_IO, errno, "start %s: write its specification", spec->instance);
        close(*fd);
    }
    explicit_bzero(text, len);
    free(text);
    return rc;
}

/* Runs the program with @fds on the descriptors from SHIM_FD_SPEC on. Returns an errno. */
static int spawn(const char *program, const struct shim_spec *spec, const int *fds, int count,
                 pid_t *pid)
{
    char *const argv[] = {(char *)"agent-shim", (char *)spec->instance, NULL};
    char *const env[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigset_t all;
    int rc;

    sigemptyset(&none);
    sigfillset(&all);
    rc = posix_spawn_file_actions_init(&actions);
    if (rc != 0)
        return rc;
    rc = posix_spawnattr_init(&attributes);
    if (rc != 0)
        goto out_after_actions;
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    for (int i = 0; spec->is_attached && i <= STDERR_FILENO && rc == 0; i++)
        rc = posix_spawn_file_actions_adddup2(&actions, spec->streams[i], i);
    for (int i = 0; i < count && rc == 0; i++)
        rc = posix_spawn_file_actions_adddup2(&actions, fds[i], SHIM_FD_SPEC + i);
    if (rc == 0)
        rc = posix_spawn(pid, program, &actions, &attributes, argv, env);
    posix_spawnattr_destroy(&attributes);
out_after_actions:
    posix_spawn_file_actions_destroy(&actions);
    return rc;
}

/* The shim gets copies from above the numbers that spawn gives away: a dup2 must not close a later
 * one's source. Returns an errno. */
static int spawn_with_copies(const char *program, const struct shim_spec *spec, int spec_fd,
                             int client, pid_t *pid)
{
    int fds[2 + SHIM_LISTEN_MAX] = {spec_fd, client};
    int count = 0;
    int errnum = 0;

    memcpy(fds + 2, spec->sockets, spec->listen * sizeof *fds);
    while (errnum == 0 && count < 2 + (int)spec->listen) {
        fds[count] = fcntl(fds[count], F_DUPFD_CLOEXEC, SHIM_FD_LISTEN + SHIM_LISTEN_MAX);
        if (fds[count] < 0)
            errnum = errno;
        else
            count++;
    }
    if (errnum == 0)
        errnum = spawn(program, spec, fds, count, pid);
    while (count > 0)
        close(fds[--count]);
    return errnum;
}

static int start_with(const struct os_shims *where, const struct shim_spec *spec,
                      struct os_shim *shim, struct err *err)
{
    int ends[2];
    int spec_fd = -1;
    int errnum;
    int rc = write_spec(spec, &spec_fd, err);

    if (rc != ERR_NONE)
        return rc;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) {
        close(spec_fd);
        return err_errno(err, ERR_IO, errno, "start %s: create a socket", spec->instance);
    }
    shim->fd = ends[0];
    errnum = spawn_with_copies(where->program, spec, spec_fd, ends[1], &shim->starter);
    close(spec_fd);
    close(ends[1]);
    if (errnum != 0)
        return err_errno(err, errnum == ENOENT ? ERR_NOTFOUND : ERR_IO, errnum, "run %s",
                         where->program);
    return ERR_NONE;
}

/* @spec with its folders, which are made. */
static int complete(const struct os_shims *where, const struct shim_spec *spec,
                    struct shim_spec *whole, char dir[OS_SHIM_PATH], char log_dir[OS_SHIM_PATH],
                    struct err *err)
{
    char name[INSTANCE_MAX];
    int rc = os_shim_folder(where, spec->instance, dir, err);

    if (rc == ERR_NONE)
        rc = os_shim_make_folder(dir, 0700, err);
    if (rc == ERR_NONE && where->log_dir != NULL) {
        shim_instance_file(spec->instance, name);
        rc = os_shim_join(log_dir, where->log_dir, "", name, err);
        if (rc == ERR_NONE)
            rc = os_shim_make_folder(log_dir, 0750, err);
    }
    if (rc != ERR_NONE)
        return rc;
    *whole = *spec;
    whole->dir = dir;
    whole->log_dir = where->log_dir != NULL ? log_dir : NULL;
    return ERR_NONE;
}

int os_shim_start(const struct os_shims *where, const struct shim_spec *spec,
                  struct os_shim **result, struct err *err)
{
    struct shim_spec whole;
    char dir[OS_SHIM_PATH];
    char log_dir[OS_SHIM_PATH];
    struct os_shim *shim = NULL;
    int rc = complete(where, spec, &whole, dir, log_dir, err);

    if (rc == ERR_NONE)
        rc = os_shim_new(where, spec->instance, &shim, err);
    if (shim == NULL)
        return rc;
    shim->last.generation = spec->generation;
    rc = start_with(where, &whole, shim, err);
    if (rc == ERR_NONE)
        *result = shim;
    else
        os_shim_close(shim);
    return rc;
}
