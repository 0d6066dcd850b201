/* Who hears whom: each node publishes what membership measures of the paths to it. News of a cut
 * are told within seconds, drifting figures seldom: an idle flock sends nothing for this. */
#include <stdlib.h>

#include "agent/core/flock/flock.h"

#define FIGURES_MS 300000 /* between publications that only correct figures */
#define RTT_OFF_MS 20 /* figures that are off by less than this and by less than half are right */
#define LOSS_OFF_PCT 10

static uint8_t loss_of(const struct member_view *view)
{
    if (view->stream)
        return VALUE_PATH_STREAM;
    return view->loss_pct < VALUE_PATH_STREAM ? view->loss_pct : VALUE_PATH_STREAM - 1;
}

/* In a flock too large for one record: the neighbours, and whom it does not hear. */
static void measure(const struct flock *flock, struct value_paths *paths)
{
    size_t count = membership_count(flock->members);

    paths->count = 0;
    for (size_t i = 0; i < count && paths->count < VALUE_PATHS_MAX; i++) {
        struct member_view view;
        membership_at(flock->members, i, &view);
        if (view.heard.ms == 0 || view.state == MEMBER_LEFT || view.state == MEMBER_UNKNOWN ||
            (count > VALUE_PATHS_MAX && view.hears && !view.watched))
            continue;
        paths->paths[paths->count++] = (struct value_path){
            .from = view.id,
            .hears = view.hears,
            .rtt_ms = (uint16_t)(view.rtt_ms < UINT16_MAX ? view.rtt_ms : UINT16_MAX),
            .loss_pct = loss_of(&view)};
    }
}

enum difference { SAME, DRIFTED, CUT };

static enum difference compare(const struct value_paths *a, const struct value_paths *b)
{
    enum difference found = SAME;

    if (a->count != b->count)
        return CUT;
    for (size_t i = 0; i < a->count; i++) {
        const struct value_path *x = &a->paths[i];
        const struct value_path *y = &b->paths[i];
        int rtt_off = abs((int)x->rtt_ms - (int)y->rtt_ms);
        if (!node_id_equal(x->from, y->from) || x->hears != y->hears ||
            value_path_streams(x) != value_path_streams(y))
            return CUT;
        if ((rtt_off >= RTT_OFF_MS && rtt_off > x->rtt_ms / 2) ||
            abs((int)x->loss_pct - (int)y->loss_pct) >= LOSS_OFF_PCT)
            found = DRIFTED;
    }
    return found;
}

void flock_paths_tick(struct flock *flock)
{
    struct value_paths now;
    enum difference difference;

    if (!mono_reached(flock->core->now, flock->paths_next))
        return;
    flock->paths_next = mono_add(flock->core->now, FLOCK_PATHS_MS);
    measure(flock, &now);
    difference = compare(&now, &flock->paths);
    if (difference == SAME ||
        (difference == DRIFTED && mono_diff(flock->core->now, flock->paths_told) < FIGURES_MS))
        return;
    if (!flock_publish_value(flock, "paths", &value_paths_codec, &now))
        return;
    flock->paths = now;
    flock->paths_told = flock->core->now;
}

/* What @observer says of its paths; of this node the present state. */
bool flock_paths(const struct flock *flock, const struct peer *observer, struct value_paths *paths)
{
    if (observer->self) {
        measure(flock, paths);
        return true;
    }
    return flock_read(flock, observer->id, "paths", &value_paths_codec, paths);
}

/* Datagrams may be lost in one direction only. The sender cannot measure that, because the peer's
 * own probes still arrive; it learns it from the peer's record. */
bool flock_streams(const struct flock *flock, node_id peer)
{
    const struct peer *observer = flock_find(flock, peer);
    struct member_view view;
    struct value_paths paths;

    if (membership_find(flock->members, peer, &view) == ERR_NONE && view.stream)
        return true;
    if (observer == NULL || !flock_paths(flock, observer, &paths))
        return false;
    for (size_t i = 0; i < paths.count; i++)
        if (node_id_equal(paths.paths[i].from, flock_self(flock)->id))
            return value_path_streams(&paths.paths[i]);
    return false;
}
