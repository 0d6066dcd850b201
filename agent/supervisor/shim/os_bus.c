#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/shim/bus.h"
#include "proto/base/text.h"

#define RELAY_SOCKET "/tmp" BUS_SOCKET
#define NOBODY 65534
#define NOBODY_IN_HEX "3635353334"
#define COMMAND_MAX 1024
#define CHUNK_BYTES 16384
#define DESCRIPTORS_MAX 253 /* the kernel's limit for one message */

/* ---- one connection, with a process for each direction ---- */

static bool send_all(int to, const char *bytes, size_t size)
{
    return send(to, bytes, size, MSG_NOSIGNAL) == (ssize_t)size;
}

/* Byte by byte, because the first message may follow at once, with descriptors. */
static bool read_command(int client, char command[COMMAND_MAX])
{
    for (size_t size = 0; size < COMMAND_MAX - 1 && read(client, command + size, 1) == 1; size++)
        if (command[size] == '\n') {
            command[size + 1] = '\0';
            return true;
        }
    return false;
}

static const char *replace_user(const char *command)
{
    if (text_starts_with(command, "AUTH EXTERNAL "))
        return "AUTH EXTERNAL " NOBODY_IN_HEX "\r\n";
    return text_starts_with(command, "DATA ") ? "DATA " NOBODY_IN_HEX "\r\n" : command;
}

static bool pass_login(int client, int bus)
{
    char command[COMMAND_MAX];

    if (read(client, command, 1) != 1 || !send_all(bus, command, 1)) /* a zero comes first */
        return false;
    while (read_command(client, command)) {
        const char *passed = replace_user(command);

        if (!send_all(bus, passed, strlen(passed)))
            return false;
        if (text_starts_with(command, "BEGIN"))
            return true;
    }
    return false;
}

static void close_descriptors(const struct cmsghdr *header)
{
    for (size_t i = 0; CMSG_LEN(i * sizeof(int)) < header->cmsg_len; i++) {
        int fd;

        memcpy(&fd, CMSG_DATA(header) + i * sizeof fd, sizeof fd);
        close(fd);
    }
}

static bool pass_chunk(int from, int to)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
    } control;
    char bytes[CHUNK_BYTES];
    struct iovec part = {bytes, sizeof bytes};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    ssize_t size = recvmsg(from, &message, 0);
    bool is_passed;

    if (size <= 0)
        return false;
    part.iov_len = (size_t)size;
    is_passed = sendmsg(to, &message, MSG_NOSIGNAL) == size;
    if (message.msg_controllen > 0)
        close_descriptors(&control.header);
    return is_passed;
}

static void pass_all(int from, int to)
{
    while (pass_chunk(from, to))
        ;
}

static void relay(int client, const struct sockaddr_un *address)
{
    int bus = socket(AF_UNIX, SOCK_STREAM, 0);
    pid_t other;

    if (connect(bus, (const struct sockaddr *)address, sizeof *address) != 0)
        return;
    other = fork();
    if (other == 0)
        pass_all(bus, client);
    else if (other > 0 && pass_login(client, bus))
        pass_all(client, bus);
    (void)shutdown(other == 0 ? client : bus, SHUT_RDWR);
}

/* ---- the listener ---- */

static bool become_nobody(void)
{
    return setgroups(0, NULL) == 0 && setresgid(NOBODY, NOBODY, NOBODY) == 0 &&
           setresuid(NOBODY, NOBODY, NOBODY) == 0 && prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0 &&
           prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

/* It keeps only the two descriptors. The workload's cgroup limits its processes. */
static void serve(int listener, int workload, const struct sockaddr_un *address)
{
    struct pollfd sources[] = {{0, .events = POLLIN}, {1, .events = POLLIN}};

    if (dup2(listener, sources[0].fd) < 0 || dup2(workload, sources[1].fd) < 0 ||
        close_range(2, ~0U, 0) != 0 || !become_nobody())
        return;
    signal(SIGCHLD, SIG_IGN);
    while (poll(sources, 2, -1) > 0 && sources[1].revents == 0) {
        int client = accept(sources[0].fd, NULL, NULL);

        if (client < 0)
            continue;
        if (fork() == 0) {
            relay(client, address);
            return;
        }
        close(client);
    }
}

/* The relay is forked twice, because a container is found as the workload's only child. */
static int spawn(int listener, const struct sockaddr_un *address)
{
    int workload = (int)syscall(SYS_pidfd_open, getpid(), 0), status = -1;
    pid_t child = workload >= 0 ? fork() : -1;

    if (child == 0) {
        child = fork();
        if (child == 0)
            serve(listener, workload, address);
        _exit(child < 0 ? errno : 0);
    }
    if (child > 0 && waitpid(child, &status, 0) == child)
        errno = WEXITSTATUS(status);
    return status == 0 ? 0 : -1;
}

/* Its descriptors are closed by the execve or the exit that follows. */
int bus_start_relay(const char *path)
{
    const struct sockaddr_un own = {AF_UNIX, RELAY_SOCKET};
    struct sockaddr_un bus = {.sun_family = AF_UNIX};
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    snprintf(bus.sun_path, sizeof bus.sun_path, "%s", path);
    if (listener < 0 || bind(listener, (const struct sockaddr *)&own, sizeof own) != 0 ||
        chmod(RELAY_SOCKET, 0666) != 0 || listen(listener, SOMAXCONN) != 0 ||
        spawn(listener, &bus) != 0 || unshare(CLONE_NEWNS) != 0)
        return -1;
    return mount(RELAY_SOCKET, path, NULL, MS_BIND, NULL);
}
