/* What the off-site backup needs of its Pi, whose owner may have no shell there: restic, and the
 * USB disk. */
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/sheet.h"

#define INSTALL_MS 3600000
#define MOUNT_MS 120000 /* a disk may spin up, and replay its journal */
#define OUTPUT_MAX (1 << 20)

int machine_install_restic(const struct offsite *offsite, struct err *err)
{
    char program[PATH_MAX];
    const char *const argv[] = {program, "install", offsite->state_dir, "restic", NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = OUTPUT_MAX, .timeout_ms = INSTALL_MS};
    struct child_result result;
    const char *last = "";
    int rc;

    if (access(OFFSITE_RESTIC, X_OK) == 0)
        return ERR_NONE;
    offsite_say(offsite, "Installing restic");
    find_helper_program("agent-packages", program);
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    for (char *rest = result.output; rest != NULL && *rest != '\0';)
        last = strsep(&rest, "\n");
    if (access(OFFSITE_RESTIC, X_OK) != 0)
        rc = err_set(err, ERR_IO, "restic cannot be installed:%s", strchrnul(last, ' '));
    child_result_free(&result);
    return rc;
}

/* blkid's cache may know a disk that was unplugged. */
static int find_disk(const char *label, char device[PATH_MAX], struct err *err)
{
    char token[SHEET_LABEL_MAX + sizeof "LABEL="];
    const char *const argv[] = {"blkid", "-c", "/dev/null", "-o", "device", "-t", token, NULL};
    const struct child_spec spec = {.argv = argv, .output_max = OUTPUT_MAX, .timeout_ms = MOUNT_MS};
    struct child_result result;
    size_t len;
    int rc;

    snprintf(token, sizeof token, "LABEL=%s", label);
    if (child_run(&spec, &result, err) != ERR_NONE)
        return err->code = ERR_IO;
    len = strcspn(result.output, "\n");
    if (len == 0)
        rc = err_set(err, ERR_IO,
                     "no disk with the label %s is plugged in. Capital letters count in a label",
                     label);
    else if (len + 1 < result.output_size)
        rc = err_set(err, ERR_IO, "several disks have the label %s. Unplug the others", label);
    else
        rc = os_path_format(device, err, "%.*s", (int)len, result.output);
    child_result_free(&result);
    return rc;
}

int machine_mount_disk(struct offsite *offsite, struct err *err)
{
    char label[SHEET_LABEL_MAX + 1], device[PATH_MAX];
    const char *const argv[] = {"mount", "-no", "nosuid,nodev,noexec", device, offsite->disk, NULL};
    int rc;

    if (!sheet_find_label(offsite->repository, label))
        return ERR_NONE;
    rc = find_disk(label, device, err);
    if (rc == ERR_NONE)
        rc = os_path_format(offsite->disk, err, SHEET_DISKS "/%s", label);
    if (rc == ERR_NONE)
        rc = os_folder_make(offsite->disk, 0700, 0700, err);
    if (rc == ERR_NONE && child_call(argv, "", MOUNT_MS, err) != ERR_NONE)
        rc = err_wrap(err, "the disk %s cannot be mounted", label);
    return rc;
}

/* The mount would end with this process, unless its driver is a process too, as for NTFS. */
void machine_unmount_disk(const struct offsite *offsite)
{
    if (offsite->disk[0] != '\0')
        (void)umount2(offsite->disk, MNT_DETACH);
}
