/* The record of a release together with what only the running node knows: how far an open one is,
 * and what it waits for. Pure. A view is valid until the node's next step. */
#ifndef COVEY_CORE_COMMIT_RELEASE_VIEW_H
#define COVEY_CORE_COMMIT_RELEASE_VIEW_H

#include "agent/core/revision/release_log.h"

struct commits;

/* A commit has the highest state of its releases. */
enum release_state {
    RELEASE_STATE_UNKNOWN,
    RELEASE_STATE_READY,
    RELEASE_STATE_UNTRIED,
    RELEASE_STATE_SUSPENDED,
    RELEASE_STATE_DROPPED,
    RELEASE_STATE_REPLACED,
    RELEASE_STATE_CHECKING,
    RELEASE_STATE_WAITING,
    RELEASE_STATE_BUILDING,
    RELEASE_STATE_BLOCKED,  /* only of a commit: a node cannot apply it for now */
    RELEASE_STATE_DIVERGED, /* only of a commit: a node has another history */
    RELEASE_STATE_UNHEALTHY,
    RELEASE_STATE_FAILED,
};

struct release_view {
    const struct app_release *record; /* NULL: the commit has none */
    size_t at;                        /* its index in the log */
    enum release_state state;
    const char *runs;           /* the revision that the app is to run now; "": none */
    struct release_cause cause; /* of a state from RELEASE_STATE_BLOCKED on */
    /* Without a code, it waits for nothing. After a verdict, it waits for the nodes to follow. */
    struct release_cause wait;
};

const struct release_log *release_view_log(const struct commits *commits);
struct release_view release_view_make(const struct commits *commits, size_t at);
struct release_view release_view_candidate(const struct commits *commits, const struct app *app,
                                           const struct candidate *c);
/* The release that decides the state of the commit whose id begins with @prefix. */
struct release_view release_view_commit(const struct commits *commits, const char *prefix);

const char *release_state_name(enum release_state state);
const char *release_cause_name(uint8_t code);

#endif
