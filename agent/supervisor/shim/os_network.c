/* The network of a container, which the program spec->network builds and holds. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/shim/life.h"
#include "agent/supervisor/shim/message.h"

/* It keeps neither the shim's lock nor the streams of a one-off command. */
__attribute__((noreturn)) static void run_holder(const struct shim_spec *spec, int socket)
{
    char *const no_variables[] = {NULL};
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

    if (setsid() >= 0 && null >= 0 && dup2(socket, STDIN_FILENO) >= 0 &&
        dup2(null, STDOUT_FILENO) >= 0 && dup2(null, STDERR_FILENO) >= 0) {
        close_range(STDERR_FILENO + 1, ~0U, 0);
        execve(spec->network[0], (char *const *)spec->network, no_variables);
    }
    _exit(1);
}

int life_start_network(struct shim *s, struct err *err)
{
    int ends[2], rc = ERR_NONE;
    pid_t child;

    if (s->spec->network[0] == NULL)
        return ERR_NONE;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return err_errno(err, ERR_IO, errno, "create a socket for %s", s->spec->instance);
    child = fork();
    if (child == 0 && fork() == 0)
        run_holder(s->spec, ends[1]);
    if (child == 0)
        _exit(0);
    if (child < 0 || waitpid(child, NULL, 0) != child)
        rc = err_errno(err, ERR_IO, errno, "fork for %s", s->spec->instance);
    close(ends[1]);
    s->holder = ends[0];
    return rc;
}

int life_take_network(struct shim *s, struct err *err)
{
    char reason[ERR_TEXT_MAX] = "";
    int fds[SHIM_LISTEN_MAX];
    size_t count;

    if (s->holder < 0)
        return ERR_NONE;
    (void)shim_message_receive(s->holder, reason, sizeof reason - 1, fds, &count);
    if (count == 0)
        return err_set(err, ERR_IO, "its network cannot be set up: %s",
                       reason[0] != '\0' ? reason : "agent-image has ended without a reason");
    s->network = fds[0]; /* the others stay open, so that they outlast each process */
    s->outer_network = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    return s->outer_network >= 0 ? ERR_NONE
                                 : err_errno(err, ERR_IO, errno, "open the Pi's network namespace");
}

int life_enter_network(const struct shim *s, struct err *err)
{
    if (s->holder >= 0 && setns(s->network, CLONE_NEWNET) != 0)
        return err_errno(err, ERR_IO, errno, "enter its network");
    return ERR_NONE;
}

void life_leave_network(const struct shim *s)
{
    if (s->outer_network >= 0) /* the shim needs no network, so a failure does no harm */
        (void)setns(s->outer_network, CLONE_NEWNET);
}
