#include "agent/k3s/manifest/document.h"

#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "proto/base/encoding.h"
#include "proto/base/text.h"

/* What jansson allocates on a 64-bit machine, without the bytes of strings and keys. */
#define SCALAR_BYTES 88
#define ARRAY_BYTES 136
#define OBJECT_BYTES 232
#define KEY_BYTES 80

struct reader {
    yaml_parser_t parser;
    json_t *anchors; /* completely parsed values, by anchor name */
    size_t memory;   /* as document_memory counts it */
    struct err *err;
};

static json_t *read_value(struct reader *reader, const yaml_event_t *event, int depth);

static json_t *fail_at(struct reader *reader, const yaml_event_t *event, int code, const char *what)
{
    err_set(reader->err, code, "line %zu: %s", event->start_mark.line + 1, what);
    return NULL;
}

/* Counts @bytes before they are allocated. False: the limit is exceeded, and the error is set. */
static bool reserve(struct reader *reader, const yaml_event_t *event, size_t bytes)
{
    reader->memory += bytes;
    if (reader->memory <= DOCUMENT_MEMORY_MAX)
        return true;
    err_set(reader->err, ERR_LIMIT,
            "line %zu: the values, with aliases expanded, need more than %zu MiB of memory: split "
            "the file or use fewer aliases",
            event->start_mark.line + 1, DOCUMENT_MEMORY_MAX >> 20);
    return false;
}

static bool next_event(struct reader *reader, yaml_event_t *event)
{
    const yaml_parser_t *p = &reader->parser;

    if (yaml_parser_parse(&reader->parser, event) != 0)
        return true;
    if (p->error == YAML_MEMORY_ERROR)
        err_set(reader->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else
        err_set(reader->err, ERR_INVALID, "line %zu: %s", p->problem_mark.line + 1,
                p->problem != NULL ? p->problem : "this is not valid YAML");
    return false;
}

/* ---- scalars ---- */

/* Parses digits in @base, with optional "_" separators. Returns their count, or 0 if @text is not
 * such a number. */
static int parse_digits(const char *text, unsigned base, uint64_t *value)
{
    int count = 0;

    for (*value = 0; *text != '\0'; text++) {
        unsigned digit = (unsigned)hex_digit(*text); /* -1 exceeds every base */
        if (*text == '_' && count > 0)
            continue;
        if (digit >= base || *value > ((uint64_t)INT64_MAX - digit) / base)
            return 0;
        *value = *value * base + digit;
        count++;
    }
    return count;
}

static json_t *parse_integer(const char *text)
{
    bool negative = *text == '-';
    const char *at = text + (*text == '-' || *text == '+');
    uint64_t value;
    int count;

    if (at[0] == '0' && (at[1] == 'x' || at[1] == 'X'))
        count = parse_digits(at + 2, 16, &value);
    else if (at[0] == '0' && at[1] == 'b')
        count = parse_digits(at + 2, 2, &value);
    else if (at[0] == '0' && at[1] == 'o')
        count = parse_digits(at + 2, 8, &value);
    else if (at[0] == '0' && at[1] != '\0' && parse_digits(at, 8, &value) > 0)
        count = 1;
    else
        count = parse_digits(at, 10, &value);
    if (count == 0)
        return NULL;
    return json_integer(negative ? -(json_int_t)value : (json_int_t)value);
}

static json_t *parse_float(const char *text)
{
    const char *at = text + (*text == '-' || *text == '+');
    char *end;
    double value;

    /* strtod accepts more than YAML does: "inf", "nan" and hexadecimal. */
    if (strspn(at, "0123456789.eE+-") != strlen(at) || strpbrk(at, "0123456789") == NULL ||
        *at == 'e' || *at == 'E' || *at == '+' || *at == '-')
        return NULL;
    value = strtod(text, &end);
    return *end == '\0' && isfinite(value) ? json_real(value) : NULL;
}

static json_t *parse_plain_scalar(const char *text)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL", NULL};
    static const char *const trues[] = {"y",    "Y",    "yes", "Yes", "YES", "true",
                                        "True", "TRUE", "on",  "On",  "ON",  NULL};
    static const char *const falses[] = {"n",     "N",     "no",  "No",  "NO",  "false",
                                         "False", "FALSE", "off", "Off", "OFF", NULL};
    json_t *number = NULL;

    if (text_list_has(nulls, text))
        return json_null();
    if (text_list_has(trues, text))
        return json_true();
    if (text_list_has(falses, text))
        return json_false();
    if (strchr("0123456789+-.", text[0]) != NULL)
        number = parse_integer(text);
    if (number == NULL && strchr("0123456789+-.", text[0]) != NULL)
        number = parse_float(text);
    return number != NULL ? number : json_string(text);
}

bool document_needs_quotes(const char *text)
{
    json_t *value = parse_plain_scalar(text);
    bool is_string = json_is_string(value);

    json_decref(value);
    return !is_string || strcmp(text, "<<") == 0;
}

static json_t *read_scalar(struct reader *reader, const yaml_event_t *event)
{
    const char *text = (const char *)event->data.scalar.value;
    const char *tag = (const char *)event->data.scalar.tag;
    /* A standard tag ("!!int '7'") sets the type. Custom tags ("!mine x") and quotes give
     * strings. */
    bool typed = tag != NULL && strcmp(tag, YAML_STR_TAG) != 0 && tag[0] != '!' &&
                 strcmp(tag, "tag:yaml.org,2002:binary") != 0;
    json_t *value;

    if (strlen(text) != event->data.scalar.length)
        return fail_at(reader, event, ERR_INVALID, "a string must not contain a zero byte");
    typed = typed || (event->data.scalar.plain_implicit &&
                      event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE);
    value = typed ? parse_plain_scalar(text) : json_string(text);
    return value != NULL ? value : fail_at(reader, event, ERR_INVALID, "the text is not UTF-8");
}

/* ---- sequences and mappings ---- */

static json_t *read_list(struct reader *reader, int depth)
{
    json_t *list = json_array();
    yaml_event_t event;

    for (;;) {
        json_t *item;
        if (!next_event(reader, &event))
            break;
        if (event.type == YAML_SEQUENCE_END_EVENT) {
            yaml_event_delete(&event);
            return list;
        }
        item = read_value(reader, &event, depth + 1);
        yaml_event_delete(&event);
        if (item == NULL || json_array_append_new(list, item) != 0)
            break;
    }
    json_decref(list);
    return NULL;
}

/* Applies the merge key "<<": adds the entries of @from that @into does not have. */
static void merge_missing(json_t *into, const json_t *from)
{
    json_t *item;
    size_t at;

    if (json_is_object(from))
        json_object_update_missing(into, (json_t *)from);
    json_array_foreach(from, at, item)
    {
        merge_missing(into, item);
    }
}

static bool read_entry(struct reader *reader, const yaml_event_t *key, json_t *map, json_t **merged,
                       int depth)
{
    const char *name = (const char *)key->data.scalar.value;
    yaml_event_t event;
    json_t *value;

    if (key->type != YAML_SCALAR_EVENT)
        return fail_at(reader, key, ERR_INVALID, "a key must be a string") != NULL;
    if (json_object_get(map, name) != NULL) {
        err_set(reader->err, ERR_INVALID, "line %zu: the key \"%.100s\" is there twice",
                key->start_mark.line + 1, name);
        return false;
    }
    if (!reserve(reader, key, KEY_BYTES + strlen(name)) || !next_event(reader, &event))
        return false;
    value = read_value(reader, &event, depth + 1);
    yaml_event_delete(&event);
    if (value == NULL)
        return false;
    if (strcmp(name, "<<") == 0 && key->data.scalar.style == YAML_PLAIN_SCALAR_STYLE) {
        json_decref(*merged);
        *merged = value;
        return true;
    }
    if (json_object_set_new(map, name, value) != 0)
        return fail_at(reader, key, ERR_INVALID, "the key is not UTF-8") != NULL;
    return true;
}

static json_t *read_map(struct reader *reader, int depth)
{
    json_t *map = json_object(), *merged = NULL;
    yaml_event_t event;
    bool good = true;

    while (good) {
        if (!next_event(reader, &event))
            break;
        if (event.type == YAML_MAPPING_END_EVENT) {
            yaml_event_delete(&event);
            merge_missing(map, merged);
            json_decref(merged);
            return map;
        }
        good = read_entry(reader, &event, map, &merged, depth);
        yaml_event_delete(&event);
    }
    json_decref(merged);
    json_decref(map);
    return NULL;
}

size_t document_memory(const json_t *value)
{
    size_t bytes = json_is_object(value)  ? OBJECT_BYTES
                   : json_is_array(value) ? ARRAY_BYTES
                                          : SCALAR_BYTES + json_string_length(value);
    const char *key;
    json_t *item;
    size_t at;

    json_array_foreach(value, at, item)
    {
        bytes += document_memory(item);
    }
    json_object_foreach((json_t *)value, key, item)
    {
        bytes += KEY_BYTES + strlen(key) + document_memory(item);
    }
    return bytes;
}

static json_t *read_alias(struct reader *reader, const yaml_event_t *event)
{
    const json_t *value = json_object_get(reader->anchors, (const char *)event->data.alias.anchor);

    if (value == NULL)
        return fail_at(reader, event, ERR_INVALID, "the alias has no anchor before it");
    return reserve(reader, event, document_memory(value)) ? json_deep_copy(value) : NULL;
}

/* Parses the value that starts with @event, which the caller still owns. On failure, returns NULL
 * and sets reader->err. */
static json_t *read_value(struct reader *reader, const yaml_event_t *event, int depth)
{
    const yaml_char_t *anchor = NULL;
    json_t *value = NULL;

    if (depth > DOCUMENT_DEPTH_MAX)
        return fail_at(reader, event, ERR_LIMIT, "nested too deeply");
    if (event->type == YAML_ALIAS_EVENT)
        return read_alias(reader, event);
    if (event->type == YAML_SCALAR_EVENT) {
        anchor = event->data.scalar.anchor;
        if (reserve(reader, event, SCALAR_BYTES + event->data.scalar.length))
            value = read_scalar(reader, event);
    } else if (event->type == YAML_SEQUENCE_START_EVENT) {
        anchor = event->data.sequence_start.anchor;
        value = reserve(reader, event, ARRAY_BYTES) ? read_list(reader, depth) : NULL;
    } else if (event->type == YAML_MAPPING_START_EVENT) {
        anchor = event->data.mapping_start.anchor;
        value = reserve(reader, event, OBJECT_BYTES) ? read_map(reader, depth) : NULL;
    }
    if (anchor != NULL && value != NULL)
        json_object_set(reader->anchors, (const char *)anchor, value);
    return value;
}

static bool read_stream(struct reader *reader, json_t *list)
{
    yaml_event_t event;
    bool ended = false, good = true;

    while (good && !ended) {
        json_t *value;
        if (!next_event(reader, &event))
            return false;
        ended = event.type == YAML_STREAM_END_EVENT;
        if (event.type == YAML_DOCUMENT_START_EVENT) {
            json_object_clear(reader->anchors);
        } else if (event.type == YAML_SCALAR_EVENT || event.type == YAML_ALIAS_EVENT ||
                   event.type == YAML_SEQUENCE_START_EVENT ||
                   event.type == YAML_MAPPING_START_EVENT) {
            value = read_value(reader, &event, 0);
            good = value != NULL;
            if (good && !json_is_null(value))
                json_array_append(list, value);
            json_decref(value);
        }
        yaml_event_delete(&event);
    }
    return good;
}

int document_read(const char *text, size_t size, json_t **list, struct err *err)
{
    struct reader reader = {.err = err};

    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)); /* the default error */
    *list = json_array();
    reader.anchors = json_object();
    if (*list == NULL || reader.anchors == NULL || yaml_parser_initialize(&reader.parser) == 0) {
        json_decref(reader.anchors);
        json_decref(*list);
        *list = NULL;
        return ERR_NOMEM;
    }
    yaml_parser_set_input_string(&reader.parser, (const unsigned char *)text, size);
    if (read_stream(&reader, *list)) {
        err_set(err, ERR_NONE, "%s", "");
    } else {
        json_decref(*list);
        *list = NULL;
    }
    yaml_parser_delete(&reader.parser);
    json_decref(reader.anchors);
    return err->code;
}

/* ---- base64 ---- */

char *document_encode(const void *data, size_t size)
{
    char *text = malloc(BASE64_TEXT(size));

    if (text != NULL)
        base64_encode(BASE64_STANDARD, data, size, text);
    return text;
}

json_t *document_encode_string(const json_t *plain)
{
    char *text = json_is_string(plain)
                     ? document_encode(json_string_value(plain), json_string_length(plain))
                     : NULL;
    json_t *string = json_string(text);

    free(text);
    return string;
}

char *document_decode(const char *text, size_t *size)
{
    size_t len = text != NULL ? strlen(text) : 0, used;
    char *data = text != NULL ? malloc(len + 1) : NULL;

    if (data == NULL || !base64_decode(BASE64_STANDARD, text, len, data, len, &used)) {
        free(data);
        return NULL;
    }
    data[used] = '\0';
    if (size != NULL)
        *size = used;
    return data;
}
