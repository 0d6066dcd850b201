#include "workloads/orders/ledger.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/rfc3339.h"
#include "workloads/lib/clock.h"
#include "workloads/lib/pg/pg.h"
#include "workloads/lib/stop.h"

#define DAYS_DEFAULT 30
#define DAYS_MAX 36500
#define TIMEOUT_MS 10000
#define PAUSE_MS 2000 /* after a statement has failed */
#define NUMBER_TEXT 21

struct ledger {
    struct app *app;
    struct pg *pg;
    int signal_fd; /* the main thread opens the ledger before it waits for a signal itself */
    char days[NUMBER_TEXT];
};

static const struct pg_statement create_table = {
    .index = 0,
    .kind = PG_WRITE,
    .text = "DO $$ BEGIN IF to_regclass('order_ledger') IS NULL THEN"
            " CREATE TABLE order_ledger ("
            "  order_id text PRIMARY KEY CHECK (length(order_id) <= 64),"
            "  position bigint GENERATED ALWAYS AS IDENTITY,"
            "  accepted_at timestamptz NOT NULL DEFAULT now(),"
            "  body text CHECK (body IS NOT NULL OR finished_at IS NOT NULL),"
            "  finished_at timestamptz,"
            "  tracking_number text,"
            "  failure_reason text,"
            "  deliveries integer NOT NULL DEFAULT 0);"
            " CREATE INDEX ON order_ledger (position) WHERE finished_at IS NULL;"
            " CREATE INDEX ON order_ledger (finished_at) WHERE finished_at IS NOT NULL;"
            " END IF; END $$"};

/* A repeat writes the row again, because only a write waits for the standby, which may lack it. */
static const struct pg_statement accept_order = {
    .index = 1,
    .kind = PG_WRITE,
    .text = "INSERT INTO order_ledger AS old (order_id, body) VALUES ($1, $2)"
            " ON CONFLICT (order_id) DO UPDATE SET deliveries = old.deliveries"};

static const struct pg_statement read_unfinished = {
    .index = 2,
    .kind = PG_READ,
    .text = "SELECT position, order_id, body FROM order_ledger"
            " WHERE finished_at IS NULL AND position > $1 ORDER BY position LIMIT $2"};

/* Each outcome removes two that have expired, so the table shrinks without a job of its own. An
 * order's own time decides whether it is too old, so its row must outlast that time too. */
static const struct pg_statement finish_order = {
    .index = 3,
    .kind = PG_WRITE,
    .text = "WITH expired AS (DELETE FROM order_ledger WHERE order_id = ANY (ARRAY("
            "  SELECT order_id FROM order_ledger"
            "  WHERE finished_at < now() - make_interval(days => $5) AND order_id <> $1"
            "  ORDER BY finished_at LIMIT 2 FOR UPDATE SKIP LOCKED)))"
            " INSERT INTO order_ledger AS old"
            "  (order_id, finished_at, tracking_number, failure_reason, deliveries)"
            " SELECT $1, greatest(now(), $2::timestamptz), nullif($3, ''), nullif($4, ''), 1"
            " WHERE $2::timestamptz >= now() - make_interval(days => $5)"
            "  OR EXISTS (SELECT FROM order_ledger WHERE order_id = $1)"
            " ON CONFLICT (order_id) DO UPDATE SET"
            "  body = NULL,"
            "  deliveries = old.deliveries + 1,"
            "  finished_at = coalesce(old.finished_at, excluded.finished_at),"
            "  tracking_number = CASE WHEN old.finished_at IS NULL"
            "   THEN excluded.tracking_number ELSE old.tracking_number END,"
            "  failure_reason = CASE WHEN old.finished_at IS NULL"
            "   THEN excluded.failure_reason ELSE old.failure_reason END"
            " RETURNING deliveries = 1, tracking_number IS NOT NULL"};

int ledger_new(struct app *app, struct ledger **out)
{
    struct env *env = &app->service.env;
    struct pg_config config = {.url = env_string(env, "DATABASE_URL", NULL),
                               .application = app->service.name,
                               .readers = 1,
                               .writers = 1,
                               .timeout_ms = TIMEOUT_MS};
    int64_t days = env_int(env, "LEDGER_DAYS", DAYS_DEFAULT, 1, DAYS_MAX);
    struct ledger *ledger;
    struct err err;

    *out = NULL;
    if (config.url == NULL)
        return 0;
    if (service_open_log(&app->service, &err) != ERR_NONE)
        return service_fail(&app->service, &err);
    config.log = app->service.log;
    *out = ledger = calloc(1, sizeof *ledger);
    if (ledger == NULL) {
        err_set(&err, ERR_NOMEM, "open the ledger");
        return service_fail(&app->service, &err);
    }
    ledger->app = app;
    ledger->signal_fd = stop_fd();
    snprintf(ledger->days, sizeof ledger->days, "%" PRId64, days);
    atomic_store(&app->obstacle, "the ledger is not open yet");
    if (ledger->signal_fd < 0)
        err_errno(&err, ERR_IO, errno, "open the ledger");
    else if (pg_new(&config, &ledger->pg, &err) == ERR_NONE)
        return 0;
    return service_fail(&app->service, &err);
}

void ledger_free(struct ledger *ledger)
{
    if (ledger == NULL)
        return;
    pg_free(ledger->pg);
    if (ledger->signal_fd >= 0)
        close(ledger->signal_fd);
    free(ledger);
}

/* ---- one statement, until it succeeds ---- */

struct call {
    const struct pg_statement *statement;
    const char *params[PG_PARAMS_MAX];
    size_t count;
    void (*read_rows)(void *context, const PGresult *rows); /* may be NULL */
    void *context;
    bool is_answered;
    struct pg_answer answer; /* without its rows */
};

static void on_answer(void *context, const struct pg_answer *answer)
{
    struct call *call = context;

    call->is_answered = true;
    call->answer = *answer;
    call->answer.result = NULL;
    if (answer->code == ERR_NONE && call->read_rows != NULL)
        call->read_rows(call->context, answer->result);
}

/* Lets the connections work once. False: the program was asked to stop. */
static bool take_turn(struct ledger *ledger)
{
    struct pollfd fds[] = {{.fd = pg_fd(ledger->pg), .events = POLLIN},
                           {.fd = ledger->app->stop_fd, .events = POLLIN},
                           {.fd = ledger->signal_fd, .events = POLLIN}};
    int wait_ms;

    pg_send(ledger->pg);
    wait_ms = pg_wait_ms(ledger->pg);
    (void)poll(fds, sizeof fds / sizeof fds[0],
               wait_ms < 0 || wait_ms > PAUSE_MS ? PAUSE_MS : wait_ms);
    pg_run(ledger->pg);
    return fds[1].revents == 0 && fds[2].revents == 0;
}

static bool await_connections(struct ledger *ledger)
{
    pg_run(ledger->pg); /* the server may have closed them since the last call */
    while (!pg_is_up(ledger->pg)) {
        atomic_store(&ledger->app->obstacle, "there is no connection to the ledger's database");
        if (!take_turn(ledger))
            return false;
    }
    return true;
}

static bool ask_once(struct ledger *ledger, struct call *call)
{
    call->is_answered = false;
    pg_query(ledger->pg, call->statement, call->params, call->count, on_answer, call);
    while (!call->is_answered)
        if (!take_turn(ledger)) {
            pg_cancel(ledger->pg);
            return false;
        }
    return true;
}

static bool pause_after_failure(struct ledger *ledger, const struct pg_answer *answer)
{
    bool is_refused = answer->code == ERR_INVALID;
    int64_t end_us = now_us() + (int64_t)PAUSE_MS * 1000;

    log_text(ledger->app->service.log, LEVEL_ERROR, "a statement on the ledger has failed",
             is_refused ? "sqlstate" : "error",
             is_refused ? answer->sqlstate : err_text(answer->code));
    atomic_store(&ledger->app->obstacle, "the ledger cannot be written. See the database's log");
    while (now_us() < end_us)
        if (!take_turn(ledger))
            return false;
    return true;
}

static bool ask(struct ledger *ledger, struct call *call)
{
    while (await_connections(ledger) && ask_once(ledger, call)) {
        if (call->answer.code == ERR_NONE) {
            atomic_store(&ledger->app->obstacle, NULL);
            return true;
        }
        if (!pause_after_failure(ledger, &call->answer))
            break;
    }
    return false;
}

/* ---- the statements ---- */

bool ledger_open(struct ledger *ledger)
{
    pg_connect(ledger->pg, false);
    return ask(ledger, &(struct call){.statement = &create_table});
}

bool ledger_accept(struct ledger *ledger, const char *order_id, const char *body)
{
    return ask(ledger,
               &(struct call){.statement = &accept_order, .params = {order_id, body}, .count = 2});
}

struct reader {
    int64_t position;
    void (*take)(void *context, const char *order_id, struct span body);
    void *context;
};

static void read_orders(void *context, const PGresult *rows)
{
    struct reader *reader = context;

    for (int i = 0; i < PQntuples(rows); i++) {
        reader->position = strtoll(PQgetvalue(rows, i, 0), NULL, 10);
        reader->take(reader->context, PQgetvalue(rows, i, 1),
                     (struct span){PQgetvalue(rows, i, 2), (size_t)PQgetlength(rows, i, 2)});
    }
}

bool ledger_read_unfinished(struct ledger *ledger, int64_t *position,
                            void (*take)(void *context, const char *order_id, struct span body),
                            void *context)
{
    char after[NUMBER_TEXT], limit[NUMBER_TEXT];
    struct reader reader = {*position, take, context};
    struct call call = {.statement = &read_unfinished,
                        .params = {after, limit},
                        .count = 2,
                        .read_rows = read_orders,
                        .context = &reader};

    snprintf(after, sizeof after, "%" PRId64, *position);
    snprintf(limit, sizeof limit, "%d", LEDGER_PAGE);
    if (!ask(ledger, &call))
        return false;
    *position = reader.position;
    return true;
}

static void read_answer(void *context, const PGresult *rows)
{
    enum ledger_answer *answer = context;

    if (PQntuples(rows) == 0)
        *answer = LEDGER_TOO_OLD;
    else if (PQgetvalue(rows, 0, 0)[0] == 't')
        *answer = LEDGER_RECORDED;
    else
        *answer = PQgetvalue(rows, 0, 1)[0] == 't' ? LEDGER_SHIPPED_BEFORE : LEDGER_FAILED_BEFORE;
}

bool ledger_finish(struct ledger *ledger, const struct ledger_outcome *outcome,
                   enum ledger_answer *answer)
{
    char ordered[RFC3339_TEXT];
    struct call call = {.statement = &finish_order,
                        .params = {outcome->order_id, ordered, outcome->tracking_number,
                                   outcome->failure_reason, ledger->days},
                        .count = 5,
                        .read_rows = read_answer,
                        .context = answer};

    rfc3339_format(outcome->ordered_us, 6, ordered);
    return ask(ledger, &call);
}
