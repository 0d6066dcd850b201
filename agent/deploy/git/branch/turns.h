/* The commits on top of which commands on this node are about to commit. A node takes a turn first,
 * and then asks the others for theirs, so of two nodes at least one sees the other. Pure. */
#ifndef COVEY_GIT_BRANCH_TURNS_H
#define COVEY_GIT_BRANCH_TURNS_H

#include "agent/desired/desired.h"
#include "proto/base/mono.h"

#define TURNS_MAX 32  /* a further one replaces the oldest */
#define TURN_MS 20000 /* after this, the command is taken to have died */

struct turns { /* {0} is empty */
    struct turn {
        char parent[COMMIT_TEXT]; /* "": it is for the first commit */
        mono_t until;
    } items[TURNS_MAX]; /* the oldest first */
    size_t count;
};

/* A turn that was used need not be given back, because nobody commits on its parent again. */
void turns_take(struct turns *turns, const char *parent, mono_t now);
void turns_give_back(struct turns *turns, const char *parent);

/* @is_git_busy: a commit may still be on its way to the branch, so no turn has expired. */
bool turns_is_taken(const struct turns *turns, const char *parent, mono_t now, bool is_git_busy);

#endif
