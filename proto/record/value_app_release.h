/* What has become of one commit's change to one app. Each node stores these. They travel only on
 * request: a node publishes "release-question", and those that it names publish
 * "release-answer/NODE". New fields and codes go at the end. */
#ifndef COVEY_RECORD_VALUE_APP_RELEASE_H
#define COVEY_RECORD_VALUE_APP_RELEASE_H

#include "proto/record/value_failure.h"

#define APP_RELEASE_FOLDERS_MAX 128 /* bytes of the names of data folders */
#define APP_RELEASE_ASKED_MAX 2     /* peers that one question names */

/* Of two nodes' results, the higher one holds. */
enum app_release_result {
    APP_RELEASE_OPEN,     /* it is a candidate without a final verdict; never stored or sent */
    APP_RELEASE_DROPPED,  /* a newer one arrived while it was at a gate */
    APP_RELEASE_UNKNOWN,  /* it was over before the node came to it */
    APP_RELEASE_REPLACED, /* a newer one began to run before its verdict */
    APP_RELEASE_FAILED,
    APP_RELEASE_READY,
};

/* Why a release has failed, or what it waits for. */
enum app_release_cause {
    CAUSE_UNKNOWN,
    CAUSE_NO_FIT,
    CAUSE_BUILD,
    CAUSE_RELEASE_STEP,
    CAUSE_START,
    CAUSE_EXITED,
    CAUSE_NOT_READY,
    CAUSE_DEPENDENCY,
    CAUSE_PREPARING,
    CAUSE_LOOPBACK,
    CAUSE_REFUSED,
    CAUSE_REQUESTS,
    CAUSE_PROXY,
    CAUSE_K3S,
    CAUSE_GATE,
    CAUSE_CANARY,
    CAUSE_CANARY_AWAY,
    CAUSE_NODE,
    CAUSE_NODE_AWAY,
    CAUSE_COUNT
};

struct release_cause {
    uint8_t code;                     /* enum app_release_cause, or a code of a later version */
    char workload[NODE_NAME_MAX + 1]; /* "": no single workload is its subject */
    struct value_failure detail;      /* without .number and .commit */
};

struct value_app_release {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT];   /* that has asked for it */
    char revision[COMMIT_TEXT]; /* that has changed the app */
    uint32_t place;             /* of .commit */
    uint8_t result;             /* enum app_release_result */
    bool was_applied;           /* it has passed the gates on a node */
    bool is_agreed;             /* the peers have nothing to add */

    /* Of a failure. */
    struct release_cause cause;
    char folders[APP_RELEASE_FOLDERS_MAX]; /* that it has run on, each followed by a space */
    bool has_more_folders;                 /* than fit there */
};

static const struct field value_app_release_fields[] = {
    {FIELD(value_app_release, app), .form = TEXT_EXACT, .min = 1, .extensible = true},
    {FIELD(value_app_release, commit), .form = TEXT_COMMIT, .min = 1},
    {FIELD(value_app_release, revision), .form = TEXT_COMMIT},
    {FIELD(value_app_release, place)},
    {FIELD(value_app_release, result), .min = APP_RELEASE_DROPPED, .max = APP_RELEASE_READY},
    {FIELD(value_app_release, was_applied)},
    {FIELD(value_app_release, is_agreed)},
    {FIELD(value_app_release, cause.code)},
    {FIELD(value_app_release, cause.workload)},
    {FIELD(value_app_release, cause.detail.since)},
    {FIELD(value_app_release, cause.detail.until)},
    {FIELD(value_app_release, cause.detail.waited)},
    {FIELD(value_app_release, cause.detail.node)},
    {FIELD(value_app_release, cause.detail.log)},
    {FIELD(value_app_release, cause.detail.cause)},
    {FIELD(value_app_release, folders)},
    {FIELD(value_app_release, has_more_folders)},
};
static const struct value_codec value_app_release_codec = CODEC_OF(value_app_release, NULL);

struct value_release_question {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT];
    uint8_t count;
    node_id asked[APP_RELEASE_ASKED_MAX];
};

static const struct field value_release_question_fields[] = {
    {FIELD(value_release_question, app), .form = TEXT_EXACT, .min = 1, .extensible = true},
    {FIELD(value_release_question, commit), .form = TEXT_COMMIT, .min = 1},
    {FIELD_ARRAY(value_release_question, asked, count), .kind = FIELD_LIST},
    {FIELD(value_release_question, asked[0].v)},
};
static const struct value_codec value_release_question_codec =
    CODEC_OF(value_release_question, NULL);

#endif
