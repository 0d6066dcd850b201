#include "workloads/smartbiz-api/sheets/import_field.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/base/unicode.h"

void import_complain(struct import_rows *rows, size_t line, const char *field, const char *detail,
                     ...)
{
    struct import_error *error;
    va_list args;

    if (rows->error_count++ >= IMPORT_ERRORS_MAX)
        return;
    error = &rows->errors[rows->error_count - 1];
    error->line = line;
    snprintf(error->field, sizeof error->field, "%s", field);
    va_start(args, detail);
    vsnprintf(error->detail, sizeof error->detail, detail, args);
    va_end(args);
}

static bool has_control(const char *text, bool lines)
{
    for (; *text != '\0'; text++) {
        unsigned char c = (unsigned char)*text;
        if (c == 0x7f || (c < 0x20 && c != '\t' && !(lines && (c == '\n' || c == '\r'))))
            return true;
    }
    return false;
}

const char *import_one_line(const char *text, char line[IMPORT_LINE_MAX])
{
    size_t len = 0;

    if (strlen(text) >= IMPORT_LINE_MAX)
        return text; /* it is refused */
    for (; *text != '\0'; text++) {
        bool no_break = strncmp(text, "\u00a0", 2) == 0; /* as web pages have it */
        bool blank = no_break || strchr("\t\n\r", *text) != NULL;
        text += no_break;
        if (!blank || (len > 0 && line[len - 1] != ' '))
            line[len++] = (char)(blank ? ' ' : *text);
    }
    line[len] = '\0';
    return line;
}

bool import_check_text(struct import_rows *rows, size_t line, const char *field, const char *text,
                       size_t max_characters, bool multiline)
{
    if (has_control(text, multiline))
        import_complain(rows, line, field, "has line breaks or control characters");
    else if (utf8_count(text) > max_characters)
        import_complain(rows, line, field, "has %zu characters; %zu are allowed", utf8_count(text),
                        max_characters);
    else
        return true;
    return false;
}

/* What a spreadsheet shows where a formula has failed. */
static bool is_failure(const char *text)
{
    static const char *const failures[] = {"#N/A",    "#NV",    "#REF!",   "#BEZUG!",
                                           "#VALUE!", "#WERT!", "#DIV/0!", "#NAME?",
                                           "#NUM!",   "#ZAHL!", "#NULL!",  NULL};

    return text_list_has(failures, text);
}

bool import_check_formula(struct import_rows *rows, size_t line, const char *field,
                          const char *text)
{
    if (!is_failure(text))
        return true;
    import_complain(rows, line, field, "is %s: a formula of the spreadsheet has failed", text);
    return false;
}

/* Writes the value as it stands in a literal; NULL for null. */
static void put_value(struct out *o, const char *text)
{
    if (text == NULL) {
        out_text(o, "NULL");
        return;
    }
    out_char(o, '"');
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            out_char(o, '\\');
        out_char(o, *text);
    }
    out_char(o, '"');
}

void import_add_row(struct import_rows *rows, size_t line, const char *const values[IMPORT_COLUMNS])
{
    char number[24];

    snprintf(number, sizeof number, "%zu", line);
    for (size_t i = 0; i < IMPORT_COLUMNS; i++) {
        out_char(&rows->arrays[i], rows->good == 0 ? '{' : ',');
        put_value(&rows->arrays[i], i == IMPORT_LINE ? number : values[i]);
    }
    rows->good++;
}
