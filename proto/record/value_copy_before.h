/* The record "copy-before/INSTANCE": which copies of a data folder were complete before a version
 * that has not passed its health check first ran on it. Its author has the folder. */
#ifndef COVEY_RECORD_VALUE_COPY_BEFORE_H
#define COVEY_RECORD_VALUE_COPY_BEFORE_H

#include <stddef.h>
#include <stdint.h>

#include "proto/record/fields.h"

#define VALUE_COPY_BEFORE_KEY "copy-before/%.100s" /* a format for the name of the folder */

struct value_copy_before {
    uint64_t good;  /* the last version that has passed on the folder; 0: unknown */
    uint64_t tried; /* the last other version that has run on it since; 0: none */
    int64_t latest; /* Unix seconds: the newest copy when .tried first ran; 0: there was none */
    int64_t first;  /* the same for the first version after .good */
    uint32_t epoch; /* of the folder's claim at those times */
};

static const struct field value_copy_before_fields[] = {
    {FIELD(value_copy_before, good)},
    {FIELD(value_copy_before, tried)},
    {FIELD(value_copy_before, latest), .max = UINT32_MAX},
    {FIELD(value_copy_before, first), .max = UINT32_MAX},
    {FIELD(value_copy_before, epoch)},
};
static const struct value_codec value_copy_before_codec = CODEC_OF(value_copy_before, NULL);

#endif
