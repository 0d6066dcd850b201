/* The answer of GET /v1/releases as structs, in the manner of tools/agentctl/data/answers.h. Pure.
 */
#ifndef COVEY_AGENTCTL_POINTS_RELEASES_H
#define COVEY_AGENTCTL_POINTS_RELEASES_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum answer_outcome {
    ANSWER_RELEASE_OTHER, /* such as one that is being checked */
    ANSWER_RELEASE_READY,
    ANSWER_RELEASE_REPLACED,
    ANSWER_RELEASE_FAILED,
    ANSWER_RELEASE_BUILDING,
    ANSWER_RELEASE_WAITING,
    ANSWER_RELEASE_UNKNOWN,
};

struct answer_release {
    const json_t *json;
    const char *commit, *reason;
    const char *code;    /* equal for releases with the same code; "": the app is removed */
    const char *subject; /* of the push that has brought that code, or else its own */
    const char *source;  /* that push's commit in the app's repository; "": it was none */
    enum answer_outcome outcome;
    int64_t time;    /* Unix seconds: when it was applied, or if that is not known, committed */
    int64_t ready_s; /* from then until it was ready */
    bool is_running, is_in_branch;
};

struct answer_releases { /* begins as {0} */
    json_t *json;
    struct answer_release *items; /* newest first */
    size_t count;
    int64_t first_committed; /* of the oldest */
};

/* Takes @json over. @history, which may be NULL, is of GET /v1/history. False: no memory. */
bool answer_read_releases(json_t *json, const json_t *history, struct answer_releases *releases);
void answer_free_releases(struct answer_releases *releases);

/* Each of these returns NULL if there is none. */
const struct answer_release *answer_find_release(const struct answer_releases *releases,
                                                 const char *commit);
const struct answer_release *answer_find_running(const struct answer_releases *releases);
const struct answer_release *answer_find_head(const struct answer_releases *releases);

bool answer_has_open_push(const struct answer_releases *releases); /* the newest has no result */

/* Adds the members of @release that the status page shows to the object @to. */
void answer_copy_summary(const struct answer_release *release, json_t *to);

#endif
