#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "agent/sys/os_terminal.h"
#include "proto/base/array.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/lib/agentctl.h"

#define WRAP_MIN 20 /* a last column that is narrower goes below its row */

struct cell {
    char *text;
    enum table_color color;
};

struct table {
    const struct context *context;
    size_t columns;
    size_t width[TABLE_COLUMNS_MAX];
    struct cell *cells;
    size_t count;
    size_t room;
};

char *harmless(char *text)
{
    for (char *at = text; *at != '\0'; at++)
        if (*at == '\n' || *at == '\t' || *at == TERMINAL_MARK)
            *at = '?';
    return text;
}

static void add(struct table *table, enum table_color color, char *text)
{
    size_t width;
    struct cell *grown;

    if (text == NULL)
        return;
    grown = array_grow(table->cells, table->count, &table->room, sizeof *grown);
    if (grown == NULL) {
        free(text);
        return;
    }
    table->cells = grown;
    width = utf8_count(text);
    if (width > table->width[table->count % table->columns])
        table->width[table->count % table->columns] = width;
    table->cells[table->count++] = (struct cell){.text = text, .color = color};
}

struct table *table_new(const struct context *context, const char *const *columns)
{
    struct table *table = calloc(1, sizeof *table);

    if (table == NULL)
        return NULL;
    table->context = context;
    while (columns[table->columns] != NULL)
        table->columns++;
    for (size_t i = 0; i < table->columns; i++)
        add(table, TABLE_PLAIN, strdup(columns[i]));
    return table;
}

void table_cell(struct table *table, enum table_color color, const char *format, ...)
{
    char *text = NULL;
    va_list args;

    if (table == NULL)
        return;
    va_start(args, format);
    if (vasprintf(&text, format, args) < 0)
        text = NULL;
    va_end(args);
    if (text != NULL && text[0] == '\0') {
        free(text);
        text = strdup("-");
    }
    add(table, color, text != NULL ? harmless(text) : NULL);
}

/* How much of @text, in bytes, fits into @room columns: it ends before a space, or after the first
 * word where that alone is too long. */
static size_t fit(const char *text, size_t room)
{
    size_t columns = 0, end = 0, i;

    for (i = 0; text[i] != '\0'; i++) {
        if (text[i] == ' ' && columns > room)
            break;
        if (text[i] == ' ')
            end = i;
        columns += ((unsigned char)text[i] & 0xc0) != 0x80;
    }
    return columns > room && end > 0 ? end : i;
}

size_t terminal_width(void)
{
    struct winsize window;

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_col < 2 * WRAP_MIN)
        return SIZE_MAX;
    return window.ws_col;
}

void print_wrapped(size_t column, size_t indent, const char *text)
{
    size_t width = terminal_width();

    while (true) {
        size_t size = fit(text, width > column ? width - column : 0);

        printf("%.*s", (int)size, text);
        text += size;
        text += strspn(text, " ");
        if (*text == '\0')
            break;
        printf("\n%*s", (int)indent, "");
        column = indent;
    }
}

void print_paragraph(const char *format, ...)
{
    struct text text = {0};
    va_list args;

    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    print_wrapped(0, 0, text.data != NULL ? text.data : "");
    putchar('\n');
    text_free(&text);
}

void print_prefixed(const char *prefix, const char *lines)
{
    for (size_t len; lines != NULL && *lines != '\0'; lines += len + (lines[len] == '\n')) {
        len = strcspn(lines, "\n");
        fprintf(stderr, "%s%.*s\n", prefix, (int)len, lines);
    }
}

/* The number of columns that fit side by side. The table's last column may be wrapped. */
static size_t count_fitting(const struct table *table)
{
    size_t width = terminal_width(), used = 0;

    for (size_t i = 0; i < table->columns; i++) {
        bool wraps = i + 1 == table->columns && table->width[i] > WRAP_MIN;

        if (i > 0 && used + (wraps ? WRAP_MIN : table->width[i]) > width)
            return i;
        used += table->width[i] + 2;
    }
    return table->columns;
}

static void print_cell(const struct table *table, const struct cell *cell, size_t column,
                       size_t indent)
{
    static const char *const escape[] = {[TABLE_PLAIN] = "",
                                         [TABLE_GOOD] = TERMINAL_GREEN,
                                         [TABLE_WARNING] = TERMINAL_YELLOW,
                                         [TABLE_BAD] = TERMINAL_RED};
    bool color = table->context->color && cell->color != TABLE_PLAIN;

    fputs(color ? escape[cell->color] : "", stdout);
    print_wrapped(column, indent, cell->text);
    fputs(color ? TERMINAL_RESET : "", stdout);
}

/* Each column that does not fit goes on a line below the row, after its title. */
static void print_row(const struct table *table, const struct cell *row, size_t fitting)
{
    size_t column = 0;

    for (size_t i = 0; i < fitting; i++) {
        print_cell(table, &row[i], column, column);
        if (i + 1 < fitting)
            printf("%*s", (int)(table->width[i] - utf8_count(row[i].text) + 2), "");
        column += table->width[i] + 2;
    }
    putchar('\n');
    for (size_t i = fitting; i < table->columns && row != table->cells; i++) {
        if (strcmp(row[i].text, "-") == 0)
            continue;
        printf("  %s: ", table->cells[i].text);
        print_cell(table, &row[i], utf8_count(table->cells[i].text) + 4, 4);
        putchar('\n');
    }
}

void table_print(struct table *table)
{
    size_t fitting;

    if (table == NULL)
        return;
    fitting = count_fitting(table);
    for (size_t i = 0; i + table->columns <= table->count; i += table->columns)
        print_row(table, &table->cells[i], fitting);
    for (size_t i = 0; i < table->count; i++)
        free(table->cells[i].text);
    free(table->cells);
    free(table);
}

const char *member_string(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));

    return value != NULL ? value : "";
}

const char *age(const json_t *value, char *buffer, size_t size)
{
    return age_of(json_string_value(value), buffer, size);
}

const char *age_of(const char *text, char *buffer, size_t size)
{
    long long seconds;
    int64_t us;

    if (text == NULL || !rfc3339_parse(text, strlen(text), &us))
        return "-";
    seconds = (long long)time(NULL) - us / RFC3339_SECOND;
    if (seconds < 0)
        seconds = 0;
    if (seconds < 120)
        snprintf(buffer, size, "%llds", seconds);
    else if (seconds < 7200)
        snprintf(buffer, size, "%lldmin", seconds / 60);
    else if (seconds < 172800)
        snprintf(buffer, size, "%lldh", seconds / 3600);
    else
        snprintf(buffer, size, "%lldd", seconds / 86400);
    return buffer;
}

enum table_color state_color(const char *state)
{
    static const char *const good[] = {"alive", "ready", "applied", "completed", "ok", NULL};
    static const char *const bad[] = {"dead", "failed", "diverged", "error", NULL};

    if (text_list_has(good, state))
        return TABLE_GOOD;
    return text_list_has(bad, state) ? TABLE_BAD : TABLE_WARNING;
}

long long member_integer(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

int64_t member_time(const json_t *object, const char *name)
{
    return rfc3339_read(member_string(object, name));
}

bool member_true(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

bool member_is(const json_t *object, const char *name, const char *value)
{
    return strcmp(member_string(object, name), value) == 0;
}

const json_t *member_find(const json_t *list, const char *name, const char *value)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (member_is(json_array_get(list, i), name, value))
            return json_array_get(list, i);
    return NULL;
}

void table_integer(struct table *table, const json_t *value, const char *unit)
{
    if (json_is_integer(value))
        table_cell(table, TABLE_PLAIN, "%lld%s", (long long)json_integer_value(value), unit);
    else
        table_cell(table, TABLE_PLAIN, "-");
}

void table_age(struct table *table, const json_t *time)
{
    char buffer[32];

    table_cell(table, TABLE_PLAIN, "%s", age(time, buffer, sizeof buffer));
}
