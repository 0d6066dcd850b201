#include "tools/agentctl/data/disks/os_plugged.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "agent/desired/hardware/storage.h"
#include "agent/sys/os_device.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/unicode.h"

#define DISK_LABELS "/dev/disk/by-label"
#define SECTOR_BYTES 512
#define ESCAPE_LENGTH 4 /* of "\x20" */

static bool is_of_system(uint64_t device, const char *state_dir)
{
    const char *const places[] = {"/", "/boot", "/boot/firmware", "/usr", "/var", state_dir};
    struct stat info;

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++)
        if (os_stat(places[i], &info) == 0 && (uint64_t)info.st_dev == device)
            return true;
    return false;
}

static uint64_t measure_device(uint64_t device)
{
    char path[64], sectors[32] = "";

    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/size", major(device), minor(device));
    (void)os_file_read_into(AT_FDCWD, path, 0, sectors, sizeof sectors);
    return strtoull(sectors, NULL, 10) * SECTOR_BYTES;
}

/* udev writes a space as \x20. */
static void decode_label(const char *name, char label[PLUGGED_LABEL_MAX])
{
    size_t length = 0;

    while (*name != '\0' && length < PLUGGED_LABEL_MAX - 1) {
        bool is_escape = text_starts_with(name, "\\x") && strlen(name) >= ESCAPE_LENGTH;
        const char digits[] = {is_escape ? name[2] : '0', is_escape ? name[3] : '0', '\0'};
        unsigned long byte = is_escape ? strtoul(digits, NULL, 16) : (unsigned char)*name;

        label[length++] = byte < ' ' ? '?' : (char)byte;
        name += is_escape ? ESCAPE_LENGTH : 1;
    }
    label[length] = '\0';
    (void)utf8_repair(label);
}

void os_plugged_list(const char *state_dir, struct plugged_disks *disks)
{
    glob_t uuids, labels;

    disks->count = 0;
    (void)os_folder_glob(DISK_DEVICES, "*", 0, &uuids, NULL);
    (void)os_folder_glob(DISK_LABELS, "*", 0, &labels, NULL);
    for (size_t i = 0; i < uuids.gl_pathc && disks->count < PLUGGED_MAX; i++) {
        const char *uuid = strrchr(uuids.gl_pathv[i], '/') + 1;
        struct plugged_disk *disk = &disks->items[disks->count];

        *disk = (struct plugged_disk){.device = os_device_find_block(uuids.gl_pathv[i])};
        if (disk->device == 0 || !format_disk_uuid.check(uuid))
            continue;
        snprintf(disk->uuid, sizeof disk->uuid, "%s", uuid);
        disk->bytes = measure_device(disk->device);
        disk->is_of_system = is_of_system(disk->device, state_dir);
        for (size_t k = 0; k < labels.gl_pathc; k++)
            if (os_device_find_block(labels.gl_pathv[k]) == disk->device)
                decode_label(strrchr(labels.gl_pathv[k], '/') + 1, disk->label);
        disks->count++;
    }
    globfree(&uuids);
    globfree(&labels);
}
