#include "workloads/smartbiz-api/list_sql.h"

#include <stdio.h>
#include <string.h>

#include "workloads/lib/http/body.h"
#include "workloads/lib/emit.h"

unsigned list_shape_index(const struct list_spec *spec, const struct list_shape *shape)
{
    unsigned index = (unsigned)shape->sort;

    index = index * 2 + shape->descending;
    index = index * 2 + shape->after;
    if (spec->search != NULL)
        index = index * 2 + shape->search;
    return (index << spec->filter_count) + shape->filters;
}

unsigned list_shapes(const struct list_spec *spec)
{
    unsigned shapes = (unsigned)spec->sort_count * 4;

    if (spec->search != NULL)
        shapes *= 2;
    return shapes << spec->filter_count;
}

/* @condition with the parameter @param in each place of %s. */
static void put_condition(struct out *o, const char *condition, unsigned param)
{
    for (const char *place; (place = strstr(condition, "%s")) != NULL; condition = place + 2) {
        out_bytes(o, condition, (size_t)(place - condition));
        out_char(o, '$');
        out_uint(o, param);
    }
    out_text(o, condition);
}

bool list_sql(const struct list_spec *spec, const struct list_shape *shape, char *text, size_t size)
{
    const struct list_sort *sort = &spec->sorts[shape->sort];
    const char *direction = shape->descending ? " DESC" : "";
    unsigned params = shape->after ? 3 : 1;
    char part[512];
    struct out o;

    out_init(&o, text, size, 0);
    out_text(&o, spec->select);
    if (!sort->has_column) {
        out_text(&o, ", ");
        out_text(&o, sort->expression);
    }
    out_text(&o, spec->from);
    if (shape->after) {
        snprintf(part, sizeof part, " AND (%s, t.id) %c ($2::%s, $3::bigint)", sort->expression,
                 shape->descending ? '<' : '>', sort->is_number ? "bigint" : "text");
        out_text(&o, part);
    }
    if (shape->search)
        put_condition(&o, spec->search, ++params);
    for (size_t i = 0; i < spec->filter_count; i++)
        if (shape->filters >> i & 1)
            put_condition(&o, spec->filters[i].condition, ++params);
    if (shape->sort == 0)
        snprintf(part, sizeof part, " ORDER BY t.id%s LIMIT $1::bigint", direction);
    else
        snprintf(part, sizeof part, " ORDER BY %s%s, t.id%s LIMIT $1::bigint", sort->expression,
                 direction, direction);
    out_text(&o, part);
    out_char(&o, '\0');
    return !o.failed;
}

/* --- cursors ------------------------------------------------------------------------------ */

void cursor_print(const char *id, const char *value, size_t value_len, char text[CURSOR_TEXT_MAX])
{
    unsigned char plain[CURSOR_VALUE_MAX + 24];
    size_t id_len = strlen(id);

    /* No value that is sorted by is longer; a cut one would still lie before what follows. */
    if (value_len > CURSOR_VALUE_MAX)
        value_len = CURSOR_VALUE_MAX;
    memcpy(plain, id, id_len);
    plain[id_len] = ':';
    memcpy(plain + id_len + 1, value, value_len);
    base64_encode(BASE64_URL, plain, id_len + 1 + value_len, text);
}

bool cursor_read(const char *text, char storage[CURSOR_VALUE_MAX + 32], const char **id,
                 const char **value)
{
    int64_t ignored;
    char *colon;
    size_t len;

    if (!base64_decode(BASE64_URL, text, strlen(text), storage, CURSOR_VALUE_MAX + 24, &len))
        return false;
    storage[len] = '\0';
    if (strlen(storage) != len || utf8_valid_length(storage, len) != len)
        return false;
    colon = strchr(storage, ':');
    if (colon == NULL)
        return false;
    *colon = '\0';
    *id = storage;
    *value = colon + 1;
    return read_int(storage, &ignored) && ignored > 0;
}
