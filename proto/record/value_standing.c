#include "proto/record/value_standing.h"

#include <string.h>

#include "proto/base/err.h"
#include "proto/wire/codec_io.h"

#define FIELDS (9 + 3 * VALUE_FAILED_MAX)

static bool is_commit_or_empty(const char *text)
{
    return text[0] == '\0' || strspn(text, "0123456789abcdef") == COMMIT_TEXT - 1;
}

static bool standing_valid(const struct value_standing *v)
{
    return v->number > 0 && v->number < INT64_MAX && is_commit_or_empty(v->held_at) &&
           is_commit_or_empty(v->former_at);
}

int value_standing_encode(const struct value_standing *v, uint8_t *out, size_t cap, size_t *len)
{
    struct pack p;

    *len = 0;
    if (!standing_valid(v))
        return ERR_INVALID;
    pack_begin(&p, out, cap);
    pack_array(&p, FIELDS);
    pack_uint(&p, v->number);
    for (size_t i = 0; i < VALUE_FAILED_MAX; i++) {
        pack_uint(&p, v->failed[i].culprit);
        pack_uint(&p, v->failed[i].inputs);
        pack_uint(&p, (uint64_t)v->failed[i].place);
    }
    pack_uint(&p, (uint64_t)v->failed_at);
    pack_uint(&p, (uint64_t)v->ended_at);
    pack_text(&p, v->cause, sizeof v->cause);
    pack_uint(&p, v->untried);
    pack_text(&p, v->held_at, sizeof v->held_at);
    pack_uint(&p, (uint64_t)v->held_place);
    pack_text(&p, v->former_at, sizeof v->former_at);
    pack_uint(&p, (uint64_t)v->former_until);
    return pack_end(&p, len);
}

int value_standing_decode(const uint8_t *data, size_t len, struct value_standing *v)
{
    struct unpack u;

    memset(v, 0, sizeof *v);
    unpack_begin(&u, data, len);
    unpack_fields(&u, FIELDS);
    v->number = unpack_uint(&u, 1, INT64_MAX);
    for (size_t i = 0; i < VALUE_FAILED_MAX; i++) {
        v->failed[i].culprit = unpack_uint(&u, 0, UINT64_MAX);
        v->failed[i].inputs = unpack_uint(&u, 0, UINT64_MAX);
        v->failed[i].place = (int64_t)unpack_uint(&u, 0, INT64_MAX);
    }
    v->failed_at = (int64_t)unpack_uint(&u, 0, INT64_MAX);
    v->ended_at = (int64_t)unpack_uint(&u, 0, INT64_MAX);
    unpack_text(&u, v->cause, sizeof v->cause);
    v->untried = unpack_uint(&u, 0, UINT64_MAX);
    unpack_text(&u, v->held_at, sizeof v->held_at);
    v->held_place = (int64_t)unpack_uint(&u, 0, INT64_MAX);
    unpack_text(&u, v->former_at, sizeof v->former_at);
    v->former_until = (int64_t)unpack_uint(&u, 0, INT64_MAX);
    return unpack_end(&u) == WIRE_OK && standing_valid(v) ? ERR_NONE : ERR_INVALID;
}

/* Of two changes that were made at once, the one that knows of more trouble counts. */
static unsigned weigh(const struct value_standing *v)
{
    unsigned weight = v->untried != 0;

    for (size_t i = 0; i < VALUE_FAILED_MAX; i++)
        weight += v->failed[i].inputs != 0 && v->ended_at == 0 ? 2 : 0;
    return weight;
}

int value_standing_compare(const struct value_standing *a, const struct value_standing *b)
{
    uint8_t first[RECORD_VALUE_MAX] = {0}, second[RECORD_VALUE_MAX] = {0};
    size_t len;

    if (a->number != b->number)
        return a->number > b->number ? 1 : -1;
    if (weigh(a) != weigh(b))
        return weigh(a) > weigh(b) ? 1 : -1;
    if (a->held_place != b->held_place)
        return a->held_place > b->held_place ? 1 : -1;
    (void)value_standing_encode(a, first, sizeof first, &len);
    (void)value_standing_encode(b, second, sizeof second, &len);
    return memcmp(first, second, sizeof first);
}
