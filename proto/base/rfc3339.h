/* Timestamps as RFC 3339 text. Times are microseconds since 1970 in UTC. */
#ifndef COVEY_BASE_RFC3339_H
#define COVEY_BASE_RFC3339_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RFC3339_TEXT 28 /* "2026-01-31T09:30:00.000001Z" and the terminating zero */
#define RFC3339_MAX INT64_C(253402300799999999) /* the end of the year 9999 */
#define RFC3339_SECOND INT64_C(1000000)

/* Writes @us in UTC with @decimals digits (0 to 6) after the seconds, and returns the length. A
 * time outside 0 to RFC3339_MAX gives "" and 0. */
size_t rfc3339_format(int64_t us, unsigned decimals, char text[RFC3339_TEXT]);

/* Parses exactly @len bytes such as "2026-01-31T09:30:00.5+01:00": the date, 'T' or a space, the
 * time, up to 9 decimals of which 6 count, and 'Z' or an offset. False for anything else, and for a
 * time outside 0 to RFC3339_MAX. */
bool rfc3339_parse(const char *text, size_t len, int64_t *us);

/* The same for a string, which may be NULL. Returns 0 if it is no such time. */
int64_t rfc3339_read(const char *text);

#endif
