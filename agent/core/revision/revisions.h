/* Which revision of each app runs. Pure. docs/design/commits.md explains these rules.
 *
 * Commits (follow.c)
 *  1. A commit that changes an app's folder or sources is a new revision of that app, and its
 *     newest candidate. The candidates of one commit are a group.
 *  2. A commit that changes an app of a group without a verdict takes the rest of that group along.
 *  3. A failed group is tried again only by a commit that changes the app at fault or the settings
 *     that it depends on, or by an empty commit. A merge that takes its files is neither.
 *  4. Until a first commit has passed, each commit takes all candidates along.
 *
 * Choice and verdicts (revisions.c)
 *  5. An app runs its newest candidate that has passed the gates and has not failed; else its good
 *     revision; else nothing.
 *  6. A candidate at a gate gives way to any newer one that has not failed, and a candidate on
 *     trial to a newer one that runs.
 *  7. A candidate that passes becomes the good revision, unless one of its workloads is untried.
 *
 * Peers (merge.c). No node edits another's facts.
 *  8. A candidate that has failed on one node has failed on all, unless rule 9 applies.
 *  9. A revision that is good on one node is proven, and cannot fail on another.
 * 10. Nodes with the same head agree on the groups, and on what runs in place of a failed one.
 *
 * Links (follow.c, and commit/gates/dependencies.c)
 * 11. An app that the trailer "Deploy-Later" names is a group of its own. If it needs the rest of
 *     the commit, it waits for that verdict, and fails and is tried again with the rest. */
#ifndef COVEY_CORE_REVISION_REVISIONS_H
#define COVEY_CORE_REVISION_REVISIONS_H

#include "agent/core/revision/changes.h"
#include "proto/record/value_revision.h"

struct app {
    char name[NODE_NAME_MAX + 1];
    struct value_revision value;

    /* These are neither stored nor published. */
    bool is_suspended;
    bool is_reported;              /* as held back */
    char passed_with[COMMIT_TEXT]; /* the commit that asked for .value.good; "": not known */
};

struct revisions { /* {0} is empty */
    struct value_revisions summary;
    struct app *apps; /* sorted by name; malloc */
    size_t count;
    uint64_t number; /* grows with each change */
    bool no_memory;
};

static inline bool candidate_is_at_gate(uint8_t state)
{
    return state >= CANDIDATE_WAITING && state <= CANDIDATE_STORING;
}

static inline bool candidate_is_on_trial(uint8_t state)
{
    return state >= CANDIDATE_TRYING && state <= CANDIDATE_UNHEALTHY;
}

static inline bool candidate_is_open(uint8_t state) /* it has no verdict */
{
    return candidate_is_at_gate(state) || candidate_is_on_trial(state);
}

static inline bool candidate_runs(uint8_t state)
{
    return candidate_is_on_trial(state) || state == CANDIDATE_UNTRIED;
}

/* Two workloads of an app may share a bit, so that one of them is checked once more. */
static inline uint64_t revisions_workload_bit(const char *workload)
{
    return UINT64_C(1) << hash64_string(workload) % 64;
}

/* ---- revisions.c. Whatever is not found is NULL. ---- */

struct app *revisions_find(const struct revisions *all, const char *name);
/* Finds or adds an app, which moves the others. NULL: @name is invalid, or there is no memory. */
struct app *revisions_add(struct revisions *all, const char *name);
void revisions_free(struct revisions *all);

struct candidate *app_newest(const struct app *app);
struct candidate *app_at_gate(const struct app *app);
struct candidate *app_running(const struct app *app);
struct candidate *app_untried(const struct app *app);
struct candidate *app_failed(const struct app *app); /* the newest, if no newer one runs */
struct candidate *app_find(const struct app *app, const char *commit);
struct candidate *app_find_revision(const struct app *app, const char *revision);

/* Revisions; "": there is none. */
const char *app_choose(const struct app *app);   /* rule 5 */
const char *app_fallback(const struct app *app); /* what runs if all open candidates fail */
const char *app_in_head(const struct app *app);

/* The next five apply rule 6, so they end the life of all pointers to candidates of @app. */
void app_push(struct revisions *all, struct app *app, struct candidate newest);
void app_insert(struct revisions *all, struct app *app, struct candidate earlier);
void app_set_state(struct revisions *all, struct app *app, struct candidate *c, uint8_t state);
void app_pass(struct revisions *all, struct app *app, struct candidate *c, uint64_t untried);
void app_tidy(struct revisions *all, struct app *app);

struct fault {
    uint64_t culprit, inputs; /* as in struct value_revision */
    const char *cause;
};

/* Likewise. False: @c is proven, or has failed before. */
bool app_fail(struct revisions *all, struct app *app, struct candidate *c, struct fault fault);

/* Whether the commit @a comes after @b. Of two sides of a merge, all nodes take the same. */
bool revisions_is_later(const char *a, uint32_t a_place, const char *b, uint32_t b_place);
void revisions_raise_passed(struct revisions *all, const char *commit, uint32_t place);
/* A head of which no candidate is left has passed: an earlier commit has brought them through. */
void revisions_settle_head(struct revisions *all);

/* ---- follow.c ---- */

/* Takes in one commit on the way to @head. @as_whole: as releases before 0.5 did. */
void revisions_follow(struct revisions *all, const struct change *change,
                      const struct desired *head, bool as_whole);
/* If @c of @app is deployed later, another app whose newest candidate is in the rest of its commit,
 * and is open or has failed; else NULL. */
const struct app *revisions_find_awaited(const struct revisions *all, const struct app *app,
                                         const struct candidate *c);
/* Likewise, one that has passed with an untried workload. */
const struct app *revisions_find_untried_rest(const struct revisions *all, const struct app *app,
                                              const struct candidate *c);
/* The .inputs of a failure of the app @culprit, as it is in @head. */
uint64_t revisions_hash_inputs(const struct desired *head, uint64_t culprit);
uint64_t revisions_hash_settings(const struct desired *head); /* a part of that */
/* Forgets the apps whose removal has passed, and that @head does not bring back. */
void revisions_forget_removed(struct revisions *all, const struct desired *head);

/* ---- merge.c ---- */

/* Takes in what a peer with the summary @peer says of @app. @theirs has no candidates if the app is
 * good there. Returns the peer's candidate that has thereby failed here, or NULL. */
const struct candidate *revisions_merge(struct revisions *all, struct app *app,
                                        const struct value_revisions *peer,
                                        const struct value_revision *theirs);
void revisions_merge_summary(struct revisions *all, const struct value_revisions *peer); /* last */

#endif
