/* Drains the connections of virtual addresses before they move to another node. The calls block,
 * and need a different thread from os_haproxy, which may be starting HAProxy meanwhile. */
#ifndef COVEY_PROXY_OS_DRAIN_H
#define COVEY_PROXY_OS_DRAIN_H

#include "agent/supervisor/process/os_shim.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"
#include "proto/base/text.h"

#define OS_DRAIN_CLOSE_MS 100 /* how long responses carry "Connection: close" */
#define OS_DRAIN_FINISH_MS 90 /* how long open requests may take after that */

/* Drains @vips so that no request is lost if they move right afterwards. First, responses carry
 * "Connection: close"; then new connections are blocked; then the remaining ones are closed. Takes
 * a little more than OS_DRAIN_CLOSE_MS + OS_DRAIN_FINISH_MS, but ends by @until and cuts longer
 * requests. @shims comes from os_haproxy_shims. */
void os_drain(const struct os_shims *shims, const struct addr *vips, size_t count, mono_t until);

/* Before os_drain, a drain of the node waits for the open requests in these steps. */
enum os_drain_step {
    OS_DRAIN_FIRST, /* from now on, responses carry "Connection: close" */
    OS_DRAIN_WAIT,  /* pauses */
    OS_DRAIN_BLOCK, /* blocks new connections for up to a second, and pauses */
    OS_DRAIN_LAST,  /* undoes the first step, or os_drain after a move; lists nothing */
};

/* Takes @step for @vips, then appends each HAProxy's reply to "show sess" to @sessions. Returns
 * whether a HAProxy runs that has not answered. */
bool os_drain_look(const struct os_shims *shims, const struct addr *vips, size_t count,
                   enum os_drain_step step, struct text *sessions);

#endif
