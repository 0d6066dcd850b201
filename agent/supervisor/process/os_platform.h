#ifndef COVEY_PROCESS_OS_PLATFORM_H
#define COVEY_PROCESS_OS_PLATFORM_H

#include "agent/desired/results.h"
#include "proto/wire/debian.h"

/* The architecture that this program was compiled for, which is that of the OS even under a 64-bit
 * kernel, and the release in /etc/os-release. */
void os_platform_read(struct platform *platform);
/* Unknown unless it is a numbered release of Debian or Raspberry Pi OS. */
struct debian os_platform_read_system(void);

#endif
