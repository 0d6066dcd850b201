/* POST /articles/import and /customers/import. A dry run and the import are the same statement, and
 * have the same reply. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "workloads/lib/emit.h"
#include "workloads/smartbiz-api/call.h"
#include "workloads/smartbiz-api/sheets/import_rows.h"

#define SAMPLE_ROWS 5

/* The columns of sql/import_articles.sql and sql/import_customers.sql. */
enum {
    AT_LINE,
    AT_ACTION,
    AT_FIELD,
    AT_DETAIL,
    AT_READ_STOCK,
    AT_OLDER,
    AT_SAMPLE,
};

struct import_call {
    struct import_rows rows;
    enum decimal_mark mark;
    bool dry_run;
    bool skip_bad;
    bool set_stock;
    bool stock_said; /* whether, by the person */
    bool take_older;
    int created;
    int updated;
    int unchanged;
    int stock_kept; /* rows whose article keeps another stock than the file has */
    int older;
};

static void free_rows(struct call *call)
{
    struct import_call *import = call->state;

    import_free(&import->rows);
    malloc_trim(0); /* a large file leaves many MiB behind */
}

/* --- the reply ---------------------------------------------------------------------------- */

static int by_line(const void *a, const void *b)
{
    const struct import_error *one = a;
    const struct import_error *other = b;

    return one->line < other->line ? -1 : one->line > other->line;
}

static void emit_errors(struct out *o, struct import_rows *rows)
{
    size_t told = rows->error_count < IMPORT_ERRORS_MAX ? rows->error_count : IMPORT_ERRORS_MAX;

    qsort(rows->errors, told, sizeof rows->errors[0], by_line);
    emit_key(o, "errors");
    emit_array(o);
    for (size_t i = 0; i < told; i++) {
        emit_object(o);
        emit_key_int(o, "line", (int64_t)rows->errors[i].line);
        if (rows->errors[i].field[0] != '\0')
            emit_key_string(o, "field", rows->errors[i].field);
        emit_key_string(o, "detail", rows->errors[i].detail);
        emit_object_end(o);
    }
    emit_array_end(o);
    emit_key_int(o, "error_count", (int64_t)rows->error_count);
}

/* What the file was taken for, so that a person can see whether that is right. */
static void emit_file(struct out *o, const struct import_rows *rows)
{
    static const char *const marks[] = {"unknown", "point", "comma"};
    const char separator[] = {rows->separator, '\0'};

    emit_key(o, "file");
    emit_object(o);
    emit_key_string(o, "encoding", rows->encoding != NULL ? rows->encoding : "unknown");
    emit_key_string(o, "separator", separator);
    emit_key_int(o, "names_line", (int64_t)rows->head_line);
    emit_key_string(o, "decimal", marks[rows->mark]);
    emit_key_bool(o, "asks_decimal", rows->asks_mark);
    emit_key_string(o, "unused", rows->unused);
    emit_object_end(o);
}

/* The first rows as they are stored then. */
static void emit_sample(struct out *o, enum import_kind kind, const PGresult *result)
{
    static const struct column customer[] = {{"name", COLUMN_TEXT},
                                             {"email", COLUMN_TEXT},
                                             {"phone", COLUMN_TEXT},
                                             {"address", COLUMN_TEXT}};
    static const struct column article[] = {
        {"sku", COLUMN_TEXT},      {"name", COLUMN_TEXT},    {"price_cents", COLUMN_NUMBER},
        {"currency", COLUMN_TEXT}, {"stock", COLUMN_NUMBER}, {"min_stock", COLUMN_NUMBER}};
    int left = SAMPLE_ROWS;

    emit_key(o, "sample");
    emit_array(o);
    for (int row = 0; result != NULL && row < PQntuples(result) && left > 0; row++) {
        const char *action = PQgetvalue(result, row, AT_ACTION);
        if (strcmp(action, "error") == 0)
            continue;
        emit_object(o);
        emit_key_int(o, "line", atoll(PQgetvalue(result, row, AT_LINE)));
        emit_key_string(o, "action", action);
        if (kind == IMPORT_CUSTOMERS)
            emit_columns(o, result, row, AT_SAMPLE, customer, sizeof customer / sizeof customer[0]);
        else
            emit_columns(o, result, row, AT_SAMPLE, article, sizeof article / sizeof article[0]);
        emit_object_end(o);
        left--;
    }
    emit_array_end(o);
}

/* @result is NULL when no row was good enough to ask for. */
static void reply(struct request *request, struct import_call *import, const PGresult *result)
{
    bool refused = !import->dry_run && import->rows.error_count > 0 &&
                   !(import->skip_bad && import->rows.good > 0);
    struct out *o =
        refused ? reply_begin(request, 422, "application/problem+json") : reply_json(request, 200);

    emit_object(o);
    if (refused) {
        emit_key_string(o, "type", "about:blank");
        emit_key_string(o, "title", "Unprocessable Content");
        emit_key_int(o, "status", 422);
        emit_key_string(o, "detail", "the file has mistakes; nothing was imported");
        emit_key_string(o, "request_id", request->id);
    }
    emit_key_bool(o, "dry_run", import->dry_run);
    emit_key_int(o, "rows", (int64_t)import->rows.rows);
    emit_key_int(o, "created", import->created);
    emit_key_int(o, "updated", import->updated);
    emit_key_int(o, "unchanged", import->unchanged);
    emit_key_int(o, "stock_kept", import->stock_kept);
    emit_key_int(o, "older", import->older);
    emit_file(o, &import->rows);
    emit_sample(o, import->rows.kind, result);
    emit_errors(o, &import->rows);
    emit_object_end(o);
}

static void count_row(struct import_call *import, const PGresult *result, int row)
{
    const char *action = PQgetvalue(result, row, AT_ACTION);

    import->older += *PQgetvalue(result, row, AT_OLDER) == 't';
    if (strcmp(action, "error") == 0) {
        import_complain(&import->rows, (size_t)atoll(PQgetvalue(result, row, AT_LINE)),
                        PQgetvalue(result, row, AT_FIELD), "%s",
                        PQgetvalue(result, row, AT_DETAIL));
        return;
    }
    import->created += strcmp(action, "create") == 0;
    import->updated += strcmp(action, "update") == 0;
    import->unchanged += strcmp(action, "unchanged") == 0;
    import->stock_kept += !PQgetisnull(result, row, AT_READ_STOCK);
}

static void imported(struct call *call, const PGresult *result)
{
    struct import_call *import = call->state;

    for (int row = 0; row < PQntuples(result); row++)
        count_row(import, result, row);
    reply(call->request, import, result);
    call_end(call);
}

/* --- asking ------------------------------------------------------------------------------- */

static void ask(struct call *call)
{
    const struct import_call *import = call->state;
    bool customers = import->rows.kind == IMPORT_CUSTOMERS;
    size_t count = customers ? IMPORT_CUSTOMER_COLUMNS : IMPORT_COLUMNS;
    const char *params[IMPORT_COLUMNS + 3];
    char wanted[8];

    /* With mistakes that are known already, the others are looked for and nothing is done. */
    snprintf(wanted, sizeof wanted, "%s%s%s%s",
             import->dry_run || (import->rows.error_count > 0 && !import->skip_bad) ? "t" : "",
             import->skip_bad ? "g" : "", import->set_stock ? "s" : "",
             import->take_older ? "o" : "");
    for (size_t i = 0; i < count; i++)
        params[i] = import->rows.arrays[i].data;
    params[count++] = call->actor;
    params[count++] = call->request->id;
    params[count++] = wanted;
    call_ask_for(call, customers ? ST_IMPORT_CUSTOMERS : ST_IMPORT_ARTICLES, params, count,
                 imported);
}

/* One of two words; an absent parameter stays as it is. */
static bool read_choice(struct request *request, const char *name, const char *no, const char *yes,
                        bool *value)
{
    char text[HTTP_QUERY_VALUE_MAX];

    if (!request_query_text(request, name, text))
        return false;
    if (strcmp(text, yes) == 0 || strcmp(text, no) == 0)
        *value = strcmp(text, yes) == 0;
    else if (text[0] != '\0') {
        reply_problem(request, 400, name, "must be %s or %s", yes, no);
        return false;
    }
    return true;
}

static bool read_wishes(struct request *request, struct import_call *import)
{
    static const char *const parameters[] = {"dry_run",    "stock",   "bad_rows",
                                             "older_rows", "decimal", NULL};
    const char *decimal = http_query(&request->base, "decimal");
    bool comma = false;

    if (!request_query_only(request, parameters) ||
        !read_choice(request, "dry_run", "false", "true", &import->dry_run) ||
        !read_choice(request, "stock", "keep", "set", &import->set_stock) ||
        !read_choice(request, "bad_rows", "refuse", "skip", &import->skip_bad) ||
        !read_choice(request, "older_rows", "refuse", "take", &import->take_older) ||
        !read_choice(request, "decimal", "point", "comma", &comma))
        return false;
    import->stock_said = http_query(&request->base, "stock") != NULL;
    if (decimal != NULL && *decimal != '\0')
        import->mark = comma ? MARK_COMMA : MARK_POINT;
    return true;
}

/* Windows calls a .csv file what belongs to Excel. What it is its bytes tell. */
static bool has_type(struct request *request)
{
    static const char *const types[] = {
        "text/csv",
        "text/plain",
        "text/tab-separated-values",
        "application/vnd.ms-excel",
        "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
        "application/octet-stream"};
    const char *type = http_header(&request->base, "Content-Type");
    size_t len = type != NULL ? strcspn(type, "; \t") : 0;

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (len == strlen(types[i]) && strncasecmp(type, types[i], len) == 0)
            return true;
    reply_problem(request, 415, "Content-Type", "must be text/csv, or that of .xlsx");
    return false;
}

static void import_list(struct request *request, void *context, enum import_kind kind)
{
    struct import_call *import = state_new(request, sizeof *import);
    struct call *call;
    int rc;

    if (import == NULL)
        return;
    if (!read_wishes(request, import) || !has_type(request)) {
        free(import);
        return;
    }
    rc = import_read(&import->rows, kind, request->base.body, request->base.size, import->mark);
    /* An export is old as soon as a piece is sold; a list of one's own says what is in stock. */
    if (!import->stock_said)
        import->set_stock = !import->rows.is_export;
    if (rc == ERR_NONE && import->rows.good > 0 && call_begin(&call, request, context, NULL)) {
        call->state = import;
        call->on_free = free_rows;
        call->run = ask;
        ask(call);
        return;
    }
    if (rc != ERR_NONE)
        reply_problem(request, 503, NULL, "out of memory");
    else if (import->rows.good == 0)
        reply(request, import, NULL);
    import_free(&import->rows);
    free(import);
}

void import_articles(struct request *request, void *context)
{
    import_list(request, context, IMPORT_ARTICLES);
}

void import_customers(struct request *request, void *context)
{
    import_list(request, context, IMPORT_CUSTOMERS);
}
