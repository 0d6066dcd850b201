/* GET /export/...: whole tables as files. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "workloads/smartbiz-api/export_table.h"
#include "workloads/smartbiz-api/list_page.h"

#define EXPORT_ROWS 500 /* rows per query */
#define XLSX_TYPE "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"

struct export
{
    struct page page; /* must be first: list_ask reads it */
    struct export_table table;
};

static void free_export(struct call *call)
{
    struct export *export = call->state;

    export_drop(&export->table);
}

/* Continues after the last row, whose id is copied into the page as the cursor. */
static void continue_after(struct page *page, const PGresult *result, int last)
{
    page->shape.after = true;
    snprintf(page->storage, sizeof page->storage, "%s", PQgetvalue(result, last, 0));
    page->after_id = page->storage;
    page->after_value = page->storage;
}

static void put_rows(struct call *call, const PGresult *result)
{
    struct export *export = call->state;
    int rows = PQntuples(result);

    for (int row = 0; row < rows; row++)
        export_row(&export->table, result, row);
    if (rows == EXPORT_ROWS) {
        continue_after(&export->page, result, rows - 1);
        list_ask(call, EXPORT_ROWS, put_rows);
    } else if (export_end(&export->table)) {
        call_end(call);
    } else {
        call_problem(call, 503, NULL, "there is no room for the file");
    }
}

/* Without a language, the CSV is in the machine-readable format. */
static bool read_language(struct request *request, struct export_table *table)
{
    static const char *const parameters[] = {"language", NULL};
    char text[HTTP_QUERY_VALUE_MAX];

    if (!request_query_only(request, parameters) || !request_query_text(request, "language", text))
        return false;
    table->german = strcmp(text, "de") == 0;
    if (text[0] != '\0' && table->kind == EXPORT_PLAIN)
        table->kind = EXPORT_CSV;
    if (text[0] == '\0' || table->german || strcmp(text, "en") == 0)
        return true;
    reply_problem(request, 400, "language", "must be de or en");
    return false;
}

static void start_export(struct request *request, void *context, enum list_name list,
                         const char *file, enum export_kind kind)
{
    struct export *export = state_new(request, sizeof *export);
    char disposition[80];
    struct call *call;

    if (export == NULL)
        return;
    export->page.list = list;
    export->table = (struct export_table){
        .kind = kind, .columns = list_views[list].columns, .count = list_views[list].count};
    if (!read_language(request, &export->table)) {
        free(export);
        return;
    }
    if (!call_begin(&call, request, context, export))
        return;
    call->on_free = free_export;
    export->table.o =
        reply_begin(request, 200, kind == EXPORT_XLSX ? XLSX_TYPE : "text/csv; charset=utf-8");
    snprintf(disposition, sizeof disposition, "attachment; filename=\"%s.%s\"", file,
             kind == EXPORT_XLSX ? "xlsx" : "csv");
    reply_header(request, "Content-Disposition", disposition);
    if (export_begin(&export->table))
        list_ask(call, EXPORT_ROWS, put_rows);
    else
        call_problem(call, 503, NULL, "there is no room for the file");
}

#define EXPORT(name, list)                                                                         \
    void export_##name(struct request *request, void *context)                                     \
    {                                                                                              \
        start_export(request, context, list, #name, EXPORT_PLAIN);                                 \
    }                                                                                              \
    void export_##name##_xlsx(struct request *request, void *context)                              \
    {                                                                                              \
        start_export(request, context, list, #name, EXPORT_XLSX);                                  \
    }

EXPORT(articles, LIST_ARTICLES)
EXPORT(customers, LIST_CUSTOMERS)
EXPORT(orders, LIST_ORDERS)
EXPORT(movements, LIST_MOVEMENTS)
