/* The applied commit, its inventory, and the history of commits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/earlier.h"
#include "proto/base/unicode.h"
#include "store/db.h"

#define COMMIT_COLUMNS "number, id, parent, subject, time, state, reason"

static int check_commit(const struct store_commit *commit, struct err *err)
{
    int rc = db_check_text(commit->commit, sizeof commit->commit, "a commit id", err);

    if (rc == ERR_NONE)
        rc = db_check_text(commit->parent, sizeof commit->parent, "a commit's parent", err);
    if (rc == ERR_NONE)
        rc = db_check_text(commit->subject, sizeof commit->subject, "a commit's subject", err);
    return rc;
}

static int check_objects(const struct store_object *objects, size_t count, struct err *err)
{
    int rc = ERR_NONE;

    if (count > STORE_OBJECTS_MAX)
        return err_set(err, ERR_LIMIT, "the commit has %zu objects, more than %d", count,
                       STORE_OBJECTS_MAX);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        const struct store_object *o = &objects[i];

        rc = db_check_text(o->kind, STORE_OBJECT_TEXT_MAX, "an object's kind", err);
        if (rc == ERR_NONE)
            rc = db_check_text(o->app, STORE_OBJECT_TEXT_MAX, "an object's app", err);
        if (rc == ERR_NONE)
            rc = db_check_text(o->name, STORE_OBJECT_TEXT_MAX, "an object's name", err);
        if (rc == ERR_NONE)
            rc = db_check_text(o->file, STORE_OBJECT_TEXT_MAX, "an object's file", err);
    }
    return rc;
}

static void read_history(struct query *q, void *element)
{
    struct store_history *entry = element;

    entry->number = query_get_int(q, 0, 1, INT64_MAX);
    query_get_text(q, 1, entry->commit.commit, sizeof entry->commit.commit);
    query_get_text(q, 2, entry->commit.parent, sizeof entry->commit.parent);
    query_get_text(q, 3, entry->commit.subject, sizeof entry->commit.subject);
    entry->commit.applied_at = query_get_int(q, 4, INT64_MIN, INT64_MAX);
    entry->state = query_get_int(q, 5, STORE_APPLIED, STORE_FAILED) == STORE_APPLIED ? STORE_APPLIED
                                                                                     : STORE_FAILED;
    query_get_text(q, 6, entry->reason, sizeof entry->reason);
    utf8_repair(entry->reason); /* it may have been cut within a character, and goes into JSON */
    entry->ready_at = entry->state == STORE_APPLIED ? earlier_read_ready_time(entry->reason) : 0;
    if (entry->ready_at != 0)
        entry->reason[0] = '\0';
}

/* The newest entry of @commit; for NULL, the newest applied one. Its number is 0 if there is none.
 */
static int newest(struct store *store, const char *commit, struct store_history *entry,
                  struct err *err)
{
    struct query q;

    *entry = (struct store_history){0};
    query_start(&q, store,
                commit != NULL ? "SELECT " COMMIT_COLUMNS " FROM commits WHERE id = ?"
                                 " ORDER BY number DESC LIMIT 1"
                               : "SELECT " COMMIT_COLUMNS " FROM commits WHERE state = 1"
                                 " ORDER BY number DESC LIMIT 1");
    if (commit != NULL)
        query_text(&q, commit);
    if (query_row(&q))
        read_history(&q, entry);
    return query_end(&q, err, "read the history of commits");
}

/* Adds an entry and drops the oldest, never the applied one. */
static int add_history(struct store *store, const struct store_commit *commit,
                       enum store_commit_state state, const char *reason, struct err *err)
{
    static const char what[] = "add to the history of commits";
    struct query q;
    int rc;

    query_start(&q, store,
                "INSERT INTO commits (id, parent, subject, time, state, reason)"
                " VALUES (?, ?, ?, ?, ?, ?)");
    query_text(&q, commit->commit);
    query_text(&q, commit->parent);
    query_text(&q, commit->subject);
    query_int(&q, commit->applied_at);
    query_int(&q, state);
    query_text(&q, reason);
    rc = query_finish(&q, err, what);
    if (rc != ERR_NONE)
        return rc;
    query_start(&q, store,
                "DELETE FROM commits WHERE number <= (SELECT max(number) FROM commits) - ?"
                " AND number <> (SELECT max(number) FROM commits WHERE state = 1)");
    query_int(&q, STORE_HISTORY_MAX);
    return query_finish(&q, err, what);
}

static int fill_incoming(struct store *store, const struct store_object *objects, size_t count,
                         struct err *err)
{
    struct query q;

    query_start(&q, store,
                "INSERT OR IGNORE INTO incoming (file, line, kind, app, name, generation, digest)"
                " VALUES (?, ?, ?, ?, ?, ?, ?)");
    for (size_t i = 0; i < count; i++) {
        const struct store_object *o = &objects[i];

        query_text(&q, o->file);
        query_int(&q, o->line);
        query_text(&q, o->kind);
        query_text(&q, o->app);
        query_text(&q, o->name);
        query_int(&q, (int64_t)o->generation);
        query_int(&q, (int64_t)o->digest);
        (void)query_row(&q);
        if (q.rc == SQLITE_OK && db_changes(store) != 1) {
            (void)query_end(&q, NULL, NULL);
            return err_set(err, ERR_INVALID, "%s:%d: two objects begin here", o->file, o->line);
        }
        query_again(&q);
    }
    return query_end(&q, err, "compare the inventory");
}

/* Rows that stay as they are are not written. */
static int replace_objects(struct store *store, const struct store_object *objects, size_t count,
                           struct err *err)
{
    static const char what[] = "write the inventory";
    int rc = db_run(store, "DELETE FROM incoming", err, what);

    if (rc == ERR_NONE)
        rc = fill_incoming(store, objects, count, err);
    if (rc == ERR_NONE)
        rc = db_run(store,
                    "DELETE FROM objects WHERE NOT EXISTS (SELECT 1 FROM incoming AS i"
                    " WHERE i.file = objects.file AND i.line = objects.line)",
                    err, what);
    if (rc == ERR_NONE)
        rc = db_run(store,
                    "INSERT INTO objects (file, line, kind, app, name, generation, digest)"
                    " SELECT file, line, kind, app, name, generation, digest FROM incoming"
                    " WHERE true ON CONFLICT (file, line) DO UPDATE SET kind = excluded.kind,"
                    " app = excluded.app, name = excluded.name, generation = excluded.generation,"
                    " digest = excluded.digest"
                    " WHERE kind <> excluded.kind OR app <> excluded.app OR name <> excluded.name"
                    " OR generation <> excluded.generation OR digest <> excluded.digest",
                    err, what);
    if (rc == ERR_NONE)
        rc = db_run(store, "DELETE FROM incoming", err, what);
    return rc;
}

int store_apply_commit(struct store *store, const struct store_commit *commit,
                       const struct store_object *objects, size_t count, struct err *err)
{
    struct store_history applied, last;
    int rc = check_commit(commit, err);

    if (rc == ERR_NONE)
        rc = check_objects(objects, count, err);
    if (rc == ERR_NONE)
        rc = db_begin(store, err);
    if (rc != ERR_NONE)
        return rc;
    rc = newest(store, NULL, &applied, err);
    if (rc == ERR_NONE)
        rc = newest(store, commit->commit, &last, err);
    /* Known as applied, and no failure of it since. */
    if (rc == ERR_NONE && (applied.number == 0 || applied.number != last.number))
        rc = add_history(store, commit, STORE_APPLIED, "", err);
    if (rc == ERR_NONE)
        rc = replace_objects(store, objects, count, err);
    return db_end(store, rc, err, "record the applied commit");
}

static int set_reason(struct store *store, int64_t number, const char *reason, struct err *err)
{
    struct query q;

    query_start(&q, store, "UPDATE commits SET reason = ? WHERE number = ?");
    query_text(&q, reason);
    query_int(&q, number);
    return query_finish(&q, err, "record why the commit failed");
}

static int record_failure(struct store *store, const struct store_commit *commit,
                          const char *reason, bool replace, struct err *err)
{
    struct store_history last;
    bool has_last;
    int rc = check_commit(commit, err);

    if (rc == ERR_NONE)
        rc = db_check_text(reason, sizeof last.reason, "the reason", err);
    if (rc == ERR_NONE)
        rc = db_begin(store, err);
    if (rc != ERR_NONE)
        return rc;
    rc = newest(store, commit->commit, &last, err);
    has_last = rc == ERR_NONE && last.state == STORE_FAILED;
    if (rc == ERR_NONE && !(has_last && strcmp(last.reason, reason) == 0))
        rc = has_last && replace ? set_reason(store, (int64_t)last.number, reason, err)
                                 : add_history(store, commit, STORE_FAILED, reason, err);
    return db_end(store, rc, err, "record the failed commit");
}

int store_fail_commit(struct store *store, const struct store_commit *commit, const char *reason,
                      struct err *err)
{
    return record_failure(store, commit, reason, false, err);
}

int store_roll_back_commit(struct store *store, const struct store_commit *commit,
                           const char *reason, struct err *err)
{
    return record_failure(store, commit, reason, true, err);
}

static int mark_applied(struct store *store, const char *commit, const char *reason,
                        struct err *err)
{
    static const char what[] = "record the result of a commit";
    struct query q;
    int rc = db_begin(store, err);

    if (rc != ERR_NONE)
        return rc;
    query_start(&q, store,
                "UPDATE commits SET reason = ? WHERE number ="
                " (SELECT max(number) FROM commits WHERE id = ? AND state = 1)");
    query_text(&q, reason);
    query_text(&q, commit);
    return db_end(store, query_finish(&q, err, what), err, what);
}

int store_mark_unready(struct store *store, const char *commit, struct err *err)
{
    return mark_applied(store, commit, "replaced before it became ready", err);
}

int store_mark_ready(struct store *store, const char *commit, int64_t time, struct err *err)
{
    char reason[sizeof EARLIER_READY_AT + 20];

    snprintf(reason, sizeof reason, EARLIER_READY_AT "%lld", (long long)time);
    return mark_applied(store, commit, reason, err);
}

int store_applied(struct store *store, struct store_commit *commit, struct err *err)
{
    struct store_history entry;
    int rc = newest(store, NULL, &entry, err);

    if (rc != ERR_NONE)
        return rc;
    if (entry.number == 0)
        return err_set(err, ERR_NOTFOUND, "no commit has been applied yet");
    *commit = entry.commit;
    return ERR_NONE;
}

int store_history(struct store *store, size_t max, struct store_history **list, size_t *count,
                  struct err *err)
{
    struct query q;

    query_start(&q, store, "SELECT " COMMIT_COLUMNS " FROM commits ORDER BY number DESC LIMIT ?");
    query_int(&q, max < STORE_HISTORY_MAX ? (int64_t)max : STORE_HISTORY_MAX);
    return query_list(&q, sizeof **list, read_history, list, count, err,
                      "read the history of commits");
}
