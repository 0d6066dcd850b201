#include "proto/record/value_certificates.h"

#include "proto/record/fields.h"

static const struct field certificates_fields[] = {
    {FIELD(value_certificates, held)},
    {FIELD(value_certificates, wanted)},
    {FIELD(value_certificates, hour)},
    {FIELD(value_certificates, clock), .max = VALUE_CLOCK_SYNCHRONIZED},
    {FIELD(value_certificates, opens)},
    {FIELD(value_certificates, answers)},
    {FIELD(value_certificates, ordering)},
};
FIELDS_CODEC(value_certificates, certificates_fields, NULL, value_certificates_encode,
             value_certificates_decode);
