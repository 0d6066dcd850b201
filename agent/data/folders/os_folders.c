#include "agent/data/folders/os_folders.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/data/folders/os_marks.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define NEW "\n"
#define USED " used\n"
#define IDLE " idle\n" /* no longer, or release 0.6 could not read the id */
#define ID_DIGITS (DATA_FOLDER_TEXT - 1)
#define SECONDS_TEXT 24
#define DEPTH_MAX 16 /* a folder with deeper directories counts as having files */

int os_folders_write_file(const char *path, const void *bytes, size_t size, struct err *err)
{
    int rc = os_folder_make_parents(path, 0700, true, err);

    return rc == ERR_NONE ? os_file_replace(AT_FDCWD, path, bytes, size, 0600, OS_DURABLE, err)
                          : rc;
}

/* ---- identities ---- */

/* Sets @state, unless it is NULL, to what follows the id. */
static uint64_t read_id(const char *path, char state[sizeof USED])
{
    char text[ID_DIGITS + sizeof USED] = "";
    bool is_read = os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) >= ID_DIGITS;
    node_id id;

    if (state != NULL)
        memcpy(state, is_read ? text + ID_DIGITS : (char[sizeof USED]){0}, sizeof USED);
    text[ID_DIGITS] = '\0';
    return is_read && node_id_parse(text, &id) == ERR_NONE ? id.v : 0;
}

static int write_id(const char *path, uint64_t id, const char *state, struct err *err)
{
    char text[ID_DIGITS + sizeof USED];

    snprintf(text, sizeof text, "%016" PRIx64 "%s", id, state);
    return os_folders_write_file(path, text, strlen(text), err);
}

static int remove_durably(const char *path, struct err *err)
{
    if (unlink(path) == 0)
        return os_file_sync_parent(AT_FDCWD, path, err);
    return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "remove %s", path);
}

struct paths {
    char folder[PATH_MAX], id[PATH_MAX], replaced[PATH_MAX], sole[PATH_MAX];
};

static int format_paths(struct paths *paths, const char *state_dir, const char *instance,
                        struct err *err)
{
    int rc = os_data_path(paths->folder, err, state_dir, "instances/%s", instance);

    if (rc == ERR_NONE)
        rc = os_path_format(paths->replaced, err, "%s/data/replaced/%s", state_dir, instance);
    if (rc == ERR_NONE)
        rc = os_path_format(paths->sole, err, "%s/data/sole/%s", state_dir, instance);
    return rc == ERR_NONE ? os_data_path(paths->id, err, state_dir, "data/ids/%s", instance) : rc;
}

/* A folder on a disk that does not work only seems to be missing. */
static int find_for_change(struct paths *paths, const char *state_dir, const char *instance,
                           struct err *err)
{
    int rc = os_data_check(state_dir, instance, err);

    return rc == ERR_NONE ? format_paths(paths, state_dir, instance, err) : rc;
}

/* ---- what a folder holds ---- */

/* Does not update the access time, which would be a write to the card. */
static DIR *open_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOATIME);
    DIR *dir;

    if (fd < 0 && errno == EPERM)
        fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (fd >= 0 && dir == NULL)
        close(fd);
    return dir;
}

struct search {
    struct layer_caches caches;
    size_t entries, layer_entries;
};

/* A layer has a directory for each one of the build below which a cache was written, so their
 * number and depth say little. */
static int search_layer(struct search *search, const struct tree_entry *entry)
{
    if (os_layer_is_cache(&search->caches, entry->path))
        return WALK_SKIP;
    if (++search->layer_entries > FOLDERS_LAYER_ENTRIES_MAX)
        return ERR_EXISTS;
    return S_ISREG(entry->stat.st_mode) || S_ISLNK(entry->stat.st_mode) ? ERR_EXISTS : ERR_NONE;
}

/* Searches until the first file, so a folder of any size costs a few system calls. */
static int search_files(void *context, const struct tree_entry *entry, struct err *err)
{
    struct search *search = context;
    size_t depth = 1, layer;
    mode_t mode = entry->stat.st_mode;

    (void)err;
    if (overlay_split_path(entry->path, &layer) != NULL)
        return search_layer(search, entry);
    for (const char *at = entry->path; *at != '\0'; at++)
        depth += *at == '/';
    if (++search->entries > FOLDERS_ENTRIES_MAX || S_ISREG(mode) || S_ISLNK(mode) ||
        (S_ISDIR(mode) && depth == DEPTH_MAX))
        return ERR_EXISTS;
    return ERR_NONE;
}

static struct debian read_system(int folder)
{
    char text[DEBIAN_TEXT] = "";

    (void)os_file_read_into(folder, DEBIAN_FILE, O_NOFOLLOW | O_NONBLOCK, text, sizeof text);
    return debian_parse(text, strlen(text));
}

void os_folders_read(const char *state_dir, const char *instance, struct data_folder *folder)
{
    struct data_folder found = {0};
    char state[sizeof USED];
    struct paths paths;

    snprintf(found.instance, sizeof found.instance, "%.*s", DATA_INSTANCE_MAX - 1, instance);
    if (format_paths(&paths, state_dir, instance, NULL) == ERR_NONE) {
        DIR *dir = open_directory(paths.folder);

        found.exists = dir != NULL || errno == EACCES;
        found.has_files = dir == NULL && found.exists;
        if (dir != NULL) {
            struct search search = {0};

            os_layer_read_caches(dirfd(dir), &search.caches);
            /* What cannot be read counts as a file. */
            found.has_files =
                os_folder_walk(dirfd(dir), 0, search_files, &search, NULL) != ERR_NONE;
            found.is_empty = search.entries + search.layer_entries == 0 && !found.has_files;
            found.system = read_system(dirfd(dir));
            closedir(dir);
        }
        found.id = read_id(paths.id, state);
        found.was_used = strcmp(state, USED) == 0;
        found.is_sole = access(paths.sole, F_OK) == 0;
    }
    *folder = found; /* @instance may point into it */
}

void os_folders_scan(const char *state_dir, const char *instance, struct data_folder *folder)
{
    char state[sizeof USED];
    struct paths paths;

    os_folders_read(state_dir, instance, folder);
    if (folder->has_files && !folder->was_used &&
        format_paths(&paths, state_dir, folder->instance, NULL) == ERR_NONE &&
        read_id(paths.id, state) != 0 && strcmp(state, IDLE) != 0)
        folder->was_used = write_id(paths.id, folder->id, USED, NULL) == ERR_NONE;
}

static bool is_listed(const struct data_folder *list, size_t count, const char *instance)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i].instance, instance) == 0)
            return true;
    return false;
}

static void list_root(const char *state_dir, const char *root, struct data_folder **list,
                      size_t *count)
{
    char path[PATH_MAX];
    DIR *dir =
        os_path_format(path, NULL, "%s/instances", root) == ERR_NONE ? open_directory(path) : NULL;
    const struct dirent *entry;
    size_t found = 0;

    if (dir == NULL)
        return;
    while (found < FOLDERS_MAX && (entry = readdir(dir)) != NULL) {
        struct data_folder *grown;

        if (!data_instance_valid(entry->d_name) ||
            (root == state_dir && os_data_is_on_disk(state_dir, entry->d_name)))
            continue;
        found++;
        if (is_listed(*list, *count, entry->d_name))
            continue;
        grown = realloc(*list, (*count + 1) * sizeof *grown);
        if (grown == NULL)
            break;
        *list = grown;
        grown[*count] = (struct data_folder){0};
        memcpy(grown[(*count)++].instance, entry->d_name, strlen(entry->d_name));
    }
    closedir(dir);
}

void os_folders_list(const char *state_dir, struct data_folder **list, size_t *count)
{
    list_root(state_dir, state_dir, list, count);
}

void os_folders_list_disks(const char *state_dir, struct data_folder **list, size_t *count)
{
    glob_t roots;

    (void)os_folder_glob(state_dir, DATA_ROOT_LINKS "/*", 0, &roots, NULL);
    for (size_t i = 0; i < roots.gl_pathc; i++)
        list_root(state_dir, roots.gl_pathv[i], list, count);
    globfree(&roots);
}

/* ---- changing folders ---- */

static int make_folder(const char *path, struct err *err)
{
    int rc = os_folder_make_parents(path, 0711, true, err);

    if (rc == ERR_NONE && mkdir(path, 0750) != 0 && errno != EEXIST)
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, path, err) : rc;
}

static int move_folder(const char *from, const char *to, struct err *err)
{
    int rc;

    if (rename(from, to) != 0)
        return err_errno(err, ERR_IO, errno, "move %s to %s", from, to);
    rc = os_file_sync_parent(AT_FDCWD, to, err);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, from, err) : rc;
}

int os_folders_identify(const char *state_dir, const char *instance, uint64_t id, uint64_t previous,
                        struct err *err)
{
    struct data_folder folder;
    struct paths paths;
    int rc = find_for_change(&paths, state_dir, instance, err);

    os_folders_read(state_dir, instance, &folder);
    if (rc != ERR_NONE || folder.id != previous)
        return rc;
    rc = make_folder(paths.folder, err);
    return rc == ERR_NONE ? write_id(paths.id, id, folder.has_files ? USED : NEW, err) : rc;
}

int os_folders_allow_empty(const char *state_dir, const char *instance, uint64_t id,
                           struct err *err)
{
    struct paths paths;
    int rc = find_for_change(&paths, state_dir, instance, err);

    return rc == ERR_NONE && read_id(paths.id, NULL) == id ? write_id(paths.id, id, IDLE, err) : rc;
}

int os_folders_set_sole(const char *state_dir, const char *instance, uint64_t id, bool is_sole,
                        struct err *err)
{
    struct paths paths;
    int rc = find_for_change(&paths, state_dir, instance, err);

    if (rc != ERR_NONE || read_id(paths.id, NULL) != id)
        return rc;
    return is_sole ? os_folders_write_file(paths.sole, "", 0, err)
                   : remove_durably(paths.sole, err);
}

/* Moves the folder to the first free name from the present time on. Its id goes there first, and
 * that name into the file @record, unless this is NULL. */
static int move_aside(const char *state_dir, const struct data_folder *folder, const char *from,
                      const char *record, struct err *err)
{
    char to[PATH_MAX], id_path[PATH_MAX];
    int64_t seconds = os_clock_wall_ms() / 1000;
    struct stat info;
    int rc;

    do
        rc =
            os_data_path(to, err, state_dir, "data/aside/%s/%" PRId64, folder->instance, seconds++);
    while (rc == ERR_NONE && os_lstat(to, &info) == 0);
    if (rc == ERR_NONE)
        rc = os_path_format(id_path, err, "%s.id", to);
    if (rc == ERR_NONE)
        rc = write_id(id_path, folder->id, folder->was_used ? USED : NEW, err);
    if (rc == ERR_NONE && record != NULL) {
        const char *name = strrchr(to, '/') + 1;

        rc = os_folders_write_file(record, name, strlen(name), err);
    }
    return rc == ERR_NONE ? move_folder(from, to, err) : rc;
}

int os_folders_put_aside(const char *state_dir, const char *instance, const char *path, uint64_t id,
                         struct err *err)
{
    struct data_folder folder = {.id = id, .was_used = true};

    snprintf(folder.instance, sizeof folder.instance, "%s", instance);
    return move_aside(state_dir, &folder, path, NULL, err);
}

/* Best effort: what stays is set aside. */
static void remove_layers(const char *folder)
{
    char path[PATH_MAX];

    for (size_t i = 0; i < OVERLAY_LAYERS; i++)
        if (os_path_format(path, NULL, "%s/%s", folder, overlay_layer_name(i)) == ERR_NONE)
            (void)os_folder_remove(path, NULL);
}

/* @record is as for move_aside. */
static int set_aside(const char *state_dir, const char *instance, const char *record,
                     struct err *err)
{
    struct data_folder folder;
    struct paths paths;
    struct stat info;
    int rc = find_for_change(&paths, state_dir, instance, err);

    if (rc == ERR_NONE)
        rc = remove_durably(paths.sole, err);
    if (rc != ERR_NONE)
        return rc;
    os_folders_read(state_dir, instance, &folder);
    if (folder.exists && !folder.has_files)
        remove_layers(paths.folder);
    if (os_lstat(paths.folder, &info) == 0 && rmdir(paths.folder) != 0)
        rc = move_aside(state_dir, &folder, paths.folder, record, err);
    if (rc == ERR_NONE && unlink(paths.id) != 0 && errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "remove %s", paths.id);
    /* Last: a pair's folder without its mark would pass for a single workload's. */
    return rc == ERR_NONE ? os_marks_save(state_dir, instance, &(struct pair_mark){0}, err) : rc;
}

int os_folders_set_aside(const char *state_dir, const char *instance, struct err *err)
{
    return set_aside(state_dir, instance, NULL, err);
}

int64_t os_folders_last_aside(const char *state_dir, const char *instance)
{
    char path[PATH_MAX];
    DIR *dir = os_data_path(path, NULL, state_dir, "data/aside/%s", instance) == ERR_NONE
                   ? open_directory(path)
                   : NULL;
    int64_t last = 0;

    if (dir == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        char *end;
        int64_t time = strtoll(entry->d_name, &end, 10);

        if (*end == '\0' && time > last)
            last = time;
    }
    closedir(dir);
    return last;
}

uint64_t os_folders_aside_id(const char *state_dir, const char *instance, const char *name)
{
    char path[PATH_MAX];

    return os_data_path(path, NULL, state_dir, "data/aside/%s/%s.id", instance, name) == ERR_NONE
               ? read_id(path, NULL)
               : 0;
}

/* Renames @staged, or a new empty folder for NULL, to be the folder, of which there is none. */
static int put_in_place(const struct paths *paths, const char *staged, uint64_t id, struct err *err)
{
    /* The id comes first: a folder with files and no id would pass for the claimed one. */
    int rc = write_id(paths->id, id, NEW, err);

    if (rc != ERR_NONE)
        return rc;
    if (staged == NULL)
        return make_folder(paths->folder, err);
    rc = os_folder_make_parents(paths->folder, 0711, true, err);
    return rc == ERR_NONE ? move_folder(staged, paths->folder, err) : rc;
}

int os_folders_install(const char *state_dir, const char *instance, const char *staged, uint64_t id,
                       struct err *err)
{
    /* A pair's copy loses its mark, without which it must not come back. */
    bool may_come_back = os_marks_load(state_dir, instance).role == PAIR_ROLE_NONE;
    bool keeps_id;
    struct paths paths;
    struct stat info;
    int rc = find_for_change(&paths, state_dir, instance, err);

    if (rc == ERR_NONE && staged != NULL && (os_stat(staged, &info) != 0 || !S_ISDIR(info.st_mode)))
        return err_set(err, ERR_NOTFOUND, "%s is not a directory", staged);
    if (rc == ERR_NONE)
        rc = remove_durably(paths.replaced, err);
    if (rc != ERR_NONE)
        return rc;
    /* The folder itself is chosen: only its identity changes. */
    if (staged != NULL && strcmp(staged, paths.folder) == 0)
        return write_id(paths.id, id, NEW, err);
    keeps_id = read_id(paths.id, NULL) == id;
    rc = set_aside(state_dir, instance, may_come_back ? paths.replaced : NULL, err);
    if (rc == ERR_NONE)
        rc = put_in_place(&paths, staged, id, err);
    /* A folder with another id takes effect only when the claim names that. */
    return rc == ERR_NONE && keeps_id ? remove_durably(paths.replaced, err) : rc;
}

int os_folders_undo_install(const char *state_dir, const char *instance, uint64_t claimed,
                            struct err *err)
{
    char name[SECONDS_TEXT], old[PATH_MAX];
    struct data_folder folder;
    struct paths paths;
    bool has_claimed, is_claimed_aside;
    int rc = find_for_change(&paths, state_dir, instance, err);

    if (rc != ERR_NONE || os_file_read_into(AT_FDCWD, paths.replaced, 0, name, sizeof name) <= 0)
        return ERR_NOTFOUND;
    rc = os_data_path(old, err, state_dir, "data/aside/%s/%s", instance, name);
    if (rc != ERR_NONE)
        return rc;
    os_folders_read(state_dir, instance, &folder);
    has_claimed = folder.exists && folder.id == claimed;
    is_claimed_aside =
        os_folders_aside_id(state_dir, instance, name) == claimed && access(old, F_OK) == 0;
    if (has_claimed || !is_claimed_aside) {
        (void)remove_durably(paths.replaced, NULL);
        return ERR_NOTFOUND;
    }
    rc = os_folders_set_aside(state_dir, instance, err);
    if (rc == ERR_NONE)
        rc = put_in_place(&paths, old, claimed, err);
    return rc == ERR_NONE ? remove_durably(paths.replaced, err) : rc;
}

/* ---- claims ---- */

int os_folders_load_claims(const char *state_dir, struct claims *claims, bool *synced,
                           struct err *err)
{
    char path[PATH_MAX];
    struct text file;
    int rc = os_path_format(path, err, "%s/data/claims", state_dir);

    *claims = (struct claims){0};
    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, 0, CLAIMS_FILE_MAX, &file, err);
    if (rc != ERR_NONE)
        return rc;
    rc = claims_decode(file.data, file.size, claims, synced);
    text_free(&file);
    if (rc == ERR_NONE)
        return rc;
    claims_free(claims);
    return err_set(err, rc, "read %s: %s", path, err_text(rc));
}

int os_folders_save_claims(const char *state_dir, const void *file, size_t size, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/data/claims", state_dir);

    return rc == ERR_NONE ? os_folders_write_file(path, file, size, err) : rc;
}
