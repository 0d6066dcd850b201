#include "proto/record/value_standing.h"

#include <string.h>

#include "proto/record/fields.h"

_Static_assert(VALUE_FAILED_MAX == 4, "the table lists each entry of .failed");

static const struct field standing_fields[] = {
    {FIELD(value_standing, number), .min = 1, .max = INT64_MAX - 1},
    {FIELD(value_standing, failed[0].culprit)},
    {FIELD(value_standing, failed[0].inputs)},
    {FIELD(value_standing, failed[0].place)},
    {FIELD(value_standing, failed[1].culprit)},
    {FIELD(value_standing, failed[1].inputs)},
    {FIELD(value_standing, failed[1].place)},
    {FIELD(value_standing, failed[2].culprit)},
    {FIELD(value_standing, failed[2].inputs)},
    {FIELD(value_standing, failed[2].place)},
    {FIELD(value_standing, failed[3].culprit)},
    {FIELD(value_standing, failed[3].inputs)},
    {FIELD(value_standing, failed[3].place)},
    {FIELD(value_standing, failed_at)},
    {FIELD(value_standing, ended_at)},
    {FIELD(value_standing, cause)},
    {FIELD(value_standing, untried)},
    {FIELD(value_standing, held_at), .form = TEXT_COMMIT},
    {FIELD(value_standing, held_place)},
    {FIELD(value_standing, former_at), .form = TEXT_COMMIT},
    {FIELD(value_standing, former_until)},
};
FIELDS_CODEC(value_standing, standing_fields, NULL, value_standing_encode, value_standing_decode);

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
