/* Records and requests as text. */
#include "agent/supervisor/shim/shim.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/supervisor/shim/field.h"

#define VERSION_LINE "covey-shim 1\n"

static const char *const states[SHIM_STATES] = {
    [SHIM_STARTING] = "starting", [SHIM_RUNNING] = "running", [SHIM_STOPPING] = "stopping",
    [SHIM_EXITED] = "exited",     [SHIM_FAILED] = "failed",
};

static const char *const exits[SHIM_EXITS] = {
    [SHIM_EXIT_NONE] = "none", [SHIM_EXIT_CODE] = "code", [SHIM_EXIT_SIGNAL] = "signal"};

static const char *const causes[SHIM_CAUSES] = {
    [SHIM_CAUSE_SELF] = "self", [SHIM_CAUSE_STOP] = "stop", [SHIM_CAUSE_DEADLINE] = "deadline"};

static const char *const requests[SHIM_REQUESTS] = {
    [SHIM_ASK_STATUS] = "status",   [SHIM_ASK_STOP] = "stop",
    [SHIM_ASK_EXTEND] = "extend",   [SHIM_ASK_ACKNOWLEDGE] = "acknowledge",
    [SHIM_ASK_PREPARE] = "prepare", [SHIM_ASK_NEXT] = "next",
};

#define RECORD(member) .key = #member, .offset = offsetof(struct shim_record, member)
#define REQUEST(member) .offset = offsetof(struct shim_request, member)

static const struct shim_field record_fields[] = {
    {RECORD(instance), .type = SHIM_CHARS, .max = INSTANCE_MAX},
    {RECORD(generation), .type = SHIM_U64},
    {RECORD(note), .type = SHIM_CHARS, .max = SHIM_NOTE_MAX},
    {RECORD(network), .type = SHIM_CHARS, .max = SHIM_NETWORK_NOTE_MAX},
    {RECORD(state), .type = SHIM_ENUM, .names = states, .max = SHIM_STATES},
    {RECORD(shim_pid), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(pid), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(start_ticks), .type = SHIM_U64},
    {RECORD(started_ms), .type = SHIM_I64},
    {RECORD(started_wall_ms), .type = SHIM_I64},
    {RECORD(ended_ms), .type = SHIM_I64},
    {RECORD(ended_wall_ms), .type = SHIM_I64},
    {RECORD(exit), .type = SHIM_ENUM, .names = exits, .max = SHIM_EXITS},
    {RECORD(exit_value), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(cause), .type = SHIM_ENUM, .names = causes, .max = SHIM_CAUSES},
    {RECORD(deadline_ms), .type = SHIM_I64},
    {RECORD(log_lines), .type = SHIM_U64},
    {RECORD(log_bytes), .type = SHIM_U64},
    {RECORD(log_dropped), .type = SHIM_U64},
    {RECORD(log_errnum), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(log_binary), .type = SHIM_U64},
    {RECORD(left), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(killed), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(garbage), .type = SHIM_U64},
    {RECORD(standby), .type = SHIM_U64},
    {RECORD(code), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(errnum), .type = SHIM_INT, .min = INT32_MIN},
    {RECORD(text), .type = SHIM_CHARS, .max = SHIM_TEXT_MAX},
    {RECORD(hook_failure), .type = SHIM_CHARS, .max = SHIM_HOOK_FAILURE_MAX},
    {RECORD(conflicts.kept), .type = SHIM_CHARS, .max = OVERLAY_NAMES_MAX},
    {RECORD(conflicts.replaced), .type = SHIM_CHARS, .max = OVERLAY_NAMES_MAX},
    {RECORD(conflicts.returned), .type = SHIM_CHARS, .max = OVERLAY_NAMES_MAX},
    {RECORD(conflicts.edited), .type = SHIM_CHARS, .max = OVERLAY_NAMES_MAX},
    {0},
};

static const struct shim_field request_fields[] = {
    {"request", SHIM_ENUM, REQUEST(type), .names = requests, .max = SHIM_REQUESTS},
    {"signal", SHIM_INT, REQUEST(signal), .max = 64},
    {"timeout_ms", SHIM_I64, REQUEST(timeout_ms), .min = -1, .max = SHIM_TIMEOUT_MAX_MS},
    {"deadline_ms", SHIM_I64, REQUEST(deadline_ms)},
    {0},
};

/* One "key=value" line of a message, cut out of it. */
struct line {
    char key[32];
    char value[SHIM_TEXT_MAX];
};

/* Reads the next line from *@at and moves it on. 1: a line, 0: the end, ERR_INVALID is -1. A value
 * that is too long for any key of ours belongs to a key of somebody newer, and is cut. */
static int next_line(const char **at, const char *end, struct line *line)
{
    const char *stop;
    const char *equals;
    size_t key;
    size_t value;

    if (*at == end)
        return 0;
    stop = memchr(*at, '\n', (size_t)(end - *at));
    if (stop == NULL || memchr(*at, '\0', (size_t)(stop - *at)) != NULL)
        return -1;
    equals = memchr(*at, '=', (size_t)(stop - *at));
    if (equals == NULL)
        return -1;
    key = (size_t)(equals - *at);
    if (key == 0 || key >= sizeof line->key)
        return -1;
    memcpy(line->key, *at, key);
    line->key[key] = '\0';
    value = (size_t)(stop - equals) - 1;
    if (value >= sizeof line->value)
        value = sizeof line->value - 1;
    memcpy(line->value, equals + 1, value);
    line->value[value] = '\0';
    *at = stop + 1;
    return 1;
}

static int check_version(const char **at, const char *end)
{
    size_t len = sizeof VERSION_LINE - 1;

    if ((size_t)(end - *at) < len || memcmp(*at, VERSION_LINE, len - 2) != 0)
        return ERR_INVALID;
    if (memcmp(*at, VERSION_LINE, len) != 0)
        return ERR_VERSION;
    *at += len;
    return ERR_NONE;
}

static size_t encode(const struct shim_field *fields, const void *object, char *buffer, size_t size)
{
    size_t len = (size_t)snprintf(buffer, size, VERSION_LINE);
    char number[SHIM_NUMBER_TEXT];

    for (const struct shim_field *field = fields; field->key != NULL; field++) {
        const char *value = shim_field_format(field, (const char *)object + field->offset, number);

        len += (size_t)snprintf(buffer + len, size - len, "%s=", field->key);
        assert(len + strlen(value) < size);
        /* A record's text may hold anything that a path can. */
        for (; *value != '\0'; value++)
            buffer[len++] = *value == '\n' ? ' ' : *value;
        buffer[len++] = '\n';
    }
    return len;
}

static int decode(const struct shim_field *fields, const char *buffer, size_t len, void *object)
{
    const char *at = buffer;
    const char *end = buffer + len;
    struct line line;
    int rc = check_version(&at, end);
    int more = 0;

    while (rc == ERR_NONE && (more = next_line(&at, end, &line)) > 0) {
        const struct shim_field *field = shim_field_find(fields, line.key);

        /* An instance's name is checked before it is cut. */
        if (fields == record_fields && strcmp(line.key, "instance") == 0 &&
            !shim_instance_valid(line.value))
            return ERR_INVALID;
        if (field != NULL)
            rc = shim_field_read(field, (char *)object + field->offset, line.value);
    }
    return more < 0 ? ERR_INVALID : rc;
}

size_t shim_record_encode(const struct shim_record *record, char buffer[SHIM_RECORD_MAX])
{
    return encode(record_fields, record, buffer, SHIM_RECORD_MAX);
}

int shim_record_decode(const char *buffer, size_t len, struct shim_record *record)
{
    struct shim_record read = {.state = SHIM_STARTING};
    int rc = decode(record_fields, buffer, len, &read);

    if (rc != ERR_NONE)
        return rc;
    if (read.instance[0] == '\0' || read.pid < 0 || read.shim_pid < 0)
        return ERR_INVALID;
    *record = read;
    return ERR_NONE;
}

size_t shim_request_encode(const struct shim_request *request, char buffer[SHIM_REQUEST_MAX])
{
    return encode(request_fields, request, buffer, SHIM_REQUEST_MAX);
}

int shim_request_decode(const char *buffer, size_t len, struct shim_request *request)
{
    struct shim_request read = {.type = SHIM_REQUESTS, .timeout_ms = -1};
    int rc = decode(request_fields, buffer, len, &read);

    if (rc != ERR_NONE)
        return rc;
    if (read.type == SHIM_REQUESTS)
        return ERR_INVALID;
    *request = read;
    return ERR_NONE;
}
