/* Lists of articles, customers, orders, movements and changes: pages of JSON. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "workloads/lib/emit.h"
#include "workloads/smartbiz-api/list_page.h"

/* Texts are made when a shape is first asked for. */
struct lists {
    unsigned first[LISTS]; /* index of the list's first statement */
    char *texts[PG_STATEMENTS_MAX];
};

int lists_new(struct lists **out, struct err *err)
{
    struct lists *lists = calloc(1, sizeof *lists);
    unsigned next = ST_COUNT;

    if (lists == NULL)
        return err_set(err, ERR_NOMEM, "make the lists");
    for (size_t i = 0; i < LISTS; i++) {
        lists->first[i] = next;
        next += list_shapes(&list_specs[i]);
    }
    assert(next <= PG_STATEMENTS_MAX);
    *out = lists;
    return ERR_NONE;
}

void lists_free(struct lists *lists)
{
    if (lists == NULL)
        return;
    for (size_t i = 0; i < PG_STATEMENTS_MAX; i++)
        free(lists->texts[i]);
    free(lists);
}

static bool find_statement(struct lists *lists, enum list_name list, const struct list_shape *shape,
                           struct pg_statement *statement)
{
    unsigned index = lists->first[list] + list_shape_index(&list_specs[list], shape);
    char text[LIST_SQL_MAX];

    if (lists->texts[index] == NULL && list_sql(&list_specs[list], shape, text, sizeof text))
        lists->texts[index] = strdup(text);
    *statement =
        (struct pg_statement){.index = index, .kind = PG_READ, .text = lists->texts[index]};
    return lists->texts[index] != NULL;
}

/* --- asking ------------------------------------------------------------------------------- */

static void show_page(struct call *call, const PGresult *result);

void list_ask(struct call *call, int64_t rows, call_rows *show)
{
    const struct page *page = call->state;
    struct number_text limit = number(rows);
    const char *params[PG_PARAMS_MAX];
    struct pg_statement statement;
    size_t count = 0;

    if (!find_statement(call->api->lists, page->list, &page->shape, &statement)) {
        call_problem(call, 503, NULL, "out of memory");
        return;
    }
    statement.binary = show == show_page && list_views[page->list].binary;
    params[count++] = limit.text;
    if (page->shape.after) {
        params[count++] = page->after_value;
        params[count++] = page->after_id;
    }
    if (page->shape.search)
        params[count++] = page->search;
    for (size_t i = 0; i < list_specs[page->list].filter_count; i++)
        if (page->shape.filters >> i & 1)
            params[count++] = page->filters[i];
    call_ask(call, &statement, params, count, show);
}

static void emit_next(struct out *o, const struct page *page, const PGresult *result, int last)
{
    int column = list_views[page->list].sort_columns[page->shape.sort];
    const char *text = PQgetvalue(result, last, 0);
    const char *value = PQgetvalue(result, last, column);
    size_t len = (size_t)PQgetlength(result, last, column);
    struct number_text id;
    struct number_text sorted;
    char cursor[CURSOR_TEXT_MAX];

    if (list_views[page->list].binary) {
        id = number(
            binary_number(PQgetvalue(result, last, 0), (size_t)PQgetlength(result, last, 0)));
        text = id.text;
    }
    if (list_views[page->list].binary && list_specs[page->list].sorts[page->shape.sort].is_number) {
        sorted = number(binary_number(value, len));
        value = sorted.text;
        len = strlen(value);
    }
    cursor_print(text, value, len, cursor);
    emit_string(o, cursor);
}

/* One row more than the limit was asked for: it tells whether there is a next page. */
static void show_page(struct call *call, const PGresult *result)
{
    const struct page *page = call->state;
    struct out *o = reply_json(call->request, 200);
    int rows = PQntuples(result);
    int shown = rows > page->limit ? (int)page->limit : rows;
    struct day_text day = {0};

    emit_object(o);
    emit_key(o, "items");
    emit_array(o);
    for (int row = 0; row < shown; row++) {
        emit_object(o);
        if (list_views[page->list].binary)
            emit_columns_binary(o, result, row, list_views[page->list].columns,
                                list_views[page->list].count, &day);
        else
            emit_columns(o, result, row, 0, list_views[page->list].columns,
                         list_views[page->list].count);
        emit_object_end(o);
    }
    emit_array_end(o);
    emit_key_int(o, "count", shown);
    emit_key(o, "next");
    if (rows > shown)
        emit_next(o, page, result, shown - 1);
    else
        emit_null(o);
    emit_object_end(o);
    call_end(call);
}

/* @filter is the value that the path gives the list's first filter, or NULL. */
static void list(struct request *request, void *context, enum list_name name, const char *filter)
{
    struct page *page = state_new(request, sizeof *page);
    struct call *call;

    if (page == NULL)
        return;
    page->list = name;
    if (!list_page_read(request, page)) {
        free(page);
        return;
    }
    if (filter != NULL) {
        page->shape.filters |= 1;
        snprintf(page->filters[0], sizeof page->filters[0], "%s", filter);
    }
    if (call_begin(&call, request, context, page))
        list_ask(call, page->limit + 1, show_page);
}

void list_articles(struct request *request, void *context)
{
    list(request, context, LIST_ARTICLES, NULL);
}

void list_customers(struct request *request, void *context)
{
    list(request, context, LIST_CUSTOMERS, NULL);
}

void list_orders(struct request *request, void *context)
{
    list(request, context, LIST_ORDERS, NULL);
}

void list_movements(struct request *request, void *context)
{
    list(request, context, LIST_MOVEMENTS, NULL);
}

void list_audit(struct request *request, void *context)
{
    list(request, context, LIST_AUDIT, NULL);
}

void list_low_stock(struct request *request, void *context)
{
    list(request, context, LIST_ARTICLES, "true");
}

void list_article_movements(struct request *request, void *context)
{
    if (path_has_id(request))
        list(request, context, LIST_MOVEMENTS, request_param(request, 0));
}
