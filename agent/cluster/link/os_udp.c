#include "agent/cluster/link/os_udp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/sys/os_socket.h"

#define LISTEN_BACKLOG 64

static int open_bound(const struct addr *listen, int type, int *fd, struct err *err)
{
    union os_sockaddr address;
    socklen_t size = os_sockaddr_set(&address, listen, listen->port);
    const int on = 1;
    char text[ADDR_TEXT];
    int s = socket(address.any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    addr_format(listen, text);
    if (s < 0)
        return err_errno(err, ERR_IO, errno, "create a socket for %s", text);
    /* A restarted agent takes its port at once, although old connections linger. */
    if (type == SOCK_STREAM)
        (void)setsockopt(s, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(s, &address.any, size) != 0) {
        int code = errno == EADDRINUSE ? ERR_EXISTS : ERR_IO;
        err_errno(err, code, errno, "listen on %s", text);
        close(s);
        return code;
    }
    *fd = s;
    return ERR_NONE;
}

int os_udp_open(const struct addr *listen, int *fd, struct err *err)
{
    const int on = 1;
    int rc = open_bound(listen, SOCK_DGRAM, fd, err);

    if (rc == ERR_NONE) /* to look for members; without it that fails, and nothing else */
        (void)setsockopt(*fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on);
    return rc;
}

int os_tcp_listen(const struct addr *listen_on, int *fd, struct err *err)
{
    int s;
    int rc = open_bound(listen_on, SOCK_STREAM, &s, err);

    if (rc != ERR_NONE)
        return rc;
    if (listen(s, LISTEN_BACKLOG) != 0) {
        rc = err_errno(err, ERR_IO, errno, "listen for connections");
        close(s);
        return rc;
    }
    *fd = s;
    return ERR_NONE;
}

void os_tcp_session(int fd, unsigned unanswered_ms)
{
    int on = 1;

    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unanswered_ms, sizeof unanswered_ms);
}

int os_unix_listen(const char *path, unsigned mode, int *fd, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int code = ERR_IO;
    int s;

    if (strlen(path) >= sizeof address.sun_path)
        return err_set(err, ERR_LIMIT,
                       "the socket's path %s is longer than %zu bytes: choose a shorter run_dir",
                       path, sizeof address.sun_path - 1);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    s = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (s < 0)
        return err_errno(err, ERR_IO, errno, "create the socket %s", path);
    (void)unlink(path);
    if (bind(s, (struct sockaddr *)&address, sizeof address) != 0 || chmod(path, mode) != 0 ||
        listen(s, LISTEN_BACKLOG) != 0) {
        code = err_errno(err, ERR_IO, errno, "listen on %s", path);
        close(s);
        return code;
    }
    *fd = s;
    return ERR_NONE;
}

bool os_udp_receive(int fd, struct os_udp_datagram *datagram)
{
    union os_sockaddr sender = {0};
    socklen_t size = sizeof sender;
    ssize_t n;

    do
        n = recvfrom(fd, datagram->data, sizeof datagram->data, MSG_DONTWAIT, &sender.any, &size);
    while (n < 0 && errno == EINTR);
    if (n < 0)
        return false;
    datagram->from = os_sockaddr_get(&sender.any);
    datagram->len = (size_t)n;
    return true;
}

int os_udp_send(int fd, const struct addr *to, const uint8_t *data, size_t len)
{
    union os_sockaddr address;
    socklen_t size = os_sockaddr_set(&address, to, to->port);
    ssize_t n;

    do
        n = sendto(fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL, &address.any, size);
    while (n < 0 && errno == EINTR);
    if (n >= 0)
        return ERR_NONE;
    if (errno == EAGAIN || errno == ENOBUFS)
        return ERR_BUSY;
    if (errno == ENETUNREACH || errno == EHOSTUNREACH || errno == ENETDOWN)
        return ERR_UNREACHABLE;
    return ERR_IO;
}
