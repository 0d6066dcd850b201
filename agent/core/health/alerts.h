/* The agents' own alerts, which need no monitoring server. Each finding of findings.h is a
 * pending alert, and fires when it has lasted for its condition's delay. Pure. */
#ifndef COVEY_CORE_HEALTH_ALERTS_H
#define COVEY_CORE_HEALTH_ALERTS_H

#include "agent/core/health/conditions.h"
#include "agent/core/health/next_step.h"
#include "proto/base/mono.h"

#define ALERTS_MAX 256
#define ALERTS_INTERVAL_MS 5000 /* the longest interval between calls of alerts_update */
#define ALERTS_HOLD_MS 20000    /* an alert ends when its condition has been false for this long */
#define ALERTS_INTERMITTENT_HOLD_MS 60000 /* the same for an intermittent condition */

struct alert {
    const struct condition *condition;
    char subject[RECORD_KEY_MAX];
    char summary[FINDING_SUMMARY_MAX];
    struct step_names names;
    int64_t since;      /* Unix seconds */
    mono_t first, last; /* when the delay started, and when the condition was last true */
    bool fires;
};

struct alerts {
    struct alert list[ALERTS_MAX]; /* firing and pending */
    size_t count;
    mono_t updated;
};

/* Adds, fires and ends alerts according to @status. Findings beyond ALERTS_MAX are left out. */
void alerts_update(struct alerts *alerts, const struct status *status, mono_t now);

/* Whether the condition of @alert was true at the last update, or is intermittent. An alert stays
 * in the list for a while after that, so that a short gap does not cause a second notification. */
bool alerts_is_active(const struct alerts *alerts, const struct alert *alert);

#endif
