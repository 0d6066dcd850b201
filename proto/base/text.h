/* A string buffer that grows as it is written. It starts as {0}. A failed allocation is remembered,
 * so a caller appends freely and checks once, at the end. */
#ifndef COVEY_BASE_TEXT_H
#define COVEY_BASE_TEXT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

struct text {
    char *data; /* malloc; NULL until the first write, then zero-terminated */
    size_t size;
    size_t capacity;
    bool failed; /* memory ran out: later writes do nothing */
};

/* Appends @size bytes, which may contain zeros. False: the buffer has failed. */
bool text_append(struct text *text, const void *bytes, size_t size);

/* Appends as printf would print. */
void text_put(struct text *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
void text_vput(struct text *text, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

/* Makes sure that @size more bytes and a zero fit, for a caller that writes at data + size itself.
 * False: the buffer has failed. */
bool text_reserve(struct text *text, size_t size);

/* Shortens the text to at most @size bytes and keeps the memory. */
void text_truncate(struct text *text, size_t size);

/* Hands the string over to the caller, who frees it, and leaves {0}. An empty buffer gives "", a
 * failed one NULL. */
char *text_take(struct text *text);

void text_free(struct text *text); /* leaves {0} */

/* Appends an item to the string in the @size bytes at @list, after @separator unless that string is
 * empty. What does not fit is cut off. */
void text_join(char *list, size_t size, const char *separator, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

bool text_equals(const char *a, const char *b); /* NULL equals only NULL */
bool text_ends_with(const char *text, const char *end);
bool text_starts_with(const char *text, const char *start);

/* Copies the line at *@rest to the @size bytes at @line, without its end and cut off if need be,
 * and moves on. False: there is none. */
bool text_next_line(const char **rest, char *line, size_t size);

/* A @list of strings ends with NULL, and NULL is an empty list. */
size_t text_list_count(const char *const *list);
bool text_list_has(const char *const *list, const char *text);

#endif
