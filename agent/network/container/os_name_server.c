#include "agent/network/container/os_name_server.h"

#include <arpa/inet.h>
#include <resolv.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/network/container/dns.h"
#include "agent/sys/os_file.h"

#define QUERY_MAX 4096
#define HOSTS_MAX ((size_t)1 << 20)
#define REAP_MS 1000
#define QUESTION_S 40 /* a child that waits longer for a question and its answer is killed */

/* 0: no file has the name. */
static size_t answer_from_files(const struct name_server *server,
                                const struct dns_question *question, uint8_t *answer)
{
    size_t size = 0;

    for (size_t i = 0; size == 0 && i < NAME_SERVER_FILES; i++) {
        struct text hosts;

        if (os_file_read(AT_FDCWD, server->files[i], 0, HOSTS_MAX, &hosts, NULL) != ERR_NONE)
            continue;
        size = dns_answer_from_hosts(question, hosts.data, answer);
        text_free(&hosts);
    }
    return size;
}

static void replace_servers(struct __res_state *resolver, const char *lines)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(NS_DEFAULTPORT)};
    char line[INET_ADDRSTRLEN];

    resolver->nscount = 0;
    while (resolver->nscount < MAXNS && text_next_line(&lines, line, sizeof line))
        if (inet_pton(AF_INET, line, &address.sin_addr) == 1)
            resolver->nsaddr_list[resolver->nscount++] = address;
}

/* Each call reads /etc/resolv.conf, because a Pi often learns its name servers only after its apps
 * have started. @answer has NS_MAXMSG bytes. */
static size_t pass_on(const struct name_server *server, const struct dns_question *question,
                      size_t query_size, bool uses_tcp, uint8_t *answer)
{
    struct __res_state resolver = {0};
    int size = -1;

    if (res_ninit(&resolver) == 0) {
        if (server->servers != NULL)
            replace_servers(&resolver, server->servers);
        resolver.options |= uses_tcp ? RES_USEVC : RES_IGNTC; /* the client repeats a cut answer */
        if (resolver.nscount > 0)
            size = res_nsend(&resolver, question->message, (int)query_size, answer, NS_MAXMSG);
        res_nclose(&resolver);
    }
    return size > 0 && size <= NS_MAXMSG ? (size_t)size : dns_answer_failure(question, answer);
}

int os_name_server_reap(struct name_server *server)
{
    while (server->children > 0 && waitpid(-1, NULL, WNOHANG) > 0)
        server->children--;
    return server->children > 0 ? REAP_MS : -1;
}

/* Returns true in the child, which keeps only @socket, as its standard input. */
static bool start_child(struct name_server *server, int socket)
{
    pid_t child;

    (void)os_name_server_reap(server);
    if (server->children == NAME_SERVER_CHILDREN_MAX)
        return false;
    child = fork();
    if (child != 0) {
        server->children += child > 0;
        return false;
    }
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || dup2(socket, STDIN_FILENO) < 0)
        _exit(1);
    close_range(STDERR_FILENO + 1, ~0U, 0);
    alarm(QUESTION_S);
    return true;
}

void os_name_server_take_datagram(struct name_server *server)
{
    static uint8_t answer[NS_MAXMSG];
    uint8_t query[QUERY_MAX];
    struct sockaddr_in client;
    socklen_t length = sizeof client;
    ssize_t got =
        recvfrom(server->udp, query, sizeof query, 0, (struct sockaddr *)&client, &length);
    struct dns_question question;
    size_t size;

    if (got <= 0 || !dns_read_question(query, (size_t)got, &question))
        return;
    size = answer_from_files(server, &question, answer);
    if (size > 0) {
        (void)sendto(server->udp, answer, size, 0, (struct sockaddr *)&client, length);
    } else if (start_child(server, server->udp)) {
        size = pass_on(server, &question, (size_t)got, false, answer);
        (void)sendto(STDIN_FILENO, answer, size, 0, (struct sockaddr *)&client, length);
        _exit(0);
    }
}

/* Over TCP, each message follows its length. Returns whether the connection goes on. */
static bool answer_on_stream(const struct name_server *server, int stream)
{
    static uint8_t reply[NS_INT16SZ + NS_MAXMSG];
    uint8_t query[QUERY_MAX], *answer = reply + NS_INT16SZ;
    struct dns_question question;
    size_t query_size, size;
    uint16_t length;

    if (os_read_all(stream, &length, sizeof length) != (ssize_t)sizeof length)
        return false;
    query_size = ntohs(length);
    if (query_size > sizeof query ||
        os_read_all(stream, query, query_size) != (ssize_t)query_size ||
        !dns_read_question(query, query_size, &question))
        return false;
    size = answer_from_files(server, &question, answer);
    if (size == 0)
        size = pass_on(server, &question, query_size, true, answer);
    length = htons((uint16_t)size);
    memcpy(reply, &length, sizeof length);
    return os_send_all(stream, reply, sizeof length + size);
}

void os_name_server_take_connection(struct name_server *server)
{
    int stream = accept4(server->tcp, NULL, NULL, SOCK_CLOEXEC);

    if (stream < 0)
        return;
    if (start_child(server, stream)) {
        while (answer_on_stream(server, STDIN_FILENO))
            alarm(QUESTION_S);
        _exit(0);
    }
    close(stream);
}
