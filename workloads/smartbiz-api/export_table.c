#include "workloads/smartbiz-api/export_table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include <xlsxwriter.h>

#include "proto/base/calendar.h"
#include "proto/base/text.h"
#include "workloads/smartbiz-api/sheets/csv.h"

#define EPOCH_1900 25569 /* the spreadsheet day number of 1970-01-01 */
#define COLUMN_WIDTH 18  /* in characters */

struct workbook {
    lxw_workbook *file;
    lxw_worksheet *sheet;
    lxw_format *head;
    lxw_format *amount;
    lxw_format *time;
    lxw_row_t row;
    int fd; /* a memfd that receives the file */
};

/* Labels of columns, states and reasons. "id" stays in lower case, because Excel does not treat a
 * file that begins with "ID" as CSV. */
static const struct {
    const char *name;
    const char *english;
    const char *german;
} labels[] = {
    {"id", "id", "id"},
    {"sku", "Number", "Nummer"},
    {"name", "Name", "Name"},
    {"description", "Description", "Beschreibung"},
    {"price_cents", "Price", "Preis"},
    {"currency", "Currency", "Währung"},
    {"stock", "Stock", "Bestand"},
    {"min_stock", "Minimum stock", "Mindestbestand"},
    {"version", "Version", "Version"},
    {"created_at", "Created", "Angelegt"},
    {"updated_at", "Changed", "Geändert"},
    {"email", "E-mail", "E-Mail"},
    {"phone", "Phone", "Telefon"},
    {"address", "Address", "Anschrift"},
    {"status", "State", "Stand"},
    {"customer_id", "Customer ID", "Kunden-ID"},
    {"customer_name", "Customer", "Kunde"},
    {"total_cents", "Total", "Summe"},
    {"note", "Note", "Notiz"},
    {"article_id", "Article ID", "Artikel-ID"},
    {"change", "Change", "Änderung"},
    {"balance", "Stock after", "Bestand danach"},
    {"reason", "Reason", "Grund"},
    {"order_id", "Order ID", "Bestell-ID"},
    {"actor", "By", "Von"},
    {"at", "When", "Wann"},
    {"draft", "Draft", "Entwurf"},
    {"confirmed", "Confirmed", "Bestätigt"},
    {"shipped", "Shipped", "Versandt"},
    {"cancelled", "Cancelled", "Storniert"},
    {"initial", "At first", "Anfang"},
    {"order", "Order", "Bestellung"},
    {"cancel", "Cancelled order", "Stornierung"},
    {"adjustment", "Adjustment", "Korrektur"},
    {"import", "Import", "Einlesen"},
};

static const char *find_label(const struct export_table *table, const char *name)
{
    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++)
        if (strcmp(labels[i].name, name) == 0)
            return table->german ? labels[i].german : labels[i].english;
    return name;
}

static bool is_amount(const struct column *column)
{
    return text_ends_with(column->name, "_cents");
}

static bool has_labels(const struct column *column)
{
    return strcmp(column->name, "status") == 0 || strcmp(column->name, "reason") == 0;
}

/* The offset of the shop's time zone at @seconds. Where time_t ends in 2038, a later time gets that
 * of the same day a multiple of 28 years earlier, when the weekdays were the same. */
static long zone_offset(int64_t seconds)
{
    const int64_t cycle = INT64_C(10227) * CALENDAR_DAY_S;
    struct tm local;
    time_t then;

    while ((then = (time_t)seconds) != seconds)
        seconds += seconds > 0 ? -cycle : cycle;
    return localtime_r(&then, &local) != NULL ? local.tm_gmtoff : 0;
}

/* Converts a time such as "2026-01-31 09:30:00.5+00" to seconds in the shop's time zone. */
static bool read_time(const char *text, int64_t *local)
{
    struct tm utc = {0};

    if (strptime(text, "%Y-%m-%d %H:%M:%S", &utc) == NULL)
        return false;
    *local = calendar_seconds((struct calendar_time){
        {utc.tm_year + 1900, (unsigned)utc.tm_mon + 1, (unsigned)utc.tm_mday},
        (unsigned)utc.tm_hour,
        (unsigned)utc.tm_min,
        (unsigned)utc.tm_sec});
    *local += zone_offset(*local);
    return true;
}

/* ---- CSV ---- */

/* What stands before the field @i of a line. */
static char find_separator(const struct export_table *table, size_t i)
{
    return i == 0 ? '\0' : table->kind == EXPORT_CSV && table->german ? ';' : ',';
}

static void format_time(int64_t local, bool german, char *text, size_t size)
{
    const struct calendar_time t = calendar_time(local);
    const int year = (int)t.date.year;

    if (german)
        snprintf(text, size, "%02u.%02u.%d %02u:%02u", t.date.day, t.date.month, year, t.hour,
                 t.minute);
    else
        snprintf(text, size, "%d-%02u-%02u %02u:%02u", year, t.date.month, t.date.day, t.hour,
                 t.minute);
}

static void put_field(struct export_table *table, const PGresult *result, int row, size_t i)
{
    const struct column *column = &table->columns[i];
    const char *text = PQgetvalue(result, row, (int)i);
    size_t len = (size_t)PQgetlength(result, row, (int)i);
    int64_t local;
    char shown[64];

    if (table->kind == EXPORT_CSV && len > 0) {
        if (is_amount(column)) {
            long long cents = strtoll(text, NULL, 10);
            snprintf(shown, sizeof shown, "%lld%c%02lld", cents / 100, table->german ? ',' : '.',
                     cents % 100);
            text = shown;
        } else if (has_labels(column)) {
            text = find_label(table, text);
        } else if (column->type == COLUMN_TIME && read_time(text, &local)) {
            format_time(local, table->german, shown, sizeof shown);
            text = shown;
        }
        len = strlen(text);
    }
    csv_put(table->o, text, len, find_separator(table, i), column->type == COLUMN_TEXT);
}

/* ---- .xlsx ---- */

static bool open_book(struct export_table *table)
{
    lxw_workbook_options options = {.constant_memory = LXW_TRUE};
    struct workbook *book = calloc(1, sizeof *book);
    char path[48];

    if (book == NULL)
        return false;
    table->book = book;
    book->fd = memfd_create("export", MFD_CLOEXEC);
    snprintf(path, sizeof path, "/proc/self/fd/%d", book->fd);
    /* libxlsxwriter needs temporary files. In a cluster, only the instance's folder may be
     * writable. */
    options.tmpdir = access("/tmp", W_OK) == 0 ? NULL : (char[]){"."};
    book->file = book->fd >= 0 ? workbook_new_opt(path, &options) : NULL;
    if (book->file == NULL)
        return false;
    book->sheet = workbook_add_worksheet(book->file, NULL);
    book->head = workbook_add_format(book->file);
    book->amount = workbook_add_format(book->file);
    book->time = workbook_add_format(book->file);
    if (book->sheet == NULL || book->head == NULL || book->amount == NULL || book->time == NULL)
        return false;
    format_set_bold(book->head);
    format_set_num_format(book->amount, "#,##0.00");
    format_set_num_format(book->time, table->german ? "dd.mm.yyyy hh:mm" : "yyyy-mm-dd hh:mm");
    worksheet_set_column(book->sheet, 0, (lxw_col_t)(table->count - 1), COLUMN_WIDTH, NULL);
    worksheet_freeze_panes(book->sheet, 1, 0);
    return true;
}

/* XML forbids U+FFFE and U+FFFF, and libxlsxwriter escapes only control characters. They become
 * U+FFFD. If memory runs out, the cell stays empty. */
static void write_text(struct workbook *book, lxw_col_t column, const char *text)
{
    char *copy = strdup(text);

    if (copy == NULL)
        return;
    for (char *at = copy; (at = strstr(at, "\xef\xbf")) != NULL; at += 2)
        if (at[2] == '\xbe' || at[2] == '\xbf')
            at[2] = '\xbd';
    worksheet_write_string(book->sheet, book->row, column, copy, NULL);
    free(copy);
}

static void write_cell(struct export_table *table, const PGresult *result, int row, size_t i)
{
    const struct column *column = &table->columns[i];
    struct workbook *book = table->book;
    const char *text = PQgetvalue(result, row, (int)i);
    lxw_col_t at = (lxw_col_t)i;
    int64_t local;

    if (*text == '\0')
        return;
    if (is_amount(column))
        worksheet_write_number(book->sheet, book->row, at, (double)strtoll(text, NULL, 10) / 100,
                               book->amount);
    else if (column->type == COLUMN_NUMBER)
        worksheet_write_number(book->sheet, book->row, at, (double)strtoll(text, NULL, 10), NULL);
    else if (column->type == COLUMN_TIME && read_time(text, &local))
        worksheet_write_number(book->sheet, book->row, at,
                               (double)local / CALENDAR_DAY_S + EPOCH_1900, book->time);
    else
        write_text(book, at, has_labels(column) ? find_label(table, text) : text);
}

static bool close_book(struct export_table *table)
{
    struct workbook *book = table->book;
    lxw_error error = workbook_close(book->file);
    off_t size;
    void *bytes;

    book->file = NULL;
    size = error == LXW_NO_ERROR ? lseek(book->fd, 0, SEEK_END) : 0;
    bytes = size > 0 ? mmap(NULL, (size_t)size, PROT_READ, MAP_PRIVATE, book->fd, 0) : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return false;
    out_bytes(table->o, bytes, (size_t)size);
    munmap(bytes, (size_t)size);
    return true;
}

/* ---- all formats ---- */

bool export_begin(struct export_table *table)
{
    if (table->kind == EXPORT_XLSX && !open_book(table))
        return false;
    if (table->kind == EXPORT_CSV)
        out_text(table->o, "\xef\xbb\xbf");
    for (size_t i = 0; i < table->count; i++) {
        const char *name = table->columns[i].name;
        if (table->kind != EXPORT_PLAIN)
            name = find_label(table, name);
        if (table->kind == EXPORT_XLSX)
            worksheet_write_string(table->book->sheet, 0, (lxw_col_t)i, name, table->book->head);
        else
            csv_put(table->o, name, strlen(name), find_separator(table, i), false);
    }
    if (table->kind == EXPORT_XLSX)
        table->book->row = 1;
    else
        out_bytes(table->o, "\r\n", 2);
    return true;
}

void export_row(struct export_table *table, const PGresult *result, int row)
{
    for (size_t i = 0; i < table->count; i++)
        if (table->kind == EXPORT_XLSX)
            write_cell(table, result, row, i);
        else
            put_field(table, result, row, i);
    if (table->kind == EXPORT_XLSX)
        table->book->row++;
    else
        out_bytes(table->o, "\r\n", 2);
}

bool export_end(struct export_table *table)
{
    return table->kind != EXPORT_XLSX || close_book(table);
}

void export_drop(struct export_table *table)
{
    struct workbook *book = table->book;

    if (book == NULL)
        return;
    if (book->file != NULL)
        workbook_close(book->file);
    if (book->fd >= 0)
        close(book->fd);
    free(book);
    table->book = NULL;
}
