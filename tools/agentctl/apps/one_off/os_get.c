/* app_transfer_get. It cannot pause the app, so it finds an instant by looking twice
 * (docs/design/files.md). */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"
#include "tools/agentctl/apps/one_off/os_app_transfer.h"
#include "tools/agentctl/apps/one_off/os_database.h"
#include "tools/agentctl/apps/one_off/os_scratch.h"
#include "tools/agentctl/apps/one_off/os_tar.h"
#include "tools/agentctl/lib/wait.h"

#define ATTEMPTS_MAX 5
#define ATTEMPT_PAUSE_MS 500
#define TICK_MS 20     /* two changes within this time can have the same date */
#define RECENT_S 600   /* a file that has changed since then is likely to change again */
#define COPIES_MAX 500 /* of such files */
#define COPIED_BYTES_MAX ((off_t)64 << 20)
#define SECTOR_BYTES 512
#define COPIES "copies" /* in the scratch folder, beside a link to each mount */

/* One attempt. In the scratch folder, tar finds each file at SOURCE/NAME. */
struct attempt {
    const struct app_transfer *transfer;
    const char *real; /* the folder */
    struct scratch scratch;
    FILE *list;        /* those paths, during the first look; else NULL */
    json_t *copies;    /* the stamp of each file that gets a copy, by its path inside */
    off_t copied;      /* bytes, without the databases */
    uint64_t sum;      /* of this look: the stamps of all other entries */
    size_t changed;    /* of .copies, in the second look */
    size_t found;      /* likewise */
    uint64_t listed;   /* the stamps of the listed files at the instant */
    bool has_streamed; /* so there can be no other attempt */
    bool is_walked[VIEW_MOUNTS_MAX];
    char list_path[PATH_MAX];
};

struct source { /* the folder at the top, or a mount in it */
    struct attempt *attempt;
    const char *inside, *real;
    size_t number;
};

static int report_changes(const struct app_transfer *transfer, struct err *err)
{
    return err_set(err, ERR_BUSY,
                   "the app has changed %.150s while it was read, so the output is no valid copy. "
                   "Try again, or stop the app first",
                   transfer->name);
}

/* A folder's date is left out, because SQLite's readers change it too. */
static uint64_t stamp_entry(const char *name, const struct stat *info)
{
    const int64_t facts[] = {(int64_t)info->st_ino, info->st_size,        info->st_mtim.tv_sec,
                             info->st_mtim.tv_nsec, info->st_ctim.tv_sec, info->st_ctim.tv_nsec};

    return hash64_mix(hash64_string(name),
                      S_ISDIR(info->st_mode) ? 0 : hash64(facts, sizeof facts));
}

/* ---- one file ---- */

/* A file that has changed is read again. If it begins with the same bytes, it has only grown, and
 * they were all of it at one instant. Errors: ERR_BUSY, and as scratch_copy_bytes. */
static int copy_steadily(const char *real, int to, struct stat *before, struct err *err)
{
    int from = open(real, O_RDONLY | O_CLOEXEC | O_NONBLOCK), rc;
    uint64_t first = 0, second = 0;
    struct stat after;
    bool is_fresh;

    if (from < 0)
        return err_errno(err, errno == ENOENT ? ERR_BUSY : ERR_IO, errno, "open %.200s", real);
    rc = os_fstat(from, before) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "inspect it");
    is_fresh = rc == ERR_NONE && before->st_ctim.tv_sec >= os_clock_wall_ms() / 1000 - 1;
    if (rc == ERR_NONE)
        rc = scratch_copy_bytes(from, to, (uint64_t)before->st_size, &first, err);
    if (rc == ERR_NONE && (is_fresh || os_fstat(from, &after) != 0 ||
                           stamp_entry("", &after) != stamp_entry("", before))) {
        (void)lseek(from, 0, SEEK_SET);
        rc = scratch_copy_bytes(from, -1, (uint64_t)before->st_size, &second, err);
        if (rc == ERR_NONE && first != second)
            rc = ERR_BUSY;
    }
    close(from);
    return rc;
}

static int get_file(const struct app_transfer *transfer, const char *real, struct err *err)
{
    struct scratch scratch = {.path = ""};
    char snapshot[PATH_MAX];
    struct stat info;
    int rc = ERR_NONE;

    if (database_has_header(real)) {
        rc = scratch_open(&scratch, transfer->home, err);
        if (rc == ERR_NONE)
            rc = os_path_format(snapshot, err, "%s/snapshot", scratch.path);
        if (rc == ERR_NONE)
            rc = database_snapshot(real, snapshot, err);
        real = snapshot;
    }
    if (rc == ERR_NONE && (rc = copy_steadily(real, transfer->stream, &info, err)) == ERR_BUSY)
        rc = report_changes(transfer, err);
    scratch_close(&scratch);
    return rc;
}

/* ---- a look at all entries ---- */

/* In the archive, an entry has this name. */
static const char *name_entry(const struct attempt *attempt, const char *inside)
{
    const char *rest = view_find_rest(inside, attempt->transfer->path);

    return rest[0] == '/' ? rest + 1 : rest;
}

/* A commit changes only the database's log. A reader makes an empty one. */
static json_int_t stamp_copied(const char *real, const struct stat *info)
{
    uint64_t stamp = stamp_entry("", info);
    char log[PATH_MAX];
    struct stat of_log;

    if (os_path_format(log, NULL, "%s-wal", real) == ERR_NONE && os_lstat(log, &of_log) == 0 &&
        of_log.st_size > 0) {
        of_log.st_ctim = of_log.st_mtim; /* SQLite sets its owner whenever root opens it */
        stamp += stamp_entry("-wal", &of_log);
    }
    return (json_int_t)(stamp >> 1);
}

/* A copy would lose its hard links and its holes. */
static bool is_worth_copying(const struct attempt *attempt, const struct stat *info)
{
    bool is_recent = info->st_mtim.tv_sec > os_clock_wall_ms() / 1000 - RECENT_S;
    bool is_plain = info->st_nlink == 1 && info->st_blocks >= info->st_size / SECTOR_BYTES;

    return is_recent && is_plain && json_object_size(attempt->copies) < COPIES_MAX &&
           info->st_size <= COPIED_BYTES_MAX - attempt->copied;
}

static bool is_database(const char *real, const struct stat *info)
{
    return info->st_size > 0 && info->st_size % SECTOR_BYTES == 0 && database_has_header(real);
}

static int list_entry(const struct source *source, const char *inside, const char *real,
                      const struct stat *info, struct err *err)
{
    struct attempt *attempt = source->attempt;
    const char *name = name_entry(attempt, inside);
    bool is_top = strcmp(inside, source->inside) == 0;
    bool is_file = S_ISREG(info->st_mode), needs_snapshot = is_file && is_database(real, info);

    if (!needs_snapshot && !(is_file && (is_top || is_worth_copying(attempt, info)))) {
        attempt->sum += stamp_entry(inside, info);
        /* With "/.", tar follows the link to the source. */
        fprintf(attempt->list, "%zu/%s%s%s%c", source->number, name,
                is_top && name[0] != '\0' ? "/" : "", is_top ? "." : "", '\0');
        return ERR_NONE;
    }
    attempt->copied += needs_snapshot ? 0 : info->st_size;
    fprintf(attempt->list, COPIES "/%s%c", name, '\0');
    if (json_object_set_new_nocheck(attempt->copies, inside,
                                    json_integer(stamp_copied(real, info))) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

static int take_entry(const struct source *source, const char *inside, const char *real,
                      const struct stat *info, struct err *err)
{
    struct attempt *attempt = source->attempt;
    const json_t *stamp = json_object_get(attempt->copies, inside);
    bool has_no_content =
        S_ISSOCK(info->st_mode) || S_ISCHR(info->st_mode) || S_ISBLK(info->st_mode);

    if (has_no_content || database_is_log(real))
        return ERR_NONE;
    if (attempt->list != NULL)
        return list_entry(source, inside, real, info, err);
    if (stamp == NULL) {
        attempt->sum += stamp_entry(inside, info);
    } else {
        attempt->found++;
        attempt->changed += json_integer_value(stamp) != stamp_copied(real, info);
    }
    return ERR_NONE;
}

static int look_at_source(struct source *source, struct err *err);

static int look_at_mount(struct attempt *attempt, const struct view_mount *mount, struct err *err)
{
    size_t index = (size_t)(mount - attempt->transfer->view->mounts);
    struct source source = {attempt, mount->inside, mount->source, .number = index + 1};

    attempt->is_walked[index] = true;
    return mount->source[0] != '\0' ? look_at_source(&source, err) : ERR_NONE;
}

static int visit_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct source *source = context;
    char inside[PATH_MAX], real[PATH_MAX];
    const struct view_mount *mount;
    int rc = os_path_format(inside, err, "%s/%s", source->inside, entry->path);

    if (rc == ERR_NONE)
        rc = os_path_format(real, err, "%s/%s", source->real, entry->path);
    if (rc != ERR_NONE)
        return rc;
    if (S_ISDIR(entry->stat.st_mode) && text_starts_with(entry->name, SCRATCH_PREFIX))
        return WALK_SKIP;
    mount = view_find_mount_point(source->attempt->transfer->view, inside);
    if (mount == NULL)
        return take_entry(source, inside, real, &entry->stat, err);
    rc = look_at_mount(source->attempt, mount, err);
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

static int link_source(const struct source *source, struct err *err)
{
    const char *name = name_entry(source->attempt, source->inside);
    char link[PATH_MAX];
    int rc = os_path_format(link, err, "%s/%zu%s%s", source->attempt->scratch.path, source->number,
                            name[0] != '\0' ? "/" : "", name);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(link, 0700, false, err);
    if (rc == ERR_NONE && symlink(source->real, link) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %.200s", link);
    return rc;
}

static int look_at_source(struct source *source, struct err *err)
{
    int rc = source->attempt->list != NULL ? link_source(source, err) : ERR_NONE;
    struct stat info;

    if (rc == ERR_NONE && os_lstat(source->real, &info) != 0)
        rc = err_errno(err, ERR_IO, errno, "open %.200s", source->inside);
    if (rc == ERR_NONE)
        rc = take_entry(source, source->inside, source->real, &info, err);
    if (rc == ERR_NONE && S_ISDIR(info.st_mode))
        rc = os_folder_walk_path(source->real, 0, visit_entry, source, err);
    return rc;
}

static bool is_shown(const struct app_transfer *transfer, const struct view_mount *mount)
{
    const char *rest = view_find_rest(mount->inside, transfer->path);

    return rest != NULL && rest[0] != '\0' &&
           view_find_mount(transfer->view, mount->inside) == mount;
}

/* Before its container's first start, a mount has no mount point that the walk would find. */
static int look(struct attempt *attempt, struct err *err)
{
    const struct view *view = attempt->transfer->view;
    struct source top = {attempt, attempt->transfer->path, attempt->real, .number = 0};
    int rc;

    attempt->sum = 0;
    memset(attempt->is_walked, 0, sizeof attempt->is_walked);
    rc = look_at_source(&top, err);
    for (size_t i = 0; i < view->count && rc == ERR_NONE; i++)
        if (!attempt->is_walked[i] && is_shown(attempt->transfer, &view->mounts[i]))
            rc = look_at_mount(attempt, &view->mounts[i], err);
    return rc;
}

/* ---- the instant ---- */

static int write_list(struct attempt *attempt, struct err *err)
{
    int rc = os_path_format(attempt->list_path, err, "%s/list", attempt->scratch.path);
    bool has_failed;

    if (rc != ERR_NONE)
        return rc;
    attempt->list = fopen(attempt->list_path, "we");
    if (attempt->list == NULL)
        return err_errno(err, ERR_IO, errno, "write to %s", attempt->scratch.path);
    rc = look(attempt, err);
    has_failed = ferror(attempt->list) != 0;
    if ((fclose(attempt->list) != 0 || has_failed) && rc == ERR_NONE)
        rc = err_errno(err, ERR_IO, errno, "write to %s", attempt->scratch.path);
    attempt->list = NULL;
    return rc;
}

/* Errors: ERR_BUSY without a text (it has changed), and others. */
static int make_copy(const char *real, const char *copy, struct err *err)
{
    struct stat info;
    int fd, rc;

    if (database_has_header(real) && os_lstat(real, &info) == 0) {
        rc = database_snapshot(real, copy, err);
        if (rc == ERR_BUSY) /* it has waited long enough */
            rc = err->code = ERR_CONFLICT;
    } else {
        fd = open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0)
            return err_errno(err, ERR_IO, errno, "create %.200s", copy);
        rc = copy_steadily(real, fd, &info, err);
        close(fd);
    }
    return rc == ERR_NONE ? scratch_copy_attributes(real, &info, copy, err) : rc;
}

static int make_copies(const struct attempt *attempt, struct err *err)
{
    char real[PATH_MAX], copy[PATH_MAX];
    const json_t *stamp;
    const char *inside;
    int rc = ERR_NONE;

    json_object_foreach(attempt->copies, inside, stamp)
    {
        if (rc == ERR_NONE)
            rc = view_locate(attempt->transfer->view, inside, real, err);
        if (rc == ERR_NONE)
            rc = os_path_format(copy, err, "%s/" COPIES "/%s", attempt->scratch.path,
                                name_entry(attempt, inside));
        if (rc == ERR_NONE)
            rc = os_folder_make_parents(copy, 0700, false, err);
        if (rc == ERR_NONE)
            rc = make_copy(real, copy, err);
    }
    return rc;
}

/* Adds up the stamps of what tar reads. */
static int stamp_listed(const struct attempt *attempt, uint64_t *sum, struct err *err)
{
    FILE *list = fopen(attempt->list_path, "re");
    char *path = NULL;
    size_t size = 0;
    struct stat info;
    bool is_read;

    if (list == NULL)
        return err_errno(err, ERR_IO, errno, "read %s", attempt->list_path);
    *sum = 0;
    while (getdelim(&path, &size, '\0', list) > 0)
        if (os_fstatat(attempt->scratch.lock, path, &info, AT_SYMLINK_NOFOLLOW) == 0)
            *sum += stamp_entry(path, &info);
    is_read = feof(list) != 0;
    free(path);
    (void)fclose(list);
    return is_read ? ERR_NONE : err_set(err, ERR_IO, "%s cannot be read", attempt->list_path);
}

static int confirm_unchanged(void *context, struct err *err)
{
    const struct attempt *attempt = context;
    uint64_t sum = 0;
    int rc = stamp_listed(attempt, &sum, err);

    return rc == ERR_NONE && sum != attempt->listed ? report_changes(attempt->transfer, err) : rc;
}

/* If only one file has changed between the looks, the moment of its copy is the instant. */
static enum wait_state look_again(struct wait *wait, struct err *err)
{
    struct attempt *attempt = wait->subject;
    uint64_t first = attempt->sum;
    int rc = make_copies(attempt, err);

    if (rc == ERR_NONE)
        rc = stamp_listed(attempt, &attempt->listed, err);
    if (rc == ERR_NONE)
        rc = look(attempt, err);
    if (rc == ERR_NONE && (attempt->sum != first || attempt->changed > 1 ||
                           attempt->found != json_object_size(attempt->copies)))
        rc = ERR_BUSY;
    if (rc == ERR_BUSY)
        (void)report_changes(attempt->transfer, err);
    return rc == ERR_NONE ? WAIT_DONE : WAIT_FAILED;
}

static int find_instant(struct attempt *attempt, struct err *err)
{
    struct wait tick = {
        .subject = attempt, .end = MONO_NEVER, .interval_ms = TICK_MS, .pauses_first = true};
    int rc = write_list(attempt, err);

    return rc == ERR_NONE ? wait_until(&tick, look_again, err) : rc;
}

static int run_attempt(struct attempt *attempt, struct err *err)
{
    const struct tar_packing order = {attempt->scratch.path, attempt->list_path,
                                      attempt->transfer->stream, confirm_unchanged, attempt};
    int rc = scratch_open(&attempt->scratch, attempt->transfer->home, err);

    attempt->copies = json_object();
    if (rc == ERR_NONE)
        rc = find_instant(attempt, err);
    attempt->has_streamed = rc == ERR_NONE;
    if (rc == ERR_NONE)
        rc = tar_pack(&order, err);
    json_decref(attempt->copies);
    scratch_close(&attempt->scratch);
    return rc;
}

static void name_left_out(const struct app_transfer *transfer)
{
    char real[PATH_MAX];
    struct err why;

    for (size_t i = 0; i < transfer->view->count; i++) {
        const struct view_mount *mount = &transfer->view->mounts[i];

        if (is_shown(transfer, mount) &&
            view_locate(transfer->view, mount->inside, real, &why) != ERR_NONE)
            fprintf(stderr, "The archive leaves a mount out: %s.\n", why.text);
    }
}

static enum wait_state try_folder(struct wait *wait, struct err *err)
{
    struct attempt attempt = *(const struct attempt *)wait->subject;
    int rc = run_attempt(&attempt, err);

    if (rc == ERR_BUSY && !attempt.has_streamed && wait->checks + 1 < ATTEMPTS_MAX)
        return WAIT_PENDING;
    return rc == ERR_NONE ? WAIT_DONE : WAIT_FAILED;
}

static int get_folder(const struct app_transfer *transfer, const char *real, struct err *err)
{
    struct attempt first = {.transfer = transfer, .real = real};
    struct wait wait = {.subject = &first, .end = MONO_NEVER, .interval_ms = ATTEMPT_PAUSE_MS};

    name_left_out(transfer);
    return wait_until(&wait, try_folder, err);
}

int app_transfer_get(const struct app_transfer *transfer, struct err *err)
{
    char real[PATH_MAX];
    struct stat info;
    int rc = view_locate(transfer->view, transfer->path, real, err);

    if (rc != ERR_NONE)
        return rc;
    if (os_lstat(real, &info) != 0)
        return errno == ENOENT
                   ? err_set(err, ERR_NOTFOUND, "the app has no file %.200s", transfer->name)
                   : err_errno(err, ERR_IO, errno, "open %.200s", transfer->name);
    if (!S_ISDIR(info.st_mode) && !S_ISREG(info.st_mode))
        return err_set(err, ERR_IO, "%.200s is neither a file nor a folder", transfer->name);
    return S_ISDIR(info.st_mode) ? get_folder(transfer, real, err) : get_file(transfer, real, err);
}
