/* app_transfer_put: receives a file or an archive, which os_merge.h then moves into place. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"
#include "tools/agentctl/apps/one_off/docker_volume.h"
#include "tools/agentctl/apps/one_off/os_database.h"
#include "tools/agentctl/apps/one_off/os_merge.h"
#include "tools/agentctl/apps/one_off/os_tar.h"

#define VOLUMES "/" CONTAINER_VOLUMES
#define DOCKER_VOLUME_OPTIONS "opts.json" /* beside DOCKER_VOLUME_DATA */
#define BLOCK_BYTES 65536
#define COMPARED_MAX ((size_t)2 << 20) /* bytes; the page shows no larger file */

/* ---- one file ---- */

/* Unlike os_read_all, it ends with SIGTERM. */
static int receive_bytes(int from, int to, struct err *err)
{
    char bytes[BLOCK_BYTES];
    ssize_t size = 0;

    while (scratch_check_stop(NULL) == ERR_NONE && (size = read(from, bytes, sizeof bytes)) > 0)
        if (!os_write_all(to, bytes, (size_t)size))
            return err_errno(err, ERR_IO, errno, "store the input");
    if (scratch_check_stop(err) != ERR_NONE)
        return ERR_CONFLICT;
    if (size < 0)
        return err_errno(err, ERR_IO, errno, "read the input");
    if (lseek(to, 0, SEEK_CUR) == 0) /* as when the command before a pipe fails */
        return err_set(
            err, ERR_INVALID,
            "the input is empty, so nothing was changed. Add < FILE, in PowerShell inside cmd /c");
    return ERR_NONE;
}

static int check_unchanged(const struct merge_part *part, const char *expected, struct err *err)
{
    char found[sizeof "0123456789abcdef"] = "";
    struct text bytes = {0};
    int rc = os_file_read(AT_FDCWD, part->real, O_NOFOLLOW | O_NONBLOCK, COMPARED_MAX, &bytes, err);

    if (rc == ERR_NONE) {
        snprintf(found, sizeof found, "%016" PRIx64, hash64(bytes.data, bytes.size));
        text_free(&bytes);
    } else if (rc != ERR_NOTFOUND && rc != ERR_LIMIT) {
        return rc;
    }
    if (rc == ERR_NONE && strcmp(found, expected) == 0)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "%.200s has changed since it was opened, so nothing was saved. To replace it "
                   "anyway, add --force",
                   part->name);
}

/* A replaced file keeps its permissions. */
static int receive_file(struct merge *merge, const struct merge_part *part, struct err *err)
{
    int fd, rc = merge_check_file(merge, part->real, part->name, err);
    struct stat old;

    if (rc != ERR_NONE)
        return rc;
    fd = open(part->staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "create %.200s", part->staged);
    rc = receive_bytes(merge->transfer->stream, fd, err);
    close(fd);
    if (rc == ERR_NONE && database_has_header(part->staged) && !database_has_header(part->real))
        rc = database_check(part->staged, part->name, err);
    if (rc == ERR_NONE && os_lstat(part->real, &old) == 0 &&
        chmod(part->staged, old.st_mode & ACCESSPERMS) != 0)
        rc = err_errno(err, ERR_IO, errno, "set the mode of %.200s", part->name);
    if (rc == ERR_NONE && merge->transfer->checksum != NULL)
        rc = check_unchanged(part, merge->transfer->checksum, err);
    return rc;
}

/* ---- an archive ---- */

static int take_first_owner(void *folder, const struct tree_entry *entry, struct err *err)
{
    if (lchown(folder, entry->stat.st_uid, entry->stat.st_gid) != 0)
        return err_errno(err, ERR_IO, errno, "change the owner of %.200s", (const char *)folder);
    return WALK_STOP;
}

/* If the archive has no entry for the folder itself, a new one goes to the owner of its files. */
static int receive_archive(const struct app_transfer *transfer, struct merge_part *part,
                           struct err *err)
{
    const struct tar_unpacking order = {transfer->stream, part->staged, transfer->keeps_owners,
                                        transfer->keeps_modes};
    struct stat info;
    int rc;

    if (mkdir(part->staged, 0700) != 0 || chmod(part->staged, MERGE_UNNAMED_MODE) != 0)
        return err_errno(err, ERR_IO, errno, "create %.200s", part->staged);
    rc = tar_unpack(&order, err);
    if (rc == ERR_NONE && transfer->keeps_owners && os_lstat(part->staged, &info) == 0 &&
        (info.st_mode & ALLPERMS) == MERGE_UNNAMED_MODE)
        rc = os_folder_walk_path(part->staged, 0, take_first_owner, part->staged, err);
    return rc;
}

/* ---- the volumes of an app ---- */

/* Data in a volume that no service mounts would look as if it were lost. */
static int refuse_volume(const struct app_transfer *transfer, const char *name, struct err *err)
{
    char known[ERR_TEXT_MAX] = "", volume[DOCKER_VOLUME_NAME_MAX];

    for (const char *rest = transfer->volumes; text_next_line(&rest, volume, sizeof volume);)
        text_join(known, sizeof known, ", ", "%s", volume);
    return err_set(err, ERR_INVALID, "the app has no volume %.70s, so nothing was changed. %s%s",
                   name, known[0] != '\0' ? "Its volumes are: " : "Name a path in its container",
                   known);
}

/* A volume that the app has had earlier counts too. */
static bool has_volume_folder(const struct app_transfer *transfer, const char *name)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s" VOLUMES "/%s", transfer->home, name) == ERR_NONE &&
           access(path, F_OK) == 0;
}

static int check_volume(const struct app_transfer *transfer, const char *path, struct err *err)
{
    char name[DOCKER_VOLUME_NAME_MAX], found[DOCKER_VOLUME_NAME_MAX];

    snprintf(name, sizeof name, "%.*s", (int)strcspn(path, "/"), path);
    if (has_volume_folder(transfer, name) ||
        (docker_volume_match(transfer->volumes, name, found) && strcmp(found, name) == 0))
        return ERR_NONE;
    return refuse_volume(transfer, name, err);
}

static int find_other_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    bool is_data = S_ISDIR(entry->stat.st_mode) && strcmp(entry->name, DOCKER_VOLUME_DATA) == 0;

    (void)context;
    (void)err;
    return is_data || strcmp(entry->name, DOCKER_VOLUME_OPTIONS) == 0 ? WALK_SKIP : ERR_EXISTS;
}

/* The files of the volume @folder, which may be as Docker stores it. */
static int find_volume_files(const char *folder, char files[PATH_MAX], struct err *err)
{
    int rc = os_path_format(files, err, "%s/" DOCKER_VOLUME_DATA, folder);

    if (rc == ERR_NONE && (access(files, F_OK) != 0 ||
                           os_folder_walk_path(folder, 0, find_other_entry, NULL, err) != ERR_NONE))
        files[strlen(folder)] = '\0';
    return rc;
}

static int check_unique(const struct merge *merge, const char *inside, const char *name,
                        struct err *err)
{
    for (const struct merge_part *part = merge->parts; part != NULL; part = part->next)
        if (strcmp(part->inside, inside) == 0)
            return err_set(err, ERR_INVALID,
                           "the archive has %.70s and another folder for the volume %.70s, so "
                           "nothing was changed. Pack only the volumes of one project",
                           name, inside + strlen(VOLUMES "/"));
    return ERR_NONE;
}

struct sorting {
    struct merge *merge;
    const char *unpacked; /* the folder with all volumes */
};

static int add_volume(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct sorting *sorting = context;
    const struct app_transfer *transfer = sorting->merge->transfer;
    char volume[DOCKER_VOLUME_NAME_MAX], inside[PATH_MAX], name[PATH_MAX], folder[PATH_MAX],
        files[PATH_MAX];
    struct merge_part *part = NULL;

    if (has_volume_folder(transfer, entry->name))
        snprintf(volume, sizeof volume, "%s", entry->name);
    else if (!docker_volume_match(transfer->volumes, entry->name, volume))
        return refuse_volume(transfer, entry->name, err);
    if (!S_ISDIR(entry->stat.st_mode))
        return err_set(err, ERR_INVALID, "%.200s in the archive is no folder, and so no volume",
                       entry->name);
    if (os_path_format(inside, err, VOLUMES "/%s", volume) != ERR_NONE ||
        os_path_format(name, err, "%s%s", transfer->name, volume) != ERR_NONE ||
        os_path_format(folder, err, "%s/%s", sorting->unpacked, entry->name) != ERR_NONE ||
        find_volume_files(folder, files, err) != ERR_NONE ||
        check_unique(sorting->merge, inside, entry->name, err) != ERR_NONE ||
        merge_add_part(sorting->merge, inside, name, &part, err) != ERR_NONE)
        return err->code;
    if (rename(files, part->staged) != 0)
        return err_errno(err, ERR_IO, errno, "move %.200s", entry->name);
    if (strcmp(entry->name, volume) != 0)
        fprintf(stderr, "%s is for the volume %s.\n", entry->name, volume);
    return WALK_SKIP;
}

/* Each folder at the top of the archive becomes a part of @merge. */
static int receive_volumes(struct merge *merge, struct err *err)
{
    struct merge all = {.transfer = merge->transfer};
    struct merge_part *part = NULL;
    int rc = merge_add_part(&all, VOLUMES, merge->transfer->name, &part, err);

    if (rc == ERR_NONE)
        rc = receive_archive(merge->transfer, part, err);
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(part->staged, 0, add_volume,
                                 &(struct sorting){merge, part->staged}, err);
    merge_close(&all);
    return rc;
}

/* The owner may have forgotten to pack one. */
static void name_empty_volumes(const struct app_transfer *transfer)
{
    char volume[DOCKER_VOLUME_NAME_MAX];

    for (const char *rest = transfer->volumes; text_next_line(&rest, volume, sizeof volume);)
        if (!has_volume_folder(transfer, volume))
            fprintf(stderr, "The volume %s has no data yet.\n", volume);
}

static bool is_missing_volume(const struct view_mount *mount)
{
    return mount->type == CONTAINER_MOUNT_VOLUME && access(mount->source, F_OK) != 0;
}

/* @in_volumes is the rest of its path below the app's volumes, or NULL. */
static int receive(struct merge *merge, const char *in_volumes, struct err *err)
{
    const struct app_transfer *transfer = merge->transfer;
    bool is_folder = text_ends_with(transfer->name, "/");
    bool names_volumes = in_volumes != NULL && in_volumes[0] == '\0';
    bool names_volume = in_volumes != NULL && strrchr(in_volumes, '/') == in_volumes;
    const struct view_mount *mount = view_find_mount_point(transfer->view, transfer->path);
    struct merge_part *part = NULL;
    int rc;

    if (!is_folder &&
        (names_volumes || names_volume || (mount != NULL && is_missing_volume(mount))))
        return err_set(err, ERR_INVALID,
                       "%.200s is a folder. For a tar archive, end the path with a slash",
                       transfer->name);
    if (names_volumes)
        return receive_volumes(merge, err);
    rc = in_volumes != NULL ? check_volume(transfer, in_volumes + 1, err) : ERR_NONE;
    if (rc == ERR_NONE)
        rc = merge_add_part(merge, transfer->path, transfer->name, &part, err);
    if (rc != ERR_NONE)
        return rc;
    return is_folder ? receive_archive(transfer, part, err) : receive_file(merge, part, err);
}

int app_transfer_put(const struct app_transfer *transfer, struct err *err)
{
    const char *in_volumes =
        transfer->volumes != NULL ? view_find_rest(transfer->path, VOLUMES) : NULL;
    struct merge merge = {.transfer = transfer};
    int rc = receive(&merge, in_volumes, err);

    if (rc == ERR_NONE)
        rc = merge_commit(&merge, err);
    if (rc == ERR_NONE && in_volumes != NULL)
        name_empty_volumes(transfer);
    merge_close(&merge);
    return rc;
}
