/* The sending side of a transfer. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_review.h"
#include "agent/data/copy/os_bases.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_current.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/transfer/os_rsync.h"
#include "agent/data/copy/transfer/os_sender.h"
#include "agent/data/copy/transfer/os_tell.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_disk_probe.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define TWIN_MIN_BYTES (1 << 20)
#define PLANS_MAX 8 /* each for what has changed while the one before was sent */

/* ---- the source ---- */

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
    int rc = open_directory(s->path, &s->lock, err);

    memcpy(copy, s->path, sizeof copy);
    if (rc == ERR_NONE && flock(s->lock, LOCK_SH | LOCK_NB) != 0)
        rc = err_set(err, ERR_BUSY, "the copy is being removed");
    if (rc == ERR_NONE)
        rc = os_copies_verify(copy, err);
    (void)os_copies_describe(copy, &s->copy);
    return rc == ERR_NONE ? os_path_format(s->path, err, "%s/files", copy) : rc;
}

static int open_current(struct sender *s, struct err *err)
{
    const char *instance = strrchr(s->request->source, '/') + 1;
    int rc = os_current_open(s->transfer->state_dir, instance, &s->current, err);

    return rc == ERR_NONE ? os_current_whole(&s->current, s->path, err) : rc;
}

static int open_source(struct sender *s, struct err *err)
{
    const char *source = s->request->source;
    int rc = source[0] == '/' ? os_path_format(s->path, err, "%s", source)
                              : os_data_path(s->path, err, s->transfer->state_dir, "%s", source);

    s->source.path = s->path;
    s->source.is_copy = copy_source_is_copy(source);
    s->source.has_layers = copy_source_instance(source) != NULL;
    if (rc == ERR_NONE && s->source.is_copy)
        rc = open_copy(s, err);
    if (rc == ERR_NONE && copy_source_is_current(source))
        rc = open_current(s, err);
    if (rc == ERR_NONE)
        rc = open_directory(s->path, &s->source.top, err);
    if (rc == ERR_NONE)
        os_layer_read_caches(s->source.top, &s->source.caches);
    return rc;
}

static void probe_disk(struct sender *s)
{
    s->has_failed_disk =
        os_disk_failure(os_disk_probe(s->transfer->state_dir, DISK_PROBE_OPEN)) != NULL;
    s->is_rescue = s->has_failed_disk && !s->source.is_copy &&
                   os_disk_failure(os_disk_probe(s->path, DISK_PROBE_TEMPORARY)) != NULL;
}

/* A restore may have put another folder in its place, which must not count as a copy of this one.
 */
static int check_same_source(const struct sender *s, struct err *err)
{
    struct stat opened, named;

    if (os_fstat(s->source.top, &opened) != 0 || os_stat(s->path, &named) != 0 ||
        opened.st_dev != named.st_dev || opened.st_ino != named.st_ino)
        return err_set(err, ERR_CONFLICT, "the folder was replaced while it was being copied");
    return ERR_NONE;
}

/* A disk that fails or is unplugged can list a directory as empty, without an error. Such a file
 * system then refuses writes, so this comes after the last read. */
static int check_source_disk(const struct sender *s, struct err *err)
{
    const char *state_dir = s->transfer->state_dir;
    char links[PATH_MAX], all_roots[PATH_MAX];
    size_t root_length;
    int result;

    if (os_path_format(links, NULL, "%s/" DATA_ROOT_LINKS "/", state_dir) != ERR_NONE ||
        !text_starts_with(s->path, links))
        return ERR_NONE;
    root_length = (size_t)(os_data_relative(state_dir, s->path) - s->path);
    snprintf(all_roots, sizeof all_roots, "%.*s..", (int)root_length, s->path);
    result = os_disk_probe(all_roots, DISK_PROBE_OPEN);
    if (result == ENOENT || os_disk_failure(result) != NULL)
        return err_set(err, ERR_IO, "its disk has failed or was unplugged during the copy");
    return ERR_NONE;
}

/* ---- the first look ---- */

/* Nothing can change a folder on a disk that refuses writes, so that is as after a power cut. */
static enum look_staging choose_staging(const struct sender *s)
{
    if (!s->request->live || s->source.is_copy || s->is_rescue || copy_is_first_pass(s->request))
        return LOOK_STAGES_NOTHING;
    return copy_source_instance(s->request->source) != NULL ? LOOK_STAGES_ALL
                                                            : LOOK_STAGES_DATABASES;
}

/* The last round of a move has no scope, so that a move relies on no report of the kernel. */
static void ask_watcher(struct sender *s, const char *instance)
{
    struct look_source *source = &s->source;
    bool is_round = s->request->kind == COPY_CURRENT, has_scope;

    source->may_gain_scope = s->knows_scope && s->rule.staging == LOOK_STAGES_ALL;
    if (!is_round && !source->may_gain_scope)
        return;
    source->known = is_round ? s->rule.known : SCOPE_NOW;
    source->watcher = os_scope_open(s->transfer->run_dir, instance, source->known, &has_scope);
    source->has_scope = has_scope && is_round && s->takes_scope && source->may_gain_scope;
}

static bool has_base(const void *context, const struct tree_entry *entry)
{
    const struct sender *s = context;

    return os_bases_have(s->transfer->state_dir, s->request->name, entry->path,
                         entry->stat.st_size);
}

static int take_first_look(struct sender *s, struct err *err)
{
    const char *instance = copy_source_instance(s->request->source);
    char notes[PATH_MAX];
    int rc;

    s->rule.staging = choose_staging(s);
    s->rule.cuts_holes = s->knows_scope;
    if (s->request->kind == COPY_CURRENT && instance != NULL) {
        s->rule.was_staged = s->has_failed_disk ? NULL : has_base;
        s->rule.context = s;
    }
    if (instance != NULL)
        ask_watcher(s, instance);
    if (s->rule.staging == LOOK_STAGES_NOTHING)
        return os_look_take(&s->look, &s->source, &s->rule, err);
    rc = os_path_format(notes, err, "%s/data/writers/%s", s->transfer->run_dir,
                        strrchr(s->path, '/') + 1);
    if (rc != ERR_NONE)
        return rc;
    s->writers = os_writers_open(&s->source, notes, s->transfer->order->takes_any_moment);
    if (s->writers == NULL)
        return err_errno(err, ERR_NOMEM, ENOMEM, "copy the folder");
    return sender_find_instant(s, &s->look, err);
}

/* ---- the plan ---- */

/* The file then crosses the network once, and not once for each side. */
static bool comes_from_twin(const struct sender *s, const struct look_entry *entry)
{
    return s->takes_scope && entry->is_in_twin && S_ISREG(entry->stat.st_mode) &&
           entry->stat.st_size >= TWIN_MIN_BYTES && entry->stat.st_nlink == 1;
}

static bool comes_from_stage(const struct look_entry *entry)
{
    return look_is_staged(entry) || entry->role == LOOK_SNAPSHOT;
}

/* rsync would take a changed file for the old one if it has kept its size and time. */
static int announce_change(const struct sender *s, const struct look_entry *entry, struct err *err)
{
    char text[RELAY_TEXT_MAX];

    if (s->request->kind == COPY_CURRENT || s->source.has_scope)
        return relay_send(s->transfer->relay, RELAY_CHANGED, entry->path, err);
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %s", (uint64_t)entry->stat.st_size,
             (uint64_t)fingerprint_nanoseconds(entry->stat.st_mtim) & INT64_MAX, entry->path);
    return relay_send(s->transfer->relay, RELAY_VERSION, text, err);
}

static int send_plan(struct sender *s, struct err *err)
{
    const struct look *look = &s->look;
    bool has_staged = false;
    char text[200];
    int rc = s->source.has_scope ? tell_scope(s->transfer->relay, look, err) : ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < look->count; i++) {
        const struct look_entry *entry = &look->entries[i];

        has_staged = has_staged || comes_from_stage(entry);
        if (comes_from_twin(s, entry))
            rc = relay_send(s->transfer->relay, RELAY_TWIN, entry->path, err);
        if (rc != ERR_NONE)
            break;
        if (comes_from_stage(entry))
            rc = relay_send(s->transfer->relay, RELAY_STAGED, entry->path, err);
        else if (entry->role != LOOK_DIRECTORY && s->rule.known != 0)
            rc = announce_change(s, entry, err);
    }
    if (rc == ERR_NONE)
        rc = tell_cuts(s->transfer->relay, look, err);
    if (rc == ERR_NONE && s->knows_scope)
        rc = tell_age(s->transfer->relay, look, err);
    snprintf(text, sizeof text,
             "%" PRIu64 " %" PRIu64 " %" PRIu64 " %d %" PRIu64 " %" PRIu64 " 0 %d %d %d %d %s",
             look->files, look->bytes, look->disk_bytes, s->is_rescue, look->fingerprint,
             look->stamp, look->twin_misleads, has_staged && !look->has_plain_changes,
             s->has_lost_stamp, look->has_holes, s->copy.release);
    return rc == ERR_NONE ? relay_send(s->transfer->relay, RELAY_PLAN, text, err) : rc;
}

static int await_receiver(struct sender *s, struct err *err)
{
    struct relay_message message;
    const char *at = message.text;
    uint64_t unused, takes_scope;
    int rc = relay_expect(s->transfer->relay, RELAY_READY, &message, err);

    if (rc != ERR_NONE || !copy_read_number(&at, &s->rule.known) ||
        !copy_read_number(&at, &s->rule.twin))
        return rc;
    s->knows_scope = copy_read_number(&at, &unused) && copy_read_number(&at, &takes_scope);
    /* After the clock was set back, a changed file may be older than the stamp. */
    s->has_lost_stamp = s->rule.known > os_look_stamp();
    if (s->has_lost_stamp)
        s->rule.known = 0;
    s->takes_scope =
        s->knows_scope && takes_scope != 0 && !s->has_lost_stamp && s->rule.twin <= os_look_stamp();
    return ERR_NONE;
}

/* ---- the files ---- */

static void on_progress(void *context, const char *text)
{
    const struct sender *s = context;
    char line[48];
    uint64_t bytes;

    if (!copy_read_number(&text, &bytes))
        return;
    snprintf(line, sizeof line, "%" PRIu64 " %" PRIu64, bytes, s->look.bytes);
    s->transfer->report("progress", line);
}

static int serve_sessions(struct sender *s, struct err *err)
{
    struct relay *relay = s->transfer->relay;
    struct rsync_serve serve = {.is_copy = s->source.is_copy,
                                .caches = &s->source.caches,
                                .run_dir = s->transfer->run_dir,
                                .progress = on_progress,
                                .context = s};
    struct relay_message message;
    char tree[PATH_MAX];
    int rc = os_path_format(tree, err, "%s/" STAGE_TREE, s->stage_dir);

    while (rc == ERR_NONE && (rc = relay_receive(relay, &message, err)) == ERR_NONE &&
           message.type == RELAY_SERVE) {
        bool is_stage = s->stage.dir != NULL && strcmp(message.text, "snapshots") == 0;

        serve.source = is_stage ? tree : s->path;
        rc = rsync_serve(relay, &serve, err);
    }
    if (rc == ERR_NONE && message.type != RELAY_SENT)
        rc = relay_unexpected(&message, err);
    return rc == ERR_NONE ? check_same_source(s, err) : rc;
}

static int send_second_instant(struct sender *s, struct err *err)
{
    const struct look *look = &s->second;
    int rc = s->source.has_scope ? tell_scope(s->transfer->relay, look, err) : ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < look->count; i++)
        if (look_is_staged(&look->entries[i]))
            rc = relay_send(s->transfer->relay, RELAY_CHANGED, look->entries[i].path, err);
    if (rc == ERR_NONE)
        rc = tell_cuts(s->transfer->relay, look, err);
    if (rc == ERR_NONE && s->knows_scope)
        rc = tell_age(s->transfer->relay, look, err);
    if (rc == ERR_NONE)
        rc = relay_send(s->transfer->relay, RELAY_UPDATE,
                        look->fingerprint != s->look.fingerprint ? "1" : "", err);
    if (rc == ERR_NONE)
        rc = serve_sessions(s, err);
    return rc == ERR_NONE && !s->source.has_scope
               ? tell_names(s->transfer->relay, &look->names, err)
               : rc;
}

static int send_look(struct sender *s, struct err *err)
{
    int rc;

    os_look_read_large(&s->look, &s->source);
    rc = send_plan(s, err);
    return rc == ERR_NONE ? serve_sessions(s, err) : rc;
}

/* Sets whether the receiver's files are those of one instant, after rsync has read the running
 * program's. */
static int review_look(struct sender *s, bool *is_instant, struct err *err)
{
    struct look_review review = {.holds = false};
    int rc = s->look.is_outdated ? ERR_NONE : os_look_review(&s->look, &s->source, &review, err);
    bool are_large_whole = rc == ERR_NONE && os_look_review_large(&s->look, &s->source);

    *is_instant = review.holds && are_large_whole && !s->look.lacks_snapshot;
    return rc;
}

/* Limits the next look to what has changed since the last one, if the watcher can tell that.
 * Then sets the number of those paths. */
static bool narrow_scope(struct sender *s, size_t *count)
{
    /* A write through a mapping can hide behind one that the watcher has found just before. */
    uint64_t since = s->look.scope.stamp - 1;
    struct scope scope = {0};
    /* A database without a snapshot must be staged, even if it has not changed. */
    bool is_narrowed = look_is_followed(&s->look) && !s->look.lacks_snapshot &&
                       os_scope_ask(s->source.watcher, since, MONO_ZERO, &scope, NULL) == ERR_NONE;

    if (is_narrowed) {
        s->source.has_scope = true;
        s->source.known = since;
        *count = scope_count_paths(&scope);
    }
    text_free(&scope.paths);
    return is_narrowed;
}

/* It stages all that differs from the last look, so nothing can change under rsync. With
 * @may_decline, ERR_CONFLICT says that this is too much for a pause. */
static int find_second_instant(struct sender *s, bool may_decline, struct err *err)
{
    size_t count = 0;

    s->rule.first = &s->look;
    s->rule.may_decline = narrow_scope(s, &count) && may_decline;
    if (s->rule.may_decline && count > LOOK_PAUSE_PATHS_MAX)
        return err_set(err, ERR_CONFLICT, "%zu paths have changed", count);
    return sender_find_instant(s, &s->second, err);
}

static int send_next_look(struct sender *s, struct err *err)
{
    int rc = relay_send(s->transfer->relay, RELAY_NEXT, "", err);

    s->rule.known = s->source.known;
    s->rule.twin = 0;
    s->rule.first = NULL;
    if (rc == ERR_NONE)
        rc = sender_find_instant(s, &s->look, err);
    return rc == ERR_NONE ? send_look(s, err) : rc;
}

/* While too much has changed for a second instant, another plan brings the receiver closer. */
static int complete_instant(struct sender *s, struct err *err)
{
    bool is_instant;
    int rc = review_look(s, &is_instant, err);

    for (unsigned plans = 1; rc == ERR_NONE && !is_instant; plans++) {
        rc = find_second_instant(s, plans < PLANS_MAX, err);
        if (rc != ERR_CONFLICT || !s->rule.may_decline)
            return rc == ERR_NONE ? send_second_instant(s, err) : rc;
        rc = send_next_look(s, err);
        if (rc == ERR_NONE)
            rc = review_look(s, &is_instant, err);
    }
    /* rsync may have seen a file that has come and gone, or have missed one that was away. */
    if (rc != ERR_NONE || s->source.has_scope ||
        os_look_has_same_names(&s->look, &s->source, MONO_ZERO))
        return rc;
    return tell_names(s->transfer->relay, &s->look.names, err);
}

static int send_files(struct sender *s, struct err *err)
{
    int rc;

    probe_disk(s);
    rc = take_first_look(s, err);
    if (rc == ERR_NONE)
        rc = send_look(s, err);
    if (rc == ERR_NONE && s->rule.staging == LOOK_STAGES_ALL)
        rc = complete_instant(s, err);
    if (rc == ERR_NONE)
        rc = check_source_disk(s, err);
    return rc == ERR_NONE ? relay_send(s->transfer->relay, RELAY_SENT, "", err) : rc;
}

int transfer_send(const struct transfer *transfer, struct err *err)
{
    struct sender s = {.transfer = transfer,
                       .request = &transfer->order->request,
                       .source = {.top = -1, .watcher = -1},
                       .lock = -1,
                       .current.lock = -1};
    struct relay_message message;
    int rc = await_receiver(&s, err);

    if (rc == ERR_NONE)
        rc = open_source(&s, err);
    if (rc == ERR_NONE)
        rc = send_files(&s, err);
    sender_end_stage(&s);
    os_writers_close(s.writers);
    look_free(&s.look);
    look_free(&s.second);
    os_current_close(&s.current);
    if (s.source.top >= 0)
        close(s.source.top);
    if (s.source.watcher >= 0)
        close(s.source.watcher);
    if (rc != ERR_NONE)
        return rc;
    transfer->report("sent", "");
    rc = relay_expect(transfer->relay, RELAY_DONE, &message, err);
    if (rc == ERR_NONE)
        transfer->report("done", message.text);
    return rc;
}
