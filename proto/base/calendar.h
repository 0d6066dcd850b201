/* The Gregorian calendar by days since 1970-01-01 (Howard Hinnant's days_from_civil and
 * civil_from_days). Use it instead of gmtime and timegm for any time but the present one: their
 * time_t ends in 2038 on a 32-bit Debian 12. */
#ifndef COVEY_BASE_CALENDAR_H
#define COVEY_BASE_CALENDAR_H

#include <stdint.h>

struct calendar_date {
    int64_t year;
    unsigned month; /* 1 to 12 */
    unsigned day;   /* 1 to 31 */
};

static inline int64_t calendar_floor(int64_t a, int64_t b)
{
    return a / b - (a % b < 0 ? 1 : 0);
}

int64_t calendar_days(struct calendar_date date);
struct calendar_date calendar_date(int64_t days);

#define CALENDAR_DAY_S 86400

struct calendar_time {
    struct calendar_date date;
    unsigned hour, minute, second;
};

/* Convert from and to seconds since 1970 in UTC, which may be negative. */
struct calendar_time calendar_time(int64_t seconds);
int64_t calendar_seconds(struct calendar_time moment);

/* 0 is Sunday. */
static inline int calendar_weekday(int64_t days)
{
    return (int)(days + 4 - calendar_floor(days + 4, 7) * 7); /* 1970-01-01 was a Thursday */
}

#endif
