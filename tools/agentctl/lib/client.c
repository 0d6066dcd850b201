/* HTTP/1.1 over the control socket: one request, one answer, one connection. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/quote.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/quotes.h"
#include "tools/agentctl/lib/suggest.h"

#define ANSWER_MAX (32 * 1024 * 1024)
#define HEADER_MAX 24576
#define READ_SIZE 16384
#define CONTENT_LENGTH "\r\ncontent-length:"

/* "10.0.0.11:9093" is another server of the flock, asked as the agent is. */
static bool is_address(const char *socket)
{
    return socket[0] != '/' && strchr(socket, '/') == NULL && strchr(socket, ':') != NULL;
}

/* The caller closes *@fd unless it is -1, also after an error. */
static int open_socket(const struct context *context, int family, int *fd, struct err *err)
{
    struct timeval timeout = {.tv_sec = context->timeout_s};

    *fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (*fd < 0)
        return err_errno(err, ERR_IO, errno, "create a socket");
    if (setsockopt(*fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
        setsockopt(*fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0)
        return err_errno(err, ERR_IO, errno, "set the time limit");
    return ERR_NONE;
}

static int connect_server(const struct context *context, int fd, struct err *err)
{
    struct sockaddr_in to = {.sin_family = AF_INET};
    const char *colon = strchr(context->socket, ':');
    char host[64];

    snprintf(host, sizeof host, "%.*s", (int)(colon - context->socket), context->socket);
    to.sin_port = htons((uint16_t)strtoul(colon + 1, NULL, 10));
    if (inet_pton(AF_INET, host, &to.sin_addr) != 1 ||
        connect(fd, (struct sockaddr *)&to, sizeof to) != 0)
        return err_errno(err, ERR_UNREACHABLE, errno, "connect to %s", context->socket);
    return ERR_NONE;
}

static int connect_agent(const struct context *context, int fd, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (strlen(context->socket) >= sizeof address.sun_path)
        return err_set(err, ERR_USAGE, "--socket: the path is longer than %zu bytes",
                       sizeof address.sun_path - 1);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", context->socket);
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0)
        return ERR_NONE;
    if (errno == EACCES || errno == EPERM)
        return err_set(err, ERR_DENIED,
                       "this user may not access the agent at %s: use sudo, or become a member of "
                       "the group covey",
                       context->socket);
    return err_set(err, ERR_UNREACHABLE,
                   "no agent answers at %s (%s). Is it running? systemctl status agentd; or give "
                   "another socket with --socket",
                   context->socket, strerror(errno));
}

/* Everything until the agent closes; a zero behind it. A server that has not read the whole request
 * resets the connection after its answer, whose length then tells whether it is whole. */
static int receive_all(int fd, char **data, size_t *size, struct err *err)
{
    struct text answer = {0};
    char chunk[READ_SIZE];
    ssize_t n;
    int error;

    do { /* os_fd_read would drop the bytes that came just before an error */
        n = recv(fd, chunk, sizeof chunk, 0);
        error = n < 0 ? errno : 0;
    } while (error == EINTR ||
             (n > 0 && text_append(&answer, chunk, (size_t)n) && answer.size <= ANSWER_MAX));
    *size = answer.size;
    *data = text_take(&answer);
    if (n > 0 || *data == NULL)
        return err_set(err, ERR_LIMIT, "the agent's answer is too large");
    if (n == 0 || (error == ECONNRESET && strcasestr(*data, CONTENT_LENGTH) != NULL))
        return ERR_NONE;
    if (error == EAGAIN)
        return err_set(err, ERR_TIMEOUT,
                       "the agent did not answer in time. Raise --timeout, or see "
                       "journalctl -u agentd");
    return err_errno(err, ERR_UNREACHABLE, error, "read the agent's answer");
}

/* Whether as many bytes came as the head said (RFC 9112, section 6.3). */
static bool is_whole(const char *head, size_t size)
{
    const char *length = strcasestr(head, CONTENT_LENGTH);

    return length == NULL || strtoull(strchr(length, ':') + 1, NULL, 10) == size;
}

static int code_of_status(long status)
{
    switch (status) {
    case 400:
        return ERR_INVALID;
    case 401:
    case 403:
        return ERR_DENIED;
    case 404:
        return ERR_NOTFOUND;
    case 409:
        return ERR_CONFLICT;
    case 503:
        return ERR_UNREACHABLE;
    case 504:
        return ERR_TIMEOUT;
    default:
        return ERR_IO;
    }
}

/* Removes the marks around a program's output from @body. Returns false without memory. */
static bool remove_marks(char *body, size_t *size, bool is_json)
{
    struct text plain = {0};
    bool is_whole;

    quotes_note(body, *size, is_json);
    quote_filter(body, *size, QUOTE_SHOW, &plain);
    is_whole = !plain.failed;
    if (is_whole) {
        *size = plain.size;
        memcpy(body, plain.size > 0 ? plain.data : "", plain.size + 1);
    }
    text_free(&plain);
    return is_whole;
}

/* The header that says what to do with a program's output in the agent's messages. */
static const char *choose_quote_header(void)
{
    if (getenv(LIMITED_KEY_VARIABLE) != NULL)
        return QUOTE_HIDE_HEADER ": 1\r\n";
    return getenv(LOGIN_VARIABLE) != NULL ? QUOTE_MARK_HEADER ": 1\r\n" : "";
}

static int understand(char *data, size_t size, json_t **answer, char **text, struct err *err)
{
    char *body = strstr(data, "\r\n\r\n");
    json_error_t json_error;
    long status;
    bool is_json, is_error;

    if (size == 0)
        return err_set(err, ERR_UNREACHABLE, "the agent closed the connection before it answered");
    if (strncmp(data, "HTTP/1.", 7) != 0 || body == NULL)
        return err_set(err, ERR_IO, "the program at the socket is not a Covey agent");
    *body = '\0';
    body += 4;
    size -= (size_t)(body - data);
    status = strtol(data + 9, NULL, 10);
    is_error = status < 200 || status > 299;
    is_json = strcasestr(data, "content-type: application/json") != NULL;
    if (!is_whole(data, size))
        return err_set(err, ERR_UNREACHABLE, "the agent's answer was cut off");
    if ((is_json || is_error) && quote_has_marks(body, size) && !remove_marks(body, &size, is_json))
        return err_set(err, ERR_NOMEM, "read the answer: %s", err_text(ERR_NOMEM));
    if (is_error) {
        size_t len = strcspn(body, "\n");
        if (len == 0)
            return err_set(err, code_of_status(status), "the agent answered with status %ld",
                           status);
        return err_set(err, code_of_status(status), "%.*s", (int)len, body);
    }
    if (!is_json && answer != NULL)
        return err_set(err, ERR_IO, "the agent's answer is not valid JSON");
    if (answer != NULL) {
        *answer = json_loadb(body, size, 0, &json_error);
        if (*answer == NULL)
            return err_set(err, ERR_IO, "the agent's answer is not valid JSON: %s",
                           json_error.text);
    }
    if (text != NULL) {
        *text = malloc(size + 1);
        if (*text == NULL)
            return err_set(err, ERR_NOMEM, "read the answer: %s", err_text(ERR_NOMEM));
        memcpy(*text, body, size + 1);
    }
    return ERR_NONE;
}

/* @payload may be NULL. */
static void send_request(const struct context *context, const char *method, const char *path,
                         const char *payload, struct client_call *call)
{
    size_t payload_size = payload != NULL ? strlen(payload) : 0;
    bool server = is_address(context->socket);
    struct err *err = &call->err;
    char header[HEADER_MAX];
    int n;
    int rc;

    *call = (struct client_call){.fd = -1};
    n = snprintf(header, sizeof header,
                 "%s %s HTTP/1.%d\r\nHost: agent\r\nConnection: close\r\n%s"
                 "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n",
                 method, path, !server, choose_quote_header(),
                 payload_size); /* 1.0: the answer comes in one piece */
    if (n < 0 || (size_t)n >= sizeof header) {
        err_set(err, ERR_USAGE, "the request is too long");
        return;
    }
    rc = open_socket(context, server ? AF_INET : AF_UNIX, &call->fd, err);
    if (rc == ERR_NONE)
        rc =
            server ? connect_server(context, call->fd, err) : connect_agent(context, call->fd, err);
    /* A server may answer and close before it has read the request (RFC 9112, section 9.5). */
    if (rc == ERR_NONE &&
        (!os_send_all(call->fd, header, (size_t)n) ||
         !os_send_all(call->fd, payload, payload_size)) &&
        errno != EPIPE && errno != ECONNRESET)
        err_errno(err, ERR_UNREACHABLE, errno, "talk to the agent");
}

static int receive_answer(struct client_call *call, json_t **answer, char **text, struct err *err)
{
    char *data = NULL;
    size_t size = 0;
    int rc = call->err.code;

    if (rc == ERR_NONE)
        rc = receive_all(call->fd, &data, &size, err);
    else if (err != NULL)
        *err = call->err;
    if (rc == ERR_NONE)
        rc = understand(data, size, answer, text, err);
    if (call->fd >= 0)
        close(call->fd);
    free(data);
    return rc;
}

/* Takes @payload, which may be NULL. */
static int request(const struct context *context, const char *method, const char *path,
                   char *payload, json_t **answer, char **text, struct err *err)
{
    struct client_call call;

    send_request(context, method, path, payload, &call);
    free(payload);
    return receive_answer(&call, answer, text, err);
}

int client_request(const struct context *context, const char *method, const char *path,
                   const json_t *body, json_t **answer, char **text, struct err *err)
{
    return request(context, method, path, body != NULL ? json_dumps(body, JSON_COMPACT) : NULL,
                   answer, text, err);
}

void client_begin_get(const struct context *context, const char *path, struct client_call *call)
{
    send_request(context, "GET", path, NULL, call);
}

json_t *client_end_get(struct client_call *call, struct err *err)
{
    json_t *answer = NULL;

    (void)receive_answer(call, &answer, NULL, err);
    return answer;
}

json_t *client_get(const struct context *context, const char *path, struct err *err)
{
    struct client_call call;

    client_begin_get(context, path, &call);
    return client_end_get(&call, err);
}

int client_post(const struct context *context, const char *path, json_t *body, json_t **answer,
                struct err *err)
{
    int rc = client_request(context, "POST", path, body, answer, NULL, err);

    json_decref(body);
    return rc;
}

int client_get_data_with_sizes(const struct context *context, const char *path,
                               struct listing *list, struct err *err)
{
    json_t *json = NULL;
    int rc = client_request(context, "GET", path, NULL, &json, NULL, err);

    listing_free(list);
    if (rc == ERR_NONE && !listing_read(json, list))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(json);
    return rc;
}

int client_get_data(const struct context *context, const char *path, struct listing *list,
                    struct err *err)
{
    struct text brief = {0};
    int rc;

    text_put(&brief, "%s%cbrief=1", path, strchr(path, '?') != NULL ? '&' : '?');
    rc = brief.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                      : client_get_data_with_sizes(context, brief.data, list, err);
    text_free(&brief);
    return rc;
}

int client_send(const struct context *context, const char *path, const char *text, json_t **answer,
                struct err *err)
{
    return request(context, "POST", path, strdup(text), answer, NULL, err);
}
