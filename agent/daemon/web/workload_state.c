#include "agent/daemon/web/workload_state.h"

#include "agent/core/health/deploying.h"
#include "agent/core/health/outage.h"

const char *workload_state_describe_outage(const struct status *status, const struct status_app *a)
{
    switch (outage_find(status, a)) {
    case OUTAGE_DOWN:
        return a->ready > 0 ? ", but admits no client" : "";
    case OUTAGE_NO_ADDRESS:
        return ", but unreachable";
    case OUTAGE_NO_DATABASE:
        return ", but its database is down";
    case OUTAGE_NO_DISK:
        return ", but its SD card has failed";
    case OUTAGE_NO_ROOM:
        return ", but its disk is full";
    case OUTAGE_NO_WRITES:
        return ", but takes no writes";
    case OUTAGE_SERVER_NO_WRITES:
        return ", but its database or broker takes no writes";
    case OUTAGE_NONE:
        break;
    }
    return NULL;
}

enum workload_state workload_state_find(const struct status *status, const struct status_app *a)
{
    enum outage outage = outage_find(status, a);

    if (deploying_is_starting(status, a))
        return WORKLOAD_DEPLOYING;
    if (outage_is_total(outage))
        return WORKLOAD_DOWN;
    if (a->ready < a->desired || a->suspended != NULL || outage != OUTAGE_NONE)
        return WORKLOAD_DEGRADED;
    return WORKLOAD_HEALTHY;
}

unsigned workload_state_count_ready(const struct status_app *a)
{
    return a->ready < a->desired ? a->ready : a->desired;
}

const char *workload_state_name(enum workload_state state)
{
    static const char *const names[] = {[WORKLOAD_DOWN] = "down",
                                        [WORKLOAD_DEGRADED] = "degraded",
                                        [WORKLOAD_DEPLOYING] = "deploying",
                                        [WORKLOAD_HEALTHY] = "healthy"};

    return names[state];
}
