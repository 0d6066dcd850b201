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
#define AWAIT_S 60
#define AWAIT_STEP_MS 100

/* Its files are in the working directory, and are named after its address. */
struct holder {
    int listener;
    int parts[NAMESPACE_PARTS];
    size_t part_count;
    struct sockaddr_un socket;
    char lock[ADDR_TEXT + sizeof ".lock"], hosts[ADDR_TEXT + sizeof ".hosts"];
    char peers[ADDR_TEXT + sizeof CONTAINER_PEER_NAMES];
};

_Static_assert(NAMESPACE_PARTS + 1 <= SHIM_LISTEN_MAX, "one message has them and the listener");

static size_t count_parts(const struct holder_order *order)
{
    return order->namespace.is_managed ? NAMESPACE_PARTS : NAMESPACE_CONFINED_DNS_UDP;
}

static int take(struct holder *holder, const int *fds, size_t count, struct err *err)
{
    if (count <= NAMESPACE_CONFINED_DNS_UDP || count > NAMESPACE_PARTS + 1)
        return err_set(err, ERR_IO, "its holder has sent only a part of it");
    holder->part_count = count - 1;
    holder->listener = fds[holder->part_count];
    memcpy(holder->parts, fds, holder->part_count * sizeof *fds);
    return ERR_NONE;
}

static void release(const struct holder *holder)
{
    close(holder->listener);
    for (size_t i = 0; i < holder->part_count; i++)
        close(holder->parts[i]);
}

/* ERR_NOTFOUND: the network has no holder, or its last one has just ended. */
static int join(struct holder *holder, struct err *err)
{
    struct pollfd other = {socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0), .events = POLLIN};
    int fds[SHIM_LISTEN_MAX];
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
    } else if (shim_message_receive(other.fd, &byte, sizeof byte, fds, &count) > 0) {
        rc = take(holder, fds, count, err);
    }
    close(other.fd);
    return rc;
}

/* The shim's umask keeps all but root from the socket. */
static int create(const struct holder_order *order, struct holder *holder, struct err *err)
{
    int rc = os_namespace_create(&order->namespace, holder->parts, err), listener;

    if (rc != ERR_NONE)
        return rc;
    (void)unlink(holder->socket.sun_path);
    listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    holder->listener = listener;
    holder->part_count = count_parts(order);
    if (listener < 0 ||
        bind(listener, (struct sockaddr *)&holder->socket, sizeof holder->socket) != 0 ||
        listen(listener, SOMAXCONN) != 0)
        return err_errno(err, ERR_IO, errno, "listen at %s", holder->socket.sun_path);
    return ERR_NONE;
}

/* ERR_NOTFOUND: it must wait. */
static int join_or_create(const struct holder_order *order, struct holder *holder, struct err *err)
{
    int rc = join(holder, err);

    if (rc == ERR_NONE && order->entry != HOLDER_RENEWS && holder->part_count == count_parts(order))
        return os_namespace_update(&order->namespace, holder->parts, err);
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return rc;
    if (rc == ERR_NONE) {
        if (order->entry != HOLDER_AWAITS)
            (void)shutdown(holder->listener, SHUT_RDWR); /* all its holders see that */
        release(holder);
    }
    return order->entry == HOLDER_AWAITS ? ERR_NOTFOUND : create(order, holder, err);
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
        rc = join_or_create(order, holder, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, holder->hosts, order->hosts, strlen(order->hosts), 0644,
                             OS_VOLATILE, err);
    close(lock);
    return rc;
}

static int await(const struct holder_order *order, struct holder *holder, struct err *err)
{
    struct pollfd shim = {STDIN_FILENO, .events = POLLIN};
    int steps = AWAIT_S * 1000 / AWAIT_STEP_MS, rc;

    while ((rc = acquire(order, holder, err)) == ERR_NOTFOUND && order->entry == HOLDER_AWAITS)
        if (steps-- == 0 || poll(&shim, 1, AWAIT_STEP_MS) > 0)
            return err_set(err, ERR_TIMEOUT,
                           "the container whose network it shares has not started within %d s",
                           AWAIT_S);
    return rc;
}

/* So the app's network policy judges the questions that are passed on. */
static int become_user(const struct holder_order *order, struct err *err)
{
    uint32_t uid = container_find_user(order->namespace.address);
    uint32_t gid = order->is_confined ? uid + NAMESPACE_CONFINED_GROUP : uid;

    if (setgroups(0, NULL) != 0 || setresgid(gid, gid, gid) != 0 || setresuid(uid, uid, uid) != 0 ||
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return err_errno(err, ERR_DENIED, errno, "become the app's user");
    return ERR_NONE;
}

static void share(const struct holder *holder)
{
    int other = accept4(holder->listener, NULL, NULL, SOCK_CLOEXEC), fds[NAMESPACE_PARTS + 1];

    if (other < 0)
        return;
    memcpy(fds, holder->parts, holder->part_count * sizeof *fds);
    fds[holder->part_count] = holder->listener;
    (void)shim_message_send(other, "", 1, fds, (uint32_t)holder->part_count + 1);
    close(other);
}

/* The shim keeps the guards too, so that they outlast the container's processes. */
static bool answer_shim(const struct holder *holder)
{
    const int fds[] = {holder->parts[NAMESPACE_ITSELF], holder->parts[NAMESPACE_GUARD],
                       holder->parts[NAMESPACE_TUNNEL_GUARD]};

    return shim_message_send(STDIN_FILENO, "", 1, fds,
                             holder->part_count > NAMESPACE_TUNNEL_GUARD ? 3 : 2);
}

static void serve(const struct holder_order *order, const struct holder *holder)
{
    enum { SHIM, HOLDERS, DATAGRAMS, CONNECTIONS, SOURCES };
    const int *sockets =
        &holder->parts[order->is_confined ? NAMESPACE_CONFINED_DNS_UDP : NAMESPACE_DNS_UDP];
    struct name_server names = {sockets[0], sockets[1],
                                .files = {holder->hosts, CONTAINER_CLUSTER_NAMES, holder->peers},
                                .servers = order->servers};
    struct pollfd sources[SOURCES] = {[SHIM] = {STDIN_FILENO, .events = POLLIN},
                                      [HOLDERS] = {holder->listener, .events = POLLIN},
                                      [DATAGRAMS] = {names.udp, .events = POLLIN},
                                      [CONNECTIONS] = {names.tcp, .events = POLLIN}};

    (void)malloc_trim(0); /* this process lasts as long as the container runs */
    while (sources[SHIM].revents == 0 && (sources[HOLDERS].revents & POLLHUP) == 0) {
        if (poll(sources, SOURCES, os_name_server_reap(&names)) <= 0)
            continue;
        if (sources[HOLDERS].revents == POLLIN)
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
    snprintf(holder.peers, sizeof holder.peers, "%s" CONTAINER_PEER_NAMES, address);
    rc = await(order, &holder, &err);
    /* Its own name servers may be at its localhost, and it must reach them itself. */
    if (rc == ERR_NONE && (order->servers != NULL || order->is_confined) &&
        setns(holder.parts[NAMESPACE_ITSELF], CLONE_NEWNET) != 0)
        rc = err_errno(&err, ERR_IO, errno, "enter its network");
    if (rc == ERR_NONE)
        rc = become_user(order, &err);
    if (rc != ERR_NONE) {
        (void)shim_message_send(STDIN_FILENO, err.text, strlen(err.text), NULL, 0);
        return rc;
    }
    if (!answer_shim(&holder))
        return ERR_IO;
    serve(order, &holder);
    return ERR_NONE;
}
