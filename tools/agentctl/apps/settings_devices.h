/* What the setting "devices" brings with it: the app stays on the Pi on which it is set. */
#ifndef COVEY_AGENTCTL_HARDWARE_SETTINGS_DEVICES_H
#define COVEY_AGENTCTL_HARDWARE_SETTINGS_DEVICES_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

struct device_home {
    char workload[NODE_NAME_MAX + 1]; /* that gets the nodeSelector */
    char node[NODE_NAME_MAX + 1];     /* its Pi; "": the workload's labels choose its Pis */
    const char *setting;              /* that needs the nodeSelector; NULL: the data only moves */
    bool has_data_elsewhere, is_holder_off;
    bool is_kept_off; /* by its present nodeSelector, so that its data can move only afterwards */
};

/* Checks that this Pi has the devices in the YAML list @yaml, which are for the workload @name.
 * @desired, which may be NULL, need not have it yet. Errors: ERR_NOTFOUND, ERR_DENIED,
 * ERR_CONFLICT, and those of client_get. */
int devices_find_home(const struct context *context, const struct desired *desired, const char *app,
                      const char *name, const char *yaml, struct device_home *home,
                      struct err *err);

/* Fills in @home, but for its setting, for the workload @name on @node. Errors: ERR_CONFLICT. */
int devices_choose_home(const json_t *status, const struct desired *desired, const char *app,
                        const char *name, const char *node, struct device_home *home,
                        struct err *err);

/* A new nodeSelector alone would stop the workload @name if it has devices, because its data stays.
 * Errors: ERR_CONFLICT. */
int devices_check_selector(const struct desired *desired, const char *name, struct err *err);

/* Warns if the data of the workload @name keeps it on a Pi that its nodeSelector excludes. */
void devices_warn_misplaced(const struct context *context, const char *name);

/* Moves the workload's data to its Pi if need be. Returns the exit status. */
int devices_fetch_data(const struct context *context, struct device_home *home);

#endif
