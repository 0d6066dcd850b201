#include "agent/core/commit/older.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/commit/failure.h"
#include "agent/desired/versions.h"

#define BUILT_KEY                                                                                  \
    "built" /* the last commit that need not wait for the author; a msgpack string                 \
             */
#define BUILT_SIZE (2 + COMMIT_TEXT - 1)

/* Two nodes follow the rules of the older one. */
static bool is_before(const struct commits *commits, const struct peer *peer, unsigned schema)
{
    const char *own = commits->core->config.head.version;
    bool both_are_current =
        strcmp(peer->head.version, COVEY_VERSION) == 0 && strcmp(own, COVEY_VERSION) == 0;

    if (both_are_current || !peer_applies_commits(peer))
        return false;
    return flock_schema(commits->flock, peer) < schema || versions_schema(own) < schema;
}

static bool has_member_before(const struct commits *commits, unsigned schema)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++)
        if (is_before(commits, &commits->flock->peers[i], schema))
            return true;
    return false;
}

bool older_is_peer(const struct commits *commits, const struct peer *peer)
{
    return is_before(commits, peer, SCHEMA_0_5);
}

bool older_lacks_releases(const struct commits *commits, const struct peer *peer)
{
    return is_before(commits, peer, SCHEMA_0_6);
}

bool older_is_member(const struct commits *commits)
{
    return has_member_before(commits, SCHEMA_0_5);
}

/* A witness counts too, because its status shows the commits of the others. */
bool older_lacks_progress(const struct commits *commits)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const char *version = commits->flock->peers[i].head.version;
        /* A member that was just admitted names its version with its first record. */
        bool is_other = version[0] != '\0' && strcmp(version, COVEY_VERSION) != 0;

        if (is_other && versions_schema(version) < SCHEMA_0_6)
            return true;
    }
    return false;
}

bool older_has_proven(const struct peer *peer)
{
    const struct value_commit *c = &peer->commit;

    return c->health == VALUE_HEALTH_GOOD ||
           (c->health == VALUE_HEALTH_BACK && strcmp(c->commit, c->bad) != 0);
}

/* ---- progress ---- */

static void encode_built(const char *commit, uint8_t value[BUILT_SIZE])
{
    memset(value, 0, BUILT_SIZE);
    value[0] = 0xd9; /* str 8 */
    value[1] = COMMIT_TEXT - 1;
    memcpy(value + 2, commit, strnlen(commit, COMMIT_TEXT - 1));
}

void older_publish_built(struct commits *commits, const char *commit)
{
    uint8_t built[BUILT_SIZE];

    encode_built(commit, built);
    flock_publish(commits->flock, BUILT_KEY, built, sizeof built);
}

static bool has_built(const struct commits *commits, const struct peer *peer, const char *commit)
{
    uint8_t built[BUILT_SIZE];
    struct record_view record;

    encode_built(commit, built);
    return records_get(commits->flock->records, peer->id, BUILT_KEY, &record) == ERR_NONE &&
           record.value_len == sizeof built && memcmp(record.value, built, sizeof built) == 0;
}

static uint8_t find_state(const struct commits *commits, const struct peer *peer,
                          const char *commit)
{
    const struct value_commit *c = &peer->commit;

    if (strcmp(c->commit, commit) == 0) {
        if (c->health == VALUE_HEALTH_READY || older_has_proven(peer))
            return CANDIDATE_READY;
        return c->health == VALUE_HEALTH_TRYING ? CANDIDATE_TRYING : CANDIDATE_UNHEALTHY;
    }
    if (strcmp(c->next, commit) != 0)
        return CANDIDATE_NONE;
    if (c->health == VALUE_HEALTH_HELD)
        return CANDIDATE_AWAITING_CANARY;
    return has_built(commits, peer, commit) ? CANDIDATE_BUILT : CANDIDATE_BUILDING;
}

struct peer_progress older_progress(const struct commits *commits, const struct peer *peer,
                                    const struct group *group)
{
    /* A resumed app has a candidate of a commit that both nodes are past. */
    const char *commit = group->place < commits->place ? commits->own.commit : group->commit;

    return (struct peer_progress){find_state(commits, peer, commit),
                                  peer->commit.health == VALUE_HEALTH_TRYING};
}

/* ---- verdicts ---- */

static bool has_candidates(const struct commits *commits, const char *commit)
{
    const struct app *other = revisions_find(&commits->revisions, PART_OTHER);

    return other != NULL && app_find(other, commit) != NULL;
}

/* While the head is bad, all nodes end on the newest commit that any of them stays on. */
bool older_needs_place(const struct commits *commits, const struct peer *peer, const char *commit)
{
    const struct value_revisions *summary = &commits->revisions.summary;
    bool is_proven = older_has_proven(peer) && strcmp(commit, peer->commit.commit) == 0;
    bool is_known = strcmp(commit, summary->passed) == 0 || has_candidates(commits, commit) ||
                    commits_is_bad(commits, commit);

    return commits_is_bad(commits, summary->head) && !is_known &&
           (is_proven || flock_present(peer));
}

/* A suspended or held back app is not part of the commit that the peer runs. */
static bool follows_commits(const struct app *app)
{
    return app->value.count > 0 && !app->is_suspended && app_newest(app)->commit[0] != '\0';
}

static void take_missed(struct commits *commits, const struct peer *peer, const char *commit)
{
    struct revisions *all = &commits->revisions;
    uint32_t place = fetch_find_place(commits, commit);
    struct candidate missed = {.revision_place = place,
                               .place = place,
                               .group = hash64_string(commit),
                               .state = CANDIDATE_WAITING};

    if (place <= all->summary.passed_place || !older_needs_place(commits, peer, commit))
        return;
    memcpy(missed.commit, commit, COMMIT_TEXT);
    memcpy(missed.revision, commit, COMMIT_TEXT);
    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (follows_commits(app))
            app_insert(all, app, missed);
}

static void take_proven(struct commits *commits, const struct peer *peer)
{
    struct revisions *all = &commits->revisions;
    const char *commit = peer->commit.commit;

    /* Such a peer tries a resumed app after it has called the commit good. */
    if (!has_candidates(commits, commit))
        return;
    if (commits_is_bad(commits, commit) && has_member_before(commits, SCHEMA_0_4))
        return;
    failure_withdraw(commits, commit, peer);
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = follows_commits(app) ? app_find(app, commit) : NULL;

        if (c == NULL || c->proven)
            continue;
        c->proven = true;
        if (c->state == CANDIDATE_FAILED)
            c->state = CANDIDATE_WAITING;
        app_tidy(all, app);
    }
}

/* Before 0.4 a bad mark wins even over a good one. The marks then say all that there is to know. */
static void undo_passed(struct commits *commits, const struct peer *peer)
{
    struct rollout_marks *marks = &commits->marks;

    memcpy(marks->good[0], marks->good[1], COMMIT_TEXT);
    marks->good[1][0] = '\0';
    commits_begin_again(commits);
    failure_adopt_commit(commits, peer, peer->commit.bad);
}

static void forget_proofs(struct revisions *all, const char *commit)
{
    for (struct app *app = all->apps; app < all->apps + all->count; app++)
        if (app_find(app, commit) != NULL)
            app_find(app, commit)->proven = false;
}

static void take_failure(struct commits *commits, const struct peer *peer)
{
    const struct value_commit *c = &peer->commit;
    const char *passed = commits->revisions.summary.passed;
    bool bad_wins = c->bad[0] != '\0' && has_member_before(commits, SCHEMA_0_4);
    /* A node that has just joined has no good commit, so it cannot mark another one as bad. */
    bool cannot_go_back = flock_present(peer) && c->health == VALUE_HEALTH_UNHEALTHY &&
                          strcmp(c->commit, commits->marks.failure.commit) == 0;

    if (bad_wins)
        forget_proofs(&commits->revisions, c->bad);
    if (bad_wins && strcmp(c->bad, passed) == 0)
        undo_passed(commits, peer);
    else if (c->bad[0] != '\0')
        failure_adopt_commit(commits, peer, c->bad);
    if (cannot_go_back && passed[0] != '\0' && commits->head->desired->sync.rollback)
        failure_adopt_commit(commits, peer, c->commit);
}

void older_merge(struct commits *commits)
{
    for (size_t i = 0; commits->head != NULL && i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!older_is_peer(commits, peer))
            continue;
        take_failure(commits, peer);
        take_missed(commits, peer, peer->commit.commit);
        take_missed(commits, peer, peer->commit.next);
        if (older_has_proven(peer))
            take_proven(commits, peer);
    }
}

const char *older_find_missed(const struct commits *commits)
{
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        const struct value_commit *c = &peer->commit;

        if (!older_is_peer(commits, peer) || !flock_present(peer) || strcmp(c->commit, c->bad) == 0)
            continue;
        if (commits_is_bad(commits, c->commit))
            return c->commit;
        if (commits_is_bad(commits, c->next))
            return c->next;
    }
    return NULL;
}
