#include "tests/sim/world.h"

#include <stdio.h>

#define LINK_HEADER 14 /* Ethernet */

struct world world_create(const struct world_options *options)
{
    struct crowd_options crowd = {.nodes = options->nodes,
                                  .seed = options->seed,
                                  .bare = options->bare,
                                  .streams = options->streams,
                                  .handshake_ms = options->handshake_ms,
                                  .strangers = options->strangers,
                                  .acquainted = !options->strangers};
    struct world w = {.count = options->nodes};

    w.crowd = crowd_create(&crowd);
    w.net = w.crowd->net;
    return w;
}

void world_destroy(struct world *w)
{
    crowd_destroy(w->crowd);
}

static void no_script(struct crowd *f, uint64_t tag, void *ctx)
{
    (void)f;
    (void)tag;
    (void)ctx;
}

bool world_run(struct world *w, int64_t ms)
{
    mono_t until = mono_add(simnet_now(w->net), ms);

    if (crowd_run(w->crowd, until, no_script, NULL))
        return true;
    printf("not true: %s\n", w->crowd->broken);
    return false;
}

void world_crash(struct world *w, size_t node)
{
    crowd_crash(w->crowd, node);
}

void world_restart(struct world *w, size_t node)
{
    crowd_restart(w->crowd, node, false);
}

void world_set_sick(struct world *w, size_t node)
{
    w->crowd->nodes[node].sick = true;
}

bool world_dead(const struct world *w, size_t observer, size_t subject)
{
    return crowd_sees(w->crowd, observer, subject, MEMBER_DEAD);
}

mono_t world_since(const struct world *w, size_t observer, size_t subject)
{
    return crowd_since(w->crowd, observer, subject);
}

bool world_whole(const struct world *w)
{
    return crowd_views_whole(w->crowd);
}

struct world_counts world_counts(const struct world *w)
{
    struct world_counts sum = {.deaths = w->crowd->deaths_false - w->crowd->deaths_sick,
                               .deaths_sick = w->crowd->deaths_sick,
                               .suspicions = w->crowd->suspicions_false};

    for (size_t i = 0; i < w->count; i++) {
        struct simnet_counts sent = simnet_sent(w->net, i);
        sum.packets += sent.packets;
        sum.bytes += sent.bytes + LINK_HEADER * sent.packets;
    }
    return sum;
}
