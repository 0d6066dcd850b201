/* The value of the record "pair/WORKLOAD": what a node that has a copy of a pair reports for the
 * status. No decision of the pair rests on it. Errors are as in value_codec.h. */
#ifndef COVEY_RECORD_VALUE_PAIR_H
#define COVEY_RECORD_VALUE_PAIR_H

#include "proto/record/value.h"

/* These numbers are stored and sent. */
enum pair_role {
    PAIR_ROLE_NONE,    /* this node has no copy */
    PAIR_ROLE_DAMAGED, /* it has one, but its mark cannot be read */
    PAIR_ROLE_STANDBY,
    PAIR_ROLE_PRIMARY, /* its commits wait for the standby */
    PAIR_ROLE_SOLE,    /* a primary that waits for nobody */
};

enum pair_state {
    PAIR_PAIRED,
    PAIR_ALONE,
    PAIR_COPYING,
    PAIR_STARTING, /* also while the roles change */
    PAIR_WAITING,  /* this copy may be stale */
    PAIR_SPLIT,    /* both copies have run alone */
    PAIR_STATES,
};

struct value_pair {
    uint32_t origin, term;
    uint8_t role;  /* enum pair_role */
    uint8_t state; /* enum pair_state */
    bool serves;   /* clients are let in */
    bool filled;   /* the folder holds a complete copy, however old */
    node_id partner;
    char detail[VALUE_REASON_MAX]; /* a hook's last line: progress, or why it failed */
};

static const struct field value_pair_fields[] = {
    {FIELD(value_pair, origin)},
    {FIELD(value_pair, term)},
    {FIELD(value_pair, role), .max = PAIR_ROLE_SOLE},
    {FIELD(value_pair, state), .max = PAIR_STATES - 1},
    {FIELD(value_pair, serves)},
    {FIELD(value_pair, filled)},
    {FIELD(value_pair, partner.v)},
    {FIELD(value_pair, detail)},
};

int value_pair_encode(const struct value_pair *v, uint8_t *out, size_t cap, size_t *len);
int value_pair_decode(const uint8_t *data, size_t len, struct value_pair *v);

#endif
