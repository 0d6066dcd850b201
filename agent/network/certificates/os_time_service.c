#include "agent/network/certificates/os_time_service.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"

static bool exists(const char *run, const char *name)
{
    char path[256];

    snprintf(path, sizeof path, "%.200s/%.50s", run, name);
    return access(path, F_OK) == 0;
}

/* The kernel forgets a synchronization after nine hours without a time server, and when the clock
 * is set by hand. systemd-timesyncd keeps a file for it; for chrony, *@was_set does. */
enum renewal_time_service os_time_service(const char *run, bool *was_set)
{
    if (exists(run, "systemd/timesync"))
        return exists(run, "systemd/timesync/synchronized") ? RENEWAL_TIME_SET
                                                            : RENEWAL_TIME_NOT_SET;
    if (os_clock_is_synchronized()) {
        *was_set = true;
        return RENEWAL_TIME_SET;
    }
    return exists(run, "chrony/chronyd.pid") && !*was_set ? RENEWAL_TIME_NOT_SET
                                                          : RENEWAL_NO_TIME_SERVICE;
}
