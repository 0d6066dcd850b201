#include "agent/process/os_process_cpu.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

bool os_process_add_cpu(pid_t pid, uint64_t *cpu_us, bool *is_busy)
{
    unsigned long long ticks[4] = {0};
    char text[1024];
    char path[32];
    char *after;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    if (os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0)
        return false;
    after = strrchr(text, ')');
    if (after == NULL ||
        sscanf(after + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu %llu %llu",
               &ticks[0], &ticks[1], &ticks[2], &ticks[3]) != 4)
        return false;
    if (is_busy != NULL && (after[2] == 'R' || after[2] == 'D'))
        *is_busy = true;
    *cpu_us += (ticks[0] + ticks[1] + ticks[2] + ticks[3]) * 1000000 /
               (unsigned long long)sysconf(_SC_CLK_TCK);
    return true;
}
