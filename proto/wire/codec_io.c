#include "proto/wire/codec_io.h"

#include <assert.h>
#include <msgpack.h>
#include <string.h>

#include "proto/base/bytes.h"
#include "proto/base/encoding.h"
#include "proto/base/err.h"

#define ADDR_BYTES_MAX 18 /* 16 of the address, 2 of the port */

static int write_bytes(void *data, const char *bytes, size_t len)
{
    struct pack *p = data;

    if (p->full || len > p->cap - p->len) {
        p->full = true;
        return -1;
    }
    memcpy(p->out + p->len, bytes, len);
    p->len += len;
    return 0;
}

static msgpack_packer packer(struct pack *p)
{
    return (msgpack_packer){.data = p, .callback = write_bytes};
}

void pack_begin(struct pack *p, uint8_t *out, size_t cap)
{
    *p = (struct pack){.out = out, .cap = cap};
}

void pack_array(struct pack *p, size_t count)
{
    msgpack_packer pk = packer(p);

    assert(count <= UINT16_MAX); /* unpack_array knows no longer form */
    msgpack_pack_array(&pk, count);
}

void pack_uint(struct pack *p, uint64_t value)
{
    msgpack_packer pk = packer(p);
    msgpack_pack_uint64(&pk, value);
}

void pack_int(struct pack *p, int64_t value)
{
    msgpack_packer pk = packer(p);
    msgpack_pack_int64(&pk, value);
}

void pack_bool(struct pack *p, bool value)
{
    msgpack_packer pk = packer(p);
    if (value)
        msgpack_pack_true(&pk);
    else
        msgpack_pack_false(&pk);
}

void pack_bin(struct pack *p, const void *data, size_t len)
{
    msgpack_packer pk = packer(p);

    assert(len <= UINT16_MAX); /* nor does unpack_bin, nor unpack_str */
    msgpack_pack_bin(&pk, len);
    if (len > 0)
        write_bytes(p, data, len);
}

void pack_str(struct pack *p, const char *text, size_t len)
{
    msgpack_packer pk = packer(p);

    assert(len <= UINT16_MAX);
    msgpack_pack_str(&pk, len);
    if (len > 0)
        write_bytes(p, text, len);
}

void pack_addr(struct pack *p, const struct addr *a)
{
    uint8_t bytes[ADDR_BYTES_MAX];
    uint8_t *at = bytes;

    assert(a->family == 0 || a->family == 4 || a->family == 6);
    if (a->family != 0) {
        at = put_bytes(at, a->ip, a->family == 4 ? 4 : 16);
        at = put_uint(at, a->port, 2);
    }
    pack_bin(p, bytes, (size_t)(at - bytes));
}

/* C0, DEL, and C1 (which is 0xc2 0x80 to 0xc2 0x9f in UTF-8). */
static bool is_control(const char *character, size_t len)
{
    uint8_t c = (uint8_t)character[0];

    return len == 1 ? c < 0x20 || c == 0x7f : len == 2 && c == 0xc2 && (uint8_t)character[1] < 0xa0;
}

bool text_valid(const char *text, size_t len)
{
    size_t i = 0;

    /* Nearly all texts are names and commit ids, which need no decoding. */
    while (i < len && text[i] >= ' ' && text[i] <= '~')
        i++;
    while (i < len) {
        size_t n = utf8_sequence(text + i, len - i);
        if (n == 0 || is_control(text + i, n))
            return false;
        i += n;
    }
    return true;
}

void pack_text(struct pack *p, const char *text, size_t size)
{
    size_t len = strnlen(text, size - 1);
    size_t header;

    pack_str(p, text, len);
    if (p->full)
        return;
    header = p->len - len;
    for (size_t i = 0; i < len;) {
        size_t n = utf8_sequence(text + i, len - i);
        if (n == 0)
            p->out[header + i] = '?';
        else if (is_control(text + i, n))
            memset(p->out + header + i, ' ', n);
        i += n > 0 ? n : 1;
    }
}

void unpack_begin(struct unpack *u, const uint8_t *data, size_t len)
{
    *u = (struct unpack){.at = data, .end = data + len, .reason = WIRE_OK};
}

void unpack_fail(struct unpack *u, enum wire_reason reason)
{
    if (u->reason == WIRE_OK)
        u->reason = reason;
}

/* The next @len bytes, or NULL. */
static const uint8_t *take(struct unpack *u, size_t len)
{
    const uint8_t *at = u->at;

    if (u->reason != WIRE_OK)
        return NULL;
    if (len > (size_t)(u->end - u->at)) {
        unpack_fail(u, WIRE_BODY_TRUNCATED);
        return NULL;
    }
    u->at += len;
    return at;
}

static uint8_t take_byte(struct unpack *u)
{
    const uint8_t *at = take(u, 1);

    return at == NULL ? 0 : *at;
}

/* A number of @bytes bytes that would not have fitted into a shorter form: above @shorter. */
static uint64_t take_number(struct unpack *u, size_t bytes, uint64_t shorter)
{
    const uint8_t *at = take(u, bytes);
    uint64_t value;

    if (at == NULL)
        return 0;
    value = get_uint(at, bytes);
    if (value <= shorter)
        unpack_fail(u, WIRE_BODY_VALUE);
    return value;
}

static uint64_t wrong_kind(struct unpack *u)
{
    unpack_fail(u, WIRE_BODY_VALUE);
    return 0;
}

static uint64_t read_uint(struct unpack *u, uint8_t first)
{
    if (first < 0x80)
        return first;
    switch (first) {
    case 0xcc:
        return take_number(u, 1, 0x7f);
    case 0xcd:
        return take_number(u, 2, UINT8_MAX);
    case 0xce:
        return take_number(u, 4, UINT16_MAX);
    case 0xcf:
        return take_number(u, 8, UINT32_MAX);
    default:
        return wrong_kind(u);
    }
}

uint64_t unpack_uint(struct unpack *u, uint64_t min, uint64_t max)
{
    uint64_t value = read_uint(u, take_byte(u));

    if (u->reason == WIRE_OK && (value < min || value > max))
        unpack_fail(u, WIRE_BODY_VALUE);
    return u->reason == WIRE_OK ? value : 0;
}

/* A negative number of @bytes bytes, below @shorter. */
static int64_t take_negative(struct unpack *u, size_t bytes, int64_t shorter)
{
    const uint8_t *at = take(u, bytes);
    uint64_t raw;
    int64_t value;

    if (at == NULL)
        return 0;
    raw = get_uint(at, bytes);
    if (bytes < 8)
        raw |= UINT64_MAX << (8 * bytes); /* a sign bit that is not set fails below */
    value = (int64_t)raw;
    if ((at[0] & 0x80) == 0 || value >= shorter)
        unpack_fail(u, WIRE_BODY_VALUE);
    return value;
}

static int64_t read_int(struct unpack *u, uint8_t first)
{
    uint64_t value;

    switch (first) {
    case 0xd0:
        return take_negative(u, 1, -32);
    case 0xd1:
        return take_negative(u, 2, INT8_MIN);
    case 0xd2:
        return take_negative(u, 4, INT16_MIN);
    case 0xd3:
        return take_negative(u, 8, INT32_MIN);
    default:
        if (first >= 0xe0)
            return (int64_t)first - 0x100;
        value = read_uint(u, first);
        if (value > INT64_MAX)
            unpack_fail(u, WIRE_BODY_VALUE);
        return (int64_t)value;
    }
}

int64_t unpack_int(struct unpack *u, int64_t min, int64_t max)
{
    int64_t value = read_int(u, take_byte(u));

    if (u->reason == WIRE_OK && (value < min || value > max))
        unpack_fail(u, WIRE_BODY_VALUE);
    return u->reason == WIRE_OK ? value : 0;
}

bool unpack_bool(struct unpack *u)
{
    uint8_t first = take_byte(u);

    if (u->reason == WIRE_OK && first != 0xc2 && first != 0xc3)
        unpack_fail(u, WIRE_BODY_VALUE);
    return u->reason == WIRE_OK && first == 0xc3;
}

static size_t read_array(struct unpack *u)
{
    uint8_t first = take_byte(u);

    if (u->reason != WIRE_OK)
        return 0;
    if ((first & 0xf0) == 0x90)
        return first & 0x0f;
    if (first == 0xdc)
        return (size_t)take_number(u, 2, 15);
    return (size_t)wrong_kind(u); /* nothing of ours has 65536 elements */
}

size_t unpack_array(struct unpack *u, size_t max)
{
    size_t count = read_array(u);

    if (count > max)
        unpack_fail(u, WIRE_BODY_VALUE);
    return u->reason == WIRE_OK ? count : 0;
}

void unpack_fields(struct unpack *u, size_t count)
{
    if (read_array(u) != count)
        unpack_fail(u, WIRE_BODY_FIELDS);
}

/* Bytes in the buffer after their length is known. */
static const uint8_t *take_sized(struct unpack *u, size_t size, size_t min, size_t max, size_t *len)
{
    *len = 0;
    if (u->reason == WIRE_OK && (size < min || size > max))
        unpack_fail(u, WIRE_BODY_VALUE);
    if (u->reason != WIRE_OK)
        return NULL;
    *len = size;
    return take(u, size);
}

const uint8_t *unpack_bin(struct unpack *u, size_t min, size_t max, size_t *len)
{
    uint8_t first = take_byte(u);
    size_t size = 0;

    if (first == 0xc4) {
        const uint8_t *at = take(u, 1);
        size = at == NULL ? 0 : *at;
    } else if (first == 0xc5) {
        size = (size_t)take_number(u, 2, UINT8_MAX);
    } else {
        wrong_kind(u);
    }
    return take_sized(u, size, min, max, len);
}

const char *unpack_str(struct unpack *u, size_t min, size_t max, size_t *len)
{
    uint8_t first = take_byte(u);
    size_t size = 0;

    if ((first & 0xe0) == 0xa0)
        size = first & 0x1f;
    else if (first == 0xd9)
        size = (size_t)take_number(u, 1, 31);
    else if (first == 0xda)
        size = (size_t)take_number(u, 2, UINT8_MAX);
    else
        wrong_kind(u);
    return (const char *)take_sized(u, size, min, max, len);
}

void unpack_bytes(struct unpack *u, void *out, size_t len)
{
    size_t got;
    const uint8_t *at = unpack_bin(u, len, len, &got);

    if (at != NULL)
        memcpy(out, at, len);
    else
        memset(out, 0, len);
}

void unpack_text(struct unpack *u, char *out, size_t size)
{
    size_t len;
    const char *at = unpack_str(u, 0, size - 1, &len);

    out[0] = '\0';
    if (at == NULL)
        return;
    if (!text_valid(at, len)) {
        unpack_fail(u, WIRE_BODY_VALUE);
        return;
    }
    memcpy(out, at, len);
    out[len] = '\0';
}

void unpack_addr(struct unpack *u, struct addr *a)
{
    size_t len;
    const uint8_t *at = unpack_bin(u, 0, ADDR_BYTES_MAX, &len);

    memset(a, 0, sizeof *a);
    if (at == NULL || len == 0)
        return;
    if (len != 6 && len != 18) {
        unpack_fail(u, WIRE_BODY_VALUE);
        return;
    }
    a->family = len == 6 ? 4 : 6;
    memcpy(a->ip, at, len - 2);
    a->port = (uint16_t)get_uint(at + len - 2, 2);
}

/* Passes over one value, or over the header of an array, whose length it returns. */
static size_t skip_item(struct unpack *u)
{
    uint8_t first = *u->at;
    size_t len;

    if ((first & 0xf0) == 0x90 || first == 0xdc)
        return read_array(u);
    if ((first & 0xe0) == 0xa0 || first == 0xd9 || first == 0xda)
        unpack_str(u, 0, UINT16_MAX, &len);
    else if (first == 0xc4 || first == 0xc5)
        unpack_bin(u, 0, UINT16_MAX, &len);
    else if (first == 0xc2 || first == 0xc3)
        unpack_bool(u);
    else if (first == 0xcf)
        unpack_uint(u, 0, UINT64_MAX);
    else
        unpack_int(u, INT64_MIN, INT64_MAX);
    return 0;
}

/* It counts instead of recursing, so the sender cannot choose the depth of the stack. */
void unpack_skip(struct unpack *u, size_t count)
{
    while (count > 0 && u->reason == WIRE_OK) {
        if (count > (size_t)(u->end - u->at)) /* a value has at least one byte */
            unpack_fail(u, WIRE_BODY_TRUNCATED);
        else
            count = count - 1 + skip_item(u);
    }
}

enum wire_reason unpack_end(struct unpack *u)
{
    if (u->reason == WIRE_OK && u->at != u->end)
        u->reason = WIRE_BODY_TRAILING;
    return u->reason;
}

int pack_end(const struct pack *p, size_t *len)
{
    *len = p->full ? 0 : p->len;
    return p->full ? ERR_LIMIT : ERR_NONE;
}
