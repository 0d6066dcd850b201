#include "agent/core/flock/waits.h"

#include <string.h>

#include "proto/base/shorten.h"

#define KEY "waits"

static uint32_t hash_name(const char *name)
{
    return (uint32_t)hash64_mix(0, hash64_string(name));
}

/* The index of @name, or waits->count. */
static size_t find_item(const struct value_waits *waits, const char *name)
{
    uint32_t hash = hash_name(name);
    size_t i = 0;

    while (i < waits->count && waits->items[i].name != hash)
        i++;
    return i;
}

static void publish(struct flock *flock, const struct value_waits *waits)
{
    if (waits->count > 0 || waits->package_step[0] != '\0')
        flock_publish_value(flock, KEY, &value_waits_codec, waits);
    else
        flock_unpublish(flock, KEY);
}

void waits_set(struct flock *flock, const char *name, enum value_wait code)
{
    struct value_waits waits;
    size_t i;

    flock_read(flock, flock->core->config.self, KEY, &value_waits_codec, &waits);
    i = find_item(&waits, name);
    if (i == VALUE_WAITS_MAX || waits.items[i].code == code) /* unused items are zero */
        return;
    if (i == waits.count)
        waits.items[waits.count++].name = hash_name(name);
    waits.items[i].code = (uint8_t)code;
    if (code == VALUE_WAIT_NONE)
        waits.items[i] = waits.items[--waits.count];
    publish(flock, &waits);
}

void waits_set_package_step(struct flock *flock, const char *step)
{
    struct value_waits waits;

    flock_read(flock, flock->core->config.self, KEY, &value_waits_codec, &waits);
    if (strcmp(waits.package_step, step) == 0)
        return;
    utf8_shorten(waits.package_step, sizeof waits.package_step, step);
    for (size_t i = waits.count; step[0] == '\0' && i-- > 0;)
        if (waits.items[i].code == VALUE_WAIT_PACKAGES)
            waits.items[i] = waits.items[--waits.count];
    publish(flock, &waits);
}

enum value_wait waits_read(const struct flock *flock, const struct peer *peer, const char *name,
                           char step[VALUE_STEP_MAX])
{
    struct value_waits waits;
    size_t i;

    step[0] = '\0';
    flock_read(flock, peer->id, KEY, &value_waits_codec, &waits);
    i = find_item(&waits, name);
    if (i == waits.count || waits.items[i].code == VALUE_WAIT_PREPARED)
        return VALUE_WAIT_NONE;
    if (waits.items[i].code != VALUE_WAIT_PACKAGES)
        return VALUE_WAIT_OTHER;
    memcpy(step, waits.package_step, VALUE_STEP_MAX);
    return VALUE_WAIT_PACKAGES;
}

bool waits_is_prepared(const struct flock *flock, const struct peer *peer, const char *name)
{
    struct value_waits waits;
    size_t i;

    flock_read(flock, peer->id, KEY, &value_waits_codec, &waits);
    i = find_item(&waits, name);
    return i < waits.count && waits.items[i].code == VALUE_WAIT_PREPARED;
}
