#include "agent/data/copy/retention.h"

#include <assert.h>

#include "proto/wire/points.h"

#define DAY_S 86400
#define WEEK_S 604800
#define MONDAY_S 259200 /* 1970 began three days after a Monday */
#define UNWANTED SIZE_MAX

/* Whether copy @at is the oldest undamaged one of its period. */
static bool is_first(const struct retained *copies, size_t count, size_t at, int64_t period_s)
{
    size_t older = at + 1;

    while (older < count && copies[older].damaged)
        older++;
    return !copies[at].damaged && (older == count || (copies[older].time + MONDAY_S) / period_s !=
                                                         (copies[at].time + MONDAY_S) / period_s);
}

static bool is_pinned(const struct retention *retention, const struct retained *copy)
{
    return copy->time != 0 && !copy->damaged &&
           (copy->time == retention->pinned[0] || copy->time == retention->pinned[1]);
}

/* Counts a member of a series in *@seen, and returns the better of @rank and its place there. */
static size_t place_in_series(size_t rank, size_t *seen, uint32_t kept)
{
    size_t place = (*seen)++;

    return place < kept && place < rank ? place : rank;
}

/* A restore that is tried again and again must not push out what it is to go back to. */
static size_t rank_replaced(size_t place)
{
    if (place == 0)
        return 0;
    return place < POINTS_KEEP ? UNWANTED - 1 : UNWANTED;
}

size_t retention_choose(const struct retention *retention, const struct retained *copies,
                        size_t count)
{
    size_t recent = 0, days = 0, weeks = 0, points = 0, restores = 0, worst = 0, worst_rank = 0;
    uint64_t bytes = 0;

    assert(retention->newest >= 1);
    for (size_t i = 0; i < count; i++) {
        size_t rank = copies[i].is_replaced ? rank_replaced(restores++)
                                            : place_in_series(UNWANTED, &recent, retention->newest);

        if (is_first(copies, count, i, DAY_S))
            rank = place_in_series(rank, &days, retention->daily);
        if (is_first(copies, count, i, WEEK_S))
            rank = place_in_series(rank, &weeks, retention->weekly);
        if (copies[i].is_of_point)
            rank = place_in_series(rank, &points, POINTS_KEEP);
        if (is_pinned(retention, &copies[i]))
            rank = 0;
        if (i > 0 && rank >= worst_rank) {
            worst = i;
            worst_rank = rank;
        }
        bytes += i + 1 < count ? copies[i].added : copies[i].bytes;
    }
    return worst_rank == UNWANTED || bytes > retention->max_bytes ? worst : 0;
}

bool retention_is_short(const struct retention *retention, const struct retained *copies,
                        size_t count, bool was_short)
{
    struct retention unlimited = *retention;
    size_t days = 0, weeks = 0;

    unlimited.max_bytes = UINT64_MAX;
    if (retention_choose(retention, copies, count) != retention_choose(&unlimited, copies, count))
        return true;
    for (size_t i = 0; i < count; i++) {
        days += is_first(copies, count, i, DAY_S);
        weeks += is_first(copies, count, i, WEEK_S);
    }
    return was_short &&
           (count < retention->newest || days < retention->daily || weeks < retention->weekly);
}
