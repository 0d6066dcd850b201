/* The record "failure": why the latest commit that failed did so. Every node publishes the one that
 * ranks highest, so all nodes give the same cause, also when the node that found it is gone. */
#ifndef COVEY_RECORD_VALUE_FAILURE_H
#define COVEY_RECORD_VALUE_FAILURE_H

#include "proto/record/value.h"

struct value_failure {
    _Alignas(8) uint64_t number; /* from 1; higher than that of the failures known before */
    int64_t since, until; /* Unix seconds on .node: the lines of .log that this version wrote */
    bool waited;          /* the instance only waited for something else */
    char commit[COMMIT_TEXT];
    char node[NODE_NAME_MAX + 1];
    char log[INSTANCE_MAX]; /* the process whose log explains it; "": none */
    char cause[VALUE_REASON_MAX];
};

static const struct field value_failure_fields[] = {
    {FIELD(value_failure, number), .min = 1, .max = INT64_MAX - 1},
    {FIELD(value_failure, since)},
    {FIELD(value_failure, until)},
    {FIELD(value_failure, waited)},
    {FIELD(value_failure, commit), .form = TEXT_COMMIT, .min = 1},
    {FIELD(value_failure, node)},
    {FIELD(value_failure, log)},
    {FIELD(value_failure, cause), .min = 1},
};

/* Errors: ERR_INVALID, and ERR_LIMIT if @cap is too small. */
int value_failure_encode(const struct value_failure *v, uint8_t *out, size_t cap, size_t *len);
int value_failure_decode(const uint8_t *data, size_t len, struct value_failure *v);

/* Whether @a replaces @b: it is later, or names the instance that failed and not one that waited.
 * The remaining comparisons only make the order total. */
bool value_failure_outranks(const struct value_failure *a, const struct value_failure *b);

#endif
