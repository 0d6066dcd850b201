/* Two records that have as data what released records say only in a sentence. */
#ifndef COVEY_RECORD_VALUE_FINDING_H
#define COVEY_RECORD_VALUE_FINDING_H

#include "proto/base/advice.h"
#include "proto/record/fields.h"

#define VALUE_TROUBLE_KEY "trouble/"

/* "finding/SUBJECT", beside "trouble/SUBJECT". A trouble without a code or advice has none. */
#define VALUE_FINDING_KEY "finding/"

/* The troubles "system/…" are published as "notice/SUBJECT", and not as "trouble/SUBJECT". */
#define VALUE_NOTICE_KEY "notice/"
#define VALUE_NOTICE_SUBJECTS "system/"

/* Openings, and the other notes that are new in 0.8, are published as "opening/SUBJECT". Release
 * 0.7 would call the cluster degraded for them, also as notices, and so stop its upgrade. */
#define VALUE_OPENING_KEY "opening/"

static const struct field problem_fields[] = {
    {FIELD(problem, code), .extensible = true},
    {FIELD(problem, what), .min = 1},
    {FIELD(problem, next.words)},
    {FIELD(problem, next.commands[0])},
};

static const struct value_codec value_finding_codec = CODEC_OF(problem, NULL);

#define VALUE_WAITS_MAX 120
#define VALUE_STEP_MAX 64

enum value_wait {
    VALUE_WAIT_NONE,
    VALUE_WAIT_OTHER, /* said only of a CronWorkload, whose state is that of its last run */
    VALUE_WAIT_PACKAGES,
    VALUE_WAIT_PREPARED, /* its node can run it, once another node has stopped doing so */
};

/* "waits", beside the reasons in "instance/NAME" and "holdup". It is one list, since a node has no
 * room for a second record of each instance. */
struct value_waits {
    char package_step[VALUE_STEP_MAX]; /* "unpacking 10%"; "": its author installs no packages */
    uint8_t count;
    struct {
        uint32_t name; /* the hash of an instance's name, or of a commit at the gate of builds */
        uint8_t code;  /* enum value_wait, or a code of a later release */
    } items[VALUE_WAITS_MAX];
};

static const struct field value_waits_fields[] = {
    {FIELD(value_waits, package_step), .extensible = true},
    {FIELD_ARRAY(value_waits, items, count), .kind = FIELD_PACKED},
    {FIELD(value_waits, items[0].name)},
    {FIELD(value_waits, items[0].code)},
};

static const struct value_codec value_waits_codec = CODEC_OF(value_waits, NULL);

#endif
