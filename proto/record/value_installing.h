/* The record "installing-for": the workloads that wait for what its author installs or builds.
 * "starting-slowly" and "without-page" have the same format. */
#ifndef COVEY_RECORD_VALUE_INSTALLING_H
#define COVEY_RECORD_VALUE_INSTALLING_H

#include "proto/record/value.h"

#define VALUE_INSTALLING_MAX 128 /* workloads; with more, the record is not published */

struct value_installing {
    uint8_t count;
    uint32_t workloads[VALUE_INSTALLING_MAX]; /* the low bits of hash64_string of their names */
};

static const struct field value_installing_fields[] = {
    {FIELD_ARRAY(value_installing, workloads, count), .kind = FIELD_PACKED, .extensible = true},
    {FIELD(value_installing, workloads[0])},
};
static const struct value_codec value_installing_codec = CODEC_OF(value_installing, NULL);

static inline bool value_installing_has(const struct value_installing *value, const char *workload)
{
    for (size_t i = 0; i < value->count; i++)
        if (value->workloads[i] == (uint32_t)hash64_string(workload))
            return true;
    return false;
}

#endif
