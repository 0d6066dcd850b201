/* The records "holdup" and "culprit", which say in codes what the records "commit" and "failure"
 * say in sentences. New codes go at the end. */
#ifndef COVEY_RECORD_VALUE_TRIAL_H
#define COVEY_RECORD_VALUE_TRIAL_H

#include "proto/record/value.h"

enum value_holdup_why {
    VALUE_HOLDUP_NONE, /* never sent */
    VALUE_HOLDUP_REFUSED,
    VALUE_HOLDUP_BUILDING,
    VALUE_HOLDUP_WAITING,
    VALUE_HOLDUP_CANARY_AWAY,
};

struct value_holdup { /* why its author does not run a commit */
    uint8_t why;      /* enum value_holdup_why */
    char commit[COMMIT_TEXT];
    char progress[VALUE_REASON_MAX]; /* for people; "" for a refusal or a canary */
};

static const struct field value_holdup_fields[] = {
    {FIELD(value_holdup, why), .min = VALUE_HOLDUP_REFUSED, .max = VALUE_HOLDUP_CANARY_AWAY},
    {FIELD(value_holdup, commit), .form = TEXT_COMMIT},
    {FIELD(value_holdup, progress)},
};

enum value_culprit_stage {
    VALUE_CULPRIT_HEALTH, /* any fault but the following */
    VALUE_CULPRIT_FIT,    /* it fits no node */
    VALUE_CULPRIT_BUILD,  /* a build or a download has failed */
    VALUE_CULPRIT_START,  /* its program could not be started */
};

struct value_culprit { /* of the latest failure that its author has found */
    char commit[COMMIT_TEXT];
    char workload[NODE_NAME_MAX + 1]; /* "": no single workload is at fault */
    uint8_t stage;                    /* enum value_culprit_stage */
    bool applied;                     /* the author had applied the commit */
    char before[COMMIT_TEXT];         /* the previous failure, if of the same workload; or "" */
};

static const struct field value_culprit_fields[] = {
    {FIELD(value_culprit, commit), .form = TEXT_COMMIT, .min = 1}, {FIELD(value_culprit, workload)},
    {FIELD(value_culprit, stage), .max = VALUE_CULPRIT_START},     {FIELD(value_culprit, applied)},
    {FIELD(value_culprit, before), .form = TEXT_COMMIT},
};

/* Errors: ERR_INVALID, and ERR_LIMIT if @cap is too small. */
int value_holdup_encode(const struct value_holdup *v, uint8_t *out, size_t cap, size_t *len);
int value_holdup_decode(const uint8_t *data, size_t len, struct value_holdup *v);
int value_culprit_encode(const struct value_culprit *v, uint8_t *out, size_t cap, size_t *len);
int value_culprit_decode(const uint8_t *data, size_t len, struct value_culprit *v);

#endif
