#include "workloads/smartbiz-move-in/rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "workloads/lib/out.h"
#include "workloads/smartbiz-api/migrate.h"

#define SQL_MAX 16384
#define LINE_MAX_BYTES (4u << 20)

/* A column of a temporary table, and its source columns. */
struct item {
    const struct field *field;
    const struct column *columns;
};

struct copy {
    PGconn *from;
    PGconn *to;
    const struct table *table;
    const char *target; /* "in_articles (old, ...)" */
    struct item items[FIELDS_MAX];
    size_t count;
    const struct spelling *spelling;
    enum decimal_mark mark;
};

static const char temporary_tables[] =
    "CREATE TEMP TABLE in_sources (kind text, source text) ON COMMIT DROP;"
    "CREATE TEMP TABLE in_articles (old text, sku text, name text, description text, price_cents "
    "bigint, "
    "currency text, stock bigint, min_stock bigint, created_at timestamptz) ON COMMIT DROP;"
    "CREATE TEMP TABLE in_customers (old text, name text, email text, phone text, address text, "
    "created_at timestamptz) ON COMMIT DROP;"
    "CREATE TEMP TABLE in_orders (old text, old_customer text, status text, note text, total_cents "
    "bigint, "
    "created_at timestamptz, odd boolean DEFAULT false) ON COMMIT DROP;"
    "CREATE TEMP TABLE in_lines (old_order text, old_article text, quantity bigint, price_cents "
    "bigint, "
    "total_cents bigint, n serial) ON COMMIT DROP";

/* ---- querying the source database ---- */

static void put_name(struct out *o, PGconn *db, const char *name)
{
    char *quoted = PQescapeIdentifier(db, name, strlen(name));

    out_text(o, quoted != NULL ? quoted : "NULL");
    PQfreemem(quoted);
}

static bool is_text(const struct column *column)
{
    return strcmp(column->type, "text") == 0 || strncmp(column->type, "character", 9) == 0 ||
           strcmp(column->type, "USER-DEFINED") == 0;
}

static bool is_timestamp(const struct column *column)
{
    return strncmp(column->type, "timestamp", 9) == 0 || strcmp(column->type, "date") == 0;
}

static bool is_text_number(const struct item *item)
{
    return (item->field->type == FIELD_MONEY || item->field->type == FIELD_COUNT) &&
           item->columns[0].name[0] != '\0' && is_text(&item->columns[0]);
}

static void put_around(struct out *o, PGconn *db, const char *before, const char *name,
                       const char *behind)
{
    out_text(o, before);
    put_name(o, db, name);
    out_text(o, behind);
}

static void put_expression(struct out *o, PGconn *db, const struct item *item)
{
    const struct column *column = &item->columns[0];
    const char *name = column->name;
    enum field_type type = item->field->type;

    if (column[0].name[0] == '\0' && column[1].name[0] == '\0' && column[2].name[0] == '\0') {
        out_text(o, "NULL");
    } else if (type == FIELD_KEY || (type == FIELD_WORDS && item->field->parts[0] == NULL) ||
               is_text_number(item)) { /* figure.h parses it later */
        put_around(o, db, "", name, "::text");
    } else if (type == FIELD_WORDS) { /* may join several columns */
        out_text(o, "nullif(concat_ws(' '");
        for (size_t part = 0; part < PARTS_MAX; part++)
            if (column[part].name[0] != '\0')
                put_around(o, db, ", ", column[part].name, "");
        out_text(o, "), '')");
        /* Unix time, in seconds or milliseconds. */
    } else if (type == FIELD_MOMENT && !is_text(column) && !is_timestamp(column)) {
        put_around(o, db, "to_timestamp(CASE WHEN ", name, "::numeric > 100000000000 THEN ");
        put_around(o, db, "", name, "::numeric / 1000 ELSE ");
        put_around(o, db, "", name, "::numeric END)");
    } else if (type == FIELD_MOMENT) {
        put_around(o, db, is_text(column) ? "nullif(trim(" : "(", name,
                   is_text(column) ? "), '')::timestamptz" : ")::timestamptz");
    } else { /* a float may be NaN or infinite */
        put_around(o, db, "round(CASE WHEN ", name,
                   "::text NOT IN ('NaN', 'Infinity', '-Infinity') THEN ");
        put_around(o, db, "", name, "::numeric END");
        out_text(o,
                 type == FIELD_MONEY && !column_is_cents(column) ? " * 100)::bigint" : ")::bigint");
    }
}

static void put_table(struct out *o, PGconn *db, const struct table *table)
{
    out_text(o, " FROM ");
    put_name(o, db, table->schema);
    put_around(o, db, ".", table->name, "");
}

/* Detects and sets the order of day and month for a text column. */
static int set_dates(const struct copy *copy, const struct item *item, struct err *err)
{
    const char *order = copy->spelling->dates;
    char storage[1024];
    struct out o;
    PGresult *result;
    char sql[64];

    out_init(&o, storage, sizeof storage, 0);
    put_around(&o, copy->from, "SELECT coalesce(bool_or(", item->columns[0].name,
               " ~ '^\\s*(1[3-9]|2[0-9]|3[01])[./-][0-9]'), false), coalesce(bool_or(");
    put_around(&o, copy->from, "", item->columns[0].name,
               " ~ '^\\s*[0-9]{1,2}[./-](1[3-9]|2[0-9]|3[01])[./-]'), false), coalesce(bool_or(");
    put_around(&o, copy->from, "", item->columns[0].name,
               " ~ '^\\s*[0-9]{1,2}[/-][0-9]{1,2}[/-]'), false)");
    put_table(&o, copy->from, copy->table);
    out_char(&o, '\0');
    result = PQexec(copy->from, storage);
    if (order == NULL && PQresultStatus(result) == PGRES_TUPLES_OK) {
        bool day_first = *PQgetvalue(result, 0, 0) == 't';
        bool month_first = *PQgetvalue(result, 0, 1) == 't';
        bool open = *PQgetvalue(result, 0, 2) == 't' && !day_first && !month_first;
        order = open || (day_first && month_first) ? NULL : month_first ? "MDY" : "DMY";
    }
    PQclear(result);
    if (order == NULL)
        return err_set(err, ERR_INVALID,
                       "%s.%s: 03/04/2026 is in April or in March: say --dates dmy or --dates mdy",
                       copy->table->name, item->columns[0].name);
    snprintf(sql, sizeof sql, "SET datestyle = 'ISO, %s'", order);
    return sql_execute(copy->from, sql, "set the order of dates", err);
}

static int select_rows(const struct copy *copy, PGresult **result, struct err *err)
{
    char storage[SQL_MAX];
    struct out o;
    int rc = ERR_NONE;

    out_init(&o, storage, sizeof storage, 0);
    out_text(&o, "SELECT ");
    for (size_t i = 0; i < copy->count && rc == ERR_NONE; i++) {
        const struct item *item = &copy->items[i];
        if (i > 0)
            out_text(&o, ", ");
        put_expression(&o, copy->from, item);
        if (item->field->type == FIELD_MOMENT && item->columns[0].name[0] != '\0' &&
            is_text(&item->columns[0]))
            rc = set_dates(copy, item, err);
    }
    put_table(&o, copy->from, copy->table);
    out_text(&o, " ORDER BY 1");
    out_char(&o, '\0');
    if (rc != ERR_NONE)
        return rc;
    *result = PQexec(copy->from, storage);
    if (PQresultStatus(*result) == PGRES_TUPLES_OK)
        return ERR_NONE;
    rc = sql_fail(copy->from, ERR_INVALID, copy->table->name, err);
    PQclear(*result);
    return rc;
}

/* ---- copying rows ---- */

static void find_mark(struct copy *copy, const PGresult *rows)
{
    bool seen[3] = {false};

    for (int row = 0; row < PQntuples(rows); row++)
        for (size_t i = 0; i < copy->count; i++) {
            struct figure figure;
            if (is_text_number(&copy->items[i]) &&
                figure_read(PQgetvalue(rows, row, (int)i), 2, MARK_UNKNOWN, &figure) == FIGURE_READ)
                seen[figure.mark] = true;
        }
    copy->mark = copy->spelling->mark != MARK_UNKNOWN   ? copy->spelling->mark
                 : seen[MARK_POINT] == seen[MARK_COMMA] ? MARK_UNKNOWN
                 : seen[MARK_POINT]                     ? MARK_POINT
                                                        : MARK_COMMA;
}

static void put_text(struct out *o, const char *text)
{
    for (; *text != '\0'; text++) {
        const char *special = strchr("\\\t\n\r", *text);
        if (special != NULL) {
            out_char(o, '\\');
            out_char(o, "\\tnr"[special - "\\\t\n\r"]);
        } else {
            out_char(o, *text);
        }
    }
}

/* Writes a number that was stored as text. Anything else, such as "on request", becomes NULL. */
static int put_figure(const struct copy *copy, struct out *o, const struct item *item,
                      const char *text, struct err *err)
{
    struct figure figure;
    unsigned decimals =
        item->field->type == FIELD_MONEY && !column_is_cents(&item->columns[0]) ? 2 : 0;
    enum figure_result result = figure_read(text, decimals, copy->mark, &figure);
    char number[24];

    if (result == FIGURE_UNCLEAR)
        return err_set(
            err, ERR_INVALID,
            "%s.%s: \"%.20s\" can be read in two ways: say --decimal comma or --decimal point",
            copy->table->name, item->columns[0].name, text);
    snprintf(number, sizeof number, "%" PRId64, figure.value);
    out_text(o, result == FIGURE_READ ? number : "\\N");
    return ERR_NONE;
}

static int put_row(const struct copy *copy, const PGresult *rows, int row, struct out *o,
                   struct err *err)
{
    int rc = ERR_NONE;

    out_reset(o);
    for (size_t i = 0; i < copy->count && rc == ERR_NONE; i++) {
        const char *text = PQgetvalue(rows, row, (int)i);
        if (i > 0)
            out_char(o, '\t');
        if (PQgetisnull(rows, row, (int)i))
            out_text(o, "\\N");
        else if (is_text_number(&copy->items[i]))
            rc = put_figure(copy, o, &copy->items[i], text, err);
        else
            put_text(o, text);
    }
    out_char(o, '\n');
    if (rc == ERR_NONE && (o->failed || PQputCopyData(copy->to, o->data, (int)o->len) != 1))
        rc = sql_fail(copy->to, ERR_INVALID, "write the rows", err);
    return rc;
}

static int copy_table(struct copy *copy, struct err *err)
{
    PGresult *rows = NULL;
    PGresult *result;
    struct out line;
    char sql[256];
    int rc = select_rows(copy, &rows, err);

    if (rc != ERR_NONE)
        return rc;
    find_mark(copy, rows);
    out_init(&line, NULL, 0, LINE_MAX_BYTES);
    snprintf(sql, sizeof sql, "COPY %s FROM STDIN", copy->target);
    result = PQexec(copy->to, sql);
    if (PQresultStatus(result) != PGRES_COPY_IN)
        rc = sql_fail(copy->to, ERR_INVALID, "begin to copy", err);
    PQclear(result);
    for (int row = 0; rc == ERR_NONE && row < PQntuples(rows); row++)
        rc = put_row(copy, rows, row, &line, err);
    if (rc == ERR_NONE && PQputCopyEnd(copy->to, NULL) != 1)
        rc = sql_fail(copy->to, ERR_INVALID, "end the copy", err);
    while (rc == ERR_NONE && (result = PQgetResult(copy->to)) != NULL) {
        if (PQresultStatus(result) != PGRES_COMMAND_OK)
            rc = sql_fail(copy->to, ERR_INVALID, copy->table->name, err);
        PQclear(result);
    }
    out_free(&line);
    PQclear(rows);
    return rc;
}

/* ---- tables ---- */

/* Adds the fields from @from up to @to of @kind. Call it in the order of the target's columns. */
static void add_fields(struct copy *copy, const struct mapping *mapping, enum kind kind,
                       size_t from, size_t to)
{
    for (size_t i = from; i < to; i++)
        copy->items[copy->count++] =
            (struct item){&kind_fields[kind][i], mapping->tables[kind].columns[i]};
}

static int note_source(PGconn *from, PGconn *to, const struct table *table, const char *kind,
                       struct err *err)
{
    char source[4 * NAME_TEXT];
    const char *const params[] = {kind, source};
    PGresult *result;
    int rc = ERR_NONE;

    snprintf(source, sizeof source, "%s.%s.%s", PQdb(from), table->schema, table->name);
    result =
        PQexecParams(to, "INSERT INTO in_sources VALUES ($1, $2)", 2, NULL, params, NULL, NULL, 0);
    if (PQresultStatus(result) != PGRES_COMMAND_OK)
        rc = sql_fail(to, ERR_INVALID, "note the source", err);
    PQclear(result);
    return rc;
}

int rows_copy(PGconn *from, PGconn *to, const struct mapping *mapping,
              const struct spelling *spelling, struct err *err)
{
    static const char *const targets[KINDS] = {
        "in_articles", "in_customers",
        "in_orders (old, old_customer, status, note, total_cents, created_at)",
        "in_lines (old_order, old_article, quantity, price_cents)"};
    static const size_t counts[KINDS] = {9, 6, 6, 4};
    const struct table *orders = &mapping->tables[ORDERS];
    int rc = sql_execute(to, temporary_tables, "make temporary tables", err);

    for (enum kind kind = ARTICLES; kind < KINDS && rc == ERR_NONE; kind++) {
        struct copy copy = {.from = from,
                            .to = to,
                            .table = &mapping->tables[kind],
                            .target = targets[kind],
                            .spelling = spelling};
        if (copy.table->name[0] == '\0')
            continue;
        add_fields(&copy, mapping, kind, 0, counts[kind]);
        rc = note_source(from, to, copy.table, kind_names[kind], err);
        if (rc == ERR_NONE)
            rc = copy_table(&copy, err);
    }
    if (rc == ERR_NONE && mapping->tables[LINES].name[0] == '\0' && orders->name[0] != '\0') {
        /* Without a table of order lines, each order holds one article. */
        struct copy copy = {
            .from = from,
            .to = to,
            .table = orders,
            .spelling = spelling,
            .target = "in_lines (old_order, old_article, quantity, price_cents, total_cents)"};
        add_fields(&copy, mapping, ORDERS, 0, 1);
        add_fields(&copy, mapping, ORDERS, 6, 9);
        add_fields(&copy, mapping, ORDERS, 4, 5);
        rc = copy_table(&copy, err);
    }
    return rc;
}
