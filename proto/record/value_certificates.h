/* The value of the record "certificates": what nodes need to know of each other to copy and issue
 * the certificates of Routes (agent/network/certificates). Errors are as in value_codec.h. */
#ifndef COVEY_RECORD_VALUE_CERTIFICATES_H
#define COVEY_RECORD_VALUE_CERTIFICATES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/record/fields.h"

/* These numbers are sent. */
enum value_clock {
    VALUE_CLOCK_WRONG,        /* it is in the past, or its time service has not set it yet */
    VALUE_CLOCK_UNCHECKED,    /* nothing is known against it, and there is no time service */
    VALUE_CLOCK_SYNCHRONIZED, /* with a time server */
};

struct value_certificates {
    uint64_t held;   /* digest of what the node has; 0: nothing */
    uint64_t wanted; /* digest of what its Routes need; 0: nothing */
    uint32_t hour;   /* its wall clock, in hours since 1970 */
    uint8_t clock;   /* enum value_clock */
    bool opens;      /* it can open the DNS provider's secret, if there is one */
    bool answers;    /* its reverse proxy answers HTTP-01 challenges, if there are any */
    bool ordering;   /* it is running the ACME client */
};

static const struct field value_certificates_fields[] = {
    {FIELD(value_certificates, held)},
    {FIELD(value_certificates, wanted)},
    {FIELD(value_certificates, hour)},
    {FIELD(value_certificates, clock), .max = VALUE_CLOCK_SYNCHRONIZED},
    {FIELD(value_certificates, opens)},
    {FIELD(value_certificates, answers)},
    {FIELD(value_certificates, ordering)},
};

int value_certificates_encode(const struct value_certificates *v, uint8_t *out, size_t cap,
                              size_t *len);
int value_certificates_decode(const uint8_t *data, size_t len, struct value_certificates *v);

#endif
