/* What on this machine still runs an old version of an updated file. Pure. */
#ifndef COVEY_SYSTEM_OUTDATED_H
#define COVEY_SYSTEM_OUTDATED_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/id.h"

#define OUTDATED_NAME_MAX 64      /* bytes of the name of a file or a package */
#define OUTDATED_WORKLOADS_MAX 32 /* that are listed; a reboot restarts any further ones */

struct outdated {
    char reboot_for[OUTDATED_NAME_MAX]; /* a package or a kernel; "": none asks for a reboot */
    /* A process that is not a workload, HAProxy or agentd, and runs .file. Only a reboot restarts
     * it, because Covey cannot tell what depends on it. "": there is none. */
    char other[OUTDATED_NAME_MAX];
    char file[OUTDATED_NAME_MAX]; /* one of the replaced files that are in use */
    bool agent, proxy;
    size_t workload_count;
    char workloads[OUTDATED_WORKLOADS_MAX][NODE_NAME_MAX + 1];
};

/* Reads a @line of /proc/PID/maps, and cuts it off after the path. Returns that path if the line is
 * for the code of a file, else NULL. */
char *outdated_read_mapping(char *line, bool *is_deleted);

/* Whether only packages write to @path. A file there also counts as replaced if it is gone, because
 * the name of a library contains its version. */
bool outdated_is_packaged(const char *path);

/* Whether the kernel @release could replace the @running one: it is of the same flavour, and not
 * older. Raspberry Pi OS installs the kernels of several models side by side. */
bool outdated_is_successor(const char *release, const char *running);

/* Whether Debian's @package has code that a device or the processor loads at the boot. */
bool outdated_is_firmware(const char *package);

void outdated_add_workload(struct outdated *outdated, const char *name);

bool outdated_needs_reboot(const struct outdated *outdated);

/* "shop needs a restart, because libssl.so.3 was replaced", or "" if nothing is needed. */
void outdated_describe(const struct outdated *outdated, char *text, size_t size);

#endif
