/* What one ssh key may do, and so each device that it has signed in to the page. Pure. */
#ifndef COVEY_BASE_ACCESS_KEY_H
#define COVEY_BASE_ACCESS_KEY_H

#include "proto/base/access_table.h"
#include "proto/base/id.h"

struct access_key {
    char app[NODE_NAME_MAX + 1]; /* the one app that it is limited to; "": none */
    unsigned granted;            /* a set of enum access_right */
};

/* Whether @key may run the command of @row with some arguments. */
bool access_allows(const struct access_key *key, bool needs_signatures,
                   const struct access_row *row);

#endif
