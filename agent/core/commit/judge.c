#include "agent/core/commit/judge.h"

#include <assert.h>

enum clock {               /* of the health timeout; the highest among the unready items counts */
             CLOCK_YIELDS, /* it runs, unless another item pauses it */
             CLOCK_PAUSED, /* it stands still, unless another item runs it */
             CLOCK_RUNS,
             CLOCK_STOPPED,
};

enum fault { /* likewise */
             FAULT_UNKNOWN,
             FAULT_ELSEWHERE, /* the item only waits, perhaps for a node that is away */
             FAULT_OWN,
};

static const struct rule {
    enum evidence_result result;
    enum clock clock;
    enum fault fault;
    bool waived; /* NOT_TRIED: the commit can become good without it */
} rules[WHY_COUNT] = {
    [WHY_READY] = {.result = EVIDENCE_PASSED},
    [WHY_ELSEWHERE] = {.result = EVIDENCE_PASSED},

    [WHY_SIGNALLED] = {.result = EVIDENCE_NOT_TRIED, .waived = true},
    [WHY_UNREADY] = {.result = EVIDENCE_NOT_TRIED, .waived = true},
    [WHY_NODE_AWAY] = {.result = EVIDENCE_NOT_TRIED, .waived = true},
    [WHY_NODE_AWAITED] = {.result = EVIDENCE_NOT_TRIED},

    [WHY_K3S_STARTING] = {EVIDENCE_TRYING, CLOCK_PAUSED, FAULT_UNKNOWN, false},
    [WHY_K3S_FAILED] = {EVIDENCE_TRYING, CLOCK_YIELDS, FAULT_OWN, false},
    [WHY_PROXY] = {EVIDENCE_TRYING, CLOCK_YIELDS, FAULT_UNKNOWN, false},
    [WHY_BUILDING] = {EVIDENCE_TRYING, CLOCK_STOPPED, FAULT_OWN, false},
    [WHY_DEPENDENCY_INSTALLS] = {EVIDENCE_TRYING, CLOCK_PAUSED, FAULT_ELSEWHERE, false},
    [WHY_DEPENDENCY] = {EVIDENCE_TRYING, CLOCK_RUNS, FAULT_ELSEWHERE, false},
    [WHY_INSTALLING] = {EVIDENCE_TRYING, CLOCK_PAUSED, FAULT_OWN, false},
    [WHY_STARTING] = {EVIDENCE_TRYING, CLOCK_RUNS, FAULT_OWN, false},

    [WHY_EXITED] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
    [WHY_BUILD_FAILED] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
    [WHY_NO_FIT] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
    [WHY_LOOPBACK] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
    [WHY_REFUSED] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
    [WHY_REQUESTS] = {EVIDENCE_FAILED, CLOCK_RUNS, FAULT_OWN, false},
};

enum evidence_result evidence_result(const struct evidence *item)
{
    assert(item->why < WHY_COUNT);
    return rules[item->why].result;
}

/* Of two items that fail, the earlier one is the cause. */
static bool explains_better(const struct evidence *item, const struct evidence *cause)
{
    if (cause == NULL)
        return true;
    if (evidence_result(item) == EVIDENCE_FAILED && evidence_result(cause) == EVIDENCE_FAILED)
        return mono_before(item->at, cause->at);
    return item->why > cause->why;
}

const struct evidence *judge_evidence(const struct evidence *items, size_t count,
                                      struct rollout_view *view)
{
    const struct evidence *cause = NULL;
    enum clock clock = CLOCK_YIELDS;
    enum fault fault = FAULT_UNKNOWN;

    for (size_t i = 0; i < count; i++) {
        const struct evidence *item = &items[i];
        const struct rule *rule = &rules[item->why];

        if (rule->result == EVIDENCE_PASSED || rule->result == EVIDENCE_NOT_TRIED) {
            view->stable_at = mono_max(view->stable_at, item->at);
            view->untried = view->untried || (rule->result == EVIDENCE_NOT_TRIED && !rule->waived);
            continue;
        }
        assert(rule->result != EVIDENCE_FAILED || item->at.ms != 0);
        clock = rule->clock > clock ? rule->clock : clock;
        fault = rule->fault > fault ? rule->fault : fault;
        view->since = mono_max(view->since, item->since);
        if (explains_better(item, cause))
            cause = item;
    }
    view->ready = cause == NULL;
    view->blocked = fault == FAULT_ELSEWHERE;
    view->waits = view->waits || clock == CLOCK_PAUSED || clock == CLOCK_STOPPED;
    if (cause != NULL && evidence_result(cause) == EVIDENCE_FAILED)
        view->fails_at = cause->at;
    /* What has failed gets no more time for an absent node. */
    assert(view->fails_at.ms == 0 || (!view->ready && !view->blocked));
    return cause;
}
