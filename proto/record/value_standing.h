/* The records "standing/APP" and "standing/APP/WORKLOAD": which versions have failed or are
 * untried, and the commit to go back to. Every node stores and publishes the one that ranks
 * highest. */
#ifndef COVEY_RECORD_VALUE_STANDING_H
#define COVEY_RECORD_VALUE_STANDING_H

#include "proto/record/value.h"

#define VALUE_FAILED_MAX 4 /* failed versions that are remembered, newest first */

struct value_failed {
    uint64_t culprit; /* hash of the name of the app that failed: this one, or one pushed with it */
    uint64_t inputs;  /* hash of what the two were then; 0: the entry is free */
    int64_t place;    /* the length of the history of the commit in which it failed */
};

struct value_standing {
    uint64_t number; /* from 1; grows with each change */
    struct value_failed failed[VALUE_FAILED_MAX];
    int64_t failed_at; /* the place of the latest failure */
    int64_t ended_at;  /* from this place on, the failures are past; 0: they are not */
    char cause[VALUE_REASON_MAX];
    uint64_t untried;            /* the digest of a workload that is untried, made odd; 0: none */
    char held_at[COMMIT_TEXT];   /* has the version that last worked; "": not known yet */
    int64_t held_place;          /* of the good commit from which that is known */
    char former_at[COMMIT_TEXT]; /* .held_at of the hold before, for a node that is behind */
    int64_t former_until;        /* .ended_at of that hold; 0: there was none */
};

static const struct field value_standing_fields[] = {
    {FIELD(value_standing, number), .min = 1, .max = INT64_MAX - 1},
    {FIELD(value_standing, failed[0].culprit)},
    {FIELD(value_standing, failed[0].inputs)},
    {FIELD(value_standing, failed[0].place)},
    {FIELD(value_standing, failed[1].culprit)},
    {FIELD(value_standing, failed[1].inputs)},
    {FIELD(value_standing, failed[1].place)},
    {FIELD(value_standing, failed[2].culprit)},
    {FIELD(value_standing, failed[2].inputs)},
    {FIELD(value_standing, failed[2].place)},
    {FIELD(value_standing, failed[3].culprit)},
    {FIELD(value_standing, failed[3].inputs)},
    {FIELD(value_standing, failed[3].place)},
    {FIELD(value_standing, failed_at)},
    {FIELD(value_standing, ended_at)},
    {FIELD(value_standing, cause)},
    {FIELD(value_standing, untried)},
    {FIELD(value_standing, held_at), .form = TEXT_COMMIT},
    {FIELD(value_standing, held_place)},
    {FIELD(value_standing, former_at), .form = TEXT_COMMIT},
    {FIELD(value_standing, former_until)},
};
_Static_assert(VALUE_FAILED_MAX == 4, "the table lists each entry of .failed");

/* Errors: ERR_INVALID, and ERR_LIMIT if @cap is too small. */
int value_standing_encode(const struct value_standing *v, uint8_t *out, size_t cap, size_t *len);
int value_standing_decode(const uint8_t *data, size_t len, struct value_standing *v);

/* Compares like strcmp; the higher one replaces the lower. The order is total. */
int value_standing_compare(const struct value_standing *a, const struct value_standing *b);

#endif
