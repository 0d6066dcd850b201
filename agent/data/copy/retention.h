/* Which copies of a folder are kept. Pure.
 *
 * The newest copies protect against a dead card. Older ones protect against a mistake that is
 * noticed late, so the first copy of each recent day and week is kept too. Only days and weeks that
 * have a copy count, so neither an outage nor a wrong clock makes copies expire. */
#ifndef COVEY_DATA_COPY_RETENTION_H
#define COVEY_DATA_COPY_RETENTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RETENTION_DAILY 14 /* for k3s' data, which has no manifest */
#define RETENTION_WEEKLY 8

struct retention {
    uint32_t newest;        /* at least 1 */
    uint32_t daily, weekly; /* days start at 00:00 UTC, and weeks on Monday */
    uint64_t max_bytes;
    int64_t pinned[2]; /* the times of copies that stay besides those series; 0: none */
};

struct retained {
    int64_t time;   /* Unix seconds */
    uint64_t bytes; /* on the disk, as if it shared no file */
    uint64_t added; /* of those, what it does not share with the next older copy */
    bool damaged;
    bool is_of_point; /* as many of these stay as there are restore points */
    bool is_replaced; /* it has what a restore has replaced. These are a series of their own */
};

/* Returns the index of the next copy to remove from @copies, which are sorted newest first; 0:
 * none. The newest copy always stays. Beyond max_bytes the three series are shortened in turn, so
 * that some copies of each age remain; but first that of restores, down to its newest. */
size_t retention_choose(const struct retention *retention, const struct retained *copies,
                        size_t count);

/* Whether the history of @copies is shorter than @retention asks for because of max_bytes. Ask
 * before each retention_choose. @was_short is the last answer for the same @retention: it holds
 * until the history has grown to its full length again. */
bool retention_is_short(const struct retention *retention, const struct retained *copies,
                        size_t count, bool was_short);

#endif
