/* Finds a moment at which no file is half rewritten. These functions block.
 *
 * A program that saves a file in place has it open only for that, and the file is whole while it is
 * closed. A database or a log stays open, and must be usable at any instant, as after a power cut.
 * So an open file is waited for, until it has stayed open for long enough to count as *lasting*.
 *
 * Linux grants a read lease only on a file that nobody has open for writing, and makes the next
 * such open wait for the lease's end (fcntl(2)). That catches even a program that saves in a loop.
 */
#ifndef COVEY_DATA_COPY_INSTANT_OS_WRITERS_H
#define COVEY_DATA_COPY_INSTANT_OS_WRITERS_H

#include "agent/data/copy/instant/os_look.h"
#include "proto/base/mono.h"

#define WRITERS_PATIENCE_MS LOOK_RECENT_MS
#define WRITERS_REWRITE_MS 30000 /* instead, for a file that has become shorter */

enum writers_verdict { /* on an instant, from the best to the worst */
                       WRITERS_GOOD,
                       WRITERS_DOUBTFUL, /* another one may be better, but this one will do */
                       WRITERS_BAD,
};

/* Takes a read lease on @fd, until that is closed. Returns 0 or an errno; EAGAIN: the file is open
 * for writing, or has a mapping that may be written. */
int os_writers_lease(int fd, uid_t owner);

struct writers;

/* The file @notes, which may be missing, tells what earlier copies have found out. With
 * @takes_any_moment, no open file is waited for. NULL: no memory. */
struct writers *os_writers_open(const struct look_source *source, const char *notes,
                                bool takes_any_moment);
/* Updates those notes with the last look that was checked. @writers may be NULL. */
void os_writers_close(struct writers *writers);

/* Judges the present instant, and sets .is_open of the recent files of @look. Unless the verdict is
 * good, *@cause is one of them. */
enum writers_verdict os_writers_check(struct writers *writers, struct look *look,
                                      const struct look_entry **cause);

/* Waits until each file that a check has found open is closed or lasting, but not beyond @deadline.
 * The closed ones stay closed until os_writers_release. It ends early if a program has waited for
 * one of them for @delay_ms. */
void os_writers_await(struct writers *writers, mono_t deadline, int64_t delay_ms);
void os_writers_release(struct writers *writers);

#endif
