#include "agent/deploy/git/uv_sync.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/uv_sync_inside.h"

static void start(struct uv_sync *sync, enum phase phase);
static void submit(struct uv_sync *sync, bool to_store);

static void next(struct uv_sync *sync)
{
    sync->busy = false;
    if (sync->next_store.desired != NULL && !sync->closing) {
        sync->store = sync->next_store;
        sync->next_store.desired = NULL;
        memcpy(sync->commit, sync->store.commit.commit, sizeof sync->commit);
        start(sync, PHASE_STORE);
        return;
    }
    if (sync->next_recipe != NULL && !sync->closing) {
        sync->recipe = sync->next_recipe;
        sync->next_recipe = NULL;
        memcpy(sync->commit, sync->recipe->commit, sizeof sync->commit);
        start(sync, PHASE_MIX);
        return;
    }
    if (sync->remote_waits) {
        sync->remote_waits = false;
        sync->load = sync->offer;
        memcpy(sync->commit, sync->offer.commit, sizeof sync->commit);
        start(sync, PHASE_REMOTE);
        return;
    }
    if (sync->branch_waits) {
        uv_sync_branch(sync);
        return;
    }
    if (sync->waiting_count == 0) {
        sync->config.idle(sync->config.context, sync->branch_failed);
        return;
    }
    sync->load = sync->waiting[0];
    sync->waiting_count--;
    memmove(&sync->waiting[0], &sync->waiting[1], sync->waiting_count * sizeof sync->waiting[0]);
    snprintf(sync->commit, sizeof sync->commit, "%s", sync->load.commit);
    start(sync, PHASE_CHECK);
}

static bool is_of_connection(const struct uv_sync *sync)
{
    return sync->phase == PHASE_REMOTE && sync->load.merge != LOAD_MERGE_NEVER;
}

static void post_result(struct uv_sync *sync, enum node_commit_result result)
{
    struct node_event event = {.type = NODE_COMMIT};

    if (is_of_connection(sync)) /* its trouble must not become that of the node's own commits */
        return;
    snprintf(event.commit.commit, sizeof event.commit.commit, "%s", sync->commit);
    event.commit.remote = sync->phase == PHASE_REMOTE;
    event.commit.recipe = sync->recipe != NULL ? sync->recipe->key : 0;
    event.commit.result = result;
    event.commit.reason = sync->err.text;
    sync->config.post.event(sync->config.post.context, &event);
}

static void post_loaded(struct uv_sync *sync)
{
    struct node_event event = {.type = NODE_DESIRED, .desired = sync->loaded};

    if (!sync->loaded.is_older) {
        if (strcmp(sync->since, sync->next_since) != 0) /* the node wants other changes by now */
            return;
        memcpy(sync->next_since, sync->commit, sizeof sync->next_since);
        memcpy(sync->loaded_head, sync->commit, sizeof sync->loaded_head);
        sync->remote_failed[0] = '\0'; /* it may follow this one, or be of another history now */
        sync->branch_failed = false;
    }
    event.desired.parent = sync->info.parent;
    event.desired.subject = sync->info.subject;
    event.desired.canary = sync->info.canary;
    sync->loaded.desired = NULL;
    sync->loaded.changes = NULL;
    sync->config.post.event(sync->config.post.context, &event);
}

static void drop_work(struct uv_sync *sync)
{
    desired_free(sync->loaded.desired);
    changes_free(sync->loaded.changes);
    desired_free(sync->store.desired);
    sync->loaded.desired = sync->store.desired = NULL;
    sync->loaded.changes = NULL;
    free(sync->recipe);
    sync->recipe = NULL;
    free(sync->bundle); /* no worker took it */
    sync->bundle = NULL;
}

static enum offer_result judge_offer(enum outcome outcome)
{
    switch (outcome) {
    case OUTCOME_UNREACHABLE:
        return OFFER_LATER;
    case OUTCOME_DIVERGED:
        return OFFER_DIVERGED;
    case OUTCOME_FAILED:
    case OUTCOME_BLOCKED:
        return OFFER_REFUSED;
    default:
        return OFFER_TAKEN;
    }
}

static void finish(struct uv_sync *sync)
{
    if (is_of_connection(sync))
        sync->config.offered(sync->config.context, judge_offer(sync->outcome), sync->err.text);
    switch (sync->outcome) {
    case OUTCOME_LOADED:
        uv_sync_report_conflicts(sync);
        post_loaded(sync);
        break;
    case OUTCOME_STORED:
        memcpy(sync->applied, sync->commit, sizeof sync->applied);
        post_result(sync, NODE_COMMIT_STORED);
        break;
    case OUTCOME_MERGED: /* the merge is loaded as a push is */
        sync->branch_waits = !sync->closing;
        post_result(sync, NODE_COMMIT_OLDER);
        break;
    case OUTCOME_OLDER:
        post_result(sync, NODE_COMMIT_OLDER);
        break;
    case OUTCOME_DIVERGED:
        post_result(sync, NODE_COMMIT_DIVERGED);
        break;
    case OUTCOME_FAILED:
        post_result(sync, NODE_COMMIT_FAILED);
        break;
    case OUTCOME_BLOCKED:
        /* What cannot be stored leaves the running state as it is, and says so. The branch stands
         * at it already: it is the branch that is looked at again. */
        if (sync->phase == PHASE_STORE || sync->phase == PHASE_BRANCH) {
            sync->branch_failed = true;
            sync->loaded_head[0] = '\0';
        }
        post_result(sync,
                    sync->phase == PHASE_STORE ? NODE_COMMIT_NOT_STORED : NODE_COMMIT_BLOCKED);
        break;
    case OUTCOME_UNREACHABLE:
        if (sync->phase == PHASE_REMOTE)
            break;
        post_result(sync, NODE_COMMIT_UNREACHABLE);
        break;
    default:
        if (sync->phase == PHASE_REMOTE)
            post_result(sync, NODE_COMMIT_SEEN);
        break;
    }
    drop_work(sync);
    next(sync);
}

static void stored(struct worker_job *job)
{
    finish((struct uv_sync *)job);
}

static void git_done(struct worker_job *job)
{
    struct uv_sync *sync = (struct uv_sync *)job;
    /* A connection offers its commit with every poll, and each record of that would be a write. */
    bool records_failure = sync->outcome == OUTCOME_FAILED && !is_of_connection(sync);

    if (sync->phase == PHASE_REMOTE && records_failure)
        memcpy(sync->remote_failed, sync->commit, sizeof sync->remote_failed);
    if (sync->mended[0] != '\0')
        sync->config.mended(sync->config.context, sync->mended);
    sync->mended[0] = '\0';
    if (sync->outcome == OUTCOME_NEED_BUNDLE && sync->closing) {
        sync->outcome = OUTCOME_NOTHING;
        finish(sync);
        return;
    }
    if (sync->outcome == OUTCOME_NEED_BUNDLE) {
        const char *have = sync->applied[0] != '\0' ? sync->applied : sync->loaded_head;

        sync->config.ask(sync->config.context, sync->load.from, sync->emptied ? "" : have,
                         sync->commit);
        return;
    }
    if (sync->phase != PHASE_MIX && (sync->outcome == OUTCOME_LOADED || records_failure))
        submit(sync, true);
    else
        finish(sync);
}

static void submit(struct uv_sync *sync, bool to_store)
{
    sync->job.run = to_store ? uv_sync_run_store : uv_sync_run_git;
    sync->job.done = to_store ? stored : git_done;
    if (worker_submit(to_store ? sync->config.store : sync->config.git, &sync->job, &sync->err) ==
        ERR_NONE)
        return;
    sync->outcome = OUTCOME_BLOCKED;
    finish(sync);
}

static void start(struct uv_sync *sync, enum phase phase)
{
    if (sync->must_reload)
        sync->loaded_head[0] = '\0';
    sync->must_reload = false;
    memcpy(sync->since, sync->next_since, sizeof sync->since);
    if (phase == PHASE_REMOTE)
        sync->config.outdated(sync->config.context, &sync->outdated);
    sync->pulls = sync->config.pulls(sync->config.context);
    sync->busy = true;
    sync->phase = phase;
    submit(sync, phase == PHASE_STORE);
}

void uv_sync_branch(struct uv_sync *sync)
{
    if (sync->closing)
        return;
    sync->branch_waits = sync->busy;
    if (sync->busy)
        return;
    sync->branch_failed = false; /* whatever was wrong with it is found again, or is not any more */
    start(sync, PHASE_BRANCH);
}

void uv_sync_follow(struct uv_sync *sync, const struct effect_follow *effect)
{
    memcpy(sync->next_since, effect->since, sizeof sync->next_since);
    sync->must_reload = sync->busy;
    if (sync->must_reload)
        uv_sync_branch(sync);
}

void uv_sync_mix(struct uv_sync *sync, const struct recipe *recipe)
{
    struct node_event failed = {.type = NODE_COMMIT,
                                .commit = {.recipe = recipe->key,
                                           .result = NODE_COMMIT_BLOCKED,
                                           .reason = err_text(ERR_NOMEM)}};

    if (sync->closing)
        return;
    assert(sync->next_recipe == NULL);
    sync->next_recipe = malloc(recipe_size(recipe->count));
    if (sync->next_recipe == NULL) {
        memcpy(failed.commit.commit, recipe->commit, COMMIT_TEXT);
        sync->config.post.event(sync->config.post.context, &failed);
        return;
    }
    memcpy(sync->next_recipe, recipe, recipe_size(recipe->count));
    if (!sync->busy)
        next(sync);
}

void uv_sync_store(struct uv_sync *sync, const struct effect_store *effect)
{
    struct store_commit *commit = &sync->next_store.commit;

    if (sync->closing)
        return;
    desired_free(sync->next_store.desired);
    sync->next_store.desired = desired_share(effect->desired);
    snprintf(commit->commit, sizeof commit->commit, "%s", effect->desired->commit);
    snprintf(commit->parent, sizeof commit->parent, "%s", effect->parent);
    snprintf(commit->subject, sizeof commit->subject, "%s", effect->subject);
    if (!sync->busy)
        next(sync);
}

void uv_sync_offer(struct uv_sync *sync, const struct effect_load *offer)
{
    if (sync->closing)
        return;
    sync->offer = *offer;
    sync->remote_waits = true;
    if (!sync->busy)
        next(sync);
}

void uv_sync_load(struct uv_sync *sync, const struct effect_load *effect)
{
    if (sync->closing)
        return;
    if (sync->waiting_count == SYNC_WAITING_MAX) { /* the oldest wish is the least of interest */
        sync->waiting_count--;
        memmove(&sync->waiting[0], &sync->waiting[1],
                sync->waiting_count * sizeof sync->waiting[0]);
    }
    sync->waiting[sync->waiting_count++] = *effect;
    if (!sync->busy)
        next(sync);
}

void uv_sync_bundle_done(struct uv_sync *sync, int code, char *bundle, size_t size,
                         const char *reason)
{
    if (code == ERR_NONE && !sync->closing) {
        sync->bundle = bundle;
        sync->bundle_size = size;
        start(sync, PHASE_BUNDLE);
        return;
    }
    free(bundle);
    err_set(&sync->err, code, "%s", reason);
    sync->outcome = sync->closing ? OUTCOME_NOTHING : OUTCOME_UNREACHABLE;
    finish(sync);
}

int uv_sync_create(const struct uv_sync_config *config, struct uv_sync **out, struct err *err)
{
    struct uv_sync *sync = calloc(1, sizeof *sync);

    if (sync == NULL)
        return err_set(err, ERR_NOMEM, "prepare for commits: %s", err_text(ERR_NOMEM));
    sync->config = *config;
    *out = sync;
    return ERR_NONE;
}

void uv_sync_close(struct uv_sync *sync)
{
    if (sync == NULL)
        return;
    sync->closing = true;
    sync->branch_waits = false;
    sync->remote_waits = false;
    sync->waiting_count = 0;
}

void uv_sync_free(struct uv_sync *sync)
{
    if (sync == NULL)
        return;
    drop_work(sync);
    desired_free(sync->next_store.desired);
    free(sync->next_recipe);
    free(sync);
}

const char *uv_sync_applied(const struct uv_sync *sync)
{
    return sync->applied;
}

const char *uv_sync_head(const struct uv_sync *sync)
{
    return sync->next_since;
}

bool uv_sync_idle(const struct uv_sync *sync)
{
    return !sync->busy && !sync->branch_waits && !sync->remote_waits && sync->waiting_count == 0;
}
