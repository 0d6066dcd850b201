/* The one place where agentctl waits for a condition. tests/check_layers.sh refuses a sleep in its
 * other files. */
#ifndef COVEY_AGENTCTL_LIB_WAIT_WAIT_H
#define COVEY_AGENTCTL_LIB_WAIT_WAIT_H

#include <signal.h>

#include "proto/base/mono.h"
#include "tools/agentctl/lib/agentctl.h"

/* What a check has found. With every state but WAIT_DONE, its error says why. */
enum wait_state {
    WAIT_DONE,
    WAIT_FAILED,
    WAIT_PENDING, /* without an error, the deadline ends the wait with ERR_NONE */
    WAIT_SILENT,  /* no answer, as while an agent restarts; it fails after silence_ms */
};

struct wait {
    const struct context *context; /* for the check, like the next */
    void *subject;

    /* A check may change these two. */
    mono_t end; /* see wait_deadline; MONO_NEVER: there is none */
    int interval_ms;

    int64_t silence_ms;
    bool pauses_first;       /* the condition cannot hold at once */
    const sigset_t *signals; /* blocked by the caller; one of them ends a pause. May be NULL. */

    /* wait_until sets these for the check. */
    unsigned checks;     /* before this one */
    bool is_interrupted; /* one of the signals has ended the last pause */
};

/* Calls @check, with a pause of interval_ms between the calls, until it is done or has failed, the
 * silence is too long, or the deadline has passed. Returns the error of the last check, each of
 * which begins without one. @err may be NULL. */
int wait_until(struct wait *wait, enum wait_state (*check)(struct wait *wait, struct err *err),
               struct err *err);

mono_t wait_deadline(int64_t ms); /* from now */

/* --timeout if it is given, else @default_s. */
long wait_timeout_s(const struct context *context, long default_s);

/* For a check: sets @err to ERR_TIMEOUT with the message for the deadline. Returns WAIT_PENDING. */
enum wait_state wait_pending(struct err *err, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
