#include "agent/door/plan/failing.h"

#include <stdio.h>
#include <string.h>

static void count_reading(const struct door_stat *before, struct door_stat *stat)
{
    bool reloaded = stat->requests < before->requests || stat->errors < before->errors;
    uint64_t requests = stat->requests - (reloaded ? 0 : before->requests);
    uint64_t errors = stat->errors - (reloaded ? 0 : before->errors);

    if (requests == 0 && before->idle + 1 < DOOR_FAILING_IDLE) {
        stat->failing = before->failing;
        stat->idle = before->idle + 1;
    } else if (requests > 0 && errors > requests / 2) {
        stat->failing = before->failing + 1;
    }
}

void door_failing_update(const struct door_stats *before, struct door_stats *stats,
                         const struct desired *desired, char what[VALUE_REASON_MAX])
{
    what[0] = '\0';
    for (size_t i = 0; desired != NULL && i < stats->count; i++) {
        struct door_stat *stat = &stats->list[i];
        const struct door_stat *last = door_stats_find(before, stat->name);
        const struct desired_workload *w;
        char name[DOOR_NAME_MAX];

        snprintf(name, sizeof name, "%.*s", (int)strcspn(stat->name, "."), stat->name);
        w = desired_workload(desired, name);
        if (w == NULL || w->replicas == 0)
            continue;
        stat->version = w->digest;
        if (last != NULL && last->version == stat->version)
            count_reading(last, stat);
        if (stat->failing >= DOOR_FAILING_READINGS && what[0] == '\0')
            snprintf(what, VALUE_REASON_MAX,
                     "most requests to %.63s fail with a server error; see agentctl routes",
                     w->name);
    }
}
