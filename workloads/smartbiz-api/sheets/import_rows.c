#include "workloads/smartbiz-api/sheets/import_rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "workloads/lib/http/body.h"
#include "workloads/smartbiz-api/limits.h"
#include "workloads/smartbiz-api/sheets/import_customers.h"
#include "workloads/smartbiz-api/sheets/import_field.h"
#include "workloads/smartbiz-api/sheets/import_file.h"

#define ARRAY_MAX (32u << 20) /* bytes of one column's literal */

static const char *const names[IMPORT_COLUMNS] = {"line",  "id",          "version",     "sku",
                                                  "name",  "description", "price_cents", "currency",
                                                  "stock", "min_stock"};

struct import {
    struct import_rows *rows;
    const struct import_file *file;
    size_t line; /* of the row that is read */
    const char *values[IMPORT_COLUMNS];
    char numbers[IMPORT_COLUMNS][24];
    char currency[4]; /* that stands at the price */
    char name[IMPORT_LINE_MAX];
    char sku[IMPORT_LINE_MAX];
};

/* --- texts -------------------------------------------------------------------------------- */

/* "1-2" is "01. Feb" or "2-Jan" when a spreadsheet has seen it. */
static bool is_day(const char *text)
{
    static const char months[] = "jan feb mar apr may jun jul aug sep oct nov dec mrz mai okt dez";
    size_t day = strspn(text, "0123456789");
    const char *month = text + day + strspn(text + day, ".- ");
    char plain[4] = "";

    if (day == 0 || day > 2 || month == text + day)
        return false;
    for (size_t i = 0; i < 3 && month[i] != '\0'; i++)
        plain[i] = (char)(month[i] | 0x20);
    return strlen(plain) == 3 && strstr(months, plain) != NULL &&
           month[3 + strspn(month + 3, ".")] == '\0';
}

/* What is wrong with the text of @column, or NULL. */
static const char *check_text(unsigned column, const char *text)
{
    struct figure figure;

    if (column != IMPORT_SKU)
        return NULL;
    if (is_day(text))
        return "is a date: a spreadsheet has made it of a number like 1-2";
    if (figure_read(text, 0, MARK_UNKNOWN, &figure) == FIGURE_SHORT)
        return "was shortened by a spreadsheet: its last digits are lost";
    return NULL;
}

static bool read_currency(struct import *import, const char *text)
{
    import->values[IMPORT_CURRENCY] = import->numbers[IMPORT_CURRENCY];
    if (figure_currency(text, import->numbers[IMPORT_CURRENCY]))
        return true;
    import_complain(import->rows, import->line, "currency",
                    "must be three capital letters (ISO 4217)");
    return false;
}

static bool read_text(struct import *import, unsigned column, const char *text)
{
    static const size_t longest[IMPORT_COLUMNS] = {
        [IMPORT_SKU] = 64, [IMPORT_NAME] = 200, [IMPORT_DESCRIPTION] = 2000};
    const char *wrong;

    if (column == IMPORT_NAME)
        text = import_one_line(text, import->name);
    if (column == IMPORT_SKU && strpbrk(text, "\r\n") == NULL)
        text = import_one_line(text, import->sku);
    import->values[column] = text;
    if (!import_check_text(import->rows, import->line, names[column], text, longest[column],
                           column == IMPORT_DESCRIPTION))
        return false;
    wrong = check_text(column, text);
    if (wrong != NULL)
        import_complain(import->rows, import->line, names[column], "%s", wrong);
    return wrong == NULL;
}

/* --- numbers ------------------------------------------------------------------------------ */

static bool refuse_number(struct import *import, const char *field, const char *text,
                          enum figure_result result, bool price)
{
    if (result == FIGURE_UNCLEAR) {
        import->rows->asks_mark = true;
        import_complain(import->rows, import->line, field,
                        "\"%.20s\" can be read in two ways: say whether decimals stand behind a "
                        "comma or a point",
                        text);
    } else if (result == FIGURE_SHORT) {
        import_complain(import->rows, import->line, field,
                        "was shortened by a spreadsheet: its last digits are lost");
    } else if (price && result == FIGURE_FINE) {
        import_complain(import->rows, import->line, field,
                        "\"%.20s\" has more than two decimals: round it, or format the column "
                        "with two",
                        text);
    } else if (price) {
        import_complain(import->rows, import->line, field, "must be a price like 12.34, at most %d",
                        CENTS_MAX / 100);
    } else {
        import_complain(import->rows, import->line, field, "must be a whole number from 0 to %d",
                        STOCK_MAX);
    }
    return false;
}

/* @price: an amount, whose cents stand behind a mark. */
static bool read_number(struct import *import, unsigned column, const struct import_field *field,
                        bool price)
{
    const char *text = field->text;
    bool exact = field->kind == FIELD_NUMBER || field->kind == FIELD_CENTS;
    static const int64_t maxima[IMPORT_COLUMNS] = {[IMPORT_ID] = INT64_MAX,
                                                   [IMPORT_VERSION] = INT64_MAX,
                                                   [IMPORT_PRICE_CENTS] = CENTS_MAX,
                                                   [IMPORT_STOCK] = STOCK_MAX,
                                                   [IMPORT_MIN_STOCK] = STOCK_MAX};
    int64_t most = maxima[column];
    struct figure figure;
    enum figure_result result =
        figure_read(text, price ? 2 : 0, exact ? MARK_POINT : import->rows->mark, &figure);

    /* The cell holds 2.975, and the spreadsheet shows 2.98. */
    if (result == FIGURE_FINE && price && field->kind == FIELD_CENTS && text[0] != '-') {
        figure.value += text[strcspn(text, ".") + 3] >= '5';
        result = FIGURE_READ;
    }
    if (result != FIGURE_READ || figure.value < 0 || figure.value > most ||
        (!price && figure.currency[0] != '\0'))
        return refuse_number(import, price ? "price" : names[column], text, result, price);
    if (price && figure.currency[0] != '\0')
        memcpy(import->currency, figure.currency, sizeof import->currency);
    snprintf(import->numbers[column], sizeof import->numbers[column], "%" PRId64, figure.value);
    import->values[column] = import->numbers[column];
    return true;
}

/* --- rows --------------------------------------------------------------------------------- */

static bool read_field(struct import *import, const struct import_column_head *head,
                       const struct import_field *field)
{
    unsigned column = head->column;
    const char *name = head->is_price ? "price" : names[column];

    if (field->text[0] == '\0')
        return true;
    if (!import_check_formula(import->rows, import->line, name, field->text))
        return false;
    if (field->kind == FIELD_DATE && column != IMPORT_NAME && column != IMPORT_DESCRIPTION) {
        import_complain(import->rows, import->line, name,
                        "is a date: a spreadsheet has made it of a number like 1-2");
        return false;
    }
    if (column == IMPORT_CURRENCY)
        return read_currency(import, field->text);
    if (column >= IMPORT_SKU && column != IMPORT_PRICE_CENTS && column < IMPORT_STOCK)
        return read_text(import, column, field->text);
    return read_number(import, column, field, head->is_price);
}

/* The currency of a column of its own, of the amount, or of the heading of the prices. */
static bool settle_currency(struct import *import)
{
    const char *own = import->values[IMPORT_CURRENCY];
    const char *said = own != NULL ? own : import->file->currency;

    if (import->currency[0] != '\0' && said[0] != '\0' && strcmp(said, import->currency) != 0) {
        import_complain(import->rows, import->line, "currency", "is %s, and the price is in %s",
                        said, import->currency);
        return false;
    }
    if (own == NULL && import->values[IMPORT_PRICE_CENTS] != NULL)
        own = import->currency[0] != '\0'         ? import->currency
              : import->file->currency[0] != '\0' ? import->file->currency
                                                  : NULL;
    import->values[IMPORT_CURRENCY] = own;
    return true;
}

static void read_row(struct import *import, struct import_field *fields, size_t count)
{
    struct import_rows *rows = import->rows;
    bool good = true;

    memset(import->values, 0, sizeof import->values);
    import->currency[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        if (i < import->file->column_count && import->file->columns[i].column < IMPORT_COLUMNS)
            good = read_field(import, &import->file->columns[i], &fields[i]) && good;
    }
    if (good && import->values[IMPORT_SKU] == NULL && import->values[IMPORT_ID] == NULL &&
        (import->file->has_sku || import->values[IMPORT_NAME] == NULL)) {
        import_complain(rows, import->line, "sku", "is missing");
        good = false;
    }
    if (!settle_currency(import) || !good)
        return;
    import_add_row(rows, import->line, import->values);
}

static bool has_extra_fields(struct import *import, const struct import_field *fields, size_t count)
{
    for (size_t i = import->file->column_count; i < count; i++) {
        if (fields[i].text[0] == '\0')
            continue;
        import_complain(import->rows, import->line, "", "has %zu fields; the line of names has %zu",
                        count, import->file->column_count);
        return true;
    }
    return false;
}

static void read_all(struct import *import, struct import_file *file)
{
    struct import_field *fields;
    size_t count;
    const char *wrong;

    while ((wrong = import_file_next(file, &fields, &count, &import->line)) == NULL && count > 0) {
        if (import->rows->rows == IMPORT_ROWS_MAX) {
            import_complain(import->rows, import->line, "", "a file may have %d rows; divide it",
                            IMPORT_ROWS_MAX);
            return;
        }
        import->rows->rows++;
        if (has_extra_fields(import, fields, count))
            continue;
        if (import->rows->kind == IMPORT_CUSTOMERS)
            import_customer_row(import->rows, file, import->line, fields, count);
        else
            read_row(import, fields, count);
    }
    if (wrong != NULL)
        import_complain(import->rows, import->line, "", "%s", wrong);
}

int import_read(struct import_rows *rows, enum import_kind kind, const char *bytes, size_t len,
                enum decimal_mark mark)
{
    struct import *import = calloc(1, sizeof *import);
    struct import_file *file = NULL;
    bool failed = false;
    int rc = ERR_NOMEM;

    memset(rows, 0, sizeof *rows);
    rows->kind = kind;
    for (size_t i = 0; i < IMPORT_COLUMNS; i++)
        out_init(&rows->arrays[i], NULL, 0, ARRAY_MAX);
    if (import != NULL)
        rc = import_file_open(&file, rows, bytes, len, mark);
    if (rc == ERR_NONE && file != NULL) {
        import->rows = rows;
        import->file = file;
        read_all(import, file);
    }
    for (size_t i = 0; i < IMPORT_COLUMNS; i++) {
        out_bytes(&rows->arrays[i], rows->good == 0 ? "{}" : "}", rows->good == 0 ? 3 : 2);
        failed = failed || rows->arrays[i].failed;
    }
    import_file_close(file);
    free(import);
    return rc == ERR_NONE && failed ? ERR_NOMEM : rc;
}

void import_free(struct import_rows *rows)
{
    for (size_t i = 0; i < IMPORT_COLUMNS; i++)
        out_free(&rows->arrays[i]);
}
