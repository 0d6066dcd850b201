#include "agent/supervisor/logs/ship/os_sender.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/supervisor/seccomp/os_seccomp.h"
#include "agent/sys/os_file.h"

#define TIMEOUT_S 30L

struct request {
    char url[SENDER_URL_MAX];
    size_t size; /* of the body that follows */
    bool post;
};

struct response {
    int status;
    char text[SENDER_TEXT_MAX];
};

/* ---- the child process ---- */

/* Keeps the beginning of the answer. */
static size_t store_answer(char *data, size_t size, size_t count, void *context)
{
    struct response *response = context;
    size_t used = strlen(response->text), capacity = sizeof response->text - 1 - used;

    memcpy(response->text + used, data, count < capacity ? count : capacity);
    return size * count;
}

static void perform_request(CURL *curl, struct curl_slist *headers, const struct request *request,
                            const char *body, struct response *response)
{
    CURLcode rc;
    long status = 0;

    curl_easy_reset(curl);
    curl_easy_setopt(curl, CURLOPT_URL, request->url);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, store_answer);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, response);
    if (request->post) {
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->size);
    }
    rc = curl_easy_perform(curl);
    if (rc == CURLE_OK)
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    else
        snprintf(response->text, sizeof response->text, "%s", curl_easy_strerror(rc));
    response->status = (int)status;
    response->text[strcspn(response->text, "\r\n")] = '\0';
}

static int serve_requests(int fd)
{
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    CURL *curl;
    struct request request;
    char *body = NULL;
    size_t capacity = 0;
    int status = 1;

    headers = curl_slist_append(headers, "Content-Encoding: gzip");
    curl_global_init(CURL_GLOBAL_DEFAULT);
    curl = curl_easy_init();
    if (!os_drop_privileges(true)) {
        fprintf(stderr, "agent-ship: the sandbox failed: %s\n", strerror(errno));
        return 1;
    }
    while (curl != NULL && headers != NULL &&
           os_read_all(fd, &request, sizeof request) == (ssize_t)sizeof request) {
        struct response response = {0};
        if (request.size > capacity) {
            free(body);
            body = malloc(request.size);
            capacity = body != NULL ? request.size : 0;
        }
        if (request.size > capacity || os_read_all(fd, body, request.size) != (ssize_t)request.size)
            break;
        perform_request(curl, headers, &request, body, &response);
        if (!os_send_all(fd, &response, sizeof response))
            break;
        status = 0;
    }
    free(body);
    curl_slist_free_all(headers);
    curl_easy_cleanup(curl);
    return status;
}

/* ---- the parent process ---- */

int sender_start(struct sender *sender, struct err *err)
{
    int ends[2];
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return err_errno(err, ERR_IO, errno, "talk to the sender process");
    pid = fork();
    if (pid == 0) {
        close(ends[0]);
        close(STDIN_FILENO); /* the pipes to agentd are the parent's */
        close(STDOUT_FILENO);
        _exit(serve_requests(ends[1]));
    }
    close(ends[1]);
    sender->fd = ends[0];
    return pid > 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "start the sender process");
}

int sender_request(const struct sender *sender, const char *url, const void *body, size_t size,
                   char text[SENDER_TEXT_MAX])
{
    struct request request = {.size = size, .post = body != NULL};
    struct response response;

    snprintf(request.url, sizeof request.url, "%s", url);
    if (!os_send_all(sender->fd, &request, sizeof request) ||
        !os_send_all(sender->fd, body, size) ||
        os_read_all(sender->fd, &response, sizeof response) != (ssize_t)sizeof response) {
        fprintf(stderr, "agent-ship: the sender process has exited\n");
        exit(1);
    }
    memcpy(text, response.text, SENDER_TEXT_MAX);
    return response.status;
}
