#include "agent/supervisor/logs/ship/batch.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/encoding.h"

static void put_text(struct batch *b, const char *text)
{
    text_append(&b->body, text, strlen(text));
}

static char *copy_bytes(char *to, const void *from, size_t len)
{
    memcpy(to, from, len);
    return to + len;
}

#define ESCAPED_MAX 6 /* the longest escape of one byte: \u0000 */

static void put_string(struct batch *b, const char *text, size_t len)
{
    static const char digits[] = "0123456789abcdef";
    const unsigned char *s = (const unsigned char *)text;
    char *to;

    if (!text_reserve(&b->body, ESCAPED_MAX * len + 2))
        return;
    to = b->body.data + b->body.size;
    *to++ = '"';
    for (size_t at = 0, n; at < len; at += n) {
        n = 1;
        if (s[at] == '"' || s[at] == '\\') {
            *to++ = '\\';
            *to++ = text[at];
        } else if (s[at] < 0x20) {
            to = copy_bytes(to, "\\u00", 4);
            *to++ = digits[s[at] >> 4];
            *to++ = digits[s[at] & 15];
        } else if (s[at] < 0x80) {
            *to++ = text[at];
        } else if ((n = utf8_sequence(text + at, len - at)) > 0) {
            to = copy_bytes(to, text + at, n);
        } else {
            n = 1;
            to = copy_bytes(to, "\xef\xbf\xbd", 3);
        }
    }
    *to++ = '"';
    *to = '\0';
    b->body.size = (size_t)(to - b->body.data);
}

static void put_label(struct batch *b, const char *name, const char *value)
{
    if (value[0] == '\0')
        return;
    if (b->body.size > 0 && b->body.data[b->body.size - 1] != '{')
        put_text(b, ",");
    put_string(b, name, strlen(name));
    put_text(b, ":");
    put_string(b, value, strlen(value));
}

static void begin_stream(struct batch *b, const struct batch_source *source, enum log_level level)
{
    put_text(b, b->lines == 0 ? "{\"streams\":[{\"stream\":{" : "]},{\"stream\":{");
    put_label(b, "namespace", source->app);
    put_label(b, "app", source->workload);
    put_label(b, "pod", source->instance);
    put_label(b, "node", source->node);
    put_label(b, "level", level != 0 ? log_level_name(level) : "info");
    put_text(b, "},\"values\":[");
    b->source = source;
    b->level = level;
}

void batch_add(struct batch *batch, const struct batch_source *source, enum log_level level,
               int64_t time_ns, const char *line, size_t len)
{
    char time[32];

    if (batch->source != source || batch->level != level)
        begin_stream(batch, source, level);
    else
        put_text(batch, ",");
    text_append(&batch->body, time,
                (size_t)snprintf(time, sizeof time, "[\"%lld\",", (long long)time_ns));
    put_string(batch, line, len);
    put_text(batch, "]");
    batch->lines++;
}

void batch_end(struct batch *batch)
{
    put_text(batch, "]}]}");
}

void batch_clear(struct batch *batch)
{
    text_truncate(&batch->body, 0);
    batch->lines = 0;
    batch->source = NULL;
}

int64_t batch_time(int64_t time_ns, int64_t *last)
{
    *last = time_ns > *last ? time_ns : *last + 1;
    return *last;
}
