#include "agent/supervisor/overlay/os_entry.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SQLITE_HEADER "SQLite format 3" /* with its terminating zero */
#define ELF_MAGIC "\177ELF"
#define BLOCK 16384
#define COMPANIONS 3
#define LOGS 2 /* the first companions hold data */
#define COMPANION_MAX (NAME_MAX + sizeof "-journal")
#define MORE ", ..."

static const char *const suffixes[COMPANIONS] = {"-wal", "-journal", "-shm"};

static void inspect(struct tree_entry *entry)
{
    if (entry->dir < 0 ||
        os_fstatat(entry->dir, entry->name, &entry->stat, AT_SYMLINK_NOFOLLOW) != 0)
        entry->stat = (struct stat){0};
}

void os_entry_find(int top, const struct tree_entry *entry, struct tree_entry *twin)
{
    *twin = *entry;
    twin->dir = top >= 0 ? os_layer_open_parent(top, entry->path, false) : -1;
    inspect(twin);
}

void os_entry_close(const struct tree_entry *twin)
{
    if (twin->dir >= 0)
        close(twin->dir);
}

int os_entry_open(const struct tree_entry *entry)
{
    if (!S_ISREG(entry->stat.st_mode))
        return -1;
    return openat(entry->dir, entry->name,
                  O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
}

/* ---- contents ---- */

static bool have_same_bytes(int a, int b)
{
    char ours[BLOCK], theirs[BLOCK];
    ssize_t n;

    do {
        n = os_read_all(a, ours, sizeof ours);
        if (n < 0 || os_read_all(b, theirs, sizeof theirs) != n ||
            memcmp(ours, theirs, (size_t)n) != 0)
            return false;
    } while (n > 0);
    return true;
}

static bool have_same_target(const struct tree_entry *a, const struct tree_entry *b)
{
    char ours[PATH_MAX], theirs[PATH_MAX];
    ssize_t n = readlinkat(a->dir, a->name, ours, sizeof ours);

    return n > 0 && readlinkat(b->dir, b->name, theirs, sizeof theirs) == n &&
           memcmp(ours, theirs, (size_t)n) == 0;
}

bool os_entry_equals(const struct tree_entry *a, const struct tree_entry *b)
{
    int ours, theirs;
    bool equal;

    if (a->stat.st_size != b->stat.st_size)
        return false;
    if (S_ISLNK(a->stat.st_mode) && S_ISLNK(b->stat.st_mode))
        return have_same_target(a, b);
    ours = os_entry_open(a);
    theirs = os_entry_open(b);
    equal = ours >= 0 && theirs >= 0 && have_same_bytes(ours, theirs);
    if (ours >= 0)
        close(ours);
    if (theirs >= 0)
        close(theirs);
    return equal;
}

static bool starts_with(const struct tree_entry *entry, const char *magic, size_t size)
{
    char start[sizeof SQLITE_HEADER];
    int fd = os_entry_open(entry);
    bool found;

    if (fd < 0)
        return false;
    found =
        os_read_all(fd, start, sizeof start) >= (ssize_t)size && memcmp(start, magic, size) == 0;
    close(fd);
    return found;
}

bool os_entry_is_program(const struct tree_entry *entry)
{
    return starts_with(entry, "#!", 2) || starts_with(entry, ELF_MAGIC, strlen(ELF_MAGIC));
}

bool os_entry_is_opaque(const struct tree_entry *entry)
{
    int fd = S_ISDIR(entry->stat.st_mode) ? os_layer_open(entry->dir, entry->name) : -1;
    bool is_opaque = fd >= 0 && fgetxattr(fd, LAYER_OPAQUE, NULL, 0) > 0;

    if (fd >= 0)
        close(fd);
    return is_opaque;
}

/* ---- databases ---- */

bool os_entry_is_database(const struct tree_entry *entry)
{
    return starts_with(entry, SQLITE_HEADER, sizeof SQLITE_HEADER);
}

/* Looks in @dir for companion @index of @entry, and writes its name. Its mode is 0 if it is
 * missing. */
static struct stat find_companion(int dir, const struct tree_entry *entry, size_t index,
                                  char name[COMPANION_MAX])
{
    struct tree_entry companion = {.dir = dir, .name = name};

    snprintf(name, COMPANION_MAX, "%.255s%.8s", entry->name, suffixes[index]);
    inspect(&companion);
    return companion.stat;
}

bool os_entry_is_companion(const struct tree_entry *entry)
{
    char name[NAME_MAX + 1];
    struct tree_entry database = {.dir = entry->dir, .name = name};

    for (size_t i = 0; i < COMPANIONS; i++) {
        if (!text_ends_with(entry->name, suffixes[i]))
            continue;
        snprintf(name, sizeof name, "%.*s", (int)(strlen(entry->name) - strlen(suffixes[i])),
                 entry->name);
        inspect(&database);
        return os_entry_is_database(&database);
    }
    return false;
}

bool os_entry_has_log(const struct tree_entry *entry)
{
    char name[COMPANION_MAX];

    for (size_t i = 0; i < LOGS; i++)
        if (find_companion(entry->dir, entry, i, name).st_size > 0)
            return true;
    return false;
}

int os_entry_hide_companions(const struct tree_entry *entry, int build, struct err *err)
{
    char name[COMPANION_MAX];

    for (size_t i = 0; i < COMPANIONS; i++) {
        if (!S_ISREG(find_companion(build, entry, i, name).st_mode) || !os_entry_is_database(entry))
            continue;
        if (mknodat(entry->dir, name, S_IFCHR, 0) != 0 && errno != EEXIST)
            return err_errno(err, ERR_IO, errno, "hide the committed file %.100s", name);
    }
    return ERR_NONE;
}

/* ---- changes ---- */

int os_entry_remove(const struct tree_entry *entry, struct err *err)
{
    char name[COMPANION_MAX];

    for (size_t i = 0; i < COMPANIONS; i++)
        if (find_companion(entry->dir, entry, i, name).st_mode != 0 && os_entry_is_database(entry))
            (void)unlinkat(entry->dir, name, 0); /* a failing disk also fails the next call */
    if (unlinkat(entry->dir, entry->name, 0) != 0)
        return err_errno(err, ERR_IO, errno, "remove %.100s", entry->path);
    return ERR_NONE;
}

int os_entry_move(const struct tree_entry *entry, int to_dir, struct err *err)
{
    char name[COMPANION_MAX];

    for (size_t i = 0; i < COMPANIONS; i++) {
        if (find_companion(entry->dir, entry, i, name).st_mode == 0 || !os_entry_is_database(entry))
            continue;
        if (renameat(entry->dir, name, to_dir, name) != 0)
            return err_errno(err, ERR_IO, errno, "move %.100s", name);
    }
    if (renameat2(entry->dir, entry->name, to_dir, entry->name, RENAME_NOREPLACE) != 0)
        return err_errno(err, ERR_IO, errno, "move %.100s", entry->path);
    return ERR_NONE;
}

/* Moves @entry to @path below @replaced. Errors: also ERR_EXISTS. */
static int move_if_free(const struct tree_entry *entry, int replaced, const char *path,
                        struct err *err)
{
    struct tree_entry target = {.dir = os_layer_open_parent(replaced, path, true),
                                .name = entry->name};
    int rc;

    if (target.dir < 0 && errno == ENOTDIR)
        return ERR_EXISTS;
    if (target.dir < 0)
        return err_errno(err, ERR_IO, errno, "set %.100s aside", entry->path);
    inspect(&target);
    rc = target.stat.st_mode == 0 ? os_entry_move(entry, target.dir, err) : ERR_EXISTS;
    close(target.dir);
    return rc;
}

int os_entry_set_aside(const struct tree_entry *entry, int home, const char *label, struct err *err)
{
    int replaced = os_layer_open_parent(home, OVERLAY_REPLACED "/", true);
    char path[PATH_MAX];
    int rc = ERR_EXISTS;

    if (replaced < 0)
        return err_errno(err, ERR_IO, errno, "create $HOME/" OVERLAY_REPLACED);
    for (unsigned n = 1; rc == ERR_EXISTS; n++) {
        rc = n == 1 ? os_path_format(path, err, "%s/%s", label, entry->path)
                    : os_path_format(path, err, "%s.%u/%s", label, n, entry->path);
        if (rc == ERR_NONE)
            rc = move_if_free(entry, replaced, path, err);
    }
    close(replaced);
    return rc;
}

void os_entry_list(const struct tree_entry *entry, char names[OVERLAY_NAMES_MAX])
{
    const size_t room = OVERLAY_NAMES_MAX - strlen(MORE);

    if (text_ends_with(names, MORE))
        return;
    if (names[0] == '\0' || strlen(names) + strlen(", ") + strlen(entry->path) < room)
        text_join(names, room, ", ", "%s", entry->path);
    else
        text_join(names, OVERLAY_NAMES_MAX, "", MORE);
    for (char *c = names; *c != '\0'; c++)
        if ((unsigned char)*c < ' ')
            *c = '?';
}

void os_entry_prune(int top, const struct text *paths)
{
    for (size_t end = paths->size; end > 0;) {
        const char *before = memrchr(paths->data, '\0', end - 1);
        const char *path = before != NULL ? before + 1 : paths->data;
        int parent = os_layer_open_parent(top, path, false);

        if (parent >= 0) {
            (void)unlinkat(parent, basename(path), AT_REMOVEDIR);
            close(parent);
        }
        end = (size_t)(path - paths->data);
    }
}
