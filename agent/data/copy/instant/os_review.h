/* Compares a folder with a look that was taken of it. These functions block. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_REVIEW_H
#define COVEY_DATA_COPY_INSTANT_OS_REVIEW_H

#include "agent/data/copy/instant/os_look.h"

/* Whether no directory has gained or lost an entry since @look. It reads no directory, and waits
 * for the watcher until @deadline, which may be MONO_ZERO. */
bool os_look_has_same_names(const struct look *look, const struct look_source *source,
                            mono_t deadline);

/* Whether no checkpoint has ended for the tables of the second look @look since @first began. */
bool os_look_has_same_checkpoints(const struct look *look, const struct look_source *source,
                                  const struct look *first);

struct look_review {
    bool holds;        /* the directories and plain files are as in the look */
    char changed[128]; /* unless it holds: the beginning of a path, or "" for a removal */
};

/* Errors: those of os_folder_walk and os_scope_ask. */
int os_look_review(const struct look *look, const struct look_source *source,
                   struct look_review *review, struct err *err);

/* The first reads the large files before they are sent. The second does so again afterwards, if
 * they have changed, and returns whether all have only grown. It notes those as finished. */
void os_look_read_large(struct look *look, const struct look_source *source);
bool os_look_review_large(struct look *look, const struct look_source *source);

#endif
