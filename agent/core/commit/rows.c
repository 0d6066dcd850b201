#include "agent/core/commit/rows.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

struct commit_row *rows_find(const struct commit_table *table, const char *id)
{
    for (size_t i = 0; id[0] != '\0' && i < table->count; i++)
        if (table->rows[i].state != ROW_FREE && strcmp(table->rows[i].id, id) == 0)
            return (struct commit_row *)&table->rows[i];
    return NULL;
}

void rows_set(struct commit_table *table, struct commit_row *row, enum row_state state)
{
    row->state = state;
    row->stamp = ++table->stamp;
}

void rows_unload(struct commit_row *row)
{
    desired_free(row->desired);
    desired_free(row->pushed);
    row->desired = row->pushed = NULL;
}

/* How many rows have reached the state of @row after it. */
static size_t count_later(const struct commit_table *table, const struct commit_row *row)
{
    size_t count = 0;

    for (size_t i = 0; i < table->count; i++)
        count += table->rows[i].state == row->state && table->rows[i].stamp > row->stamp;
    return count;
}

static bool must_stay(const struct commit_table *table, const struct commit_row *row)
{
    if (row == table->head || row->desired != NULL || row->state == ROW_TRYING)
        return true;
    return (row->state == ROW_GOOD && count_later(table, row) < ROLLOUT_GOOD_MAX) ||
           (row->state == ROW_FAILED && count_later(table, row) < ROLLOUT_BAD_MAX);
}

static struct commit_row *find_room(struct commit_table *table, bool urgent)
{
    struct commit_row *oldest = NULL;

    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++) {
        if (row->state == ROW_FREE)
            return row;
        if (!must_stay(table, row) && (urgent || row->from.v == 0) &&
            (oldest == NULL || row->stamp < oldest->stamp))
            oldest = row;
    }
    assert(oldest != NULL || !urgent || table->count < ROWS_MAX);
    return table->count < ROWS_MAX ? &table->rows[table->count++] : oldest;
}

struct commit_row *rows_add(struct commit_table *table, const char *id, bool urgent)
{
    struct commit_row *row = rows_find(table, id);

    if (row != NULL || (row = find_room(table, urgent)) == NULL)
        return row;
    *row = (struct commit_row){0};
    snprintf(row->id, sizeof row->id, "%s", id);
    rows_set(table, row, ROW_WANTED);
    return row;
}

static void restore_row(struct commit_table *table, const char *id, enum row_state state)
{
    if (id[0] != '\0')
        rows_set(table, rows_add(table, id, true), state);
}

void rows_restore(struct commit_table *table, const struct rollout_marks *marks)
{
    for (size_t i = ROLLOUT_GOOD_MAX; i-- > 0;)
        restore_row(table, marks->good[i], ROW_GOOD);
    if (rows_find(table, marks->before) == NULL)
        restore_row(table, marks->before, ROW_TRYING);
    for (size_t i = ROLLOUT_BAD_MAX; i-- > 0;)
        restore_row(table, marks->bad[i], ROW_FAILED);
}

void rows_list_marks(const struct commit_table *table, struct rollout_marks *marks)
{
    memset(marks->good, 0, sizeof marks->good);
    memset(marks->bad, 0, sizeof marks->bad);
    for (const struct commit_row *row = table->rows; row < table->rows + table->count; row++) {
        size_t at = count_later(table, row);

        if (row->state == ROW_GOOD && at < ROLLOUT_GOOD_MAX)
            memcpy(marks->good[at], row->id, COMMIT_TEXT);
        if (row->state == ROW_FAILED && at < ROLLOUT_BAD_MAX)
            memcpy(marks->bad[at], row->id, COMMIT_TEXT);
    }
}

void rows_free(struct commit_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        rows_unload(&table->rows[i]);
}

/* A commit that was never loaded may be the newest but for the head, so the choice waits for it. */
static int64_t rank(const struct commit_table *table, const struct commit_row *row)
{
    if (row == table->head)
        return INT64_MAX;
    return row->place != 0 ? row->place : INT64_MAX - 1 - (row->state == ROW_GOOD);
}

bool rows_is_newer(const struct commit_table *table, const struct commit_row *a,
                   const struct commit_row *b)
{
    if (b == NULL || rank(table, a) != rank(table, b))
        return b == NULL || rank(table, a) > rank(table, b);
    return strcmp(a->id, b->id) > 0; /* two sides of a merge; all nodes take the same one */
}

static void keep_newer(const struct commit_table *table, struct commit_row **kept,
                       struct commit_row *row)
{
    if (row != NULL && rows_is_newer(table, row, *kept))
        *kept = row;
}

struct commit_choice rows_choose(const struct commit_table *table)
{
    struct commit_choice choice = {0};

    for (size_t i = 0; i < table->count; i++) {
        struct commit_row *row = (struct commit_row *)&table->rows[i];

        if (row->state == ROW_GOOD && (choice.good == NULL || row->stamp > choice.good->stamp))
            choice.good = row;
        else if (row->state == ROW_TRYING)
            keep_newer(table, &choice.run, row);
        else if (row->state >= ROW_PLACING && row->state <= ROW_STORING)
            keep_newer(table, &choice.prepare, row);
        else if (row->state == ROW_FAILED && row->desired != NULL)
            keep_newer(table, &choice.failed, row);
    }
    keep_newer(table, &choice.run, choice.good);
    if (choice.prepare != NULL && !rows_is_newer(table, choice.prepare, choice.run))
        choice.prepare = NULL;
    if (choice.failed != NULL && !rows_is_newer(table, choice.failed, choice.run))
        choice.failed = NULL;
    assert(choice.prepare == NULL || choice.prepare->desired != NULL);
    return choice;
}

struct commit_choice rows_follow(struct commit_table *table)
{
    struct commit_choice choice = rows_choose(table);

    for (struct commit_row *row = table->rows; row < table->rows + table->count; row++)
        if (row->state >= ROW_PLACING && row->state <= ROW_TRYING && row != choice.run &&
            row != choice.prepare)
            rows_set(table, row, ROW_REPLACED);
    return choice;
}
