#include "proto/base/array.h"

#include <string.h>

static const char *key_of(const void *item, size_t offset)
{
    return *(const char *const *)(const void *)((const char *)item + offset);
}

static int compare_keys(const void *left, const void *right, void *context)
{
    const size_t *offset = context;

    return strcmp(key_of(left, *offset), key_of(right, *offset));
}

void array_sort(void *items, size_t count, size_t size, size_t offset)
{
    if (count > 0)
        qsort_r(items, count, size, compare_keys, &offset);
}

const void *array_find(const void *items, size_t count, size_t size, size_t offset,
                       const char *name)
{
    for (size_t low = 0, high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        const void *item = (const char *)items + middle * size;
        int order = strcmp(name, key_of(item, offset));

        if (order == 0)
            return item;
        if (order > 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}
