/* Chooses the one line of a failed build's output that is shown as its cause. Pure.
 *
 * In this order: the first message that begins with a file and a line and is no warning; the first
 * line with "error:", if possible one that has more than a code; the last line that is not make's
 * own summary. It only chooses what to show; the exit status decides whether the build failed.
 *
 * It also notices an unreachable server. pip, npm and Go have no exit status for that, so their
 * output is the only evidence. A mistake costs nothing but retries. */
#ifndef COVEY_BUILDS_HELPER_CAUSE_H
#define COVEY_BUILDS_HELPER_CAUSE_H

#include <stdbool.h>
#include <stddef.h>

#define BUILD_CAUSE_MAX 240 /* bytes of a line, terminating zero included; the rest is cut */
#define BUILD_LINE_MAX 1024 /* bytes of a line that are examined */

/* Starts as {0}. */
struct build_cause {
    char best[BUILD_CAUSE_MAX]; /* without control characters; "" if there was no output */
    int rank;
    const char *network;       /* the first network error, a static string; NULL: none */
    bool lacks_memory;         /* a program has said that it, or its child, ran out of memory */
    bool was_denied;           /* a program has said that it lacks a permission */
    char line[BUILD_LINE_MAX]; /* the unfinished line */
    size_t len;
};

/* Takes any bytes. A line counts when its line end has been fed. */
void build_cause_feed(struct build_cause *cause, const char *bytes, size_t size);

#endif
