#include "agent/supervisor/logs/line.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "proto/base/rfc3339.h"

#define WORD_LOOK 96 /* bytes from a line's beginning in which a word tells its level */
#define PINO_STEP 10 /* trace is 10, fatal 60 */

static const char *const streams[LOG_STREAMS] = {
    [LOG_STDOUT] = "stdout", [LOG_STDERR] = "stderr", [LOG_SHIM] = "shim", [LOG_RUN] = "run"};

static const char *const levels[LOG_LEVELS] = {
    "",
    [LOG_TRACE] = "trace",
    [LOG_DEBUG] = "debug",
    [LOG_INFO] = "info",
    [LOG_WARNING] = "warning",
    [LOG_ERROR] = "error",
    [LOG_FATAL] = "fatal",
};

static const struct {
    const char *name;
    enum log_level level;
} names[] = {
    {"trace", LOG_TRACE}, {"debug", LOG_DEBUG}, {"info", LOG_INFO},       {"information", LOG_INFO},
    {"notice", LOG_INFO}, {"log", LOG_INFO},    {"warn", LOG_WARNING},    {"warning", LOG_WARNING},
    {"error", LOG_ERROR}, {"err", LOG_ERROR},   {"critical", LOG_FATAL},  {"crit", LOG_FATAL},
    {"alert", LOG_FATAL}, {"emerg", LOG_FATAL}, {"emergency", LOG_FATAL}, {"fatal", LOG_FATAL},
    {"panic", LOG_FATAL},
};

const char *log_stream_name(enum log_stream stream)
{
    return (unsigned)stream < LOG_STREAMS ? streams[stream] : "unknown";
}

const char *log_level_name(enum log_level level)
{
    return (unsigned)level < LOG_LEVELS ? levels[level] : "unknown";
}

enum log_level log_level_find(const char *name, size_t len)
{
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strlen(names[i].name) == len && strncasecmp(name, names[i].name, len) == 0)
            return names[i].level;
    return 0;
}

/* ---- time ---- */

bool log_time_read(const char text[LOG_STAMP], int64_t *ms)
{
    int64_t us;

    if (text[10] != 'T' || text[LOG_STAMP - 1] != 'Z' || !rfc3339_parse(text, LOG_STAMP, &us))
        return false;
    *ms = us / 1000;
    return true;
}

void log_time_write(int64_t ms, char text[LOG_STAMP + 1])
{
    char stamp[RFC3339_TEXT];
    size_t len = rfc3339_format(ms >= 0 && ms <= RFC3339_MAX / 1000 ? ms * 1000 : -1, 3, stamp);

    memcpy(text, stamp, len + 1);
}

/* ---- frames ---- */

bool log_frame_read(const char *data, size_t len, struct log_frame *frame)
{
    const char *end = data + len;
    const char *at = data + LOG_STAMP + 1;
    size_t name;

    if (len < LOG_STAMP + 1 || data[LOG_STAMP] != ' ' || !log_time_read(data, &frame->time_ms))
        return false;
    for (int s = 0; s < LOG_STREAMS; s++) {
        name = strlen(streams[s]);
        if ((size_t)(end - at) >= name + 3 && memcmp(at, streams[s], name) == 0 &&
            at[name] == ' ' && (at[name + 1] == 'F' || at[name + 1] == 'P') &&
            at[name + 2] == ' ') {
            frame->stream = (enum log_stream)s;
            frame->part = at[name + 1] == 'P';
            frame->text = at + name + 3;
            frame->len = (size_t)(end - frame->text);
            return true;
        }
    }
    return false;
}

/* ---- levels ---- */

static const char *skip_space(const char *at, const char *end)
{
    while (at < end && isspace((unsigned char)*at))
        at++;
    return at;
}

/* The quote that ends the string whose text begins at @at; @end: none does. */
static const char *string_end(const char *at, const char *end)
{
    while (at < end && *at != '"')
        at += *at == '\\' ? 2 : 1;
    return at < end ? at : end;
}

/* Of the value at @at: a word, or a number as pino has it. */
static enum log_level level_of_value(const char *at, const char *end)
{
    int number = 0;

    if (at < end && *at == '"')
        return log_level_find(at + 1, (size_t)(string_end(at + 1, end) - at - 1));
    for (; at < end && isdigit((unsigned char)*at) && number < 100; at++)
        number = number * 10 + (*at - '0');
    if ((at < end && strchr(",} \t", *at) == NULL) || number / PINO_STEP > LOG_FATAL)
        return 0;
    return (enum log_level)(number / PINO_STEP);
}

/* Every line is looked at when logs are sent: a tree of it would cost more than all the rest. */
static enum log_level level_of_json(const char *text, size_t len)
{
    static const char *const keys[] = {"level", "severity", "lvl", "loglevel"};
    const char *end = text + len;
    size_t best = sizeof keys / sizeof keys[0]; /* the first of them counts */
    enum log_level level = 0;
    int depth = 0;

    while (end > text && isspace((unsigned char)end[-1]))
        end--;
    if (end == text || end[-1] != '}') /* it was cut */
        return 0;
    for (const char *at = text; at < end && best > 0; at++) {
        const char *close, *colon;
        depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
        if (*at != '"')
            continue;
        close = string_end(at + 1, end);
        colon = close < end ? skip_space(close + 1, end) : end;
        for (size_t i = 0; i < best && depth == 1 && colon < end && *colon == ':'; i++) {
            enum log_level found;
            if (strlen(keys[i]) != (size_t)(close - at - 1) ||
                memcmp(keys[i], at + 1, strlen(keys[i])) != 0)
                continue;
            found = level_of_value(skip_space(colon + 1, end), end);
            level = found != 0 ? found : level;
            best = found != 0 ? i : best;
        }
        at = close;
    }
    return level;
}

static size_t letters(const char *text, size_t len)
{
    size_t n = 0;

    while (n < len && isalpha((unsigned char)text[n]))
        n++;
    return n;
}

static bool all_upper(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (!isupper((unsigned char)text[i]))
            return false;
    return len > 0;
}

/* level=error, lvl="warn" */
static enum log_level level_of_logfmt(const char *text, size_t len)
{
    static const char *const keys[] = {"level=", "lvl="};

    for (size_t k = 0; k < sizeof keys / sizeof keys[0]; k++) {
        size_t key = strlen(keys[k]);
        const char *at = memmem(text, len, keys[k], key);
        size_t left;
        if (at == NULL || (at > text && at[-1] != ' '))
            continue;
        at += key;
        left = len - (size_t)(at - text);
        if (left > 0 && *at == '"') {
            at++;
            left--;
        }
        return log_level_find(at, letters(at, left));
    }
    return 0;
}

/* A word stands for a level if it is written like one: ERROR, [error], error: at the beginning. */
static enum log_level level_of_words(const char *text, size_t len)
{
    size_t look = len < WORD_LOOK ? len : WORD_LOOK;

    for (size_t at = 0; at < look;) {
        size_t n = letters(text + at, len - at);
        char before = at > 0 ? text[at - 1] : ' ';
        char after = at + n < len ? text[at + n] : ' ';
        bool bracketed = before == '[' && after == ']';
        bool shouted = all_upper(text + at, n) && strchr(" [(|\t", before) != NULL &&
                       strchr(" ]):|\t-", after) != NULL;
        bool marked = after != '\0' && (bracketed || shouted || (at == 0 && after == ':'));
        enum log_level level = marked ? log_level_find(text + at, n) : 0;
        if (level != 0)
            return level;
        at += n > 0 ? n : 1;
    }
    return 0;
}

enum log_level log_level_of(const char *text, size_t len)
{
    static const enum log_level syslog[8] = {LOG_FATAL,   LOG_FATAL, LOG_FATAL, LOG_ERROR,
                                             LOG_WARNING, LOG_INFO,  LOG_INFO,  LOG_DEBUG};
    enum log_level level;

    if (len > 0 && text[0] == '{')
        return level_of_json(text, len);
    if (len >= 3 && text[0] == '<' && text[1] >= '0' && text[1] <= '7' && text[2] == '>')
        return syslog[text[1] - '0'];
    level = memchr(text, '=', len) != NULL ? level_of_logfmt(text, len) : 0;
    return level != 0 ? level : level_of_words(text, len);
}
