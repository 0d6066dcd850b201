/* Finds hardware faults, and processes that were killed for memory, in the kernel's messages. */
#ifndef COVEY_SYS_OS_KERNEL_LOG_H
#define COVEY_SYS_OS_KERNEL_LOG_H

#include <stdbool.h>
#include <stddef.h>

struct kernel_faults {
    bool undervoltage;
    bool card_errors; /* a read or a write of the SD card has failed */
};

/* Adds the faults in @log, one message a line, to @faults. @card: a block device, "mmcblk0". */
void kernel_log_parse(const char *log, const char *card, struct kernel_faults *faults);

/* The same for the newest errors in the journal; best effort. Blocks, for 10 s at most. */
void os_kernel_log_read(const char *card, struct kernel_faults *faults);

/* Names the process that was last killed for memory in the cgroup whose path ends in @group, as
 * "convert (pid 812)". It reads the kernel's buffer, and never waits. False: that has no such
 * message or may not be read, and @text is unchanged. */
bool os_kernel_log_last_killed(const char *group, char *text, size_t size);

#endif
