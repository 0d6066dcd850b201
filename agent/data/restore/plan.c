#include "agent/data/restore/plan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_ROOM 32

void restore_sources_add(struct restore_sources *sources, struct restore_source source)
{
    if (sources->count == sources->room) {
        size_t room = sources->room > 0 ? 2 * sources->room : FIRST_ROOM;
        struct restore_source *items = realloc(sources->items, room * sizeof *items);

        if (items == NULL) {
            sources->is_incomplete = true;
            return;
        }
        sources->items = items;
        sources->room = room;
    }
    sources->items[sources->count++] = source;
}

void restore_sources_free(struct restore_sources *sources)
{
    free(sources->items);
    *sources = (struct restore_sources){0};
}

/* ---- searching the sources of one part ---- */

struct search {
    const struct restore_request *request;
    const struct restore_part *part;
    size_t index;       /* of the part */
    int64_t limit;      /* nothing after this is taken */
    const char *folder; /* only the copies of this folder are taken. NULL: those of any */
};

typedef bool source_test(const struct search *search, const struct restore_source *source);

/* A time asks for the data of then, whichever folder had it. */
static struct search begin_search(const struct restore_request *request, size_t index)
{
    const struct restore_part *part = &request->parts[index];

    return request->time != 0 ? (struct search){request, part, index, request->time, NULL}
                              : (struct search){request, part, index, INT64_MAX, part->folder};
}

static bool is_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static struct restore_source copy_of(const struct restore_source *source)
{
    return source != NULL ? *source : (struct restore_source){0};
}

/* The first source after @after, which may be NULL, that passes @test. */
static const struct restore_source *find_next(const struct search *search, source_test *test,
                                              const struct restore_source *after)
{
    const struct restore_sources *all = search->request->sources;

    for (size_t i = after != NULL ? (size_t)(after - all->items) + 1 : 0; i < all->count; i++)
        if (all->items[i].part == search->index && test(search, &all->items[i]))
            return &all->items[i];
    return NULL;
}

static const struct restore_source *find_newest(const struct search *search, source_test *test)
{
    const struct restore_source *newest = NULL, *source = NULL;

    while ((source = find_next(search, test, source)) != NULL)
        if (newest == NULL || source->time > newest->time)
            newest = source;
    return newest;
}

static bool is_of_folder(const struct search *search, const struct restore_source *source)
{
    return search->folder == NULL || source->folder == NULL ||
           is_same(source->folder, search->folder);
}

/* Whether @source has the data as it was at its own time, and may be taken without its name. */
static bool is_candidate(const struct search *search, const struct restore_source *source)
{
    bool shows_its_time =
        source->kind == RESTORE_FROM_EMPTY || source->kind == RESTORE_FROM_CURRENT ||
        source->kind == RESTORE_FROM_BACKUP || source->kind == RESTORE_FROM_POINT ||
        source->kind == RESTORE_FROM_SNAPSHOT;

    if (search->request->wants_snapshot && source->kind != RESTORE_FROM_SNAPSHOT)
        return false;
    return shows_its_time && !source->needs_name && source->time <= search->limit &&
           is_of_folder(search, source);
}

static bool is_usable(const struct search *search, const struct restore_source *source)
{
    return is_candidate(search, source) && !source->is_damaged;
}

static bool is_sound(const struct search *search, const struct restore_source *source)
{
    return is_usable(search, source) && !source->has_failed;
}

static bool is_named(const struct search *search, const struct restore_source *source)
{
    const char *id = search->part->id;
    size_t len = strcspn(id, "@");

    if (source->id == NULL || strncmp(source->id, id, len) != 0 || source->id[len] != '\0')
        return false;
    if (search->request->wants_snapshot && source->kind != RESTORE_FROM_SNAPSHOT)
        return false;
    return source->time <= search->limit &&
           (id[len] == '\0' || is_same(source->place, id + len + 1));
}

static bool is_in_point(const struct search *search, const struct restore_source *source)
{
    return is_same(source->point, search->request->point);
}

static bool is_span(const struct search *search, const struct restore_source *source)
{
    (void)search;
    return source->kind == RESTORE_FROM_ARCHIVE;
}

static bool spans_limit(const struct search *search, const struct restore_source *source)
{
    return is_span(search, source) && source->since <= search->limit &&
           search->limit <= source->time;
}

static bool is_free_folder(const struct search *search, const struct restore_source *source)
{
    return source->kind == RESTORE_FROM_FOLDER && !source->needs_name && !source->is_damaged &&
           !search->request->wants_snapshot;
}

static bool is_present_folder(const struct search *search, const struct restore_source *source)
{
    return is_free_folder(search, source) && is_of_folder(search, source);
}

static bool is_any_folder(const struct search *search, const struct restore_source *source)
{
    (void)search;
    return source->kind == RESTORE_FROM_FOLDER || source->kind == RESTORE_FROM_ASIDE;
}

static bool is_folder_version(const struct search *search, const struct restore_source *source)
{
    return is_any_folder(search, source) && is_of_folder(search, source) && !source->is_emptied;
}

static bool is_standby(const struct search *search, const struct restore_source *source)
{
    (void)search;
    return source->kind == RESTORE_FROM_STANDBY;
}

static bool is_backup(const struct search *search, const struct restore_source *source)
{
    return source->kind == RESTORE_FROM_BACKUP && is_of_folder(search, source);
}

static bool is_other_backup(const struct search *search, const struct restore_source *source)
{
    return source->kind == RESTORE_FROM_BACKUP && !is_of_folder(search, source) &&
           source->time <= search->limit;
}

static bool is_on_pis(const struct search *search, const struct restore_source *source)
{
    bool is_copy = source->kind == RESTORE_FROM_CURRENT || is_backup(search, source);

    return is_any_folder(search, source) || (is_copy && !source->is_damaged && !source->needs_name);
}

const struct restore_source *restore_find_before(const struct restore_request *request,
                                                 const struct restore_source *source)
{
    struct search search = begin_search(request, source->part);

    search.limit = source->time - 1;
    search.folder = source->folder;
    return find_newest(&search, is_sound);
}

/* The newest backup of the folder that was in use before the present one had any. If the present
 * one began empty after a dead card, that is the data which the owner wants back. */
static const struct restore_source *find_earlier_folder(const struct search *search)
{
    const struct restore_source *own = NULL, *earlier;
    struct search other = *search;

    while ((own = find_next(search, is_backup, own)) != NULL)
        if (own->time < other.limit)
            other.limit = own->time;
    earlier = find_newest(&other, is_other_backup);
    if (earlier == NULL)
        return NULL;
    other.folder = earlier->folder; /* it may have been restored since, and have newer backups */
    return find_newest(&other, is_backup);
}

/* ---- the choice for one part ---- */

static struct restore_choice decide(const struct search *search, enum restore_refusal refusal,
                                    const struct restore_source *source,
                                    const struct restore_source *other)
{
    struct restore_choice choice = {refusal, copy_of(source), .other = copy_of(other)};

    if (source != NULL) {
        choice.moment_ms = source->time * 1000;
        choice.before = copy_of(restore_find_before(search->request, source));
    }
    return choice;
}

static struct restore_choice replay(const struct search *search, const struct restore_source *span,
                                    int64_t moment_ms, const struct restore_source *dump)
{
    struct restore_choice choice = {.source = *span, moment_ms, .other = copy_of(dump)};
    struct restore_source replayed = {.part = search->index, .time = moment_ms / 1000};

    choice.before = copy_of(restore_find_before(search->request, dump != NULL ? dump : &replayed));
    return choice;
}

static bool is_named_and_whole(const struct search *search, const struct restore_source *source)
{
    return is_named(search, source) && !source->is_damaged;
}

/* Beside a time, an id stands for the data of then, whichever Pi has it. */
static struct restore_choice choose_named(const struct search *search)
{
    const struct restore_source *source = find_next(search, is_named, NULL);
    const struct restore_source *whole = find_next(search, is_named_and_whole, NULL);
    const struct restore_source *second = find_next(search, is_named, source);

    if (source == NULL)
        return decide(search, RESTORE_NO_SUCH_ID, NULL, NULL);
    if (second != NULL && search->request->time == 0)
        return decide(search, RESTORE_AMBIGUOUS, source, second);
    if (whole != NULL)
        return decide(search, RESTORE_ACCEPTED, whole, NULL);
    return decide(search, search->request->only_reads ? RESTORE_ACCEPTED : RESTORE_DAMAGED, source,
                  NULL);
}

/* The app went on writing between a point's dump and its release step. The archive has that too. */
static struct restore_choice choose_in_point(const struct search *search)
{
    const struct restore_source *source = find_next(search, is_in_point, NULL), *span = NULL;
    struct search step = *search;

    if (source != NULL && source->is_damaged)
        return decide(search, RESTORE_DAMAGED, source, NULL);
    if (source != NULL && source->step_ms != 0) {
        step.limit = source->step_ms / 1000;
        span = find_next(&step, spans_limit, NULL);
    }
    return span != NULL ? replay(search, span, source->step_ms, source)
                        : decide(search, RESTORE_ACCEPTED, source, NULL);
}

/* A damaged source cannot be restored, so it is passed over. One that has failed its test may be
 * all that has the newest data, so only the owner can choose between it and the one before. */
static struct restore_choice choose_backup(const struct search *search)
{
    const struct restore_source *source = find_newest(search, is_usable);
    const struct restore_source *newest = find_newest(search, is_candidate);
    struct restore_choice choice = decide(search, RESTORE_ACCEPTED, source, NULL);

    if (newest == NULL)
        return decide(search, RESTORE_NO_SOURCE, NULL, find_next(search, is_any_folder, NULL));
    if (source == NULL)
        return decide(search, RESTORE_DAMAGED, newest, NULL);
    if (newest->time > source->time)
        choice.skipped = *newest;
    if (source->has_failed && choice.before.kind != RESTORE_FROM_NOTHING &&
        !search->request->accepts_failed)
        choice.refusal = RESTORE_FAILED_TEST;
    return choice;
}

static bool names_any_source(const struct restore_request *request)
{
    for (size_t i = 0; i < request->part_count; i++)
        if (request->parts[i].id != NULL)
            return true;
    return false;
}

/* Beside a named backup, the owner has seen in the list which dump goes with it. */
static struct restore_choice choose_at_time(const struct search *search)
{
    const struct restore_source *span = find_next(search, spans_limit, NULL);
    const struct restore_source empty = {RESTORE_FROM_EMPTY, search->index, .time = search->limit};
    struct restore_choice choice;

    if (span != NULL)
        return replay(search, span, search->limit * 1000, NULL);
    span = find_newest(search, is_span);
    if (span != NULL && !names_any_source(search->request))
        return decide(search, RESTORE_NOT_ARCHIVED, NULL, span);
    choice = choose_backup(search);
    if (search->part->never_had_files &&
        (choice.refusal == RESTORE_NO_SOURCE || choice.source.kind == RESTORE_FROM_EMPTY))
        return decide(search, RESTORE_ACCEPTED, &empty, NULL);
    return choice;
}

static struct restore_choice choose_folder(const struct search *search)
{
    const struct restore_source *present = find_next(search, is_present_folder, NULL);
    const struct restore_source *first = find_next(search, is_free_folder, NULL);
    const struct restore_source *second = find_next(search, is_free_folder, first);

    if (present != NULL)
        return decide(search, RESTORE_ACCEPTED, present, NULL);
    return decide(search, second != NULL ? RESTORE_AMBIGUOUS : RESTORE_ACCEPTED, first, second);
}

/* Refuses the newest backup if something else may be what the owner wants. */
static struct restore_choice doubt_backup(const struct search *search, struct restore_choice choice)
{
    const struct restore_source *backup = find_newest(search, is_usable);
    const struct restore_source *earlier = find_earlier_folder(search);
    const struct restore_source *standby = find_next(search, is_standby, NULL);
    const struct restore_source *folder = find_newest(search, is_folder_version);
    bool replaces_lost = search->part->is_lost && backup != NULL;

    /* A workload that has lost its folder gets back what it ran on, however that folder began. */
    if (earlier != NULL && !search->request->wants_present_folder && !replaces_lost)
        return decide(search, RESTORE_EARLIER_FOLDER, backup, earlier);
    if (search->part->is_lost && standby != NULL)
        return decide(search, RESTORE_NEWER_STANDBY, backup, standby);
    if (replaces_lost && folder != NULL && folder->time > backup->time)
        return decide(search, RESTORE_NEWER_FOLDER, backup, folder);
    return choice;
}

static struct restore_choice choose_newest(const struct search *search)
{
    const struct restore_source *span = find_newest(search, is_span);
    struct restore_choice choice = choose_backup(search);

    if (search->request->wants_snapshot)
        return choice;
    if (find_next(search, is_free_folder, NULL) != NULL)
        return choose_folder(search);
    if (choice.source.kind == RESTORE_FROM_CURRENT)
        return choice;
    if (span != NULL && span->time >= choice.source.time)
        return replay(search, span, span->time * 1000, find_newest(search, is_sound));
    return doubt_backup(search, choice);
}

/* Whatever the Pis have may be newer than a snapshot. */
static enum restore_refusal check_is_lost(const struct search *search)
{
    if (!search->part->is_lost)
        return RESTORE_NOT_LOST;
    if (search->part->is_on_silent_pi)
        return RESTORE_PI_IS_SILENT;
    return find_next(search, is_on_pis, NULL) != NULL ? RESTORE_PIS_HAVE_DATA : RESTORE_ACCEPTED;
}

static struct restore_choice choose(const struct search *search)
{
    const struct restore_request *request = search->request;

    if (request->sources->is_incomplete)
        return decide(search, RESTORE_NO_MEMORY, NULL, NULL);
    if (search->part->is_repeated)
        return decide(search, RESTORE_REPEATED, NULL, NULL);
    if (search->part->id != NULL)
        return choose_named(search);
    if (request->point != NULL)
        return choose_in_point(search);
    if (request->time != 0)
        return choose_at_time(search);
    return choose_newest(search);
}

/* ---- the plan ---- */

/* The source whose time counts: a replay up to a release step belongs to the point of its dump. */
static const struct restore_source *find_saved(const struct restore_choice *choice)
{
    return choice->other.step_ms != 0 ? &choice->other : &choice->source;
}

/* A folder that never had files fits every moment. */
static bool has_moment(const struct restore_choice *choice)
{
    bool is_always_empty =
        choice->source.kind == RESTORE_FROM_EMPTY && choice->source.point == NULL;

    return choice->source.kind != RESTORE_FROM_NOTHING && !is_always_empty;
}

static bool are_one_moment(const struct restore_choice *a, const struct restore_choice *b)
{
    const struct restore_source *saved = find_saved(a);
    int64_t gap_s = llabs(a->moment_ms / 1000 - b->moment_ms / 1000);

    if (is_same(saved->point, find_saved(b)->point))
        return saved->is_at_rest || saved->kind == RESTORE_FROM_EMPTY ||
               gap_s <= RESTORE_POINT_SPREAD_S;
    return gap_s == 0;
}

/* Each part is compared with the newest. Of several, a saved one counts before a replay, so that
 * the archive can join the parts of a stored point. */
static void compare_moments(struct restore_plan *plan)
{
    const struct restore_choice *end = plan->choices + RESTORE_PARTS_MAX, *newest = NULL;

    for (const struct restore_choice *c = plan->choices; c < end; c++) {
        bool is_newer = newest == NULL || c->moment_ms > newest->moment_ms ||
                        (c->moment_ms == newest->moment_ms && c->source.point != NULL);

        if (has_moment(c) && is_newer)
            newest = c;
    }
    if (newest != NULL)
        plan->moment = newest->moment_ms / 1000;
    plan->is_one_moment = true;
    for (const struct restore_choice *c = plan->choices; c < end; c++)
        if (has_moment(c) && !are_one_moment(c, newest))
            plan->is_one_moment = false;
}

static void assert_rules(const struct search *search, const struct restore_choice *choice)
{
    const struct restore_request *request = search->request;
    bool is_asked_for = search->part->id != NULL || request->point != NULL;

    assert(request->time == 0 || choice->moment_ms / 1000 <= request->time);
    assert(!choice->source.is_damaged || (search->part->id != NULL && request->only_reads));
    assert(!choice->source.needs_name || is_asked_for);
    assert(!choice->source.has_failed || is_asked_for || request->accepts_failed ||
           choice->before.kind == RESTORE_FROM_NOTHING);
    (void)request, (void)choice, (void)is_asked_for;
}

enum restore_refusal restore_plan_make(const struct restore_request *request,
                                       struct restore_plan *plan)
{
    assert(request->part_count <= RESTORE_PARTS_MAX);
    assert(request->point == NULL || request->time == 0);
    *plan = (struct restore_plan){.moment = request->time};
    for (size_t i = request->part_count; i-- > 0;) {
        const struct search search = begin_search(request, i);
        struct restore_choice *choice = &plan->choices[i];

        if (search.part->is_unwanted)
            continue;
        *choice = choose(&search);
        if (choice->refusal == RESTORE_ACCEPTED && request->only_if_lost)
            choice->refusal = check_is_lost(&search);
        if (choice->refusal == RESTORE_ACCEPTED) {
            assert_rules(&search, choice);
        } else {
            plan->refusal = choice->refusal;
            plan->refused_part = i;
        }
    }
    compare_moments(plan);
    return plan->refusal;
}

void restore_plan_fall_back(struct restore_plan *plan, size_t part)
{
    struct restore_choice *choice = &plan->choices[part];

    assert(choice->source.kind == RESTORE_FROM_ARCHIVE &&
           choice->other.kind != RESTORE_FROM_NOTHING);
    choice->source = choice->other;
    choice->other = (struct restore_source){0};
    choice->moment_ms = choice->source.time * 1000;
    compare_moments(plan);
}

/* Such a time is that of some backup, because only the archive has the times in between. */
int64_t restore_find_common_moment(const struct restore_request *request, int64_t limit)
{
    struct restore_request trial = *request;
    struct restore_plan plan;
    int64_t found = 0;

    trial.point = NULL;
    for (size_t i = 0; i < trial.part_count; i++)
        trial.parts[i].id = NULL;
    for (size_t i = 0; i < request->sources->count; i++) {
        trial.time = request->sources->items[i].time;
        if (trial.time > found && trial.time <= limit &&
            restore_plan_make(&trial, &plan) == RESTORE_ACCEPTED && plan.is_one_moment &&
            plan.moment == trial.time)
            found = trial.time;
    }
    return found;
}
