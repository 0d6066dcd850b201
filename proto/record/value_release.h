/* The record "release/WORKLOAD": what its author knows and does about that workload's release step
 * (docs/design/builds.md). The store keeps the same value. */
#ifndef COVEY_RECORD_VALUE_RELEASE_H
#define COVEY_RECORD_VALUE_RELEASE_H

#include <stddef.h>
#include <stdint.h>

#include "proto/record/fields.h"

#define VALUE_RELEASE_DONE_MAX 32 /* versions of one workload whose step is remembered */

enum value_release_role {
    VALUE_RELEASE_WATCHES, /* the author will not run the step of .version */
    VALUE_RELEASE_OFFERS,  /* it will, unless another node does or offers to */
    VALUE_RELEASE_RUNS,    /* it runs a step, or makes the backup before one */
};

struct value_release {
    uint8_t role;
    uint64_t version; /* that the author needs next, and has the builds for */
    uint8_t count;
    uint64_t done[VALUE_RELEASE_DONE_MAX]; /* versions whose step has succeeded, newest first */
};

static const struct field value_release_fields[] = {
    {FIELD(value_release, role), .max = VALUE_RELEASE_RUNS},
    {FIELD(value_release, version)},
    {FIELD_ARRAY(value_release, done, count), .kind = FIELD_PACKED},
    {FIELD(value_release, done[0])},
};

/* Errors: ERR_INVALID, and ERR_LIMIT if @cap is too small. */
int value_release_encode(const struct value_release *v, uint8_t *out, size_t cap, size_t *len);
int value_release_decode(const uint8_t *data, size_t len, struct value_release *v);

#endif
