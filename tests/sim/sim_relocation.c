/* The move of a workload's data to a disk, on a model of its two roots. It tries every order of the
 * workload's writes, its stop, a transfer's end and up to FAULTS_MAX faults, so it needs no seed.
 * The invariants:
 *
 * - The root that the link names has every write of every folder, and the backup that was arriving.
 * - The workload is held only while a relocation runs.
 * - Once the faults are over, the data is on the disk. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/data/roots/plan.h"
#include "agent/data/roots/steps.h"

#define FAULTS_MAX 2
#define FOLDERS_MAX 2
#define WRITES_MAX 2
#define EVENTS_MAX 64

enum event {
    EVENT_STEP, /* the relocator goes on, and its work succeeds */
    EVENT_WRITE,
    EVENT_EXIT, /* a workload that is held takes its time */
    EVENT_TRANSFER_ENDS,
    EVENT_ERROR_BEFORE, /* as when the disk is full or unplugged */
    EVENT_ERROR_AFTER,  /* the work has taken effect */
    EVENT_POWER_CUT,
    EVENTS,
};

struct root {
    int writes[FOLDERS_MAX];
    bool has_backup;
};

struct world {
    size_t folders;
    struct root card, disk;
    bool is_linked;
    int writes;
    bool is_running, has_transfer, is_relocating;
    struct relocation_steps steps;

    unsigned faults;
    unsigned char trace[EVENTS_MAX];
    size_t trace_count;
};

static void require(const struct world *w, bool holds, const char *rule)
{
    if (holds)
        return;
    fprintf(stderr, "broken: %s\n%zu folders; events:", rule, w->folders);
    for (size_t i = 0; i < w->trace_count; i++)
        fprintf(stderr, " %d", w->trace[i]);
    fputc('\n', stderr);
    exit(1);
}

static struct root *find_root(struct world *w)
{
    return w->is_linked ? &w->disk : &w->card;
}

static bool is_held(const struct world *w)
{
    return w->is_relocating && relocation_needs_hold(&w->steps);
}

static bool is_due(const struct world *w)
{
    const struct root_place place = {true, .is_named = true, .has_own_root = w->is_linked};
    const struct root_view view = {.exists = true,
                                   .wants_disk = true,
                                   .has_claim = true,
                                   .has_folder = w->folders > 0,
                                   .is_linked = w->is_linked,
                                   .is_declared = w->is_linked,
                                   .linked = w->is_linked ? &place : NULL,
                                   .places = &place,
                                   .place_count = 1};

    return root_plan_make(&view).change == ROOT_IS_COPIED;
}

static void take_effect(struct world *w)
{
    size_t folder = w->steps.copied;

    if (w->steps.step == RELOCATION_PREPARE)
        w->disk = (struct root){.has_backup = w->card.has_backup};
    else if (w->steps.step == RELOCATION_SWITCH)
        w->is_linked = true;
    else
        w->disk.writes[folder] = w->card.writes[folder];
}

/* False: the relocator has nothing to do now. */
static bool relocate(struct world *w, enum event event)
{
    const struct relocation_view view = {w->has_transfer, !w->is_running};

    if (!w->is_relocating) {
        w->steps = (struct relocation_steps){.folders = w->folders};
        w->is_relocating = is_due(w);
        return w->is_relocating && event == EVENT_STEP;
    }
    if (relocation_pass(&w->steps, view))
        return event == EVENT_STEP;
    if (relocation_is_waiting(&w->steps))
        return false;
    if (event != EVENT_ERROR_BEFORE)
        take_effect(w);
    if (event == EVENT_STEP)
        relocation_advance(&w->steps);
    w->is_relocating = event == EVENT_STEP && w->steps.step != RELOCATION_DONE;
    return true;
}

/* False: @event cannot happen now. */
static bool happen(struct world *w, enum event event)
{
    if (event >= EVENT_ERROR_BEFORE && w->faults++ == FAULTS_MAX)
        return false;
    switch (event) {
    case EVENT_WRITE:
        if (!w->is_running || w->writes == WRITES_MAX)
            return false;
        w->writes++;
        for (size_t i = 0; i < w->folders; i++)
            find_root(w)->writes[i] = w->writes;
        return true;
    case EVENT_EXIT:
        if (!w->is_running || !is_held(w))
            return false;
        w->is_running = false;
        return true;
    case EVENT_TRANSFER_ENDS:
        if (!w->has_transfer)
            return false;
        w->has_transfer = false;
        find_root(w)->has_backup = true;
        return true;
    case EVENT_POWER_CUT:
        if (!w->is_relocating)
            return false;
        w->is_relocating = false;
        return true;
    default:
        return relocate(w, event);
    }
}

static void check(struct world *w)
{
    for (size_t i = 0; i < w->folders; i++)
        require(w, find_root(w)->writes[i] == w->writes, "the root in use has every write");
    require(w, w->has_transfer || find_root(w)->has_backup, "it has the backups");
}

/* Returns how many courses there are from @before on. */
static unsigned long explore(const struct world *before)
{
    unsigned long courses = 0;

    require(before, before->trace_count < EVENTS_MAX, "the relocation ends");
    for (enum event event = EVENT_STEP; event < EVENTS; event++) {
        struct world w = *before;

        if (!happen(&w, event))
            continue;
        w.trace[w.trace_count++] = (unsigned char)event;
        w.is_running = w.is_running || !is_held(&w);
        check(&w);
        courses += explore(&w);
    }
    if (courses > 0)
        return courses;
    require(before, before->is_linked && before->is_running, "it runs on the disk in the end");
    return 1;
}

int main(void)
{
    unsigned long courses = 0;

    for (size_t folders = 0; folders <= FOLDERS_MAX; folders++)
        courses +=
            explore(&(struct world){.folders = folders, .is_running = true, .has_transfer = true});
    printf("%lu courses of a move to a disk keep the invariants\n", courses);
    return 0;
}
