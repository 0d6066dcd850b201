#include "agent/data/copy/watch/os_tracker.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_writers.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/watch/os_events.h"

#define GONE_MIN 4096      /* rows of names that have gone, which are never too many */
#define ROWS_PER_READ 1024 /* so that this process's own opens never fill the kernel's queue */
#define OPEN_FLAGS (O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)

enum mark {
    MARK_DUE = 1,     /* its status is to be read */
    MARK_CHANGED = 2, /* it counts as changed, whatever that shows; and so does all below it */
    MARK_OPEN = 4,    /* for writing, so its status is read each time */
    MARK_LISTED = 8,  /* only within tracker_list */
};

static const char *const family[] = {"", "-wal", "-journal", "-shm"}; /* of a SQLite file */

/* ---- reports ---- */

static void mark_row(struct tracker *t, uint32_t row, bool is_change)
{
    t->table.marks[row] |= is_change ? MARK_DUE | MARK_CHANGED : MARK_DUE;
    t->has_news |= is_change && !t->table.rows[row].is_cache;
}

static uint32_t add_row(struct tracker *t, uint32_t parent, const char *name)
{
    uint32_t count = t->table.count, row = table_add(&t->table, parent, name);

    if (row == count)
        t->table.rows[row].is_cache = t->table.rows[parent].is_cache;
    return row;
}

static void take_name(struct tracker *t, uint32_t dir, const struct file_event *event)
{
    uint32_t row = strcmp(event->name, ".") == 0 ? dir : add_row(t, dir, event->name);

    if (row == TABLE_NONE) {
        t->is_lost = true;
        return;
    }
    mark_row(t, row, event->is_change);
    if (event->is_of_name) {
        mark_row(t, dir, false);
        t->namings += !t->table.rows[row].is_cache;
    }
}

/* A directory that was just renamed may have two rows, and one that has left the folder none. */
static void take_event(void *context, const struct file_event *event)
{
    struct tracker *t = context;
    uint32_t row = TABLE_NONE;

    while ((row = table_next_link(&t->table, event->directory, row)) != TABLE_NONE)
        take_name(t, row, event);
    while ((row = table_next_link(&t->table, event->inode, row)) != TABLE_NONE)
        mark_row(t, row, event->is_change);
}

void os_tracker_read(struct tracker *t)
{
    if (t->is_lost || !os_events_read(t->events, take_event, t))
        t->is_lost = t->has_news = true;
}

/* ---- one row ---- */

struct pass {
    struct tracker *tracker;
    const char *folder;
    uint32_t dir_row; /* TABLE_NONE: .dir is of no row */
    int dir;          /* -1: that directory has gone */
    bool has_changed_directory;
    bool must_repeat; /* a row was marked that it may have passed */
};

static bool is_gone(int error)
{
    return error == ENOENT || error == ENOTDIR || error == ELOOP;
}

/* Sets the directory and the status of @entry, and *@inode. That is 0 if it is gone. */
static int read_status(struct pass *p, uint32_t row, struct tree_entry *entry, uint64_t *inode,
                       struct err *err)
{
    const struct table *table = &p->tracker->table;
    uint32_t parent = table->rows[row].parent;

    *inode = 0;
    if (!table->rows[parent].is_directory)
        return ERR_NONE;
    if (p->dir_row != parent || p->dir < 0) {
        if (p->dir >= 0)
            close(p->dir);
        p->dir = os_tree_open_parent(p->folder, entry->path, &entry->name);
        p->dir_row = parent;
    }
    entry->dir = p->dir;
    if (p->dir >= 0 && os_fstatat(p->dir, entry->name, &entry->stat, AT_SYMLINK_NOFOLLOW) == 0)
        *inode = os_events_identify(p->dir, entry->name);
    return *inode != 0 || is_gone(errno) ? ERR_NONE
                                         : err_errno(err, ERR_IO, errno, "%.200s", entry->path);
}

/* Reads the status again afterwards, so that it shows all that a writer has done before it left.
 * Whoever opens the file later is reported. */
static bool may_be_written(struct tree_entry *entry)
{
    int fd = openat(entry->dir, entry->name, OPEN_FLAGS);
    bool is_closed = fd >= 0 && os_writers_lease(fd, entry->stat.st_uid) == 0;

    if (fd >= 0)
        close(fd);
    return os_fstatat(entry->dir, entry->name, &entry->stat, AT_SYMLINK_NOFOLLOW) != 0 ||
           !is_closed;
}

static int add_entries(struct tracker *t, uint32_t row, DIR *list, struct err *err)
{
    const struct dirent *found;

    for (errno = 0; (found = readdir(list)) != NULL; errno = 0) {
        uint32_t child;

        if (strcmp(found->d_name, ".") == 0 || strcmp(found->d_name, "..") == 0)
            continue;
        child = add_row(t, row, found->d_name);
        if (child == TABLE_NONE)
            return err_set(err, ERR_LIMIT, "it has more than %d files, or memory is short",
                           TABLE_ROWS_MAX);
        t->table.marks[child] |= MARK_DUE;
    }
    return errno == 0 || errno == ENOENT ? ERR_NONE
                                         : err_errno(err, ERR_IO, errno, "read a directory");
}

/* It is watched before it is read, so each entry is either found or reported. */
static int enter_directory(struct tracker *t, uint32_t row, int parent, const char *name,
                           struct err *err)
{
    /* An update of the access time would be a write to the card. Only the owner may prevent it. */
    int fd = openat(parent, name, OPEN_FLAGS | O_DIRECTORY | O_NOATIME);
    uint64_t inode;
    DIR *list;
    int rc;

    if (fd < 0 && errno == EPERM)
        fd = openat(parent, name, OPEN_FLAGS | O_DIRECTORY);
    if (fd < 0 && is_gone(errno))
        return ERR_NONE; /* that will be reported */
    inode = fd >= 0 ? os_events_identify(fd, "") : 0;
    list = inode != 0 ? fdopendir(fd) : NULL;
    if (list == NULL) {
        rc = err_errno(err, ERR_IO, errno, "open the directory %.200s", name);
        if (fd >= 0)
            close(fd);
        return rc;
    }
    table_set_inode(&t->table, row, inode);
    rc = os_events_add(t->events, fd, err);
    if (rc == ERR_NONE)
        rc = add_entries(t, row, list, err);
    closedir(list);
    return rc;
}

static int check_directory(const struct tracker *t, const struct tree_entry *entry, struct err *err)
{
    size_t layer, depth = 1;

    for (const char *c = entry->path; *c != '\0'; c++)
        depth += *c == '/';
    if (depth >= WALK_DEPTH_MAX)
        return err_set(err, ERR_LIMIT, "more than %d directories are nested", WALK_DEPTH_MAX);
    if (entry->stat.st_dev != t->device)
        return err_set(err, ERR_IO, "%.200s is on another file system", entry->path);
    if (overlay_split_path(entry->path, &layer) != NULL && !os_events_pass_overlays())
        return err_set(err, ERR_IO, "Linux reports writes through an overlay only since 6.5");
    return ERR_NONE;
}

static void involve(struct pass *p, uint32_t row)
{
    struct tracker *t = p->tracker;

    if (row == TABLE_NONE || t->table.rows[row].changed_at == t->changed_at ||
        t->table.rows[row].is_directory)
        return;
    t->table.marks[row] |= MARK_DUE | MARK_CHANGED;
    p->must_repeat = true;
}

/* A round keeps hard links only among the paths that it has. A link that @is_new may have been
 * written, unreported, since the others were read. */
static void involve_links(struct pass *p, uint64_t inode, bool is_new)
{
    struct table *table = &p->tracker->table;
    uint32_t row = TABLE_NONE;

    while ((row = table_next_link(table, inode, row)) != TABLE_NONE) {
        involve(p, row);
        if (is_new)
            table->marks[row] |= MARK_DUE;
    }
    p->must_repeat |= is_new;
}

/* A round takes a SQLite file and its logs as one. */
static void involve_family(struct pass *p, uint32_t row, const char *name)
{
    const struct table *table = &p->tracker->table;
    char relative[NAME_MAX + sizeof "-journal"];
    size_t stem = strlen(name);

    for (size_t i = 1; i < sizeof family / sizeof family[0]; i++)
        if (text_ends_with(name, family[i]))
            stem -= strlen(family[i]);
    for (size_t i = 0; i < sizeof family / sizeof family[0]; i++) {
        snprintf(relative, sizeof relative, "%.*s%s", (int)stem, name, family[i]);
        involve(p, table_find(table, table->rows[row].parent, relative));
    }
}

/* Returns whether the row was different. */
static bool store_status(struct tracker *t, uint32_t row, const struct tree_entry *entry,
                         uint64_t inode)
{
    const struct stat *st = &entry->stat;
    struct row *r = &t->table.rows[row];
    const struct row before = *r;
    uint64_t blocks;

    r->is_cache = os_layer_is_cache(&t->caches, entry->path);
    r->counts = inode != 0 && !r->is_cache && !os_layer_is_whiteout(st);
    r->is_directory = inode != 0 && S_ISDIR(st->st_mode);
    r->has_links = r->counts && !r->is_directory && st->st_nlink > 1;
    blocks = (uint64_t)st->st_blocks / (r->has_links ? st->st_nlink : 1);
    r->blocks = blocks < UINT32_MAX ? (uint32_t)blocks : UINT32_MAX;
    r->print = r->counts ? fingerprint_add(0, entry) : 0;
    table_set_inode(&t->table, row, inode);
    t->fingerprint = (t->fingerprint - before.print + r->print) & INT64_MAX;
    t->present = t->present - (before.inode != 0) + (inode != 0);
    return r->print != before.print || inode != before.inode;
}

static int examine(struct pass *p, uint32_t row, struct err *err)
{
    struct tracker *t = p->tracker;
    const struct row before = t->table.rows[row];
    uint8_t marks = t->table.marks[row];
    char path[SCOPE_PATH_MAX];
    struct tree_entry entry = {.path = path};
    uint64_t inode;
    bool is_open;
    int rc;

    if (!table_format_path(&t->table, row, path, sizeof path))
        return err_set(err, ERR_LIMIT, "a path is too long");
    entry.name = path + strlen(path) - strlen(table_name(&t->table, row));
    rc = read_status(p, row, &entry, &inode, err);
    if (rc != ERR_NONE)
        return rc;
    is_open = inode != 0 && S_ISREG(entry.stat.st_mode) &&
              ((marks & MARK_DUE) == 0 || may_be_written(&entry));
    t->table.marks[row] = is_open ? MARK_OPEN : 0;
    if (!store_status(t, row, &entry, inode) && (marks & MARK_CHANGED) == 0)
        return ERR_NONE;
    t->table.rows[row].changed_at = t->changed_at;
    if (before.is_directory) {
        p->has_changed_directory = true;
        p->dir_row = TABLE_NONE;
    }
    involve_family(p, row, entry.name);
    if (before.has_links)
        involve_links(p, before.inode, false);
    if (t->table.rows[row].has_links)
        involve_links(p, inode, inode != before.inode);
    if (!t->table.rows[row].is_directory)
        return ERR_NONE;
    rc = check_directory(t, &entry, err);
    return rc == ERR_NONE ? enter_directory(t, row, entry.dir, entry.name, err) : rc;
}

/* ---- all rows ---- */

/* The files of a directory that was renamed keep their times, and nothing is reported of them. */
static void inherit_change(struct tracker *t, uint32_t row)
{
    const struct row *r = &t->table.rows[row];

    if (t->table.rows[r->parent].changed_at == t->changed_at && r->inode != 0)
        t->table.marks[row] |= MARK_DUE | MARK_CHANGED;
}

static int examine_marked(struct tracker *t, const char *folder, struct err *err)
{
    struct pass p = {t, folder, .dir_row = TABLE_NONE, .dir = -1, .must_repeat = true};
    unsigned examined = 0;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && p.must_repeat && !t->is_lost) {
        p.must_repeat = p.has_changed_directory = false;
        for (uint32_t row = TABLE_TOP + 1; rc == ERR_NONE && row < t->table.count; row++) {
            if (p.has_changed_directory)
                inherit_change(t, row);
            if (t->table.marks[row] == 0)
                continue;
            rc = examine(&p, row, err);
            if (++examined % ROWS_PER_READ == 0)
                os_tracker_read(t);
        }
    }
    if (p.dir >= 0)
        close(p.dir);
    return rc;
}

static int open_top(const char *path, int *top, struct layer_caches *caches, struct err *err)
{
    *top = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    memset(caches, 0, sizeof *caches);
    os_layer_read_caches(*top, caches);
    return ERR_NONE;
}

int os_tracker_refresh(struct tracker *t, const char *path, uint64_t stamp, struct err *err)
{
    struct layer_caches caches;
    bool is_same;
    int top, rc = open_top(path, &top, &caches, err);

    if (rc != ERR_NONE)
        return rc;
    is_same = os_events_have(t->events, top) &&
              os_events_identify(top, "") == t->table.rows[TABLE_TOP].inode &&
              memcmp(&caches, &t->caches, sizeof caches) == 0;
    close(top);
    t->changed_at = stamp > t->changed_at ? stamp : t->changed_at + 1;
    os_tracker_read(t);
    if (is_same)
        rc = examine_marked(t, path, err);
    if (rc == ERR_NONE && (!is_same || t->is_lost))
        rc = err_set(err, ERR_CONFLICT, "more has changed than the kernel could report");
    return rc;
}

int os_tracker_start(struct tracker *t, const char *path, struct err *err)
{
    struct stat st;
    int top, rc;

    os_tracker_stop(t);
    t->fingerprint = FINGERPRINT_EMPTY;
    t->changed_at = 1;
    rc = open_top(path, &top, &t->caches, err);
    if (rc != ERR_NONE)
        return rc;
    if (os_fstat(top, &st) != 0 || table_add(&t->table, TABLE_NONE, "") != TABLE_TOP) {
        rc = err_errno(err, ERR_IO, errno, "watch %s", path);
    } else {
        t->device = st.st_dev;
        t->table.rows[TABLE_TOP].is_directory = true;
        rc = os_events_open(top, &t->events, err);
    }
    if (rc == ERR_NONE)
        rc = enter_directory(t, TABLE_TOP, top, ".", err);
    close(top);
    if (rc == ERR_NONE)
        rc = examine_marked(t, path, err);
    if (rc != ERR_NONE)
        os_tracker_stop(t);
    return rc;
}

void os_tracker_stop(struct tracker *t)
{
    if (t->events >= 0)
        close(t->events);
    table_free(&t->table);
    *t = (struct tracker){.events = -1};
}

bool tracker_is_wasteful(const struct tracker *t)
{
    return t->table.count - t->present > GONE_MIN + t->present;
}

/* ---- what has changed ---- */

struct change {
    char *path;
    uint64_t changed_at;
};

/* As a walk goes: a directory comes just before what it holds. */
static int compare_changes(const void *left, const void *right)
{
    const char *a = ((const struct change *)left)->path, *b = ((const struct change *)right)->path;

    while (*a != '\0' && *a == *b) {
        a++;
        b++;
    }
    if (*a == '\0' || *b == '\0')
        return (*a != '\0') - (*b != '\0');
    if (*a == '/' || *b == '/')
        return *a == '/' ? -1 : 1;
    return (unsigned char)*a - (unsigned char)*b;
}

/* Marks the changed rows and the directories above them, and sums up the others. */
static size_t choose_rows(struct tracker *t, uint64_t known, struct scope_rest *rest)
{
    size_t count = 0;

    rest->fingerprint = FINGERPRINT_EMPTY;
    for (uint32_t row = t->table.count - 1; row != TABLE_TOP; row--) {
        const struct row *r = &t->table.rows[row];

        if ((r->changed_at >= known && !r->is_cache) || (t->table.marks[row] & MARK_LISTED) != 0) {
            t->table.marks[row] |= MARK_LISTED;
            t->table.marks[r->parent] |= MARK_LISTED;
            count++;
        } else if (r->counts) {
            rest->fingerprint = (rest->fingerprint + r->print) & INT64_MAX;
            rest->entries++;
            rest->files += !r->is_directory;
            rest->disk_bytes += (uint64_t)r->blocks * 512;
        }
    }
    return count;
}

bool tracker_list(struct tracker *t, uint64_t known, size_t paths_max, struct scope *scope)
{
    size_t count = choose_rows(t, known, &scope->rest), filled = 0;
    struct change *changes = count <= paths_max ? calloc(count + 1, sizeof *changes) : NULL;
    char path[SCOPE_PATH_MAX];

    scope->namings = t->namings;
    for (uint32_t row = TABLE_TOP + 1; row < t->table.count; row++) {
        bool is_listed = (t->table.marks[row] & MARK_LISTED) != 0;

        t->table.marks[row] &= (uint8_t)~MARK_LISTED;
        if (is_listed && changes != NULL && table_format_path(&t->table, row, path, sizeof path) &&
            (changes[filled].path = strdup(path)) != NULL)
            changes[filled++].changed_at = t->table.rows[row].changed_at;
    }
    if (changes == NULL)
        return false;
    qsort(changes, filled, sizeof *changes, compare_changes);
    for (struct change *c = changes; c < changes + filled; c++) {
        scope_add(scope, c->path, c->changed_at >= known ? c->changed_at : 0);
        free(c->path);
    }
    free(changes);
    return filled == count && !scope->paths.failed;
}
