#include "agent/supervisor/process/os_port.h"

#include <dirent.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/supervisor/process/os_process_cpu.h"
#include "agent/supervisor/shim/processes.h"
#include "agent/sys/os_socket.h"
#include "proto/base/text.h"

#define SESSION_SOCKETS_MAX 256 /* further sockets of a session are not looked at */
#define ANCESTORS_MAX 16
#define LIST_PATH_MAX 32
#define SOCKET_LINK "socket:[" /* a link in /proc/PID/fd; the inode follows */

/* Connections of a former listener, in TIME_WAIT, do not matter: servers set SO_REUSEADDR. With it
 * two may bind, but only one can listen. The socket, or -1 and errno. */
static int listen_at(const struct addr *address, uint16_t port, int backlog)
{
    union os_sockaddr at;
    socklen_t len = os_sockaddr_set(&at, address, port);
    int one = 1;
    int fd = socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int errnum;

    if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) == 0 &&
                   bind(fd, &at.any, len) == 0 && listen(fd, backlog) == 0))
        return fd;
    errnum = errno;
    close(fd);
    errno = errnum;
    return -1;
}

static bool is_free(const struct addr *address, uint16_t port)
{
    int fd = listen_at(address, port, 1);

    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

static bool is_udp_free(const struct addr *address, uint16_t port)
{
    union os_sockaddr at;
    socklen_t len = os_sockaddr_set(&at, address, port);
    int fd = socket(at.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool bound = fd >= 0 && bind(fd, &at.any, len) == 0;

    if (fd >= 0)
        close(fd);
    return bound;
}

static bool excluded(uint16_t port, const uint16_t *exclude, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (exclude[i] == port)
            return true;
    }
    return false;
}

bool os_port_free(uint16_t port, unsigned protocols, const struct addr *address,
                  const uint16_t *exclude, size_t exclude_count)
{
    return !excluded(port, exclude, exclude_count) &&
           ((protocols & OS_PORT_TCP) == 0 || is_free(address, port)) &&
           ((protocols & OS_PORT_UDP) == 0 || is_udp_free(address, port));
}

/* Whether @hex, an address of /proc/net, is 127.0.0.0/8, that in IPv6, or ::1. Each word of 32 bits
 * is printed in the machine's byte order. */
static bool is_loopback(const char *hex)
{
    size_t words = strcspn(hex, ":") / 8;
    struct in6_addr address = {0};

    for (size_t i = 0; i < words && i < 4; i++) {
        char digits[9] = "";
        uint32_t word;

        memcpy(digits, hex + 8 * i, 8);
        word = (uint32_t)strtoul(digits, NULL, 16);
        memcpy(&address.s6_addr[4 * i], &word, sizeof word);
    }
    if (words == 1)
        return address.s6_addr[0] == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&address) ||
           (IN6_IS_ADDR_V4MAPPED(&address) && address.s6_addr[12] == IN_LOOPBACKNET);
}

static void add_port(uint8_t *set, uint16_t port)
{
    set[port / 8] |= (uint8_t)(1U << (port % 8));
}

static bool has_port(const uint8_t *set, uint16_t port)
{
    return (set[port / 8] >> (port % 8) & 1) != 0;
}

/* Each network has its own lists. @process 0 is the caller. */
static const char *name_list(pid_t process, const char *list, char path[LIST_PATH_MAX])
{
    snprintf(path, LIST_PATH_MAX, "/proc/%d/net/%s", (int)(process != 0 ? process : getpid()),
             list);
    return path;
}

/* The lines of @path are "N: ADDRESS:PORT ADDRESS:PORT STATE ...", in hexadecimal (proc(5)). A
 * socket that is not connected has the remote port 0. */
static void read_list(struct os_ports *ports, const char *path)
{
    FILE *file = fopen(path, "re");
    char line[256];

    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) {
        const char *number = strchr(line, ':');
        const char *local = number != NULL ? strchr(number + 1, ':') : NULL;
        const char *remote = local != NULL ? strchr(local + 1, ':') : NULL;

        if (remote == NULL)
            continue;
        if (strtoul(remote + 1, NULL, 16) == 0)
            add_port(is_loopback(number + 2) ? ports->loopback : ports->reachable,
                     (uint16_t)strtoul(local + 1, NULL, 16));
        else if (strstr(path, "tcp") != NULL)
            break; /* the listeners come first */
    }
    (void)fclose(file);
}

enum os_port_use os_port_find_use(struct os_ports *ports, uint16_t port)
{
    static const char *const lists[] = {"tcp", "tcp6", "udp", "udp6"};
    char path[LIST_PATH_MAX];

    while (!has_port(ports->reachable, port) && ports->lists_read < sizeof lists / sizeof lists[0])
        read_list(ports, name_list(ports->process, lists[ports->lists_read++], path));
    if (has_port(ports->reachable, port))
        return OS_PORT_REACHABLE;
    return has_port(ports->loopback, port) ? OS_PORT_LOOPBACK : OS_PORT_UNUSED;
}

bool os_port_served(pid_t process, uint16_t port)
{
    struct os_ports ports = {.process = process};

    return os_port_find_use(&ports, port) != OS_PORT_UNUSED;
}

/* ---- the listeners of a program ---- */

struct session_sockets {
    unsigned long inodes[SESSION_SOCKETS_MAX];
    size_t count;
    uint64_t cpu_us;
    bool is_busy;
};

static void add_sockets(struct session_sockets *sockets, pid_t pid)
{
    const struct dirent *entry;
    char path[32];
    DIR *fds;

    snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
    fds = opendir(path);
    if (fds == NULL)
        return;
    while (sockets->count < SESSION_SOCKETS_MAX && (entry = readdir(fds)) != NULL) {
        char link[32] = "";

        if (readlinkat(dirfd(fds), entry->d_name, link, sizeof link - 1) > 0 &&
            text_starts_with(link, SOCKET_LINK))
            sockets->inodes[sockets->count++] = strtoul(link + strlen(SOCKET_LINK), NULL, 10);
    }
    closedir(fds);
}

/* The processes of an image have sessions of their own, but cannot lose their ancestors. */
static bool belongs_to(pid_t pid, pid_t session, bool is_image)
{
    if (!is_image)
        return pid > 0 && getsid(pid) == session;
    for (int depth = 0; depth < ANCESTORS_MAX && pid > 1; depth++, pid = shim_process_parent(pid))
        if (getsid(pid) == session)
            return true;
    return false;
}

static void list_sockets(struct session_sockets *sockets, pid_t session, bool is_image)
{
    DIR *proc = opendir("/proc");
    const struct dirent *entry;

    if (proc == NULL)
        return;
    while ((entry = readdir(proc)) != NULL) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (belongs_to(pid, session, is_image)) {
            add_sockets(sockets, pid);
            (void)os_process_add_cpu(pid, &sockets->cpu_us, &sockets->is_busy);
        }
    }
    closedir(proc);
}

static bool has_socket(const struct session_sockets *sockets, unsigned long inode)
{
    for (size_t i = 0; i < sockets->count; i++)
        if (sockets->inodes[i] == inode)
            return true;
    return false;
}

static bool is_preferred(struct os_listener a, struct os_listener b, uint16_t wanted)
{
    if (b.port == 0 || a.port == wanted || b.port == wanted)
        return b.port != wanted;
    return a.is_loopback != b.is_loopback ? b.is_loopback : a.port < b.port;
}

/* @path is as in read_list, and its tenth column is the inode. */
static void choose_listener(const char *path, const struct session_sockets *sockets,
                            uint16_t wanted, struct os_listener *best)
{
    FILE *file = sockets->count > 0 ? fopen(path, "re") : NULL;
    char line[256], address[33], port[5], state[3], inode[21];

    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) {
        struct os_listener found;

        if (sscanf(line, "%*s %32[0-9A-F]:%4s %*s %2s %*s %*s %*s %*s %*s %20s", address, port,
                   state, inode) != 4)
            continue;
        if (strtoul(state, NULL, 16) != TCP_LISTEN)
            break; /* the listeners come first */
        found = (struct os_listener){.port = (uint16_t)strtoul(port, NULL, 16),
                                     .is_loopback = is_loopback(address)};
        if (has_socket(sockets, strtoul(inode, NULL, 10)) && is_preferred(found, *best, wanted))
            *best = found;
    }
    (void)fclose(file);
}

struct os_listener os_port_find_listener(pid_t session, bool is_image, uint16_t wanted)
{
    struct session_sockets sockets = {0};
    struct os_listener best = {0};
    char path[LIST_PATH_MAX];

    list_sockets(&sockets, session, is_image);
    choose_listener(name_list(session, "tcp", path), &sockets, wanted, &best);
    choose_listener(name_list(session, "tcp6", path), &sockets, wanted, &best);
    best.is_busy = sockets.is_busy;
    best.cpu_us = sockets.cpu_us;
    return best;
}

/* ---- giving out ports ---- */

int os_port_pick(uint16_t declared, unsigned protocols, const struct addr *address,
                 const char *instance, const uint16_t *exclude, size_t exclude_count,
                 uint16_t *port, struct err *err)
{
    const unsigned range = OS_PORT_LAST - OS_PORT_FIRST + 1;
    unsigned begin = (unsigned)(hash64_string(instance) % range);

    if (declared != 0 && os_port_free(declared, protocols, address, exclude, exclude_count)) {
        *port = declared;
        return ERR_NONE;
    }
    for (unsigned i = 0; i < range; i++) {
        uint16_t p = (uint16_t)(OS_PORT_FIRST + (begin + i) % range);
        if (os_port_free(p, protocols, address, exclude, exclude_count)) {
            *port = p;
            return ERR_NONE;
        }
    }
    return err_set(err, ERR_FULL, "no port from %d to %d is free for %s", OS_PORT_FIRST,
                   OS_PORT_LAST, instance);
}

int os_port_listen(const struct addr *address, uint16_t port, int *fd, uint16_t *bound,
                   struct err *err)
{
    union os_sockaddr at = {0};
    socklen_t len = sizeof at;
    int s = listen_at(address, port, SOMAXCONN);
    int rc;

    if (s < 0)
        return err_errno(err, errno == EADDRINUSE ? ERR_EXISTS : ERR_IO, errno, "listen on port %u",
                         (unsigned)port);
    if (getsockname(s, &at.any, &len) != 0) {
        rc = err_errno(err, ERR_IO, errno, "listen on port %u", (unsigned)port);
        close(s);
        return rc;
    }
    *fd = s;
    *bound = ntohs(at.in6.sin6_family == AF_INET6 ? at.in6.sin6_port : at.in4.sin_port);
    return ERR_NONE;
}
