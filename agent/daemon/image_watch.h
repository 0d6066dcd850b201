/* Reports newer images, and has the apps updated in the window of spec.imageUpdates. A job does
 * both (tools/agentctl/worker/images_work.c). Only the first present node starts it, so a cluster
 * of any size asks a registry once a day about each image. */
#ifndef COVEY_DAEMON_IMAGE_WATCH_H
#define COVEY_DAEMON_IMAGE_WATCH_H

#include "agent/runtime/jobs/uv_job_table.h"
#include "agent/runtime/queue.h"

struct image_watch { /* begins with its first three members */
    struct self *self;
    struct queue *queue;
    struct job_table *table;
    uint64_t images; /* a hash of those that the last job was started for; 0: none was */
    mono_t due;      /* of the next job, unless the images change */
    json_t *newer;   /* the published problems about newer images, by their subjects */
    json_t *updates; /* the same for the last window */
    mono_t updates_end;
    int64_t window_end; /* Unix seconds: of the last window that has had its job */
};

void image_watch_check(struct image_watch *watch); /* call periodically */
void image_watch_close(struct image_watch *watch);

#endif
