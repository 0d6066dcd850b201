/* What a peer's facts mean for this node's: rules 8 to 10. */
#include <string.h>

#include "agent/core/revision/revisions.h"

#define GROUP_PROVEN 0 /* all that a node has missed passes the gates as one group */

static bool has_same_head(const struct revisions *all, const struct value_revisions *peer)
{
    return strcmp(all->summary.head, peer->head) == 0;
}

static bool is_new_node(const struct revisions *all)
{
    return all->summary.passed[0] == '\0';
}

/* ---- rule 9 ---- */

static struct candidate make_proven(const char *revision, uint32_t place)
{
    struct candidate c = {.revision_place = place,
                          .place = place,
                          .group = GROUP_PROVEN,
                          .state = CANDIDATE_WAITING,
                          .proven = true};

    memcpy(c.revision, revision, COMMIT_TEXT);
    memcpy(c.commit, revision, COMMIT_TEXT);
    return c;
}

/* A proven revision still passes the gates, so that the old one runs until it is built here. A new
 * node has no old one. */
static void prove(struct revisions *all, struct app *app, const char *revision, uint32_t place)
{
    struct candidate proven = make_proven(revision, place);
    struct candidate *c = app_find_revision(app, revision);

    if (c == NULL && !revisions_is_later(revision, place, app->value.good, app->value.good_place))
        return;
    if (is_new_node(all)) {
        memcpy(app->value.good, proven.revision, COMMIT_TEXT);
        app->value.good_place = place;
        app_tidy(all, app);
    } else if (c == NULL) {
        app_insert(all, app, proven);
    } else if (!c->proven) {
        if (c->state == CANDIDATE_WAITING || c->state == CANDIDATE_FAILED)
            *c = proven;
        c->proven = true;
        app_tidy(all, app);
    }
}

/* ---- rule 10 ---- */

/* A node that has missed a verdict takes too much along by rule 2, and retries too little by rule
 * 3. So a retry is right, or else the earlier commit. */
static bool is_better_informed(const struct candidate *a, const struct candidate *b)
{
    bool is_later = revisions_is_later(a->commit, a->place, b->commit, b->place);

    if (a->is_retry != b->is_retry)
        return a->is_retry;
    return a->is_retry ? is_later : !is_later;
}

static void agree_on_newest(struct revisions *all, struct app *app, const struct candidate *theirs)
{
    struct value_revision *value = &app->value;
    struct candidate *own = app_newest(app), taken = *theirs;

    if (own == NULL || own->proven || theirs->proven)
        return;
    if (strcmp(own->commit, theirs->commit) == 0) {
        all->number += theirs->group < own->group;
        own->group = theirs->group < own->group ? theirs->group : own->group;
        return;
    }
    if (!is_new_node(all) && !is_better_informed(theirs, own))
        return;
    taken.state = candidate_runs(own->state) ? own->state : CANDIDATE_WAITING;
    taken.untried = own->untried;
    if (app_find(app, theirs->commit) == NULL)
        *own = taken;
    else
        memmove(own, own + 1, --value->count * sizeof *own);
    app_tidy(all, app);
}

/* The peer runs a candidate that a newer one had replaced here before it could run. */
static void take_missed(struct revisions *all, struct app *app, struct candidate missed)
{
    if (missed.state == CANDIDATE_FAILED || app_find_revision(app, missed.revision) != NULL)
        return;
    if (missed.state != CANDIDATE_UNTRIED) {
        missed.state = CANDIDATE_WAITING;
        missed.untried = 0;
    }
    app_insert(all, app, missed);
}

/* ---- all rules ---- */

/* A workload that one node has tried is tried. */
static void merge_untried(struct revisions *all, struct app *app, struct candidate *own,
                          const struct candidate *theirs)
{
    bool are_untried = own->state == CANDIDATE_UNTRIED && theirs->state == CANDIDATE_UNTRIED;

    if (are_untried && (own->untried & ~theirs->untried) != 0)
        app_pass(all, app, own, own->untried & theirs->untried);
}

const struct candidate *revisions_merge(struct revisions *all, struct app *app,
                                        const struct value_revisions *peer,
                                        const struct value_revision *theirs)
{
    const struct fault fault = {theirs->culprit, theirs->inputs, theirs->cause};
    const struct candidate *newest = app_newest(app), *failed = NULL;
    /* Otherwise the peer may speak of commits that this node lacks, or lack this node's. */
    bool is_comparable = has_same_head(all, peer) && peer->passed[0] != '\0';

    if (newest == NULL || (is_new_node(all) && !is_comparable))
        return NULL;
    if (theirs->count == 0) {
        if (is_comparable)
            prove(all, app, newest->revision, newest->revision_place);
        return NULL;
    }
    if (is_comparable)
        agree_on_newest(all, app, &theirs->candidates[0]);
    if (is_comparable || app_find_revision(app, theirs->good) != NULL)
        prove(all, app, theirs->good, theirs->good_place);
    for (const struct candidate *c = theirs->candidates; c < theirs->candidates + theirs->count;
         c++) {
        struct candidate *own = app_find(app, c->commit);

        if (c->proven && is_comparable)
            prove(all, app, c->revision, c->revision_place);
        else if (own == NULL && is_comparable)
            take_missed(all, app, *c);
        else if (own != NULL && c->state != CANDIDATE_FAILED)
            merge_untried(all, app, own, c);
        else if (own != NULL && app_fail(all, app, own, fault) && failed == NULL) /* rule 8 */
            failed = c;
    }
    return failed;
}

/* A node does not claim a commit while it still catches up with it. */
static bool is_catching_up(const struct revisions *all, const char *commit)
{
    for (const struct app *app = all->apps; app < all->apps + all->count; app++)
        for (size_t i = 0; i < app->value.count; i++) {
            const struct candidate *c = &app->value.candidates[i];
            bool is_due = strcmp(c->commit, commit) == 0 && !app->is_suspended;

            if (candidate_is_open(c->state) && (c->proven || is_due))
                return true;
        }
    return false;
}

void revisions_merge_summary(struct revisions *all, const struct value_revisions *peer)
{
    bool has_caught_up = is_new_node(all) || !is_catching_up(all, peer->passed);

    if (has_same_head(all, peer) && has_caught_up)
        revisions_raise_passed(all, peer->passed, peer->passed_place);
}
