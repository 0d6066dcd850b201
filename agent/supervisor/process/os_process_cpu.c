#include "agent/supervisor/process/os_process_cpu.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

/* Fields of /proc/PID/stat, as proc(5) counts them. */
#define FIELD_STATE 3
#define FIELD_FIRST_TIME 14 /* utime, stime, cutime and cstime */
#define FIELD_LAST_TIME 17

bool os_process_add_cpu(pid_t pid, uint64_t *cpu_us, bool *is_busy)
{
    char text[1024], path[32];
    const char *at;
    uint64_t ticks = 0;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    if (os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0)
        return false;
    at = strrchr(text, ')'); /* the program's name may have spaces */
    for (int field = FIELD_STATE; field <= FIELD_LAST_TIME; field++) {
        at = at != NULL ? strchr(at, ' ') : NULL;
        if (at == NULL)
            return false;
        at++;
        if (field == FIELD_STATE && is_busy != NULL && (*at == 'R' || *at == 'D'))
            *is_busy = true;
        if (field >= FIELD_FIRST_TIME)
            ticks += strtoull(at, NULL, 10);
    }
    *cpu_us += ticks * 1000000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return true;
}
