#include "agent/data/copy/instant/os_writers.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_postgres.h"
#include "agent/data/copy/request.h"
#include "agent/sys/os_clock.h"
#include "proto/base/id.h"

#define FILES_MAX                                                                                  \
    512             /* that are watched or have a note; any further open one counts as lasting     \
                     */
#define NOTE_MAX 64 /* bytes of the line "PATH-HASH INODE SIZE LASTING" */
#define POLL_MS 2
#define SPIN_MS 20   /* after a file was closed: the kernel reports that before it is complete */
#define MISSES_MAX 3 /* of its closed moments, after which there is no more sleep in between */

struct file {
    uint64_t name; /* a hash of its path */
    uint64_t inode;
    uint64_t size; /* when it was last seen */
    bool is_lasting;
    bool is_noted; /* by this copy, and not only by an earlier one */
    /* The rest is about a file that this copy has found open. */
    int fd; /* -1: it is not watched */
    int watch;
    mono_t since;
    unsigned closes;
    bool has_shrunk, has_lease;
};

struct writers {
    const struct look_source *source;
    char notes[PATH_MAX];
    int events; /* inotify; -1: there is none */
    struct hashes first_names;
    uint64_t first_stamp; /* of that look; 0: there was none yet */
    bool takes_any_moment;
    mono_t spin_until;
    struct file files[FILES_MAX];
    size_t count;
};

/* ---- leases ---- */

/* Only the file's owner may take a lease without a further capability. */
int os_writers_lease(int fd, uid_t owner)
{
    uid_t own = (uid_t)setfsuid(owner);
    int error;

    (void)fcntl(fd, F_SETSIG, SIGURG); /* which is ignored, unlike SIGIO */
    error = fcntl(fd, F_SETLEASE, F_RDLCK) == 0 ? 0 : errno;
    (void)setfsuid(own);
    return error;
}

/* Where there are no leases, each file passes for closed. */
static bool try_lease(int fd, uid_t owner)
{
    return os_writers_lease(fd, owner) != EAGAIN;
}

/* ---- what is known of each file ---- */

static struct file *find_file(struct writers *w, uint64_t name)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->files[i].name == name)
            return &w->files[i];
    return NULL;
}

static void stop_watching(struct file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    *file = (struct file){file->name,       file->inode,    file->size,
                          file->is_lasting, file->is_noted, .fd = -1};
}

/* In a full table, an open file takes the place of a closed one. NULL: there is no room. */
static struct file *add_file(struct writers *w, uint64_t name, bool is_open)
{
    struct file *file = w->count < FILES_MAX ? &w->files[w->count++] : NULL;

    for (size_t i = 0; file == NULL && is_open && i < w->count; i++)
        if (w->files[i].fd < 0 && !w->files[i].is_lasting)
            file = &w->files[i];
    if (file != NULL)
        *file = (struct file){.name = name, .fd = -1};
    return file;
}

static void read_notes(struct writers *w)
{
    static char text[FILES_MAX * NOTE_MAX];
    const char *at = text;
    uint64_t name, inode, size, is_lasting;

    if (os_file_read_into(AT_FDCWD, w->notes, 0, text, sizeof text) < 0)
        return;
    while (w->count < FILES_MAX && copy_read_number(&at, &name) && copy_read_number(&at, &inode) &&
           copy_read_number(&at, &size) && copy_read_number(&at, &is_lasting))
        w->files[w->count++] = (struct file){name, inode, size, is_lasting != 0, .fd = -1};
}

/* Half of the table stays free for the next copy. A file that was ever closed may only have seemed
 * to last, so it is watched again then. */
static void write_notes(const struct writers *w)
{
    struct text text = {0};
    size_t count = 0;

    for (int rank = 0; rank <= 2; rank++) {
        for (const struct file *f = w->files; f < w->files + w->count; f++) {
            bool is_lasting = f->is_lasting && f->closes == 0;

            if (!f->is_noted + !is_lasting == rank && count++ < FILES_MAX / 2)
                text_put(&text, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %d\n", f->name, f->inode,
                         f->size, is_lasting);
        }
    }
    if (count > 0 && !text.failed &&
        os_folder_make_parents(w->notes, 0700, false, NULL) == ERR_NONE)
        (void)os_file_replace(AT_FDCWD, w->notes, text.data, text.size, 0600, OS_VOLATILE, NULL);
    text_free(&text);
}

struct writers *os_writers_open(const struct look_source *source, const char *notes,
                                bool takes_any_moment)
{
    struct writers *w = calloc(1, sizeof *w);

    if (w == NULL)
        return NULL;
    w->source = source;
    w->takes_any_moment = takes_any_moment;
    w->events = -1;
    snprintf(w->notes, sizeof w->notes, "%s", notes);
    read_notes(w);
    return w;
}

void os_writers_close(struct writers *w)
{
    if (w == NULL)
        return;
    write_notes(w);
    for (size_t i = 0; i < w->count; i++)
        stop_watching(&w->files[i]);
    if (w->events >= 0)
        close(w->events);
    hashes_free(&w->first_names);
    free(w);
}

/* ---- judging an instant ---- */

static void start_watching(struct writers *w, struct file *file, int fd)
{
    char path[32];

    if (w->events < 0)
        w->events = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    file->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    file->watch = inotify_add_watch(w->events, path, IN_CLOSE_WRITE);
    file->since = os_clock_now();
}

static void note_size(struct file *file, const struct stat *st)
{
    file->has_shrunk = file->has_shrunk || (uint64_t)st->st_size < file->size;
    file->size = (uint64_t)st->st_size;
}

/* A look at a scope lacks most names, so the time of the file's creation must tell too. */
static bool is_new(const struct writers *w, int fd, const char *path)
{
    return !hashes_have(&w->first_names, look_hash_name(path, S_IFREG)) &&
           !os_look_is_born_before(fd, "", w->first_stamp);
}

static enum writers_verdict judge_open(struct writers *w, struct file *file, int fd,
                                       const struct look_entry *entry)
{
    /* PostgreSQL recovers from any instant. Its many processes keep closing its files, so each copy
     * would wait for them anew. */
    if (w->takes_any_moment || os_postgres_owns(w->source->path, entry->path))
        return WRITERS_GOOD;
    /* A new file replaces nothing, and uploads may follow each other without a pause. */
    if (is_new(w, fd, entry->path))
        return WRITERS_GOOD;
    if (file->is_lasting && file->has_shrunk) {
        file->has_shrunk = false;
        return WRITERS_DOUBTFUL;
    }
    if (file->is_lasting)
        return WRITERS_GOOD;
    if (file->fd < 0)
        start_watching(w, file, fd);
    return WRITERS_BAD;
}

static enum writers_verdict judge_file(struct writers *w, struct look_entry *entry, int fd)
{
    uint64_t name = hash64_string(entry->path) & INT64_MAX; /* as copy_read_number can read it */
    struct file *file = find_file(w, name);
    struct stat st;

    if (os_fstat(fd, &st) != 0)
        return WRITERS_BAD;
    if (file != NULL && file->inode != (st.st_ino & INT64_MAX)) {
        stop_watching(file);
        file->is_lasting = false;
    }
    entry->is_open = (file == NULL || !file->has_lease) && !try_lease(fd, st.st_uid);
    if (file == NULL)
        file = add_file(w, name, entry->is_open);
    if (file == NULL)
        return WRITERS_GOOD;
    file->inode = st.st_ino & INT64_MAX;
    file->is_noted = true;
    note_size(file, &st);
    if (entry->is_open)
        return judge_open(w, file, fd, entry);
    file->is_lasting = false;
    return WRITERS_GOOD;
}

enum writers_verdict os_writers_check(struct writers *w, struct look *look,
                                      const struct look_entry **cause)
{
    enum writers_verdict worst = WRITERS_GOOD;

    if (w->first_stamp == 0) {
        w->first_stamp = look->stamp;
        for (size_t i = 0; i < look->names.count; i++)
            hashes_add(&w->first_names, look->names.items[i]); /* they are sorted */
    }
    for (struct look_entry *e = look->entries; e < look->entries + look->count; e++) {
        /* SQLite recovers from any instant, and must never wait to open its files. */
        bool is_judged = e->is_recent && e->role != LOOK_DATABASE && e->role != LOOK_SNAPSHOT;
        int fd = is_judged ? os_tree_open(w->source->path, e->path) : -1;
        enum writers_verdict verdict;

        if (fd < 0)
            continue;
        verdict = judge_file(w, e, fd);
        close(fd);
        if (verdict > worst) {
            worst = verdict;
            *cause = e;
        }
    }
    return worst;
}

/* ---- waiting ---- */

static void read_events(struct writers *w)
{
    struct inotify_event event; /* of a file, so it has no name */

    while (read(w->events, &event, sizeof event) == sizeof event) {
        for (struct file *f = w->files; f < w->files + w->count; f++) {
            if (f->fd < 0 || f->watch != event.wd || (event.mask & IN_CLOSE_WRITE) == 0)
                continue;
            f->closes++;
            w->spin_until = mono_add(os_clock_now(), SPIN_MS);
        }
    }
}

/* Returns whether @file is still waited for. */
static bool try_file(struct writers *w, struct file *file, mono_t now)
{
    struct stat st;
    bool is_rewritten;

    if (file->fd < 0 || file->has_lease || file->is_lasting || os_fstat(file->fd, &st) != 0)
        return false;
    file->has_lease = try_lease(file->fd, st.st_uid);
    if (file->has_lease)
        return false;
    note_size(file, &st);
    if (file->closes >= MISSES_MAX)
        w->spin_until = mono_add(now, SPIN_MS);
    is_rewritten = file->has_shrunk && file->closes > 0;
    file->is_lasting =
        !is_rewritten && mono_diff(now, file->since) >=
                             (file->has_shrunk ? WRITERS_REWRITE_MS : WRITERS_PATIENCE_MS);
    return !file->is_lasting;
}

/* While a program waits for a lease's end, the kernel shows the lease as released. */
static bool delays_program(const struct file *file)
{
    return file->has_lease && fcntl(file->fd, F_GETLEASE) == F_UNLCK;
}

void os_writers_await(struct writers *w, mono_t deadline, int64_t delay_ms)
{
    for (;;) {
        mono_t now = os_clock_now();
        bool is_waiting = false;

        for (struct file *f = w->files; f < w->files + w->count; f++) {
            is_waiting |= try_file(w, f, now);
            if (delays_program(f))
                deadline = mono_min(deadline, mono_add(now, delay_ms));
        }
        if (!is_waiting || mono_reached(now, deadline))
            return;
        if (poll(&(struct pollfd){.fd = w->events, .events = POLLIN}, 1,
                 mono_reached(now, w->spin_until) ? POLL_MS : 0) > 0)
            read_events(w);
    }
}

void os_writers_release(struct writers *w)
{
    for (struct file *f = w->files; f < w->files + w->count; f++)
        if (f->has_lease) /* closing the file ends its lease */
            stop_watching(f);
}
