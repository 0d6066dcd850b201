#include "proto/record/value_pair.h"

#include "proto/record/fields.h"

static const struct field pair_fields[] = {
    {FIELD(value_pair, origin)},
    {FIELD(value_pair, term)},
    {FIELD(value_pair, role), .max = PAIR_ROLE_SOLE},
    {FIELD(value_pair, state), .max = PAIR_STATES - 1},
    {FIELD(value_pair, serves)},
    {FIELD(value_pair, filled)},
    {FIELD(value_pair, partner.v)},
    {FIELD(value_pair, detail)},
};
FIELDS_CODEC(value_pair, pair_fields, NULL, value_pair_encode, value_pair_decode);
