/* One key of a specification, a record or a request, and the member of its struct. */
#ifndef COVEY_SHIM_FIELD_H
#define COVEY_SHIM_FIELD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SHIM_NUMBER_TEXT 24

enum shim_type {
    SHIM_BOOL,
    SHIM_INT,
    SHIM_U32, /* without UINT32_MAX, which is no id to the kernel */
    SHIM_I64,
    SHIM_U64,
    SHIM_ENUM,    /* one of @max @names */
    SHIM_CHARS,   /* char[@max]; a longer text is cut */
    SHIM_STRING,  /* a pointer into the text, or NULL */
    SHIM_STRINGS, /* at most @max such pointers and NULL; the key stands once for each */
};

struct shim_field {
    const char *key; /* NULL ends a table */
    enum shim_type type;
    size_t offset;
    int64_t min;  /* of a number in the text */
    uint64_t max; /* likewise; 0: what the type holds */
    int bias;     /* is added to a SHIM_INT in the text */
    const char *const *names;
};

/* NULL: @table has no such key. */
const struct shim_field *shim_field_find(const struct shim_field *table, const char *key);

/* Stores @text in @member. Errors: ERR_INVALID, ERR_LIMIT (the list is full). */
int shim_field_read(const struct shim_field *field, void *member, const char *text);

/* Returns the text of @member, which may lie in @number; NULL for a pointer that is NULL. */
const char *shim_field_format(const struct shim_field *field, const void *member,
                              char number[SHIM_NUMBER_TEXT]);

#endif
