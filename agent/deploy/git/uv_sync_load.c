/* The git worker's part of taking a commit on: what the branch, a remote or a peer's bundle brings.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_changes.h"
#include "agent/deploy/git/uv_sync_inside.h"

static enum outcome parse_recipe(struct uv_sync *sync, const struct recipe *recipe)
{
    struct git_mixed tree;
    int rc = git_mixed_read(sync->config.repo, recipe, &tree, &sync->err);

    if (rc == ERR_NONE)
        rc = desired_parse(sync->commit, tree.files, tree.count, &sync->loaded.desired, NULL,
                           &sync->err);
    git_mixed_free(&tree);
    if (rc == ERR_NONE)
        return OUTCOME_LOADED;
    return rc == ERR_INVALID || rc == ERR_LIMIT ? OUTCOME_FAILED : OUTCOME_BLOCKED;
}

static enum outcome load_mixture(struct uv_sync *sync)
{
    sync->loaded.recipe = sync->recipe->key;
    sync->loaded.is_older = true;
    if (git_describe(sync->config.repo, sync->commit, &sync->info, NULL) != ERR_NONE)
        sync->info = (struct git_commit){0}; /* the files decide whether it can run */
    return parse_recipe(sync, sync->recipe);
}

/* Without a list, the node takes all apps as changed. */
static enum outcome list_changes(struct uv_sync *sync)
{
    struct node_event_desired *loaded = &sync->loaded;
    int rc = git_list_changes(sync->config.repo, sync->since, loaded->desired,
                              (uint32_t)loaded->place, &loaded->changes, &sync->err);
    bool has_no_list = rc == ERR_NOTFOUND || rc == ERR_LIMIT || rc == ERR_TIMEOUT;

    return rc == ERR_NONE || has_no_list ? OUTCOME_LOADED : OUTCOME_BLOCKED;
}

/* Reads, parses and validates sync->commit. */
static enum outcome load(struct uv_sync *sync)
{
    struct recipe whole = {0};
    enum outcome outcome;

    if (git_describe(sync->config.repo, sync->commit, &sync->info, &sync->err) != ERR_NONE ||
        git_count(sync->config.repo, sync->commit, &sync->loaded.place, &sync->err) != ERR_NONE)
        return OUTCOME_BLOCKED;
    memcpy(whole.head, sync->commit, sizeof whole.head);
    outcome = parse_recipe(sync, &whole);
    return outcome == OUTCOME_LOADED && !sync->loaded.is_older ? list_changes(sync) : outcome;
}

/* The head of the branch. */
static enum outcome load_own(struct uv_sync *sync)
{
    char head[COMMIT_TEXT] = "";
    int rc = git_head(sync->config.repo, head, &sync->err);
    bool is_known = strcmp(head, sync->loaded_head) == 0;

    memcpy(sync->commit, head, sizeof sync->commit);
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return OUTCOME_BLOCKED;
    return rc == ERR_NOTFOUND || is_known ? OUTCOME_NOTHING : load(sync);
}

/* What a remote has is people's push. What a peer has was judged there, perhaps by an older agent.
 */
enum outcome uv_sync_judge_push(struct uv_sync *sync, const char *head, const char *commit,
                                const struct desired *desired)
{
    char *warnings = NULL;
    int rc = git_admit(sync->config.repo, head, commit, desired, NULL, &sync->outdated, &warnings,
                       NULL, &sync->err);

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
    if (older)
        return OUTCOME_OLDER;
    if (!newer)
        return uv_sync_merge(sync, head);
    if (git_is_strict(repo)) {
        char signer[GIT_AUTHOR_MAX];
        rc = git_verify(repo, sync->commit, signer, &sync->err);
        if (rc != ERR_NONE)
            return rc == ERR_INVALID ? OUTCOME_FAILED : OUTCOME_BLOCKED;
    }
    outcome = load(sync);
    if (outcome == OUTCOME_LOADED && sync->phase == PHASE_REMOTE)
        outcome = uv_sync_judge_push(sync, head, sync->commit, sync->loaded.desired);
    if (outcome != OUTCOME_LOADED)
        return outcome;
    rc = git_advance(repo, head, sync->commit, &sync->err);
    if (rc == ERR_CONFLICT && sync->load.merge != LOAD_MERGE_NEVER)
        return OUTCOME_UNREACHABLE; /* a push has just moved the branch; the next try merges */
    return rc == ERR_NONE ? OUTCOME_LOADED : OUTCOME_BLOCKED;
}

static enum outcome load_offer(struct uv_sync *sync)
{
    bool is_known_fault =
        sync->load.merge == LOAD_MERGE_NEVER && strcmp(sync->commit, sync->remote_failed) == 0;

    if (is_known_fault || strcmp(sync->commit, sync->loaded_head) == 0)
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
    changes_free(sync->loaded.changes);
    sync->loaded = (struct node_event_desired){0};
    switch (sync->phase) {
    case PHASE_BRANCH:
        return load_own(sync);
    case PHASE_MIX:
        return load_mixture(sync);
    case PHASE_REMOTE:
        return load_offer(sync);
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
                            : sync->phase == PHASE_MIX ? OUTCOME_UNREACHABLE
                                                       : OUTCOME_NOTHING;
    }
    if (sync->outcome != OUTCOME_LOADED)
        return;
    sync->emptied = sync->mend_tried = false;
    if (!sync->loaded.is_older) /* after an error, the next load reads these commits too */
        (void)git_update_conflicts(sync->config.repo, sync->commit, &sync->conflicts, NULL);
}
