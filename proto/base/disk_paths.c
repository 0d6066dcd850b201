#include "proto/base/disk_paths.h"

#include <stdio.h>
#include <string.h>

bool data_find_workload(const char *name, char *workload, size_t size)
{
    size_t prefix = strcspn(name, "_./");
    const char *start = name[prefix] == '_' ? name + prefix + 1 : name;
    size_t length = strcspn(start, "./");

    snprintf(workload, size, "%.*s", (int)length, start);
    return length > 0 && length < size && start[length] == '.' && start[length + 1] >= '0' &&
           start[length + 1] <= '9';
}
