#include "agent/core/commit/merger.h"

#include "agent/core/commit/exchange.h"

static enum load_merge decide(const struct flock *flock, int64_t retry_ms)
{
    if (retry_ms >= MERGER_PATIENCE_MS)
        return LOAD_MERGE_NOW;
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        bool can_merge = peer_can_follow(flock, peer) && peer->head.role != VALUE_ROLE_WITNESS;

        if (can_merge && peer->id.v < flock->core->config.self.v)
            return LOAD_MERGE_LATER;
    }
    return LOAD_MERGE_NOW;
}

static void add_failed(const struct app *app, struct effect_load *load)
{
    const struct candidate *newest = app_newest(app);
    uint64_t hash;

    if (newest == NULL || newest->state != CANDIDATE_FAILED)
        return;
    hash = hash64_string(newest->revision);
    for (size_t i = 0; i < LOAD_FAILED_MAX; i++)
        if (load->failed[i] == 0 || load->failed[i] == hash) {
            load->failed[i] = hash;
            return;
        }
}

void merger_plan(const struct commits *commits, int64_t retry_ms, struct effect_load *load)
{
    load->merge = decide(commits->flock, retry_ms);
    for (size_t i = 0; i < commits->revisions.count; i++) {
        const struct app *own = &commits->revisions.apps[i];

        add_failed(own, load);
        for (size_t k = 0; k < commits->flock->peer_count; k++) {
            struct app theirs = exchange_read_app(commits, &commits->flock->peers[k], own->name);

            add_failed(&theirs, load);
        }
    }
}
