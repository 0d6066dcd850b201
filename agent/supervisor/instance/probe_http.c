#include "agent/supervisor/instance/probe_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/text.h"

#define STATUS_AT (sizeof "HTTP/1.1 " - 1)
#define STATUS_END (sizeof "HTTP/1.1 200" - 1)

/* HTTP/1.0: the answer ends with the connection, and no chunks need to be understood. */
#define REQUEST_HEAD "GET %.*s HTTP/1.0\r\nHost: %s\r\nUser-Agent: covey-probe\r\n"

void probe_http_format_request(const char *origin, bool hides_client, const struct addr *target,
                               const char *path, char request[PROBE_REQUEST_MAX])
{
    char address[ADDR_TEXT];

    if (origin != NULL) {
        size_t scheme_len = strcspn(origin, ":");

        snprintf(request, PROBE_REQUEST_MAX, REQUEST_HEAD "X-Forwarded-Proto: %.*s\r\n%s\r\n",
                 PROBE_PATH_MAX, path, origin + scheme_len + strlen("://"), (int)scheme_len, origin,
                 hides_client ? "" : "X-Forwarded-For: 127.0.0.1\r\n");
        return;
    }
    addr_format(target, address);
    snprintf(request, PROBE_REQUEST_MAX, REQUEST_HEAD "\r\n", PROBE_PATH_MAX, path, address);
}

static uint16_t read_status(const char *text)
{
    long status;

    if (!text_starts_with(text, "HTTP/1.") || strlen(text) <= STATUS_AT)
        return 0;
    status = strtol(text + STATUS_AT, NULL, 10);
    return status >= 100 && status <= 999 ? (uint16_t)status : 0;
}

static bool is_redirect(uint16_t status)
{
    return status >= 300 && status <= 399;
}

static bool has_all_headers(const char *text)
{
    return strstr(text, "\n\r\n") != NULL || strstr(text, "\n\n") != NULL;
}

bool probe_http_is_complete(const char *origin, const char *text)
{
    if (origin != NULL && is_redirect(read_status(text)))
        return has_all_headers(text);
    return strlen(text) >= STATUS_END || strchr(text, '\n') != NULL;
}

/* The start of the value of the header @name, which includes the colon; NULL: there is none. */
static const char *find_header(const char *text, const char *name)
{
    for (const char *end = strchr(text, '\n'); end != NULL; end = strchr(end + 1, '\n')) {
        const char *line = end + 1;

        if (*line == '\r' || *line == '\n')
            break;
        if (strncasecmp(line, name, strlen(name)) == 0) {
            const char *value = line + strlen(name);

            return value + strspn(value, " \t");
        }
    }
    return NULL;
}

bool probe_http_find_redirect(const char *origin, const char *text, char path[PROBE_PATH_MAX + 1])
{
    const char *location = find_header(text, "Location:");
    size_t length;

    if (!is_redirect(read_status(text)) || location == NULL || !has_all_headers(text) ||
        find_header(text, "Set-Cookie:") != NULL)
        return false;
    if (strncasecmp(location, origin, strlen(origin)) == 0)
        location += strlen(origin);
    length = strcspn(location, " \t\r\n");
    if (location[0] != '/' || location[1] == '/' || length > PROBE_PATH_MAX ||
        memchr(location, '#', length) != NULL)
        return false;
    memcpy(path, location, length);
    path[length] = '\0';
    return true;
}

/* A program does this if it insists on HTTPS and ignores X-Forwarded-Proto. */
static bool redirects_to_itself(const char *origin, const char *path, const char *text)
{
    char target[PROBE_PATH_MAX + 1];

    return probe_http_find_redirect(origin, text, target) && strcmp(target, path) == 0;
}

struct probe_answer probe_http_read_answer(const char *origin, const char *path, const char *text)
{
    struct probe_answer answer = {.status = read_status(text)};

    if (origin == NULL)
        return answer;
    if (is_redirect(answer.status))
        answer.is_refusal = redirects_to_itself(origin, path, text);
    else
        answer.is_refusal = answer.status == 400 || answer.status == 421 || answer.status >= 500;
    return answer;
}
