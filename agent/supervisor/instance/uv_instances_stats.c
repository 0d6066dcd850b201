/* What instances use. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/process/os_process_cpu.h"

static bool is_listed(const struct instance_stats *stats, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(stats[i].name, name) == 0)
            return true;
    return false;
}

void uv_instances_stats(struct uv_instances *instances, struct instance_stats **stats,
                        size_t *count)
{
    size_t room = 0;

    for (const struct run *run = instances->runs; run != NULL; run = run->next)
        room++;
    *count = 0;
    *stats = calloc(room + 1, sizeof **stats);
    if (*stats == NULL)
        return;
    for (struct run *run = instances->runs; run != NULL; run = run->next) {
        struct instance_stats *s = &(*stats)[*count];
        if (run->over || run->shim == NULL)
            continue;
        effect_base(run->name, s->name);
        if (is_listed(*stats, *count, s->name)) /* during a hand-over the newer one counts */
            continue;
        os_cgroup_usage(instances->keeper.cgroup, run->name, &s->usage);
        if (!s->usage.known[OS_CGROUP_CPU] && run->pid > 0) {
            s->usage.cpu_us = 0;
            s->usage.known[OS_CGROUP_CPU] = os_process_add_cpu(run->pid, &s->usage.cpu_us, NULL);
        }
        if (run->counts.standby != 0 && s->usage.pids > 0)
            s->usage.pids--; /* kept ready by a shim up to b555b41 */
        s->memory_limit = run->memory_limit;
        s->log_lines = run->counts.log_lines;
        s->log_bytes = run->counts.log_bytes;
        s->log_dropped = run->counts.log_dropped;
        memcpy(s->probe_ms, run->probe_ms, sizeof s->probe_ms);
        ++*count;
        (void)os_shim_ask(run->shim, NULL); /* its counts, for the next time */
    }
}
