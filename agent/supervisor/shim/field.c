#include "agent/supervisor/shim/field.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"

const struct shim_field *shim_field_find(const struct shim_field *table, const char *key)
{
    while (table->key != NULL && strcmp(table->key, key) != 0)
        table++;
    return table->key != NULL ? table : NULL;
}

static int read_number(const struct shim_field *field, void *member, const char *text)
{
    static const uint64_t highest[] = {[SHIM_BOOL] = 1,
                                       [SHIM_INT] = INT32_MAX,
                                       [SHIM_U32] = UINT32_MAX - 1,
                                       [SHIM_I64] = INT64_MAX,
                                       [SHIM_U64] = UINT64_MAX};
    uint64_t max = field->max != 0 ? field->max : highest[field->type];
    bool negative = strchr(text, '-') != NULL;
    char *end;
    uint64_t n;

    errno = 0;
    n = negative ? (uint64_t)strtoll(text, &end, 10) : strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || (negative ? (int64_t)n < field->min : n > max))
        return ERR_INVALID;
    if (field->type == SHIM_BOOL)
        *(bool *)member = n == 1;
    else if (field->type == SHIM_INT)
        *(int *)member = (int)n - field->bias;
    else if (field->type == SHIM_U32)
        *(uint32_t *)member = (uint32_t)n;
    else
        *(uint64_t *)member = n;
    return ERR_NONE;
}

int shim_field_read(const struct shim_field *field, void *member, const char *text)
{
    const char **strings = member;
    unsigned i = 0;

    switch (field->type) {
    case SHIM_ENUM:
        while (i < field->max && strcmp(text, field->names[i]) != 0)
            i++;
        *(unsigned *)member = i;
        return i < field->max ? ERR_NONE : ERR_INVALID;
    case SHIM_CHARS:
        snprintf(member, (size_t)field->max, "%s", text);
        return ERR_NONE;
    case SHIM_STRING:
        *strings = text;
        return ERR_NONE;
    case SHIM_STRINGS:
        while (strings[i] != NULL)
            i++;
        if (i == field->max)
            return ERR_LIMIT;
        strings[i] = text;
        return ERR_NONE;
    default:
        return read_number(field, member, text);
    }
}

const char *shim_field_format(const struct shim_field *field, const void *member,
                              char number[SHIM_NUMBER_TEXT])
{
    switch (field->type) {
    case SHIM_BOOL:
        return *(const bool *)member ? "1" : "0";
    case SHIM_INT:
        snprintf(number, SHIM_NUMBER_TEXT, "%d", *(const int *)member + field->bias);
        return number;
    case SHIM_U32:
        snprintf(number, SHIM_NUMBER_TEXT, "%" PRIu32, *(const uint32_t *)member);
        return number;
    case SHIM_I64:
        snprintf(number, SHIM_NUMBER_TEXT, "%" PRId64, *(const int64_t *)member);
        return number;
    case SHIM_U64:
        snprintf(number, SHIM_NUMBER_TEXT, "%" PRIu64, *(const uint64_t *)member);
        return number;
    case SHIM_ENUM:
        return field->names[*(const unsigned *)member];
    case SHIM_CHARS:
        return member;
    default:
        return *(const char *const *)member;
    }
}
