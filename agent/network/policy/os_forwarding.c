#include "agent/network/policy/os_forwarding.h"

#include <dirent.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/container/network.h"
#include "agent/network/container/os_range.h"
#include "agent/network/net/os_sysctl.h"
#include "agent/network/net/os_transit.h"
#include "agent/network/proxy/os_nat.h"
#include "agent/sys/os_file.h"

#define NOTE "forwarding." /* begins the name of an empty file, and the interface's follows */

static bool can_forward(const struct ifaddrs *one)
{
    /* The label of an address may follow a colon, and nftables cannot quote the other bytes. */
    return one->ifa_addr != NULL && one->ifa_addr->sa_family == AF_INET &&
           (one->ifa_flags & IFF_LOOPBACK) == 0 && strpbrk(one->ifa_name, ":\"\\*") == NULL;
}

static bool is_container(const struct ifaddrs *one)
{
    return text_starts_with(one->ifa_name, CONTAINER_LINK_PREFIX);
}

static int is_note(const struct dirent *entry)
{
    return text_starts_with(entry->d_name, NOTE);
}

static int note_interfaces(const char *folder, struct err *err)
{
    struct ifaddrs *all;
    char path[PATH_MAX];
    int rc = ERR_NONE;

    if (getifaddrs(&all) != 0)
        return err_errno(err, ERR_IO, errno, "list the addresses of this node");
    for (const struct ifaddrs *one = all; rc == ERR_NONE && one != NULL; one = one->ifa_next) {
        if (!can_forward(one) || is_container(one) || os_nat_forwards(one->ifa_name))
            continue;
        rc = os_path_format(path, err, "%s/" NOTE "%s", folder, one->ifa_name);
        if (rc == ERR_NONE)
            rc = os_file_replace(AT_FDCWD, path, "", 0, 0600, OS_VOLATILE, err);
    }
    freeifaddrs(all);
    return rc;
}

int os_forwarding_prepare(const char *run_dir, struct text *names, struct err *err)
{
    char folder[PATH_MAX];
    struct dirent **notes;
    int count, rc = os_range_make_folder(run_dir, folder, err);

    if (rc == ERR_NONE)
        rc = note_interfaces(folder, err);
    if (rc != ERR_NONE || os_nat_forwards("all"))
        return rc;
    count = scandir(folder, &notes, is_note, alphasort);
    if (count < 0)
        return err_errno(err, ERR_IO, errno, "list the folder %s", folder);
    for (int i = 0; i < count; i++) {
        text_put(names, "%s\"%s\"", i > 0 ? ", " : "", notes[i]->d_name + strlen(NOTE));
        free(notes[i]);
    }
    free((void *)notes);
    return ERR_NONE;
}

/* A change of net.ipv4.ip_forward resets the containers' interfaces too. */
int os_forwarding_switch_on(const char *run_dir, struct err *err)
{
    struct ifaddrs *all;
    char path[PATH_MAX];
    int rc = ERR_NONE;

    if (getifaddrs(&all) != 0)
        return err_errno(err, ERR_IO, errno, "list the addresses of this node");
    for (const struct ifaddrs *one = all; rc == ERR_NONE && one != NULL; one = one->ifa_next) {
        if (!can_forward(one))
            continue;
        rc = os_path_format(path, err, "%s/" CONTAINER_NETWORKS "/" NOTE "%s", run_dir,
                            one->ifa_name);
        if (rc == ERR_NONE && is_container(one) && !os_nat_forwards(one->ifa_name))
            rc = os_sysctl_set(one->ifa_name, "forwarding", 1, err);
        else if (rc == ERR_NONE && access(path, F_OK) == 0)
            rc = os_transit_open(one->ifa_name, err);
        if (rc == ERR_NOTFOUND) /* it has just been removed */
            rc = ERR_NONE;
    }
    freeifaddrs(all);
    return rc;
}

void os_forwarding_switch_off(const char *run_dir)
{
    char path[PATH_MAX];
    DIR *folder = os_path_format(path, NULL, "%s/" CONTAINER_NETWORKS, run_dir) == ERR_NONE
                      ? opendir(path)
                      : NULL;

    if (folder == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        if (!is_note(entry))
            continue;
        (void)os_transit_close(entry->d_name + strlen(NOTE), NULL);
        (void)unlinkat(dirfd(folder), entry->d_name, 0);
    }
    closedir(folder);
}
