/* The records "revisions" and "revision/APP": what their author knows of each app's revisions. A
 * place is the number of commits in the history of a commit. */
#ifndef COVEY_RECORD_VALUE_REVISION_H
#define COVEY_RECORD_VALUE_REVISION_H

#include "proto/record/value.h"

#define VALUE_REVISION_KEY "revision/"

#define VALUE_CANDIDATES_MAX 4 /* of one app: at a gate, failed, on trial and untried */
#define VALUE_UNSETTLED_MAX 64 /* apps with candidates whose records a node publishes at once */

enum candidate_state {                    /* in the order in which a candidate passes them */
                       CANDIDATE_NONE,    /* never sent */
                       CANDIDATE_WAITING, /* until it is known to be valid and to fit the nodes */
                       CANDIDATE_BUILDING,
                       CANDIDATE_BUILT, /* the peers need not wait for this node's builds */
                       CANDIDATE_AWAITING_CANARY,
                       CANDIDATE_STORING,
                       CANDIDATE_TRYING,
                       CANDIDATE_READY,     /* on this node */
                       CANDIDATE_UNHEALTHY, /* it has failed its trial, but cannot go back */
                       CANDIDATE_UNTRIED, /* it has passed, except for workloads that no process has
                                             tried */
                       CANDIDATE_FAILED,
};

struct candidate {
    char revision[COMMIT_TEXT]; /* the commit that changed the app */
    char commit[COMMIT_TEXT];   /* the last one that asked for it; "": release 0.4 held it back */
    uint32_t revision_place, place;
    uint64_t group;   /* candidates with the same number pass or fail together */
    uint64_t untried; /* workloads, as bits (revisions_workload_bit) */
    uint8_t state;    /* enum candidate_state */
    bool proven;      /* it is good on another node */
    bool is_retry;    /* .commit asks to try it again */
};

struct value_revision {
    char good[COMMIT_TEXT]; /* the newest revision that has passed; "": none has */
    uint32_t good_place;
    uint8_t count;
    struct candidate candidates[VALUE_CANDIDATES_MAX]; /* newest first; all are newer than .good */

    /* Of the latest failure. */
    uint64_t culprit; /* hash of the name of the app at fault; 0: no single app was */
    uint64_t inputs;  /* hash of that app's workloads and of the settings that it depends on */
    char cause[VALUE_REASON_MAX];
};

static const struct field value_revision_fields[] = {
    {FIELD(value_revision, good), .form = TEXT_COMMIT},
    {FIELD(value_revision, good_place)},
    {FIELD_ARRAY(value_revision, candidates, count), .kind = FIELD_LIST},
    {FIELD(value_revision, candidates[0].revision), .form = TEXT_COMMIT, .min = 1},
    {FIELD(value_revision, candidates[0].commit), .form = TEXT_COMMIT},
    {FIELD(value_revision, candidates[0].revision_place)},
    {FIELD(value_revision, candidates[0].place)},
    {FIELD(value_revision, candidates[0].group)},
    {FIELD(value_revision, candidates[0].untried)},
    {FIELD(value_revision, candidates[0].state), .min = CANDIDATE_WAITING, .max = CANDIDATE_FAILED},
    {FIELD(value_revision, candidates[0].proven)},
    {FIELD(value_revision, candidates[0].is_retry)},
    {FIELD(value_revision, culprit)},
    {FIELD(value_revision, inputs)},
    {FIELD(value_revision, cause)},
};
static const struct value_codec value_revision_codec = CODEC_OF(value_revision, NULL);

/* Only apps with candidates have a record. This one says that all others are good as of .head. */
struct value_revisions {
    char head[COMMIT_TEXT];   /* of the author's branch; "": it has none */
    char passed[COMMIT_TEXT]; /* the newest commit that has passed; "": none has */
    uint32_t head_place, passed_place;
    uint64_t digest; /* of the records "revision/APP", which may arrive before or after this one */
    bool is_partial; /* more than VALUE_UNSETTLED_MAX apps have candidates */
};

static const struct field value_revisions_fields[] = {
    {FIELD(value_revisions, head), .form = TEXT_COMMIT},
    {FIELD(value_revisions, passed), .form = TEXT_COMMIT},
    {FIELD(value_revisions, head_place)},
    {FIELD(value_revisions, passed_place)},
    {FIELD(value_revisions, digest)},
    {FIELD(value_revisions, is_partial)},
};
static const struct value_codec value_revisions_codec = CODEC_OF(value_revisions, NULL);

#endif
