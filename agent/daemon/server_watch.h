/* Reports what a running server says is wrong with it, although it serves: the first line of its
 * $HOME/.covey-problem. Also what it says of its apps.
 * Only the owner can make a workload a server, so no pushed app can. */
#ifndef COVEY_DAEMON_SERVER_WATCH_H
#define COVEY_DAEMON_SERVER_WATCH_H

#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/supervisor/instance/uv_instances.h"

struct server_watch {
    struct self *self;
    struct queue *queue;
    struct journal *journal;
    struct uv_instances *instances;
    uv_timer_t timer;
    struct worker *worker; /* NULL until a server runs on this node */
    bool is_reading;
};

/* Whether other apps depend on @w, which may be NULL. */
bool server_watch_is_server(const struct desired_workload *w);

void server_watch_open(struct server_watch *watch, struct self *self, struct queue *queue,
                       struct journal *journal, struct uv_instances *instances);
void server_watch_close(struct server_watch *watch); /* also one that is {0} */

#endif
