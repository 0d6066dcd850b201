#include "tools/agentctl/apps/one_off/os_merge.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/apps/one_off/os_database.h"

#define MOVE_TIMEOUT_MS 86400000

/* A file or folder that has arrived, and its place. */
struct item {
    struct merge *merge;
    const char *staged, *inside, *real, *name;
    struct stat info;  /* of .staged */
    struct stat place; /* of .real if it exists, else of the nearest folder above that does */
    bool exists;
    bool is_top; /* of its part */
    int (*step)(struct item *item, struct err *err);
};

static bool is_mount_root(const char *real)
{
    struct statx info;

    return statx(AT_FDCWD, real, AT_SYMLINK_NOFOLLOW, 0, &info) == 0 &&
           (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

/* Shortens the absolute @path to the nearest folder above it that exists. */
static void find_existing_parent(char *path, struct stat *info)
{
    do
        (void)dirname(path);
    while (os_stat(path, info) != 0 && strcmp(path, "/") != 0);
}

/* ---- parts ---- */

/* The highest folder from which a file can be renamed to @real. That is the data folder for a
 * volume, whose service so sees no scratch folder. */
static void find_store(const char *real, const char *home, char store[PATH_MAX])
{
    char above[PATH_MAX];
    struct stat info;

    snprintf(store, PATH_MAX, "%s", real);
    if (os_lstat(store, &info) != 0 || !S_ISDIR(info.st_mode))
        find_existing_parent(store, &info);
    while (strcmp(store, home) != 0 && strcmp(store, "/") != 0 && !is_mount_root(store)) {
        memcpy(above, store, sizeof above);
        if (access(dirname(above), W_OK) != 0)
            break;
        memcpy(store, above, sizeof above);
    }
}

/* A volume that has a file is no longer filled from the image. */
static int check_mount(const struct view *view, const char *inside, struct err *err)
{
    const struct view_mount *mount = view_find_mount(view, inside);

    if (mount != NULL && mount->type == CONTAINER_MOUNT_FILE)
        return err_set(err, ERR_INVALID,
                       "%.200s is a secret or a config of the Compose file, so nothing was "
                       "changed. Change it by a push or with config",
                       mount->inside);
    if (mount != NULL && strcmp(mount->inside, inside) != 0 && access(mount->source, F_OK) != 0)
        return err_set(err, ERR_INVALID,
                       "%.80s gets its first files when its container starts. Put all of it, as an "
                       "archive for %.80s/. Or first have it filled, with any command for run",
                       mount->inside, mount->inside);
    return ERR_NONE;
}

int merge_add_part(struct merge *merge, const char *inside, const char *name,
                   struct merge_part **added, struct err *err)
{
    struct merge_part *part = calloc(1, sizeof *part), **end = &merge->parts;
    char store[PATH_MAX];
    int rc;

    if (part == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    while (*end != NULL)
        end = &(*end)->next;
    *added = *end = part;
    snprintf(part->inside, sizeof part->inside, "%s", inside);
    snprintf(part->name, sizeof part->name, "%.*s", (int)strlen(name) - text_ends_with(name, "/"),
             name);
    rc = view_locate(merge->transfer->view, inside, part->real, err);
    if (rc == ERR_NONE)
        rc = check_mount(merge->transfer->view, inside, err);
    if (rc != ERR_NONE)
        return rc;
    find_store(part->real, merge->transfer->home, store);
    rc = scratch_open(&part->scratch, store, err);
    if (rc != ERR_NONE && errno == EOVERFLOW)
        return err_set(
            err, ERR_INVALID,
            "%.200s is in a folder of the Pi to which only the service's user can write. "
            "Copy the files on the Pi, or with run",
            name);
    return rc == ERR_NONE ? os_path_format(part->staged, err, "%s/new", part->scratch.path) : rc;
}

void merge_close(struct merge *merge)
{
    while (merge->parts != NULL) {
        struct merge_part *part = merge->parts;

        merge->parts = part->next;
        scratch_close(&part->scratch);
        free(part);
    }
}

/* ---- taking a step for each item ---- */

static int inspect(struct item *item, struct err *err)
{
    struct stat info;

    item->exists = os_lstat(item->real, &info) == 0;
    if (item->exists)
        item->place = info;
    else if (errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "open %.200s", item->name);
    return ERR_NONE;
}

static int visit_child(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct item *parent = context;
    char staged[PATH_MAX], inside[PATH_MAX], real[PATH_MAX], name[PATH_MAX];
    struct item item = {parent->merge, staged,      inside,        real,
                        name,          entry->stat, parent->place, .step = parent->step};
    int rc = ERR_NONE;

    if (os_path_format(staged, err, "%s/%s", parent->staged, entry->name) != ERR_NONE ||
        os_path_format(inside, err, "%s/%s", parent->inside, entry->name) != ERR_NONE ||
        os_path_format(real, err, "%s/%s", parent->real, entry->name) != ERR_NONE ||
        os_path_format(name, err, "%s/%s", parent->name, entry->name) != ERR_NONE)
        return ERR_LIMIT;
    if (parent->exists)
        rc = inspect(&item, err);
    if (rc == ERR_NONE)
        rc = item.step(&item, err);
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

static int step_into(struct item *folder, struct err *err)
{
    size_t depth = 0;

    for (const char *c = folder->inside; *c != '\0'; c++)
        depth += *c == '/';
    if (depth >= WALK_DEPTH_MAX / 2) /* backups must walk it too */
        return err_set(err, ERR_LIMIT,
                       "%.100s has more than %d folders inside each other, so nothing was changed",
                       folder->name, WALK_DEPTH_MAX / 2);
    return os_folder_walk_path(folder->staged, 0, visit_child, folder, err);
}

/* A @step may add parts. */
static int step_through_parts(struct merge *merge, int (*step)(struct item *, struct err *),
                              struct err *err)
{
    int rc = ERR_NONE;

    for (const struct merge_part *part = merge->parts; part != NULL && rc == ERR_NONE;
         part = part->next) {
        struct item top = {merge,      part->staged,   part->inside, part->real,
                           part->name, .is_top = true, .step = step};
        char above[PATH_MAX];

        memcpy(above, part->real, sizeof above);
        find_existing_parent(above, &top.place);
        if (os_lstat(part->staged, &top.info) != 0)
            return err_errno(err, ERR_IO, errno, "open %.200s", part->staged);
        rc = inspect(&top, err);
        if (rc == ERR_NONE)
            rc = step(&top, err);
    }
    return rc;
}

/* SQLite reads it together with the new database, which it writes into the present one. */
static bool is_consumed_log(const struct item *item)
{
    return database_is_log(item->staged) && database_is_log(item->real);
}

/* ---- the check ---- */

int merge_check_file(const struct merge *merge, const char *real, const char *name, struct err *err)
{
    struct stat info;

    if (database_is_log(real))
        return err_set(err, ERR_INVALID, "%.200s is a part of a database: put the database itself",
                       name);
    if (os_lstat(real, &info) != 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "open %.200s", name);
    if (S_ISDIR(info.st_mode))
        return err_set(err, ERR_EXISTS,
                       "%.200s is a folder. Name a file in it, or for a tar archive, end the path "
                       "with a slash",
                       name);
    if (!merge->transfer->may_replace)
        return err_set(err, ERR_EXISTS,
                       "the app has %.200s already, so nothing was changed. To replace it, add "
                       "--force",
                       name);
    return ERR_NONE;
}

/* A program may have opened an empty file as its database. */
static bool replaces_database(const struct item *item)
{
    if (!item->exists || !S_ISREG(item->place.st_mode))
        return false;
    if (item->place.st_size > 0)
        return database_has_header(item->real);
    return item->is_top && database_has_header(item->staged);
}

static int check_file(const struct item *item, struct err *err)
{
    bool is_regular = S_ISREG(item->info.st_mode);
    int rc;

    if (is_consumed_log(item))
        return ERR_NONE;
    rc = merge_check_file(item->merge, item->real, item->name, err);
    if (rc != ERR_NONE || !replaces_database(item))
        return rc;
    if (is_regular && database_has_header(item->staged))
        return database_check(item->staged, item->name, err);
    return err_set(err, ERR_INVALID,
                   "%.200s is a SQLite database and the new file is none, so nothing was changed. "
                   "In PowerShell, write: cmd /c \"ssh ... < FILE\"",
                   item->name);
}

/* mv keeps all attributes, links and holes if it has to copy. */
static int split_off(const struct item *item, struct err *err)
{
    struct merge_part *part = NULL;
    char inside[PATH_MAX];
    int rc = view_resolve(item->merge->transfer->view, item->inside, inside, err);

    if (rc == ERR_NONE)
        rc = merge_add_part(item->merge, inside, item->name, &part, err);
    if (rc == ERR_NONE && part != NULL)
        rc = child_call((const char *const[]){"/bin/mv", "-T", item->staged, part->staged, NULL},
                        "", MOVE_TIMEOUT_MS, err);
    return rc;
}

static bool is_inner_mount(const struct item *item)
{
    return !item->is_top &&
           view_find_mount_point(item->merge->transfer->view, item->inside) != NULL;
}

/* A volume of Docker has such an entry for each mount inside it. */
static bool is_empty(const struct item *item)
{
    return S_ISDIR(item->info.st_mode) ? os_folder_check_empty_path(item->staged) == ERR_NONE
                                       : S_ISREG(item->info.st_mode) && item->info.st_size == 0;
}

static bool leads_elsewhere(const struct item *item)
{
    bool fills_folder = !item->is_top && item->exists && S_ISDIR(item->info.st_mode);

    return is_inner_mount(item) ||
           (fills_folder && (S_ISLNK(item->place.st_mode) || is_mount_root(item->real)));
}

/* Only root can fill or rename a folder that it may not write to. Splitting a part off changes the
 * folder's date. */
static int check_folder(struct item *item, struct err *err)
{
    const struct timespec times[] = {item->info.st_atim, item->info.st_mtim};
    int rc;

    if (item->exists && !S_ISDIR(item->place.st_mode))
        return err_set(err, ERR_EXISTS,
                       "%.200s is a folder in the archive but not in the app, so nothing was "
                       "changed",
                       item->name);
    if (geteuid() != 0 && chmod(item->staged, (item->info.st_mode & ALLPERMS) | S_IRWXU) != 0)
        return err_errno(err, ERR_IO, errno, "open %.200s", item->name);
    rc = step_into(item, err);
    (void)utimensat(AT_FDCWD, item->staged, times, AT_SYMLINK_NOFOLLOW);
    return rc;
}

static int check_item(struct item *item, struct err *err)
{
    bool takes_owner = geteuid() == 0 && !item->merge->transfer->keeps_owners;

    if (is_inner_mount(item) && is_empty(item))
        return os_folder_remove(item->staged, err);
    if (leads_elsewhere(item))
        return split_off(item, err);
    if (takes_owner && lchown(item->staged, item->place.st_uid, item->place.st_gid) != 0)
        return err_errno(err, ERR_IO, errno, "change the owner of %.200s", item->name);
    if (S_ISDIR(item->info.st_mode))
        return check_folder(item, err);
    if (item->is_top && !S_ISREG(item->info.st_mode))
        return err_set(err, ERR_INVALID, "%.200s is a mount, and cannot become a link", item->name);
    return check_file(item, err);
}

/* ---- keeping what is replaced ---- */

static int open_kept_folder(struct merge *merge, struct err *err)
{
    const char *home = merge->transfer->home;
    int rc = os_path_format(merge->kept, err, "%s/" FILES_REPLACED "/XXXXXX", home);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(merge->kept, 0700, false, err);
    if (rc == ERR_NONE && mkdtemp(merge->kept) == NULL)
        rc = err_errno(err, ERR_IO, errno, "make %s", merge->kept);
    if (rc == ERR_NONE)
        fprintf(stderr, "What this replaces is kept in ~%s/ until \"files remove\" deletes it.\n",
                merge->kept + strlen(home));
    return rc;
}

/* It creates @to, or overwrites it. */
static int copy_file(const char *from, const char *to, struct err *err)
{
    int source = open(from, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), rc;
    int target =
        source >= 0 ? open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600) : -1;

    rc = target >= 0 ? scratch_copy_bytes(source, target, UINT64_MAX, NULL, err)
                     : err_errno(err, ERR_IO, errno, "copy %.100s to %.100s", from, to);
    if (target >= 0)
        close(target);
    if (source >= 0)
        close(source);
    return rc;
}

/* A running container would go on seeing the earlier file, if another took its name. */
static bool is_mounted_file(const struct item *item)
{
    return item->exists && view_find_mount_point(item->merge->transfer->view, item->inside) != NULL;
}

static int keep_file(const struct item *item, const char *copy, struct err *err)
{
    bool is_overwritten = replaces_database(item) || is_mounted_file(item);
    char target[PATH_MAX] = "";
    int rc = ERR_CORRUPT;

    if (!is_overwritten && linkat(AT_FDCWD, item->real, AT_FDCWD, copy, 0) == 0)
        return ERR_NONE;
    if (readlink(item->real, target, sizeof target - 1) > 0)
        return symlink(target, copy) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "copy a link");
    if (!S_ISREG(item->place.st_mode))
        return ERR_NONE;
    if (database_has_header(item->real))
        rc = database_snapshot(item->real, copy, err);
    if (rc == ERR_CORRUPT) /* the damage may be why it is replaced, so its bytes are kept */
        rc = copy_file(item->real, copy, err);
    return rc == ERR_NONE ? scratch_copy_attributes(item->real, &item->place, copy, err) : rc;
}

static int keep_item(struct item *item, struct err *err)
{
    struct merge *merge = item->merge;
    const char *top = merge->transfer->name;
    const char *name =
        text_ends_with(top, "/") ? item->name + strlen(top) : strrchr(item->real, '/');
    char copy[PATH_MAX];
    int rc;

    if (!item->exists || is_consumed_log(item))
        return ERR_NONE;
    if (S_ISDIR(item->info.st_mode))
        return step_into(item, err);
    rc = merge->kept[0] == '\0' ? open_kept_folder(merge, err) : ERR_NONE;
    if (rc == ERR_NONE)
        rc = os_path_format(copy, err, "%s/%s", merge->kept, name);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(copy, 0700, false, err);
    return rc == ERR_NONE ? keep_file(item, copy, err) : rc;
}

/* ---- moving into place ---- */

/* An image has several users, and this is its root. So new folders go to the owner of the folder
 * above them. The project's folder gets the one that a start would give it. */
static int make_parents(const struct item *item, struct err *err)
{
    struct stat owner = item->place;
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s", item->real);
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (access(path, F_OK) == 0)
            continue;
        if (text_equals(view_find_rest(path, item->merge->transfer->home), "/" CONTAINER_PROJECT))
            owner.st_uid = owner.st_gid = CONTAINER_FIRST_USER;
        if (mkdir(path, 0755) != 0 ||
            (geteuid() == 0 && lchown(path, owner.st_uid, owner.st_gid) != 0))
            return err_errno(err, ERR_IO, errno, "make the folder of %.200s", item->name);
    }
    return ERR_NONE;
}

static bool is_unnamed(const struct item *item)
{
    return S_ISDIR(item->info.st_mode) && (item->info.st_mode & ALLPERMS) == MERGE_UNNAMED_MODE;
}

/* A folder stays, because a container may have it mounted. One that has files keeps its owner and
 * its mode, as any other that is not to be replaced. */
static int fill_folder(struct item *item, struct err *err)
{
    const struct app_transfer *transfer = item->merge->transfer;
    bool is_replaced = transfer->may_replace || os_folder_check_empty_path(item->real) == ERR_NONE;
    int rc = step_into(item, err);

    if (rc != ERR_NONE || !is_replaced || !transfer->keeps_modes || is_unnamed(item))
        return rc;
    return scratch_copy_attributes(item->staged, &item->info, item->real, err);
}

static int move_item(struct item *item, struct err *err)
{
    int rc = item->is_top && !item->exists ? make_parents(item, err) : ERR_NONE;

    if (rc != ERR_NONE || is_consumed_log(item))
        return rc;
    if (item->exists && S_ISDIR(item->info.st_mode))
        return S_ISDIR(item->place.st_mode) ? fill_folder(item, err) : check_folder(item, err);
    if (item->exists && !item->merge->transfer->may_replace)
        return err_set(err, ERR_EXISTS, "the app has made %.200s meanwhile", item->name);
    if (replaces_database(item))
        return database_replace(item->real, item->staged, err);
    if (is_mounted_file(item)) {
        rc = copy_file(item->staged, item->real, err);
        return rc == ERR_NONE ? scratch_copy_attributes(item->staged, &item->info, item->real, err)
                              : rc;
    }
    if ((is_unnamed(item) && chmod(item->staged, 0755) != 0) ||
        rename(item->staged, item->real) != 0)
        return err_errno(err, ERR_IO, errno, "write %.200s", item->name);
    return ERR_NONE;
}

static int sync_all(const struct merge *merge, struct err *err)
{
    int rc = merge->kept[0] != '\0' ? os_folder_sync(merge->kept, err) : ERR_NONE;

    for (const struct merge_part *part = merge->parts; part != NULL && rc == ERR_NONE;
         part = part->next)
        rc = os_folder_sync(part->scratch.path, err);
    return rc;
}

int merge_commit(struct merge *merge, struct err *err)
{
    int rc = step_through_parts(merge, check_item, err);

    if (rc == ERR_NONE && (rc = step_through_parts(merge, keep_item, err)) != ERR_NONE)
        return err_wrap(err, "cannot keep a copy, so nothing was changed");
    if (rc == ERR_NONE)
        rc = sync_all(merge, err);
    if (rc == ERR_NONE)
        rc = scratch_pass_last_stop(err);
    if (rc != ERR_NONE)
        return rc;
    if (step_through_parts(merge, move_item, err) != ERR_NONE)
        return err_wrap(err, "only a part of the files may be written");
    return sync_all(merge, err);
}
