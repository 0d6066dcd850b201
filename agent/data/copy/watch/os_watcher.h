/* "agent-data watch": the process that watches one data folder while it has a current copy.
 *
 * For each byte of standard input it looks at the folder, and prints "look FINGERPRINT", with 0 if
 * that cannot be read. The word is "scan" if it had to read the whole folder. It prints "changed"
 * once after a look, when the kernel reports a change. It also tells rounds their scope
 * (os_scope.h). A folder that cannot be watched is scanned for each look, and its rounds get no
 * scope. */
#ifndef COVEY_DATA_COPY_WATCH_OS_WATCHER_H
#define COVEY_DATA_COPY_WATCH_OS_WATCHER_H

/* Returns when standard input ends. */
void os_watcher_run(const char *state_dir, const char *run_dir, const char *instance);

#endif
