/* The git worker's part of taking a commit on: what the branch, a remote or a peer's bundle brings.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/protection.h"
#include "agent/git/uv_sync_inside.h"

static bool is_bad(const struct uv_sync *sync, const char *commit)
{
    for (size_t i = 0; i < ROLLOUT_BAD_MAX; i++)
        if (strcmp(sync->marks.bad[i], commit) == 0)
            return true;
    return false;
}

static enum outcome parse_commit(const struct uv_sync *sync, const char *commit,
                                 const struct git_frozen *frozen, size_t frozen_count,
                                 struct desired **desired, struct err *err)
{
    const struct desired_file *files;
    struct git_mixed *tree;
    size_t count;
    int rc = git_mixed_read(sync->config.repo, commit, frozen, frozen_count, &tree, err);

    if (rc != ERR_NONE)
        return rc == ERR_INVALID || rc == ERR_LIMIT ? OUTCOME_FAILED : OUTCOME_BLOCKED;
    files = git_mixed_files(tree, &count);
    rc = desired_parse(commit, files, count, desired, NULL, err);
    git_mixed_free(tree);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    return rc == ERR_NOMEM ? OUTCOME_BLOCKED : OUTCOME_FAILED;
}

/* Takes the apps whose version in sync->desired is known to fail from an earlier commit. Returns
 * the state as it was pushed, or NULL if nothing is held back or the mixture is invalid. */
static struct desired *hold_back(struct uv_sync *sync)
{
    struct git_frozen frozen[SUSPEND_MAX + HOLDS_MAX];
    struct desired *pushed = sync->desired, *mixed = NULL;
    bool is_empty =
        sync->holds.count > 0 && git_is_empty(sync->config.repo, sync->commit, sync->info.parent);
    size_t count = sync->frozen_count; /* a suspension comes first, and so it counts */
    struct err err;

    sync->held = (struct held_apps){.number = sync->holds.number};
    memcpy(frozen, sync->frozen, count * sizeof frozen[0]);
    for (const struct standing *item = sync->holds.items;
         item < sync->holds.items + sync->holds.count; item++) {
        if (!standing_holds(item, pushed, is_empty))
            continue;
        memcpy(frozen[count].app, item->app, sizeof frozen[count].app);
        memcpy(frozen[count++].commit, item->value.held_at, COMMIT_TEXT);
    }
    if (count == sync->frozen_count ||
        parse_commit(sync, sync->commit, frozen, count, &mixed, &err) != OUTCOME_LOADED)
        return NULL;
    if (!holds_compare(&sync->holds, pushed, mixed, &sync->held)) {
        desired_free(mixed);
        return NULL;
    }
    sync->desired = mixed;
    return pushed;
}

/* The state of the head of the branch, if that was rolled back to sync->commit; else NULL. */
static struct desired *parse_failed_head(const struct uv_sync *sync)
{
    struct desired *failed = NULL;
    char head[COMMIT_TEXT];
    struct err err;

    if ((sync->phase == PHASE_APPLY || sync->phase == PHASE_BRANCH) &&
        sync->marks.bad[0][0] != '\0' && git_head(sync->config.repo, head, &err) == ERR_NONE &&
        is_bad(sync, head) && strcmp(head, sync->commit) != 0)
        (void)parse_commit(sync, head, sync->frozen, sync->frozen_count, &failed, &err);
    return failed;
}

/* Neither a hold nor a rollback takes off the passwords that the newest commit asks for. */
static void take_failures_out(struct uv_sync *sync)
{
    struct desired *newest = hold_back(sync);
    struct desired *failed = parse_failed_head(sync);

    if (failed != NULL) {
        desired_free(newest);
        newest = failed;
    }
    if (newest != NULL)
        (void)protection_keep(sync->desired, newest); /* else an event says what was opened */
}

/* Reads, parses and validates sync->commit. */
static enum outcome load(struct uv_sync *sync)
{
    if (git_describe(sync->config.repo, sync->commit, &sync->info, &sync->err) != ERR_NONE)
        return OUTCOME_BLOCKED;
    return parse_commit(sync, sync->commit, sync->frozen, sync->frozen_count, &sync->desired,
                        &sync->err);
}

static bool runs_usable_commit(const struct uv_sync *sync)
{
    return sync->applied[0] != '\0' && !is_bad(sync, sync->applied);
}

static enum outcome load_branch(struct uv_sync *sync)
{
    int rc = git_head(sync->config.repo, sync->commit, &sync->err);

    if (rc == ERR_NOTFOUND)
        return OUTCOME_NOTHING;
    if (rc != ERR_NONE)
        return OUTCOME_BLOCKED;
    if (is_bad(sync, sync->commit)) {
        if (runs_usable_commit(sync))
            return OUTCOME_NOTHING;
        memcpy(sync->instead, sync->commit, sizeof sync->instead);
        memcpy(sync->commit, sync->marks.good[0], sizeof sync->commit);
    }
    if (sync->commit[0] == '\0' || strcmp(sync->commit, sync->applied) == 0)
        return OUTCOME_NOTHING;
    return load(sync);
}

/* What a remote has is people's push. What a peer has was judged there, perhaps by an older agent.
 */
static enum outcome judge_push(struct uv_sync *sync, const char *head)
{
    char *warnings = NULL;
    int rc = git_admit(sync->config.repo, head, sync->commit, sync->desired, NULL, &sync->outdated,
                       &warnings, NULL, &sync->err);

    free(warnings);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    desired_free(sync->desired);
    sync->desired = NULL;
    /* A blocked commit is checked again at the next poll, when the members may be upgraded. */
    return rc == ERR_NOMEM || rc == ERR_VERSION ? OUTCOME_BLOCKED : OUTCOME_FAILED;
}

/* Whether a peer's commit that is older than @head is applied anyway: @head was rolled back, and
 * this node has missed that commit. So all nodes end on the newest one that any of them runs. */
static bool is_fallback(struct uv_sync *sync, const char *head)
{
    const char *base = runs_usable_commit(sync) ? sync->applied : sync->marks.good[0];
    bool newer = false;

    if (sync->phase == PHASE_REMOTE || !is_bad(sync, head) || is_bad(sync, sync->commit) ||
        strcmp(sync->commit, base) == 0)
        return false;
    return base[0] == '\0' || (git_is_ancestor(sync->config.repo, base, sync->commit, &newer,
                                               &sync->err) == ERR_NONE &&
                               newer);
}

/* A commit whose objects are here. Only what continues the branch is taken on. */
static enum outcome load_foreign(struct uv_sync *sync)
{
    const struct git_repo *repo = sync->config.repo;
    char head[COMMIT_TEXT] = "";
    bool newer = true;
    bool older = false;
    enum outcome outcome;
    int rc = git_head(repo, head, &sync->err);

    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return OUTCOME_BLOCKED;
    if (head[0] != '\0') {
        rc = git_is_ancestor(repo, sync->commit, head, &older, &sync->err);
        if (rc == ERR_NONE && !older)
            rc = git_is_ancestor(repo, head, sync->commit, &newer, &sync->err);
        if (rc != ERR_NONE)
            return OUTCOME_BLOCKED;
    }
    if (older && !is_fallback(sync, head))
        return OUTCOME_OLDER;
    if (!newer) {
        err_set(&sync->err, ERR_CONFLICT,
                "it is not a descendant of %.10s, which this node has accepted. Merge both and "
                "push the merge",
                head);
        return OUTCOME_DIVERGED;
    }
    if (git_is_strict(repo)) {
        char signer[GIT_AUTHOR_MAX];
        rc = git_verify(repo, sync->commit, signer, &sync->err);
        if (rc != ERR_NONE)
            return rc == ERR_INVALID ? OUTCOME_FAILED : OUTCOME_BLOCKED;
    }
    if (older)
        memcpy(sync->instead, head, sizeof sync->instead);
    outcome = load(sync);
    if (outcome == OUTCOME_LOADED && sync->phase == PHASE_REMOTE)
        outcome = judge_push(sync, head);
    if (outcome != OUTCOME_LOADED || older)
        return outcome;
    rc = git_advance(repo, head, sync->commit, &sync->err);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    desired_free(sync->desired);
    sync->desired = NULL;
    return OUTCOME_BLOCKED;
}

static enum outcome look_at_remotes(struct uv_sync *sync)
{
    int rc = ERR_UNREACHABLE;

    for (size_t i = 0; i < sync->config.remote_count && rc != ERR_NONE; i++)
        rc =
            git_fetch_remote(sync->config.repo, &sync->config.remotes[i], sync->commit, &sync->err);
    if (rc != ERR_NONE)
        return OUTCOME_UNREACHABLE;
    if (strcmp(sync->commit, sync->applied) == 0 || strcmp(sync->commit, sync->remote_failed) == 0)
        return OUTCOME_NOTHING;
    return load_foreign(sync);
}

static enum outcome check(struct uv_sync *sync)
{
    int rc = git_commit_exists(sync->config.repo, sync->commit, &sync->err);

    if (rc == ERR_NOTFOUND)
        return OUTCOME_NEED_BUNDLE;
    return rc == ERR_NONE ? load_foreign(sync) : OUTCOME_BLOCKED;
}

/* Git cannot read what should be there, or build on it. Once, until a commit is loaded. */
static int mend(struct uv_sync *sync)
{
    const char *known = sync->applied[0] != '\0' ? sync->applied : sync->marks.good[0];
    struct err err;
    int rc;

    if (sync->mend_tried)
        return ERR_EXISTS;
    sync->mend_tried = true;
    rc = sync->config.mend(sync->config.context, known, &err);
    sync->emptied = sync->emptied || rc == ERR_CORRUPT;
    if (rc == ERR_CORRUPT)
        snprintf(sync->mended, sizeof sync->mended, "%s", err.text);
    return rc;
}

static enum outcome take_bundle(struct uv_sync *sync)
{
    int rc = git_bundle_apply(sync->config.repo, sync->bundle, sync->bundle_size, sync->commit,
                              &sync->err);

    free(sync->bundle);
    sync->bundle = NULL;
    if (rc == ERR_NONE)
        return load_foreign(sync);
    if (rc == ERR_INVALID && mend(sync) == ERR_CORRUPT)
        return OUTCOME_UNREACHABLE; /* it is asked for again, with all that it builds on */
    return rc == ERR_INVALID || rc == ERR_LIMIT ? OUTCOME_FAILED : OUTCOME_BLOCKED;
}

static enum outcome look(struct uv_sync *sync)
{
    switch (sync->phase) {
    case PHASE_BRANCH:
        return load_branch(sync);
    case PHASE_REMOTE:
        return look_at_remotes(sync);
    case PHASE_APPLY:
        return load(sync);
    case PHASE_CHECK:
        return check(sync);
    default:
        return take_bundle(sync);
    }
}

void uv_sync_load(struct worker_job *job, struct store *store)
{
    struct uv_sync *sync = (struct uv_sync *)job;

    (void)store;
    sync->desired = NULL;
    sync->instead[0] = '\0';
    sync->err.code = ERR_NONE;
    sync->outcome = look(sync);
    if (sync->outcome == OUTCOME_BLOCKED && sync->err.code == ERR_IO &&
        sync->phase != PHASE_BUNDLE) {
        int rc = mend(sync);
        if (rc == ERR_NONE)
            sync->outcome = look(sync);
        else if (rc == ERR_CORRUPT)
            sync->outcome = sync->phase == PHASE_CHECK ? OUTCOME_NEED_BUNDLE : OUTCOME_NOTHING;
    }
    if (sync->outcome != OUTCOME_LOADED)
        return;
    take_failures_out(sync);
    sync->emptied = sync->mend_tried = false;
}
