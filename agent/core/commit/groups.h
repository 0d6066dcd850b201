/* The groups of candidates that are at a gate, on trial or untried on this node. The revisions say
 * which groups exist and who is in them; a group adds the timers, and is not stored. */
#ifndef COVEY_CORE_COMMIT_GROUPS_H
#define COVEY_CORE_COMMIT_GROUPS_H

#include "agent/core/commit/states.h"
#include "agent/core/machine/rollout.h"
#include "proto/record/value_trial.h"

struct commits;

struct blame { /* a failure, as the records "failure" and "culprit" say it */
    struct value_failure failure;
    struct value_culprit culprit;
    uint8_t code;      /* enum app_release_cause */
    uint8_t detail_at; /* as in struct evidence */
};

enum group_phase { GROUP_AT_GATE, GROUP_ON_TRIAL, GROUP_UNTRIED };

struct gate {
    struct state *wanted; /* the fallback with this group's candidates */
    /* The last such state that was loaded, and the fallback that it was made from; or NULL. */
    struct state *plan, *before;
    struct value_holdup holdup;
    char canary[NODE_NAME_MAX + 1]; /* the first that has not reported it ready, or "" */
    mono_t missed_at;               /* when its absence is reported; MONO_NEVER: it is present */
    bool is_misfit;                 /* the plan does not fit the nodes */
    bool has_builds;                /* all builds and downloads are on this node */
    uint64_t failing;               /* the key of a result that cannot be made; 0: none */
    mono_t failing_since;
};

struct group {
    struct group *next;
    uint64_t id; /* .group of its candidates */
    enum group_phase phase;
    uint64_t number; /* changes whenever the group begins anew */
    mono_t since;    /* when it did */

    /* From its candidates. */
    size_t size;
    char commit[COMMIT_TEXT]; /* the newest */
    uint32_t place;
    uint8_t state; /* the lowest enum candidate_state */
    bool proven;   /* all of them are */

    struct gate gate;

    struct rollout rollout; /* ROLLOUT_NONE until its candidates run, or can be tried */
    struct blame unready;   /* what the trial found last; without a commit, all was ready */
    bool proxy_refused;     /* HAProxy has refused its configuration */
};

void groups_update(struct commits *commits); /* may free any group */
void groups_free(struct commits *commits);

/* The group of @c; NULL if @c is NULL, has failed or is suspended. */
struct group *groups_find(const struct commits *commits, const struct candidate *c);
/* The candidate of @app in @group, or NULL. @app may be NULL. */
struct candidate *group_candidate(const struct group *group, const struct app *app);
bool group_has(const struct commits *commits, const struct group *group, const char *app);
/* The first by name, or NULL. */
const struct app *group_first_app(const struct commits *commits, const struct group *group);
void group_set_state(struct commits *commits, struct group *group, uint8_t state);
bool group_is_later(const struct group *a, const struct group *b); /* any is later than NULL */

static inline bool group_is_checked(const struct group *group) /* its health check runs */
{
    return group->rollout.state == ROLLOUT_WAITING || group->rollout.state == ROLLOUT_UNHEALTHY;
}

#endif
