#include "agent/data/copy/instant/os_postgres.h"

#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/postgres_control.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/os_tree.h"
#include "agent/sys/os_file.h"

#define TABLES "base/"

/* Opens the pg_control of the data directory above @path, and sets *@inside to the rest of @path.
 * Returns -1 if there is none. */
static int open_control(const char *top, const char *path, const char **inside)
{
    char control[PATH_MAX];
    int fd = -1;

    for (const char *name = path; fd < 0 && name != NULL; name = strchr(name + 1, '/')) {
        *inside = name + (name != path);
        if (os_path_format(control, NULL, "%.*sglobal/pg_control", (int)(*inside - path), path) ==
            ERR_NONE)
            fd = os_tree_open(top, control);
    }
    return fd;
}

bool os_postgres_owns(const char *top, const char *path)
{
    const char *inside;
    int fd = open_control(top, path, &inside);

    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

bool os_postgres_logs_table(const char *top, const char *path, int64_t *checkpoint)
{
    uint8_t control[POSTGRES_CONTROL_BYTES];
    const char *inside;
    struct stat st;
    bool is_logged;
    int fd = strstr(path, TABLES) != NULL ? open_control(top, path, &inside) : -1;

    if (fd < 0)
        return false;
    is_logged = text_starts_with(inside, TABLES) &&
                read(fd, control, sizeof control) == sizeof control &&
                postgres_control_logs_all(control) && os_fstat(fd, &st) == 0;
    close(fd);
    if (is_logged)
        *checkpoint = fingerprint_nanoseconds(st.st_ctim);
    return is_logged;
}
