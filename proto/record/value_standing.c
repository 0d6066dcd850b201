#include "proto/record/value_standing.h"

#include <string.h>

FIELDS_CODEC(value_standing, NULL, value_standing_encode, value_standing_decode);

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
