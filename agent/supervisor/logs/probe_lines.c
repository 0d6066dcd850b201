#include "agent/supervisor/logs/probe_lines.h"

#include <stdio.h>
#include <string.h>

/* agent/supervisor/instance/probe_http.c sends these. Browsers use a newer version. */
#define USER_AGENT "covey-probe"
#define VERSION " HTTP/1.0"

#define LINE_MAX_BYTES 2048 /* a longer line is about more than a probe */

void log_probes_add(struct log_probes *probes, const char *path, bool accepts_client_errors)
{
    struct log_probe *probe = &probes->items[probes->count];

    if (probes->count == LOG_PROBES_MAX || strlen(path) >= sizeof probe->path)
        return;
    snprintf(probe->path, sizeof probe->path, "%s", path);
    probe->accepts_client_errors = accepts_client_errors;
    probes->count++;
}

/* The number of three digits that follows @at after punctuation only, or 0. */
static int read_status(const char *at)
{
    at += strspn(at, "\"=: ");
    if (strspn(at, "0123456789") != 3)
        return 0;
    return (at[0] - '0') * 100 + (at[1] - '0') * 10 + at[2] - '0';
}

/* The status in a line of JSON or logfmt, or 0. */
static int find_named_status(const char *text)
{
    static const char *const names[] = {"status", "statusCode", "status_code"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *name = strcasestr(text, names[i]);

        if (name != NULL && read_status(name + strlen(names[i])) != 0)
            return read_status(name + strlen(names[i]));
    }
    return 0;
}

/* What follows the request of @probe in a line of the Common Log Format, or NULL. */
static const char *skip_request(const char *text, const struct log_probe *probe)
{
    char request[sizeof "GET " VERSION + LOG_PROBE_PATH_SIZE];
    const char *found;

    snprintf(request, sizeof request, "GET %s" VERSION, probe->path);
    found = strstr(text, request);
    return found != NULL ? strchr(found + strlen(request), '"') : NULL;
}

static bool has_path(const char *text, const char *path)
{
    for (const char *at = text; (at = strstr(at, path)) != NULL; at++)
        if (at > text && strchr("\"= ", at[-1]) != NULL && strchr("\" ", at[strlen(path)]) != NULL)
            return true;
    return false;
}

static bool is_about(const char *text, const struct log_probe *probe)
{
    const char *rest = skip_request(text, probe);
    int status = rest != NULL ? read_status(rest) : 0;

    if (strstr(text, USER_AGENT) != NULL) {
        if (!has_path(text, probe->path))
            return false;
        status = status != 0 ? status : find_named_status(text);
    } else if (status == 0 || strchr(rest + 1, '"') != NULL) { /* that is another user agent */
        return false;
    }
    return status < (probe->accepts_client_errors ? 500 : 400);
}

bool log_probes_match(const struct log_probes *probes, const struct log_line *line)
{
    char text[LINE_MAX_BYTES];

    if (probes->count == 0 || line->stream == LOG_SHIM || line->level >= LOG_ERROR ||
        line->len >= sizeof text)
        return false;
    memcpy(text, line->text, line->len);
    text[line->len] = '\0';
    if (strstr(text, VERSION) == NULL && strstr(text, USER_AGENT) == NULL)
        return false;
    for (size_t i = 0; i < probes->count; i++)
        if (is_about(text, &probes->items[i]))
            return true;
    return false;
}
