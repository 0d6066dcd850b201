/* The record "standing/APP": which versions of an app have failed, which are untried, and the
 * commits to go back to. Every node stores and publishes the one that ranks highest. */
#ifndef COVEY_RECORD_VALUE_STANDING_H
#define COVEY_RECORD_VALUE_STANDING_H

#include "proto/record/value.h"

#define VALUE_FAILED_MAX 4  /* failed versions of an app that are remembered, newest first */
#define VALUE_UNTRIED_MAX 8 /* workloads of an app that are remembered as untried */

struct value_failed {
    uint64_t culprit; /* hash of the name of the app that failed: this one, or one pushed with it */
    uint64_t inputs;  /* hash of what the two apps were then; 0: the entry is free */
};

struct value_standing {
    uint64_t number; /* from 1; grows with each change */
    struct value_failed failed[VALUE_FAILED_MAX];
    char held_at[COMMIT_TEXT];   /* replaces a failed version; "": not known yet */
    char failed_in[COMMIT_TEXT]; /* the commit of the latest failure */
    bool late;                   /* that commit stays applied, without the failed version */
    char cause[VALUE_REASON_MAX];
    uint64_t untried[VALUE_UNTRIED_MAX]; /* hashes of a workload's name and digest; 0 ends them */
    char proven[COMMIT_TEXT];            /* becomes .held_at if one of those fails */
};

/* Errors: ERR_INVALID, and ERR_LIMIT if @cap is too small. */
int value_standing_encode(const struct value_standing *v, uint8_t *out, size_t cap, size_t *len);
int value_standing_decode(const uint8_t *data, size_t len, struct value_standing *v);

/* Compares like strcmp; the higher one replaces the lower. The order is total. */
int value_standing_compare(const struct value_standing *a, const struct value_standing *b);

#endif
