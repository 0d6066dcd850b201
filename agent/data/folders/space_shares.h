/* What takes the room on a disk, for the status. Pure. */
#ifndef COVEY_FOLDERS_SPACE_SHARES_H
#define COVEY_FOLDERS_SPACE_SHARES_H

#include "proto/base/advice.h"
#include "proto/base/id.h"

#define SPACE_SHARES_SHOWN 3

enum share_kind {
    SHARE_OTHER, /* the system, and whatever Covey has not put there */
    SHARE_BACKUPS,
    SHARE_ASIDE,
    SHARE_BUILDS,
    SHARE_LOGS,
    SHARE_DATA, /* each workload has its own */
};

struct space_share {
    enum share_kind kind;
    char workload[NODE_NAME_MAX + 1]; /* of SHARE_DATA */
    uint64_t bytes;                   /* 0: there is no such share */
};

struct space_shares { /* the largest ones, the largest first; starts as {0} */
    struct space_share list[SPACE_SHARES_SHOWN];
};

void space_shares_offer(struct space_shares *shares, const struct space_share *share);

/* Each new report is an event, so a small change is not worth one. */
bool space_shares_differ(const struct space_shares *a, const struct space_shares *b);

/* Writes @lead and the list, with the command that shows the largest share on @node in detail. */
void space_shares_describe(const struct space_shares *shares, const char *lead, const char *node,
                           struct problem *problem);

#endif
