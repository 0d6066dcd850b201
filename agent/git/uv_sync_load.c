/* The git worker's part of taking a commit on: what the branch, a remote or a peer's bundle brings.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/git/uv_sync_inside.h"

static enum outcome parse_commit(const struct uv_sync *sync, const struct app_source *apps,
                                 size_t app_count, struct desired **desired, struct err *err)
{
    struct git_frozen frozen[SUSPEND_MAX + HOLDS_MAX];
    struct git_mixed tree;
    int rc;

    for (size_t i = 0; i < app_count; i++) {
        memcpy(frozen[i].app, apps[i].app, sizeof frozen[i].app);
        memcpy(frozen[i].commit, apps[i].commit, sizeof frozen[i].commit);
    }
    rc = git_mixed_read(sync->config.repo, sync->commit, frozen, app_count, &tree, err);
    if (rc == ERR_NONE)
        rc = desired_parse(sync->commit, tree.files, tree.count, desired, NULL, err);
    git_mixed_free(&tree);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    return rc == ERR_INVALID || rc == ERR_LIMIT ? OUTCOME_FAILED : OUTCOME_BLOCKED;
}

static struct desired *parse_mixture(void *context, const struct app_source *apps, size_t count)
{
    struct desired *mixed = NULL;
    struct err err;

    (void)parse_commit(context, apps, count, &mixed, &err);
    return mixed;
}

static void hold_back(struct uv_sync *sync)
{
    struct node_event_desired *loaded = &sync->loaded;
    struct holds_loader loader = {
        parse_mixture, sync, loaded->place,
        sync->holds.count > 0 && git_is_empty(sync->config.repo, sync->commit, sync->info.parent)};
    struct desired *mixed = holds_apply(&sync->holds, &loader, loaded->desired, &loaded->held);

    if (mixed == NULL)
        return;
    loaded->pushed = loaded->desired;
    loaded->desired = mixed;
}

/* Reads, parses and validates sync->commit. */
static enum outcome load(struct uv_sync *sync)
{
    if (git_describe(sync->config.repo, sync->commit, &sync->info, &sync->err) != ERR_NONE ||
        git_count(sync->config.repo, sync->commit, &sync->loaded.place, &sync->err) != ERR_NONE)
        return OUTCOME_BLOCKED;
    return parse_commit(sync, sync->holds.suspended, sync->holds.suspended_count,
                        &sync->loaded.desired, &sync->err);
}

/* The head of the branch, or with PHASE_OWN any commit of it. */
static enum outcome load_own(struct uv_sync *sync)
{
    char head[COMMIT_TEXT] = "";
    int rc = git_head(sync->config.repo, head, &sync->err);

    if (sync->phase == PHASE_BRANCH)
        memcpy(sync->commit, head, sizeof sync->commit);
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return OUTCOME_BLOCKED;
    if (sync->phase == PHASE_BRANCH && (rc == ERR_NOTFOUND || strcmp(head, sync->loaded_head) == 0))
        return OUTCOME_NOTHING;
    sync->loaded.is_older = strcmp(head, sync->commit) != 0;
    return load(sync);
}

/* What a remote has is people's push. What a peer has was judged there, perhaps by an older agent.
 */
static enum outcome judge_push(struct uv_sync *sync, const char *head)
{
    char *warnings = NULL;
    int rc = git_admit(sync->config.repo, head, sync->commit, sync->loaded.desired, NULL,
                       &sync->outdated, &warnings, NULL, &sync->err);

    free(warnings);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    /* A blocked commit is checked again at the next poll, when the members may be upgraded. */
    return rc == ERR_NOMEM || rc == ERR_VERSION ? OUTCOME_BLOCKED : OUTCOME_FAILED;
}

/* A commit whose objects are here. Only what continues the branch is taken on. */
static enum outcome load_foreign(struct uv_sync *sync)
{
    const struct git_repo *repo = sync->config.repo;
    char head[COMMIT_TEXT] = "";
    bool newer = true, older;
    enum outcome outcome;
    int rc = git_head(repo, head, &sync->err);

    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return OUTCOME_BLOCKED;
    older = strcmp(head, sync->commit) == 0;
    if (head[0] != '\0' && !older) {
        rc = git_is_ancestor(repo, head, sync->commit, &newer, &sync->err);
        if (rc == ERR_NONE && !newer)
            rc = git_is_ancestor(repo, sync->commit, head, &older, &sync->err);
        if (rc != ERR_NONE)
            return OUTCOME_BLOCKED;
    }
    if (older && (sync->phase == PHASE_REMOTE || !sync->load.even_older))
        return OUTCOME_OLDER;
    if (!newer && !older) {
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
    sync->loaded.is_older = !newer;
    outcome = load(sync);
    if (outcome == OUTCOME_LOADED && sync->phase == PHASE_REMOTE)
        outcome = judge_push(sync, head);
    if (outcome != OUTCOME_LOADED || older)
        return outcome;
    rc = git_advance(repo, head, sync->commit, &sync->err);
    return rc == ERR_NONE ? OUTCOME_LOADED : OUTCOME_BLOCKED;
}

static enum outcome look_at_remotes(struct uv_sync *sync)
{
    int rc = ERR_UNREACHABLE;

    for (size_t i = 0; i < sync->config.remote_count && rc != ERR_NONE; i++)
        rc =
            git_fetch_remote(sync->config.repo, &sync->config.remotes[i], sync->commit, &sync->err);
    if (rc != ERR_NONE)
        return OUTCOME_UNREACHABLE;
    if (strcmp(sync->commit, sync->loaded_head) == 0 ||
        strcmp(sync->commit, sync->remote_failed) == 0)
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
    struct err err;
    int rc;

    if (sync->mend_tried)
        return ERR_EXISTS;
    sync->mend_tried = true;
    rc = sync->config.mend(sync->config.context, sync->applied, &err);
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
    desired_free(sync->loaded.desired); /* of a first try */
    sync->loaded = (struct node_event_desired){0};
    switch (sync->phase) {
    case PHASE_BRANCH:
    case PHASE_OWN:
        return load_own(sync);
    case PHASE_REMOTE:
        return look_at_remotes(sync);
    case PHASE_CHECK:
        return check(sync);
    default:
        return take_bundle(sync);
    }
}

void uv_sync_run_git(struct worker_job *job, struct store *store)
{
    struct uv_sync *sync = (struct uv_sync *)job;

    (void)store;
    sync->err.code = ERR_NONE;
    sync->outcome = look(sync);
    if (sync->outcome == OUTCOME_BLOCKED && sync->err.code == ERR_IO &&
        sync->phase != PHASE_BUNDLE) {
        int rc = mend(sync);
        if (rc == ERR_NONE)
            sync->outcome = look(sync);
        else if (rc == ERR_CORRUPT)
            sync->outcome = sync->phase == PHASE_CHECK ? OUTCOME_NEED_BUNDLE
                            : sync->phase == PHASE_OWN ? OUTCOME_UNREACHABLE
                                                       : OUTCOME_NOTHING;
    }
    if (sync->outcome != OUTCOME_LOADED)
        return;
    hold_back(sync);
    sync->emptied = sync->mend_tried = false;
}
