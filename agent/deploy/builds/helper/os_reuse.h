/* Gives a build the dependencies that an earlier build of its app has installed.
 *
 * A build declares them in $TMPDIR/dependencies, by lines with patterns as in overlay_matches:
 *
 *   keep .venv               what it has installed
 *   from requirements.txt    the sources that decide what is installed
 *   copy .cache              the kept files that a build writes in place
 *   move bin                 the kept text files that may have the result's path
 *
 * If the next build has the same command and settings, and none of those sources has changed, it
 * starts with the kept files. They are hard links to root's files in folders of its own, so it can
 * replace them, and cannot change the earlier result. These functions block. */
#ifndef COVEY_BUILDS_HELPER_OS_REUSE_H
#define COVEY_BUILDS_HELPER_OS_REUSE_H

#include "agent/deploy/builds/helper/os_job.h"
#include "proto/base/text.h"

#define REUSE_DECLARATION_MAX 16384  /* bytes; a longer one is ignored */
#define REUSE_MOVED_MAX (256 * 1024) /* bytes of a file in which the path is replaced */
#define REUSE_CANDIDATES_MAX 8       /* the newest results that are compared */

struct reuse {             /* starts as {0} */
    char folder[PATH_MAX]; /* the earlier result; "": there is none */
    bool copies_all;       /* a build of this app has failed to write to a link */
    struct text keep, from, copy, move;
};

/* Finds the newest result whose dependencies fit @job, or leaves @reuse without a folder. Errors:
 * ERR_BUSY (the job was cancelled). */
int reuse_find(struct job *job, struct reuse *reuse, struct err *err);

/* Puts them into job->result, which has only the sources. No command may be running. Errors:
 * ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int reuse_fill(const struct job *job, const struct reuse *reuse, struct err *err);

/* Stores what the finished command has declared. If that fails, the next build installs again. */
void reuse_remember(const struct job *job, const struct reuse *reuse);

void reuse_free(struct reuse *reuse);

#endif
