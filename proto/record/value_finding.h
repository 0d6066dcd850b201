/* The record "finding/SUBJECT", which has as data what "trouble/SUBJECT" says in a sentence. A
 * trouble without a code and without advice has none. */
#ifndef COVEY_RECORD_VALUE_FINDING_H
#define COVEY_RECORD_VALUE_FINDING_H

#include "proto/base/advice.h"
#include "proto/record/fields.h"

#define VALUE_FINDING_KEY "finding/"

static const struct field problem_fields[] = {
    {FIELD(problem, code), .extensible = true},
    {FIELD(problem, what), .min = 1},
    {FIELD(problem, next.words)},
    {FIELD(problem, next.commands[0])},
};

static const struct value_codec value_finding_codec = CODEC_OF(problem, NULL);

#endif
