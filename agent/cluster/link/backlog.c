#include "agent/cluster/link/backlog.h"

#include <stdlib.h>
#include <string.h>

bool backlog_add(struct backlog *backlog, const struct channel_in *in)
{
    struct backlog_entry *entry;

    if (backlog->count == BACKLOG_MAX)
        return false;
    entry = malloc(sizeof *entry + in->len);
    if (entry == NULL)
        return false;
    entry->next = NULL;
    entry->in = *in;
    entry->in.body = memcpy(entry->body, in->body, in->len);
    if (backlog->first == NULL)
        backlog->first = entry;
    else
        backlog->last->next = entry;
    backlog->last = entry;
    backlog->count++;
    return true;
}

struct backlog_entry *backlog_take(struct backlog *backlog)
{
    struct backlog_entry *entry = backlog->first;

    if (entry != NULL) {
        backlog->first = entry->next;
        backlog->count--;
    }
    return entry;
}

void backlog_clear(struct backlog *backlog)
{
    while (backlog->first != NULL)
        free(backlog_take(backlog));
}
