/* One connection of the pool: connecting, sending, taking answers. */
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>

#include "proto/base/backoff.h"
#include "workloads/lib/emit.h"
#include "workloads/lib/pg/pg_internal.h"

#define CONNECT_US 5000000
#define PAUSE_FIRST_US 50000
#define PAUSE_MAX_US 1000000
#define SEARCH_US 10000000 /* after a connection broke; longer than a failover */
#define SEARCH_PAUSE_US 50000
#define ATTEMPTS_MAX 2 /* of a read */

/* --- connecting --------------------------------------------------------------------------- */

/* libpq may change its socket while it connects. */
static void watch(struct link *link, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = link};
    int fd = PQsocket(link->db);

    if (fd == link->fd && events == link->events && link->state == LINK_READY)
        return;
    if (link->fd >= 0)
        epoll_ctl(link->pg->epoll_fd, EPOLL_CTL_DEL, link->fd, NULL);
    link->fd = fd;
    link->events = events;
    if (fd >= 0 && epoll_ctl(link->pg->epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
        link->fd = -1;
}

static void tell(struct pg *pg, enum log_level level, const char *message, const char *detail)
{
    struct out *o = log_begin(pg->config.log, level, message);

    if (o == NULL)
        return;
    if (detail != NULL)
        emit_string_n((emit_key(o, "detail"), o), detail, strcspn(detail, "\n"));
    log_end(pg->config.log);
}

static bool is_any_ready(const struct pg *pg)
{
    for (unsigned i = 0; i < pg->link_count; i++)
        if (pg->links[i].state == LINK_READY)
            return true;
    return false;
}

/* The server gives up a little before the query's own time is over. */
static unsigned server_timeout_ms(const struct pg *pg, bool slow)
{
    return pg->config.timeout_ms * 4 / 5 * (slow ? PG_SLOW : 1);
}

void pg_link_open(struct link *link)
{
    link->state = LINK_CONNECTING;
    link->opened_at = now_us();
    link->retry_at = link->opened_at + CONNECT_US;
    link->db = pg_connect_start(&link->pg->config, server_timeout_ms(link->pg, false),
                                link->kind == PG_WRITE);
    if (link->db == NULL || PQstatus(link->db) == CONNECTION_BAD) {
        pg_link_close(link, ERR_UNREACHABLE);
        return;
    }
    watch(link, EPOLLOUT);
}

bool pg_is_searching(const struct pg *pg, int64_t now)
{
    return now < pg->search_until && !is_any_ready(pg);
}

/* When a commit's wait for the synchronous standby is cancelled, as by a statement timeout at the
 * last moment, the server reports success with only a warning. The standby may lack that commit, so
 * its outcome is unknown. The function's name does not depend on the server's language. */
static void on_notice(void *context, const PGresult *notice)
{
    struct link *link = context;
    const char *source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);

    tell(link->pg, LEVEL_WARNING, "database notice",
         PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY));
    if (source != NULL && strcmp(source, "SyncRepWaitForLSN") == 0)
        link->lost = true;
}

/* The server is back. The other connections need not finish their pauses, and attempts that are
 * older than the one of @found may lead to a former server. */
static void retry_others(struct pg *pg, const struct link *found)
{
    for (unsigned i = 0; i < pg->link_count; i++) {
        struct link *link = &pg->links[i];
        if (link->state == LINK_CONNECTING && link->opened_at < found->opened_at)
            pg_link_close(link, ERR_TIMEOUT);
        if (link->state == LINK_DOWN)
            link->retry_at = 0;
    }
    pg->look_at = 0;
}

static void connected(struct link *link)
{
    struct pg *pg = link->pg;

    if (PQsetnonblocking(link->db, 1) != 0 || PQenterPipelineMode(link->db) != 1) {
        pg_link_close(link, ERR_UNREACHABLE);
        return;
    }
    PQsetNoticeReceiver(link->db, on_notice, link);
    link->state = LINK_READY;
    if (pg->failed) {
        tell(pg, LEVEL_INFO, "database reachable again", NULL);
        retry_others(pg, link);
    }
    pg->failed = false;
    link->probing = false;
    link->pause_us = 0;
    link->lost = false;
    memset(link->prepared, 0, sizeof link->prepared);
    link->events = 0;
    watch(link, EPOLLIN);
}

static void go_on_connecting(struct link *link)
{
    switch (PQconnectPoll(link->db)) {
    case PGRES_POLLING_READING:
        watch(link, EPOLLIN);
        break;
    case PGRES_POLLING_WRITING:
        watch(link, EPOLLOUT);
        break;
    case PGRES_POLLING_OK:
        connected(link);
        break;
    default:
        pg_link_close(link, ERR_UNREACHABLE);
    }
}

static struct entry *head(struct link *link)
{
    return &link->entries[link->head];
}

static void pop(struct link *link)
{
    if (head(link)->kind == ENTRY_QUERY)
        link->queries--;
    link->head = (link->head + 1) % ENTRIES_MAX;
    link->count--;
}

static void push(struct link *link, enum entry_kind kind, struct query *query, unsigned statement)
{
    struct entry *entry = &link->entries[(link->head + link->count) % ENTRIES_MAX];

    assert(link->count < ENTRIES_MAX);
    if (link->count == 0)
        link->busy_since = now_us();
    *entry = (struct entry){.kind = kind, .statement = statement, .query = query};
    link->count++;
    if (kind == ENTRY_QUERY)
        link->queries++;
}

/* A query whose connection or batch broke before it was answered. */
static void interrupted(struct pg *pg, struct query *query, int code)
{
    if (query->statement.kind == PG_WRITE) {
        query_fail(pg, query, code, true);
    } else if (code == ERR_TIMEOUT || query->attempts >= ATTEMPTS_MAX || !pg->connecting) {
        query_fail(pg, query, code, false);
    } else {
        queue_put_first(&pg->waiting[PG_READ], query);
    }
}

void pg_link_close(struct link *link, int code)
{
    struct pg *pg = link->pg;
    bool was_ready = link->state == LINK_READY;
    char detail[256];

    snprintf(detail, sizeof detail, "%s",
             link->db != NULL ? PQerrorMessage(link->db) : "no memory");
    link->state = LINK_DOWN;
    if (link->fd >= 0)
        epoll_ctl(pg->epoll_fd, EPOLL_CTL_DEL, link->fd, NULL);
    link->fd = -1;
    PQfinish(link->db);
    link->db = NULL;
    link->pause_us = backoff_next(was_ready ? 0 : link->pause_us, PAUSE_FIRST_US, PAUSE_MAX_US);
    if (was_ready)
        pg->search_until = now_us() + SEARCH_US;
    if (link == pg->links && pg_is_searching(pg, now_us()))
        link->pause_us = SEARCH_PAUSE_US;
    /* Spread, so that a server that starts is not asked by all at once. */
    pg->jitter = pg->jitter * UINT64_C(6364136223846793005) + 1442695040888963407;
    link->retry_at =
        now_us() + link->pause_us / 2 + (int64_t)((pg->jitter >> 33) % (uint64_t)link->pause_us);
    if (!was_ready && !pg->failed && !is_any_ready(pg)) {
        pg->failed = true;
        if (pg->connecting)
            tell(pg, LEVEL_ERROR, "database not reachable", detail);
    }
    if (link->committing != NULL)
        interrupted(pg, link->committing, code);
    link->committing = NULL;
    while (link->count > 0) {
        struct entry entry = *head(link);
        pop(link);
        if (entry.query != NULL)
            interrupted(pg, entry.query, code);
    }
}

/* --- sending ------------------------------------------------------------------------------ */

static bool is_prepared(const struct link *link, unsigned statement)
{
    return (link->prepared[statement / 64] >> (statement % 64) & 1) != 0;
}

static void set_prepared(struct link *link, unsigned statement, bool prepared)
{
    uint64_t bit = UINT64_C(1) << (statement % 64);

    if (prepared)
        link->prepared[statement / 64] |= bit;
    else
        link->prepared[statement / 64] &= ~bit;
}

/* Gives a slow query its time, and a plan that reads each table a few times only. If the statistics
 * say that a table is empty, a nested loop would read all of it for each row. JIT compilation costs
 * more than it saves. */
static bool send_patience(struct link *link)
{
    char ms[16];
    const char *const params[] = {ms};

    snprintf(ms, sizeof ms, "%u", server_timeout_ms(link->pg, true));
    if (PQsendQueryParams(link->db,
                          "SELECT set_config('statement_timeout', $1, true), "
                          "set_config('plan_cache_mode', 'force_custom_plan', true), "
                          "set_config('enable_nestloop', 'off', true), "
                          "set_config('jit', 'off', true)",
                          1, NULL, params, NULL, NULL, 0) != 1)
        return false;
    push(link, ENTRY_SETTING, NULL, 0);
    return true;
}

static bool send_query(struct link *link, struct query *query)
{
    unsigned index = query->statement.index;
    char name[16];

    snprintf(name, sizeof name, "s%u", index);
    if (query->statement.slow && !send_patience(link))
        return false;
    if (!is_prepared(link, index)) {
        if (PQsendPrepare(link->db, name, query->statement.text, (int)query->count, NULL) != 1)
            return false;
        push(link, ENTRY_PREPARE, NULL, index);
        set_prepared(link, index, true);
    }
    if (PQsendQueryPrepared(link->db, name, (int)query->count, query->params, NULL, NULL,
                            query->statement.binary) != 1)
        return false;
    query->attempts++;
    push(link, ENTRY_QUERY, query, index);
    return true;
}

static void flush(struct link *link)
{
    int rc = PQflush(link->db);

    if (rc < 0)
        pg_link_close(link, ERR_UNREACHABLE);
    else
        watch(link, rc > 0 ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

void link_send(struct link *link)
{
    struct pg *pg = link->pg;
    struct queue *queue = &pg->waiting[link->kind];
    /* Readers share what waits; a batch is not larger than each one's part. */
    unsigned readers = pg->config.readers;
    unsigned batch = link->kind == PG_WRITE ? 1 : (queue->count + readers - 1) / readers;
    bool ok = true;

    while (ok && batch-- > 0 && queue->count > 0 && link->queries < PG_PIPELINE_MAX &&
           link->count + 4 <= ENTRIES_MAX) {
        struct query *query = queue_take(queue);
        ok = send_query(link, query);
        if (!ok)
            queue_put_first(queue, query);
    }
    if (ok)
        ok = PQpipelineSync(link->db) == 1;
    if (!ok) {
        pg_link_close(link, ERR_UNREACHABLE);
        return;
    }
    push(link, ENTRY_SYNC, NULL, 0);
    flush(link);
}

/* --- answers ------------------------------------------------------------------------------ */

static void answer_error(struct pg *pg, struct query *query, const PGresult *result)
{
    struct pg_answer answer = {.code = ERR_INVALID};
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    const char *constraint = PQresultErrorField(result, PG_DIAG_CONSTRAINT_NAME);
    struct out *o;

    snprintf(answer.sqlstate, sizeof answer.sqlstate, "%s", state != NULL ? state : "");
    snprintf(answer.constraint, sizeof answer.constraint, "%s",
             constraint != NULL ? constraint : "");
    /* 57014 query_canceled (the server's own time-out), 55P03 lock_not_available. */
    if (strcmp(answer.sqlstate, "57014") == 0 || strcmp(answer.sqlstate, "55P03") == 0)
        answer.code = ERR_TIMEOUT;
    if (answer.code == ERR_TIMEOUT || constraint == NULL) {
        o = log_begin(pg->config.log, LEVEL_WARNING, "query failed");
        if (o != NULL) {
            const char *text = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
            emit_key_string(o, "sqlstate", answer.sqlstate);
            emit_key_string(o, "detail", text != NULL ? text : "");
            log_end(pg->config.log);
        }
    }
    query_end(pg, query, &answer);
}

/* True for an error that is the connection's end: none of the server's, or class 57P (shutdown). */
static bool ends_connection(const PGresult *result)
{
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);

    return state == NULL || strncmp(state, "57P", 3) == 0;
}

static void take_query(struct link *link, struct entry *entry, PGresult *result)
{
    struct pg *pg = link->pg;
    struct query *query = entry->query;

    switch (PQresultStatus(result)) {
    case PGRES_COMMAND_OK:
    case PGRES_TUPLES_OK:
        if (query->statement.kind == PG_WRITE) {
            query->result = result; /* committed when the sync is answered */
            entry->query = NULL;
            link->committing = query;
            return;
        } else {
            const struct pg_answer answer = {.code = ERR_NONE, .result = result};
            entry->query = NULL;
            query_end(pg, query, &answer);
        }
        break;
    case PGRES_PIPELINE_ABORTED:
        if (query == NULL) /* see fail_unprepared */
            break;
        entry->query = NULL;
        if (query->statement.kind == PG_WRITE) /* its setting failed: nothing was done */
            query_fail(pg, query, ERR_INVALID, false);
        else
            interrupted(pg, query, ERR_INVALID);
        break;
    default:
        if (ends_connection(result)) {
            link->lost = true;
        } else {
            entry->query = NULL;
            answer_error(pg, query, result);
        }
    }
    PQclear(result);
}

static void take_setting(struct link *link, PGresult *result)
{
    if (PQresultStatus(result) != PGRES_TUPLES_OK && ends_connection(result))
        link->lost = true;
    PQclear(result);
}

/* The statement's query is the next entry. Its own result only says "aborted", so it gets the
 * reason here. */
static void fail_unprepared(struct link *link, const PGresult *result)
{
    struct entry *next = &link->entries[(link->head + 1) % ENTRIES_MAX];
    struct query *query = next->query;

    assert(link->count > 1 && next->kind == ENTRY_QUERY && query != NULL);
    tell(link->pg, LEVEL_ERROR, "statement not accepted", PQresultErrorMessage(result));
    next->query = NULL;
    answer_error(link->pg, query, result);
}

static void take_prepare(struct link *link, const struct entry *entry, PGresult *result)
{
    if (PQresultStatus(result) != PGRES_COMMAND_OK) {
        set_prepared(link, entry->statement, false);
        if (PQresultStatus(result) != PGRES_PIPELINE_ABORTED && ends_connection(result))
            link->lost = true;
        else if (PQresultStatus(result) != PGRES_PIPELINE_ABORTED)
            fail_unprepared(link, result);
    }
    PQclear(result);
}

/* The transaction of the batch has ended: a write behind it was kept until now. */
static void take_sync(struct link *link, PGresult *result)
{
    struct query *query = link->committing;

    if (PQresultStatus(result) == PGRES_PIPELINE_SYNC) {
        const struct pg_answer answer = {.code = ERR_NONE,
                                         .result = query != NULL ? query->result : NULL};
        link->committing = NULL;
        pop(link);
        if (query != NULL)
            query_end(link->pg, query, &answer);
    } else if (ends_connection(result)) {
        link->lost = true;
    } else if (query != NULL) { /* the commit itself failed */
        link->committing = NULL;
        answer_error(link->pg, query, result);
    }
    PQclear(result);
}

static void take(struct link *link, PGresult *result)
{
    struct entry *entry = head(link);

    entry->answered = true;
    if (entry->kind == ENTRY_SYNC)
        take_sync(link, result);
    else if (entry->kind == ENTRY_SETTING)
        take_setting(link, result);
    else if (entry->kind == ENTRY_PREPARE)
        take_prepare(link, entry, result);
    else
        take_query(link, entry, result);
}

static void receive(struct link *link)
{
    bool open = PQconsumeInput(link->db) == 1;

    while (link->count > 0 && !link->lost && !PQisBusy(link->db)) {
        PGresult *result = PQgetResult(link->db);
        if (link->lost) /* see on_notice */
            PQclear(result);
        else if (result != NULL)
            take(link, result);
        else if (head(link)->answered) /* the end of one command's results */
            pop(link);
        else
            break;
    }
    if (!open)
        link->pg->suspect = true;
    if (link->lost || !open || PQstatus(link->db) != CONNECTION_OK)
        pg_link_close(link, ERR_UNREACHABLE);
}

void link_ready(struct link *link, uint32_t events)
{
    if (link->state == LINK_CONNECTING) {
        go_on_connecting(link);
        return;
    }
    if (link->state != LINK_READY)
        return;
    if (events & (EPOLLIN | EPOLLHUP | EPOLLERR))
        receive(link);
    if (link->state == LINK_READY && (events & EPOLLOUT))
        flush(link);
}
