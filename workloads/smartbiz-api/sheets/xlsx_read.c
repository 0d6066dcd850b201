#include "workloads/smartbiz-api/sheets/xlsx_read.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/calendar.h"
#include "workloads/smartbiz-api/sheets/xlsx_book.h"
#include "workloads/smartbiz-api/sheets/xml_part.h"

#define VALUE_MAX 65536    /* bytes of a cell; Excel allows 32,767 characters */
#define ROWS_MAX 1048576   /* of a sheet */
#define DAYS_TO_1970 25569 /* the spreadsheet day number of 1970-01-01 */
#define DAYS_TO_1904 1462
#define DAYS_MAX 2958465 /* the end of 9999 */

struct cells {
    struct xml_archive *archive;
    const struct xlsx_book *book;
    struct out *o;
    struct out value;
    size_t row; /* from 0 */
    size_t column;
    size_t written; /* completed rows */
    size_t filled;  /* fields written in this row */
    char type;      /* s: shared string, n: number, i: inline, f: formula text, b: bool, e: error */
    unsigned char shown;
    bool in_value;
};

bool xlsx_is(const char *bytes, size_t len)
{
    return len > 4 && memcmp(bytes, "PK\3\4", 4) == 0;
}

/* ---- one cell ---- */

/* Decodes an escape such as "_x000D_", used for characters that XML cannot hold. */
static bool is_escape(const char *text, char *c)
{
    char digits[5] = "";
    unsigned long code;

    if (strncmp(text, "_x", 2) != 0 || strspn(text + 2, "0123456789abcdefABCDEF") != 4 ||
        text[6] != '_')
        return false;
    memcpy(digits, text + 2, 4);
    code = strtoul(digits, NULL, 16);
    *c = (char)code;
    return code < 0x80;
}

static void put_text(struct out *o, const char *text)
{
    char c;

    for (; *text != '\0'; text++) {
        bool escaped = is_escape(text, &c);

        if (escaped)
            text += 6;
        else
            c = *text;
        if (c == '"')
            out_char(o, '"');
        if (!escaped || (c != '\r' && c != '\0'))
            out_char(o, c);
    }
}

/* Writes a date such as "2026-01-31", and the time unless it is midnight. */
static void put_date(struct out *o, const struct cells *cells, double days)
{
    const int from = cells->book->from_1904 ? DAYS_TO_1970 - DAYS_TO_1904 : DAYS_TO_1970;
    struct calendar_time t;
    int64_t seconds;
    char text[72];

    if (days < 0 || days > DAYS_MAX)
        return;
    /* Rounded by hand, because llround would load the 300 KiB of libm. */
    seconds = (int64_t)(days * CALENDAR_DAY_S + 0.5) - (int64_t)from * CALENDAR_DAY_S;
    t = calendar_time(seconds);
    snprintf(text, sizeof text, "%d-%02u-%02u %02u:%02u:%02u", (int)t.date.year, t.date.month,
             t.date.day, t.hour, t.minute, t.second);
    if (seconds % CALENDAR_DAY_S == 0)
        text[strcspn(text, " ")] = '\0';
    out_char(o, XLSX_DATE);
    out_text(o, text);
}

/* 12.99 is stored as 12.990000000000000213; only 15 digits are significant in a spreadsheet. */
static void put_number(struct out *o, const struct cells *cells, const char *text)
{
    size_t digits = strspn(text, "0123456789");
    double value = strtod(text, NULL);
    char shown[64];

    if (!isfinite(value))
        return;
    if (cells->shown == BOOK_DATE) {
        put_date(o, cells, value);
        return;
    }
    out_char(o, XLSX_NUMBER);
    if (cells->shown == BOOK_CENTS)
        out_char(o, XLSX_CENTS);
    if (text[digits] == '\0' && digits > 0) {
        for (size_t i = digits; cells->shown != BOOK_CENTS && i < cells->shown; i++)
            out_char(o, '0');
        out_text(o, text);
        return;
    }
    snprintf(shown, sizeof shown, "%.15g", value);
    if (strchr(shown, 'e') != NULL && fabs(value) < 1e18)
        snprintf(shown, sizeof shown, "%.*f", fabs(value) < 1 ? 15 : 0, value);
    out_text(o, shown);
}

static void put_cell(struct cells *cells)
{
    struct out *o = cells->o;
    const char *text;

    out_char(&cells->value, '\0');
    text = cells->value.failed ? "" : cells->value.data;
    if (cells->column >= XLSX_COLUMNS_MAX || text[0] == '\0' || cells->row >= ROWS_MAX ||
        cells->archive->work > XML_WORK_MAX)
        return;
    for (; cells->written < cells->row; cells->written++) {
        out_char(o, '\n');
        cells->filled = 0;
    }
    if (cells->column < cells->filled)
        return; /* this column was already written */
    for (; cells->filled <= cells->column; cells->filled++)
        if (cells->filled > 0)
            out_char(o, XLSX_SEPARATOR);
    out_char(o, '"');
    if (cells->type == 's') { /* a few bytes can refer to a long string again and again */
        text = book_text(cells->book, (size_t)strtoul(text, NULL, 10));
        cells->archive->work += strlen(text);
    }
    if (cells->type == 'n')
        put_number(o, cells, text);
    else if (cells->type == 'b')
        out_text(o, text[0] == '1' ? "TRUE" : "FALSE");
    else
        put_text(o, text);
    out_char(o, '"');
}

/* ---- the sheet ---- */

/* Sets the column from a reference: "BC12" is column 54. Without one, a cell follows the last. */
static void set_column(struct cells *cells, const char *reference)
{
    size_t column = 0;

    if (reference == NULL)
        return;
    for (; *reference >= 'A' && *reference <= 'Z' && column < ROWS_MAX; reference++)
        column = column * 26 + (size_t)(*reference - 'A' + 1);
    if (column > 0)
        cells->column = column - 1;
}

static void cell_start(void *context, const char *name, const char **attributes)
{
    struct cells *cells = context;
    const char *number = xml_attribute(attributes, "r");
    const char *type = xml_attribute(attributes, "t");
    const char *style = xml_attribute(attributes, "s");
    size_t index = style != NULL ? (size_t)strtoul(style, NULL, 10) : 0;

    if (strcmp(name, "row") == 0) {
        size_t row = number != NULL ? (size_t)strtoul(number, NULL, 10) : 0;
        if (row > cells->row)
            cells->row = row - 1;
        cells->column = 0;
    } else if (strcmp(name, "c") == 0) {
        set_column(cells, number);
        cells->type = type == NULL                     ? 'n'
                      : strcmp(type, "str") == 0       ? 'f'
                      : strcmp(type, "inlineStr") == 0 ? 'i'
                                                       : type[0];
        cells->shown = index < BOOK_STYLES_MAX ? cells->book->shown[index] : BOOK_PLAIN;
        out_reset(&cells->value);
    } else if (strcmp(name, "v") == 0 || strcmp(name, "t") == 0) {
        cells->in_value = true;
    }
}

static void cell_end(void *context, const char *name)
{
    struct cells *cells = context;

    cells->in_value = false;
    if (strcmp(name, "row") == 0) {
        cells->row++;
    } else if (strcmp(name, "c") == 0) {
        put_cell(cells);
        cells->column++;
    }
}

static void cell_text(void *context, const char *text, int len)
{
    struct cells *cells = context;

    if (cells->in_value)
        out_bytes(&cells->value, text, (size_t)len);
}

static const struct xml_events cell_events = {cell_start, cell_end, cell_text};

enum xlsx_result xlsx_read(struct xml_archive *archive, unsigned sheet, struct out *o)
{
    struct xlsx_book *book = sheet < XLSX_SHEETS_MAX ? malloc(sizeof *book) : NULL;
    struct cells cells = {.archive = archive, .book = book, .o = o};
    enum xlsx_result result = XLSX_BAD;

    if (book == NULL)
        return sheet < XLSX_SHEETS_MAX ? XLSX_BAD : XLSX_NO_SHEET;
    out_init(&cells.value, NULL, 0, VALUE_MAX);
    if (book_open(book, archive, sheet)) {
        if (book->sheet[0] == '\0')
            result = XLSX_NO_SHEET;
        else if (xml_part_read(archive, book->sheet, &cell_events, &cells) && !o->failed)
            result = XLSX_READ;
    }
    out_free(&cells.value);
    book_free(book);
    free(book);
    return result;
}
