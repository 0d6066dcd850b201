#include "agent/sys/os_device.h"

#include <grp.h>
#include <string.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define FOR_GROUP (S_IRGRP | S_IWGRP)
#define FOR_ALL (S_IROTH | S_IWOTH)

struct survey {
    struct os_device *device;
    size_t usable;
};

/* The group disk can write any file of the card. */
static bool is_as_root(gid_t gid)
{
    const struct group *entry = getgrgid(gid);

    return gid == 0 || (entry != NULL && strcmp(entry->gr_name, "disk") == 0);
}

static void add_group(struct os_device *device, uint32_t gid)
{
    for (size_t i = 0; i < device->group_count; i++)
        if (device->groups[i] == gid)
            return;
    if (device->group_count < OS_DEVICE_GROUPS_MAX)
        device->groups[device->group_count++] = gid;
}

static void add_node(struct survey *survey, const struct stat *node)
{
    bool is_for_all = (node->st_mode & FOR_ALL) == FOR_ALL;
    bool is_for_group = (node->st_mode & FOR_GROUP) == FOR_GROUP && !is_as_root(node->st_gid);

    if (!S_ISCHR(node->st_mode) || !(is_for_all || is_for_group))
        return;
    survey->usable++;
    if (!is_for_all)
        add_group(survey->device, node->st_gid);
}

static int visit(void *survey, const struct tree_entry *entry, struct err *err)
{
    (void)err;
    add_node(survey, &entry->stat);
    return ERR_NONE;
}

int os_device_inspect(const char *path, struct os_device *device, struct err *err)
{
    struct survey survey = {device, 0};
    struct stat top;

    *device = (struct os_device){0};
    if (os_stat(path, &top) != 0)
        return err_set(err, ERR_NOTFOUND, "the device %s is missing", path);
    /* In a folder such as /dev/bus/usb, others come and go without concerning the workload. */
    device->identity = hash64_mix(top.st_rdev, top.st_ino);
    if (S_ISDIR(top.st_mode))
        (void)os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT, visit, &survey, NULL);
    else
        add_node(&survey, &top);
    if (survey.usable > 0)
        return ERR_NONE;
    if (S_ISBLK(top.st_mode))
        return err_set(err, ERR_DENIED, "%s is a disk, which no app gets as a device", path);
    if (S_ISCHR(top.st_mode))
        return err_set(err, ERR_DENIED, "only root may use %s. Give it a group with a udev rule",
                       path);
    return err_set(err, ERR_NOTFOUND, "there is no device for apps at %s", path);
}

uint64_t os_device_find_block(const char *path)
{
    struct stat info;

    return os_stat(path, &info) == 0 && S_ISBLK(info.st_mode) ? (uint64_t)info.st_rdev : 0;
}
