#include "agent/data/copy/watch/table.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/id.h"

#define CAPACITY_MIN 64 /* a power of two, as each capacity is */

static uint32_t *find_name_bucket(const struct table *table, uint32_t parent, const char *name)
{
    return &table->by_name[hash64_mix(hash64_string(name), parent) & (table->capacity - 1)];
}

static uint32_t *find_inode_bucket(const struct table *table, uint64_t inode)
{
    return &table->by_inode[inode & (table->capacity - 1)];
}

static void link_name(struct table *table, uint32_t row)
{
    uint32_t *bucket = find_name_bucket(table, table->rows[row].parent, table_name(table, row));

    table->rows[row].next_by_name = *bucket;
    *bucket = row;
}

static void link_inode(struct table *table, uint32_t row)
{
    uint32_t *bucket = find_inode_bucket(table, table->rows[row].inode);

    if (table->rows[row].inode == 0)
        return;
    table->rows[row].next_by_inode = *bucket;
    *bucket = row;
}

static bool grow(struct table *table)
{
    uint32_t capacity = table->capacity == 0 ? CAPACITY_MIN : 2 * table->capacity;
    struct row *rows = reallocarray(table->rows, capacity, sizeof *rows);
    uint8_t *marks = realloc(table->marks, capacity);
    uint32_t *buckets = reallocarray(NULL, capacity, 2 * sizeof *buckets);

    if (rows != NULL)
        table->rows = rows;
    if (marks != NULL)
        table->marks = marks;
    if (rows == NULL || marks == NULL || buckets == NULL) {
        free(buckets);
        return false;
    }
    free(table->by_name);
    memset(buckets, 0xff, 2 * sizeof *buckets * capacity); /* TABLE_NONE */
    table->by_name = buckets;
    table->by_inode = buckets + capacity;
    table->capacity = capacity;
    for (uint32_t row = 0; row < table->count; row++) {
        link_name(table, row);
        link_inode(table, row);
    }
    return true;
}

uint32_t table_find(const struct table *table, uint32_t parent, const char *name)
{
    uint32_t row = table->count > 0 ? *find_name_bucket(table, parent, name) : TABLE_NONE;

    while (row != TABLE_NONE &&
           (table->rows[row].parent != parent || strcmp(table_name(table, row), name) != 0))
        row = table->rows[row].next_by_name;
    return row;
}

uint32_t table_add(struct table *table, uint32_t parent, const char *name)
{
    uint32_t row = table_find(table, parent, name), at = (uint32_t)table->names.size;

    if (row != TABLE_NONE)
        return row;
    if (table->count == TABLE_ROWS_MAX || (table->count == table->capacity && !grow(table)) ||
        !text_append(&table->names, name, strlen(name) + 1))
        return TABLE_NONE;
    row = table->count++;
    table->rows[row] = (struct row){.parent = parent, .name = at};
    table->marks[row] = 0;
    link_name(table, row);
    return row;
}

void table_set_inode(struct table *table, uint32_t row, uint64_t inode)
{
    struct row *changed = &table->rows[row];
    uint32_t *at = find_inode_bucket(table, changed->inode);

    if (changed->inode == inode)
        return;
    if (changed->inode != 0) {
        while (*at != row)
            at = &table->rows[*at].next_by_inode;
        *at = changed->next_by_inode;
    }
    changed->inode = inode;
    link_inode(table, row);
}

uint32_t table_next_link(const struct table *table, uint64_t inode, uint32_t row)
{
    row = row == TABLE_NONE ? *find_inode_bucket(table, inode) : table->rows[row].next_by_inode;
    while (row != TABLE_NONE && table->rows[row].inode != inode)
        row = table->rows[row].next_by_inode;
    return row;
}

bool table_format_path(const struct table *table, uint32_t row, char *path, size_t size)
{
    size_t at = size - 1;

    path[at] = '\0';
    for (; row != TABLE_TOP; row = table->rows[row].parent) {
        const char *name = table_name(table, row);
        size_t length = strlen(name);

        if (length >= at)
            return false;
        at -= length;
        memcpy(path + at, name, length);
        if (table->rows[row].parent != TABLE_TOP)
            path[--at] = '/';
    }
    memmove(path, path + at, size - at);
    return true;
}

void table_free(struct table *table)
{
    free(table->rows);
    free(table->marks);
    free(table->by_name);
    text_free(&table->names);
    *table = (struct table){0};
}
