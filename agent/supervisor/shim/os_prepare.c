/* What comes before the first process of a run: a new owner for its data folder, and the overlay of
 * a writable build. Either can take minutes on an SD card. A child does the work, so that the shim
 * can answer a stop and extend its lease meanwhile. */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_locks.h"
#include "agent/supervisor/overlay/os_overlay.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/supervisor/shim/life.h"
#include "agent/supervisor/shim/message.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

/* The child's one message. The overlay's mount namespace comes with it. */
struct preparation {
    struct err err;
    struct overlay_access overlay;
};

/* Only the last two levels are made, so nothing is made while the disk is missing. */
static int make_on_disk(const char *folder, struct err *err)
{
    char parent[PATH_MAX];

    snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(folder, '/') - folder), folder);
    if ((mkdir(parent, 0711) != 0 && errno != EEXIST) ||
        (mkdir(folder, 0750) != 0 && errno != EEXIST))
        return err_errno(err, ERR_IO, errno, "create its data folder on the disk");
    return ERR_NONE;
}

/* Programs store the absolute paths of their files, so $HOME is the same on a card and a disk. */
int life_mount_folders(const struct shim_spec *spec, struct err *err)
{
    if (spec->on_disk[0] == NULL)
        return ERR_NONE;
    if (!os_stack_unshare())
        return err_errno(err, ERR_IO, errno, "create a mount namespace for its data folder");
    for (size_t i = 0; spec->on_disk[i] != NULL; i++) {
        if (make_on_disk(spec->on_disk[i], err) != ERR_NONE)
            return err->code;
        if (mount(spec->on_disk[i], spec->mount_points[i], NULL, MS_BIND, NULL) != 0)
            return err_errno(err, ERR_IO, errno, "mount its data folder");
    }
    return ERR_NONE;
}

static int give_on_disk(const struct shim_spec *spec, struct err *err)
{
    for (const char *const *folder = spec->on_disk; spec->switch_user && *folder != NULL;
         folder++) {
        struct stat info;
        bool is_own =
            os_lstat(*folder, &info) == 0 && info.st_uid == spec->uid && info.st_gid == spec->gid;

        if (!is_own && os_folder_give(*folder, spec->uid, spec->gid, NULL, err) != ERR_NONE)
            return err_wrap(err, "give the folder %s to its user", *folder);
    }
    return ERR_NONE;
}

static int prepare(const struct shim_spec *spec, int locks, struct preparation *result)
{
    struct err *err = &result->err;

    if (give_on_disk(spec, err) != ERR_NONE)
        return err->code;
    if (spec->give != NULL &&
        os_folder_give(spec->give, spec->uid, spec->gid, NULL, err) != ERR_NONE)
        return err_wrap(err, "give the folder %s to its user", spec->give);
    if (spec->sandbox.overlay.build == NULL)
        return ERR_NONE;
    return os_overlay_acquire(&spec->sandbox.overlay, locks, &result->overlay, err);
}

/* It must not keep the shim's lock and sockets. Its descriptors take the place of the standard
 * ones, which it does not use. */
__attribute__((noreturn)) static void run_child(const struct shim *s, int socket)
{
    enum { FD_LOCKS, FD_RESULT, FD_HOLDER };
    struct preparation result = {.overlay.mounts = -1};
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (dup2(socket, FD_RESULT) < 0 ||
        (s->overlay_locks >= 0 && dup2(s->overlay_locks, FD_LOCKS) < 0) ||
        (s->holder >= 0 && dup2(s->holder, FD_HOLDER) < 0))
        _exit(0);
    close_range(3, ~0U, 0);
    result.err.code = prepare(s->spec, s->overlay_locks >= 0 ? FD_LOCKS : -1, &result);
    if (s->holder >= 0) /* the network is built meanwhile */
        (void)poll(&(struct pollfd){FD_HOLDER, .events = POLLIN}, 1, -1);
    (void)shim_message_send(FD_RESULT, (const char *)&result, sizeof result, &result.overlay.mounts,
                            result.overlay.mounts >= 0 ? 1 : 0);
    _exit(0);
}

int life_start_preparing(struct shim *s, struct err *err)
{
    const struct overlay_spec *overlay = &s->spec->sandbox.overlay;
    int ends[2];
    int rc = ERR_NONE;

    /* On a read-only disk, a program without data can still run from its build. */
    if (overlay->build != NULL &&
        os_locks_open(overlay->home, overlay_place(overlay), &s->overlay_locks, err) != ERR_NONE &&
        err->code != ERR_DENIED)
        return err->code;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return err_errno(err, ERR_IO, errno, "create a socket for %s", s->spec->instance);
    s->hook = fork();
    if (s->hook == 0)
        run_child(s, ends[1]);
    if (s->hook < 0)
        rc = err_errno(err, ERR_IO, errno, "fork for %s", s->spec->instance);
    close(ends[1]);
    s->preparing = ends[0];
    s->phase = LIFE_PRE_START;
    return rc;
}

static void say(struct shim *s, const char *start, const char *rest)
{
    char line[2 * ERR_TEXT_MAX];

    snprintf(line, sizeof line, "%s%s", start, rest);
    if (rest[0] != '\0')
        shim_log_say(&s->log, line);
}

/* The shim's children inherit the namespace, and other shims find it here. */
static int enter_overlay(struct shim *s, int mounts, size_t layer, struct err *err)
{
    int rc;

    s->outer_mounts = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    if (s->outer_mounts < 0 || setns(mounts, CLONE_NEWNS) != 0 || fchdir(s->dir) != 0)
        return err_errno(err, ERR_IO, errno, "enter the mount namespace of its build");
    rc = os_locks_offer(s->overlay_locks, layer, s->spec->sandbox.overlay.is_job, err);
    os_locks_end_turn(s->overlay_locks);
    return rc;
}

int life_end_preparing(struct shim *s, struct err *err)
{
    struct preparation result;
    int fds[SHIM_LISTEN_MAX];
    size_t count;
    ssize_t n = shim_message_receive(s->preparing, (char *)&result, sizeof result, fds, &count);
    int rc;

    close(s->preparing);
    s->preparing = -1;
    if (n != (ssize_t)sizeof result)
        return err_set(err, ERR_IO, "the preparation of its data folder was interrupted");
    s->record.conflicts = result.overlay.conflicts;
    say(s, OVERLAY_KEPT_TEXT, s->record.conflicts.kept);
    say(s, OVERLAY_REPLACED_TEXT, s->record.conflicts.replaced);
    say(s, OVERLAY_RETURNED_TEXT, s->record.conflicts.returned);
    say(s, OVERLAY_EDITED_TEXT, s->record.conflicts.edited);
    *err = result.err;
    rc = err->code;
    if (rc == ERR_CONFLICT) /* a hand-over then stops the old version first */
        s->record.errnum = EBUSY;
    if (rc == ERR_DENIED) {
        say(s, "its folder is read-only on this node, so it can write only to $HOME: ", err->text);
        life_leave_overlay(s);
        return ERR_NONE;
    }
    if (rc == ERR_NONE && s->overlay_locks >= 0)
        rc = enter_overlay(s, count > 0 ? fds[0] : -1, result.overlay.layer, err);
    if (count > 0)
        close(fds[0]);
    return rc;
}

void life_withdraw_overlay(const struct shim *s)
{
    if (s->overlay_locks >= 0)
        os_locks_withdraw(s->overlay_locks);
}

void life_leave_overlay(struct shim *s)
{
    if (s->overlay_locks < 0)
        return;
    /* Each of these keeps the overlay mounted, and the layer must be held until it is not. */
    if (s->preparing >= 0)
        close(s->preparing);
    if (s->walls >= 0)
        close(s->walls);
    if (s->outer_mounts >= 0)
        (void)setns(s->outer_mounts, CLONE_NEWNS);
    close(s->overlay_locks);
    s->overlay_locks = -1;
}
