/* The processor time of a process, for where no control group counts it. */
#ifndef COVEY_PROCESS_OS_PROCESS_CPU_H
#define COVEY_PROCESS_OS_PROCESS_CPU_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Adds what @pid and the children that it has waited for have used. Sets *@is_busy, which may be
 * NULL, if it runs or waits for a core or a disk. False: it is gone. */
bool os_process_add_cpu(pid_t pid, uint64_t *cpu_us, bool *is_busy);

#endif
