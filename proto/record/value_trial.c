#include "proto/record/value_trial.h"

#include "proto/record/fields.h"

static const struct field holdup_fields[] = {
    {FIELD(value_holdup, why), .min = VALUE_HOLDUP_REFUSED, .max = VALUE_HOLDUP_CANARY_AWAY},
    {FIELD(value_holdup, commit), .form = TEXT_COMMIT},
    {FIELD(value_holdup, progress)},
};
FIELDS_CODEC(value_holdup, holdup_fields, NULL, value_holdup_encode, value_holdup_decode);

static const struct field culprit_fields[] = {
    {FIELD(value_culprit, commit), .form = TEXT_COMMIT, .min = 1}, {FIELD(value_culprit, workload)},
    {FIELD(value_culprit, stage), .max = VALUE_CULPRIT_START},     {FIELD(value_culprit, applied)},
    {FIELD(value_culprit, before), .form = TEXT_COMMIT},
};
FIELDS_CODEC(value_culprit, culprit_fields, NULL, value_culprit_encode, value_culprit_decode);
