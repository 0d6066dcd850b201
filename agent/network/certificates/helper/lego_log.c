#include "agent/network/certificates/helper/lego_log.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"

#define PROBLEM "urn:ietf:params:acme:error:" /* RFC 8555, section 6.7 */
#define STAMP "2026/01/02 15:04:05 "
#define QUOTED " error=\"" /* lego 5 ends with: time=… level=ERROR msg=Error error="…" */
#define RETRY "retry after "

void lego_log_redact(char *log, const char *const *variables)
{
    for (; *variables != NULL; variables++) {
        const char *value = *variables + strcspn(*variables, "=");
        size_t len = strlen(value += *value == '=');

        for (char *at = log; len >= LEGO_SECRET_MIN && (at = strstr(at, value)) != NULL; at += len)
            memset(at, '*', len);
    }
    for (char *at = log; (at = strchr(at, '?')) != NULL; at++)
        memset(at + 1, '*', strcspn(at + 1, " \n\"]"));
}

static const char *find_last_line(const char *log)
{
    const char *line = "lego has failed without a message";

    for (const char *at = log + strspn(log, " \t\r\n"); *at != '\0'; at += strspn(at, " \t\r\n")) {
        line = at;
        at += strcspn(at, "\n");
    }
    return strspn(line, "0123456789/: ") >= strlen(STAMP) ? line + strlen(STAMP) : line;
}

/* An error is a chain "context: context: cause", so a long one loses its beginning. */
void lego_log_find_error(const char *log, char *text, size_t size)
{
    const char *line = find_last_line(log);
    const char *problem = strstr(line, PROBLEM);
    const char *type = problem != NULL ? problem + strlen(PROBLEM) : "";
    size_t type_len = strcspn(type, " \r\n");
    const char *end = line + strcspn(line, "\r\n");
    const char *next = strstr(line, QUOTED);

    if (next != NULL && next < end) {
        line = next + strlen(QUOTED);
        while (end > line && (end[-1] == '"' || end[-1] == ']'))
            end--;
    }
    if (problem != NULL) {
        line = type + type_len + strspn(type + type_len, " :");
        next = strstr(line, ", url: ");
        end = next != NULL && next < end ? next : end;
        end = end > line ? end : line;
    }
    while (type_len + 2 + (size_t)(end - line) >= size && (next = strstr(line, ": ")) != NULL &&
           next + 2 < end)
        line = next + 2;
    snprintf(text, size, "%.*s%s%.*s", (int)type_len, type, problem != NULL ? ": " : "",
             (int)(end - line), line);
    for (; *text != '\0'; text++)
        if (*text < ' ' || *text > '~')
            *text = '?';
}

/* Let's Encrypt writes "retry after 2026-01-02 15:04:05 UTC", and earlier had RFC 3339 there. */
int64_t lego_log_find_retry(const char *log, int64_t now)
{
    const char *limited = strstr(log, PROBLEM "rateLimited");
    const char *time = limited != NULL ? strstr(limited, RETRY) : NULL;
    char text[RFC3339_TEXT];
    int64_t us;

    if (time != NULL && strnlen(time += strlen(RETRY), sizeof STAMP) >= strlen(STAMP)) {
        snprintf(text, sizeof text, "%.10sT%.8sZ", time, time + 11);
        if (rfc3339_parse(text, strlen(text), &us) && us / RFC3339_SECOND > now)
            return us / RFC3339_SECOND;
    }
    return limited != NULL ? now + 3600 : 0;
}
