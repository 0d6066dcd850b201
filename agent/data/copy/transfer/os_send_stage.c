/* Where a sender keeps its stage, and how long it may pause the programs to fill it. */
#include <sys/sysinfo.h>
#include <unistd.h>

#include "agent/data/copy/os_bases.h"
#include "agent/data/copy/transfer/os_sender.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define STAGE_MEMORY_MIB 256 /* for one folder; more goes to the card */
#define MEMORY_SHARE 8       /* and at most this part of the memory */
#define PAUSE_MS 10000       /* the longest for which the programs are frozen */
#define ROUND_PAUSE_MS 2000  /* the same for a current copy, which can wait for a quieter minute */

/* The run directory is in memory, which spares the card and lets data leave a full one. Half of it
 * stays free for the leases. */
static uint64_t measure_stage(const struct sender *s, const char *stage)
{
    uint64_t size, usable = 0, memory_max = (uint64_t)STAGE_MEMORY_MIB << 20;
    struct sysinfo system;

    (void)os_folder_space(stage, &size, &usable, NULL);
    if (s->is_stage_on_disk)
        return usable;
    if (sysinfo(&system) == 0 &&
        (uint64_t)system.totalram * system.mem_unit / MEMORY_SHARE < memory_max)
        memory_max = (uint64_t)system.totalram * system.mem_unit / MEMORY_SHARE;
    return usable / 2 < memory_max ? usable / 2 : memory_max;
}

static void close_stage(struct sender *s)
{
    if (s->stage.dir != NULL)
        os_stage_clear(&s->stage);
    if (s->lock >= 0)
        close(s->lock);
    s->stage = (struct stage){.inodes = -1};
    s->lock = -1;
}

static int open_stage(struct sender *s, struct err *err)
{
    const char *place = s->is_stage_on_disk ? s->transfer->state_dir : s->transfer->run_dir;
    char dir[PATH_MAX];
    int rc;

    close_stage(s);
    rc = os_copies_lock(place, "snapshots", s->request->name, copy_kind_name(s->request->kind), dir,
                        &s->lock, err);
    if (rc == ERR_NONE)
        rc = os_path_format(s->stage_dir, err, "%s/" COPY_PART, dir);
    if (rc == ERR_NONE)
        rc = os_path_format(s->bases, err, "%s/" BASES_FOLDER, dir);
    if (rc != ERR_NONE)
        return rc;
    s->stage = (struct stage){s->stage_dir, measure_stage(s, dir), .inodes = -1};
    if (s->is_stage_on_disk && s->request->kind == COPY_CURRENT) {
        s->stage.bases = s->bases;
        s->stage.budget += s->stage.budget > 0 ? os_folder_bytes(s->bases, SIZE_MAX) : 0;
    }
    return ERR_NONE;
}

static int search_instant(struct sender *s, struct look *look, struct err *err)
{
    bool is_round = s->request->kind == COPY_CURRENT;
    const struct instant_search search = {.source = &s->source,
                                          .stage = &s->stage,
                                          .writers = s->writers,
                                          .groups = s->transfer->groups,
                                          .pause_ms = is_round ? ROUND_PAUSE_MS : PAUSE_MS,
                                          .may_lock = !is_round,
                                          .connection = s->transfer->connection};
    int rc = open_stage(s, err);

    return rc == ERR_NONE ? os_instant_find(&search, s->rule, look, err) : rc;
}

int sender_find_instant(struct sender *s, struct look *look, struct err *err)
{
    int rc = search_instant(s, look, err);
    struct err lack;

    if (rc != ERR_NOSPACE || s->is_stage_on_disk || s->has_failed_disk)
        return rc;
    lack = *err; /* it names the file, and what helps */
    s->is_stage_on_disk = true;
    rc = search_instant(s, look, err);
    if (rc == ERR_NOSPACE)
        *err = lack;
    return rc;
}

void sender_end_stage(struct sender *s)
{
    /* The apps need the room more than the next round does. */
    if (s->stage.bases != NULL && measure_stage(s, s->bases) == 0)
        (void)os_folder_remove(s->bases, NULL);
    close_stage(s);
    if (s->request->kind == COPY_CURRENT)
        os_bases_prune(s->transfer->state_dir, s->request->name);
}
