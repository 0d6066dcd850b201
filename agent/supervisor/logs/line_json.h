/* A log line as one line of JSON, as /v1/logs answers it. A request may carry millions of lines, so
 * the common ones are written and read without building a JSON tree. Pure. */
#ifndef COVEY_LOGS_LINE_JSON_H
#define COVEY_LOGS_LINE_JSON_H

#include <jansson.h>

#include "agent/supervisor/logs/line.h"
#include "proto/base/text.h"

/* Appends {"time", "node", "instance", "stream", "level", "text"} and a line end to @out. A line
 * that is a JSON object also gets "fields". Each byte that is not UTF-8 becomes U+FFFD. */
void log_json_write(struct text *out, const char *node, const char *instance,
                    const struct log_line *line);

/* Appends the @fields of a line of JSON for people: the message, then the others as KEY=VALUE,
 * without the level and the time. The result may have line breaks and zeros. */
void log_json_describe(struct text *out, const json_t *fields);

/* As log_json_write, but the "text" of a line of JSON is its level and that description. */
void log_json_write_readable(struct text *out, const char *node, const char *instance,
                             const struct log_line *line);

struct log_json_line { /* all but the text are zero-terminated */
    const char *time, *node, *instance, *stream, *level;
    const char *text;
    size_t len;
};

/* Splits @json in place, if log_json_write wrote it without escapes and without "fields". False:
 * it needs a JSON parser, and is unchanged. */
bool log_json_split(char *json, struct log_json_line *line);

#endif
