/* agentd's own code is on the card too. A page of it that is not in memory when the card fails
 * would stop agentd just as it hands its work over. */
#ifndef COVEY_RUNTIME_OS_RESIDENT_H
#define COVEY_RUNTIME_OS_RESIDENT_H

/* Locks the code and constants of this program into memory, and those of its libraries as they are
 * used. These pages are shared, so private memory does not grow. Best effort. Blocks. */
void os_resident_lock_code(void);

#endif
