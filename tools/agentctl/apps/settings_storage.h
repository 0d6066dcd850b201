/* What the settings "disk" and "folders" bring with them: the app goes to the Pi that has them. */
#ifndef COVEY_AGENTCTL_HARDWARE_SETTINGS_STORAGE_H
#define COVEY_AGENTCTL_HARDWARE_SETTINGS_STORAGE_H

#include "tools/agentctl/apps/settings_devices.h"

/* One assignment. @desired may be NULL, and need not have the workload yet. */
struct storage_setting {
    const struct context *context;
    const struct desired *desired;
    const char *app, *workload;
    const char *yaml; /* NULL: the setting is removed */
};

/* Checks the folders, and finds the Pi that has them. Errors: ERR_USAGE, ERR_NOTFOUND,
 * ERR_CONFLICT, and those of client_get. */
int storage_find_home(const struct storage_setting *folders, struct device_home *home,
                      struct err *err);

/* Checks that the disk can take the workload's data. Errors: as above. */
int storage_check_disk(const struct storage_setting *disk, struct err *err);

/* After the commit: waits until each Pi has moved the data to its disk or its card, and moves the
 * workload to the Pi of the named disk. Returns the exit status. */
int storage_move_data(const struct storage_setting *disk);

#endif
