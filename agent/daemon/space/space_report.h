/* Reports a disk that is short of room, with what takes the room. */
#ifndef COVEY_DAEMON_SPACE_REPORT_H
#define COVEY_DAEMON_SPACE_REPORT_H

#include "agent/data/folders/os_space.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct space_report { /* begins with its first two members */
    struct self *self;
    struct queue *queue;
    /* Its own, because a survey reads every backup and must not delay the stop of a filler. */
    struct worker *worker;
    atomic_bool is_closed;
    bool is_surveying;
    mono_t due; /* the next survey */
    struct space_shares shares;
    char reported[PROBLEM_WHAT_MAX]; /* "": the disk has room */
};

/* Takes a reading of the disk, of which @reserve bytes should be free. */
void space_report_update(struct space_report *report, const struct os_space_disk *disk,
                         uint64_t reserve);
void space_report_close(struct space_report *report);

#endif
