/* The receiving side of a transfer. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/transfer/os_receiver.h"
#include "agent/data/copy/transfer/os_recycle.h"
#include "agent/data/copy/transfer/os_rescue.h"
#include "agent/data/copy/transfer/os_transfer.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define DISK_PART 4 /* without max_bytes, one folder's copies may use this part of the disk */

/* ---- before the files ---- */

/* An earlier result is not reused for a live source, whose SQLite journals rsync would leave. */
static int prepare_staged(struct receiver *r, struct err *err)
{
    char files[PATH_MAX];
    int rc = os_path_format(files, err, "%s/files", r->dir);

    memcpy(r->target, r->part, sizeof r->target);
    if (rc != ERR_NONE || access(files, F_OK) != 0)
        return rc;
    if (rename(files, r->part) != 0)
        return err_errno(err, ERR_IO, errno, "rename %s", files);
    r->reused = !r->request->live;
    rc = os_file_sync_parent(AT_FDCWD, files, err);
    return rc == ERR_NONE && !r->reused ? os_folder_remove(r->part, err) : rc;
}

/* A copy that its node hands over keeps its time and its release. */
static bool is_handed_over(const struct receiver *r)
{
    return !r->staged && copy_source_is_copy(r->request->source);
}

static int keep_time(const struct receiver *r, int64_t *time, struct err *err)
{
    const char *id = strrchr(r->request->source, '/') + 1;

    if (!os_copies_parse_id(id, time))
        return err_set(err, ERR_INVALID, "\"%.100s\" is not the name of a copy", id);
    if (r->copy_count > 0 && *time <= r->copies[0].time)
        return err_set(err, ERR_CONFLICT, "it has a copy that is not older than %s", id);
    return ERR_NONE;
}

static int prepare_copy(struct receiver *r, struct err *err)
{
    int rc = os_copies_in(r->dir, &r->copies, &r->copy_count, err);

    if (rc == ERR_NONE && r->copy_count > 0 && !r->copies[0].damaged)
        rc = os_path_format(r->previous, err, "%s/%s/files", r->dir, r->copies[0].id);
    if (rc == ERR_NONE && mkdir(r->part, 0700) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", r->part);
    return rc == ERR_NONE ? os_path_format(r->target, err, "%s/files", r->part) : rc;
}

/* Another node's stamp is of other files and another clock. No stamp is of a stored copy. */
static int announce(struct receiver *r, struct err *err)
{
    bool has_previous = r->previous[0] != '\0';
    bool is_of_source = has_previous && !is_handed_over(r) &&
                        strcmp(r->copies[0].from, r->transfer->order->from) == 0;
    uint64_t stamp = is_of_source ? os_copies_read_stamp(r->dir, r->copies[0].id) : 0;

    r->doubts_times = r->reused || (has_previous && stamp == 0);
    return receiver_announce(r, stamp, stamp, err);
}

static int check_not_empty(const struct receiver *r, struct err *err)
{
    if (r->files == 0 && r->request->kind == COPY_DUMP)
        return err_set(err, ERR_TRUNCATED, "the job has written no file below its HOME");
    if (r->files == 0 && r->is_rescue && r->copy_count > 0 && r->copies[0].files > 0)
        return err_set(err, ERR_TRUNCATED,
                       "the failed card shows an empty folder; its copies are kept");
    return ERR_NONE;
}

/* What a later copy adds is not known in advance, so os_fetch.c watches the disk too. */
static int check_space(struct receiver *r, struct err *err)
{
    uint64_t size, usable;
    int rc = os_folder_space(r->dir, &size, &usable, err);

    if (rc != ERR_NONE)
        return rc;
    r->max_bytes = r->request->max_bytes != 0 ? r->request->max_bytes : size / DISK_PART;
    if (!r->reused && r->previous[0] == '\0' && r->request->only[0] == '\0' &&
        r->disk_bytes > usable)
        return err_set(err, ERR_NOSPACE,
                       "the disk is too full: %" PRIu64 " MiB are needed, %" PRIu64
                       " MiB can be spared",
                       MIB(r->disk_bytes), usable >> 20);
    if (!r->staged && r->disk_bytes > r->max_bytes)
        return err_set(err, ERR_LIMIT,
                       "the folder has %" PRIu64 " MiB, but its copies may use %" PRIu64
                       " MiB: raise backup.maxSize",
                       MIB(r->disk_bytes), r->max_bytes >> 20);
    return ERR_NONE;
}

/* ---- after the files ---- */

static int finish_staged(struct receiver *r, struct err *err)
{
    char files[PATH_MAX];
    int rc = os_path_format(files, err, "%s/files", r->dir);

    r->result = (struct copy_info){.id = "-", .files = r->files, .bytes = r->disk_bytes};
    if (rc == ERR_NONE && r->request->kind == COPY_STAGED)
        rc = os_staged_close(r->part, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(r->dir, err);
    if (rc == ERR_NONE && rename(r->part, files) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", files);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, files, err) : rc;
}

/* Copies share files, so damage in one may be in all. The next transfer links to none of them. */
static bool find_damage(const struct receiver *r)
{
    char path[PATH_MAX];
    bool newest_damaged = false;

    for (size_t i = 0; i < r->copy_count && (i == 0 || newest_damaged); i++)
        if (os_path_format(path, NULL, "%s/%s", r->dir, r->copies[i].id) == ERR_NONE &&
            os_copies_verify(path, NULL) != ERR_NONE)
            newest_damaged = true;
    return newest_damaged;
}

static bool has_time(const struct copy_info *copies, size_t count, int64_t time)
{
    for (size_t i = 0; i < count; i++)
        if (copies[i].time == time)
            return true;
    return false;
}

/* A transfer can take long after its instant, and a copy must not seem to have the writes of that
 * time. The time is the copy's id. It rises within a folder, and no copy of an earlier folder has
 * the same one: agentctl could not tell the two apart. */
static int choose_time(const struct receiver *r, int64_t *time, struct err *err)
{
    struct copy_info *all;
    size_t count;
    int rc = os_copies_list(r->transfer->state_dir, r->request->name, &all, &count, err);

    if (rc != ERR_NONE)
        return rc;
    *time = r->instant_time;
    if (r->copy_count > 0 && *time <= r->copies[0].time)
        *time = r->copies[0].time + 1;
    while (has_time(all, count, *time))
        ++*time;
    free(all);
    return ERR_NONE;
}

static int finish_copy(struct receiver *r, struct err *err)
{
    const char *previous = r->previous[0] != '\0' ? r->previous : NULL;
    const struct retention retention = {r->request->keep,
                                        r->request->keep_daily,
                                        r->request->keep_weekly,
                                        r->max_bytes,
                                        {r->request->pinned[0], r->request->pinned[1]}};
    struct recycling recycling = {r->dir, &r->staged_paths};
    const struct copy_salvage salvage = {os_recycle_keep, &recycling};
    struct copy_info *info = &r->result;
    struct tree_digest digest;
    struct tree_sum sum;
    int rc = os_tree_sum(r->target, previous, &sum, &digest, err);

    if (previous != NULL &&
        (rc != ERR_NONE || memcmp(&digest, &r->copies[0].digest, sizeof digest) != 0) &&
        find_damage(r))
        return err_set(err, ERR_CORRUPT,
                       "the copy %s is damaged; the next backup sends all files again",
                       r->copies[0].id);
    if (rc != ERR_NONE)
        return rc;
    *info = (struct copy_info){.kind = r->request->kind,
                               .files = sum.files,
                               .bytes = sum.bytes,
                               .added = sum.added,
                               .digest = sum.digest};
    snprintf(info->from, sizeof info->from, "%s", r->transfer->order->from);
    memcpy(info->release, is_handed_over(r) ? r->release : r->transfer->order->release,
           sizeof info->release);
    rc = is_handed_over(r) ? keep_time(r, &info->time, err) : choose_time(r, &info->time, err);
    if (rc == ERR_NONE && r->stamp != 0 && !r->is_rescue && !is_handed_over(r))
        rc = os_copies_write_stamp(r->dir, r->stamp, err);
    if (rc == ERR_NONE)
        rc = os_copies_commit(r->dir, info, err);
    /* Not all damage can be found, so a copy from a failed disk pushes out no other. */
    return rc == ERR_NONE && !r->is_rescue ? os_copies_prune(r->dir, &retention, salvage, err) : rc;
}

static int receive_locked(struct receiver *r, struct err *err)
{
    int rc = os_path_format(r->part, err, "%s/" COPY_PART, r->dir);

    if (rc != ERR_NONE)
        return rc;
    rc = os_folder_remove(r->part, err);
    if (rc == ERR_NONE)
        rc = r->staged ? prepare_staged(r, err) : prepare_copy(r, err);
    if (rc == ERR_NONE)
        rc = announce(r, err);
    if (rc == ERR_NONE)
        rc = receiver_take_plan(r, err);
    if (rc == ERR_NONE)
        rc = check_not_empty(r, err);
    if (rc == ERR_NONE)
        rc = check_space(r, err);
    if (rc == ERR_NONE && !r->staged)
        r->patches_staged =
            os_recycle_use(&(struct recycling){r->dir, &r->staged_paths}, r->target);
    if (rc == ERR_NONE)
        rc = receiver_fetch(r, err);
    if (rc == ERR_NONE && r->is_rescue)
        rc = os_rescue_check(r->transfer->state_dir, r->request->source, r->target, r->dir, 0, err);
    if (rc == ERR_NONE)
        rc = r->staged ? finish_staged(r, err) : finish_copy(r, err);
    if (rc != ERR_NONE)
        (void)os_folder_remove(r->part, NULL);
    return rc;
}

static int receive_directory(struct receiver *r, char result[RECEIVER_RESULT_MAX], struct err *err)
{
    const struct copy_request *request = r->request;
    int lock;
    int rc = os_copies_lock(r->transfer->state_dir, r->staged ? "staging" : "copies", request->name,
                            r->staged ? NULL : request->folder, r->dir, &lock, err);

    if (rc != ERR_NONE)
        return rc;
    rc = receive_locked(r, err);
    close(lock);
    snprintf(result, RECEIVER_RESULT_MAX, "%s %" PRIu64 " %" PRIu64, r->result.id, r->result.files,
             r->result.bytes);
    return rc;
}

int transfer_receive(const struct transfer *transfer, struct err *err)
{
    const struct copy_request *request = &transfer->order->request;
    struct receiver r = {
        .transfer = transfer, .request = request, .staged = copy_kind_is_staged(request->kind)};
    char text[RECEIVER_RESULT_MAX];
    int rc = request->kind == COPY_CURRENT ? receiver_patch_current(&r, text, err)
                                           : receive_directory(&r, text, err);

    free(r.copies);
    text_free(&r.excludes);
    text_free(&r.staged_paths);
    text_free(&r.cuts);
    text_free(&r.scope);
    text_free(&r.plain_paths);
    hashes_free(&r.names);
    if (rc != ERR_NONE)
        return rc;
    (void)relay_send(transfer->relay, RELAY_DONE, text, NULL); /* the files are safe either way */
    transfer->report("done", text);
    return ERR_NONE;
}
