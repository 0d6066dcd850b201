/* Applies the changes that two sides have made to the lines of one text. Pure. */
#ifndef COVEY_GIT_THREE_WAY_LINES_H
#define COVEY_GIT_THREE_WAY_LINES_H

#include <stdbool.h>

#include "proto/base/text.h"

struct lines_side {
    const char *text;
    const char *diff; /* from the base to .text, as "git diff -U0" prints it */
};

/* Appends @base with the changes of both sides to @merged. False: they change the same line.
 *
 * Changes without a line between them conflict too, as in Git, unless @may_touch. The lines that
 * both sides insert at one place then stand there in the order of the sides; those with which both
 * insertions begin stand there once. The caller must check such a result. */
bool lines_merge(const char *base, const struct lines_side sides[2], bool may_touch,
                 struct text *merged);

#endif
