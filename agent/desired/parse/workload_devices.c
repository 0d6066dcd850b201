/* A workload that uses a Pi's hardware must say which Pi. Every Pi has pins of the same name, so on
 * another one it would run without an error. */
#include <string.h>

#include "agent/desired/hardware/device.h"
#include "agent/desired/parse/build.h"

#define FIELD "spec.devices"

static const char *find_device_group(const struct desired_workload *w)
{
    static const char *const groups[] = {"dialout", "gpio",  "i2c",     "spi", "video",
                                         "audio",   "input", "plugdev", "lp",  NULL};

    for (size_t i = 0; i < text_list_count(w->security.groups); i++)
        if (text_list_has(groups, w->security.groups[i]))
            return w->security.groups[i];
    return NULL;
}

int workload_check_devices(struct build *build, const struct desired_workload *w)
{
    const char *const *devices = w->devices;
    const char *group = find_device_group(w);
    bool may_run_anywhere = desired_selects(w, "", NULL);

    for (size_t i = 0; i < text_list_count(devices); i++) {
        struct device device;

        if (device_parse(devices[i], &device) && w->image == NULL &&
            strcmp(device.path, device.inside) != 0)
            return report_add(&build->report, ERR_INVALID, w->file, w->line,
                              FIELD ": only an image can see a device under another name. Write "
                                    "%s, and let %s open that",
                              device.path, w->name);
    }
    if (may_run_anywhere && text_list_count(devices) > 0)
        return report_add(&build->report, ERR_INVALID, w->file, w->line,
                          FIELD ": name the Pi that has them. Give %s nodeSelector: "
                                "{covey.dev/node: NAME}",
                          w->data_from != NULL ? w->data_from : w->name);
    if (may_run_anywhere && group != NULL && w->apart_from == NULL)
        return note_line(build, w->file, w->line,
                         "%s has the group %s but no nodeSelector, so it may move to a Pi without "
                         "its device. The setting devices=/dev/NAME brings the group, and keeps it "
                         "on its Pi (docs/guides/devices.md)",
                         w->name, group);
    return 0;
}
