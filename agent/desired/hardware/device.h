/* An entry of spec.devices: "PATH", or for an image also "PATH:INSIDE". */
#ifndef COVEY_DESIRED_HARDWARE_DEVICE_H
#define COVEY_DESIRED_HARDWARE_DEVICE_H

#include "agent/desired/yaml/schema.h"

#define DEVICES_MAX 16      /* of a workload */
#define DEVICE_PATH_MAX 201 /* bytes, terminating zero included */

struct device {
    char path[DEVICE_PATH_MAX];   /* on the Pi: a device, a link to one, or a folder of them */
    char inside[DEVICE_PATH_MAX]; /* in an image; by default the same */
};

extern const struct schema_format format_device;

bool device_parse(const char *text, struct device *device);

#endif
