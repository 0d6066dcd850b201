#include "tools/agentctl/apps/one_off/os_scratch.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define BLOCK_BYTES 65536

static volatile sig_atomic_t is_stopped;

static void note_stop(int number)
{
    (void)number;
    is_stopped = 1;
}

int scratch_check_stop(struct err *err)
{
    return is_stopped ? err_set(err, ERR_CONFLICT, "it was interrupted, so nothing was changed")
                      : ERR_NONE;
}

int scratch_pass_last_stop(struct err *err)
{
    (void)signal(SIGTERM, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);
    return scratch_check_stop(err);
}

static void remove_abandoned(const char *parent)
{
    glob_t found;

    if (os_folder_glob(parent, SCRATCH_PREFIX "*", 0, &found, NULL) == ERR_NONE)
        for (size_t i = 0; i < found.gl_pathc; i++) {
            int lock;

            if (os_folder_lock(found.gl_pathv[i], &lock, NULL) != ERR_NONE)
                continue;
            (void)os_folder_remove(found.gl_pathv[i], NULL);
            close(lock);
        }
    globfree(&found);
}

int scratch_open(struct scratch *scratch, const char *parent, struct err *err)
{
    const struct sigaction stop = {.sa_handler = note_stop};
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" SCRATCH_PREFIX "XXXXXX", parent);

    if (rc != ERR_NONE)
        return rc;
    remove_abandoned(parent);
    if (sigaction(SIGTERM, &stop, NULL) != 0 || sigaction(SIGPIPE, &stop, NULL) != 0)
        return err_errno(err, ERR_IO, errno, "watch for signals");
    if (mkdtemp(path) == NULL)
        return err_errno(err, ERR_IO, errno, "write to %.200s", parent);
    memcpy(scratch->path, path, sizeof path);
    return os_folder_lock(path, &scratch->lock, err);
}

void scratch_close(struct scratch *scratch)
{
    if (scratch->path[0] == '\0')
        return;
    (void)os_folder_remove(scratch->path, NULL);
    if (scratch->lock >= 0)
        close(scratch->lock);
    scratch->path[0] = '\0';
}

int scratch_copy_bytes(int from, int to, uint64_t size, uint64_t *hash, struct err *err)
{
    char bytes[BLOCK_BYTES];

    while (size > 0 && !is_stopped) {
        ssize_t count = os_read_all(from, bytes, size < sizeof bytes ? (size_t)size : sizeof bytes);

        if (count == 0)
            break;
        if (count < 0 || (to >= 0 && !os_write_all(to, bytes, (size_t)count)))
            return err_errno(err, ERR_IO, errno, "copy the file");
        if (hash != NULL)
            *hash = hash64_mix(*hash, hash64(bytes, (size_t)count));
        size -= (uint64_t)count;
    }
    return size > 0 ? scratch_check_stop(err) : ERR_NONE;
}

static bool travels(const char *name)
{
    return text_starts_with(name, SCRATCH_ACL_ATTRIBUTES) ||
           (text_starts_with(name, SCRATCH_USER_ATTRIBUTES) &&
            !text_starts_with(name, SCRATCH_OWN_ATTRIBUTES));
}

static bool copy_extended(const char *from, const char *to)
{
    static char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    ssize_t length = llistxattr(from, names, sizeof names);

    for (const char *name = names; length > 0 && name < names + length; name += strlen(name) + 1) {
        ssize_t size = travels(name) ? lgetxattr(from, name, value, sizeof value) : -1;

        if (size >= 0 && lsetxattr(to, name, value, (size_t)size, 0) != 0)
            return false;
    }
    return true;
}

int scratch_copy_attributes(const char *from, const struct stat *info, const char *to,
                            struct err *err)
{
    const struct timespec times[] = {info->st_atim, info->st_mtim};

    if (!copy_extended(from, to) ||
        (geteuid() == 0 && lchown(to, info->st_uid, info->st_gid) != 0) ||
        chmod(to, info->st_mode & (ALLPERMS & ~S_ISUID)) != 0 ||
        utimensat(AT_FDCWD, to, times, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "set the owner, mode and time of %.200s", to);
    return ERR_NONE;
}
