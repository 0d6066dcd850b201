#include "tools/agentctl/apps/one_off/os_tar.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/one_off/os_scratch.h"

#define TAR "/bin/tar" /* the app's PATH may lead to others */
#define ZSTD "/usr/bin/zstd"
#define TAR_CHANGED 1 /* its exit status if a file or a folder has changed while it was read */
#define COMPLAINTS_MAX 5
#define LINE_BYTES 512
#define BLOCK_BYTES 65536
/* More than an archive's end mark and padding, and no multiple of its blocks. So any tar reports an
 * archive that lacks these bytes. */
#define HELD_BYTES 16385

#define ATTRIBUTES                                                                                 \
    "--numeric-owner", "--xattrs", ("--xattrs-include=" SCRATCH_USER_ATTRIBUTES "*"),              \
        ("--xattrs-include=" SCRATCH_ACL_ATTRIBUTES "*"),                                          \
        ("--xattrs-exclude=" SCRATCH_OWN_ATTRIBUTES "*")

/* ---- processes ---- */

/* The helpers of os_child.h cannot stream. Returns -1 with errno. */
static pid_t start(const char *const *argv, int input, int output, int errors)
{
    char *const environment[] = {NULL};
    const int streams[] = {input, output, errors};
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    pid_t pid = -1;

    if (error != 0) {
        errno = error;
        return -1;
    }
    for (int i = STDIN_FILENO; i <= STDERR_FILENO && error == 0; i++)
        error = posix_spawn_file_actions_adddup2(&actions, streams[i], i);
    if (error == 0)
        error = posix_spawn(&pid, argv[0], &actions, NULL, (char *const *)argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    errno = error;
    return error == 0 ? pid : -1;
}

/* Returns the exit status of @pid, or INT_MAX if it has none. */
static int finish(pid_t pid, bool kills)
{
    int status = 0;

    if (pid < 0)
        return INT_MAX;
    for (;;) {
        if (kills || scratch_check_stop(NULL) != ERR_NONE)
            (void)kill(pid, SIGKILL);
        if (waitpid(pid, &status, 0) == pid)
            return WIFEXITED(status) ? WEXITSTATUS(status) : INT_MAX;
        if (errno != EINTR)
            return INT_MAX;
    }
}

static FILE *open_memory(void)
{
    int fd = memfd_create("tar", MFD_CLOEXEC);
    FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;

    if (fd >= 0 && file == NULL)
        close(fd);
    return file;
}

/* ---- unpacking ---- */

/* tar takes an archive that is cut off between two files for whole. With --block-number, it prints
 * "block N: ** Block of NULs **" for each block of the end mark, and last "** End of File **". */
static bool has_end_mark(FILE *blocks)
{
    unsigned long long after_zeros = 0;
    char line[LINE_BYTES], *rest;

    rewind(blocks);
    while (fgets(line, sizeof line, blocks) != NULL && text_starts_with(line, "block ")) {
        unsigned long long number = strtoull(line + strlen("block "), &rest, 10);

        if (text_starts_with(rest, ": ** Block of NULs"))
            after_zeros = number + 1;
        else if (text_starts_with(rest, ": ** End of File"))
            return after_zeros != 0 && number == after_zeros;
    }
    return false;
}

/* Prints the first complaints, and returns the remedy for them. */
static const char *show_complaints(FILE *complaints)
{
    const char *remedy = NULL;
    char line[LINE_BYTES];

    rewind(complaints);
    for (int i = 0; i < COMPLAINTS_MAX && fgets(line, sizeof line, complaints) != NULL; i++) {
        fputs(line, stderr);
        if (strstr(line, "No space left") != NULL)
            return "Make room, and try again";
        if (strstr(line, "Cannot change ownership") != NULL)
            remedy = "A container has the owners 0 to 65535. To give the files to the owner of "
                     "their folder, as for an archive from Windows, add --no-same-owner";
        else if (strstr(line, "Cannot change mode") != NULL && remedy == NULL)
            remedy = "No file of an app can be setuid: pack it with --mode=u-s";
        else if (strstr(line, "Cannot mknod") != NULL && remedy == NULL)
            remedy = "An app can have no device files: pack it with --exclude for those";
    }
    return remedy != NULL ? remedy
                          : "A path that ends with a slash needs a whole tar archive. Add < FILE, "
                            "in PowerShell inside cmd /c";
}

static int run_pipeline(const struct tar_unpacking *order, FILE *blocks, FILE *complaints,
                        struct err *err)
{
    /* With --force, it passes on what is not compressed. */
    static const char *const zstd[] = {ZSTD, "--decompress", "--stdout", "--force", NULL};
    /* clang-format off */
    const char *const tar[] = {
        TAR, "--extract", "--file=-", "--directory", order->folder, ATTRIBUTES,
        order->keeps_owners ? "--same-owner" : "--no-same-owner",
        order->keeps_modes ? "--same-permissions" : "--no-same-permissions",
        "--delay-directory-restore", "--ignore-zeros", "--block-number",
        "--warning=no-timestamp", "--warning=no-unknown-keyword", NULL};
    /* clang-format on */
    pid_t decoder, unpacker = -1;
    const char *remedy;
    int ends[2], rc = ERR_NONE;
    bool has_failed;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe");
    decoder = start(zstd, order->input, ends[1], fileno(complaints));
    if (decoder > 0)
        unpacker = start(tar, ends[0], fileno(blocks), fileno(complaints));
    if (unpacker < 0)
        rc = err_errno(err, ERR_IO, errno, "run %s", decoder < 0 ? ZSTD : TAR);
    close(ends[0]);
    close(ends[1]);
    has_failed = finish(unpacker, false) != 0;
    has_failed = finish(decoder, has_failed) != 0 || has_failed;
    if (rc == ERR_NONE)
        rc = scratch_check_stop(err);
    if (rc != ERR_NONE)
        return rc;
    remedy = show_complaints(complaints);
    if (has_failed)
        return err_set(err, ERR_INVALID,
                       "the archive cannot be unpacked, so nothing was changed. %s", remedy);
    if (!has_end_mark(blocks))
        return err_set(err, ERR_INVALID, "the archive is cut off, so nothing was changed. %s",
                       remedy);
    return ERR_NONE;
}

int tar_unpack(const struct tar_unpacking *order, struct err *err)
{
    FILE *blocks = open_memory(), *complaints = open_memory();
    int rc = blocks != NULL && complaints != NULL
                 ? run_pipeline(order, blocks, complaints, err)
                 : err_errno(err, ERR_IO, errno, "create a file in memory");

    if (blocks != NULL)
        (void)fclose(blocks);
    if (complaints != NULL)
        (void)fclose(complaints);
    return rc;
}

/* ---- packing ---- */

struct relay {
    char bytes[HELD_BYTES + BLOCK_BYTES];
    size_t size;
};

/* Leaves the last bytes in @relay. */
static int pass_on(int from, int to, struct relay *relay, struct err *err)
{
    while (scratch_check_stop(err) == ERR_NONE) {
        ssize_t count =
            os_read_all(from, relay->bytes + relay->size, sizeof relay->bytes - relay->size);
        size_t surplus;

        if (count <= 0)
            return count == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "read from tar");
        relay->size += (size_t)count;
        surplus = relay->size > HELD_BYTES ? relay->size - HELD_BYTES : 0;
        if (!os_write_all(to, relay->bytes, surplus))
            return err_errno(err, ERR_IO, errno, "write the archive");
        relay->size -= surplus;
        memmove(relay->bytes, relay->bytes + surplus, relay->size);
    }
    return ERR_CONFLICT;
}

int tar_pack(const struct tar_packing *order, struct err *err)
{
    /* clang-format off */
    const char *const tar[] = {
        TAR, "--create", "--file=-", "--format=posix", "--pax-option=delete=atime,delete=ctime",
        "--sparse", ATTRIBUTES, "--warning=no-file-changed",
        "--transform=s,^[^/]*/,,S", "--transform=s,/\\.$,,S", "--directory", order->folder,
        "--no-recursion", "--null", "--no-unquote", "--files-from", order->list, NULL};
    /* clang-format on */
    struct relay relay = {.size = 0};
    int ends[2], status, rc;
    pid_t packer;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe");
    packer = start(tar, STDIN_FILENO, ends[1], STDERR_FILENO);
    rc = packer < 0 ? err_errno(err, ERR_IO, errno, "run " TAR) : ERR_NONE;
    close(ends[1]);
    if (rc == ERR_NONE)
        rc = pass_on(ends[0], order->output, &relay, err);
    close(ends[0]);
    status = finish(packer, rc != ERR_NONE);
    if (rc == ERR_NONE)
        rc = order->confirm(order->context, err);
    if (rc == ERR_NONE && status > TAR_CHANGED)
        rc = err_set(err, ERR_IO, "the archive is incomplete. Try again, or stop the app first");
    if (rc == ERR_NONE && !os_write_all(order->output, relay.bytes, relay.size))
        rc = err_errno(err, ERR_IO, errno, "write the archive");
    return rc;
}
