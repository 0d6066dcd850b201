#include "proto/record/fields.h"

#include <assert.h>
#include <string.h>

#include "proto/base/bytes.h"
#include "proto/record/record.h"
#include "proto/wire/codec_io.h"

/* ---- tables ---- */

/* The rows that describe an element of @list: those that lie in its first element. */
static struct fields element_of(const struct field *list, const struct field *end)
{
    struct fields element = {list + 1, list + 1};

    if (list->kind == FIELD_LIST || list->kind == FIELD_PACKED)
        while (element.end < end && element.end->offset >= list->offset &&
               element.end->offset < list->offset + list->size)
            element.end++;
    return element;
}

static const struct field *next_field(const struct field *f, const struct field *end)
{
    return element_of(f, end).end;
}

static bool is_single(struct fields element)
{
    return element.end - element.first == 1;
}

static size_t packed_size(struct fields element)
{
    size_t size = 0;

    for (const struct field *f = element.first; f < element.end; f++)
        size += f->size;
    assert(size > 0);
    return size;
}

/* ---- members ---- */

static uint64_t load_uint(const void *at, size_t size)
{
    return size == 1   ? *(const uint8_t *)at
           : size == 2 ? *(const uint16_t *)at
           : size == 4 ? *(const uint32_t *)at
                       : *(const uint64_t *)at;
}

static int64_t load_int(const void *at, size_t size)
{
    return size == 2   ? *(const int16_t *)at
           : size == 4 ? *(const int32_t *)at
                       : *(const int64_t *)at;
}

static void store(void *at, size_t size, uint64_t number)
{
    if (size == 1)
        *(uint8_t *)at = (uint8_t)number;
    else if (size == 2)
        *(uint16_t *)at = (uint16_t)number;
    else if (size == 4)
        *(uint32_t *)at = (uint32_t)number;
    else
        *(uint64_t *)at = number;
}

static uint64_t max_of(const struct field *f)
{
    return f->max != 0 ? f->max : UINT64_MAX >> (64 - 8 * f->size + (f->kind == FIELD_INT));
}

static bool text_has_form(const struct field *f, const char *text)
{
    size_t len = strnlen(text, f->size);

    if (len < (size_t)f->min)
        return false;
    if (f->form == TEXT_FOR_PEOPLE)
        return true;
    if (len == f->size)
        return false;
    if (f->form == TEXT_COMMIT)
        return len == 0 || strspn(text, "0123456789abcdef") == COMMIT_TEXT - 1;
    return f->form == TEXT_NAME ? name_valid(text) : text_valid(text, len);
}

/* The length of the array for @value: optional fields count up to the last one that is set. */
static size_t count_sent(struct fields fields, const uint8_t *value)
{
    size_t count = 0, sent = 0;

    for (const struct field *f = fields.first; f < fields.end; f = next_field(f, fields.end)) {
        count++;
        if (!f->optional || load_uint(value + f->offset, f->kind == FIELD_TEXT ? 1 : f->size) != 0)
            sent = count;
    }
    return sent;
}

/* ---- encoding ---- */

static bool pack_group(struct pack *p, struct fields fields, const uint8_t *value, bool bare);

static bool pack_list(struct pack *p, const struct field *list, struct fields element,
                      const uint8_t *value)
{
    pack_array(p, value[list->count_offset]);
    for (size_t i = 0; i < value[list->count_offset]; i++)
        if (!pack_group(p, element, value + i * list->size, is_single(element)))
            return false;
    return true;
}

static void pack_packed(struct pack *p, const struct field *list, struct fields element,
                        const uint8_t *value)
{
    uint8_t bytes[RECORD_VALUE_MAX] = {0}, *to = bytes;

    assert(list->max * packed_size(element) <= sizeof bytes);
    for (size_t i = 0; i < value[list->count_offset]; i++)
        for (const struct field *f = element.first; f < element.end; f++) {
            const uint8_t *at = value + i * list->size + f->offset;
            to = f->kind == FIELD_BYTES ? put_bytes(to, at, f->size)
                                        : put_uint(to, load_uint(at, f->size), f->size);
        }
    pack_bin(p, bytes, (size_t)(to - bytes));
}

static bool pack_field(struct pack *p, const struct field *f, const struct field *end,
                       const uint8_t *value)
{
    const void *at = value + f->offset;
    const struct addr *addr;

    switch (f->kind) {
    case FIELD_BOOL:
        pack_bool(p, *(const bool *)at);
        return true;
    case FIELD_UINT:
        pack_uint(p, load_uint(at, f->size));
        return load_uint(at, f->size) >= (uint64_t)f->min && load_uint(at, f->size) <= max_of(f);
    case FIELD_INT:
        pack_int(p, load_int(at, f->size));
        return load_int(at, f->size) >= f->min && load_int(at, f->size) <= (int64_t)max_of(f);
    case FIELD_TEXT:
        pack_text(p, at, f->size);
        return text_has_form(f, at);
    case FIELD_BYTES:
        pack_bin(p, at, f->size);
        return true;
    case FIELD_ADDR:
        addr = at;
        if (addr->family != 0 && addr->family != 4 && addr->family != 6)
            return false;
        pack_addr(p, addr);
        return true;
    case FIELD_LIST:
        return value[f->count_offset] <= f->max && pack_list(p, f, element_of(f, end), value);
    default:
        if (value[f->count_offset] > f->max)
            return false;
        pack_packed(p, f, element_of(f, end), value);
        return true;
    }
}

static bool pack_group(struct pack *p, struct fields fields, const uint8_t *value, bool bare)
{
    size_t count = count_sent(fields, value);

    if (!bare)
        pack_array(p, count);
    for (const struct field *f = fields.first; count > 0; count--, f = next_field(f, fields.end))
        if (!pack_field(p, f, fields.end, value))
            return false;
    return true;
}

bool fields_pack(struct pack *p, struct fields fields, const void *value)
{
    return pack_group(p, fields, value, fields.first->bare);
}

int fields_encode(struct fields fields, fields_rule *rule, const void *value, uint8_t *out,
                  size_t cap, size_t *len)
{
    struct pack p;

    *len = 0;
    pack_begin(&p, out, cap);
    if (!fields_pack(&p, fields, value) || (rule != NULL && !rule(value)))
        return ERR_INVALID;
    return pack_end(&p, len);
}

/* ---- decoding ---- */

static void unpack_group(struct unpack *u, struct fields fields, uint8_t *value, bool bare,
                         bool extensible);

static void unpack_packed(struct unpack *u, const struct field *list, struct fields element,
                          uint8_t *value)
{
    size_t each = packed_size(element), len;
    const uint8_t *from = unpack_bin(u, 0, (size_t)list->max * each, &len);

    if (from == NULL || len % each != 0) {
        unpack_fail(u, WIRE_BODY_VALUE);
        return;
    }
    value[list->count_offset] = (uint8_t)(len / each);
    for (size_t i = 0; i < len / each; i++)
        for (const struct field *f = element.first; f < element.end; from += f->size, f++) {
            uint8_t *at = value + i * list->size + f->offset;
            if (f->kind == FIELD_BYTES)
                memcpy(at, from, f->size);
            else
                store(at, f->size, get_uint(from, f->size));
        }
}

static void unpack_field(struct unpack *u, const struct field *f, const struct field *end,
                         uint8_t *value, bool extensible)
{
    struct fields element = element_of(f, end);
    void *at = value + f->offset;

    switch (f->kind) {
    case FIELD_BOOL:
        *(bool *)at = unpack_bool(u);
        break;
    case FIELD_UINT:
        store(at, f->size, unpack_uint(u, (uint64_t)f->min, max_of(f)));
        break;
    case FIELD_INT:
        store(at, f->size, (uint64_t)unpack_int(u, f->min, (int64_t)max_of(f)));
        break;
    case FIELD_TEXT:
        unpack_text(u, at, f->size);
        if (!text_has_form(f, at))
            unpack_fail(u, WIRE_BODY_VALUE);
        break;
    case FIELD_BYTES:
        unpack_bytes(u, at, f->size);
        break;
    case FIELD_ADDR:
        unpack_addr(u, at);
        break;
    case FIELD_LIST:
        value[f->count_offset] = (uint8_t)unpack_array(u, (size_t)f->max);
        for (size_t i = 0; i < value[f->count_offset]; i++)
            unpack_group(u, element, value + i * f->size, is_single(element), extensible);
        break;
    default:
        unpack_packed(u, f, element, value);
    }
}

static bool may_be_zero(const struct field *f)
{
    return f->kind == FIELD_TEXT ? text_has_form(f, "") : f->min <= 0;
}

static void unpack_group(struct unpack *u, struct fields fields, uint8_t *value, bool bare,
                         bool extensible)
{
    size_t count = bare ? 1 : unpack_array(u, UINT16_MAX), known = 0;
    const struct field *f = fields.first;

    for (; known < count && f < fields.end; known++, f = next_field(f, fields.end))
        unpack_field(u, f, fields.end, value, extensible);
    if (!extensible) {
        if (count != count_sent(fields, value)) /* so a value has only one form */
            unpack_fail(u, WIRE_BODY_FIELDS);
        return;
    }
    unpack_skip(u, count - known);
    for (; f < fields.end; f = next_field(f, fields.end))
        if (!may_be_zero(f))
            unpack_fail(u, WIRE_BODY_FIELDS);
}

void fields_unpack(struct unpack *u, struct fields fields, void *value, size_t size)
{
    assert(!fields.first->bare || !fields.first->extensible);
    memset(value, 0, size);
    unpack_group(u, fields, value, fields.first->bare, fields.first->extensible);
}

int fields_decode(struct fields fields, fields_rule *rule, const uint8_t *data, size_t len,
                  void *value, size_t size)
{
    struct unpack u;

    unpack_begin(&u, data, len);
    fields_unpack(&u, fields, value, size);
    return unpack_end(&u) == WIRE_OK && (rule == NULL || rule(value)) ? ERR_NONE : ERR_INVALID;
}
