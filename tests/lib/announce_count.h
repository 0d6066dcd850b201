/* Counts the targets of an announcement that have not answered. */
#ifndef COVEY_TESTS_ANNOUNCE_COUNT_H
#define COVEY_TESTS_ANNOUNCE_COUNT_H

#include "agent/network/vip/announce.h"

static inline size_t announce_unanswered(const struct announce *a)
{
    size_t unanswered = 0;
    size_t i;

    for (i = 0; i < a->count; i++)
        unanswered += !a->targets[i].answered;
    return unanswered;
}

#endif
