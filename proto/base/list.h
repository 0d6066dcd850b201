/* Singly linked lists on the heap. @head is the address of the pointer to the first item, and @next
 * is the offset of that to the next one within an item. */
#ifndef COVEY_BASE_LIST_H
#define COVEY_BASE_LIST_H

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

/* The pointers have their items' type, so C allows reading them only as bytes. */
static inline char *list_follow(const void *link)
{
    char *item;

    memcpy((void *)&item, link, sizeof item);
    return item;
}

/* Takes @item out of the list, which must have it. */
static inline void list_unlink(void *head, const void *item, size_t next)
{
    void *link = head;

    for (char *at; (at = list_follow(link)) != item; link = at + next)
        assert(at != NULL);
    memcpy(link, (const char *)item + next, sizeof item);
}

/* Frees all items, and leaves the list empty. */
static inline void list_free(void *head, size_t next)
{
    for (char *first; (first = list_follow(head)) != NULL; free(first))
        list_unlink(head, first, next);
}

#endif
