/* The record "outdated": the instances of its author whose next version is on its way. It is one
 * list of hashes, since a node has no room for a second record of each instance. */
#include <string.h>

#include "agent/core/work/work.h"
#include "proto/base/bytes.h"

#define KEY "outdated"
#define HASH_BYTES 3

_Static_assert(DESIRED_NODE_MAX <= RECORD_VALUE_MAX / HASH_BYTES, "all replicas of a node fit");

static void put_hash(uint8_t *to, const char *name)
{
    put_uint(to, hash64_mix(0, hash64_string(name)) >> (64 - 8 * HASH_BYTES), HASH_BYTES);
}

void outdated_publish(struct work *work)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len = 0;

    for (size_t i = 0; i < work->instance_count && len + HASH_BYTES <= sizeof bytes; i++)
        if (work->instances[i]->is_outdated) {
            put_hash(bytes + len, work->instances[i]->name);
            len += HASH_BYTES;
        }
    if (len > 0)
        flock_publish(work->flock, KEY, bytes, len);
    else
        flock_unpublish(work->flock, KEY);
}

bool outdated_read(const struct work *work, const struct peer *peer, const char *name)
{
    struct record_view record;
    uint8_t hash[HASH_BYTES];

    if (records_get(work->flock->records, peer->id, KEY, &record) != ERR_NONE)
        return false;
    put_hash(hash, name);
    for (size_t at = 0; at + HASH_BYTES <= record.value_len; at += HASH_BYTES)
        if (memcmp(record.value + at, hash, HASH_BYTES) == 0)
            return true;
    return false;
}
