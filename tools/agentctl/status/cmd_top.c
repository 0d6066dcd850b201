/* agentctl top: shows the resource usage of nodes and instances, the busiest first. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/lib/agentctl.h"

#define SAMPLE_INTERVAL_MS 1000 /* between the two samples of the counters */
#define MIB (1024.0 * 1024)

struct row { /* a workload's instance */
    const char *node;
    const json_t *instance;
    double cores; /* −1: not known */
    double memory;
};

static double get_number(const json_t *object, const char *name)
{
    return json_number_value(json_object_get(object, name));
}

/* Adds a cell with the number @name divided by @scale, followed by @unit. */
static void add_number_cell(struct table *table, enum table_color color, const json_t *object,
                            const char *name, double scale, int digits, const char *unit)
{
    if (json_is_number(json_object_get(object, name)))
        table_cell(table, color, "%.*f%s", digits, get_number(object, name) / scale, unit);
    else
        table_cell(table, color, "-");
}

/* Adds a cell with the node's CPU usage over all cores between the two samples. */
static void add_cpu_cell(struct table *table, const json_t *before, const json_t *node)
{
    const json_t *then =
        member_find(json_object_get(before, "items"), "name", member_string(node, "name"));
    double all = get_number(node, "processorSeconds") - get_number(then, "processorSeconds");

    if (all > 0 && json_is_number(json_object_get(then, "busySeconds")))
        table_cell(table, TABLE_PLAIN, "%.0f %%",
                   100 * (get_number(node, "busySeconds") - get_number(then, "busySeconds")) / all);
    else
        table_cell(table, TABLE_PLAIN, "-");
}

static void print_nodes(const struct context *context, const json_t *before, const json_t *document)
{
    static const char *const columns[] = {"NODE",      "CPU",         "LOAD",   "MEMORY", "FREE",
                                          "DISK FREE", "TEMPERATURE", "SUPPLY", NULL};
    struct table *table = table_new(context, columns);
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, node)
    {
        bool weak = get_number(node, "undervoltage") > 0;
        bool full = get_number(node, "diskFreeBytes") < 0.05 * get_number(node, "diskBytes");
        bool hot = get_number(node, "temperature") >= 80; /* the firmware throttles from here on */

        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "name"));
        add_cpu_cell(table, before, node);
        add_number_cell(table, TABLE_PLAIN, node, "load", 1, 2, "");
        add_number_cell(table, TABLE_PLAIN, node, "memoryBytes", MIB, 0, " MiB");
        add_number_cell(table, TABLE_PLAIN, node, "memoryFreeBytes", MIB, 0, " MiB");
        add_number_cell(table, full ? TABLE_BAD : TABLE_PLAIN, node, "diskFreeBytes", MIB * 1024, 1,
                        " GiB");
        add_number_cell(table, hot ? TABLE_BAD : TABLE_PLAIN, node, "temperature", 1, 0, " °C");
        table_cell(table, weak ? TABLE_BAD : TABLE_PLAIN, "%s",
                   !json_is_number(json_object_get(node, "undervoltage")) ? ""
                   : weak                                                 ? "too weak"
                                                                          : "good");
    }
    table_print(table);
}

/* The number of cores that an instance used between the two samples; -1: unknown. */
static double compute_cores(const json_t *before, const json_t *node, const json_t *instance)
{
    const json_t *then =
        member_find(json_object_get(before, "items"), "name", member_string(node, "name"));
    const json_t *former =
        member_find(json_object_get(then, "instances"), "name", member_string(instance, "name"));
    double elapsed = get_number(node, "atMs") - get_number(then, "atMs");

    if (elapsed <= 0 || !json_is_number(json_object_get(former, "cpuMicros")) ||
        !json_is_number(json_object_get(instance, "cpuMicros")))
        return -1;
    return (get_number(instance, "cpuMicros") - get_number(former, "cpuMicros")) / 1000 / elapsed;
}

static int compare_rows(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    if (x->cores != y->cores)
        return x->cores < y->cores ? 1 : -1;
    return (x->memory < y->memory) - (x->memory > y->memory);
}

static void print_instances(const struct context *context, const json_t *before,
                            const json_t *document)
{
    static const char *const columns[] = {"INSTANCE", "NODE",      "CPU", "MEMORY",
                                          "LIMIT",    "PROCESSES", NULL};
    struct table *table;
    const json_t *node, *instance;
    struct row *rows = NULL;
    size_t count = 0, i, k;

    json_array_foreach(json_object_get(document, "items"), i, node)
    {
        json_array_foreach(json_object_get(node, "instances"), k, instance)
        {
            struct row *grown = realloc(rows, (count + 1) * sizeof *rows);
            if (grown == NULL)
                break;
            rows = grown;
            rows[count++] = (struct row){member_string(node, "name"), instance,
                                         compute_cores(before, node, instance),
                                         get_number(instance, "memoryBytes")};
        }
    }
    if (count == 0)
        return;
    qsort(rows, count, sizeof *rows, compare_rows);
    printf("\n");
    table = table_new(context, columns);
    for (i = 0; i < count; i++) {
        table_cell(table, TABLE_PLAIN, "%s", member_string(rows[i].instance, "name"));
        table_cell(table, TABLE_PLAIN, "%s", rows[i].node);
        if (rows[i].cores < 0)
            table_cell(table, TABLE_PLAIN, "-");
        else
            table_cell(table, TABLE_PLAIN, "%.1f %%", 100 * rows[i].cores);
        add_number_cell(table, TABLE_PLAIN, rows[i].instance, "memoryBytes", MIB, 1, " MiB");
        add_number_cell(table, TABLE_PLAIN, rows[i].instance, "memoryLimitBytes", MIB, 0, " MiB");
        add_number_cell(table, TABLE_PLAIN, rows[i].instance, "processes", 1, 0, "");
    }
    table_print(table);
    free(rows);
}

static void print_problems(const json_t *document)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, node)
    {
        if (member_string(node, "problem")[0] != '\0')
            fprintf(stderr, "agentctl: %s: %s\n", member_string(node, "name"),
                    member_string(node, "problem"));
    }
}

static int cmd_top(const struct context *context, int argc, char **argv)
{
    json_t *before;
    json_t *now = NULL;
    struct err err;
    int status = 0;

    (void)argv;
    if (argc > 0)
        return usage("top", "takes no argument");
    if (context->json)
        return show(context, "/v1/usage", NULL);
    before = client_get(context, "/v1/usage", &err);
    if (before != NULL) {
        os_clock_sleep(SAMPLE_INTERVAL_MS);
        now = client_get(context, "/v1/usage", &err);
    }
    if (now != NULL) {
        print_nodes(context, before, now);
        print_instances(context, before, now);
        print_problems(now);
    } else {
        status = fail(&err);
    }
    json_decref(before);
    json_decref(now);
    return status;
}

const struct command top_command = {
    .name = "top",
    .arguments = "[-w]",
    .summary = "show the resource usage of nodes and workloads, busiest first",
    .help = "CPU is measured over the last second: for a Pi as a share of all its cores, for\n"
            "an instance as a share of one core.\n",
    .examples = "  agentctl top\n"
                "  agentctl top -w\n",
    .watch = WATCH_REPEAT,
    .run = cmd_top,
};
