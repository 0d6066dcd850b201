/* The file "info" is one line: "1 FOLDER ORIGIN EPOCH TIME FINGERPRINT FILES WHOLE", and then
 * "STAMP BYTES" for each side. */
#include "agent/data/copy/os_current.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_bases.h"
#include "agent/data/copy/os_copies.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_data_root.h"

#define INFO_MAX 320
#define SPARE "info.spare"     /* the previous info, which the next one overwrites */
#define DISCARDED ".discarded" /* the suffix of a former side, until os_current_purge */
#define ALL_DISCARDED COPY_CURRENT_AREA "/*/*" DISCARDED

/* ---- reading ---- */

static int format_side(const char *dir, unsigned side, char path[PATH_MAX], struct err *err)
{
    return os_path_format(path, err, "%s/%c", dir, (int)('a' + side));
}

static bool read_id(const char **at, uint64_t *id)
{
    char word[NODE_ID_TEXT];
    node_id parsed;

    if (!copy_read_word(at, word, sizeof word) || node_id_parse(word, &parsed) != ERR_NONE)
        return false;
    *id = parsed.v;
    return true;
}

static bool parse_info(const char *at, struct current_info *info)
{
    struct value_current *copy = &info->copy;
    uint64_t version, epoch, time, whole;

    if (!copy_read_number(&at, &version) || version != 1 || !read_id(&at, &copy->folder) ||
        !read_id(&at, &copy->origin.v) || !copy_read_number(&at, &epoch) || epoch > UINT32_MAX ||
        !copy_read_number(&at, &time) || time > UINT32_MAX ||
        !copy_read_number(&at, &copy->fingerprint) || !copy_read_number(&at, &info->files) ||
        !copy_read_number(&at, &whole) || whole >= CURRENT_SIDES)
        return false;
    copy->epoch = (uint32_t)epoch;
    copy->time = (int64_t)time;
    info->whole = (unsigned)whole;
    for (size_t i = 0; i < CURRENT_SIDES; i++)
        if (!copy_read_number(&at, &info->sides[i].stamp) ||
            !copy_read_number(&at, &info->sides[i].bytes))
            return false;
    return true;
}

static struct current_info read_info(const char *dir)
{
    char path[PATH_MAX], text[INFO_MAX];
    struct current_info info = {0};

    if (os_path_format(path, NULL, "%s/info", dir) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0 || !parse_info(text, &info) ||
        format_side(dir, info.whole, path, NULL) != ERR_NONE)
        return (struct current_info){0};
    info.copy.is_used = access(path, F_OK) != 0 && errno == ENOENT;
    return info;
}

int os_current_open(const char *state_dir, const char *instance, struct current_dir *dir,
                    struct err *err)
{
    int rc = os_copies_lock(state_dir, "current", instance, NULL, dir->path, &dir->lock, err);

    dir->info = rc == ERR_NONE ? read_info(dir->path) : (struct current_info){0};
    return rc;
}

void os_current_close(struct current_dir *dir)
{
    if (dir->lock >= 0)
        close(dir->lock);
    dir->lock = -1;
}

bool os_current_has_whole(const struct current_dir *dir)
{
    return dir->info.copy.folder != 0 && !dir->info.copy.is_used;
}

int os_current_side(const struct current_dir *dir, unsigned side, char path[PATH_MAX],
                    struct err *err)
{
    return format_side(dir->path, side, path, err);
}

int os_current_whole(const struct current_dir *dir, char path[PATH_MAX], struct err *err)
{
    if (!os_current_has_whole(dir))
        return err_set(err, ERR_NOTFOUND, "there is no current copy");
    return format_side(dir->path, dir->info.whole, path, err);
}

int os_current_list(const char *state_dir, struct current_entry **list, size_t *count,
                    struct err *err)
{
    glob_t found;
    int rc = os_data_glob(state_dir, COPY_CURRENT_AREA "/*", 0, &found, err);

    *count = 0;
    *list = rc == ERR_NONE ? calloc(found.gl_pathc + 1, sizeof **list) : NULL;
    for (size_t i = 0; *list != NULL && i < found.gl_pathc; i++) {
        const char *instance = strrchr(found.gl_pathv[i], '/') + 1;
        struct current_entry *entry = &(*list)[*count];

        entry->copy = read_info(found.gl_pathv[i]).copy;
        snprintf(entry->instance, sizeof entry->instance, "%s", instance);
        *count += entry->copy.folder != 0 && data_instance_valid(instance);
    }
    globfree(&found);
    return *list != NULL ? ERR_NONE : err_errno(err, ERR_NOMEM, ENOMEM, "list the current copies");
}

/* ---- writing ---- */

static int write_spare(int dir, const char *text, struct err *err)
{
    int fd = openat(dir, SPARE, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    bool is_written =
        fd >= 0 && os_write_all(fd, text, strlen(text)) && ftruncate(fd, (off_t)strlen(text)) == 0;
    int rc = is_written ? ERR_NONE : err_errno(err, ERR_IO, errno, "describe the current copy");

    if (fd >= 0)
        close(fd);
    return rc;
}

/* A new file for each round would write more of the card's tables than most rounds have data. The
 * first info has nothing to be exchanged with, and not each file system can do that. */
static int replace_info(const char *path, const char *text, struct err *err)
{
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc;

    if (dir < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    rc = write_spare(dir, text, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(path, err);
    if (rc == ERR_NONE && renameat2(dir, SPARE, dir, "info", RENAME_EXCHANGE) != 0 &&
        renameat(dir, SPARE, dir, "info") != 0)
        rc = err_errno(err, ERR_IO, errno, "replace %s/info", path);
    if (rc == ERR_NONE && fsync(dir) != 0)
        rc = err_errno(err, ERR_IO, errno, "sync %s", path);
    close(dir);
    return rc;
}

int os_current_commit(const struct current_dir *dir, const struct current_info *info,
                      struct err *err)
{
    const struct value_current *copy = &info->copy;
    char text[INFO_MAX];

    snprintf(text, sizeof text,
             "1 %016" PRIx64 " %016" PRIx64 " %" PRIu32 " %" PRId64 " %" PRIu64 " %" PRIu64
             " %u %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
             copy->folder, copy->origin.v, copy->epoch, copy->time, copy->fingerprint, info->files,
             info->whole, info->sides[0].stamp, info->sides[0].bytes, info->sides[1].stamp,
             info->sides[1].bytes);
    return replace_info(dir->path, text, err);
}

/* Deleting many files takes long, and the claims of all folders would wait for that. */
static int discard_side(const struct current_dir *dir, unsigned side, struct err *err)
{
    char path[PATH_MAX], discarded[PATH_MAX];
    struct stat st;
    int rc = os_current_side(dir, side, path, err);

    if (rc != ERR_NONE)
        return rc;
    if (os_lstat(path, &st) != 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "look at %s", path);
    rc = os_path_format(discarded, err, "%s/%" PRIu64 DISCARDED, dir->path, (uint64_t)st.st_ino);
    if (rc == ERR_NONE && rename(path, discarded) != 0)
        rc = err_errno(err, ERR_IO, errno, "remove %s", path);
    return rc;
}

/* The info goes first, so that a power cut cannot leave half of a side as the whole one. */
int os_current_remove(const struct current_dir *dir, bool keeps_info, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/info", dir->path);

    if (rc == ERR_NONE && !keeps_info && unlink(path) == 0)
        rc = os_file_sync_parent(AT_FDCWD, path, err);
    else if (rc == ERR_NONE && !keeps_info && errno != ENOENT)
        rc = err_errno(err, ERR_IO, errno, "remove %s", path);
    if (rc == ERR_NONE && os_path_format(path, NULL, "%s/" SPARE, dir->path) == ERR_NONE)
        (void)unlink(path);
    for (unsigned side = 0; rc == ERR_NONE && side < CURRENT_SIDES; side++)
        rc = discard_side(dir, side, err);
    return rc;
}

struct adoption {
    struct layer_caches caches;
    struct current_info info;
};

/* Leaves the entry as a transfer would have written it. Caches go with the next transfer. */
static int adopt_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct adoption *adoption = context;
    bool is_directory = S_ISDIR(entry->stat.st_mode);
    size_t layer;
    int fd = -1;

    if (os_layer_is_whiteout(&entry->stat) && unlinkat(entry->dir, entry->name, 0) != 0)
        return err_errno(err, ERR_IO, errno, "remove %.200s", entry->path);
    if (os_layer_is_whiteout(&entry->stat) || os_layer_is_cache(&adoption->caches, entry->path))
        return WALK_SKIP;
    adoption->info.files += !is_directory;
    adoption->info.sides[0].bytes += (uint64_t)entry->stat.st_blocks * 512;
    if (is_directory && overlay_split_path(entry->path, &layer) != NULL)
        fd = os_layer_open(entry->dir, entry->name);
    /* rsync neither copies nor removes the attributes that an overlay has left on this node. */
    if (fd >= 0) {
        os_tree_remove_attributes(fd, "trusted.");
        close(fd);
    }
    return ERR_NONE;
}

static int adopt_side(const char *side, struct adoption *adoption, struct err *err)
{
    int top = open(side, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc;

    if (top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", side);
    os_layer_read_caches(top, &adoption->caches);
    rc = os_folder_walk(top, WALK_ONE_DEVICE, adopt_entry, adoption, err);
    close(top);
    return rc;
}

int os_current_adopt(const struct current_dir *dir, const char *folder,
                     const struct value_current *copy, struct err *err)
{
    struct adoption adoption = {
        .info = {.copy = *copy, .sides[0].stamp = (uint64_t)copy->time * 1000000000}};
    char side[PATH_MAX];
    int rc = os_current_side(dir, adoption.info.whole, side, err);

    if (rc == ERR_NONE)
        rc = os_current_remove(dir, false, err);
    if (rc == ERR_NONE && rename(folder, side) != 0)
        rc = err_errno(err, ERR_IO, errno, "move %s to %s", folder, side);
    if (rc == ERR_NONE)
        rc = adopt_side(side, &adoption, err);
    return rc == ERR_NONE ? os_current_commit(dir, &adoption.info, err) : rc;
}

void os_current_sweep(const char *state_dir)
{
    struct current_dir dir;
    glob_t found;

    (void)os_data_glob(state_dir, COPY_CURRENT_AREA "/*", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (os_path_format(dir.path, NULL, "%s", found.gl_pathv[i]) != ERR_NONE ||
            os_folder_lock(dir.path, &dir.lock, NULL) != ERR_NONE)
            continue;
        dir.info = read_info(dir.path);
        if (!os_current_has_whole(&dir))
            (void)os_current_remove(&dir, true, NULL);
        os_current_close(&dir);
    }
    globfree(&found);
    os_bases_sweep(state_dir);
}

bool os_current_needs_purge(const char *state_dir)
{
    glob_t found;
    size_t count;

    (void)os_data_glob(state_dir, ALL_DISCARDED, 0, &found, NULL);
    count = found.gl_pathc;
    globfree(&found);
    return count > 0;
}

void os_current_purge(const char *state_dir)
{
    glob_t found;

    (void)os_data_glob(state_dir, ALL_DISCARDED, 0, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)os_folder_remove(found.gl_pathv[i], NULL);
    globfree(&found);
}
