#include "agent/data/copy/instant/os_instant.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/data/copy/instant/json_shape.h"
#include "agent/data/copy/instant/os_review.h"
#include "agent/supervisor/process/os_freezer.h"
#include "agent/sys/os_clock.h"
#include "proto/base/backoff.h"

#define RETRY_MS 20 /* between attempts; it doubles, as does the next */
#define RETRY_MAX_MS 1000
#define DELAY_MS                                                                                   \
    100 /* for which a program may wait to save one file, while it finishes another                \
         */
#define DELAY_MAX_MS 3200
#define DOUBTS_MAX 10   /* instants that are passed over for a better one */
#define OVERRUNS_MAX 2  /* pauses that end before all is staged */
#define UNPAUSED_MAX 6  /* attempts without a freezer, before SQLite is asked for snapshots */
#define REFRESHES_MAX 3 /* of one look without a pause */

struct attempt {
    const struct instant_search *search;
    struct look_rule rule;
    struct look *look;
    mono_t deadline;   /* of the search; it is set after the first look, which may take minutes */
    mono_t checked_at; /* when the stage was last compared with the folder */
    unsigned number, doubts, overruns;
    bool must_look_in_pause; /* plain files change too often for a look before and one after it */
    bool has_looked_in_pause;
    enum writers_verdict verdict;
    char cause[128]; /* of a verdict other than good: the beginning of a path, or "" */
};

static void object(struct attempt *a, enum writers_verdict verdict, const struct look_entry *cause)
{
    if (verdict <= a->verdict)
        return;
    a->verdict = verdict;
    if (cause != NULL)
        snprintf(a->cause, sizeof a->cause, "%.60s", cause->path);
}

/* ---- what makes an instant bad ---- */

static void check_writers(struct attempt *a)
{
    const struct look_entry *cause = NULL;
    enum writers_verdict verdict = WRITERS_GOOD;

    if (a->rule.staging == LOOK_STAGES_ALL)
        verdict = os_writers_check(a->search->writers, a->look, &cause);
    object(a, verdict, cause);
}

/* With journal_mode MEMORY or OFF, no file lets SQLite undo half a commit. In exclusive mode its
 * lock never ends, so the lock cannot rule an instant out. */
static void check_commits(struct attempt *a)
{
    const struct look *look = a->look;

    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++) {
        bool has_log = e->logs[0].st_mode != 0 || e->logs[1].st_size > 0;

        if (e->role == LOOK_DATABASE && e->is_recent && !has_log &&
            os_stage_is_in_commit(a->search->source, e))
            object(a, WRITERS_DOUBTFUL, e);
    }
}

static bool is_broken_json(int fd)
{
    struct json_shape shape = {0};
    char chunk[16384];
    ssize_t size;

    while ((size = read(fd, chunk, sizeof chunk)) > 0)
        json_shape_add(&shape, chunk, (size_t)size);
    return json_shape_is_broken(&shape);
}

/* Some libraries keep their JSON file open, and overwrite it from its beginning. */
static void check_documents(struct attempt *a)
{
    const struct look *look = a->look;

    for (const struct look_entry *e = look->entries; e < look->entries + look->count; e++) {
        bool is_open_json = e->is_open && text_ends_with(e->path, ".json");
        int fd = is_open_json ? os_stage_open(a->search->stage, e) : -1;

        if (fd < 0)
            continue;
        if (is_broken_json(fd))
            object(a, WRITERS_BAD, e);
        close(fd);
    }
}

static int check_plain_files(struct attempt *a, struct err *err)
{
    struct look_review review;
    int rc = os_look_review(a->look, a->search->source, &review, err);

    if (rc == ERR_NONE && !review.holds) {
        a->verdict = WRITERS_BAD;
        a->must_look_in_pause = true;
        snprintf(a->cause, sizeof a->cause, "%.60s", review.changed);
    }
    return rc;
}

/* ---- one attempt ---- */

static int refresh(struct attempt *a, mono_t deadline, struct stage_refresh *found, struct err *err)
{
    a->checked_at = os_clock_now();
    return os_stage_refresh(a->search->stage, a->look, a->search->source, deadline, found, err);
}

/* A program may keep a journal of its own, which was in no look. Those of SQLite are known. */
static bool may_lack_journal(const struct attempt *a)
{
    for (size_t i = 0; i < a->look->count; i++)
        if (a->look->entries[i].role == LOOK_STAGED)
            return !os_look_has_same_names(a->look, a->search->source, MONO_ZERO);
    return false;
}

/* If the files are the same before and after a check, they were so at that check. */
static int try_running(struct attempt *a, struct err *err)
{
    struct stage_refresh found;
    int rc = refresh(a, MONO_NEVER, &found, err);
    bool is_outdated = found.was_replaced;

    for (unsigned count = 1; rc == ERR_NONE && !is_outdated && count < REFRESHES_MAX; count++) {
        a->verdict = WRITERS_GOOD;
        check_writers(a);
        check_commits(a);
        if (a->verdict == WRITERS_BAD)
            return ERR_NONE;
        rc = refresh(a, MONO_NEVER, &found, err);
        is_outdated = found.was_replaced;
        if (found.differs == NULL)
            break;
    }
    if (is_outdated || found.differs != NULL || may_lack_journal(a))
        object(a, WRITERS_BAD, found.differs);
    a->must_look_in_pause |= is_outdated;
    return rc;
}

/* A look at many paths does not fit into a pause. If the watcher follows the folder, such a look
 * need not be an instant: a later one takes only what has changed since. */
static bool may_be_outdated(const struct attempt *a)
{
    bool has_few_paths =
        a->search->source->has_scope && scope_count_paths(&a->look->scope) <= LOOK_PAUSE_PATHS_MAX;

    return look_is_followed(a->look) && a->rule.first == NULL && !has_few_paths;
}

static void unstage_gone_files(struct look *look)
{
    for (struct look_entry *e = look->entries; e < look->entries + look->count; e++)
        if (look_is_staged(e) && !S_ISREG(e->stat.st_mode))
            e->role = LOOK_PLAIN;
    look->has_plain_changes = true;
}

/* The pause must not grow with the folder, so it takes another look only if it has to. */
static int stage_frozen(struct attempt *a, mono_t deadline, struct err *err)
{
    const struct look_source *source = a->search->source;
    bool is_outdated = a->must_look_in_pause || !os_look_has_same_names(a->look, source, deadline);
    struct stage_refresh found;
    int rc = ERR_NONE;

    a->look->is_outdated = is_outdated && may_be_outdated(a);
    a->has_looked_in_pause = is_outdated && !a->look->is_outdated;
    if (a->has_looked_in_pause) {
        a->rule.deadline = deadline;
        rc = os_look_take(a->look, source, &a->rule, err);
        a->rule.deadline = MONO_ZERO;
    }
    if (rc == ERR_NONE)
        check_writers(a);
    if (rc != ERR_NONE || a->verdict == WRITERS_BAD)
        return rc;
    rc = refresh(a, deadline, &found, err);
    if (a->look->is_outdated)
        unstage_gone_files(a->look);
    /* Only a process that has started since the copy began is not frozen. */
    if (found.was_written || (found.was_replaced && !a->look->is_outdated))
        object(a, WRITERS_BAD, found.differs);
    check_commits(a);
    return rc;
}

static int try_frozen(struct attempt *a, struct err *err)
{
    struct freezer freezer;
    mono_t deadline;
    int rc;

    /* The watcher must first check each file that the look has opened, and not in the pause. */
    if (may_be_outdated(a) && !os_look_has_same_names(a->look, a->search->source, MONO_ZERO))
        a->must_look_in_pause = true;
    deadline = mono_add(os_clock_now(), a->search->pause_ms);
    a->verdict = WRITERS_GOOD;
    if (os_freezer_freeze(&freezer, a->search->groups, deadline))
        rc = stage_frozen(a, deadline, err);
    else
        rc = err_set(err, ERR_TIMEOUT, "the program is waiting for the disk");
    os_freezer_thaw(&freezer);
    if (rc != ERR_TIMEOUT)
        return rc;
    a->verdict = WRITERS_BAD;
    if (++a->overruns < OVERRUNS_MAX)
        return ERR_NONE;
    return err_wrap(err, "a whole copy needs backup.stop: true, or a pause of more than %d s",
                    (int)(a->search->pause_ms / 1000));
}

static bool can_freeze(const struct instant_search *search)
{
    for (const char *const *group = search->groups; *group != NULL; group++)
        if (os_freezer_exists(*group))
            return true;
    return false;
}

static int try_instant(struct attempt *a, struct err *err)
{
    const struct instant_search *search = a->search;
    int rc;

    a->verdict = WRITERS_GOOD;
    a->has_looked_in_pause = false;
    os_stage_clear(search->stage);
    if (a->number >= UNPAUSED_MAX && !can_freeze(search))
        a->rule.snapshots = search->may_lock ? LOOK_SNAPSHOTS_ALL : LOOK_SNAPSHOTS_WAL;
    rc = os_look_take(a->look, search->source, &a->rule, err);
    if (rc == ERR_NONE)
        rc = try_running(a, err);
    if (mono_is_zero(a->deadline))
        a->deadline = mono_add(os_clock_now(), INSTANT_WAIT_MS);
    if (rc == ERR_NONE && (a->verdict == WRITERS_BAD || a->must_look_in_pause)) {
        os_writers_await(search->writers, a->deadline,
                         backoff_after(DELAY_MS, a->number, DELAY_MAX_MS));
        if (can_freeze(search))
            rc = try_frozen(a, err);
        else if (os_look_has_same_names(a->look, search->source, MONO_ZERO))
            rc = try_running(a, err);
        os_writers_release(search->writers);
    }
    if (rc != ERR_NONE || a->verdict == WRITERS_BAD)
        return rc;
    check_documents(a);
    if (a->rule.first == NULL)
        return ERR_NONE;
    if (!os_look_has_same_checkpoints(a->look, search->source, a->rule.first))
        object(a, WRITERS_BAD, NULL);
    return a->has_looked_in_pause ? ERR_NONE : check_plain_files(a, err);
}

/* ---- the search ---- */

static int await_retry(const struct attempt *a, struct err *err)
{
    struct pollfd connection = {.fd = a->search->connection, .events = POLLRDHUP};

    if (mono_reached(os_clock_now(), a->deadline))
        return err_set(err, ERR_TIMEOUT,
                       "%s was being written at each try for %d s. The last whole copy is kept. "
                       "With backup.stop: true, a backup stops the program first",
                       a->cause[0] != '\0' ? a->cause : "the folder", INSTANT_WAIT_MS / 1000);
    if (poll(&connection, 1, (int)backoff_after(RETRY_MS, a->number, RETRY_MAX_MS)) > 0)
        return err_set(err, ERR_UNREACHABLE, "the connection to the other node was lost");
    return ERR_NONE;
}

static bool is_good_enough(struct attempt *a)
{
    return a->verdict == WRITERS_GOOD ||
           (a->verdict == WRITERS_DOUBTFUL && ++a->doubts > DOUBTS_MAX);
}

int os_instant_find(const struct instant_search *search, struct look_rule rule, struct look *look,
                    struct err *err)
{
    struct attempt a = {.search = search, .rule = rule, .look = look};
    int rc;

    while ((rc = try_instant(&a, err)) == ERR_NONE && !is_good_enough(&a) &&
           (rc = await_retry(&a, err)) == ERR_NONE)
        a.number++;
    if (rc != ERR_NONE)
        return rc;
    look->instant = a.checked_at;
    if (a.has_looked_in_pause)
        os_look_clean_recent(look, search->source);
    return os_stage_build(search->stage, look, search->source,
                          rule.first != NULL || search->source->has_scope, err);
}
