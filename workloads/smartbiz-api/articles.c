/* /articles/{id} and the adjustment of stock. */
#include <stdlib.h>
#include <string.h>

#include "workloads/smartbiz-api/entity.h"

enum {
    SKU,
    NAME,
    DESCRIPTION,
    PRICE,
    CURRENCY,
    STOCK,
    MIN_STOCK,
    FIELDS,
};

const struct column article_columns[] = {
    {"id", COLUMN_NUMBER},        {"sku", COLUMN_TEXT},           {"name", COLUMN_TEXT},
    {"description", COLUMN_TEXT}, {"price_cents", COLUMN_NUMBER}, {"currency", COLUMN_TEXT},
    {"stock", COLUMN_NUMBER},     {"min_stock", COLUMN_NUMBER},   {"version", COLUMN_NUMBER},
    {"created_at", COLUMN_TIME},  {"updated_at", COLUMN_TIME},
};

static const char *check_sku(const char *text)
{
    size_t len = strlen(text);

    return len > 0 && (strchr(" \t", text[0]) != NULL || strchr(" \t", text[len - 1]) != NULL)
               ? "must not begin or end with a space"
               : NULL;
}

static const char *check_currency(const char *text)
{
    return text[strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")] == '\0'
               ? NULL
               : "must be three capital letters (ISO 4217)";
}

#define COMMON(need)                                                                               \
    [SKU] = {"sku", FIELD_STRING, FIELD_OPTIONAL, 1, 64, check_sku}, [NAME] = {"name",             \
                                                                               FIELD_STRING,       \
                                                                               need,               \
                                                                               1,                  \
                                                                               200,                \
                                                                               check_not_blank},   \
    [DESCRIPTION] = {"description", FIELD_TEXT, FIELD_OPTIONAL, 0, 2000, NULL},                    \
    [PRICE] = {"price_cents", FIELD_INT, need, 0, CENTS_MAX, NULL}, [CURRENCY] = {"currency",      \
                                                                                  FIELD_STRING,    \
                                                                                  FIELD_OPTIONAL,  \
                                                                                  3,               \
                                                                                  3,               \
                                                                                  check_currency}, \
    [STOCK] = {"stock", FIELD_INT, FIELD_OPTIONAL, 0, STOCK_MAX, NULL},                            \
    [MIN_STOCK] = {"min_stock", FIELD_INT, FIELD_OPTIONAL, 0, STOCK_MAX, NULL}

static const struct field whole[FIELDS] = {COMMON(FIELD_REQUIRED)};
static const struct field part[FIELDS] = {COMMON(FIELD_OPTIONAL)};

static const struct entity article = {
    .name = "article",
    .columns = article_columns,
    .column_count = ARTICLE_COLUMNS,
    .version_column = 8,
    .stock_column = 6,
    .get = ST_ARTICLE_GET,
    .create = ST_ARTICLE_CREATE,
    .update = ST_ARTICLE_UPDATE,
    .delete = ST_ARTICLE_DELETE,
    .whole = whole,
    .part = part,
    .field_count = FIELDS,
    .stock_field = STOCK,
    .initial = {[DESCRIPTION] = "", [CURRENCY] = "EUR", [STOCK] = "0", [MIN_STOCK] = "0"},
    .replaced = {[DESCRIPTION] = "", [MIN_STOCK] = "0"},
};

void articles_get(struct request *request, void *context)
{
    entity_get(&article, request, context);
}

void articles_create(struct request *request, void *context)
{
    entity_create(&article, request, context);
}

void articles_replace(struct request *request, void *context)
{
    entity_update(&article, request, context, true);
}

void articles_patch(struct request *request, void *context)
{
    entity_update(&article, request, context, false);
}

void articles_delete(struct request *request, void *context)
{
    entity_delete(&article, request, context);
}

/* --- stock -------------------------------------------------------------------------------- */

enum { CHANGE, NOTE, ADJUSTMENT_FIELDS };

static void adjusted(struct call *call, const PGresult *result)
{
    const struct entity_input *in = call->state;

    if (PQntuples(result) == 0) {
        call_problem(call, 404, "id", "there is no article with this id");
    } else if (*PQgetvalue(result, 0, 12) != 't') {
        call_problem(call, 409, "change", "the stock is %s: a change by %s is not possible",
                     PQgetvalue(result, 0, 11), in->texts[CHANGE]);
    } else if (PQgetisnull(result, 0, 0)) {
        call_key_taken(call);
    } else {
        entity_show(call, result, 200);
        call_end(call);
    }
}

static void adjust(struct call *call)
{
    const struct entity_input *in = call->state;
    const char *const params[] = {
        request_param(call->request, 0),
        in->texts[CHANGE],
        in->texts[NOTE] != NULL ? in->texts[NOTE] : "",
        call->actor,
        call->request->id,
        call_key(call),
        call->fingerprint,
    };

    call_ask_for(call, ST_STOCK_ADJUST, params, sizeof params / sizeof params[0], adjusted);
}

void stock_adjust(struct request *request, void *context)
{
    static const struct field fields[ADJUSTMENT_FIELDS] = {
        [CHANGE] = {"change", FIELD_INT, FIELD_REQUIRED, -QUANTITY_MAX, QUANTITY_MAX, NULL},
        [NOTE] = {"note", FIELD_STRING, FIELD_OPTIONAL, 0, 200, NULL},
    };
    struct entity_input *input;

    if (!path_has_id(request))
        return;
    input = entity_read(request, fields, ADJUSTMENT_FIELDS);
    if (input != NULL && strcmp(input->texts[CHANGE], "0") == 0) {
        reply_problem(request, 422, "change", "must not be 0");
        free(input);
    } else if (input != NULL) {
        entity_write(&article, request, context, input, adjust);
    }
}
