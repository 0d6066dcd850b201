/* Decides what the merge of two diverged histories contains. docs/design/merges.md explains it.
 * Pure.
 *
 * A *part* is an entry of apps/ or src/, or any other entry at the top of the repository. Its
 * *version* on a side is the commit that gave it its content there.
 *
 * M1. A part comes whole from one side, except by M7.
 * M2. A version that is in the other side's history has been replaced there, and gives way.
 * M3. If both sides have changed an app, one version is taken and the other is *set aside*. The
 *     first of these decides: the app exists; it is better protected; it has not failed; it is
 *     the later one.
 * M4. If both sides have changed another part, or each version of an app has protection that the
 *     other lacks, a person must merge.
 * M5. The order of the sides does not matter, so equal facts give the same commit.
 * M6. A side that has undone its changes of a part does not count as having changed it.
 * M7. Before M3 sets a version aside, both sides' changes of the app are *combined*, if they are in
 *     different lines and the result is valid. That is not tried for a version that has failed or
 *     has gone back to older code, nor for two pushes: a push says what the whole code is. */
#ifndef COVEY_GIT_MERGE_H
#define COVEY_GIT_MERGE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/id.h"

#define MERGE_SIDES 2

struct merge_version {
    char commit[COMMIT_TEXT]; /* "": this side has never had the part */
    int64_t time;             /* of that commit, in Unix seconds */
    bool exists;
    bool has_failed;         /* as far as this node knows */
    bool is_unseen;          /* .commit is not in the other side's history */
    bool has_unseen_changes; /* nor is some change of the part, which may have been undone since */
    bool is_as_base;         /* its content is that of the sides' only merge base */
    bool protects_more;      /* the other version lacks a password or a network limit of this one */
    bool has_pushed_code;    /* since the merge base, by a push of the app or a rollback */
};

struct merge_part { /* that differs between the sides */
    bool is_app;
    bool differs_in_steps; /* the sides disagree on which release steps have run already */
    struct merge_version sides[MERGE_SIDES];
};

enum merge_verdict {
    MERGE_CLEAN,
    MERGE_SETS_ASIDE, /* the version that is not taken must be reported */
    MERGE_REFUSED,
};

struct merge_choice {
    enum merge_verdict verdict;
    unsigned side; /* whose version is taken, unless the merge is refused */
};

struct merge_choice merge_choose(const struct merge_part *part);

/* M7, for a part of which merge_choose sets a version aside. */
bool merge_may_combine(const struct merge_part *part);

#endif
