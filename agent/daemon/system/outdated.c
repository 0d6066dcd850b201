#include "agent/daemon/system/outdated.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

#define DELETED " (deleted)"
#define NAMES_SHOWN 3 /* workloads that a sentence names; it counts the others */

/* "7f00-7f10 r-xp 00002000 b3:02 1234    /usr/lib/libz.so.1.2.13 (deleted)" */
char *outdated_read_mapping(char *line, bool *is_deleted)
{
    const char *mode = strchr(line, ' ');
    char *path = strchr(line, '/');

    if (mode == NULL || path == NULL || path - mode < 5 || mode[3] != 'x')
        return NULL;
    path[strcspn(path, "\n")] = '\0';
    *is_deleted = text_ends_with(path, DELETED);
    if (*is_deleted)
        path[strlen(path) - strlen(DELETED)] = '\0';
    return path;
}

bool outdated_is_packaged(const char *path)
{
    return text_starts_with(path, "/usr/") || text_starts_with(path, "/lib/");
}

/* "-rpi-v8" of 6.6.51+rpt-rpi-v8, and "-cloud-amd64" of 6.1.0-18-cloud-amd64. */
static const char *find_flavour(const char *release)
{
    const char *dash = strchr(release, '-');

    while (dash != NULL && isdigit((unsigned char)dash[1]) && strchr(dash + 1, '-') != NULL)
        dash = strchr(dash + 1, '-');
    return dash != NULL ? dash : "";
}

bool outdated_is_successor(const char *release, const char *running)
{
    return strcmp(find_flavour(release), find_flavour(running)) == 0 &&
           strverscmp(release, running) >= 0;
}

/* raspi-firmware, firmware-brcm80211, bluez-firmware, rpi-eeprom, intel-microcode. */
bool outdated_is_firmware(const char *package)
{
    return text_starts_with(package, "firmware-") || text_ends_with(package, "-firmware") ||
           text_ends_with(package, "-microcode") || strcmp(package, "rpi-eeprom") == 0 ||
           strcmp(package, "wireless-regdb") == 0;
}

bool outdated_needs_reboot(const struct outdated *outdated)
{
    return outdated->reboot_for[0] != '\0' || outdated->other[0] != '\0';
}

void outdated_add_workload(struct outdated *outdated, const char *name)
{
    for (size_t i = 0; i < outdated->workload_count; i++)
        if (strcmp(outdated->workloads[i], name) == 0)
            return;
    if (outdated->workload_count < OUTDATED_WORKLOADS_MAX)
        snprintf(outdated->workloads[outdated->workload_count++], sizeof outdated->workloads[0],
                 "%s", name);
}

void outdated_describe(const struct outdated *outdated, char *text, size_t size)
{
    const char *names[NAMES_SHOWN + 3];
    char more[32];
    size_t count = 0;

    text[0] = '\0';
    if (outdated->reboot_for[0] != '\0') {
        snprintf(text, size, "it needs a reboot for %s", outdated->reboot_for);
        return;
    }
    if (outdated->other[0] != '\0') {
        snprintf(text, size, "it needs a reboot, because %s still runs a replaced %s",
                 outdated->other, outdated->file);
        return;
    }
    for (; count < outdated->workload_count && count < NAMES_SHOWN; count++)
        names[count] = outdated->workloads[count];
    snprintf(more, sizeof more, "%zu more", outdated->workload_count - count);
    if (outdated->workload_count > count)
        names[count++] = more;
    if (outdated->proxy)
        names[count++] = "HAProxy";
    if (outdated->agent)
        names[count++] = "agentd";
    for (size_t i = 0; i < count; i++)
        text_join(text, size, i + 1 < count ? ", " : " and ", "%s", names[i]);
    if (count > 0)
        text_join(text, size, " ", "need%s a restart, because %s was replaced",
                  count == 1 ? "s" : "", outdated->file);
}
