/* The sending side of a transfer. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_current.h"
#include "agent/data/copy/transfer/os_changes.h"
#include "agent/data/copy/transfer/os_rsync.h"
#include "agent/data/copy/transfer/os_sqlite.h"
#include "agent/data/copy/transfer/os_transfer.h"
#include "agent/overlay/os_layer.h"
#include "agent/overlay/os_overlay.h"
#include "agent/sys/os_disk_probe.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define MEMORY_SHARE 8 /* snapshots take at most this part of the memory */

struct sender {
    const struct transfer *transfer;
    const struct copy_request *request;
    bool is_copy;
    bool has_failed_disk; /* that of the state directory */
    bool is_rescue;       /* the source is a folder on that disk */
    char source[PATH_MAX];
    char snapshots[PATH_MAX]; /* "" until a SQLite file is found */
    struct snapshot_limits limits;
    bool snapshots_on_disk; /* else they are in memory */
    bool lacks_memory;      /* for one of them */
    int top;                /* the source */
    int lock;               /* of the copy that is read, or of the snapshots */
    uint64_t files, bytes, disk_bytes;
    unsigned database_count;
    struct text databases;      /* their paths, each with its terminating zero */
    struct changes changes;     /* for a current copy */
    struct current_dir current; /* the source, if that is a current copy */
    struct layer_caches caches;
};

static int open_directory(const char *path, int *fd, struct err *err)
{
    *fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0)
        return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "open %s", path);
    return ERR_NONE;
}

/* The shared lock keeps the copy from being pruned while it is read. */
static int open_copy(struct sender *s, struct err *err)
{
    char copy[PATH_MAX];
    int rc = open_directory(s->source, &s->lock, err);

    memcpy(copy, s->source, sizeof copy);
    if (rc == ERR_NONE && flock(s->lock, LOCK_SH | LOCK_NB) != 0)
        rc = err_set(err, ERR_BUSY, "the copy is being removed");
    if (rc == ERR_NONE)
        rc = os_copies_verify(copy, err);
    return rc == ERR_NONE ? os_path_format(s->source, err, "%s/files", copy) : rc;
}

static int open_current(struct sender *s, struct err *err)
{
    const char *instance = strrchr(s->request->source, '/') + 1;
    int rc = os_current_open(s->transfer->state_dir, instance, &s->current, err);

    return rc == ERR_NONE ? os_current_whole(&s->current, s->source, err) : rc;
}

/* Returns where the snapshots go, and sets their budget. The run directory is in memory, which
 * spares the card and lets data leave a full one. Half of it stays free for the leases. */
static const char *choose_snapshot_place(struct sender *s)
{
    uint64_t size, in_memory, memory_max = (uint64_t)SNAPSHOT_MEMORY_MIB << 20;
    struct sysinfo system;

    s->limits.budget = UINT64_MAX;
    if (s->snapshots_on_disk)
        return s->transfer->state_dir;
    if (sysinfo(&system) == 0 &&
        (uint64_t)system.totalram * system.mem_unit / MEMORY_SHARE < memory_max)
        memory_max = (uint64_t)system.totalram * system.mem_unit / MEMORY_SHARE;
    (void)os_folder_space(s->transfer->run_dir, &size, &in_memory, NULL);
    s->limits.budget = in_memory / 2 < memory_max ? in_memory / 2 : memory_max;
    return s->transfer->run_dir;
}

static int prepare_snapshots(struct sender *s, struct err *err)
{
    char dir[PATH_MAX];
    int rc = os_copies_lock(choose_snapshot_place(s), "snapshots", s->request->name,
                            copy_kind_name(s->request->kind), dir, &s->lock, err);

    if (rc == ERR_NONE)
        rc = os_path_format(s->snapshots, err, "%s/" COPY_PART, dir);
    if (rc == ERR_NONE)
        rc = os_folder_remove(s->snapshots, err);
    if (rc == ERR_NONE && mkdir(s->snapshots, 0700) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", s->snapshots);
    return rc;
}

static int open_source(struct sender *s, struct err *err)
{
    const char *source = s->request->source;
    int rc = source[0] == '/'
                 ? os_path_format(s->source, err, "%s", source)
                 : os_path_format(s->source, err, "%s/%s", s->transfer->state_dir, source);

    s->is_copy = copy_source_is_copy(source);
    if (rc == ERR_NONE && s->is_copy)
        rc = open_copy(s, err);
    if (rc == ERR_NONE && copy_source_is_current(source))
        rc = open_current(s, err);
    return rc == ERR_NONE ? open_directory(s->source, &s->top, err) : rc;
}

/* A program's locks are on the files of its overlay. In the layer itself, SQLite would think that
 * it is alone, and would remove the write-ahead log from under the program. */
static int take_snapshot(struct sender *s, const struct tree_entry *entry, bool *made,
                         struct err *err)
{
    size_t layer = 0;
    const char *inside = overlay_split_path(entry->path, &layer);
    struct tree_entry shared = *entry;
    struct overlay_view view;
    int rc;

    if (inside == NULL || inside[0] == '\0' || !text_starts_with(s->request->source, "instances/"))
        return os_sqlite_snapshot(entry, s->snapshots, &s->limits, made, err);
    rc = os_overlay_open_view(s->source, layer, inside, &view, err);
    shared.dir = view.dir;
    if (rc == ERR_NONE)
        rc = os_sqlite_snapshot(&shared, s->snapshots, &s->limits, made, err);
    os_overlay_close_view(&view);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc; /* the program has just removed the directory */
}

/* A file that the receiver has already is not opened. If it is a database that is written before
 * rsync has passed it, os_changes_review says so. */
static bool needs_snapshot(const struct sender *s, const struct tree_entry *entry, bool is_changed)
{
    if (s->is_copy || s->is_rescue || !s->request->live || !os_sqlite_has_pages(entry))
        return false;
    return (is_changed || os_sqlite_has_log(entry)) && os_sqlite_has_header(entry);
}

static int add_database(struct sender *s, const struct tree_entry *entry, struct err *err)
{
    bool is_database = false;
    int rc = s->snapshots[0] == '\0' ? prepare_snapshots(s, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = take_snapshot(s, entry, &is_database, err);
    s->lacks_memory = rc == ERR_NOSPACE && !s->snapshots_on_disk;
    s->changes.has_others = s->changes.has_others || !is_database;
    if (rc != ERR_NONE || !is_database)
        return rc;
    if (++s->database_count > TRANSFER_DATABASES_MAX)
        return err_set(err, ERR_LIMIT, "it has more than %d SQLite files: set backup.stop: true",
                       TRANSFER_DATABASES_MAX);
    text_append(&s->databases, entry->path, strlen(entry->path) + 1);
    return s->databases.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

static int plan_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct sender *s = context;
    const struct stat *st = &entry->stat;
    uint64_t links = S_ISDIR(st->st_mode) || st->st_nlink == 0 || s->is_copy ? 1 : st->st_nlink;
    bool is_changed = true;
    int rc = ERR_NONE;

    if (os_layer_is_cache(&s->caches, entry->path) || os_layer_is_whiteout(st))
        return WALK_SKIP;
    if (sizeof st->st_mtime == 4 && st->st_mtime == INT32_MAX) /* as os_stat reports a later time */
        return err_set(err, ERR_LIMIT,
                       "%.200s is dated after 2038, which the rsync of a 32-bit Debian 12 cannot "
                       "copy. Give it today's date with touch",
                       entry->path);
    s->files += !S_ISDIR(st->st_mode);
    s->bytes += S_ISREG(st->st_mode) ? (uint64_t)st->st_size / links : 0;
    s->disk_bytes += (uint64_t)st->st_blocks * 512 / links;
    if (s->request->kind == COPY_CURRENT)
        rc = os_changes_add(&s->changes, entry, s->transfer->relay, &is_changed, err);
    return rc == ERR_NONE && needs_snapshot(s, entry, is_changed) ? add_database(s, entry, err)
                                                                  : rc;
}

static void remove_snapshots(struct sender *s)
{
    if (s->snapshots[0] != '\0')
        (void)os_folder_remove(s->snapshots, NULL);
    if (s->lock >= 0)
        close(s->lock);
    s->snapshots[0] = '\0';
    s->lock = -1;
}

static int make_plan(struct sender *s, struct err *err)
{
    s->files = s->bytes = s->disk_bytes = s->database_count = 0;
    text_truncate(&s->databases, 0);
    os_changes_begin(&s->changes, s->top);
    return os_folder_walk(s->top, 0, plan_entry, s, err);
}

/* Nothing can change a folder on a disk that refuses writes. So a database and its logs are as
 * after a power cut, and need no snapshot. */
static void probe_disk(struct sender *s)
{
    s->has_failed_disk =
        os_disk_failure(os_disk_probe(s->transfer->state_dir, DISK_PROBE_OPEN)) != NULL;
    s->is_rescue = s->has_failed_disk && !s->is_copy &&
                   os_disk_failure(os_disk_probe(s->source, DISK_PROBE_TEMPORARY)) != NULL;
}

static int send_plan(struct sender *s, struct err *err)
{
    struct relay *relay = s->transfer->relay;
    char text[160];
    int rc;

    probe_disk(s);
    os_layer_read_caches(s->top, &s->caches);
    rc = make_plan(s, err);
    if (s->lacks_memory && !s->has_failed_disk) {
        const struct err lack = *err; /* it names the database, and what helps */

        remove_snapshots(s);
        s->snapshots_on_disk = true;
        rc = make_plan(s, err);
        if (rc == ERR_NOSPACE)
            *err = lack;
    }
    for (size_t at = 0; rc == ERR_NONE && at < s->databases.size;
         at += strlen(s->databases.data + at) + 1)
        rc = relay_send(relay, RELAY_DATABASE, s->databases.data + at, err);
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %" PRIu64, s->files, s->bytes,
             s->disk_bytes);
    if (s->request->kind == COPY_CURRENT)
        text_join(text, sizeof text, " ", "%d %" PRIu64 " %" PRIu64 " %" PRIu64 " %d %d",
                  s->is_rescue, s->changes.fingerprint, s->changes.stamp,
                  s->snapshots_on_disk ? UINT64_MAX - s->limits.budget : 0,
                  s->changes.twin_misleads, s->database_count > 0 && !s->changes.has_others);
    else if (s->is_rescue)
        text_join(text, sizeof text, " ", "1");
    return rc == ERR_NONE ? relay_send(relay, RELAY_PLAN, text, err) : rc;
}

static void on_progress(void *context, const char *text)
{
    const struct sender *s = context;
    char line[48];
    uint64_t bytes;

    if (!copy_read_number(&text, &bytes))
        return;
    snprintf(line, sizeof line, "%" PRIu64 " %" PRIu64, bytes, s->bytes);
    s->transfer->report("progress", line);
}

/* A restore may have put another folder in its place, which must not count as a copy of this one.
 */
static int check_same_source(const struct sender *s, struct err *err)
{
    struct stat opened, named;

    if (os_fstat(s->top, &opened) != 0 || os_stat(s->source, &named) != 0 ||
        opened.st_dev != named.st_dev || opened.st_ino != named.st_ino)
        return err_set(err, ERR_CONFLICT, "the folder was replaced while it was being copied");
    return ERR_NONE;
}

static int serve_sessions(struct sender *s, struct err *err)
{
    struct relay *relay = s->transfer->relay;
    struct rsync_serve serve = {.is_copy = s->is_copy,
                                .caches = &s->caches,
                                .run_dir = s->transfer->run_dir,
                                .progress = on_progress,
                                .context = s};
    struct relay_message message;
    int rc;

    while ((rc = relay_receive(relay, &message, err)) == ERR_NONE && message.type == RELAY_SERVE) {
        bool snapshots = s->database_count > 0 && strcmp(message.text, "snapshots") == 0;
        serve.source = snapshots ? s->snapshots : s->source;
        rc = rsync_serve(relay, &serve, err);
        if (rc != ERR_NONE)
            return rc;
    }
    if (rc == ERR_NONE && message.type != RELAY_SENT)
        rc = relay_unexpected(&message, err);
    return rc == ERR_NONE ? check_same_source(s, err) : rc;
}

static int serve_passes(struct sender *s, struct err *err)
{
    bool is_reviewed = s->request->kind == COPY_CURRENT && s->request->live && !s->is_rescue;
    bool needs_pass = false;
    int rc;

    do {
        rc = serve_sessions(s, err);
        if (rc == ERR_NONE && is_reviewed)
            rc =
                os_changes_review(&s->changes, s->top, &s->caches, &s->databases, &needs_pass, err);
        if (rc == ERR_NONE)
            rc = relay_send(s->transfer->relay, needs_pass ? RELAY_AGAIN : RELAY_SENT, "", err);
    } while (rc == ERR_NONE && needs_pass);
    return rc;
}

int transfer_send(const struct transfer *transfer, struct err *err)
{
    const struct copy_request *request = &transfer->order->request;
    /* A current copy can wait for a quieter minute, and a backup cannot. */
    struct sender s = {.transfer = transfer,
                       .request = request,
                       .limits.may_lock = request->kind != COPY_CURRENT,
                       .top = -1,
                       .lock = -1,
                       .current.lock = -1};
    struct relay_message message;
    const char *at = message.text;
    int rc = relay_expect(transfer->relay, RELAY_READY, &message, err);

    if (rc == ERR_NONE && copy_read_number(&at, &s.changes.known))
        (void)copy_read_number(&at, &s.changes.twin);
    if (rc == ERR_NONE)
        rc = open_source(&s, err);
    if (rc == ERR_NONE)
        rc = send_plan(&s, err);
    if (rc == ERR_NONE)
        rc = serve_passes(&s, err);
    remove_snapshots(&s);
    text_free(&s.databases);
    os_current_close(&s.current);
    if (s.top >= 0)
        close(s.top);
    if (rc != ERR_NONE)
        return rc;
    transfer->report("sent", "");
    rc = relay_expect(transfer->relay, RELAY_DONE, &message, err);
    if (rc == ERR_NONE)
        transfer->report("done", message.text);
    return rc;
}
