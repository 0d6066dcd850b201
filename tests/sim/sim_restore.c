/* The planner and the machine of a restore, on a model of an app's parts. It tries every sequence
 * of up to FAULTS_MAX faults at every step, so it needs no seed. The invariants:
 *
 * - The app never runs on a mix of old and restored parts, unless the owner has overruled that.
 * - What was replaced can be brought back with its last write, from either Pi that is on.
 * - Nothing is replaced while the app runs, and the result that the restore reports is true.
 * - No part is restored from a damaged backup or a later one, and a refused plan changes nothing.
 * - Once the faults are over, the restore ends and the app runs.
 *
 * It does so for each kind of source. A folder that is replaced alone has one more invariant: its
 * restore needs neither a journal, a hold nor a point, so it works on a card that has failed. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/data/restore/machine.h"
#include "agent/data/restore/plan.h"

#define FAULTS_MAX 3
#define EACH_MAX 2 /* databases, and folders */
#define FILE_PART (2 * EACH_MAX)
#define PARTS (FILE_PART + 1)
#define CALM_STEPS_MAX 16 /* from the last fault to the end */
#define TRACE_MAX ((FAULTS_MAX + 1) * (CALM_STEPS_MAX + 1))
#define RESTORED (-1) /* any other content is the number of the app's last write */
#define NO_PART PARTS

/* Each part has backups at OLDER_S, NEWER_S and LATER_S, and the owner asks for WANTED_S. */
enum { OLDER_S = 10, NEWER_S = 20, WANTED_S = 30, LATER_S = 40, KEPT_S = 50 };

enum damage { DAMAGE_NONE, DAMAGE_NEWER, DAMAGE_BOTH, DAMAGES }; /* to those of the last part */

enum fault {
    FAULT_NONE,
    FAULT_JOURNAL_LOST,   /* the card refuses the journal */
    FAULT_JOURNAL_STORED, /* it reports an error, but has it */
    FAULT_REFUSAL,        /* the step fails, and knows that it has changed nothing */
    FAULT_ERROR_BEFORE,   /* it fails before its effect, and does not know that */
    FAULT_ERROR_AFTER,
    FAULT_CUT_AT_ONCE, /* a power cut before the journal is stored */
    FAULT_CUT_BEFORE,
    FAULT_CUT_AFTER,
    FAULT_CANCEL, /* ends the job; an operation that replaces a folder goes on without it */
    FAULT_FORCE,  /* the job's Pi is off, and the owner lets the app run on the other one */
    FAULTS,
};

static const char *const fault_names[FAULTS] = {"",
                                                "journal lost",
                                                "journal stored",
                                                "refusal",
                                                "error before",
                                                "error after",
                                                "cut at once",
                                                "cut before",
                                                "cut after",
                                                "cancelled",
                                                "cancelled by force"};

struct point {
    bool exists;
    int contents[PARTS];
};

struct world {
    struct restore_parts parts;
    bool is_other_on;
    enum damage damage;
    enum restore_kind kind; /* of the source at NEWER_S */
    struct restore machine;

    int contents[PARTS]; /* the databases, the folders, and the file */
    int writes;
    bool is_code_restored, is_recorded;
    struct point here, there;
    bool has_journal;
    struct restore_journal journal;
    bool is_held, is_overruled;
    size_t pending; /* the folder whose operation has outlived the job, or NO_PART */

    unsigned faults, calm_steps;
    struct {
        unsigned char step, fault;
    } trace[TRACE_MAX];
    size_t trace_count;
};

static void require(const struct world *w, bool holds, const char *rule)
{
    if (holds)
        return;
    fprintf(stderr, "broken: %s\n%zu databases, %zu folders, %d file; the other Pi is %s\n", rule,
            w->parts.databases, w->parts.folders, w->parts.has_file, w->is_other_on ? "on" : "off");
    fprintf(stderr, "the source is of the kind %d%s\n", w->kind,
            w->parts.is_alone ? ", alone" : "");
    for (size_t i = 0; i < w->trace_count; i++)
        fprintf(stderr, "  step %d %s\n", w->trace[i].step, fault_names[w->trace[i].fault]);
    exit(1);
}

/* ---- the app ---- */

static bool has_part(const struct world *w, size_t part)
{
    if (part == FILE_PART)
        return w->parts.has_file;
    return part < EACH_MAX ? part < w->parts.databases : part - EACH_MAX < w->parts.folders;
}

static size_t count_restored(const struct world *w)
{
    size_t count = 0;

    for (size_t part = 0; part < PARTS; part++)
        count += has_part(w, part) && w->contents[part] == RESTORED;
    return count;
}

static bool is_all_restored(const struct world *w)
{
    if (w->parts.is_alone)
        return count_restored(w) == 1;
    return count_restored(w) == w->parts.databases + w->parts.folders + w->parts.has_file &&
           w->is_code_restored && w->is_recorded;
}

static bool is_all_as_before(const struct world *w)
{
    for (size_t part = 0; part < PARTS; part++)
        if (has_part(w, part) && w->contents[part] != w->writes)
            return false;
    return !w->is_code_restored && !w->is_recorded && w->pending == NO_PART;
}

static void run_app(struct world *w)
{
    if (w->is_held || w->is_overruled || w->parts.is_alone) /* its operation stops the app */
        return;
    require(w, is_all_as_before(w) || is_all_restored(w), "the app never runs on a mix");
    if (is_all_restored(w))
        return;
    w->writes++;
    for (size_t part = 0; part < PARTS; part++)
        w->contents[part] = w->writes;
}

static bool can_undo(const struct world *w, const struct point *point, size_t part)
{
    return point->exists && point->contents[part] == w->writes;
}

static void replace(struct world *w, size_t part, int content)
{
    require(w, has_part(w, part), "only the planned parts are replaced");
    if (w->parts.is_alone) {
        w->contents[part] = content;
        return;
    }
    require(w, w->is_held && !w->is_overruled, "nothing is replaced while the app runs");
    require(w, can_undo(w, &w->here, part) && (!w->is_other_on || can_undo(w, &w->there, part)),
            "what is replaced can be brought back from either Pi");
    w->contents[part] = content;
}

/* ---- the planner ---- */

static bool needs_name(enum restore_kind kind)
{
    return kind == RESTORE_FROM_FOLDER || kind == RESTORE_FROM_ASIDE;
}

/* Only a database has a log archive. */
static enum restore_kind kind_of(const struct world *w, size_t part)
{
    return w->kind == RESTORE_FROM_ARCHIVE && part >= EACH_MAX ? RESTORE_FROM_BACKUP : w->kind;
}

/* A source that is named has no substitute, and neither has the archive. */
static bool is_refused(const struct world *w)
{
    bool is_last_replayed = w->kind == RESTORE_FROM_ARCHIVE && w->parts.folders == 0;

    return w->damage == DAMAGE_BOTH ||
           (w->damage == DAMAGE_NEWER && (needs_name(w->kind) || is_last_replayed));
}

/* A damaged archive ends before the time that is wanted. */
static struct restore_source describe_newer(const struct world *w, size_t part, bool is_damaged)
{
    if (kind_of(w, part) == RESTORE_FROM_ARCHIVE)
        return (struct restore_source){RESTORE_FROM_ARCHIVE, part, .since = OLDER_S,
                                       .time = is_damaged ? NEWER_S : LATER_S};
    return (struct restore_source){kind_of(w, part),
                                   part,
                                   .id = "named",
                                   .time = NEWER_S,
                                   .needs_name = needs_name(w->kind),
                                   .is_damaged = is_damaged};
}

/* Asks for @point or @time. @kept, which may be NULL, is the point that one Pi has stored. */
static enum restore_refusal make_plan(const struct world *w, const struct point *kept,
                                      const char *point, int64_t time, struct restore_plan *plan)
{
    struct restore_source items[4 * PARTS];
    struct restore_sources sources = {.items = items};
    struct restore_request request = {&sources, .part_count = PARTS, .point = point, .time = time};
    enum damage damage = w->damage;

    for (size_t part = PARTS; part-- > 0;) {
        request.parts[part].is_unwanted = !has_part(w, part);
        if (!has_part(w, part))
            continue;
        if (kept != NULL)
            items[sources.count++] = (struct restore_source){RESTORE_FROM_POINT,
                                                             part,
                                                             .point = "kept",
                                                             .time = KEPT_S,
                                                             .needs_name = true,
                                                             .is_at_rest = true,
                                                             .origin = &kept->contents[part]};
        items[sources.count++] =
            (struct restore_source){RESTORE_FROM_BACKUP, part, .time = LATER_S};
        if (kept == NULL && needs_name(w->kind))
            request.parts[part].id = "named";
        items[sources.count++] = describe_newer(w, part, damage >= DAMAGE_NEWER);
        items[sources.count++] = (struct restore_source){RESTORE_FROM_BACKUP, part, .time = OLDER_S,
                                                         .is_damaged = damage == DAMAGE_BOTH};
        damage = DAMAGE_NONE;
    }
    return restore_plan_make(&request, plan);
}

/* Gives the machine the parts of the plan. False: the planner has refused. */
static bool plan_restore(struct world *w)
{
    struct restore_parts parts = {.is_alone = w->parts.is_alone};
    struct restore_plan plan;

    if (make_plan(w, NULL, NULL, WANTED_S, &plan) != RESTORE_ACCEPTED)
        return false;
    for (size_t part = 0; part < PARTS; part++) {
        const struct restore_source *source = &plan.choices[part].source;
        int64_t moment_s = plan.choices[part].moment_ms / 1000;

        if (source->kind == RESTORE_FROM_NOTHING)
            continue;
        require(w, !source->is_damaged && moment_s <= WANTED_S,
                "a source is sound, and not too new");
        require(w, w->damage != DAMAGE_NONE || source->kind == kind_of(w, part),
                "it is the best one");
        require(w, source->kind != RESTORE_FROM_ARCHIVE || moment_s == WANTED_S,
                "the archive is replayed to the very time");
        parts.databases += part < EACH_MAX;
        parts.folders += part >= EACH_MAX && part != FILE_PART;
        parts.has_file = part == FILE_PART;
    }
    w->machine.parts = parts;
    return true;
}

static void check_undo(const struct world *w, const struct point *kept)
{
    struct restore_plan plan;

    require(w, make_plan(w, kept, "kept", 0, &plan) == RESTORE_ACCEPTED && plan.is_one_moment,
            "an undo goes back to one moment");
    for (size_t part = 0; part < PARTS; part++) {
        const int *content = plan.choices[part].source.origin;

        require(w, !has_part(w, part) || (content != NULL && *content == w->writes),
                "an undo brings the last write back");
    }
}

/* ---- the steps ---- */

static void take_effect(struct world *w)
{
    size_t part = w->machine.part;

    switch (w->machine.step) {
    case RESTORE_HOLD:
        w->is_held = true;
        break;
    case RESTORE_KEEP:
        w->here.exists = true;
        for (size_t i = 0; i < PARTS; i++)
            w->here.contents[i] = w->contents[i];
        break;
    case RESTORE_SHARE:
        if (w->is_other_on)
            w->there = w->here;
        break;
    case RESTORE_LOAD:
        replace(w, part, RESTORED);
        break;
    case RESTORE_INSTALL:
        replace(w, EACH_MAX + part, RESTORED);
        break;
    case RESTORE_PATCH:
        replace(w, FILE_PART, RESTORED);
        break;
    case RESTORE_RECORD:
        w->is_recorded = true;
        break;
    case RESTORE_ROLL_BACK:
        w->is_code_restored = true;
        break;
    case RESTORE_PUT_BACK:
        replace(w, part, w->here.contents[part]);
        break;
    case RESTORE_RELEASE:
        w->has_journal = w->is_held = false;
        break;
    default:
        break;
    }
}

static void end_pending(struct world *w)
{
    if (w->pending != NO_PART && !w->is_overruled)
        replace(w, w->pending, RESTORED);
    w->pending = NO_PART;
}

/* While an operation is under way, the folder's node refuses another and cannot tell its result. */
static bool waits_for_pending(const struct world *w)
{
    return w->pending != NO_PART &&
           (w->machine.step == RESTORE_INSTALL ||
            (w->machine.step == RESTORE_INSPECT && restore_is_in_doubt(&w->machine)));
}

static enum restore_outcome succeed(struct world *w)
{
    if (waits_for_pending(w)) {
        end_pending(w);
        w->calm_steps = 0;
        return RESTORE_FAILED;
    }
    if (w->machine.step == RESTORE_FETCH && !plan_restore(w))
        return RESTORE_REFUSED;
    take_effect(w);
    if (w->machine.step == RESTORE_CONFIRM && w->is_overruled)
        return RESTORE_OVERRULED;
    if (w->machine.step == RESTORE_INSPECT && restore_is_in_doubt(&w->machine) &&
        w->contents[EACH_MAX] == RESTORED)
        return RESTORE_REPLACED;
    return RESTORE_SUCCEEDED;
}

/* A node resumes a restore if it finds its hold. */
static void end_job(struct world *w)
{
    require(w, !w->has_journal || restore_journal_fits(w->parts, &w->journal),
            "a stored journal can be resumed");
    if (w->is_held)
        w->machine = restore_resume(w->parts, w->has_journal ? &w->journal : NULL);
    else
        w->machine = (struct restore){.step = RESTORE_DONE};
}

static bool is_possible(const struct world *w, enum fault fault)
{
    bool is_of_journal =
        fault == FAULT_JOURNAL_LOST || fault == FAULT_JOURNAL_STORED || fault == FAULT_CUT_AT_ONCE;

    if (fault == FAULT_FORCE && (!w->is_held || !w->is_other_on || w->is_overruled))
        return false;
    return fault == FAULT_NONE ||
           (w->faults < FAULTS_MAX && (!is_of_journal || restore_needs_journal(&w->machine)));
}

static void perform(struct world *w, enum fault fault)
{
    if (restore_needs_journal(&w->machine) && fault != FAULT_JOURNAL_LOST &&
        fault != FAULT_CUT_AT_ONCE) {
        w->has_journal = true;
        w->journal = w->machine.journal;
    }
    if (fault == FAULT_ERROR_AFTER || fault == FAULT_CUT_AFTER)
        (void)succeed(w);
    if (fault == FAULT_CANCEL && w->machine.step == RESTORE_INSTALL && w->pending == NO_PART)
        w->pending = EACH_MAX + w->machine.part;
    w->is_overruled = w->is_overruled || fault == FAULT_FORCE;
    if (fault == FAULT_NONE)
        restore_advance(&w->machine, succeed(w));
    else if (fault <= FAULT_REFUSAL)
        restore_advance(&w->machine, RESTORE_REFUSED);
    else if (fault <= FAULT_ERROR_AFTER)
        restore_advance(&w->machine, RESTORE_FAILED);
    if (fault >= FAULT_CUT_AT_ONCE || w->machine.step == RESTORE_WAIT)
        end_job(w);
}

/* ---- the search ---- */

static void check_end(const struct world *w)
{
    enum restore_result result = w->machine.result;
    bool was_reported = w->machine.is_kept || !w->machine.is_settling;

    require(w, !w->is_held && !w->has_journal, "the app runs in the end");
    require(w, !is_refused(w) || (is_all_as_before(w) && !w->here.exists),
            "a refused plan changes nothing");
    require(w, w->faults > 0 || is_refused(w) || result == RESTORE_COMPLETE,
            "without a fault, it is complete");
    if (count_restored(w) > 0 && !w->parts.is_alone)
        check_undo(w, w->is_other_on ? &w->there : &w->here);
    require(w, result != RESTORE_COMPLETE || is_all_restored(w), "a complete restore is so");
    require(w, result != RESTORE_UNCHANGED || !was_reported || is_all_as_before(w),
            "an undone restore has changed nothing");
    require(w, result != RESTORE_UNFINISHED || w->is_overruled, "only the owner overrules it");
}

/* Returns how many courses the restore can take from @before on. */
static unsigned long explore(const struct world *before)
{
    unsigned long courses = 0;

    if (restore_has_ended(&before->machine)) {
        check_end(before);
        return 1;
    }
    require(before, before->calm_steps < CALM_STEPS_MAX && before->trace_count < TRACE_MAX,
            "a resumed restore ends");
    for (enum fault fault = FAULT_NONE; fault < FAULTS; fault++) {
        struct world w;

        if (!is_possible(before, fault))
            continue;
        w = *before;
        w.trace[w.trace_count].step = (unsigned char)w.machine.step;
        w.trace[w.trace_count++].fault = (unsigned char)fault;
        w.faults += fault != FAULT_NONE;
        w.calm_steps = fault == FAULT_NONE ? w.calm_steps + 1 : 0;
        perform(&w, fault);
        require(&w, !w.parts.is_alone || (!w.has_journal && !w.is_held && !w.here.exists),
                "a folder that is replaced alone needs no card that can store");
        run_app(&w);
        courses += explore(&w);
    }
    return courses;
}

static unsigned long explore_parts(struct restore_parts parts, enum restore_kind kind)
{
    struct world w = {.parts = parts, .kind = kind, .machine = restore_begin(), .pending = NO_PART};
    unsigned long courses = 0;

    for (w.damage = DAMAGE_NONE; w.damage < DAMAGES; w.damage++) {
        w.is_other_on = false;
        courses += explore(&w);
        w.is_other_on = true;
        courses += explore(&w);
    }
    return courses;
}

int main(void)
{
    /* An export becomes a backup first. */
    static const enum restore_kind of_folders[] = {
        RESTORE_FROM_EMPTY,  RESTORE_FROM_FOLDER, RESTORE_FROM_ASIDE,   RESTORE_FROM_CURRENT,
        RESTORE_FROM_BACKUP, RESTORE_FROM_POINT,  RESTORE_FROM_SNAPSHOT};
    static const enum restore_kind of_databases[] = {RESTORE_FROM_ARCHIVE, RESTORE_FROM_POINT,
                                                     RESTORE_FROM_SNAPSHOT};
    unsigned long courses =
        explore_parts((struct restore_parts){.has_file = true}, RESTORE_FROM_BACKUP);

    for (size_t databases = 0; databases <= EACH_MAX; databases++)
        for (size_t folders = databases == 0; folders <= EACH_MAX; folders++)
            courses += explore_parts((struct restore_parts){databases, .folders = folders},
                                     RESTORE_FROM_BACKUP);
    for (size_t i = 0; i < sizeof of_folders / sizeof of_folders[0]; i++) {
        courses += explore_parts((struct restore_parts){.folders = 1}, of_folders[i]);
        courses +=
            explore_parts((struct restore_parts){.folders = 1, .is_alone = true}, of_folders[i]);
    }
    for (size_t i = 0; i < sizeof of_databases / sizeof of_databases[0]; i++)
        for (size_t folders = 0; folders <= 1; folders++)
            courses +=
                explore_parts((struct restore_parts){1, .folders = folders}, of_databases[i]);
    /* After a rename, the folder and the databases are those of the former name. */
    courses += explore_parts((struct restore_parts){1, .folders = 1}, RESTORE_FROM_FOLDER);
    printf("%lu courses of a restore keep the invariants\n", courses);
    return 0;
}
