/* Resource usage of nodes and instances, for agentctl top. Counters are raw; a client computes
 * rates from two requests. */
#include <math.h>
#include <stdlib.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_host.h"

#define PAGE_MS 10000     /* between the queries for a page that is open */
#define FIRST_MS 900      /* before the second one, which gives the first rate */
#define OUTDATED_MS 70000 /* an older sample gives no current rate */

static json_t *number_json(double value)
{
    return isnan(value) ? json_null() : json_real(value);
}

static json_t *counter_json(uint64_t value, bool known)
{
    return known ? json_integer((json_int_t)value) : json_null();
}

json_t *api_answer_usage(struct api *api, const json_t *arguments, struct err *err)
{
    struct instance_stats *stats = NULL;
    json_t *instances = json_array();
    struct os_host host;
    size_t count = 0;

    (void)arguments;
    (void)err;
    os_host_read("", api->self->config->state_dir, &host);
    uv_instances_stats(api->executor->instances, &stats, &count);
    for (size_t i = 0; i < count; i++) {
        const struct os_cgroup_usage *u = &stats[i].usage;
        json_array_append_new(
            instances,
            json_pack("{s:s, s:o, s:o, s:o, s:o}", "name", stats[i].name, "cpuMicros",
                      counter_json(u->cpu_us, u->known[OS_CGROUP_CPU]), "memoryBytes",
                      counter_json(u->memory, u->known[OS_CGROUP_MEMORY]), "memoryLimitBytes",
                      counter_json(stats[i].memory_limit, stats[i].memory_limit != 0), "processes",
                      counter_json(u->pids, u->known[OS_CGROUP_PIDS])));
    }
    free(stats);
    return json_pack("{s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "atMs",
                     (json_int_t)os_clock_now().ms, "busySeconds", number_json(host.cpu_busy_s),
                     "processorSeconds", number_json(host.cpu_all_s), "load",
                     number_json(host.load1), "memoryBytes", number_json(host.memory_total),
                     "memoryFreeBytes", number_json(host.memory_available), "diskBytes",
                     number_json(host.disk_total), "diskFreeBytes", number_json(host.disk_free),
                     "temperature", number_json(host.temperature_c), "undervoltage",
                     number_json(host.undervoltage), "uptimeSeconds", number_json(host.uptime_s),
                     "instances", instances);
}

static void reply_usage(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *items = json_array();
    const json_t *one;
    size_t i;

    (void)api;
    json_array_foreach(answers, i, one)
    {
        json_t *item = json_pack("{s:O}", "name", json_object_get(one, "node"));
        json_object_set(item, "problem", json_object_get(one, "problem"));
        json_object_update(item, json_object_get(one, "answer"));
        json_array_append_new(items, item);
    }
    api_reply_json(request, status_json_list("UsageList", items));
}

void api_get_usage(struct api *api, struct http_request *request)
{
    api_query_nodes(api, request, "usage", json_object(), http_query(request, "node"), reply_usage);
}

/* ---- for the status page ---- */

static json_int_t get_integer(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* The processes of one node by name, with their share of a core since the sample @before. */
static json_t *index_processes(const json_t *answer, const json_t *before)
{
    json_t *processes = json_object(), *process;
    size_t i;

    json_array_foreach(json_object_get(answer, "instances"), i, process)
    {
        const char *name = json_string_value(json_object_get(process, "name"));
        const json_t *last = name != NULL ? json_object_get(before, name) : NULL;
        json_int_t ms = get_integer(answer, "atMs") - get_integer(last, "atMs");
        json_int_t us = get_integer(process, "cpuMicros") - get_integer(last, "cpuMicros");

        json_object_set(process, "atMs", json_object_get(answer, "atMs"));
        if (json_is_integer(json_object_get(last, "cpuMicros")) && ms > 0 && ms < OUTDATED_MS &&
            us >= 0)
            json_object_set_new(process, "cpuPermille", json_integer(us / ms));
        json_object_set(processes, name, process);
    }
    return processes;
}

static void cache_usage(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *usage = api->self->stopping ? NULL : json_object();

    for (size_t i = 0; usage != NULL && i < json_array_size(answers); i++) {
        const json_t *one = json_array_get(answers, i);
        const char *node = json_string_value(json_object_get(one, "node"));

        json_object_set_new(
            usage, node,
            index_processes(json_object_get(one, "answer"), json_object_get(api->usage, node)));
    }
    json_decref(api->usage);
    api->usage = usage;
    api_refreshed(api, request);
}

bool api_refresh_usage(struct api *api, struct http_request *request)
{
    int64_t now = os_clock_now().ms;

    if (api->self->node == NULL || api->self->revoked || api->self->stopping ||
        now < api->usage_due_ms)
        return false;
    if (now - api->usage_due_ms > OUTDATED_MS - 2 * PAGE_MS) {
        json_decref(api->usage);
        api->usage = NULL;
    }
    api->usage_due_ms = now + (api->usage == NULL ? FIRST_MS : PAGE_MS);
    api_query_nodes(api, request, "usage", json_object(), NULL, cache_usage);
    return true;
}
