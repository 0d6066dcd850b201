/* A desired state with one workload and its database servers, for a status that a test builds. */
#ifndef COVEY_TESTS_LIB_LINKED_APP_H
#define COVEY_TESTS_LIB_LINKED_APP_H

#include "agent/desired/policy/policy.h"
#include "proto/base/array.h"

/* @second may be NULL. The result is valid until the next call. */
static inline const struct desired *linked_app(const char *name, const char *first,
                                               const char *second)
{
    static const char *const restore[] = {"restore", NULL};
    static const char *servers[3];
    static const struct desired_links links = {.workloads = servers};
    static struct desired_workload workloads[3];
    static struct desired desired = {.workloads = workloads};

    servers[0] = first;
    servers[1] = second;
    workloads[0] = (struct desired_workload){.name = name, .links = &links};
    workloads[1] = (struct desired_workload){.name = first, .backup.restore.command = restore};
    workloads[2] = (struct desired_workload){.name = second, .backup.restore.command = restore};
    desired.workload_count = second != NULL ? 3 : 2;
    array_sort(workloads, desired.workload_count, sizeof *workloads,
               offsetof(struct desired_workload, name));
    return &desired;
}

#endif
