/* Submits long work to an agent, and follows it to its end. The work does not depend on agentctl.
 * Each kind keeps the route that Covey 0.7 has for it, so a Pi of either release can do it. */
#ifndef COVEY_AGENTCTL_LIB_JOBS_CALL_H
#define COVEY_AGENTCTL_LIB_JOBS_CALL_H

#include "proto/base/mono.h"
#include "tools/agentctl/lib/agentctl.h"

struct job_call {
    const struct context *context;
    const struct job_route *route;
    json_t *order;
    void *own;  /* for the route */
    mono_t end; /* of the whole call; MONO_ZERO: there is none */

    json_t *state;   /* the agent's last answer, which the caller releases */
    unsigned asked;  /* the route's earlier calls of the same function */
    mono_t busy_end; /* one more attempt to submit it begins after this */
    bool is_late;    /* this is that attempt */
    bool is_accepted;
    bool is_done; /* the route sets it */
};

struct job_route {
    int (*submit)(struct job_call *call, struct err *err);
    /* Renews .state and prints what is new. ERR_NOTFOUND: the agent has forgotten the job. */
    int (*read)(struct job_call *call, struct err *err);
    int (*cancel)(struct job_call *call, struct err *err); /* NULL: Ctrl-C ends only agentctl */
    int interval_ms;
    int busy_code;      /* after this error of .submit, it is tried again */
    int64_t busy_ms;    /* for so long; 0: without a limit */
    int64_t silence_ms; /* for which .read may fail */
};

/* ERR_NONE: the job has ended, and call->state says how. After an error with call->is_accepted, its
 * result is unknown. */
int job_call_run(struct job_call *call, struct err *err);

/* For a route: makes the answer to this request call->state, which stays after an error. */
int job_call_ask(struct job_call *call, const char *method, const char *path, const json_t *body,
                 struct err *err);

#endif
