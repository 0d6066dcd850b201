#include "proto/base/text.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CAPACITY_MIN 256

bool text_reserve(struct text *text, size_t size)
{
    size_t capacity = text->capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * text->capacity;
    char *grown = NULL;

    if (text->failed || (text->data != NULL && text->capacity - text->size > size))
        return !text->failed;
    if (size < SIZE_MAX / 4 && text->size < SIZE_MAX / 4) {
        if (capacity <= text->size + size)
            capacity = text->size + size + 1;
        grown = realloc(text->data, capacity);
    }
    if (grown == NULL) {
        text->failed = true;
        return false;
    }
    grown[text->size] = '\0';
    text->data = grown;
    text->capacity = capacity;
    return true;
}

bool text_append(struct text *text, const void *bytes, size_t size)
{
    if (!text_reserve(text, size))
        return false;
    if (size > 0)
        memcpy(text->data + text->size, bytes, size);
    text->size += size;
    text->data[text->size] = '\0';
    return true;
}

void text_vput(struct text *text, const char *format, va_list args)
{
    size_t needed = 0;

    /* The first attempt usually fits; if not, it tells how much the second needs. */
    while (text_reserve(text, needed)) {
        size_t available = text->capacity - text->size;
        va_list copy;
        int len;

        va_copy(copy, args);
        len = vsnprintf(text->data + text->size, available, format, copy);
        va_end(copy);
        if (len >= 0 && (size_t)len < available) {
            text->size += (size_t)len;
            return;
        }
        text->data[text->size] = '\0';
        text->failed = len < 0;
        needed = (size_t)len;
    }
}

void text_put(struct text *text, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    text_vput(text, format, args);
    va_end(args);
}

void text_truncate(struct text *text, size_t size)
{
    if (size >= text->size)
        return;
    text->size = size;
    text->data[size] = '\0';
}

char *text_take(struct text *text)
{
    char *string = NULL;

    if (text_reserve(text, 0)) {
        string = text->data;
        text->data = NULL;
    }
    text_free(text);
    return string;
}

void text_free(struct text *text)
{
    free(text->data);
    *text = (struct text){0};
}

void text_join(char *list, size_t size, const char *separator, const char *format, ...)
{
    size_t used = strlen(list);
    va_list args;

    if (used > 0)
        snprintf(list + used, size - used, "%s", separator);
    used += strlen(list + used);
    va_start(args, format);
    vsnprintf(list + used, size - used, format, args);
    va_end(args);
}

bool text_equals(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

bool text_ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);

    return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

bool text_starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

bool text_next_line(const char **rest, char *line, size_t size)
{
    size_t length = strcspn(*rest, "\n");

    if (**rest == '\0')
        return false;
    snprintf(line, size, "%.*s", (int)(length < size ? length : size), *rest);
    *rest += length + ((*rest)[length] == '\n');
    return true;
}

size_t text_list_count(const char *const *list)
{
    size_t count = 0;

    while (list != NULL && list[count] != NULL)
        count++;
    return count;
}

bool text_list_has(const char *const *list, const char *text)
{
    for (; list != NULL && *list != NULL; list++)
        if (strcmp(*list, text) == 0)
            return true;
    return false;
}
