#include "agent/supervisor/overlay/os_locks.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/overlay/rules.h"
#include "agent/sys/os_folder.h"

/* The locked bytes. Shims outlive an upgrade, so these numbers must stay. */
enum {
    BYTE_TURN,
    BYTES_HELD,
    BYTES_SERVICE = BYTES_HELD + OVERLAY_LAYERS,
    BYTES_JOB = BYTES_SERVICE + OVERLAY_LAYERS,
};

int os_locks_format_path(const char *home, const char *place, const char *name, char path[PATH_MAX],
                         struct err *err)
{
    const char *instance = strrchr(home, '/');
    const char *instances = instance != NULL ? memrchr(home, '/', (size_t)(instance - home)) : NULL;

    path[0] = '\0';
    if (instances == NULL)
        return err_set(err, ERR_INVALID, "%.100s is not a data folder", home);
    return os_path_format(path, err, "%.*s/overlays%s/%s%s", (int)(instances - home), home,
                          instance, place, name);
}

int os_locks_open(const char *home, const char *place, int *locks, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_locks_format_path(home, place, "lock", path, err);

    *locks = -1;
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(path, 0700, false, err);
    if (rc != ERR_NONE)
        return rc;
    *locks = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (*locks < 0)
        return err_errno(err, errno == EROFS ? ERR_DENIED : ERR_IO, errno, "open %s", path);
    return ERR_NONE;
}

static int set_lock(int locks, int command, short type, size_t byte, struct err *err)
{
    struct flock lock = {.l_type = type, .l_start = (off_t)byte, .l_len = 1};

    while (fcntl(locks, command, &lock) != 0)
        if (errno != EINTR)
            return err_errno(err, ERR_IO, errno, "lock the files beside its code");
    return ERR_NONE;
}

/* Another holder's lock on @byte. After a failure it counts as locked, by no process. */
static struct flock find_lock(int locks, size_t byte)
{
    struct flock lock = {.l_type = F_WRLCK, .l_start = (off_t)byte, .l_len = 1};

    (void)fcntl(locks, F_OFD_GETLK, &lock);
    return lock;
}

int os_locks_await_turn(int locks, struct err *err)
{
    return set_lock(locks, F_OFD_SETLKW, F_WRLCK, BYTE_TURN, err);
}

void os_locks_end_turn(int locks)
{
    (void)set_lock(locks, F_OFD_SETLK, F_UNLCK, BYTE_TURN, NULL);
}

int os_locks_hold(int locks, size_t layer, struct err *err)
{
    return set_lock(locks, F_OFD_SETLK, F_RDLCK, BYTES_HELD + layer, err);
}

bool os_locks_is_held(int locks, size_t layer)
{
    return find_lock(locks, BYTES_HELD + layer).l_type != F_UNLCK;
}

/* An offer is a lock of the process, because the kernel tells the pid only for those. */
int os_locks_offer(int locks, size_t layer, bool is_job, struct err *err)
{
    return set_lock(locks, F_SETLK, F_RDLCK, is_job ? BYTES_JOB + layer : BYTES_SERVICE + layer,
                    err);
}

void os_locks_withdraw(int locks)
{
    struct flock all = {.l_type = F_UNLCK};

    (void)fcntl(locks, F_SETLK, &all);
}

pid_t os_locks_find_offer(int locks, size_t layer, bool *is_job)
{
    struct flock lock = find_lock(locks, BYTES_SERVICE + layer);

    *is_job = lock.l_type == F_UNLCK;
    if (*is_job)
        lock = find_lock(locks, BYTES_JOB + layer);
    return lock.l_type != F_UNLCK && lock.l_pid > 0 ? lock.l_pid : 0;
}

int os_locks_open_offered(int locks, size_t layer, const char *path, int *fd, struct err *err)
{
    char whole[PATH_MAX];
    bool is_job;
    pid_t pid = os_locks_find_offer(locks, layer, &is_job);
    int rc = os_path_format(whole, err, "/proc/%d/%s", (int)pid, path);

    if (rc != ERR_NONE)
        return rc;
    *fd = open(whole, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (*fd < 0)
        rc = err_errno(err, ERR_IO, errno, "open %.150s", whole);
    /* A process withdraws before it leaves the namespace, so it was still inside. */
    if (pid != 0 && os_locks_find_offer(locks, layer, &is_job) == pid)
        return rc;
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
    return ERR_BUSY;
}
