#include "agent/cluster/persist/os_start.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define LINE_SIZE (OS_BOOT_ID_TEXT + 12) /* the boot's id, a space, the number, a newline */

static int format(uint32_t number, char line[LINE_SIZE], int *size, struct err *err)
{
    char id[OS_BOOT_ID_TEXT] = "";
    int rc = os_clock_boot_id(id, err);

    if (rc == ERR_NONE)
        *size = snprintf(line, LINE_SIZE, "%s %" PRIu32 "\n", id, number);
    return rc;
}

static int write_number(const char *path, uint32_t number, struct err *err)
{
    char line[LINE_SIZE];
    int size = 0;
    int rc = format(number, line, &size, err);

    if (rc != ERR_NONE)
        return rc;
    return os_file_replace(AT_FDCWD, path, line, (size_t)size, 0600, OS_VOLATILE, err);
}

/* What another boot wrote, or nobody in full, is as good as none: it is compared whole. */
static int read_last(const char *path, uint32_t *number, struct err *err)
{
    char found[LINE_SIZE + 1] = "";
    char line[LINE_SIZE];
    int size = 0;
    ssize_t n = os_file_read_into(AT_FDCWD, path, 0, found, sizeof found);
    int rc;

    if (n < 0 && errno != EFBIG)
        return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "read %s", path);
    if (n < OS_BOOT_ID_TEXT || sscanf(found + OS_BOOT_ID_TEXT, "%" SCNu32, number) != 1)
        return err_set(err, ERR_NOTFOUND, "%s is damaged", path);
    rc = format(*number, line, &size, err);
    if (rc == ERR_NONE && (n != size || memcmp(found, line, (size_t)size) != 0))
        return err_set(err, ERR_NOTFOUND, "%s is of another boot of the machine", path);
    return rc;
}

int os_start_next(const char *run_dir, uint32_t *number, struct err *err)
{
    char path[PATH_MAX];
    uint32_t last = 0;
    int rc = os_path_format(path, err, "%s/start", run_dir);

    if (rc == ERR_NONE)
        rc = read_last(path, &last, err);
    if (rc == ERR_NONE && last == UINT32_MAX)
        rc = err_set(err, ERR_LIMIT, "the number of starts in %s is used up", path);
    if (rc == ERR_NONE)
        rc = write_number(path, last + 1, err);
    if (rc == ERR_NONE)
        *number = last + 1;
    return rc;
}

int os_start_raise(const char *run_dir, uint32_t number, struct err *err)
{
    char path[PATH_MAX];
    uint32_t last = 0;
    int rc = os_path_format(path, err, "%s/start", run_dir);

    if (rc != ERR_NONE)
        return rc;
    if (read_last(path, &last, NULL) == ERR_NONE && last >= number)
        return ERR_NONE;
    return write_number(path, number, err);
}

bool os_start_restored(const char *state_dir)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/restored", state_dir) == ERR_NONE &&
           access(path, F_OK) == 0;
}

void os_start_forget_restored(const char *state_dir)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%s/restored", state_dir) == ERR_NONE)
        unlink(path);
}
