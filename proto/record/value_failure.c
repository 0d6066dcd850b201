#include "proto/record/value_failure.h"

#include <string.h>

#include "proto/record/fields.h"

static const struct field failure_fields[] = {
    {FIELD(value_failure, number), .min = 1, .max = INT64_MAX - 1},
    {FIELD(value_failure, since)},
    {FIELD(value_failure, until)},
    {FIELD(value_failure, waited)},
    {FIELD(value_failure, commit), .form = TEXT_COMMIT, .min = 1},
    {FIELD(value_failure, node)},
    {FIELD(value_failure, log)},
    {FIELD(value_failure, cause), .min = 1},
};
FIELDS_CODEC(value_failure, failure_fields, NULL, value_failure_encode, value_failure_decode);

bool value_failure_outranks(const struct value_failure *a, const struct value_failure *b)
{
    int order = strcmp(b->node, a->node);

    if (a->number != b->number)
        return a->number > b->number;
    if (a->waited != b->waited)
        return b->waited;
    if (order != 0)
        return order > 0;
    return a->until != b->until ? a->until > b->until : strcmp(a->commit, b->commit) > 0;
}
