/* Judges a commit by evidence: one item for each instance or workload that differs from the last
 * good state, and one each for the builds, the reverse proxy and k3s. Pure. An item carries a code,
 * and one table says what each code means. No decision reads an item's text. */
#ifndef COVEY_CORE_COMMIT_JUDGE_H
#define COVEY_CORE_COMMIT_JUDGE_H

#include "agent/core/machine/rollout.h"
#include "agent/desired/desired.h"

enum evidence_result { EVIDENCE_PASSED, EVIDENCE_NOT_TRIED, EVIDENCE_TRYING, EVIDENCE_FAILED };

/* A later code explains a failure better than an earlier one. */
enum evidence_why {
    WHY_READY,     /* it runs here and is ready; it counts from .at */
    WHY_ELSEWHERE, /* a peer runs it, and that peer's verdict is awaited */

    WHY_SIGNALLED,    /* its process got the new files while it ran, and may have refused them */
    WHY_UNREADY,      /* a peer runs it, but has not found it ready */
    WHY_NODE_AWAY,    /* no present node runs it */
    WHY_NODE_AWAITED, /* the same, and this very commit has changed it */

    WHY_K3S_STARTING,
    WHY_K3S_FAILED,
    WHY_PROXY,               /* HAProxy rejects the configuration */
    WHY_BUILDING,            /* a build or download of the commit is not finished */
    WHY_DEPENDENCY_INSTALLS, /* it waits for something that waits for packages */
    WHY_DEPENDENCY,          /* it waits for another workload, its turn or its standby */
    WHY_INSTALLING,          /* it waits for packages, preStart or a probe's delay, or computes */
    WHY_STARTING,            /* its process or its probe is not ready */

    WHY_EXITED, /* it keeps exiting, and has failed at .at */
    WHY_BUILD_FAILED,
    WHY_NO_FIT,   /* it fits no node */
    WHY_LOOPBACK, /* no client on another machine can reach it */
    WHY_REFUSED,  /* it refuses reloaded files or its visitors, or fails its liveness probe */
    WHY_REQUESTS, /* its requests fail clearly more often than those of the old version */
    WHY_COUNT
};

struct evidence {
    enum evidence_why why;
    const struct desired_workload *workload; /* NULL: the item is about no single workload */
    uint8_t stage;               /* enum value_culprit_stage, for the report of a failure */
    mono_t since;                /* TRYING: when its time began; 0 ms: with the commit */
    mono_t at;                   /* see the codes; 0 ms: none */
    char text[VALUE_REASON_MAX]; /* for people */
    uint8_t detail_at;           /* where .text has passed its verdict, and says why; or 0 */
    char log[INSTANCE_MAX];      /* the process whose log explains it; "": none */
    int64_t log_since;           /* Unix seconds: its first start with this commit */
};

enum evidence_result evidence_result(const struct evidence *item);

/* Adds what follows from @items to @view, whose members about peers stay as they are. Returns the
 * item that best explains why the commit is not ready, or NULL if it is ready. */
const struct evidence *judge_evidence(const struct evidence *items, size_t count,
                                      struct rollout_view *view);

#endif
