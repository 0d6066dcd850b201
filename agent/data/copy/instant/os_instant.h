/* Finds an instant at which a folder is whole, while its programs run, and stages the files that
 * they may write again. docs/design/copies.md has the rules. These functions block. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_INSTANT_H
#define COVEY_DATA_COPY_INSTANT_OS_INSTANT_H

#include "agent/data/copy/instant/os_stage.h"
#include "agent/data/copy/instant/os_writers.h"

#define INSTANT_WAIT_MS 60000 /* for a good instant */

struct instant_search {
    const struct look_source *source;
    struct stage *stage;
    struct writers *writers;
    const char *const *groups; /* the control groups of the programs; the list ends with NULL */
    int64_t pause_ms;          /* the longest time for which they are frozen */
    bool may_lock;             /* a SQLite file without WAL, if nothing can be frozen */
    int connection;            /* the search ends when the peer closes this socket */
};

/* Sets @look, and builds the stage's tree. After the first instant, the caller must still show by
 * os_look_review that the plain files were as in @look. Errors: ERR_TIMEOUT (no good instant was
 * found), ERR_UNREACHABLE, and those of os_look_take and os_stage.h. */
int os_instant_find(const struct instant_search *search, struct look_rule rule, struct look *look,
                    struct err *err);

#endif
