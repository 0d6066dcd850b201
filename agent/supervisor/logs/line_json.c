#include "agent/supervisor/logs/line_json.h"

#include <string.h>

#include "proto/base/encoding.h"

#define MEMBERS 6

/* What stands before the value of each member. */
static const char *const prefixes[MEMBERS] = {
    "{\"time\":\"",     "\",\"node\":\"",  "\",\"instance\":\"",
    "\",\"stream\":\"", "\",\"level\":\"", "\",\"text\":\"",
};

static void put_escape(struct text *out, unsigned char c)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *found = memchr(special, c, sizeof special - 1);

    if (found != NULL)
        text_put(out, "\\%c", letters[found - special]);
    else if (c < ' ')
        text_put(out, "\\u%04X", (unsigned)c);
    else
        text_put(out, "\xef\xbf\xbd");
}

static void put_escaped(struct text *out, const char *text, size_t len)
{
    size_t plain = 0; /* where the bytes begin that are not appended yet */

    for (size_t at = 0; at < len;) {
        unsigned char c = (unsigned char)text[at];
        size_t n =
            c < 0x80 ? c >= ' ' && c != '"' && c != '\\' : utf8_sequence(text + at, len - at);

        at += n;
        if (n > 0)
            continue;
        text_append(out, text + plain, at - plain);
        put_escape(out, c);
        plain = ++at;
    }
    text_append(out, text + plain, len - plain);
}

static int append_json(const char *bytes, size_t size, void *out)
{
    return text_append(out, bytes, size) ? 0 : -1;
}

static void put_fields(struct text *out, const struct log_line *line)
{
    json_t *fields = json_loadb(line->text, line->len, JSON_ALLOW_NUL, NULL);

    if (fields == NULL)
        return;
    text_put(out, ",\"fields\":");
    if (json_dump_callback(fields, append_json, out, JSON_COMPACT) != 0)
        out->failed = true;
    json_decref(fields);
}

void log_json_write(struct text *out, const char *node, const char *instance,
                    const struct log_line *line)
{
    char time[LOG_STAMP + 1];
    const char *const values[MEMBERS] = {
        time,      node, instance, log_stream_name(line->stream), log_level_name(line->level),
        line->text};

    log_time_write(line->time_ms, time);
    for (size_t i = 0; i < MEMBERS; i++) {
        text_append(out, prefixes[i], strlen(prefixes[i]));
        put_escaped(out, values[i], i == MEMBERS - 1 ? line->len : strlen(values[i]));
    }
    text_append(out, "\"", 1);
    if (line->len > 0 && line->text[0] == '{')
        put_fields(out, line);
    text_append(out, "}\n", 2);
}

bool log_json_split(char *json, struct log_json_line *line)
{
    char *values[MEMBERS], *ends[MEMBERS];
    char *at = json;

    for (size_t i = 0; i < MEMBERS; i++) {
        size_t len = strlen(prefixes[i]);

        if (strncmp(at, prefixes[i], len) != 0)
            return false;
        values[i] = at + len;
        ends[i] = at = values[i] + strcspn(values[i], "\"\\");
    }
    if (strcmp(at, "\"}") != 0)
        return false;
    for (size_t i = 0; i < MEMBERS; i++)
        *ends[i] = '\0';
    *line = (struct log_json_line){.time = values[0],
                                   .node = values[1],
                                   .instance = values[2],
                                   .stream = values[3],
                                   .level = values[4],
                                   .text = values[5],
                                   .len = (size_t)(at - values[5])};
    return true;
}

/* ---- a line of JSON for people ---- */

static void put_value(struct text *out, const json_t *value)
{
    const char *string = json_string_value(value);

    if (string != NULL) {
        const char *quote = string[0] != '\0' && strpbrk(string, " \"=\t") == NULL ? "" : "\"";

        text_put(out, "%s", quote);
        text_append(out, string, json_string_length(value));
        text_put(out, "%s", quote);
        return;
    }
    /* 15 digits give every number back as it was written: 179.98, not 179.97999999999999. */
    if (json_dump_callback(value, append_json, out,
                           JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) != 0)
        out->failed = true;
}

/* The first of the @keys whose value is a string, or "". */
static const char *find_string_key(const json_t *fields, const char *const *keys)
{
    while (*keys != NULL && !json_is_string(json_object_get(fields, *keys)))
        keys++;
    return *keys != NULL ? *keys : "";
}

void log_json_describe(struct text *out, const json_t *fields)
{
    static const char *const messages[] = {"msg", "message", "text", "event", NULL};
    static const char *const left_out[] = {"level", "severity",   "lvl",       "loglevel", "time",
                                           "ts",    "@timestamp", "timestamp", NULL};
    const char *message_key = find_string_key(fields, messages), *key;
    json_t *value = json_object_get(fields, message_key);

    if (message_key[0] != '\0')
        text_append(out, json_string_value(value), json_string_length(value));
    json_object_foreach((json_t *)fields, key, value)
    {
        if (strcmp(key, message_key) == 0 || text_list_has(left_out, key))
            continue;
        text_put(out, " %s=", key);
        put_value(out, value);
    }
}

void log_json_write_readable(struct text *out, const char *node, const char *instance,
                             const struct log_line *line)
{
    bool may_be_json = line->len > 0 && line->text[0] == '{';
    json_t *fields = may_be_json ? json_loadb(line->text, line->len, 0, NULL) : NULL;
    struct log_line readable = *line;
    struct text text = {0};

    if (fields != NULL) {
        if (line->level != 0)
            text_put(&text, "%-7s ", log_level_name(line->level));
        log_json_describe(&text, fields);
    }
    if (text.size > 0 && !text.failed) {
        readable.text = text.data;
        readable.len = text.size;
    }
    log_json_write(out, node, instance, &readable);
    text_free(&text);
    json_decref(fields);
}
