/* One health probe: HTTP, TCP or exec, bounded in time, answered exactly once.
 *
 * An HTTP probe with an origin asks as a visitor of that Route does. If that answer does not pass,
 * it asks again with the replica's address as the host, and the second answer decides: a page for
 * health checks may exist only there. A redirect passes, but the probe may follow it to report a
 * server error there as a refusal. */
#ifndef COVEY_INSTANCE_UV_PROBE_H
#define COVEY_INSTANCE_UV_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/core/event.h"
#include "agent/desired/desired.h"
#include "proto/base/id.h"

#define PROBE_REASON_MAX 128
#define PROBE_REDIRECTS_MAX 3

struct uv_loop_s;
struct uv_probe; /* one under way */

struct probe_details { /* see struct node_event_probe */
    enum probe_contact contact;
    uint16_t refusal;
    bool is_redirected;
};

struct uv_probe_spec { /* borrowed for the call */
    const struct desired_probe *probe;
    struct addr target; /* HTTP, TCP */
    uint16_t inside;    /* the number of that port in an image, for messages; 0: the same */
    int64_t timeout_ms;
    bool only_connects;      /* an HTTP probe is made as a TCP probe */
    bool follows_redirect;   /* if the probe accepts client errors, as a pushed app's does */
    bool explains;           /* exec: the first line of its output is the reason of a failure */
    const char *const *argv; /* exec: in the place of the probe's command; NULL: that */
    const char *const *env;  /* exec; NULL-terminated */
    /* @reason of a failure or a refusal, else "". */
    void (*done)(void *context, bool success, const char *reason, struct probe_details details);
    void *context; /* freed by the caller in done, if at all */
};

/* Starts it; done is called later, always, and *probe is of no more use from then on. Returns
 * ERR_NOMEM, and done is not called then. */
int uv_probe_start(struct uv_loop_s *loop, const struct uv_probe_spec *spec,
                   struct uv_probe **probe);

/* Ends it before its time; calls done, as a failure, at once. */
void uv_probe_cancel(struct uv_probe *probe);

#endif
