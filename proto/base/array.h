/* Arrays on the heap that grow as they are filled, and arrays that are sorted by a name. */
#ifndef COVEY_BASE_ARRAY_H
#define COVEY_BASE_ARRAY_H

#include <stddef.h>
#include <stdlib.h>

/* Makes sure that one more element of @size bytes fits behind the @count in @items. Returns the
 * array, which may have moved. NULL: out of memory, and @items is still valid. */
static inline void *array_grow(void *items, size_t count, size_t *capacity, size_t size)
{
    size_t wanted = *capacity == 0 ? 16 : 2 * *capacity;

    if (count < *capacity)
        return items;
    items = reallocarray(items, wanted, size);
    if (items != NULL)
        *capacity = wanted;
    return items;
}

/* Sorts @count elements of @size bytes by the string that their member at @offset points to. */
void array_sort(void *items, size_t count, size_t size, size_t offset);

/* The element with the string @name in an array that is sorted so, or NULL. */
const void *array_find(const void *items, size_t count, size_t size, size_t offset,
                       const char *name);

#endif
