/* How a receiver gets the files: the sender's plan, the sessions of rsync, and the last corrections
 * that make the target one instant of the source. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_look.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/transfer/os_holes.h"
#include "agent/data/copy/transfer/os_receiver.h"
#include "agent/data/copy/transfer/os_rsync.h"
#include "agent/data/copy/transfer/os_twin.h"
#include "agent/sys/os_clock.h"

#define SESSIONS_MAX 8 /* for one pass over a folder whose files keep vanishing */
#define BLOCK_MIN 4096 /* bytes: a page of the card's file system, and of most databases */
#define BLOCK_MAX 131072
#define BLOCKS_MAX (1 << 19) /* rsync sends a checksum for each, and keeps it in memory */

/* ---- files that have changed ---- */

static bool remove_logs(int parent, const char *name)
{
    static const char *const suffixes[] = {"-wal", "-shm", "-journal"};
    char log[PATH_MAX];

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        snprintf(log, sizeof log, "%.*s%s", NAME_MAX, name, suffixes[i]);
        if (unlinkat(parent, log, 0) != 0 && errno != ENOENT && errno != ENOTDIR &&
            errno != EISDIR && errno != ENAMETOOLONG)
            return false;
    }
    return true;
}

/* A file with several names is replaced, because the source may have only one of them left. */
static bool outdate_file(int parent, const char *name)
{
    const struct timespec long_ago[2] = {{.tv_nsec = UTIME_OMIT}, {0}};
    struct stat st;

    if (os_fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode))
        return true;
    if (st.st_nlink > 1)
        return unlinkat(parent, name, 0) == 0;
    return utimensat(parent, name, long_ago, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Its size and time may be right all the same: after a power cut in the last patch, or because the
 * program has kept them. */
static int outdate(const struct receiver *r, const char *path, bool is_database, struct err *err)
{
    const char *name;
    int parent = os_tree_open_parent(r->target, path, &name);
    int rc = ERR_NONE;

    if (parent < 0)
        return ERR_NONE;
    if (!outdate_file(parent, name) || (is_database && !remove_logs(parent, name)))
        rc = err_errno(err, ERR_IO, errno, "prepare %.200s in the copy", path);
    close(parent);
    return rc;
}

static bool has_version(const struct receiver *r, const char *at)
{
    uint64_t size, time;
    struct stat st;

    return copy_read_number(&at, &size) && copy_read_number(&at, &time) && copy_path_is_below(at) &&
           os_tree_stat(r->previous, at, &st) && (uint64_t)st.st_size == size &&
           ((uint64_t)fingerprint_nanoseconds(st.st_mtim) & INT64_MAX) == time;
}

/* ---- the plan ---- */

int receiver_announce(struct receiver *r, uint64_t known, uint64_t twin, struct err *err)
{
    bool takes_scope = r->patches_files && !r->doubts_times;
    char text[48];

    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " 1 %d", known, twin, takes_scope);
    return relay_send(r->transfer->relay, RELAY_READY, text, err);
}

static int take_staged(struct receiver *r, const char *path, struct err *err)
{
    static const char *const suffixes[] = {"", "-wal", "-shm", "-journal"};
    bool may_have_file = r->request->kind == COPY_CURRENT || r->has_scope;

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++)
        rsync_exclude(&r->excludes, path, suffixes[i]);
    text_append(&r->staged_paths, path, strlen(path) + 1);
    return may_have_file ? outdate(r, path, true, err) : ERR_NONE;
}

static int take_scope(struct receiver *r, const struct relay_message *message, struct err *err)
{
    if (!r->patches_files && !r->has_plan)
        return relay_unexpected(message, err);
    r->has_scope = true;
    if (message->text[0] == '\0') {
        text_truncate(&r->scope, 0);
        hashes_free(&r->names);
    } else if (!text_append(&r->scope, message->text, strlen(message->text) + 1)) {
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    return ERR_NONE;
}

static int take_age(struct receiver *r, const struct relay_message *message, struct err *err)
{
    const char *at = message->text;
    bool is_valid = copy_read_number(&at, &r->age_ms) && r->age_ms <= INT32_MAX;

    return is_valid ? ERR_NONE : relay_unexpected(message, err);
}

static int take_path(struct receiver *r, const struct relay_message *message, struct err *err)
{
    bool has_twin_file = r->has_twin_file;

    r->has_twin_file = false;
    if (message->type == RELAY_SCOPE)
        return take_scope(r, message, err);
    if (message->type == RELAY_NAMES)
        return receiver_take_names(r, message, err);
    if (message->type == RELAY_VERSION) {
        r->doubts_times = r->doubts_times || has_version(r, message->text);
        return ERR_NONE;
    }
    if (message->type == RELAY_AGE)
        return take_age(r, message, err);
    if (message->type == RELAY_CUT)
        return text_append(&r->cuts, message->text, strlen(message->text) + 1)
                   ? ERR_NONE
                   : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (!copy_path_is_below(message->text))
        return relay_unexpected(message, err);
    if (message->type == RELAY_TWIN && r->patches_files) {
        r->has_twin_file = os_twin_patch(r->previous, r->target, message->text);
        return ERR_NONE;
    }
    if (message->type == RELAY_CHANGED && r->has_scope) {
        text_put(&r->plain_paths, "./"); /* else a name could be taken for a comment */
        text_append(&r->plain_paths, message->text, strlen(message->text) + 1);
    }
    if (message->type == RELAY_CHANGED)
        return has_twin_file ? ERR_NONE : outdate(r, message->text, false, err);
    if (message->type == RELAY_STAGED && ++r->staged_count <= LOOK_DATABASES_MAX)
        return take_staged(r, message->text, err);
    return relay_unexpected(message, err);
}

static void note_instant(struct receiver *r)
{
    r->instant_time = (os_clock_wall_ms() - (int64_t)r->age_ms) / 1000;
}

static uint64_t read_optional(const char **at)
{
    uint64_t number;

    return copy_read_number(at, &number) ? number : 0;
}

static bool read_plan(struct receiver *r, const char *at)
{
    bool is_current = r->request->kind == COPY_CURRENT;

    if (!copy_read_number(&at, &r->files) || !copy_read_number(&at, &r->bytes) ||
        !copy_read_number(&at, &r->disk_bytes))
        return false;
    r->is_rescue = read_optional(&at) != 0;
    r->fingerprint = read_optional(&at);
    r->stamp = read_optional(&at);
    (void)read_optional(&at);
    if (read_optional(&at) != 0 && is_current)
        r->previous[0] = '\0'; /* the twin misleads */
    r->has_other_files = read_optional(&at) != 0 && is_current;
    r->doubts_times = read_optional(&at) != 0 || r->doubts_times;
    r->has_holes = read_optional(&at) != 0 || r->bytes > r->disk_bytes;
    (void)copy_read_word(&at, r->release, sizeof r->release);
    return !is_current || r->fingerprint != 0;
}

int receiver_take_plan(struct receiver *r, struct err *err)
{
    struct relay_message message;
    int rc;

    while ((rc = relay_receive(r->transfer->relay, &message, err)) == ERR_NONE &&
           message.type != RELAY_PLAN && (rc = take_path(r, &message, err)) == ERR_NONE)
        continue;
    if (rc != ERR_NONE)
        return rc;
    if (!read_plan(r, message.text))
        return relay_unexpected(&message, err);
    r->has_plan = true;
    note_instant(r);
    rsync_exclude_others(&r->excludes, r->request->only);
    return r->excludes.failed || r->staged_paths.failed || r->plain_paths.failed
               ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
               : ERR_NONE;
}

/* ---- sessions of rsync ---- */

static int on_tick(void *context, uint64_t bytes, struct err *err)
{
    const struct receiver *r = context;
    uint64_t size, usable;
    char text[48];
    int rc = os_folder_space(r->dir, &size, &usable, err);

    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64, bytes, r->bytes);
    r->transfer->report("progress", text);
    return rc == ERR_NONE && usable == 0 ? err_set(err, ERR_NOSPACE, "the disk is full") : rc;
}

/* rsync's own blocks are larger than pages and straddle them, so it would write several for one. */
static uint32_t choose_block(const struct receiver *r)
{
    uint32_t bytes = BLOCK_MIN;

    while (bytes < BLOCK_MAX && r->bytes / bytes > BLOCKS_MAX)
        bytes *= 2;
    return r->has_scope ? bytes : 0;
}

static struct rsync_fetch describe_session(struct receiver *r)
{
    bool is_current = r->request->kind == COPY_CURRENT;
    const char *previous = r->previous[0] != '\0' ? r->previous : NULL;

    return (struct rsync_fetch){.target = r->target,
                                .previous = is_current ? NULL : previous,
                                .twin = is_current ? previous : NULL,
                                .is_copy = !r->staged && !is_current,
                                .has_holes = r->has_holes,
                                .block_bytes = choose_block(r),
                                .max_rate = r->request->max_rate,
                                .tick = on_tick,
                                .context = r};
}

/* The staged files have changed, so an earlier copy of one is used only if its content is equal. */
static int fetch_stage(struct receiver *r, uint64_t *bytes, struct err *err)
{
    struct rsync_fetch fetch = describe_session(r);
    int rc = relay_send(r->transfer->relay, RELAY_SERVE, "snapshots", err);

    fetch.by_checksum = fetch.previous != NULL || (fetch.twin != NULL && !r->patches_files);
    fetch.in_place = r->patches_staged;
    fetch.keeps_others = true;
    os_holes_cut(r->target, &r->cuts);
    if (rc == ERR_NONE)
        rc = rsync_fetch(r->transfer->relay, &fetch, bytes, err);
    if (rc == ERR_NONE)
        rc = os_holes_append(r->target, &r->cuts, err);
    text_truncate(&r->cuts, 0);
    return rc;
}

static int fetch_folder(struct receiver *r, const struct text *excludes, uint64_t *bytes,
                        struct err *err)
{
    struct rsync_fetch fetch = describe_session(r);
    int rc = ERR_BUSY;

    fetch.excludes = excludes;
    fetch.only = r->has_scope ? &r->plain_paths : NULL;
    fetch.keeps_others = r->has_scope;
    /* A failed card may return another content for a file that has not changed. */
    fetch.by_checksum = r->doubts_times && (!r->is_rescue || r->reused);
    fetch.in_place = r->patches_files;
    fetch.may_vanish = r->request->live;
    for (int session = 0; session < SESSIONS_MAX && rc == ERR_BUSY; session++) {
        rc = relay_send(r->transfer->relay, RELAY_SERVE, "files", err);
        if (rc == ERR_NONE)
            rc = rsync_fetch(r->transfer->relay, &fetch, bytes, err);
    }
    return rc;
}

/* A session that leaves out all but the directories of the staged files, and so walks no uploads.
 */
static int fetch_parents(struct receiver *r, uint64_t *bytes, struct err *err)
{
    struct text excludes = {0};
    int rc;

    rsync_keep_parents(&excludes, &r->staged_paths);
    rc = excludes.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                         : fetch_folder(r, &excludes, bytes, err);
    text_free(&excludes);
    return rc;
}

static int end_sessions(struct receiver *r, uint64_t bytes, struct err *err)
{
    int rc = on_tick(r, bytes, err);

    return rc == ERR_NONE ? relay_send(r->transfer->relay, RELAY_SENT, "", err) : rc;
}

/* ---- all of it ---- */

/* A backup links an unchanged file. It copies one only if its owner, permissions or time differ. */
static int keep_holes(const struct receiver *r, struct err *err)
{
    const struct text *staged = &r->staged_paths;
    bool may_copy_files = r->request->kind == COPY_CURRENT ? !r->has_other_files : r->doubts_times;
    int rc;

    if (!r->has_holes || r->previous[0] == '\0' || !may_copy_files)
        return ERR_NONE;
    rc = os_holes_copy(r->previous, r->target, err);
    for (size_t at = 0; rc == ERR_NONE && at < staged->size; at += strlen(staged->data + at) + 1)
        rc = outdate(r, staged->data + at, true, err);
    return rc;
}

/* The second session gives the directories of the staged files their right owners. */
static int fetch_all(struct receiver *r, uint64_t *bytes, struct err *err)
{
    int rc = keep_holes(r, err);

    if (rc == ERR_NONE && r->staged_count > 0)
        rc = fetch_stage(r, bytes, err);
    if (rc != ERR_NONE)
        return rc;
    return r->has_other_files ? fetch_parents(r, bytes, err)
                              : fetch_folder(r, &r->excludes, bytes, err);
}

/* What has gone makes room first. The stage has all directories of the scope, so it comes last. */
static int fetch_scope(struct receiver *r, bool is_first, uint64_t *bytes, struct err *err)
{
    int rc = receiver_apply_names(r, false, err);

    if (rc == ERR_NONE && is_first)
        rc = keep_holes(r, err);
    if (rc == ERR_NONE && r->plain_paths.size > 0)
        rc = fetch_folder(r, NULL, bytes, err);
    return rc == ERR_NONE ? fetch_stage(r, bytes, err) : rc;
}

/* No plan says whether the earlier copy misleads about what has changed during the transfer. */
static void distrust_previous(struct receiver *r)
{
    if (r->request->kind == COPY_CURRENT)
        r->previous[0] = '\0';
    else
        r->doubts_times = true;
}

static int fetch_next_plan(struct receiver *r, uint64_t *bytes, struct err *err)
{
    int rc;

    distrust_previous(r);
    text_truncate(&r->plain_paths, 0);
    r->staged_count = 0;
    rc = receiver_take_plan(r, err);
    if (rc == ERR_NONE && !r->has_scope)
        rc = err_set(err, ERR_INVALID, "the other node has sent no list of changed files");
    return rc == ERR_NONE ? fetch_scope(r, false, bytes, err) : rc;
}

static int take_correction(struct receiver *r, const struct relay_message *message, uint64_t *bytes,
                           struct err *err)
{
    int rc;

    switch (message->type) {
    case RELAY_AGE:
    case RELAY_CHANGED:
    case RELAY_CUT:
    case RELAY_NAMES:
    case RELAY_SCOPE:
        return take_path(r, message, err);
    case RELAY_NEXT:
        rc = fetch_next_plan(r, bytes, err);
        break;
    case RELAY_UPDATE:
        note_instant(r);
        distrust_previous(r);
        /* The folder may return to the plan's fingerprint, and the copy is then not equal to it. */
        if (message->text[0] != '\0')
            r->fingerprint = fingerprint_spoil(r->fingerprint);
        rc = fetch_stage(r, bytes, err);
        break;
    default:
        return relay_unexpected(message, err);
    }
    return rc == ERR_NONE ? end_sessions(r, *bytes, err) : rc;
}

int receiver_fetch(struct receiver *r, struct err *err)
{
    struct relay_message message;
    uint64_t bytes = 0;
    int rc = r->has_scope ? fetch_scope(r, true, &bytes, err) : fetch_all(r, &bytes, err);

    if (rc == ERR_NONE)
        rc = end_sessions(r, bytes, err);
    while (rc == ERR_NONE && (rc = relay_receive(r->transfer->relay, &message, err)) == ERR_NONE &&
           message.type != RELAY_SENT)
        rc = take_correction(r, &message, &bytes, err);
    if (rc == ERR_NONE && r->has_names)
        rc = receiver_apply_names(r, r->request->only[0] == '\0', err);
    if (rc == ERR_NONE)
        r->transfer->report("sent", "");
    return rc;
}
