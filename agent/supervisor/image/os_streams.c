#include "agent/supervisor/image/os_streams.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

bool streams_keep_input_open(void)
{
    int ends[2];
    bool is_done;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    is_done = dup2(ends[0], STDIN_FILENO) >= 0;
    close(ends[0]);
    return is_done;
}

int streams_listen(void)
{
    const struct sockaddr_un address = {AF_UNIX, STREAMS_CONSOLE};
    int console = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (console < 0)
        return -1;
    if (bind(console, (const struct sockaddr *)&address, sizeof address) == 0 &&
        listen(console, 1) == 0)
        return console;
    close(console);
    return -1;
}

static int receive_descriptor(int connection)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control;
    char name[PATH_MAX];
    struct iovec data = {name, sizeof name};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    int fd = -1;

    errno = EPROTO;
    if (recvmsg(connection, &message, MSG_CMSG_CLOEXEC) >= 0 && CMSG_FIRSTHDR(&message) != NULL &&
        control.header.cmsg_type == SCM_RIGHTS)
        memcpy(&fd, CMSG_DATA(&control.header), sizeof fd);
    return fd;
}

/* A terminal ends each line with CR and LF, and a log only with LF. */
static void copy_lines(int terminal)
{
    char bytes[PIPE_BUF];
    ssize_t count;

    while ((count = read(terminal, bytes, sizeof bytes)) > 0) {
        size_t kept = 0;

        for (ssize_t i = 0; i < count; i++)
            if (bytes[i] != '\r' || (i + 1 < count && bytes[i + 1] != '\n'))
                bytes[kept++] = bytes[i];
        (void)os_write_all(STDOUT_FILENO, bytes, kept);
    }
}

/* The caller keeps the terminal open too, so that the end of the child sends no SIGHUP. */
pid_t streams_copy_terminal(int console)
{
    int connection = accept4(console, NULL, NULL, SOCK_CLOEXEC);
    int terminal = connection >= 0 ? receive_descriptor(connection) : -1;
    pid_t child = terminal >= 0 ? fork() : -1;

    if (child == 0) {
        copy_lines(terminal);
        _exit(0);
    }
    if (connection >= 0)
        close(connection);
    close(console);
    return child;
}
