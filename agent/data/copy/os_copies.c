/* The file "info" is one line: "1 KIND FROM FILES BYTES ADDED DIGEST". So is "verified":
 * "1 TIME COPY PROBLEM", with an empty PROBLEM after a success. FOLDER.short has the
 * retention that was too tight: "NEWEST DAILY WEEKLY MAX-BYTES". */
#include "agent/data/copy/os_copies.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"
#include "proto/base/shorten.h"
#include "proto/wire/points.h"

#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define TIME_PATTERN "[0-9]*T[0-9]*Z"
#define REMOVED ".removed" /* the suffix of a copy that is being removed */
#define INFO_MAX 256
#define LOCK_TRIES 150
#define LOCK_PAUSE_US 100000

/* Returns a descriptor that holds the lock of the directory @path, or -1 with errno. */
static int try_lock(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        close(fd);
        errno = EWOULDBLOCK;
        return -1;
    }
    return fd;
}

static int await_lock(const char *path)
{
    int fd;

    for (int tries = 1; (fd = try_lock(path)) < 0 && errno == EWOULDBLOCK && tries < LOCK_TRIES;
         tries++)
        usleep(LOCK_PAUSE_US);
    return fd;
}

static int lock_failed(const char *path, struct err *err)
{
    if (errno == EWOULDBLOCK)
        return err_set(err, ERR_BUSY, "another transfer is using %s. Try again later", path);
    return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "open %s", path);
}

/* ---- listing ---- */

static bool parse_info(const char *at, struct copy_info *info)
{
    char digest[BASE64_TEXT(TREE_DIGEST)];
    uint64_t version;
    size_t size;

    return copy_read_number(&at, &version) && version == 1 && copy_read_kind(&at, &info->kind) &&
           (info->kind == COPY_FILES || info->kind == COPY_DUMP) &&
           copy_read_word(&at, info->from, sizeof info->from) && name_valid(info->from) &&
           copy_read_number(&at, &info->files) && copy_read_number(&at, &info->bytes) &&
           copy_read_number(&at, &info->added) && copy_read_word(&at, digest, sizeof digest) &&
           base64_decode(BASE64_URL, digest, strlen(digest), info->digest.bytes, TREE_DIGEST,
                         &size) &&
           size == TREE_DIGEST &&
           (*at == '\0' || copy_read_word(&at, info->release, sizeof info->release));
}

/* A copy whose info cannot be read counts as damaged. */
static void read_info(const char *copy, struct copy_info *info)
{
    char path[PATH_MAX], text[INFO_MAX];

    *info = (struct copy_info){0};
    if (os_path_format(path, NULL, "%s/info", copy) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0 || !parse_info(text, info))
        *info = (struct copy_info){.damaged = true};
    if (os_path_format(path, NULL, "%s/damaged", copy) == ERR_NONE && access(path, F_OK) == 0)
        info->damaged = true;
}

/* Cuts the last part off @path, into @part. False: it is not a valid name of that size. */
static bool take_last_part(char *path, char *part, size_t size)
{
    char *slash = strrchr(path, '/');

    if (slash == NULL || !copy_name_valid(slash + 1) || strlen(slash + 1) >= size)
        return false;
    snprintf(part, size, "%s", slash + 1);
    *slash = '\0';
    return true;
}

bool os_copies_parse_id(const char *id, int64_t *time)
{
    struct tm utc = {0};
    const char *end = strptime(id, TIME_FORMAT, &utc);

    *time = timegm(&utc);
    return end != NULL && *end == '\0';
}

bool os_copies_describe(const char *copy, struct copy_info *info)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s", copy);
    read_info(path, info);
    if (!take_last_part(path, info->id, sizeof info->id) ||
        !take_last_part(path, info->folder, sizeof info->folder) ||
        !take_last_part(path, info->name, sizeof info->name))
        return false;
    return os_copies_parse_id(info->id, &info->time);
}

static int compare_copies(const void *left, const void *right)
{
    const struct copy_info *a = left, *b = right;
    int order = strcmp(a->name, b->name);

    if (order == 0)
        order = strcmp(a->folder, b->folder);
    return order != 0 ? order : strcmp(b->id, a->id);
}

/* @rc is the result of the search that has filled @found, which this frees. */
static int list_found(int rc, glob_t *found, struct copy_info **list, size_t *count,
                      struct err *err)
{
    *count = 0;
    *list = rc == ERR_NONE ? calloc(found->gl_pathc + 1, sizeof **list) : NULL;
    if (*list == NULL) {
        globfree(found);
        return err_set(err, ERR_NOMEM, "list the copies: %s", err_text(ERR_NOMEM));
    }
    for (size_t i = 0; i < found->gl_pathc; i++)
        *count += os_copies_describe(found->gl_pathv[i], &(*list)[*count]);
    qsort(*list, *count, sizeof **list, compare_copies);
    for (struct copy_info *copy = *list; copy < *list + *count; copy++)
        copy->is_newest = copy == *list || strcmp(copy->name, copy[-1].name) != 0 ||
                          strcmp(copy->folder, copy[-1].folder) != 0;
    globfree(found);
    return ERR_NONE;
}

int os_copies_in(const char *dir, struct copy_info **list, size_t *count, struct err *err)
{
    glob_t found;

    return list_found(os_folder_glob(dir, TIME_PATTERN, 0, &found, err), &found, list, count, err);
}

int os_copies_list(const char *state_dir, const char *name, struct copy_info **list, size_t *count,
                   struct err *err)
{
    char pattern[INSTANCE_MAX + sizeof "data/copies//*/" TIME_PATTERN];
    glob_t found;

    if (name != NULL && !copy_name_valid(name))
        name = "-"; /* no copy has that name */
    snprintf(pattern, sizeof pattern, "data/copies/%s/*/" TIME_PATTERN, name != NULL ? name : "*");
    return list_found(os_data_glob(state_dir, pattern, 0, &found, err), &found, list, count, err);
}

/* ---- writing ---- */

int os_copies_lock(const char *state_dir, const char *area, const char *name, const char *folder,
                   char path[PATH_MAX], int *lock, struct err *err)
{
    const char *const parts[] = {"data", area, name, folder, NULL};
    char parent[PATH_MAX];
    const char *owner = name != NULL ? name : "";
    int rc = os_data_check(state_dir, owner, err);

    *lock = -1;
    if (rc == ERR_NONE)
        rc = os_data_root(path, err, state_dir, owner);
    for (size_t i = 0; rc == ERR_NONE && parts[i] != NULL; i++) {
        memcpy(parent, path, PATH_MAX);
        rc = os_path_format(path, err, "%s/%s", parent, parts[i]);
        if (rc == ERR_NONE && mkdir(path, 0700) != 0 && errno != EEXIST)
            rc = err_errno(err, ERR_IO, errno, "create %s", path);
    }
    if (rc == ERR_NONE && (*lock = await_lock(path)) < 0)
        return lock_failed(path, err);
    return rc;
}

static int write_info(const char *dir, const char *copy, const struct copy_info *info, bool durable,
                      struct err *err)
{
    char path[PATH_MAX], text[INFO_MAX], digest[BASE64_TEXT(TREE_DIGEST)];
    int rc = os_path_format(path, err, "%s/%s/info", dir, copy);

    base64_encode(BASE64_URL, info->digest.bytes, TREE_DIGEST, digest);
    snprintf(text, sizeof text, "1 %s %s %" PRIu64 " %" PRIu64 " %" PRIu64 " %s%s%s\n",
             copy_kind_name(info->kind), info->from, info->files, info->bytes, info->added, digest,
             info->release[0] != '\0' ? " " : "", info->release);
    return rc == ERR_NONE ? os_file_replace(AT_FDCWD, path, text, strlen(text), 0600,
                                            durable ? OS_DURABLE : OS_VOLATILE, err)
                          : rc;
}

uint64_t os_copies_read_stamp(const char *dir, const char *id)
{
    char path[PATH_MAX], text[INFO_MAX];
    const char *at = text;
    uint64_t stamp;

    return os_path_format(path, NULL, "%s/%s/stamp", dir, id) == ERR_NONE &&
                   os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) > 0 &&
                   copy_read_number(&at, &stamp)
               ? stamp
               : 0;
}

int os_copies_write_stamp(const char *dir, uint64_t stamp, struct err *err)
{
    char path[PATH_MAX], text[INFO_MAX];
    int rc = os_path_format(path, err, "%s/" COPY_PART "/stamp", dir);

    snprintf(text, sizeof text, "%" PRIu64 "\n", stamp);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err)
               : rc;
}

int os_copies_commit(const char *dir, struct copy_info *info, struct err *err)
{
    char part[PATH_MAX], path[PATH_MAX];
    time_t seconds = (time_t)info->time;
    struct tm utc;
    int rc;

    if (gmtime_r(&seconds, &utc) == NULL ||
        strftime(info->id, sizeof info->id, TIME_FORMAT, &utc) == 0)
        return err_set(err, ERR_INVALID, "the clock is wrong");
    rc = write_info(dir, COPY_PART, info, false, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(dir, err);
    if (rc == ERR_NONE)
        rc = os_path_format(part, err, "%s/" COPY_PART, dir);
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/%s", dir, info->id);
    if (rc == ERR_NONE && rename(part, path) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", path);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, path, err) : rc;
}

int os_copies_verify(const char *copy, struct err *err)
{
    struct copy_info info;
    struct tree_sum sum;
    char path[PATH_MAX];

    read_info(copy, &info);
    if (os_path_format(path, NULL, "%s/files", copy) == ERR_NONE &&
        os_tree_sum(path, NULL, &sum, NULL, NULL) == ERR_NONE &&
        memcmp(&sum.digest, &info.digest, sizeof sum.digest) == 0 && info.from[0] != '\0') {
        if (info.damaged && os_path_format(path, NULL, "%s/damaged", copy) == ERR_NONE)
            (void)unlink(path); /* the read error has passed */
        return ERR_NONE;
    }
    if (os_path_format(path, NULL, "%s/damaged", copy) == ERR_NONE)
        (void)os_file_replace(AT_FDCWD, path, "", 0, 0600, OS_DURABLE, NULL);
    return err_set(err, ERR_CORRUPT,
                   "the copy %s is damaged: its files do not match their checksum. "
                   "agentctl data lists the other copies",
                   strrchr(copy, '/') + 1);
}

struct copy_verdict os_copies_verdict(const char *state_dir, const struct copy_info *copy)
{
    char path[PATH_MAX], text[COPY_PROBLEM_MAX + 64];
    struct copy_verdict verdict = {0};
    const char *at = text;
    uint64_t version, time;

    if (os_data_path(path, NULL, state_dir, "data/copies/%s/%s/verified", copy->name,
                     copy->folder) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0 ||
        !copy_read_number(&at, &version) || version != 1 || !copy_read_number(&at, &time) ||
        time > INT64_MAX || !copy_read_word(&at, verdict.id, sizeof verdict.id) ||
        !copy_name_valid(verdict.id))
        return (struct copy_verdict){0};
    verdict.time = (int64_t)time;
    shorten_line(verdict.problem, sizeof verdict.problem, at);
    return verdict;
}

bool os_copies_asks_for_test(const char *state_dir, const struct copy_info *copy)
{
    char path[PATH_MAX];

    return copy->kind == COPY_DUMP &&
           os_data_path(path, NULL, state_dir, "data/copies/%s/%s/%s/files/.covey-verify",
                        copy->name, copy->folder, copy->id) == ERR_NONE &&
           access(path, F_OK) == 0;
}

int os_copies_set_verdict(const char *state_dir, const char *name, const char *folder,
                          const struct copy_verdict *verdict, struct err *err)
{
    char path[PATH_MAX], text[COPY_PROBLEM_MAX + 64];
    int rc = os_data_path(path, err, state_dir, "data/copies/%s/%s/verified", name, folder);

    snprintf(text, sizeof text, "1 %" PRId64 " %s %s\n", verdict->time, verdict->id,
             verdict->problem);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err)
               : rc;
}

/* ---- removing ---- */

/* The copy loses its name first, so that a power cut cannot leave half of it listed. */
static int remove_copy(const char *dir, const char *id, bool wait, struct copy_salvage salvage,
                       struct err *err)
{
    char path[PATH_MAX], removed[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", dir, id);
    int lock;

    if (rc != ERR_NONE || os_path_format(removed, err, "%s" REMOVED, path) != ERR_NONE)
        return ERR_LIMIT;
    lock = wait ? await_lock(path) : try_lock(path);
    if (lock < 0)
        return lock_failed(path, err);
    if (rename(path, removed) != 0)
        rc = err_errno(err, ERR_IO, errno, "remove %s", path);
    if (rc == ERR_NONE)
        rc = os_file_sync_parent(AT_FDCWD, removed, err);
    if (rc == ERR_NONE && salvage.take != NULL &&
        os_path_format(path, NULL, "%s/files", removed) == ERR_NONE)
        salvage.take(salvage.context, path);
    if (rc == ERR_NONE)
        rc = os_folder_remove(removed, err);
    close(lock);
    return rc;
}

int os_copies_remove(const char *state_dir, const char *name, const char *folder, const char *id,
                     struct err *err)
{
    char dir[PATH_MAX], recycled[PATH_MAX];
    int lock, rc;

    if (!copy_name_valid(name) || !copy_name_valid(folder) || !copy_name_valid(id))
        return err_set(err, ERR_INVALID, "\"%.100s\" is not the name of a copy", id);
    rc = os_data_path(dir, err, state_dir, "data/copies/%s/%s", name, folder);
    if (rc != ERR_NONE)
        return rc;
    lock = try_lock(dir); /* a backup may be linking to its files */
    if (lock < 0)
        return lock_failed(dir, err);
    /* A verification may be reading it. */
    rc = remove_copy(dir, id, true, (struct copy_salvage){0}, err);
    if (rc == ERR_NONE && os_path_format(recycled, NULL, "%s/" COPY_RECYCLED, dir) == ERR_NONE)
        rc = os_folder_remove(recycled, err);
    close(lock);
    return rc;
}

/* Removes copy @at of @list. The next newer copy then shares files with an older one, so what it
 * adds is measured again. That is stored first: after a power cut it is too large, not too small.
 */
static int drop_copy(const char *dir, struct copy_info *list, size_t *count, size_t at,
                     struct copy_salvage salvage, struct err *err)
{
    char newer[PATH_MAX], older[PATH_MAX];
    int rc = ERR_NONE;

    if (at + 1 < *count && list[at - 1].from[0] != '\0' &&
        os_path_format(newer, NULL, "%s/%s/files", dir, list[at - 1].id) == ERR_NONE &&
        os_path_format(older, NULL, "%s/%s/files", dir, list[at + 1].id) == ERR_NONE) {
        list[at - 1].added = os_tree_added(newer, older);
        rc = write_info(dir, list[at - 1].id, &list[at - 1], true, err);
    }
    if (rc == ERR_NONE)
        rc = remove_copy(dir, list[at].id, false, salvage, err);
    memmove(&list[at], &list[at + 1], (--*count - at) * sizeof *list);
    return rc == ERR_BUSY ? ERR_NONE : rc; /* it is being restored; the next backup removes it */
}

bool os_copies_are_short(const char *state_dir, const struct copy_info *copy)
{
    char path[PATH_MAX];

    return os_data_path(path, NULL, state_dir, "data/copies/%s/%s.short", copy->name,
                        copy->folder) == ERR_NONE &&
           access(path, F_OK) == 0;
}

static int note_short(const char *dir, const struct retention *retention,
                      const struct retained *copies, size_t count, struct err *err)
{
    char path[PATH_MAX], text[INFO_MAX], before[INFO_MAX];
    int rc = os_path_format(path, err, "%s.short", dir);
    bool was_short;

    if (rc != ERR_NONE)
        return rc;
    snprintf(text, sizeof text, "%" PRIu32 " %" PRIu32 " %" PRIu32 " %" PRIu64 "\n",
             retention->newest, retention->daily, retention->weekly, retention->max_bytes);
    was_short = os_file_read_into(AT_FDCWD, path, 0, before, sizeof before) >= 0 &&
                strcmp(before, text) == 0;
    if (!retention_is_short(retention, copies, count, was_short))
        (void)unlink(path);
    else if (!was_short)
        rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err);
    return rc;
}

/* The copies that hold the points' dumps are a series already, apart from those of restores. */
static struct retained describe_retained(const char *dir, const struct copy_info *copy)
{
    struct retained retained = {copy->time, copy->bytes, copy->added, .damaged = copy->damaged};
    bool holds_dumps = strstr(dir, POINTS_SUFFIX "/") != NULL;
    char path[PATH_MAX], label[POINTS_LABEL_MAX];

    if (os_path_format(path, NULL, "%s/%s/%s", dir, copy->id,
                       holds_dumps ? "files/" POINTS_FIRST_LABEL : "label") != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, label, sizeof label) < 0)
        return retained;
    retained.is_replaced = holds_dumps ? strstr(label, POINTS_OF_RESTORE) != NULL
                                       : text_equals(label, POINTS_REPLACED);
    retained.is_of_point = !holds_dumps && !retained.is_replaced;
    return retained;
}

int os_copies_prune(const char *dir, const struct retention *retention, struct copy_salvage salvage,
                    struct err *err)
{
    struct retained *copies;
    struct copy_info *list;
    size_t count, at;
    int rc = os_copies_in(dir, &list, &count, err);

    if (rc != ERR_NONE)
        return rc;
    copies = list != NULL ? calloc(count + 1, sizeof *copies) : NULL;
    if (copies == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    while (copies != NULL && rc == ERR_NONE) {
        for (size_t i = 0; i < count; i++)
            copies[i] = describe_retained(dir, &list[i]);
        at = retention_choose(retention, copies, count);
        rc = note_short(dir, retention, copies, count, err);
        if (at == 0 || rc != ERR_NONE)
            break;
        rc = drop_copy(dir, list, &count, at, salvage, err);
    }
    free(copies);
    free(list);
    return rc;
}

bool os_copies_read_label(const char *state_dir, const struct copy_info *copy, char *label,
                          size_t size)
{
    static const char *const files[] = {"label", "files/" POINTS_FIRST_LABEL};
    size_t count = text_ends_with(copy->name, POINTS_SUFFIX) ? 2 : 1; /* else an app wrote it */
    char path[PATH_MAX];

    for (size_t i = 0; i < count; i++)
        if (os_data_path(path, NULL, state_dir, "data/copies/%s/%s/%s/%s", copy->name, copy->folder,
                         copy->id, files[i]) == ERR_NONE &&
            os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, label, size) > 0)
            return true;
    return false;
}

int os_copies_set_label(const char *state_dir, const char *copy, const char *label, struct err *err)
{
    char path[PATH_MAX];

    if (!copy_source_shared(copy) || !copy_source_is_copy(copy))
        return err_set(err, ERR_INVALID, "%.100s is not a copy", copy);
    if (os_data_path(path, err, state_dir, "%s/label", copy) != ERR_NONE)
        return ERR_LIMIT;
    return os_file_replace(AT_FDCWD, path, label, strlen(label), 0600, OS_DURABLE, err);
}

int os_staged_path(const char *state_dir, const char *name, char path[PATH_MAX], struct err *err)
{
    if (!copy_name_valid(name))
        return err_set(err, ERR_INVALID, "\"%.100s\" is not a valid name for a copy", name);
    return os_data_path(path, err, state_dir, "data/staging/%s/files", name);
}

int os_staged_close(const char *path, struct err *err)
{
    struct stat st;

    if (geteuid() == 0 &&
        (os_stat(path, &st) != 0 || chown(path, 0, 0) != 0 || chmod(path, st.st_mode & 0770) != 0))
        return err_errno(err, ERR_IO, errno, "change the owner of %s", path);
    return ERR_NONE;
}

/* *@lock is -1 if nothing is staged as @name, and after an error. */
static int lock_staged(const char *state_dir, const char *name, char path[PATH_MAX], int *lock,
                       struct err *err)
{
    int rc = os_staged_path(state_dir, name, path, err);

    *lock = -1;
    if (rc != ERR_NONE)
        return rc;
    *strrchr(path, '/') = '\0';
    *lock = try_lock(path);
    return *lock >= 0 || errno == ENOENT ? ERR_NONE : lock_failed(path, err);
}

int os_staged_remove(const char *state_dir, const char *name, struct err *err)
{
    char path[PATH_MAX];
    int lock, rc = lock_staged(state_dir, name, path, &lock, err);

    if (lock < 0)
        return rc;
    rc = os_folder_remove(path, err);
    close(lock);
    return rc;
}

/* The inode's number keeps the new name apart from that of any other directory. */
static bool rename_staged(const char *path, const char *name, char renamed[INSTANCE_MAX])
{
    int parent_length = (int)(strrchr(path, '/') - path);
    char to[PATH_MAX];
    struct stat st;

    if (os_lstat(path, &st) != 0)
        return false;
    snprintf(renamed, INSTANCE_MAX, "discarded%" PRIu64 "_%s", (uint64_t)st.st_ino,
             copy_staged_instance(name));
    return os_path_format(to, NULL, "%.*s/%s", parent_length, path, renamed) == ERR_NONE &&
           rename(path, to) == 0;
}

int os_staged_discard(const char *state_dir, const char *name, char renamed[INSTANCE_MAX],
                      struct err *err)
{
    char path[PATH_MAX];
    int lock, rc = lock_staged(state_dir, name, path, &lock, err);

    renamed[0] = '\0';
    if (lock < 0)
        return rc;
    /* A full card may have no room for a new name. */
    if (rmdir(path) != 0 && !rename_staged(path, name, renamed)) {
        renamed[0] = '\0';
        rc = os_folder_remove(path, err);
    }
    close(lock);
    return rc;
}

void os_copies_sweep(const char *state_dir)
{
    static const char *const patterns[] = {
        "data/copies/*/*/" COPY_PART "*",   "data/copies/*/*/*" REMOVED,
        "data/staging/*/" COPY_PART "*",    "data/snapshots/*/*/" COPY_PART "*",
        "instances/*.*" RESTORE_SUFFIX,     "instances/*" VERIFY_SUFFIX,
        "instances/*.*" COPY_EXPORT_SUFFIX, "data/staging/" VERIFY_STAGED "*/files"};
    char parent[PATH_MAX];
    glob_t found;

    for (size_t k = 0; k < sizeof patterns / sizeof patterns[0]; k++) {
        (void)os_data_glob(state_dir, patterns[k], 0, &found, NULL);
        for (size_t i = 0; i < found.gl_pathc; i++) {
            int lock = os_path_format(parent, NULL, "%s/..", found.gl_pathv[i]) == ERR_NONE
                           ? try_lock(parent)
                           : -1;
            if (lock < 0)
                continue;
            (void)os_folder_remove(found.gl_pathv[i], NULL);
            close(lock);
        }
        globfree(&found);
    }
}
