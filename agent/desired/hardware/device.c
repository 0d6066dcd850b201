#include "agent/desired/hardware/device.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

#define FOLDER "/dev/"
/* udev uses no others in a name, and a shell leaves these alone. */
#define PATH_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/#+-.:=@_"

static bool take_path(const char *text, size_t length, char path[DEVICE_PATH_MAX])
{
    if (length >= DEVICE_PATH_MAX)
        return false;
    snprintf(path, DEVICE_PATH_MAX, "%.*s", (int)length, text);
    return strspn(path, PATH_BYTES) == length && text_starts_with(path, FOLDER) &&
           !text_ends_with(path, "/") && strstr(path, "/.") == NULL && strstr(path, "//") == NULL;
}

/* The stable name of a USB device often has colons itself. */
bool device_parse(const char *text, struct device *device)
{
    const char *colon = strstr(text, ":/");
    const char *inside = colon != NULL ? colon + 1 : text;

    return take_path(text, colon != NULL ? (size_t)(colon - text) : strlen(text), device->path) &&
           take_path(inside, strlen(inside), device->inside) && strstr(inside, ":/") == NULL;
}

static bool is_device(const char *text)
{
    struct device device;

    return device_parse(text, &device);
}

const struct schema_format format_device = {
    .expected = "a path below /dev, such as /dev/i2c-1; for an image also PATH:PATH-IN-THE-IMAGE",
    .pattern = "^/dev/[^ ]+$",
    .check = is_device,
};
