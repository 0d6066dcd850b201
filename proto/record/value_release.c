#include "proto/record/value_release.h"

#include "proto/record/fields.h"

static const struct field release_fields[] = {
    {FIELD(value_release, role), .max = VALUE_RELEASE_RUNS},
    {FIELD(value_release, version)},
    {FIELD_ARRAY(value_release, done, count), .kind = FIELD_PACKED},
    {FIELD(value_release, done[0])},
};
FIELDS_CODEC(value_release, release_fields, NULL, value_release_encode, value_release_decode);
