#include "agent/data/copy/instant/hashes.h"

#include "proto/base/array.h"

static int compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

void hashes_add(struct hashes *hashes, uint64_t hash)
{
    uint64_t *items = array_grow(hashes->items, hashes->count, &hashes->capacity, sizeof *items);

    if (items == NULL) {
        hashes->failed = true;
        return;
    }
    hashes->items = items;
    items[hashes->count++] = hash;
}

void hashes_sort(struct hashes *hashes)
{
    size_t kept = 1;

    if (hashes->count == 0)
        return;
    qsort(hashes->items, hashes->count, sizeof *hashes->items, compare);
    for (size_t i = 1; i < hashes->count; i++)
        if (hashes->items[i] != hashes->items[kept - 1])
            hashes->items[kept++] = hashes->items[i];
    hashes->count = kept;
}

bool hashes_have(const struct hashes *hashes, uint64_t hash)
{
    return hashes->count > 0 &&
           bsearch(&hash, hashes->items, hashes->count, sizeof hash, compare) != NULL;
}

void hashes_free(struct hashes *hashes)
{
    free(hashes->items);
    *hashes = (struct hashes){0};
}
