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
