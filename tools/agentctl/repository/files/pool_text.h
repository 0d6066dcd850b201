/* Rewrites the addresses of a pool in the text of a file, which keeps its layout. Pure. */
#ifndef COVEY_AGENTCTL_ADMIN_POOL_TEXT_H
#define COVEY_AGENTCTL_ADMIN_POOL_TEXT_H

#include "proto/base/id.h"
#include "proto/base/text.h"

struct pool_move {
    struct addr old_first, old_last;
    struct addr first, last;
};

/* Whether the new range consists of host addresses of the network of @own. */
bool pool_text_fits(const struct pool_move *move, const struct addr *own, unsigned prefix);

/* Appends @text to @out, with the new range for the old one and each address of the old pool at its
 * position in the new one. @out NULL: the file is only searched. @notes gets a line for each
 * change, and for each other address of the old pool's /24 if the pool leaves that. Returns whether
 * @out differs from @text. */
bool pool_text_rewrite(const struct pool_move *move, const char *path, const char *text,
                       struct text *out, struct text *notes);

#endif
