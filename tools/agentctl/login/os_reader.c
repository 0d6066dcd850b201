#include "tools/agentctl/login/os_reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/quotes.h"
#include "tools/agentctl/lib/suggest.h"

/* "GRANTED SIGNED", as two numbers. No ssh client can set it. */
#define RIGHTS_VARIABLE "COVEY_SSH_RIGHTS"

struct filter {
    struct reader reader;
    FILE *next;
    bool is_quoting; /* a quoted line has not ended yet */
};

bool os_reader_export(const struct access_key *key, bool needs_signatures)
{
    char text[sizeof "4294967295 1"];

    snprintf(text, sizeof text, "%u %d", key->granted, needs_signatures);
    return setenv(RIGHTS_VARIABLE, text, 1) == 0;
}

bool os_reader_import(struct reader *reader)
{
    const char *node = getenv(LOGIN_VARIABLE), *rights = getenv(RIGHTS_VARIABLE);
    const char *app = getenv(LIMITED_KEY_VARIABLE);
    char *rest;

    if (node == NULL || rights == NULL || !name_valid(node))
        return false;
    snprintf(reader->node, sizeof reader->node, "%s", node);
    snprintf(reader->key.app, sizeof reader->key.app, "%s", app != NULL ? app : "");
    reader->key.granted = (unsigned)strtoul(rights, &rest, 10);
    reader->needs_signatures = strcmp(rest, " 1") == 0;
    return true;
}

/* The stream is buffered by lines, so only a very long one is split. Returns 0 on failure, as
 * fopencookie(3) requires. */
static ssize_t write_lines(void *cookie, const char *bytes, size_t size)
{
    struct filter *filter = cookie;
    struct text line = {0}, out = {0};
    bool is_written;

    filter->reader.quotes = quotes_get();
    for (size_t at = 0; at < size && !line.failed;) {
        const char *end = memchr(bytes + at, '\n', size - at);
        size_t len = end != NULL ? (size_t)(end - bytes) - at : size - at;

        text_truncate(&line, 0);
        if (filter->is_quoting) {
            text_append(&out, bytes + at, len);
        } else if (len > 0 && text_append(&line, bytes + at, len)) {
            reader_put_line(&out, &filter->reader, line.data);
            filter->is_quoting = strstr(line.data, READER_QUOTE) != NULL;
        }
        if (end != NULL) {
            text_append(&out, "\n", 1);
            filter->is_quoting = false;
        }
        at += len + 1;
    }
    is_written = !line.failed && !out.failed &&
                 (out.size == 0 || fwrite(out.data, out.size, 1, filter->next) == 1) &&
                 fflush(filter->next) == 0;
    text_free(&line);
    text_free(&out);
    return is_written ? (ssize_t)size : 0;
}

/* glibc allows assigning to stdout and stderr. */
static bool replace_stream(FILE **stream, struct filter *filter)
{
    FILE *filtered;

    if (!os_reader_import(&filter->reader))
        return true;
    filter->next = *stream;
    filtered = fopencookie(filter, "w", (cookie_io_functions_t){.write = write_lines});
    if (filtered == NULL)
        return false;
    (void)setvbuf(filtered, NULL, _IOLBF, BUFSIZ);
    *stream = filtered;
    return true;
}

bool os_reader_filter_stderr(void)
{
    static struct filter filter; /* the stream is never closed */

    return replace_stream(&stderr, &filter);
}

bool os_reader_filter_stdout(const char *command)
{
    /* The others print logs, settings, manifests, a patch or the recovery sheet. */
    static const char *const with_own_words[] = {
        "alerts",  "apps",   "cron",    "data",   "destroy", "disk",   "doctor", "domain",
        "offsite", "remote", "restore", "routes", "status",  "system", NULL};
    static struct filter filter;

    return !text_list_has(with_own_words, command) || replace_stream(&stdout, &filter);
}
