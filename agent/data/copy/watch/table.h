/* What a watcher knows of each name in its folder. A row is never removed, and comes after that of
 * its directory, so one pass in their order goes down the tree. Pure. */
#ifndef COVEY_DATA_COPY_WATCH_TABLE_H
#define COVEY_DATA_COPY_WATCH_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/text.h"

#define TABLE_ROWS_MAX 2000000
#define TABLE_TOP 0 /* the row of the folder itself */
#define TABLE_NONE UINT32_MAX

struct row {
    uint64_t inode;      /* a hash of its file handle; 0: it does not exist. See table_set_inode */
    uint64_t print;      /* its part of the folder's fingerprint */
    uint64_t changed_at; /* the stamp (os_look.h) at which its last change was found */
    uint32_t blocks;     /* of 512 bytes; hard links share them */
    uint32_t parent;
    uint32_t name; /* where that is in .names */
    uint32_t next_by_name, next_by_inode;
    bool is_directory, is_cache, has_links;
    bool counts; /* it exists, and a copy has it */
};

struct table { /* starts as {0} */
    struct row *rows;
    uint8_t *marks; /* the user's, for each row; apart, so that a pass over them is quick */
    uint32_t count, capacity;
    uint32_t *by_name, *by_inode; /* .capacity buckets each */
    struct text names;
};

/* Returns the row of @name in the directory @parent, or TABLE_NONE. */
uint32_t table_find(const struct table *table, uint32_t parent, const char *name);

/* The same, but it adds the row if need be, and may then move all rows. The first one is TABLE_TOP,
 * with the parent TABLE_NONE. TABLE_NONE: the table is full, or there is no memory. */
uint32_t table_add(struct table *table, uint32_t parent, const char *name);

void table_set_inode(struct table *table, uint32_t row, uint64_t inode);

/* Returns the row with @inode after @row, or with TABLE_NONE the first. TABLE_NONE: no more. */
uint32_t table_next_link(const struct table *table, uint64_t inode, uint32_t row);

static inline const char *table_name(const struct table *table, uint32_t row)
{
    return table->names.data + table->rows[row].name;
}

/* Writes the path of @row below the top, which itself has "". False: it needs more than @size. */
bool table_format_path(const struct table *table, uint32_t row, char *path, size_t size);

void table_free(struct table *table); /* leaves {0} */

#endif
