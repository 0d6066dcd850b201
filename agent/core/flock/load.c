/* The machines' load. The record is updated rarely, because each change goes to every node. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/flock/flock.h"

#define LARGE_CHANGE 10 /* a change of this many per cent or degrees is published at once */
#define SMALL_CHANGE_MS (600000) /* a smaller change waits this long */

static bool is_large_change(uint8_t before, uint8_t now)
{
    return abs(before - now) >= LARGE_CHANGE;
}

/* Retries wait for room (obstacles.h). A rise of one per cent may only be the rounding. */
static bool is_disk_change(uint8_t before, uint8_t now)
{
    return now < before || now > before + 1;
}

void flock_load_of(const struct flock *flock, const struct peer *peer, struct value_load *load)
{
    if (!flock_read(flock, peer->id, "load", &value_load_codec, load))
        memset(load, VALUE_LOAD_NONE, sizeof *load);
}

void flock_load(struct flock *flock, const struct value_load *load)
{
    mono_t now = flock->core->now;
    struct value_load before;

    flock_load_of(flock, flock_self(flock), &before);
    if (memcmp(&before, load, sizeof before) == 0 ||
        (mono_diff(now, flock->load_published) < SMALL_CHANGE_MS &&
         !is_large_change(before.cpu_pct, load->cpu_pct) &&
         !is_large_change(before.memory_pct, load->memory_pct) &&
         !is_disk_change(before.disk_pct, load->disk_pct) &&
         !is_large_change(before.temperature, load->temperature)))
        return;
    if (flock_publish_value(flock, "load", &value_load_codec, load))
        flock->load_published = now;
}
