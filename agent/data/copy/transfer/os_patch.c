/* The receiving side of a current copy: it patches the side that is not the whole one. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/os_current.h"
#include "agent/data/copy/transfer/os_receiver.h"
#include "agent/data/copy/transfer/os_rescue.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

/* A round leaves as much free again as it takes, up to this. So a large folder does not bring the
 * disk down to the reserve at which the apps on it are stopped. */
#define MARGIN_MAX (UINT64_C(1) << 30)

/* Returns the info as it is to be after this round, but for what the plan adds. */
static struct current_info describe_round(const struct receiver *r, const struct current_info *old)
{
    struct current_info info = *old;
    node_id folder = NODE_NONE;

    (void)node_id_parse(r->request->folder, &folder); /* the order was checked */
    info.copy = (struct value_current){.folder = folder.v,
                                       .epoch = r->request->epoch,
                                       .origin = r->request->origin,
                                       .time = os_clock_wall_ms() / 1000};
    info.whole = old->copy.folder != 0 ? CURRENT_SIDES - 1 - old->whole : 0;
    /* The stamps are of other files, and perhaps of another clock. */
    if (old->copy.epoch != info.copy.epoch || !node_id_equal(old->copy.origin, info.copy.origin))
        info.sides[0].stamp = info.sides[1].stamp = 0;
    return info;
}

/* Such a copy may be all that is left of a dead card. agentd sets it aside or removes it. */
static int check_same_folder(const struct current_dir *dir, const struct value_current *next,
                             struct err *err)
{
    const struct value_current *old = &dir->info.copy;

    if (os_current_has_whole(dir) && (old->folder != next->folder || old->epoch > next->epoch ||
                                      !node_id_equal(old->origin, next->origin)))
        return err_set(err, ERR_CONFLICT, "it still has the current copy of another folder");
    return ERR_NONE;
}

static int check_plan(const struct receiver *r, const struct current_dir *dir, uint64_t growth,
                      struct err *err)
{
    uint64_t size, usable;
    int rc = os_folder_space(dir->path, &size, &usable, err);
    uint64_t needed = growth + (growth < MARGIN_MAX ? growth : MARGIN_MAX);

    if (rc != ERR_NONE)
        return rc;
    if (r->files == 0 && r->is_rescue && os_current_has_whole(dir) && dir->info.files > 0)
        return err_set(err, ERR_TRUNCATED,
                       "the failed card shows an empty folder; its copy is kept");
    if (usable == 0) /* the apps need the room more */
        (void)os_folder_remove(r->target, NULL);
    if (needed > usable || usable == 0)
        return err_set(err, ERR_NOSPACE,
                       "the disk is too full: %" PRIu64 " MiB are needed, %" PRIu64
                       " MiB can be spared",
                       MIB(needed), usable >> 20);
    return ERR_NONE;
}

static uint64_t subtract(uint64_t whole, uint64_t part)
{
    return whole > part ? whole - part : 0;
}

/* Only with a stamp does the next round know which files this one may have left half written. */
static int announce_side(struct receiver *r, const struct current_dir *dir,
                         struct current_info *info, struct err *err)
{
    struct current_side *side = &info->sides[info->whole];
    uint64_t twin = info->sides[CURRENT_SIDES - 1 - info->whole].stamp;
    int rc = os_current_side(dir, info->whole, r->target, err);

    if (rc == ERR_NONE && os_current_has_whole(dir))
        rc = os_current_whole(dir, r->previous, err);
    if (rc != ERR_NONE)
        return rc;
    if (access(r->target, F_OK) != 0)
        *side = (struct current_side){0};
    else if (side->stamp == 0)
        r->doubts_times = true;
    if (r->previous[0] != '\0' && twin == 0)
        r->doubts_times = true;
    r->patches_staged = true;
    r->patches_files = side->stamp != 0;
    return receiver_announce(r, side->stamp, twin, err);
}

static int patch_side(struct receiver *r, const struct current_dir *dir,
                      char result[RECEIVER_RESULT_MAX], struct err *err)
{
    struct current_info info = describe_round(r, &dir->info);
    struct current_side *side = &info.sides[info.whole];
    uint64_t growth;
    int rc = check_same_folder(dir, &info.copy, err);

    if (rc == ERR_NONE)
        rc = announce_side(r, dir, &info, err);
    if (rc == ERR_NONE)
        rc = receiver_take_plan(r, err);
    if (rc != ERR_NONE)
        return rc;
    growth = subtract(r->disk_bytes, side->bytes);
    rc = check_plan(r, dir, growth, err);
    if (rc != ERR_NONE)
        return rc;
    rc = receiver_fetch(r, err);
    /* The clock of files may be a tick behind. */
    if (rc == ERR_NONE && r->is_rescue)
        rc = os_rescue_check(r->transfer->state_dir, r->request->source, r->target, dir->path,
                             info.copy.time - 1, err);
    /* These files either take room that workloads need, or must not be built upon. */
    if (rc == ERR_NOSPACE || (rc != ERR_NONE && r->is_rescue))
        (void)os_folder_remove(r->target, NULL);
    if (rc != ERR_NONE)
        return rc;
    *side = (struct current_side){.stamp = r->stamp, .bytes = r->disk_bytes};
    info.copy.fingerprint = r->fingerprint;
    info.files = r->files;
    rc = os_current_commit(dir, &info, err);
    snprintf(result, RECEIVER_RESULT_MAX, "- %" PRIu64 " %" PRIu64, r->files, r->disk_bytes);
    return rc;
}

int receiver_patch_current(struct receiver *r, char result[RECEIVER_RESULT_MAX], struct err *err)
{
    struct current_dir dir;
    int rc = os_current_open(r->transfer->state_dir, r->request->name, &dir, err);

    if (rc == ERR_NONE) {
        memcpy(r->dir, dir.path, sizeof r->dir);
        rc = patch_side(r, &dir, result, err);
    }
    os_current_close(&dir);
    return rc;
}
