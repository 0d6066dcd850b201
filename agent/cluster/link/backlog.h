/* Authenticated messages about records that wait for a later turn of the loop. Checking their
 * signatures takes long, and a large commit brings hundreds at once. */
#ifndef COVEY_LINK_BACKLOG_H
#define COVEY_LINK_BACKLOG_H

#include "proto/wire/channel.h"

#define BACKLOG_MAX 128 /* messages; gossip fetches again what is dropped beyond them */

struct backlog_entry {
    struct backlog_entry *next;
    struct channel_in in; /* its body points to the copy below */
    uint8_t body[];
};

struct backlog {
    struct backlog_entry *first, *last;
    size_t count;
};

/* Copies @in. False: there is no room for it. */
bool backlog_add(struct backlog *backlog, const struct channel_in *in);
/* The oldest entry, which the caller frees; NULL: there is none. */
struct backlog_entry *backlog_take(struct backlog *backlog);
void backlog_clear(struct backlog *backlog);

#endif
