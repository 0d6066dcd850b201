/* A set of 64-bit hashes, which is first filled, then sorted, and then searched. Pure. */
#ifndef COVEY_DATA_COPY_INSTANT_HASHES_H
#define COVEY_DATA_COPY_INSTANT_HASHES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct hashes { /* starts as {0} */
    uint64_t *items;
    size_t count, capacity;
    bool failed; /* memory ran out, so some are missing */
};

void hashes_add(struct hashes *hashes, uint64_t hash);
void hashes_sort(struct hashes *hashes); /* and removes those that were added twice */
bool hashes_have(const struct hashes *hashes, uint64_t hash);
void hashes_free(struct hashes *hashes); /* leaves {0} */

#endif
