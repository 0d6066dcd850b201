#include "agent/network/proxy/plan/counts.h"

#include <string.h>

/* HAProxy updates the counters of one request at different times, so a difference of two of them
 * can shrink for a moment. It is kept at its peak, so that its recovery counts nothing. */
static uint32_t count_since(uint64_t before, uint64_t *now)
{
    *now = *now > before ? *now : before;
    return (uint32_t)(*now - before);
}

static struct request_counts *obtain_counts(struct node_event_requests *counts, uint64_t workload)
{
    for (size_t i = 0; i < counts->count; i++)
        if (counts->list[i].workload == workload)
            return &counts->list[i];
    if (counts->count == NODE_REQUESTS_MAX)
        return NULL;
    counts->list[counts->count] = (struct request_counts){.workload = workload};
    return &counts->list[counts->count++];
}

void proxy_counts_between(const struct proxy_stats *before, struct proxy_stats *now,
                          struct node_event_requests *counts)
{
    static const struct proxy_stat zero;

    counts->count = 0;
    for (size_t i = 0; before->list != NULL && i < now->count; i++) {
        struct proxy_stat *stat = &now->list[i];
        const struct proxy_stat *last = proxy_stats_find(before, stat->name);
        const char *dot = strchr(stat->name, '.');
        char name[PROXY_NAME_MAX] = "";
        struct request_counts *sum;

        if (last == NULL || before->process != now->process)
            last = &zero;
        if (dot == NULL || strchr(dot + 1, '.') != NULL || /* it is no workload's */
            (stat->good == last->good && stat->refused == last->refused &&
             stat->failed == last->failed))
            continue;
        memcpy(name, stat->name, (size_t)(dot - stat->name));
        sum = obtain_counts(counts, hash64_string(name));
        if (sum == NULL)
            continue;
        sum->good += count_since(last->good, &stat->good);
        sum->refused += count_since(last->refused, &stat->refused);
        sum->failed += count_since(last->failed, &stat->failed);
    }
}
