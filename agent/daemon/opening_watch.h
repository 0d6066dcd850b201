/* Reports the apps that run with an opening which their next push would close, or that have a
 * way around their password or a secret in plain text (docs/design/findings.md). A job reads an app
 * when the revision that it runs changes, so agentd knows neither Compose nor a language. */
#ifndef COVEY_DAEMON_OPENING_WATCH_H
#define COVEY_DAEMON_OPENING_WATCH_H

#include "agent/runtime/jobs/uv_job_table.h"
#include "agent/runtime/queue.h"

struct opening_watch { /* begins with its first three members */
    struct self *self;
    struct queue *queue;
    struct job_table *table;
    json_t *checked;  /* the revision of each app that the findings are about */
    json_t *bypassed; /* the set of apps that have a way around their password */
    uint64_t state;   /* a hash of the desired state that was last compared with those */
    bool has_failed;  /* the last job has left an app out, so another follows at .retry */
    mono_t retry;
};

/* Call after each change of the node, and periodically. */
void opening_watch_check(struct opening_watch *watch);

bool opening_watch_is_busy(const struct opening_watch *watch);
void opening_watch_close(struct opening_watch *watch);

#endif
