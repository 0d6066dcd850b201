/* /customers/{id} */

#include "workloads/smartbiz-api/entity.h"

enum {
    NAME,
    EMAIL,
    PHONE,
    ADDRESS,
    FIELDS,
};

const struct column customer_columns[] = {
    {"id", COLUMN_NUMBER},       {"name", COLUMN_TEXT},       {"email", COLUMN_TEXT},
    {"phone", COLUMN_TEXT},      {"address", COLUMN_TEXT},    {"version", COLUMN_NUMBER},
    {"created_at", COLUMN_TIME}, {"updated_at", COLUMN_TIME},
};

#define COMMON(need)                                                                               \
    [NAME] = {"name", FIELD_STRING, need, 1, 200, check_not_blank}, [EMAIL] = {"email",            \
                                                                               FIELD_STRING,       \
                                                                               need,               \
                                                                               3,                  \
                                                                               254,                \
                                                                               check_email},       \
    [PHONE] = {"phone", FIELD_STRING, FIELD_OPTIONAL, 0, 50, NULL}, [ADDRESS] = {"address",        \
                                                                                 FIELD_TEXT,       \
                                                                                 FIELD_OPTIONAL,   \
                                                                                 0,                \
                                                                                 500,              \
                                                                                 NULL}

static const struct field whole[FIELDS] = {COMMON(FIELD_REQUIRED)};
static const struct field part[FIELDS] = {COMMON(FIELD_OPTIONAL)};

static const struct entity customer = {
    .name = "customer",
    .columns = customer_columns,
    .column_count = CUSTOMER_COLUMNS,
    .version_column = 5,
    .get = ST_CUSTOMER_GET,
    .create = ST_CUSTOMER_CREATE,
    .update = ST_CUSTOMER_UPDATE,
    .delete = ST_CUSTOMER_DELETE,
    .whole = whole,
    .part = part,
    .field_count = FIELDS,
    .initial = {[PHONE] = "", [ADDRESS] = ""},
    .replaced = {[PHONE] = "", [ADDRESS] = ""},
};

void customers_get(struct request *request, void *context)
{
    entity_get(&customer, request, context);
}

void customers_create(struct request *request, void *context)
{
    entity_create(&customer, request, context);
}

void customers_replace(struct request *request, void *context)
{
    entity_update(&customer, request, context, true);
}

void customers_patch(struct request *request, void *context)
{
    entity_update(&customer, request, context, false);
}

void customers_delete(struct request *request, void *context)
{
    entity_delete(&customer, request, context);
}
