#include "agent/network/container/os_holder.h"

#include <errno.h>
#include <grp.h>
#include <malloc.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/network/container/network.h"
#include "agent/network/container/os_name_server.h"
#include "agent/supervisor/shim/message.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"

#define JOIN_MS 30000
#define LISTENER NAMESPACE_PARTS /* it follows the parts of the namespace */
#define SHARED_FDS (NAMESPACE_PARTS + 1)

/* Its files are in the working directory, and are named after its address. */
struct holder {
    int fds[SHIM_LISTEN_MAX];
    struct sockaddr_un socket;
    char lock[ADDR_TEXT + sizeof ".lock"], hosts[ADDR_TEXT + sizeof ".hosts"];
};

/* ERR_NOTFOUND: the network has no holder, or its last one has just ended. */
static int join(struct holder *holder, struct err *err)
{
    struct pollfd other = {socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0), .events = POLLIN};
    size_t count = 0;
    char byte;
    int rc = ERR_NOTFOUND;

    if (other.fd < 0)
        return err_errno(err, ERR_IO, errno, "create a socket");
    if (connect(other.fd, (struct sockaddr *)&holder->socket, sizeof holder->socket) != 0) {
        if (errno != ENOENT && errno != ECONNREFUSED)
            rc = err_errno(err, ERR_IO, errno, "connect to %s", holder->socket.sun_path);
    } else if (poll(&other, 1, JOIN_MS) != 1) {
        rc = err_set(err, ERR_TIMEOUT, "the process that holds it does not answer");
    } else if (shim_message_receive(other.fd, &byte, sizeof byte, holder->fds, &count) > 0) {
        rc = count == SHARED_FDS ? ERR_NONE
                                 : err_set(err, ERR_IO, "its holder has sent only a part of it");
    }
    close(other.fd);
    return rc;
}

/* The shim's umask keeps all but root from the socket. */
static int create(const struct holder_order *order, struct holder *holder, struct err *err)
{
    int rc = os_namespace_create(&order->namespace, holder->fds, err), listener;

    if (rc != ERR_NONE)
        return rc;
    (void)unlink(holder->socket.sun_path);
    listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    holder->fds[LISTENER] = listener;
    if (listener < 0 ||
        bind(listener, (struct sockaddr *)&holder->socket, sizeof holder->socket) != 0 ||
        listen(listener, SOMAXCONN) != 0)
        return err_errno(err, ERR_IO, errno, "listen at %s", holder->socket.sun_path);
    return ERR_NONE;
}

static int join_or_create(const struct holder_order *order, struct holder *holder, struct err *err)
{
    int rc = join(holder, err);

    if (rc == ERR_NOTFOUND)
        return create(order, holder, err);
    if (rc == ERR_NONE)
        rc = os_namespace_update(&order->namespace, holder->fds[NAMESPACE_ITSELF], err);
    return rc;
}

static int acquire(const struct holder_order *order, struct holder *holder, struct err *err)
{
    int lock, rc;

    if (chdir(order->folder) != 0 || setenv("PATH", CHILD_PATH, 1) != 0)
        return err_errno(err, ERR_IO, errno, "go to the folder %s", order->folder);
    lock = open(holder->lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0)
        return err_errno(err, ERR_IO, errno, "open %s", holder->lock);
    if (flock(lock, LOCK_EX) != 0)
        rc = err_errno(err, ERR_IO, errno, "lock %s", holder->lock);
    else
        rc = os_file_replace(AT_FDCWD, holder->hosts, order->hosts, strlen(order->hosts), 0644,
                             OS_VOLATILE, err);
    if (rc == ERR_NONE)
        rc = join_or_create(order, holder, err);
    close(lock);
    return rc;
}

/* So the app's network policy judges the questions that are passed on. */
static int become_user(uint32_t uid, struct err *err)
{
    if (setgroups(0, NULL) != 0 || setresgid(uid, uid, uid) != 0 || setresuid(uid, uid, uid) != 0 ||
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return err_errno(err, ERR_DENIED, errno, "become the app's user");
    return ERR_NONE;
}

static void share(const struct holder *holder)
{
    int other = accept4(holder->fds[LISTENER], NULL, NULL, SOCK_CLOEXEC);

    if (other < 0)
        return;
    (void)shim_message_send(other, "", 1, holder->fds, SHARED_FDS);
    close(other);
}

static void serve(const struct holder *holder, const char *servers)
{
    enum { SHIM, HOLDERS, DATAGRAMS, CONNECTIONS, SOURCES };
    struct name_server names = {holder->fds[NAMESPACE_DNS_UDP], holder->fds[NAMESPACE_DNS_TCP],
                                .files = {holder->hosts, CONTAINER_CLUSTER_NAMES},
                                .servers = servers};
    struct pollfd sources[SOURCES] = {[SHIM] = {STDIN_FILENO, .events = POLLIN},
                                      [HOLDERS] = {holder->fds[LISTENER], .events = POLLIN},
                                      [DATAGRAMS] = {names.udp, .events = POLLIN},
                                      [CONNECTIONS] = {names.tcp, .events = POLLIN}};

    (void)malloc_trim(0); /* this process lasts as long as the container runs */
    while (sources[SHIM].revents == 0) {
        if (poll(sources, SOURCES, os_name_server_reap(&names)) <= 0)
            continue;
        if (sources[HOLDERS].revents != 0)
            share(holder);
        if (sources[DATAGRAMS].revents != 0)
            os_name_server_take_datagram(&names);
        if (sources[CONNECTIONS].revents != 0)
            os_name_server_take_connection(&names);
    }
}

int os_holder_run(const struct holder_order *order)
{
    struct holder holder = {.socket.sun_family = AF_UNIX};
    char address[ADDR_TEXT];
    struct err err = {0};
    int rc;

    container_format_address(order->namespace.address, address);
    snprintf(holder.socket.sun_path, sizeof holder.socket.sun_path, "%s.sock", address);
    snprintf(holder.lock, sizeof holder.lock, "%s.lock", address);
    snprintf(holder.hosts, sizeof holder.hosts, "%s.hosts", address);
    rc = acquire(order, &holder, &err);
    /* Its own name servers may be at its localhost, and it must reach them itself. */
    if (rc == ERR_NONE && order->servers != NULL &&
        setns(holder.fds[NAMESPACE_ITSELF], CLONE_NEWNET) != 0)
        rc = err_errno(&err, ERR_IO, errno, "enter its network");
    if (rc == ERR_NONE)
        rc = become_user(container_find_user(order->namespace.address), &err);
    if (rc != ERR_NONE) {
        (void)shim_message_send(STDIN_FILENO, err.text, strlen(err.text), NULL, 0);
        return rc;
    }
    if (!shim_message_send(STDIN_FILENO, "", 1, holder.fds, NAMESPACE_GUARD + 1))
        return ERR_IO;
    serve(&holder, order->servers);
    return ERR_NONE;
}
