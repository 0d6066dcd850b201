#include "agent/network/proxy/os_runtime.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define LINE_MAX_BYTES 8000 /* less than HAProxy's buffer size */
#define TIMEOUT_S 2

/* Connects through /proc/self/fd, because the path may be too long for sun_path. */
static int open_socket(const char *proxy, uint32_t number, struct err *err)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int dir = open(proxy, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = -1;
    int errnum = errno;

    if (dir >= 0) {
        snprintf(address.sun_path, sizeof address.sun_path,
                 "/proc/self/fd/%d/%u/%u" OS_RUNTIME_SOCKET, dir, (unsigned)number,
                 (unsigned)number);
        fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
                        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
                        connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)) {
            errnum = errno;
            close(fd);
            fd = -1;
        }
        close(dir);
    }
    if (fd < 0)
        err_errno(err, ERR_UNREACHABLE, errnum, "connect to HAProxy");
    return fd;
}

static int read_answer(int fd, struct text *answer, struct err *err)
{
    int rc = os_fd_read(fd, "HAProxy's answer", SIZE_MAX / 4, answer, err);

    if (rc != ERR_IO)
        return rc;
    return err_errno(err, errno == EAGAIN ? ERR_TIMEOUT : ERR_UNREACHABLE, errno,
                     "read HAProxy's answer");
}

/* HAProxy answers one line per connection; ';' separates the commands in it. */
static int send_line(const char *proxy, uint32_t number, const char *line, size_t len,
                     struct text *answer, struct err *err)
{
    int fd = open_socket(proxy, number, err);
    int rc = ERR_NONE;

    if (fd < 0)
        return ERR_UNREACHABLE;
    if (os_send_all(fd, line, len))
        rc = read_answer(fd, answer, err);
    else
        rc = err_errno(err, ERR_UNREACHABLE, errno, "connect to HAProxy");
    close(fd);
    return rc;
}

static int check_answer(const struct text *answer, struct err *err)
{
    static const char *const refusals[] = {"No such", "not found", "Unknown", "Can't find"};

    for (size_t i = 0; answer->data != NULL && i < sizeof refusals / sizeof refusals[0]; i++) {
        const char *found = strstr(answer->data, refusals[i]);
        if (found != NULL)
            return err_set(err, ERR_CONFLICT, "HAProxy refuses a command: %.*s",
                           (int)strcspn(found, "\n"), found);
    }
    return ERR_NONE;
}

int os_runtime_send(const char *proxy, uint32_t number, const char *commands, struct text *answer,
                    struct err *err)
{
    struct text answers = {0};
    int rc = ERR_NONE;

    while (*commands != '\0' && rc == ERR_NONE) {
        char line[LINE_MAX_BYTES + 2];
        size_t len = 0;
        for (size_t next; *commands != '\0'; commands += next) {
            next = strcspn(commands, "\n");
            next += commands[next] == '\n';
            if (len + next > LINE_MAX_BYTES)
                break;
            memcpy(line + len, commands, next);
            len += next;
            line[len - 1] = ';';
        }
        if (len == 0)
            return err_set(err, ERR_LIMIT, "a command for HAProxy is too long");
        line[len - 1] = '\n';
        rc = send_line(proxy, number, line, len, &answers, err);
    }
    if (rc == ERR_NONE)
        rc = check_answer(&answers, err);
    if (answer != NULL)
        *answer = answers;
    else
        text_free(&answers);
    return rc;
}

int os_runtime_read_stats(const char *folder, uint32_t number, struct proxy_stats *stats,
                          struct err *err)
{
    struct text stat = {0};
    struct text table = {0};
    int rc;

    rc = os_runtime_send(folder, number, "show stat -1 2 -1\n", &stat, err);
    if (rc == ERR_NONE)
        rc = os_runtime_send(folder, number, "show table " PROXY_SPANS_TABLE "\n", &table, err);
    if (rc == ERR_NONE) {
        rc = proxy_stats_read(stat.data, table.data, stats);
        if (rc != ERR_NONE)
            err_set(err, rc, "read HAProxy's statistics: %s", err_text(rc));
    }
    stats->process = number;
    text_free(&stat);
    text_free(&table);
    return rc;
}
