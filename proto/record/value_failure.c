#include "proto/record/value_failure.h"

#include <string.h>

FIELDS_CODEC(value_failure, NULL, value_failure_encode, value_failure_decode);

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
